/** The interface between the capacity test and the bounded tables that it exercises. */
import { present } from '../../src/base/assert.ts'
import { type Clock } from '../../src/ports/clock.ts'

/** A bounded table of the product. `End` names the ways in which its entries end. */
export interface Table<End extends string> {
  /** Tries to add `count` entries for one user, and returns how many of them the table holds afterwards. */
  readonly add: (count: number, user: string) => number | Promise<number>
  /** Each function ends all entries in one way. */
  readonly end: Readonly<Record<End, () => unknown>>
  /** For a table that evicts instead of rejecting: how many of the user's entries it holds. */
  readonly heldBy?: (user: string) => number | Promise<number>
}

export interface Capacity<End extends string = string> {
  /** The constants, as `path#name` below `src`, or the settings that this row covers. */
  readonly limits: readonly string[]
  readonly title: string
  /** The capacity to test, if the table takes it as a parameter. Otherwise it is the value of the first constant. */
  readonly count?: number
  readonly ends: readonly End[]
  /** Whether the table must serve other users while one user fills it. */
  readonly isFair?: true
  readonly run: (count: number, use: (table: Table<End>) => Promise<void>) => Promise<void>
}

/** Checks that a row implements the endings that it lists. */
export function capacity<const End extends string>(row: Capacity<End>): Capacity {
  return row
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index))
}

export function countOf<T>(items: readonly T[], matches: (item: T) => boolean): number {
  return items.filter(matches).length
}

/** Resolves once all pending promise callbacks have run. */
export async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve))
}

export interface Deferred {
  readonly promise: Promise<void>
  readonly resolve: () => void
  readonly reject: (cause: Error) => void
}

export function deferred(): Deferred {
  let settlers: Omit<Deferred, 'promise'> | undefined
  const promise = new Promise<void>((resolve, reject) => {
    settlers = { resolve, reject }
  })
  return { promise, ...present(settlers, 'the functions that settle a promise') }
}

/** A clock that moves only in `advance`. */
export function manualClock(): Clock & { readonly advance: (ms: number) => void } {
  const timers = new Set<{ readonly atMs: number; readonly fire: () => void }>()
  let nowMs = 0
  return {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    after: (ms, fire) => {
      const timer = { atMs: nowMs + ms, fire }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
    advance: (ms) => {
      nowMs += ms
      for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) timer.fire()
    },
  }
}
