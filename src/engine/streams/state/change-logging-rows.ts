/**
 * Wraps a store's rows so that every write is also sent to its changelog, like `ChangeLoggingKeyValueBytesStore` in
 * Kafka Streams. Also writes and checks the header that records the store's data format.
 */
import { textOf, utf8 } from '../../../base/bytes.ts'
import { noHeaders, type RecordHeader } from '../../../core/topology/record.ts'
import { isFormatCompatible } from '../../../core/topology/stores/store-format.ts'
import { type Rows, RowTooLargeError } from '../../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../../core/topology/stores/store.ts'
import { TopologyError } from '../../../core/topology/topology-error.ts'
import { type RecordCollector } from '../producer/record-collector.ts'
import { batchOverheadBytes } from '../plan/topic-limits.ts'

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

/**
 * Returns rows that log each write to the changelog. Range deletions are not logged: the changelog's retention removes
 * those rows.
 */
export function changeLoggingRows(
  rows: Rows,
  changelog: Changelog,
  collector: RecordCollector,
): Rows {
  const { topic, partition, headers, recordBytesMax = Infinity, stage = 0, onRow } = changelog
  const headerBytes = headers.reduce(
    (sum, { name, value }) => sum + name.length + (value?.length ?? 0) + 4,
    0,
  )
  return {
    get: (key) => rows.get(key),
    put: (key, value) => {
      const bytes = key.length + (value?.length ?? 0) + batchOverheadBytes
      if (value !== undefined && bytes > recordBytesMax) {
        const message = `has ${bytes} bytes, but ${topic} accepts at most ${recordBytesMax} (max.message.bytes)`
        throw new RowTooLargeError(message, { key, value })
      }
      rows.put(key, value)
      const headersFit = bytes + headerBytes <= recordBytesMax
      const row = { topic, partition, key, value, headers: headersFit ? headers : noHeaders }
      collector.addRow(row, stage)
      onRow?.()
    },
    putLast: (key, value) => {
      rows.put(key, value)
      collector.addLast({ topic, partition, key, value, headers })
      onRow?.()
    },
    deleteRange: (from, to) => {
      rows.deleteRange(from, to)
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
