/**
 * Ends the leadership of a log that failed: everybody who waits for the log learns that the outcome is
 * unknown, and the controller is asked for another leader. A leader never retries a failed write under the
 * same epoch.
 */
import { type NodeId, type Offset } from '../../base/id.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type Announcer } from './announcer.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { type Purgatory } from './purgatory.ts'

/** Asks the controller for another leader. */
export interface Resignations {
  readonly resign: (hosted: HostedPartition, leader: Leader, hasAll: boolean) => void
}

export class StorageFailures {
  readonly #telemetry: Telemetry
  readonly #purgatory: Purgatory
  readonly #announcer: Announcer
  readonly #isr: Resignations
  readonly #canLead: (id: NodeId) => boolean
  /** Where the damage starts for which each log's leadership was given up before. */
  readonly #resignedFor = new WeakMap<HostedPartition, Offset>()

  constructor(parts: {
    readonly telemetry: Telemetry
    readonly purgatory: Purgatory
    readonly announcer: Announcer
    readonly isr: Resignations
    /** Whether another member of ISR or ELR is up. */
    readonly canLead: (id: NodeId) => boolean
  }) {
    this.#telemetry = parts.telemetry
    this.#purgatory = parts.purgatory
    this.#announcer = parts.announcer
    this.#isr = parts.isr
    this.#canLead = parts.canLead
  }

  /** An append or a cut of this log failed: whether it happened is unknown. */
  failed(hosted: HostedPartition, cause: unknown): void {
    if (!(cause instanceof StorageFault)) throw cause
    if (hosted.isDropped()) return
    const leader = hosted.state.leader()
    this.#telemetry.log('error', 'log-write-failed', {
      topic: hosted.topicName,
      partition: hosted.partition,
      isLeader: leader !== undefined,
      cause,
    })
    const hasLed = hosted.state.storageFailed()
    this.#purgatory.failed(hosted)
    if (!hasLed || leader === undefined) return
    this.#isr.resign(hosted, leader, cause.code === 'no-space' && isWhole(hosted))
    this.#announcer.moved(hosted)
    this.#announcer.flush()
  }

  /**
   * A range of this log could not be read: a leader whose bytes are damaged must not lead. True when
   * no other replica counts as having them, so that asking again is of no use.
   */
  readFailed(hosted: HostedPartition, cause: StorageFault): boolean {
    if (cause.code === 'corrupt') return this.foundDamage(hosted, cause)
    const { topicName: topic, partition } = hosted
    this.#telemetry.log('warn', 'log-read-failed', { topic, partition, cause })
    return false
  }

  /**
   * A range of this log is damaged, and its quarantine durable. Its leader gives the lead up; when it got
   * it back because nobody else can lead, it keeps it, serves the rest, and asks again when others can.
   * True when it has the lead back and there is no other member of ISR or ELR, running or not.
   */
  foundDamage(hosted: HostedPartition, cause: StorageFault): boolean {
    const from = hosted.log.damagedFrom()
    const registration = hosted.state.leader()?.registration()
    if (registration !== undefined) {
      const isKnown = from !== undefined && this.#resignedFor.get(hosted) === from
      const members = [...registration.isr, ...registration.elr]
      if (isKnown && !members.some(this.#canLead))
        return members.every((id) => id === registration.leader)
      if (from !== undefined) this.#resignedFor.set(hosted, from)
      this.failed(hosted, cause)
    }
    // The leader of this replica must not count on earlier answers about this log.
    this.#announcer.refresh(hosted)
    return false
  }

  /** Reports damage that no reader met: the scrubber found it, or the open of the log did. */
  considerDamage(hosted: HostedPartition): void {
    const from = hosted.log.damagedFrom()
    if (from === undefined || hosted.isDropped()) return
    const { topicName, partition } = hosted
    const message = `${topicName}-${partition} is corrupt from offset ${from} on`
    this.foundDamage(hosted, new StorageFault('corrupt', message))
  }
}

/** Whether the log keeps all that it ever acknowledged, though it may take no more. */
function isWhole(hosted: HostedPartition): boolean {
  return hosted.log.damagedFrom() === undefined && hosted.config().flush === 'ack'
}
