/**
 * Tracks the deadlines of the in-flight requests of one stream, on both the client and the server. A single timer is
 * armed for the earliest deadline. With 30-second timeouts and thousands of requests per second, a timer per request
 * would cost more than the request.
 */
import { InFlight } from '../../base/in-flight.ts'
import type { Clock, Timer } from '../../ports/clock.ts'

/** `deadlineAtMs` is on the monotonic clock. */
interface WithDeadline {
  readonly deadlineAtMs: number
}

/** In-flight requests by correlation ID. An expired request is removed and passed to `expire` exactly once. */
export class Deadlines<T extends WithDeadline> {
  readonly #clock: Clock
  readonly #expire: (id: number, item: T) => void
  readonly #items = new InFlight<T>()
  #timer: Timer | undefined
  #timerAtMs = Infinity

  constructor(clock: Clock, expire: (id: number, item: T) => void) {
    this.#clock = clock
    this.#expire = expire
  }

  get size(): number {
    return this.#items.size
  }

  has(id: number): boolean {
    return this.#items.has(id)
  }

  /** Adds a request. Its ID must not be in flight. */
  add(id: number, item: T): void {
    this.#items.put(id, item)
    if (item.deadlineAtMs < this.#timerAtMs) this.#arm(item.deadlineAtMs)
  }

  /** Removes and returns a request, if it is still in flight. */
  take(id: number): T | undefined {
    return this.#items.take(id)
  }

  /** Removes and returns all requests, and stops the timer. */
  takeAll(): readonly T[] {
    const ids = Array.from(this.#items.entries(), ([id]) => id)
    const items = ids.flatMap((id) => this.#items.take(id) ?? [])
    this.#disarm()
    return items
  }

  /** Stops the timer. */
  close(): void {
    this.#disarm()
  }

  #arm(atMs: number): void {
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = this.#clock.after(Math.max(0, atMs - this.#clock.nowMs()), () => {
      this.#sweep()
    })
  }

  #disarm(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#timerAtMs = Infinity
  }

  #sweep(): void {
    this.#disarm()
    const nowMs = this.#clock.nowMs()
    let nextAtMs = Infinity
    const expired: number[] = []
    for (const [id, item] of this.#items.entries()) {
      if (item.deadlineAtMs <= nowMs) expired.push(id)
      else if (item.deadlineAtMs < nextAtMs) nextAtMs = item.deadlineAtMs
    }
    if (nextAtMs !== Infinity) this.#arm(nextAtMs)
    for (const id of expired) {
      const item = this.#items.take(id)
      if (item !== undefined) this.#expire(id, item)
    }
  }
}
