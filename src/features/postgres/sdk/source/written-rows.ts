/**
 * Decides which rows a snapshot writes, given what its topic already has from the stream and from an earlier attempt.
 * No row is then written twice, and no older version of a row follows a newer one.
 */
import {
  ChangeEncoder,
  type ChangeFormat,
  type ChangeRecord,
  type Origin,
} from '../../core/change-records.ts'
import { jsonFields } from '../../core/values.ts'
import { type CapturedTable, type SnapshotTask, currentFields } from '../../core/tables.ts'
import { stringOf, TopicReader } from '../topic-reader.ts'
import { DiskMap } from './disk-map.ts'
import { type SourceSession } from './source-session.ts'
import { keylessError, needsNewTopic } from './tables/table-problems.ts'
import { leafIdOf } from './topic-rows.ts'

interface WrittenRows extends Disposable {
  /** Reads what the topic has. */
  readonly load: () => Promise<void>
  /** Takes the table's records from the stream, and returns those to write. */
  readonly changed: (records: readonly ChangeRecord[]) => readonly ChangeRecord[]
  /** Takes each record of the snapshot once, and returns whether to write it. */
  readonly isMissing: (record: ChangeRecord) => boolean
}

/**
 * For a table with a key. Once the stream has passed the time at which a row was read, a key that it has not written
 * since the task started has had the same row throughout.
 */
export class WrittenKeys implements WrittenRows {
  readonly #session: SourceSession
  readonly #table: CapturedTable
  readonly #task: SnapshotTask
  readonly #keys = new DiskMap()
  #hasChanges = false

  constructor(session: SourceSession, table: CapturedTable, task: SnapshotTask) {
    this.#session = session
    this.#table = table
    this.#task = task
  }

  /** Whether the stream has written the table since the task started. */
  get hasChanges(): boolean {
    return this.#hasChanges
  }

