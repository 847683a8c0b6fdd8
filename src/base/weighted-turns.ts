/**
 * Stride scheduling over the priority levels of a queue. While several levels have jobs, each gets starts in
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
    const level = earliest(
      demands.map(({ waitingCount }, at) => (waitingCount > 0 ? this.#endAfter(at, 1) : Infinity)),
    )
    if (level === undefined) return undefined
    this.charge(
      level,
      1,
      demands.map(({ waitingCount, hasBacklog }) => waitingCount > 0 || hasBacklog),
    )
    return level
  }

  /** Counts turns that a level has had. `isActive` says, by level, which ones have jobs. */
  charge(level: number, count: number, isActive: readonly boolean[]): void {
    this.#time = Math.min(...isActive.map((is, at) => (is ? this.#endAfter(at, 0) : Infinity)))
    this.#ends[level] = this.#endAfter(level, count)
  }

  /**
   * How many of `count` free slots a level may fetch jobs for. Levels with a backlog split them by whose turns come
   * next. Any other level may request all, because its fetch will probably just wait.
   */
  share(level: number, count: number, demands: readonly LevelDemand[]): number {
    if (demands[level]?.hasBacklog !== true) return count
    const wanted = demands.map(({ hasBacklog }) => (hasBacklog ? count : 0))
    return (
      this.divide(
        count,
        wanted,
        demands.map(({ waitingCount }) => waitingCount),
      )[level] ?? 0
    )
  }

  /** Divides the next `count` turns. Each level gets at most what it wants, after the turns that it has `reserved`. */
  divide(
    count: number,
    wanted: readonly number[],
    reserved: readonly number[] = [],
  ): readonly number[] {
    if (wanted.filter((one) => one > 0).length <= 1)
      return wanted.map((one) => Math.min(one, count))
    const shares = wanted.map(() => 0)
    const step = Math.ceil(count / stepCount)
    for (let left = count; left > 0;) {
      const next = earliest(
        shares.map((share, at) =>
          share < (wanted[at] ?? 0)
            ? this.#endAfter(at, (reserved[at] ?? 0) + share + 1)
            : Infinity,
        ),
      )
      if (next === undefined) break
      const added = Math.min(step, left, (wanted[next] ?? 0) - (shares[next] ?? 0))
      shares[next] = (shares[next] ?? 0) + added
      left -= added
    }
    return shares
  }

  #endAfter(level: number, turnCount: number): number {
    return Math.max(this.#time, this.#ends[level] ?? 0) + turnCount / (this.#weights[level] ?? 1)
  }
}

function earliest(times: readonly number[]): number | undefined {
  const least = Math.min(...times)
  return least === Infinity ? undefined : times.indexOf(least)
}
