/**
 * The single thread of a simulation: a priority queue of events in virtual time. All microtasks run to completion after
 * each event, so no node is in the middle of executing code between two events. The seed decides the order of
 * simultaneous events.
 *
 * Invariants:
 * - Virtual time is monotonic.
 * - The same seed and the same work produce the same sequence of events, and hence the same trace hash, regardless of
 *   how microtasks are drained.
 * - Nothing outside the simulation resolves one of its promises.
 */
import { Defect } from '../../../base/assert.ts'
import { Heap } from '../../../base/heap.ts'
import { type Random, seededRandom } from '../../../base/random.ts'
import { type Timer } from '../../../ports/clock.ts'

const trapped: readonly (readonly [object: string, names: readonly string[]])[] = [
  ['Date', ['now']],
  ['Math', ['random']],
  ['performance', ['now']],
  ['crypto', ['getRandomValues', 'randomUUID']],
  ['', ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask', 'fetch']],
]

/** What a simulation needs from the program that runs it. It is injected because portable code cannot import Node.js APIs. */
export interface SimHost {
  /** Runs work in a new macrotask (`setImmediate`). */
  readonly immediate: (work: () => void) => void
  /** Runs all pending microtasks now. If absent, the scheduler yields to `immediate` after each event. */
  readonly drain?: () => void
  /** Returns a V8 heap snapshot as JSON. Only the `year` scenario needs it. */
  readonly heapSnapshot?: () => string
}

/** Limits of one run. Exceeding one throws `SimStuckError`. */
export interface RunLimits {
  /** Default: 20 million. */
  readonly eventCountMax?: number
  /** Measured from the start of the run. Default: unlimited. */
  readonly virtualMsMax?: number
}

/** Thrown when the work cannot finish, because no event is left or a limit was exceeded. */
export class SimStuckError extends Error {
  override readonly name = 'SimStuckError'
}

interface ScheduledEvent {
  readonly atMs: number
  readonly tie: number
  readonly sequence: number
  work: (() => void) | undefined
}

interface Settled<T> {
  outcome?: { readonly value: T } | { readonly cause: unknown }
}

const eventsPerSlice = 50_000

/**
 * The resolution of virtual time, in ms. It is a power of two, so that sums and differences of times are exact and no
 * timer fires early.
 */
export const tickMs = 1 / 1024

export class SimScheduler {
  /** The root of all randomness in this simulation. Each user forks a named stream from it. */
  readonly random: Random
  readonly #host: SimHost
  readonly #ties: Random
  readonly #heap = new Heap<ScheduledEvent>(isBefore)
  readonly #observers: (() => void)[] = []
  #nowMs = 0
  #sequence = 0
  #eventCount = 0
  #hashHigh = 0x2545f491
  #hashLow = 0x9e3779b9 | 0

  constructor(options: { readonly seed: string | number; readonly host: SimHost }) {
    this.random = seededRandom(options.seed)
    this.#ties = this.random.fork('ties')
    this.#host = options.host
  }

  /** Virtual milliseconds since the start. */
  nowMs(): number {
    return this.#nowMs
  }

  /** Number of events run so far. */
  eventCount(): number {
    return this.#eventCount
  }

  /** Runs `work` after `delayMs`, never synchronously. */
  after(delayMs: number, work: () => void): Timer {
    const event: ScheduledEvent = {
      atMs: this.#nowMs + Math.ceil(Math.max(0, delayMs) / tickMs) * tickMs,
      tie: this.#ties.below(0x40000000),
      sequence: this.#sequence++,
      work,
    }
    this.#heap.push(event)
    return {
      cancel: () => {
        event.work = undefined
      },
    }
  }

  /** Calls `observe` after each event, once all microtasks have run. An error thrown by `observe` ends the run. */
  afterEachEvent(observe: () => void): void {
    this.#observers.push(observe)
  }

  /** Folds a value into the trace hash. */
  trace(value: string | number): void {
    if (typeof value === 'number') {
      this.#fold(value | 0)
      this.#fold(Math.trunc((value % 1) * 0x40000000))
      return
    }
    for (let index = 0; index < value.length; index++) this.#fold(value.charCodeAt(index))
  }

  /** Returns 16 hex digits that identify the history so far. */
  traceHash(): string {
    const hex = (value: number): string => (value >>> 0).toString(16).padStart(8, '0')
    return hex(this.#hashHigh) + hex(this.#hashLow)
  }

  /** Starts `work` inside the simulation, and runs events until it settles. */
  async run<T>(work: () => Promise<T>, limits: RunLimits = {}): Promise<T> {
    const settled: Settled<T> = {}
    const eventEnd = this.#eventCount + (limits.eventCountMax ?? 20_000_000)
    const endAtMs = this.#nowMs + (limits.virtualMsMax ?? Infinity)
    await new Promise<void>((resolve, reject) => {
      const slice = (first: boolean): void => {
        const release = trapGlobals()
        try {
          if (first) captureOutcome(work, settled)
          if (this.#runSlice(settled, eventEnd, endAtMs, first)) resolve()
          else
            this.#host.immediate(() => {
              slice(false)
            })
        } catch (cause) {
          reject(cause instanceof Error ? cause : new Error(String(cause)))
        } finally {
          release()
        }
      }
      this.#host.immediate(() => {
        slice(true)
      })
    })
    const outcome = settled.outcome
    if (outcome === undefined) throw new Defect('run ended without an outcome')
    if ('cause' in outcome) throw outcome.cause
    return outcome.value
  }

  #runSlice(settled: Settled<unknown>, eventEnd: number, endAtMs: number, first: boolean): boolean {
    const drain = this.#host.drain
    if (drain === undefined) {
      if (first) return false // The work's initial microtasks must run before the first event.
      return this.#step(settled, eventEnd, endAtMs)
    }
    drain()
    for (let count = 0; count < eventsPerSlice; count++) {
      if (this.#step(settled, eventEnd, endAtMs)) return true
      drain()
    }
    return false
  }

  /** Returns true if the work has settled. Otherwise runs one event. */
  #step(settled: Settled<unknown>, eventEnd: number, endAtMs: number): boolean {
    if (this.#eventCount > 0) for (const observe of this.#observers) observe()
    if (settled.outcome !== undefined) return true
    const event = this.#next()
    if (event === undefined)
      throw new SimStuckError('the work is not done, but no event is scheduled')
    if (this.#eventCount >= eventEnd)
      throw new SimStuckError(`not done after ${this.#eventCount} events`)
    if (event.atMs > endAtMs) throw new SimStuckError(`not done at ${endAtMs} ms of virtual time`)
    this.#nowMs = event.atMs
    this.#eventCount += 1
    this.#fold(event.sequence)
    this.#fold(Math.trunc(event.atMs * 1024))
    event.work?.()
    return false
  }

  #next(): ScheduledEvent | undefined {
    for (;;) {
      const event = this.#heap.pop()
      if (event === undefined || event.work !== undefined) return event
    }
  }

  #fold(value: number): void {
    this.#hashLow = Math.imul(this.#hashLow ^ value, 0x85ebca6b)
    this.#hashLow ^= this.#hashLow >>> 15
    this.#hashHigh = Math.imul(this.#hashHigh ^ value, 0xc2b2ae35)
    this.#hashHigh ^= this.#hashHigh >>> 13
  }
}