  /** It may run beside the stream. The rows of completed ranges are not read again, so they are not needed. */
  async load(): Promise<void> {
    const { client, signal } = this.#session
    const { cursor, startOffsets = [] } = this.#task
    const reader = new TopicReader(client, this.#table.topic, signal)
    for (const [partition, to] of (await reader.stableEnds()).entries()) {
      const from = (cursor?.changesFrom ?? startOffsets)[partition] ?? to
      await reader.visit(partition, { from, to }, (record) => {
        const isRead = record.timestampMs === cursor?.timestampMs
        if (isRead && record.offset < (cursor.rowsFrom[partition] ?? 0)) return
        if (!this.#counts(leafIdOf(record, this.#table))) return
        this.#keys.set(stringOf(record.key) ?? '', 1)
        this.#hasChanges ||= !isRead
      })
    }
  }

  changed(records: readonly ChangeRecord[]): readonly ChangeRecord[] {
    for (const { key = '', leafId } of records) {
      if (!this.#counts(leafId)) continue
      this.#keys.set(key, 1)
      this.#hasChanges = true
    }
    return records
  }

  isMissing({ key = '' }: ChangeRecord): boolean {
    return this.#keys.isEmpty || this.#keys.get(key) === 0
  }

  [Symbol.dispose](): void {
    this.#keys.clear()
  }

  /** The task of a new partition starts early, when the stream may still have changes of the one that it replaces. */
  #counts(leafId: number): boolean {
    return this.#task.sweeps || this.#task.scope?.includes(leafId) !== false
  }
}

/**
 * For a table without a key, which is a multiset of rows. One snapshot of the database is compared with the topic, and
 * the stream writes the transactions that this snapshot does not see.
 */
export class WrittenMultiset implements WrittenRows {
  readonly #session: SourceSession
  readonly #table: CapturedTable
  readonly #task: SnapshotTask
  readonly #encoder: ChangeEncoder
  readonly #format: ChangeFormat
  /** How often the topic has each row, less the times that the scan has found it. */
  readonly #unmatched = new DiskMap()
  /** How often the topic has each row. Only a format with deletes needs it. */
  readonly #present = new DiskMap()

  constructor(session: SourceSession, table: CapturedTable, task: SnapshotTask) {
    this.#session = session
    this.#table = table
    this.#task = task
    this.#encoder = new ChangeEncoder(table, table.columns, session.context)
    this.#format = session.context.format
  }

  /** It must precede `changed`. */
  async load(): Promise<void> {
    const { client, signal } = this.#session
    const table = this.#table
    const reader = new TopicReader(client, table.topic, signal)
    const [[to = 0], [earliest = 0]] = [await reader.stableEnds(), await reader.offsets('earliest')]
    const from = this.#task.startOffsets?.[0] ?? 0
    if (earliest > from)
      throw needsNewTopic(
        table,
        `${table.sqlName} needs a snapshot, but has no primary key, and rows have expired from ${table.topic}`,
      )
    await reader.visit(0, { from, to }, (record) => {
      const { before, after } = this.#rowsOf(stringOf(record.value) ?? '{}')
      const isTruncation = before === undefined && after === undefined
      if (!isTruncation && this.#task.scope?.includes(leafIdOf(record, table)) === false) return
      for (const counts of [this.#unmatched, ...(this.#format === 'row' ? [] : [this.#present])]) {
        if (isTruncation) counts.clear()
        add(counts, before, -1)
        add(counts, after, 1)
      }
    })
  }

  /** A change of a row that the scan has not reached follows that row, which is written early. */
  changed(records: readonly ChangeRecord[]): readonly ChangeRecord[] {
    if (this.#format === 'row') return records
    return records.flatMap((record) => {
      if (this.#task.scope?.includes(record.leafId) === false) return record
      const { before, after } = this.#rowsOf(record.value ?? '{}')
      const isEarly = before !== undefined && this.#present.get(before) === 0
      add(isEarly ? this.#unmatched : this.#present, before, isEarly ? 1 : -1)
      add(this.#present, after, 1)
      if (!isEarly) return record
      const origin = { commitLsn: 0n, timestampMs: record.timestampMs, transactionId: null }
      return [{ ...this.#encoder.readRow(before, origin), leafId: record.leafId }, record]
    })
  }

  isMissing({ value = '{}', isRow }: ChangeRecord): boolean {
    if (!isRow || (this.#format === 'row' && this.#unmatched.isEmpty)) return true
    const { after = '' } = this.#rowsOf(value)
    const isWritten = this.#unmatched.get(after) > 0
    if (isWritten) add(this.#unmatched, after, -1)
    else if (this.#format !== 'row') add(this.#present, after, 1)
    return !isWritten
  }

  /** After the scan, the deletes of the rows that it has not found. */
  *deletions(origin: Origin): Generator<readonly ChangeRecord[]> {
    const leafId = this.#task.scope?.[0] ?? this.#table.leafIds[0] ?? this.#table.id
    for (const page of this.#unmatched.pages()) {
      if (this.#format === 'row') throw keylessError(this.#table, 'the removal of rows')
      for (const [row, count] of page)
        for (let left = count; left > 0; left -= deletesPerStep)
          yield Array.from({ length: Math.min(left, deletesPerStep) }, () => ({
            ...this.#encoder.deleteRow(row, origin),
            leafId,
          }))
    }
  }

  [Symbol.dispose](): void {
    this.#unmatched.clear()
    this.#present.clear()
  }

  /** The rows that a record removes and adds, with today's columns. */
  #rowsOf(value: string): {
    readonly before: string | undefined
    readonly after: string | undefined
  } {
    const current = (row = 'null'): string | undefined => {
      if (row === 'null') return undefined
      const fields = [...currentFields(this.#table.columns, jsonFields(row))]
      return `{${fields.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join()}}`
    }
    if (this.#format === 'row') return { before: undefined, after: current(value) }
    const envelope = jsonFields(value)
    return { before: current(envelope.get('before')), after: current(envelope.get('after')) }
  }
}

const deletesPerStep = 1000

function add(counts: DiskMap, row: string | undefined, count: number): void {
  if (row !== undefined) counts.set(row, Math.max(0, counts.get(row) + count))
}
