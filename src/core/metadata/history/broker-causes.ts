/** Finds the records on brokers in a batch, which are the reason for its changes of partitions. */
import { type NodeId } from '../../../base/id.ts'
import { type MetadataRecord } from '../records/record.ts'

/**
 * Follows the records of one batch. A decision puts the broker that it is about before the partitions that
 * change for it.
 */
export class BrokerCauses {
  readonly #stopping: Set<NodeId>
  #latest: { readonly brokerId: NodeId; readonly text: string } | undefined

  /** `stopping`: brokers in a controlled shutdown, kept from batch to batch. */
  constructor(stopping: Set<NodeId>) {
    this.#stopping = stopping
  }

  /** Hears of a record, and says what it means for the broker that it is about. */
  hear(record: MetadataRecord): string | undefined {
    const text = this.#textOf(record)
    if (text !== undefined && 'brokerId' in record)
      this.#latest = { brokerId: record.brokerId, text: `broker ${record.brokerId} ${text}` }
    return text
  }

  /** The newest sentence about a broker other than this one. */
  ofOther(than: NodeId): string | undefined {
    return this.#latest?.brokerId === than ? undefined : this.#latest?.text
  }

  /** Why something happened that concerns these brokers. */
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
