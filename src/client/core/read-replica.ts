/**
 * Tracks which replica a consumer reads one partition from (KIP-392). The leader names a follower, and the consumer
 * stays with it while the leader epoch lasts and the follower is in the ISR.
 *
 * After a follower has failed, the consumer insists on the leader for a while. The leader cannot know that a follower is
 * unreachable for this client, and would name it again at once.
 */
import { type Epoch, type NodeId } from '../../base/id.ts'
import { type ErrorCode } from '../../protocol/core/api/error-code.ts'
import { type PartitionLeader } from './metadata-cache.ts'

/** How long the consumer insists on the leader. The time doubles with each consecutive failure. */
const leaderOnlyMs = { initial: 5000, max: 300_000 } as const

export class ReadReplica {
  #follower: NodeId | undefined
  #leaderEpoch: Epoch | undefined
  /** The ISR in the metadata with which the last fetch to the leader was planned. */
  #isrBeforeRedirect: readonly NodeId[] | undefined
  #failureCount = 0
  #leaderOnlyUntilMs = -Infinity
  #hasSentCorruptBatch = false
  #isPinned = false

  /** Makes the leader serve every fetch. Call this before the first one. */
  pinToLeader(): void {
    this.#isPinned = true
  }

  /** The broker to fetch from, according to the latest metadata. Undefined if the partition has no leader. */
  brokerFor({ leader, leaderEpoch, isr }: PartitionLeader, nowMs: number): NodeId | undefined {
    if (leaderEpoch !== this.#leaderEpoch) {
      this.#leaderEpoch = leaderEpoch
      this.#follower = undefined
      this.#leaderOnlyUntilMs = -Infinity
    }
    if (this.#follower === undefined) this.#isrBeforeRedirect = isr
    // Metadata from before the redirect may not show yet that the follower has joined the ISR.
    else if (isr !== this.#isrBeforeRedirect && !isr.includes(this.#follower)) this.#leave(nowMs)
    return this.#follower ?? leader
  }

  /** Whether the leader must serve the next fetch itself. */
  isLeaderOnly(nowMs: number): boolean {
    return this.#isPinned || nowMs < this.#leaderOnlyUntilMs
  }

  /** Applies the preferred read replica of a response. Returns true if the leader sent it, and false for a follower. */
  redirected(to: NodeId, nowMs: number): boolean {
    if (this.#follower !== undefined) {
      this.#leave(nowMs)
      return false
    }
    this.#follower = to
    return true
  }

  /** Records a response with valid records. */
  succeeded(): void {
    if (this.#follower === undefined) return
    this.#failureCount = 0
    this.#hasSentCorruptBatch = false
  }

  /**
   * Returns to the leader after a failed fetch, with two exceptions. A quota is waited for, because the leader would
   * grant a second one. A corrupt batch is requested once more, so that the follower verifies its log and repairs it.
   * Returns true if the fetch went to a follower.
   */
  failed(code: ErrorCode, nowMs: number): boolean {
    if (this.#follower === undefined) return false
    if (code === 'CORRUPT_MESSAGE' && !this.#hasSentCorruptBatch) this.#hasSentCorruptBatch = true
    else if (code !== 'THROTTLED') this.#leave(nowMs)
    return true
  }

  #leave(nowMs: number): void {
    const { initial, max } = leaderOnlyMs
    this.#leaderOnlyUntilMs = nowMs + Math.min(max, initial * 2 ** this.#failureCount)
    this.#failureCount += 1
    this.#follower = undefined
    this.#hasSentCorruptBatch = false
  }
}
