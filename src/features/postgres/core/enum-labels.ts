/**
 * Checks the enum values of streamed rows. The stream has each label as it was at the time of the change, and the
 * catalog does not show whether a new value has had another label. Only the rows reveal that.
 */
import { type EncodedColumn } from './change-records.ts'
import { type Tuple } from './pgoutput.ts'
import { type Column, currentName } from './tables.ts'

/** Returns whether each enum value of a row has a label of the stored definition. */
export type LabelCheck = (row: Tuple | undefined) => boolean

/** Undefined if the relation has no column to check. */
export function labelCheckOf(
  known: readonly Column[],
  relation: readonly EncodedColumn[],
): LabelCheck | undefined {
  const columns = relation.flatMap(({ name, form }, at) => {
    const current = currentName(known, name)
    const labels = enumLabelsOf(known.find((one) => one.name === current))
    return labels === undefined ? [] : { at, labels, isArray: form.isArray }
  })
  if (columns.length === 0) return undefined
  return (row) =>
    columns.every(({ at, labels, isArray }) => {
      const text = row?.[at]
      if (typeof text !== 'string') return true
      return isArray ? itemsOf(text).every((item) => labels.has(item)) : labels.has(text)
    })
}

/** Undefined unless the column is an enum or an array of one, with domains resolved. */
function enumLabelsOf(column: Column | undefined): ReadonlySet<string> | undefined {
  const entries = column?.labels ?? []
  const hasEnum = entries.some((entry) => entry.startsWith('version '))
  if (!hasEnum || entries.some((entry) => entry.startsWith('nested '))) return undefined
  return new Set(entries.flatMap((entry) => /^\d+ (.*)/s.exec(entry)?.[1] ?? []))
}

/** The items of an array's text that are not null, in all dimensions. */
function itemsOf(array: string): readonly string[] {
  const tokens = array.slice(array.indexOf('{')).match(/"(?:[^"\\]|\\.)*"|[^{},"]+/gs) ?? []
  return tokens
    .filter((token) => token !== 'NULL')
    .map((token) =>
      token.startsWith('"') ? token.slice(1, -1).replaceAll(/\\(.)/gs, '$1') : token,
    )
}
