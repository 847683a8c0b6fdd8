/**
 * Multiplexes the deadlines of many short-lived waits onto one clock timer. Most waits are cancelled long before they
 * are due, so adding and cancelling each cost one set operation. A deadline fires up to one slot late, and never early.
 */
import { Heap } from '../base/heap.ts'
import { InFlight } from '../base/in-flight.ts'
import { type Clock, type Timer } from '../ports/clock.ts'

/** A handle for cancelling a deadline. */
export interface WheelEntry {
  readonly cancel: () => void
}

export class TimerWheel {
  readonly #clock: Clock
  readonly #slotMs: number
  readonly #slots = new Map<number, InFlight<() => void>>()
  readonly #order = new Heap<number>((left, right) => left < right)
  #armed: { readonly slot: number; readonly timer: Timer } | undefined

  constructor(options: { readonly clock: Clock; readonly slotMs: number }) {
    this.#clock = options.clock
    this.#slotMs = options.slotMs
  }

  /** Runs `work` once, at or just after the monotonic time `deadlineAtMs`, and never synchronously. */
  at(deadlineAtMs: number, work: () => void): WheelEntry {
    return this.exactlyAt(Math.ceil(deadlineAtMs / this.#slotMs) * this.#slotMs, work)
  }

  /** Like `at`, without rounding up. A slot is identified by its time, so this usually adds one. */
  exactlyAt(slot: number, work: () => void): WheelEntry {
    let callbacks = this.#slots.get(slot)
    if (callbacks === undefined) {
      callbacks = new InFlight()
      this.#slots.set(slot, callbacks)
      this.#order.push(slot)
    }
    const id = callbacks.add(work)
    // A timer whose deadlines were all cancelled is left to fire, which costs less than replacing it on every call.
    if (slot < (this.#armed?.slot ?? Infinity)) this.#arm()
    return { cancel: () => callbacks.take(id) }
  }

  /** Cancels all deadlines. */
  close(): void {
    this.#armed?.timer.cancel()
    this.#armed = undefined
    this.#slots.clear()
  }

  #arm(): void {
    for (let slot = this.#order.peek(); slot !== undefined; slot = this.#order.peek()) {
      if ((this.#slots.get(slot)?.size ?? 0) > 0) break
      this.#order.pop()
      this.#slots.delete(slot)
    }
    const next = this.#order.peek()
    if (next === this.#armed?.slot) return
    this.#armed?.timer.cancel()
    this.#armed = undefined
    if (next === undefined) return
    const delayMs = Math.max(0, next - this.#clock.nowMs())
    this.#armed = {
      slot: next,
      timer: this.#clock.after(delayMs, () => {
        this.#fire()
      }),
    }
  }

  #fire(): void {
    this.#armed = undefined
    const nowMs = this.#clock.nowMs()
    for (let slot = this.#order.peek(); slot !== undefined; slot = this.#order.peek()) {
      if (slot > nowMs) break
      this.#order.pop()
      const callbacks = this.#slots.get(slot)
      this.#slots.delete(slot)
      for (const work of callbacks ?? []) work()
    }
    this.#arm()
  }
}

/**
 * A timer for one deadline that moves often and is rarely reached, such as the expiry of a session's current request.
 * Moving the deadline later, or clearing it, only stores a number. The timer fires at the earliest deadline that it was
 * ever armed for, and then arms itself again.
 */
export class DeadlineTimer {
  readonly #wheel: TimerWheel
  readonly #onDeadline: () => void
  #deadlineAtMs = Infinity
  #armedAtMs = Infinity
  #entry: WheelEntry | undefined

  /** The deadline is cleared before `onDeadline` is called. */
  constructor(wheel: TimerWheel, onDeadline: () => void) {
    this.#wheel = wheel
    this.#onDeadline = onDeadline
  }

  /** On the monotonic clock. `Infinity` if there is none. */
  get deadlineAtMs(): number {
    return this.#deadlineAtMs
  }

  /** `Infinity` clears the deadline. */
  set(deadlineAtMs: number): void {
    this.#deadlineAtMs = deadlineAtMs
    if (deadlineAtMs >= this.#armedAtMs) return
    this.#entry?.cancel()
    this.#armedAtMs = deadlineAtMs
    this.#entry = this.#wheel.at(deadlineAtMs, this.#fire)
  }

  readonly #fire = (): void => {
    const isDue = this.#deadlineAtMs <= this.#armedAtMs
    this.#entry = undefined
    this.#armedAtMs = Infinity
    this.set(isDue ? Infinity : this.#deadlineAtMs)
    if (isDue) this.#onDeadline()
  }
}
