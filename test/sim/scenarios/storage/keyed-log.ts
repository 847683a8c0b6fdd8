/**
 * Keyed records for compaction tests and seeds: builds batches, reads them back, and computes each key's final value.
 */
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset, type Offset } from '../../../../src/base/id.ts'
import { compression, forEachBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../src/protocol/core/record/batch-reader.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type CompactionTask } from '../../../../src/log/storage/maintenance/cleaner.ts'
import { Throttle } from '../../../../src/runtime/throttle.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { readAll } from './storage-fixture.ts'

/** A record with a key. It is a tombstone if it has no value. */
export interface KeyedRecord {
  readonly offset: Offset
  readonly key: string
  readonly value: string | undefined
}

/** Builds a batch whose first offset is `base`. */
export function keyedBatch(
  base: number,
  records: readonly (readonly [key: string, value: string | undefined])[],
  leaderEpoch = 1,
): Uint8Array {
  return encodeBatch({
    baseOffset: offset(base),
    leaderEpoch: epoch(leaderEpoch),
    records: records.map(([key, value], index) => ({
      key: utf8(key),
      ...(value !== undefined && { value: utf8(value) }),
      timestampMs: 1000 + base + index,
    })),
  })
}

/** Decodes the records of all uncompressed batches. */
export function keyedRecordsOf(slices: readonly Uint8Array[]): readonly KeyedRecord[] {
  const records: KeyedRecord[] = []
  for (const slice of slices)
    forEachBatch(slice, (at) => {
      if (compression(slice, at) !== 'none') return
      for (const view of readRecords(slice, at)) {
        const value = view.value()
        const key = textOf(view.key() ?? new Uint8Array(0))
        records.push({ offset: view.offset, key, value: value && textOf(value) })
      }
    })
  return records
}

/** Reads all records of a log. */
export async function readKeyed(log: PartitionLog): Promise<readonly KeyedRecord[]> {
  return keyedRecordsOf(await readAll(log))
}

/** Returns the newest value of each key that is not deleted. */
export function valuesByKey(records: readonly KeyedRecord[]): ReadonlyMap<string, string> {
  const values = new Map<string, string>()
  for (const { key, value } of records) {
    if (value === undefined) values.delete(key)
    else values.set(key, value)
  }
  return values
}

/** Returns a task that compacts the entire log, with overrides from `task`. */
export function compactionTask(
  log: PartitionLog,
  clock: Clock,
  task: Partial<CompactionTask> = {},
): CompactionTask {
  return {
    from: log.cleanedTo(),
    upTo: log.endOffset(),
    nowMs: 1_000_000,
    deleteRetentionMs: 1000,
    segmentBytes: 64 * 1024,
    keysBytesMax: 1024 * 1024,
    seed: 1,
    producerEnd: () => undefined,
    compressor: simCompressor(),
    throttle: new Throttle(clock, () => 1e9),
    signal: new AbortController().signal,
    ...task,
  }
}
