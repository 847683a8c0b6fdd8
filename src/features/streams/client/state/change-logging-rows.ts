/**
 * Wraps a store's rows so that every write is also sent to its changelog, like `ChangeLoggingKeyValueBytesStore` in
 * Kafka Streams. Also writes and checks the header that records the store's data format.
 */
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { noHeaders, type RecordHeader } from '../../core/topology/record.ts'
import { isFormatCompatible } from '../../core/topology/stores/store-format.ts'
import { type Rows, RowTooLargeError } from '../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { batchOverheadBytes } from '../plan/topic-limits.ts'
import { type KeyRange } from '../../../../ports/key-value-store.ts'
import { type TaskState } from './task-state.ts'

/** The changelog partition of one store of one task. */
export interface Changelog {
  readonly topic: string
  readonly partition: number
  /** The store's data format. Every record carries it, because compaction may remove all the others. */
  readonly headers: readonly RecordHeader[]
  /** The topic's maximum record size, or undefined if it is unknown. */
  readonly recordBytesMax: number | undefined
  /** From `changelogStages`. Default: 0. */
  readonly stage?: number
  /** Called for each record that is written. */
  readonly onRow?: () => void
}

/** Each commit may delete this many expired rows, plus two for each row that was written since the last one. */
const expiredRowCountMin = 32_768

/**
 * Expired rows get their tombstones one commit after they have expired. A crash without a transaction could otherwise
 * preserve the tombstones but not the offsets, and the reprocessed records would find their windows empty.
 */
export interface ChangeLoggingRows extends Rows {
  /** Deletes rows that had expired at the last `markCommitted`. Call it before a commit. */
  readonly deleteExpired: () => Promise<void>
  readonly markCommitted: () => void
}

/** Returns the rows of `store`, which log each write and each deletion to the changelog. */
export function changeLoggingRows(
  state: TaskState,
  store: StoreSpec,
  changelog: Changelog,
  collector: RecordCollector,
): ChangeLoggingRows {
  const rows = state.rows(store)
  const { topic, partition, headers, recordBytesMax = Infinity, stage = 0, onRow } = changelog
  const headerBytes = headers.reduce(
    (sum, { name, value }) => sum + name.length + (value?.length ?? 0) + 4,
    0,
  )
  let expired: KeyRange | undefined
  let deletable: KeyRange | undefined
  let writtenCount = 0
  const put: Rows['put'] = (key, value) => {
    const bytes = key.length + (value?.length ?? 0) + batchOverheadBytes
    if (value !== undefined && bytes > recordBytesMax) {
      const message = `has ${bytes} bytes, but ${topic} accepts at most ${recordBytesMax} (max.message.bytes)`
      throw new RowTooLargeError(message, { key, value })
    }
    rows.put(key, value)
    const headersFit = bytes + headerBytes <= recordBytesMax
    const row = {
      key,
      value,
      timestampMs: undefined,
      headers: headersFit ? headers : noHeaders,
      partition,
    }
    collector.addRow(topic, row, stage)
    if (value !== undefined) writtenCount++
    onRow?.()
  }
  return {
    get: (key) => rows.get(key),
    put,
    putLast: (key, value) => {
      rows.put(key, value)
      collector.addLast(topic, { key, value, timestampMs: undefined, headers, partition })
      onRow?.()
    },
    deleteRange: (from, to) => {
      expired = { from, to }
    },
    deleteExpired: async () => {
      const countMax = expiredRowCountMin + 2 * writtenCount
      writtenCount = 0
      if (deletable === undefined) return
      const { keys, next } = await state.findKeys(store, deletable, countMax)
      for (const key of keys) put(key, undefined)
      deletable = next && { from: next, to: deletable.to }
    },
    markCommitted: () => {
      if (expired !== undefined)
        deletable = { from: deletable?.from ?? expired.from, to: expired.to }
      expired = undefined
    },
    pageKeys: () => rows.pageKeys(),
    bucketStartsMs: () => rows.bucketStartsMs(),
  }
}

const formatHeader = 'holds'

/** Returns the headers for the records of a store's changelog. */
export function changelogHeaders({ holds }: StoreSpec): readonly RecordHeader[] {
  return holds === undefined ? [] : [{ name: formatHeader, value: utf8(holds) }]
}

/** Returns the format of the store that wrote a changelog record. Undefined for a record from an older version. */
export function storeFormatOf({
  headers,
}: {
  readonly headers: readonly RecordHeader[]
}): string | undefined {
  const value = headers.find(({ name }) => name === formatHeader)?.value
  return value === undefined ? undefined : textOf(value)
}

/** Throws if the stored data has a format that the store would misread. */
export function checkStoreFormat(
  store: StoreSpec,
  storedFormat: string | undefined,
  applicationId: string,
): void {
  const { name, holds } = store
  if (storedFormat === undefined || holds === undefined || isFormatCompatible(storedFormat, holds))
    return
  throw new TopologyError(
    `the store ${name} contains ${storedFormat}, but this topology expects ${holds}: a different topology ran as ${applicationId}. Rename the store, or reset the application: sluice streams reset ${applicationId}`,
  )
}
