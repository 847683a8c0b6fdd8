/**
 * Tracks whether the leaders of one priority level have records. A level with a backlog keeps its turn while its fetch
 * is in flight, or the level with the fastest response would get every free slot.
 */
import { type NodeId } from '../../../../base/id.ts'

/** A leader that takes longer than this to respond no longer holds up the other levels. */
const turnMsMax = 400

export class BacklogProbe {
  /** The leaders that can be queried now. */
  #leaders: readonly NodeId[] = []
  /** Leaders whose last response had no records. */
  readonly #drained = new Set<NodeId>()
  readonly #sentAtMs = new Map<NodeId, number>()

  setLeaders(leaders: readonly NodeId[]): void {
    this.#leaders = leaders
  }

  /** Whether a fetch may wait for records. Otherwise it must return at once, because other levels wait for it. */
  isDrained(leader: NodeId): boolean {
    return this.#drained.has(leader)
  }

  onSent(leader: NodeId, nowMs: number): void {
    this.#sentAtMs.set(leader, nowMs)
  }

  onResponse(leader: NodeId, hasRecords: boolean): void {
    this.#sentAtMs.delete(leader)
    if (hasRecords) this.#drained.delete(leader)
    else this.#drained.add(leader)
  }

  hasBacklog(nowMs: number): boolean {
    return this.#leaders.some(
      (leader) =>
        !this.#drained.has(leader) && nowMs - (this.#sentAtMs.get(leader) ?? nowMs) < turnMsMax,
    )
  }
}
