/**
 * Counts the records for which a stream-table join finds no row, and detects a table that is newer than its stream. It
 * keeps a few of the missed keys, and looks them up again at each commit while most lookups miss.
 */
import { copyOf } from '../../../../../base/deep-copy.ts'
import { type OperatorContext } from '../operator.ts'
import { type ValueGetter } from './table.ts'

const sampleCountMax = 16

/** Returns the function to call after each lookup. `get` is undefined for a global table, which ignores time. */
export function lookupMisses<K>(
  { misses, onCommit }: Pick<OperatorContext<never, never>, 'misses' | 'onCommit'>,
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
  onCommit(() => {
    if (isExplained || balance <= 0 || !samples.some(hasNewerRow)) return
    isExplained = true
    misses.explain('newer-table')
  })
  return (key, timestampMs, row) => {
    const isFound = row !== undefined
    balance += isFound ? -1 : 1
    if (isFound) return
    misses.count()
    if (key !== undefined && samples.length < sampleCountMax)
      samples.push({ key: copyOf(key), timestampMs })
  }
}
