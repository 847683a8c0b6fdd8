/**
 * Limits the heap that all decoded requests use together, counted in items (`protocol/core/api/request-limits.ts`).
 * `memory-pool.ts` does the same for their encoded bytes.
 *
 * A request is admitted while the budget is not exhausted, so the total exceeds the budget by at most one request.
 * Beyond that, each connection may have `connectionItemCount` items in flight, so that large requests never block small
 * ones. That allowance drops to `connectionItemCountMin` when many connections use it at once.
 */
import type { ItemLimits } from '../../config/memory-plan.ts'
import type { Clock } from '../../ports/clock.ts'
import { connectionItemCount, connectionItemCountMin } from './limits.ts'

/** The items that one connection has in flight. */
export interface ConnectionItems {
  itemCount: number
}

export class ItemBudget {
  /** The item limit of one ordinary request. */
  readonly requestCountMax: number
  readonly #clock: Clock
  readonly #countMax: number
  readonly #waiting = new Set<() => void>()
  #count = 0
  /** The part of `#count` in requests of at most `connectionItemCount` items. */
  #smallCount = 0

  constructor(clock: Clock, limits: ItemLimits) {
    this.requestCountMax = limits.requestCountMax
    this.#clock = clock
    this.#countMax = limits.inFlightCountMax
  }

  /** The most items that the connection's next request may have to be admitted now. */
  available(connection: ConnectionItems): number {
    if (this.#count < this.#countMax) return Infinity
    const allowance =
      this.#smallCount < this.requestCountMax ? connectionItemCount : connectionItemCountMin
    return Math.max(0, allowance - connection.itemCount)
  }

  /** Holds the items of an admitted request until the returned function is called. */
  take(connection: ConnectionItems, count: number): () => void {
    const smallCount = count <= connectionItemCount ? count : 0
    this.#count += count
    this.#smallCount += smallCount
    connection.itemCount += count
    const release = (): void => {
      this.#count -= count
      this.#smallCount -= smallCount
      connection.itemCount -= count
      // A waiter starts its request at once, and the broker may be in the middle of completing this one.
      if (this.#waiting.size > 0 && this.#count < this.#countMax) queueMicrotask(this.#notify)
    }
    if (count <= connectionItemCount) return release
    // Release after a timer, so that the event loop serves heartbeats and health checks between large requests.
    return () => {
      this.#clock.after(1, release)
    }
  }

  /** Like `take`, but waits until the budget has capacity. The caller must limit how many requests wait. */
  async takeWhenAvailable(count: number): Promise<() => void> {
    const connection = { itemCount: 0 }
    if (this.#count < this.#countMax) return this.take(connection, count)
    return new Promise((resolve) => {
      this.wait(() => {
        resolve(this.take(connection, count))
      })
    })
  }

  /** Calls `retry` once when the budget has capacity again, unless the returned function was called. */
  wait(retry: () => void): () => void {
    this.#waiting.add(retry)
    return () => this.#waiting.delete(retry)
  }

  /** Wakes waiters in arrival order, and only while the budget has capacity. */
  readonly #notify = (): void => {
    for (const retry of this.#waiting) {
      if (this.#count >= this.#countMax) return
      this.#waiting.delete(retry)
      retry()
    }
  }
}
