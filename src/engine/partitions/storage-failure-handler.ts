/**
 * Handles failed writes and corruption in a replica's log. Delayed produces complete with an unknown outcome, and a
 * leader resigns. A leader never retries a failed write in the same epoch.
 */
import { type NodeId, type Offset } from '../../base/id.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type Announcer } from './announcer.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { type Purgatory } from './purgatory.ts'

/** Requests a new leader from the controller. */
export interface Resignations {
  readonly resign: (hosted: HostedPartition, leader: Leader, hasAll: boolean) => void
}

export class StorageFailureHandler {
  readonly #telemetry: Telemetry
  readonly #purgatory: Purgatory
  readonly #announcer: Announcer
  readonly #isr: Resignations
  readonly #canLead: (id: NodeId) => boolean
  /** For each log, the start of the corrupt range for which this broker has already resigned. */
  readonly #resignedFor = new WeakMap<HostedPartition, Offset>()

  constructor(parts: {
    readonly telemetry: Telemetry
    readonly purgatory: Purgatory
    readonly announcer: Announcer
    readonly isr: Resignations
    /** Whether the ID is that of another broker, and that broker is active. */
    readonly canLead: (id: NodeId) => boolean
  }) {
    this.#telemetry = parts.telemetry
    this.#purgatory = parts.purgatory
    this.#announcer = parts.announcer
    this.#isr = parts.isr
    this.#canLead = parts.canLead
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
    const wasLeader = hosted.state.storageFailed()
    this.#purgatory.failed(hosted)
    if (!wasLeader || leader === undefined) return
    this.#isr.resign(hosted, leader, cause.code === 'no-space' && isIntact(hosted))
    this.#announcer.partitionChanged(hosted)
    this.#announcer.flush()
  }

  /** Handles a failed read. Returns true if the data is corrupt and no other replica has it, so a retry cannot help. */
  readFailed(hosted: HostedPartition, cause: StorageFault): boolean {
    if (cause.code === 'corrupt') return this.handleCorruption(hosted, cause)
    const { topicName: topic, partition } = hosted
    this.#telemetry.log('warn', 'log-read-failed', { topic, partition, cause })
    return false
  }

  /**
   * Handles a corrupt range whose quarantine is durable. A leader resigns. If it is re-elected because no other replica
   * can lead, it serves the intact records and resigns again once another replica can. Returns true if it was
   * re-elected and the ISR and ELR have no other member, online or not.
   */
  handleCorruption(hosted: HostedPartition, cause: StorageFault): boolean {
    const from = hosted.log.corruptFrom()
    const registration = hosted.state.leader()?.registration()
    if (registration !== undefined) {
      const isKnown = from !== undefined && this.#resignedFor.get(hosted) === from
      const members = [...registration.isr, ...registration.elr]
      if (isKnown && !members.some(this.#canLead))
        return members.every((id) => id === registration.leader)
      if (from !== undefined) this.#resignedFor.set(hosted, from)
      this.failed(hosted, cause)
    }
    // Send the leader a new position, so that it stops relying on earlier ones.
    this.#announcer.refresh(hosted)
    return false
  }

  /** Handles corruption that the scrubber or log recovery found, rather than a read. */
  checkCorruption(hosted: HostedPartition): void {
    const from = hosted.log.corruptFrom()
    if (from === undefined || hosted.isDropped()) return
    const { topicName, partition } = hosted
    const message = `${topicName}-${partition} is corrupt from offset ${from} on`
    this.handleCorruption(hosted, new StorageFault('corrupt', message))
  }
}

/** Whether the log still has every record that it acknowledged, even if it accepts no more. */
function isIntact(hosted: HostedPartition): boolean {
  return hosted.log.corruptFrom() === undefined && hosted.config().flush === 'ack'
}
