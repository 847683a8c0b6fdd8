/**
 * Tells a leader that nobody had taken its place when a read was decided (Raft thesis §6.4). The read begins a round, and is
 * answered when every follower in the maximal ISR has said, after that, that it follows this leader's epoch. `leader.ts`
 * has one for its epoch.
 *
 * All followers are needed, not a majority: the controller may elect any of them, and then take the others away. The first
 * one that acts as leader knows of its epoch, and confirms the old one no more.
 */
import { type NodeId } from '../../base/id.ts'

export class Confirmations {
  readonly #followers: () => readonly NodeId[]
  /** The newest round that each follower has confirmed. */
  readonly #confirmed = new Map<NodeId, number>()
  /** When the first round began for which a follower was needed since it last confirmed one. */
  readonly #askedAtMs = new Map<NodeId, number>()
  #round = 0

  /** `followers` gives the maximal ISR without the leader. */
  constructor(followers: () => readonly NodeId[]) {
    this.#followers = followers
  }

  /** Begins a round and returns its number. */
  begin(nowMs: number): number {
    for (const id of this.#followers()) if (!this.#askedAtMs.has(id)) this.#askedAtMs.set(id, nowMs)
    this.#round += 1
    return this.#round
  }

  /** The newest round, unless this follower has confirmed it. */
  owedBy(id: NodeId): number | undefined {
    return this.#round > (this.#confirmed.get(id) ?? 0) ? this.#round : undefined
  }

  /** A follower named this epoch in a fetch that it sent after `round` began. That confirms all earlier rounds, too. */
  confirm(id: NodeId, round: number): void {
    this.#confirmed.set(id, Math.max(round, this.#confirmed.get(id) ?? 0))
    this.#askedAtMs.delete(id)
  }

  /** Whether the reads of this round may be answered. */
  isConfirmed(round: number): boolean {
    return this.#followers().every((id) => (this.#confirmed.get(id) ?? 0) >= round)
  }

  /** The followers that were asked before `atMs` and have confirmed nothing since. */
  *owingSince(atMs: number): Generator<NodeId> {
    for (const [id, askedAtMs] of this.#askedAtMs) if (askedAtMs < atMs) yield id
  }
}
