/**
 * The followers that refuse to truncate, because their leader lacks committed records although no unclean election took
 * place. Such a follower keeps its log and stays out of the ISR until an operator decides which history continues.
 */
import { type DivergedReplica } from '../../../core/health/replica-health.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

export class DivergedReplicas {
  readonly #telemetry: Telemetry
  readonly #replicas = new Map<
    HostedPartition,
    DivergedReplica & { readonly leaderEpoch: number | undefined }
  >()

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry
  }

  /** Whether the follower may discard its records from this offset on. If not, the replica is reported. */
  mayTruncate(hosted: HostedPartition, to: number): boolean {
    const { topicName, partition, state, log } = hosted
    const from = Math.max(to, log.startOffset())
    const upTo = state.committed().endOffset
    if (from >= upTo) {
      this.#replicas.delete(hosted)
      return true
    }
    const { leaderId, leaderEpoch } = state.following() ?? {}
    if (this.#replicas.get(hosted)?.leaderEpoch !== leaderEpoch)
      this.#telemetry.log('error', 'replica-diverged', {
        topic: topicName,
        partition,
        leaderId,
        from,
        upTo,
      })
    this.#replicas.set(hosted, { topicName, partition, from, upTo, leaderEpoch })
    return false
  }

  /** The replicas that diverge from their current leader. */
  list(): readonly DivergedReplica[] {
    for (const [hosted, { leaderEpoch }] of this.#replicas)
      if (hosted.isDropped() || hosted.state.following()?.leaderEpoch !== leaderEpoch)
        this.#replicas.delete(hosted)
    return [...this.#replicas.values()]
  }
}
