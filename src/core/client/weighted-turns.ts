/**
 * Stride scheduling over the priority levels of a queue worker. While several levels have jobs, each gets starts in
 * proportion to its weight, so none starves. A level without jobs saves up no turns.
 */

/** What the worker knows about one level. */
export interface LevelDemand {
  /** Jobs that the worker holds and has not started. */
  readonly waitingCount: number
  /** Whether a fetch would probably return more. */
  readonly hasBacklog: boolean
}

/** A share is computed in at most about this many steps. */
const stepCount = 64

export class WeightedTurns {
  readonly #weights: readonly number[]
  /** The virtual time at which each level's last turn ended. */
  readonly #ends: number[]
  /** The virtual time of the active level that is furthest behind. */
  #time = 0

  constructor(weights: readonly number[]) {
    this.#weights = weights
    this.#ends = weights.map(() => 0)
  }

  /** Chooses the level whose waiting job starts now, and charges it. Undefined if no job is waiting. */
  take(demands: readonly LevelDemand[]): number | undefined {
    const active = demands.flatMap(({ waitingCount, hasBacklog }, level) =>
      waitingCount > 0 || hasBacklog ? this.#endAfter(level, 0) : [],
    )
    const level = earliest(
      demands.map(({ waitingCount }, at) => (waitingCount > 0 ? this.#endAfter(at, 1) : Infinity)),
    )
    if (level === undefined) return undefined
    this.#time = Math.min(...active)
    this.#ends[level] = this.#endAfter(level, 1)
    return level
  }

  /**
   * How many of `count` free slots a level may fetch jobs for. Levels with a backlog split them by whose turns come
   * next. Any other level may request all, because its fetch will probably just wait.
   */
  share(level: number, count: number, demands: readonly LevelDemand[]): number {
    if (demands[level]?.hasBacklog !== true) return count
    const shares = demands.map(() => 0)
    const step = Math.ceil(count / stepCount)
    for (let left = count; left > 0; left -= step) {
      const ends = demands.map(({ waitingCount, hasBacklog }, at) =>
        hasBacklog ? this.#endAfter(at, waitingCount + (shares[at] ?? 0) + 1) : Infinity,
      )
      const next = earliest(ends) ?? level
      shares[next] = (shares[next] ?? 0) + Math.min(step, left)
    }
    return shares[level] ?? 0
  }

  #endAfter(level: number, turnCount: number): number {
    return Math.max(this.#time, this.#ends[level] ?? 0) + turnCount / (this.#weights[level] ?? 1)
  }
}

function earliest(times: readonly number[]): number | undefined {
  const least = Math.min(...times)
  return least === Infinity ? undefined : times.indexOf(least)
}