function isBefore(left: ScheduledEvent, right: ScheduledEvent): boolean {
  if (left.atMs !== right.atMs) return left.atMs < right.atMs
  if (left.tie !== right.tie) return left.tie < right.tie
  return left.sequence < right.sequence
}

function captureOutcome<T>(work: () => Promise<T>, settled: Settled<T>): void {
  work().then(
    (value) => {
      settled.outcome = { value }
    },
    (cause: unknown) => {
      settled.outcome = { cause }
    },
  )
}

let depth = 0

/**
 * Traps the globals that would leak real time or randomness into a simulation. They are replaced while events run and
 * restored between slices, so that the surrounding program can still use them.
 *
 * Replaces each trapped function with one that throws a `Defect`. The returned function restores them.
 */
function trapGlobals(): () => void {
  depth += 1
  if (depth > 1)
    return () => {
      depth -= 1
    }
  const undo: (() => void)[] = []
  for (const [objectName, names] of trapped) {
    const object: unknown = objectName === '' ? globalThis : Reflect.get(globalThis, objectName)
    if (typeof object !== 'object' && typeof object !== 'function') continue
    if (object === null) continue
    for (const name of names) undo.push(trap(object, name, objectName))
  }
  return () => {
    depth -= 1
    for (const restore of undo) restore()
  }
}

function trap(object: object, name: string, objectName: string): () => void {
  const before = Object.getOwnPropertyDescriptor(object, name)
  Object.defineProperty(object, name, {
    configurable: true,
    writable: true,
    value: () => {
      throw new Defect(
        `${objectName === '' ? '' : `${objectName}.`}${name} was called in a simulation`,
      )
    },
  })
  return () => {
    if (before === undefined) Reflect.deleteProperty(object, name)
    else Object.defineProperty(object, name, before)
  }
}
