/** What the historians share. They turn the metadata log into readable events for `sluice why`. */
import { type Epoch, type NodeId } from '../../../../base/id.ts'
import { type PastEvent } from '../../../../protocol/core/api/explain.ts'
import { type MetadataRecord } from '../records/record.ts'

/** One batch of the metadata log: the records of one decision, or a quorum leader change. */
export interface LogEntry {
  readonly atMs: number
  readonly epoch: Epoch
  readonly records: readonly MetadataRecord[]
  /** The quorum leader from this entry on. */
  readonly leaderId?: NodeId
}

/** Reads the log in order, starting anywhere, and returns the events that concern one subject. */
export interface Historian {
  readonly read: (entry: LogEntry) => readonly PastEvent[]
}

/**
 * Finds the broker records in a batch, which explain the partition changes in the same batch. A decision always writes
 * the broker record before the partition changes that it causes.
 */
export class BrokerCauses {
  readonly #stopping: Set<NodeId>
  #latest: { readonly brokerId: NodeId; readonly text: string } | undefined

  /** `stopping` holds the brokers in controlled shutdown, and is shared across batches. */
  constructor(stopping: Set<NodeId>) {
    this.#stopping = stopping
  }

  /** Observes a record. If it is about a broker, returns a description of the event. */
  observe(record: MetadataRecord): string | undefined {
    const text = this.#textOf(record)
    if (text !== undefined && 'brokerId' in record)
      this.#latest = { brokerId: record.brokerId, text: `broker ${record.brokerId} ${text}` }
    return text
  }

  /** The latest broker event, unless it is about the broker `than`. */
  ofOther(than: NodeId): string | undefined {
    return this.#latest?.brokerId === than ? undefined : this.#latest?.text
  }

  /** The latest broker event, if it is about one of these brokers. */
  of(brokerIds: readonly (NodeId | undefined)[]): string | undefined {
    const { brokerId, text } = this.#latest ?? {}
    return brokerId !== undefined && brokerIds.includes(brokerId) ? text : undefined
  }

  #textOf(record: MetadataRecord): string | undefined {
    if (record.type === 'register-broker') {
      this.#stopping.delete(record.brokerId)
      return 'started'
    }
    if (record.type === 'unregister-broker') return 'was unregistered'
    if (record.type === 'broker-demotion')
      return record.demotion === undefined
        ? 'is no longer demoted'
        : `was demoted (${record.demotion.cause}): ${record.demotion.detail}`
    if (record.type !== 'broker-registration-change') return undefined
    const { brokerId, isFenced, inControlledShutdown, directoryIds } = record
    if (inControlledShutdown === true) {
      this.#stopping.add(brokerId)
      return 'is shutting down'
    }
    if (isFenced === true) {
      return this.#stopping.has(brokerId)
        ? 'has shut down'
        : 'was fenced: it stopped sending heartbeats or accepting connections'
    }
    if (isFenced === false) return 'is online'
    return directoryIds === undefined
      ? undefined
      : 'reported a change in its online log directories'
  }
}
