/**
 * Handles failed writes and corruption in a replica's log. After a failed write, delayed produces complete with an unknown
 * outcome, and a leader resigns. It never retries that write in the same epoch. Corruption starts a repair.
 */
import { type Leader } from './core/leader.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type Announcer } from './announcer.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { type Purgatory } from './purgatory.ts'

/** Requests a new leader from the controller. */
export interface Resignations {
  readonly resign: (hosted: HostedPartition, leader: Leader, hasAll: boolean) => void
}

/** Repairs corrupt ranges from other replicas (`log/repair`). */
export interface Repairs {
  /** Does nothing if the log has no corrupt range. */
  readonly start: (hosted: HostedPartition) => void
  /** Whether an ISR member may still supply a corrupt range. */
  readonly isExpected: (hosted: HostedPartition) => boolean
  /** Whether every other replica has responded that it has no intact copy. */
  readonly isLost: (hosted: HostedPartition) => boolean
}

export class StorageFailureHandler {
  readonly #telemetry: Telemetry
  readonly #purgatory: Purgatory
  readonly #announcer: Announcer
  readonly #isr: Resignations
  readonly #repairs: Repairs

  constructor(parts: {
    readonly telemetry: Telemetry
    readonly purgatory: Purgatory
    readonly announcer: Announcer
    readonly isr: Resignations
    readonly repairs: Repairs
  }) {
    this.#telemetry = parts.telemetry
    this.#purgatory = parts.purgatory
    this.#announcer = parts.announcer
    this.#isr = parts.isr
    this.#repairs = parts.repairs
  }

  /** Handles a failed append or truncation, whose outcome is unknown. */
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
    this.#endLeadership(hosted, cause.code === 'no-space' && hosted.config().flush === 'ack')
  }

  /** Hands the leadership to another replica, although this log has every committed offset. */
  resign(hosted: HostedPartition): void {
    this.#endLeadership(hosted, true)
  }

  #endLeadership(hosted: HostedPartition, hasAll: boolean): void {
    const leader = hosted.state.leader()
    const wasLeader = hosted.state.storageFailed()
    this.#purgatory.failed(hosted)
    if (!wasLeader || leader === undefined) return
    this.#isr.resign(hosted, leader, hasAll)
    this.#announcer.partitionChanged(hosted)
    this.#announcer.flush()
  }

  /** Handles a failed read. Returns true if the data is corrupt and no other replica has it, so a retry cannot help. */
  readFailed(hosted: HostedPartition, cause: StorageFault): boolean {
    if (cause.code === 'corrupt') {
      this.#repairs.start(hosted)
      return this.#repairs.isLost(hosted)
    }
    const { topicName: topic, partition } = hosted
    this.#telemetry.log('warn', 'log-read-failed', { topic, partition, cause })
    return false
  }

  /** Handles corruption that the scrubber or log recovery found, rather than a read. */
  checkCorruption(hosted: HostedPartition): void {
    this.#repairs.start(hosted)
  }

  /** Whether the producer state lacks batches that a repair is about to supply. A leader could miss a duplicate. */
  awaitsRepair(hosted: HostedPartition): boolean {
    return hosted.producers.hasSkipped() && this.#repairs.isExpected(hosted)
  }
}
