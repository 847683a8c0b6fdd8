/**
 * The share-partitions of one group that wait for permits. Priority levels get permits by weight, whatever their
 * partition counts, and the partitions of a level take turns. It is kept only in memory, since it affects only fairness.
 */
import { type NodeId } from '../../../../base/id.ts'
import { WeightedTurns } from '../../../../base/weighted-turns.ts'
import { priorityLevelsMax, type SharePriority } from '../api/share-groups.ts'

interface Waiter {
  readonly brokerId: NodeId
  readonly wantedCount: number
  readonly askedAtMs: number
  readonly priority: SharePriority | undefined
}

/** A leader repeats an unmet request every second. One that has stopped loses its turn after this long. */
const waiterTtlMs = 2500
const noPriority: SharePriority = { level: 0, weight: 1 }

export class PermitLine {
  /** By `partitionKey`, in the order of arrival. */
  readonly waiters = new Map<string, Waiter>()
  readonly #weights = Array.from({ length: priorityLevelsMax }, () => 1)
  readonly #turns = new WeightedTurns(this.#weights)
  /** With priorities a partition leaves the line between fetches, so the least recently served one goes first. */
  readonly #servedAt = new Map<string, number>()
  #grantCount = 0
  #usedAtMs = 0

  join(key: string, waiter: Waiter): void {
    this.waiters.set(key, waiter)
    this.#weights[levelOf(waiter)] = Math.max(1, (waiter.priority ?? noPriority).weight)
  }

  isAbandoned(nowMs: number): boolean {
    return nowMs - this.#usedAtMs > waiterTtlMs
  }

  /** Called with each request of the group. */
  expire(nowMs: number): void {
    this.#usedAtMs = nowMs
    for (const [key, { askedAtMs }] of this.waiters)
      if (nowMs - askedAtMs > waiterTtlMs) this.waiters.delete(key)
  }

  /** Divides the free permits among the waiters. */
  portions(freeCount: number): ReadonlyMap<string, number> {
    const inTurn = [...this.waiters].sort(
      ([left], [right]) => (this.#servedAt.get(left) ?? 0) - (this.#servedAt.get(right) ?? 0),
    )
    const shares = this.#turns.divide(freeCount, this.#wantedCounts())
    const portions = new Map<string, number>()
    for (const [level, waiters] of Map.groupBy(inTurn, ([, waiter]) => levelOf(waiter))) {
      let remainingCount = shares[level] ?? 0
      // A level's permits are divided evenly. If there are too few, the first partitions get one each.
      for (const [index, [key, { wantedCount }]] of waiters.entries()) {
        if (remainingCount <= 0) break
        const count = Math.min(wantedCount, Math.ceil(remainingCount / (waiters.length - index)))
        portions.set(key, count)
        remainingCount -= count
      }
    }
    return portions
  }

  /** Removes a waiter that has received its portion, and charges its level. */
  serve(key: string, count: number): void {
    const waiter = this.waiters.get(key)
    if (waiter === undefined) return
    if (waiter.priority === undefined) this.#servedAt.delete(key)
    else this.#servedAt.set(key, ++this.#grantCount)
    this.#turns.charge(
      levelOf(waiter),
      count,
      this.#wantedCounts().map((wanted) => wanted > 0),
    )
    this.waiters.delete(key)
  }

  /** By level. */
  #wantedCounts(): readonly number[] {
    const counts = this.#weights.map(() => 0)
    for (const waiter of this.waiters.values())
      counts[levelOf(waiter)] = (counts[levelOf(waiter)] ?? 0) + waiter.wantedCount
    return counts
  }
}

function levelOf({ priority = noPriority }: Waiter): number {
  return Math.min(priority.level, priorityLevelsMax - 1)
}
