/**
 * Counts the records for which a stream-table join finds no row, and detects a table that is newer than its stream. It
 * keeps a few of the missed keys, and looks them up again at each commit while most lookups miss. In the same way, it
 * detects rows that arrive after a lookup that should have seen them.
 */
import { copyOf } from '../../../base/deep-copy.ts'
import { type OperatorContext } from '../operator.ts'
import { type ValueGetter } from './table.ts'

const sampleCountMax = 16
const recentCount = 64

/** Returns the function to call after each lookup. `get` is undefined for a global table, which ignores time. */
export function lookupMisses<K>(
  {
    misses,
    onCommit,
    tableDelayMs,
  }: Pick<OperatorContext<never, never>, 'misses' | 'onCommit' | 'tableDelayMs'>,
  get: ValueGetter<K, unknown>['get'] | undefined,
): (
  key: K | undefined,
  timestampMs: number,
  row: { readonly timestampMs: number } | undefined,
) => void {
  if (misses === undefined) return () => undefined
  const samples: { readonly key: K; readonly timestampMs: number }[] = []
  /** Misses minus matches. */
  let balance = 0
  let isExplained = false
  const rowMsOf = (key: K): number => {
    try {
      return get?.(copyOf(key))?.timestampMs ?? -1
    } catch {
      return -1 // a lookup may run a user's function, whose error belongs to a record and not to this commit
    }
  }
  const hasNewerRow = ({ key, timestampMs }: (typeof samples)[number]): boolean =>
    rowMsOf(key) > timestampMs
  const recent = get && new RecentLookups<K>()
  onCommit(() => {
    if (misses.cause() === null && recent?.hasLateRow(rowMsOf) === true) misses.explain('late-row')
    if (isExplained || balance <= 0 || !samples.some(hasNewerRow)) return
    isExplained = true
    misses.explain('newer-table')
  })
  return (key, timestampMs, row) => {
    const isFound = row !== undefined
    // A table whose time is always 0 has opted out of event time.
    if (key !== undefined) recent?.add(key, timestampMs - tableDelayMs, row?.timestampMs ?? 0)
    balance += isFound ? -1 : 1
    if (isFound) return
    misses.count()
    if (key !== undefined && samples.length < sampleCountMax)
      samples.push({ key: copyOf(key), timestampMs })
  }
}

/** The latest lookups among the first ones after each commit, so that a busy task does not pay for each record. */
class RecentLookups<K> {
  #freeCount = recentCount
  readonly #lookups: { readonly key: K; readonly timestampMs: number; readonly rowMs: number }[] =
    []

  add(key: K, timestampMs: number, rowMs: number): void {
    if (this.#freeCount === 0) return
    this.#freeCount--
    if (this.#lookups.push({ key: copyOf(key), timestampMs, rowMs }) > recentCount)
      this.#lookups.shift()
  }

  /** Call it at each commit. */
  hasLateRow(rowMsOf: (key: K) => number): boolean {
    this.#freeCount = recentCount
    return this.#lookups.some(({ key, timestampMs, rowMs }) => {
      const nowMs = rowMsOf(key)
      return nowMs > rowMs && nowMs < timestampMs
    })
  }
}
