/**
 * The followers that refuse to truncate, because their leader lacks committed records although no unclean election took
 * place. Such a follower keeps its log and stays out of the ISR until an operator decides which history continues.
 */
import { type DivergedReplica } from '../../../core/health/replica-health.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

export class DivergedReplicas {
  readonly #telemetry: Telemetry
  readonly #replicas = new Map<HostedPartition, DivergedReplica & { readonly lossCount: number }>()

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry
  }

  /** Whether the follower may discard its records from this offset on. If not, the replica is reported. */
  mayTruncate(hosted: HostedPartition, to: number): boolean {
    // The leader may since have deleted its own records at those offsets, which decides nothing.
    if (this.#isDiverged(hosted)) return false
    const { topicName, partition, state, log } = hosted
    const from = Math.max(to, log.startOffset())
    const { endOffset: upTo, lossCount } = state.committed()
    if (from >= upTo) return true
    const leaderId = state.following()?.leaderId
    this.#telemetry.log('error', 'replica-diverged', {
      topic: topicName,
      partition,
      leaderId,
      from,
      upTo,
    })
    this.#replicas.set(hosted, { topicName, partition, from, upTo, lossCount })
    return false
  }

  list(): readonly DivergedReplica[] {
    for (const hosted of this.#replicas.keys())
      if (!this.#isDiverged(hosted)) this.#replicas.delete(hosted)
    return [...this.#replicas.values()]
  }

  /** Ends with an unclean election, or when the replica leads or commits further records. */
  #isDiverged(hosted: HostedPartition): boolean {
    const known = this.#replicas.get(hosted)
    if (known === undefined || hosted.isDropped() || hosted.state.leader() !== undefined)
      return false
    const { endOffset, lossCount } = hosted.state.committed()
    return lossCount === known.lossCount && endOffset === known.upTo
  }
}
