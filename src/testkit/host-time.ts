/**
 * A `Timeline` on the real clock, so that nodes run among the test's own timers and promises. Events run in timestamp
 * order, which ordered streams require, and each in a separate macrotask.
 */
import { randomUUID } from 'node:crypto'
import { Heap } from '../base/heap.ts'
import { type Random, seededRandom } from '../base/random.ts'
import { type Timer } from '../ports/clock.ts'
import { type Timeline } from './sim/runtime/timeline.ts'
import { host } from './host-timers.ts'
import { type TestTime } from './test-time.ts'

interface Event {
  readonly atMs: number
  readonly sequence: number
  work: (() => void) | undefined
}

/** The resolution of host timers. An event that is due sooner runs immediately, and the clock jumps to its time. */
const resolutionMs = 1

export class HostTime implements TestTime, Timeline {
  readonly timeline = this
  readonly wallMs = host.wallMs
  readonly withSkips: TestTime['withSkips'] = (clock) => clock
  readonly timeoutMs = 15_000
  readonly random: Random = seededRandom(randomUUID())
  readonly #startMs = host.nowMs()
  readonly #events = new Heap<Event>(isBefore)
  #sequence = 0
  /** The time of the latest event, which may be slightly ahead of the host clock. */
  #reachedMs = 0
  #isNextDue = false
  #hasEnded = false
  #holdCount = 0
  #nextTimer: { readonly atMs: number; readonly timer: NodeJS.Timeout } | undefined

  nowMs(): number {
    return Math.max(this.#reachedMs, host.nowMs() - this.#startMs)
  }

  after(delayMs: number, work: () => void): Timer {
    const atMs = this.nowMs() + Math.max(0, delayMs)
    const event: Event = { atMs, sequence: this.#sequence++, work }
    this.#events.push(event)
    this.#arm()
    return {
      cancel: () => {
        event.work = undefined
      },
    }
  }

  trace(): void {
    // Runs on the real clock are not reproducible, so there is nothing to trace.
  }

  cross(work: () => void): void {
    work()
  }

  hold(): () => void {
    if (this.#holdCount++ === 0) this.#nextTimer?.timer.ref()
    let isHeld = true
    return () => {
      if (isHeld && --this.#holdCount === 0) this.#nextTimer?.timer.unref()
      isHeld = false
    }
  }

  end(): void {
    this.#hasEnded = true
    host.clearTimeout(this.#nextTimer?.timer)
  }

  /** Sets a host timer for the next event. */
  #arm(): void {
    if (this.#isNextDue || this.#hasEnded) return
    while (this.#events.peek()?.work === undefined && this.#events.size > 0) this.#events.pop()
    const next = this.#events.peek()
    if (next === undefined || this.#nextTimer === undefined || next.atMs < this.#nextTimer.atMs) {
      host.clearTimeout(this.#nextTimer?.timer)
      this.#nextTimer = undefined
    }
    if (next === undefined || this.#nextTimer !== undefined) return
    const leftMs = next.atMs - this.nowMs()
    if (leftMs < resolutionMs) {
      this.#isNextDue = true
      host.setImmediate(() => {
        this.#runNext()
      })
      return
    }
    const timer = host.setTimeout(() => {
      this.#nextTimer = undefined
      this.#arm()
    }, leftMs)
    if (this.#holdCount === 0) timer.unref()
    this.#nextTimer = { atMs: next.atMs, timer }
  }

  #runNext(): void {
    this.#isNextDue = false
    if (this.#hasEnded) return
    const event = this.#events.pop()
    if (event !== undefined) this.#reachedMs = Math.max(this.#reachedMs, event.atMs)
    this.#arm()
    event?.work?.()
  }
}

function isBefore(left: Event, right: Event): boolean {
  return left.atMs === right.atMs ? left.sequence < right.sequence : left.atMs < right.atMs
}
