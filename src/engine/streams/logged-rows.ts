/** The rows of a store whose changes all go to its changelog too. */
import { textOf, utf8 } from '../../base/bytes.ts'
import { noHeaders, type RecordHeader } from '../../core/topology/record.ts'
import { fitsHeld } from '../../core/topology/stores/held-data.ts'
import { type Rows, RowTooLargeError } from '../../core/topology/stores/rows.ts'
import { type StoreSpec } from '../../core/topology/stores/store.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { type Outputs } from './outputs.ts'
import { batchBytes } from './topic-limits.ts'

/** The partition of the changelog to which a task's store is copied. */
export interface Changelog {
  readonly topic: string
  readonly partition: number
  /** Says what the store holds, in each record: any of them may be the only one that compaction leaves. */
  readonly headers: readonly RecordHeader[]
  /** A longer record is refused; undefined when that is not known. */
  readonly recordBytesMax: number | undefined
  /** From `changelogStages`. Default: 0. */
  readonly stage?: number
  /** Called for each record that is written. */
  readonly onRow?: () => void
}

/**
 * Wraps rows so that the changelog gets each change. Ranges of old rows that are deleted disappear from the
 * changelog by its retention.
 */
export function loggedRows(rows: Rows, changelog: Changelog, outputs: Outputs): Rows {
  const { topic, partition, headers, recordBytesMax = Infinity, stage = 0, onRow } = changelog
  const headerBytes = headers.reduce(
    (sum, { name, value }) => sum + name.length + (value?.length ?? 0) + 4,
    0,
  )
  return {
    get: (key) => rows.get(key),
    put: (key, value) => {
      const bytes = key.length + (value?.length ?? 0) + batchBytes
      if (value !== undefined && bytes > recordBytesMax) {
        const message = `has ${bytes} bytes, but ${topic} accepts at most ${recordBytesMax} (max.message.bytes)`
        throw new RowTooLargeError(message, { key, value })
      }
      rows.put(key, value)
      const hasRoom = bytes + headerBytes <= recordBytesMax
      const row = { topic, partition, key, value, headers: hasRoom ? headers : noHeaders }
      outputs.addRow(row, stage)
      onRow?.()
    },
    putLast: (key, value) => {
      rows.put(key, value)
      outputs.addLast({ topic, partition, key, value, headers })
      onRow?.()
    },
    deleteRange: (from, to) => {
      rows.deleteRange(from, to)
    },
    pageKeys: () => rows.pageKeys(),
  }
}

const holdsHeader = 'holds'

/** The headers of all records in a store's changelog. */
export function changelogHeaders({ holds }: StoreSpec): readonly RecordHeader[] {
  return holds === undefined ? [] : [{ name: holdsHeader, value: utf8(holds) }]
}

/** The kind of data in the store that wrote the record; undefined for one of an older version. */
export function holderOf({
  headers,
}: {
  readonly headers: readonly RecordHeader[]
}): string | undefined {
  const value = headers.find(({ name }) => name === holdsHeader)?.value
  return value === undefined ? undefined : textOf(value)
}

/** Refuses rows that the store would read as something else. */
export function checkHeld(store: StoreSpec, held: string | undefined, applicationId: string): void {
  const { name, holds } = store
  if (held === undefined || holds === undefined || fitsHeld(held, holds)) return
  throw new TopologyError(
    `the store ${name} contains ${held}, but this topology expects ${holds}: a different topology ran as ${applicationId}. Rename the store, or reset the application: sluice streams reset ${applicationId}`,
  )
}
