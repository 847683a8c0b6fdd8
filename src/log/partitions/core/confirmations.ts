/**
 * Lets a partition leader verify that it was still the leader when it served a read, like ReadIndex (Raft thesis §6.4).
 * The read starts a round, and completes once every follower in the maximal ISR has since confirmed the leader epoch.
 * Each `Leader` has one instance.
 *
 * A majority is not enough, because the controller may elect any ISR member and then remove the others from the ISR. A
 * replica that acts as the new leader knows its new epoch and no longer confirms the old one.
 */
import { type NodeId } from '../../../base/id.ts'

const noFollowers: readonly NodeId[] = []

export class Confirmations {
  readonly #followers: () => readonly NodeId[]
  /** The latest round that each follower has confirmed. */
  readonly #confirmed = new Map<NodeId, number>()
  /** When each follower's oldest unconfirmed round began. */
  readonly #requestedAtMs = new Map<NodeId, number>()
  #round = 0

  /** `followers` returns the maximal ISR without the leader. */
  constructor(followers: () => readonly NodeId[]) {
    this.#followers = followers
  }

  /** Starts a round and returns its number. */
  begin(nowMs: number): number {
    for (const id of this.#followers())
      if (!this.#requestedAtMs.has(id)) this.#requestedAtMs.set(id, nowMs)
    this.#round += 1
    return this.#round
  }

  /** The latest round, or undefined if the follower has confirmed it. */
  pendingRound(id: NodeId): number | undefined {
    return this.#round > (this.#confirmed.get(id) ?? 0) ? this.#round : undefined
  }

  /** Records a fetch in this leader epoch that was sent after `round` began. It also confirms all earlier rounds. */
  confirm(id: NodeId, round: number): void {
    this.#confirmed.set(id, Math.max(round, this.#confirmed.get(id) ?? 0))
    this.#requestedAtMs.delete(id)
  }

  /** Whether the reads of this round may complete. */
  isConfirmed(round: number): boolean {
    return this.#followers().every((id) => (this.#confirmed.get(id) ?? 0) >= round)
  }

  /** The followers that have had a confirmation pending since before `atMs`. */
  overdueSince(atMs: number): readonly NodeId[] {
    if (this.#requestedAtMs.size === 0) return noFollowers
    const overdue: NodeId[] = []
    for (const [id, requestedAtMs] of this.#requestedAtMs)
      if (requestedAtMs < atMs) overdue.push(id)
    return overdue
  }
}
