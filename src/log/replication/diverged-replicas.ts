/**
 * The followers that refuse to truncate, because their leader lacks committed records although no unclean election took
 * place. Such a follower keeps its log and stays out of the ISR until an operator decides which history continues.
 */
import { type DivergedReplica } from '../../cluster/health/core/duty-report.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

export class DivergedReplicas {
  readonly #telemetry: Telemetry
  readonly #reported = new Set<HostedPartition>()

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry
  }

  /** Whether the follower may discard its records from this offset on. If not, the replica is reported. */
  mayTruncate(hosted: HostedPartition, to: number): boolean {
    const { topicName: topic, partition, state, log } = hosted
    const { endOffset: upTo, divergedFrom } = state.committed()
    if (divergedFrom !== undefined && this.#reported.has(hosted)) return false
    // The leader may since have deleted its own records at those offsets, which decides nothing.
    const from = divergedFrom ?? Math.max(to, log.startOffset())
    if (from >= upTo) return true
    const leaderId = state.following()?.leaderId
    this.#telemetry.log('error', 'replica-diverged', { topic, partition, leaderId, from, upTo })
    state.diverge(from)
    this.#reported.add(hosted)
    return false
  }

  list(): readonly DivergedReplica[] {
    const replicas: DivergedReplica[] = []
    for (const hosted of this.#reported) {
      const { topicName, partition, state } = hosted
      const { divergedFrom: from, endOffset: upTo } = state.committed()
      if (from === undefined || hosted.isDropped()) this.#reported.delete(hosted)
      else replicas.push({ topicName, partition, from, upTo })
    }
    return replicas
  }
}
