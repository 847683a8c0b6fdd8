/** Checks the table's accounting of shared segment files against the extents that it lists in them. */
import { type KeyValueEntry } from '../../../../src/ports/key-value-store.ts'
import { decodeExtent } from '../../../../src/log/storage/table/extent.ts'
import { idOf, rangeOfKind, type RowKind } from '../../../../src/log/storage/table/keys.ts'
import { decodeSharedRow } from '../../../../src/log/storage/table/rows.ts'
import { SharedTally } from '../../../../src/log/storage/files/shared-tally.ts'

/**
 * Describes a file whose recorded live bytes differ from the sum of its extents. Returns undefined if there is none.
 */
export function checkSharedRows(rows: readonly KeyValueEntry[]): string | undefined {
  const tally = new SharedTally()
  for (const row of ofKind(rows, 'extent')) {
    const extent = decodeExtent(row)
    if (extent !== undefined) tally.add(extent)
  }
  const recorded = new Map(
    ofKind(rows, 'shared').map((row) => [idOf(row.key), decodeSharedRow(row)]),
  )
  for (const fileId of new Set([...recorded.keys(), ...tally.added.keys()])) {
    const live = recorded.get(fileId)?.live
    const expected = tally.added.get(fileId) ?? 0
    if (live !== expected)
      return `shared file ${fileId} records ${live} live bytes, expected ${expected}`
  }
  return undefined
}

function ofKind(rows: readonly KeyValueEntry[], kind: RowKind): readonly KeyValueEntry[] {
  const [prefix] = rangeOfKind(kind).from
  return rows.filter(({ key }) => key[0] === prefix)
}
