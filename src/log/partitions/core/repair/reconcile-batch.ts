/**
 * Compares two versions of a batch that replicas have compacted differently. A *deletion* is a tombstone or a
 * transaction marker. Compaction removes one only after the records that it refers to, and a repair must keep that
 * order across two logs.
 */
import { isControl, isTransactional } from '../../../../protocol/core/record/batch-header.ts'
import { RecordCursor } from '../../../../protocol/core/record/batch-reader.ts'
import { type FilterResult, type InflatedBatch, retainRecords } from '../compaction.ts'

const yieldRecordCount = 256

/**
 * For a batch before the repaired range: removes the records that the source lacks, because their deletion may be gone
 * from the range. Deletions stay, except for the tombstones of a transaction, which need its marker.
 */
export function* withoutRemoved(
  own: InflatedBatch,
  source: InflatedBatch | undefined,
): Generator<undefined, FilterResult> {
  if (isControl(own.batch, 0)) return { type: 'whole' }
  const kept = yield* offsetsOf(source)
  const keepsTombstones = !isTransactional(own.batch, 0)
  return yield* retainRecords(
    own,
    ({ offset, valueBytes }) => kept.has(offset) || (keepsTombstones && valueBytes < 0),
  )
}

/**
 * For a batch after the repaired range, which may bring back records that were deleted: filters the source's version to
 * its deletions and the records of this log. Returns undefined if this log has all of those deletions.
 */
export function* withDeletions(
  own: InflatedBatch | undefined,
  source: InflatedBatch,
): Generator<undefined, FilterResult | undefined> {
  const present = yield* offsetsOf(own)
  const isMarker = isControl(source.batch, 0)
  let restoredCount = 0
  const result = yield* retainRecords(source, ({ offset, valueBytes }) => {
    if (present.has(offset)) return true
    if (!isMarker && valueBytes >= 0) return false
    restoredCount += 1
    return true
  })
  return restoredCount > 0 ? result : undefined
}

function* offsetsOf(version: InflatedBatch | undefined): Generator<undefined, ReadonlySet<number>> {
  const offsets = new Set<number>()
  if (version === undefined) return offsets
  const cursor = new RecordCursor().openInflated(version.batch, 0, version.records)
  while (cursor.next()) if (offsets.add(cursor.offset).size % yieldRecordCount === 0) yield
  return offsets
}
