/**
 * Fills in the TOAST values that an update has not changed, and that PostgreSQL does not send. It takes them from the
 * first of these that has them as of the update: an earlier record of the batch, the table, and the topic.
 */
import { ChangeEncoder, type ChangeRecord, type Incomplete } from '../../core/change-records.ts'
import { jsonFields } from '../../core/values.ts'
import { rowFilterOf } from '../../core/selection.ts'
import { quoteName, relationOf } from '../../core/sink-statements.ts'
import { type CapturedTable, currentFields, currentName } from '../../core/tables.ts'
import { isTransient } from '../connector.ts'
import { sqlStateOf } from '../errors.ts'
import { CopyStream } from './copy-stream.ts'
import { type SourceSession } from './source-session.ts'
import { type WalProgress } from './wal-progress.ts'
import { partitionOfKey } from '../../../../app/sdk/index.ts'
import { type RawRecord, stringOf, TopicReader } from '../topic-reader.ts'
import { DiskMap } from './disk-map.ts'

/** A row as the table has it now. */
interface CurrentRow {
  readonly json: string
  /** The transaction that wrote it, or a subtransaction. */
  readonly transactionId: number
  /** Whether the first command of that transaction wrote it, so that no later one has changed it. */
  readonly isOfFirstCommand: boolean
}

type IncompleteRecord = ChangeRecord & { readonly key: string; readonly incomplete: Incomplete }

export interface Completion {
  readonly records: readonly ChangeRecord[]
  /** The topics of the tables that now lack an update, and so need a snapshot. */
  readonly staleTopics: readonly string[]
}

/** Reading on to the next wanted offset is cheaper than another request, up to this distance. */
const gapMax = 16

export class ToastValues implements Disposable {
  readonly #session: SourceSession
  readonly #progress: WalProgress
  readonly #index: TopicIndex

  constructor(session: SourceSession, progress: WalProgress) {
    this.#session = session
    this.#progress = progress
    this.#index = new TopicIndex(session)
  }

  /** All earlier records must be committed. `splitId` is the transaction that continues after these, if any. */
  async complete(
    records: readonly ChangeRecord[],
    tables: ReadonlyMap<string, CapturedTable>,
    splitId: number | undefined,
  ): Promise<Completion> {
    if (!records.some(isIncomplete)) return { records, staleTopics: [] }
    const parts: Completion[] = []
    for (const [topic, own] of Map.groupBy(records, ({ table }) => table.topic)) {
      const table = tables.get(topic)
      parts.push(
        table === undefined || !own.some(isIncomplete)
          ? { records: own, staleTopics: [] }
          : await this.#completeTable(table, own, splitId),
      )
    }
    return {
      records: parts.flatMap((part) => part.records),
      staleTopics: parts.flatMap((part) => part.staleTopics),
    }
  }

  [Symbol.dispose](): void {
    this.#index[Symbol.dispose]()
  }

  async #completeTable(
    table: CapturedTable,
    records: readonly ChangeRecord[],
    splitId: number | undefined,
  ): Promise<Completion> {
    const { first, unresolved } = dependenciesOf(records)
    const current = await this.#currentRows(table, unresolved)
    const exact = exactRowsOf(records, current ?? new Map(), splitId)
    const values = await this.#lastValues(
      table,
      first.filter((record) => !exact.has(record)),
    )
    const rowOf = (value: string | undefined): string | undefined =>
      this.#session.context.format === 'row' ? value : jsonFields(value ?? '{}').get('after')
    const completed: ChangeRecord[] = []
    let guessCount = 0
    for (const record of records) {
      let { value } = record
      if (isIncomplete(record)) {
        const { incomplete } = record
        value = completeFrom(
          table,
          incomplete,
          exact.get(record) ?? rowOf(values.get(incomplete.key)),
        )
        if (value === undefined) guessCount += 1
        value ??= completeIfCurrent(table, incomplete, current?.get(record.key)?.json)
      }
      if (record.isRow) values.set(record.key ?? '', value)
      const { incomplete, ...rest } = record
      if (incomplete === undefined || value !== undefined) completed.push({ ...rest, value })
    }
    if (guessCount > 0) await this.#progress.hold([table.topic])
    const isStale = guessCount > 0 && current === undefined
    return { records: completed, staleTopics: isStale ? [table.topic] : [] }
  }

  /** A record that precedes an unfinished snapshot of its partition may be outdated. */
  async #lastValues(
    table: CapturedTable,
    records: readonly IncompleteRecord[],
  ): Promise<Map<string, string | undefined>> {
    const values = new Map<string, string | undefined>()
    for (const [leafId, own] of Map.groupBy(records, (record) => record.leafId)) {
      const tasks = table.tasks.filter(({ scope }) => scope?.includes(leafId) !== false)
      const all = [table, ...tasks].map(({ startOffsets }) => startOffsets)
      const starts = Array.from({ length: table.partitionCount }, (_, at) =>
        Math.max(...all.map((offsets) => offsets?.[at] ?? Infinity)),
      )
      const keys = starts.includes(Infinity) ? [] : own.map(({ incomplete }) => incomplete.key)
      for (const [key, value] of await this.#index.lastValues(table, keys, starts))
        values.set(key, value)
    }
    return values
  }

  /** By key. Undefined if the table is locked, altered or not readable. */
  async #currentRows(
    table: CapturedTable,
    records: readonly IncompleteRecord[],
  ): Promise<ReadonlyMap<string, CurrentRow> | undefined> {
    const { database, context } = this.#session
    const rows = new Map<string, CurrentRow>()
    if (records.length === 0) return rows
    await this.#progress.awaitVisibility()
    const encoder = new ChangeEncoder(table, table.columns, { ...context, format: 'row' })
    const origin = { commitLsn: 0n, timestampMs: 0, transactionId: null }
    const stream = CopyStream.open(database, lookupSqlOf(table, records))
    try {
      for (let reader = await stream.take(); reader !== undefined; reader = await stream.take())
        while (reader.next()) {
          const row = reader.row()
          const [xmin, xmax, cmin] = row.slice(-3)
          const { key = '', value: json = '' } = encoder.snapshotRow(row, origin)
          const isOfFirstCommand = xmax === '0' && cmin === '0'
          rows.set(key, { json, transactionId: Number(xmin), isOfFirstCommand })
        }
      return rows
    } catch (error) {
      const state = sqlStateOf(error)
      if (state === '' || (isTransient(error) && state !== '55P03')) throw error // lock_not_available
      return undefined
    }
  }
}

function isIncomplete(record: ChangeRecord): record is IncompleteRecord {
  return record.incomplete !== undefined && record.key !== undefined
}

function lookupSqlOf(table: CapturedTable, records: readonly IncompleteRecord[]): string {
  const literal = (text: string): string => `E'${text.replaceAll(/['\\]/g, '$&$&')}'`
  const keys = new Set(
    records.map(({ incomplete }) => `(${incomplete.keyCells.map(literal).join()})`),
  )
  const names = table.columns.map(({ name }) => quoteName(name))
  return `SET LOCAL lock_timeout = '500ms'; COPY (SELECT ${names.join()}, xmin, xmax, cmin FROM ${relationOf(table)}
    WHERE (${table.key.map(quoteName).join()}) IN (${[...keys].join()}) AND ${rowFilterOf(table)}) TO STDOUT`
}

/** `unresolved` follow no complete record of their row in the batch, and `first` follow none at all. */
function dependenciesOf(records: readonly ChangeRecord[]): {
  readonly first: readonly IncompleteRecord[]
  readonly unresolved: readonly IncompleteRecord[]
} {
  const isKnown = new Map<string | undefined, boolean>()
  const first: IncompleteRecord[] = []
  const unresolved: IncompleteRecord[] = []
  for (const record of records) {
    const wasKnown = isIncomplete(record) ? isKnown.get(record.incomplete.key) : true
    if (isIncomplete(record) && wasKnown === undefined) first.push(record)
    if (isIncomplete(record) && wasKnown !== true) unresolved.push(record)
    if (record.isRow) isKnown.set(record.key, wasKnown === true)
  }
  return { first, unresolved }
}

/** The table has an update's values if its row is that of the batch's last change, and no change in between has set them. */
function exactRowsOf(
  records: readonly ChangeRecord[],
  current: ReadonlyMap<string, CurrentRow>,
  splitId: number | undefined,
): ReadonlyMap<ChangeRecord, string> {
  const exact = new Map<ChangeRecord, string>()
  /** By key, the columns that all later records omit. */
  const unchanged = new Map<string | undefined, readonly string[]>()
  for (const record of records.toReversed()) {
    const row = current.get(record.key ?? '')
    let names: readonly string[] = []
    if (isIncomplete(record) && row !== undefined) {
      const { omittedNames, transactionId, key } = record.incomplete
      const isLast =
        row.transactionId === transactionId && (transactionId !== splitId || row.isOfFirstCommand)
      const later = unchanged.get(record.key) ?? (isLast ? omittedNames : [])
      names = omittedNames.filter((name) => later.includes(name))
      if (names.length === omittedNames.length) exact.set(record, row.json)
      if (key !== record.key) names = []
    }
    unchanged.set(record.key, names)
  }
  return exact
}

/** Returns the JSON of a field, given its name in the update, from a row that may have older or newer names. */
function fieldsOf({ columns }: CapturedTable, row: string): (name: string) => string | undefined {
  const fields = jsonFields(row)
  const current = currentFields(columns, fields)
  return (name) => current.get(currentName(columns, name) ?? '') ?? fields.get(name)
}

/** A TOAST value is never NULL. A column that has been dropped since is omitted if the row lacks it. */
function completeFrom(
  table: CapturedTable,
  { omittedNames, complete }: Incomplete,
  row: string | undefined,
): string | undefined {
  if (row === undefined) return undefined
  const fieldOf = fieldsOf(table, row)
  return omittedNames.some((name) => fieldOf(name) === 'null') ? undefined : complete(fieldOf)
}

/**
 * For a row that a snapshot has yet to write. If the table's row agrees with the update, that row is written. Otherwise a
 * later change is certain to follow, so this one is skipped rather than mixed with later values.
 */
function completeIfCurrent(
  table: CapturedTable,
  { sentRow, complete }: Incomplete,
  row: string | undefined,
): string | undefined {
  if (row === undefined) return undefined
  const fieldOf = fieldsOf(table, row)
  const agrees = [...jsonFields(sentRow())].every(
    ([name, json]) => (fieldOf(name) ?? json) === json,
  )
  return agrees ? complete(fieldOf) : undefined
}

/**
 * Finds the last record of a key in a topic. It reads ever longer tails, and remembers the offset of each key that it
 * passes, so that it reads a record at most once for all lookups together.
 */
class TopicIndex implements Disposable {
  readonly #session: SourceSession
  /** One more than the offset, by topic ID and key. */
  readonly #offsets = new DiskMap()
  /** The indexed offsets, by topic ID and partition. */
  readonly #ranges = new Map<string, { from: number; to: number }>()

  constructor(session: SourceSession) {
    this.#session = session
  }

  /** Returns the last value of each key that has one at or after `starts`. No commit may be in progress. */
  async lastValues(
    table: CapturedTable,
    keys: readonly string[],
    starts: readonly number[],
  ): Promise<ReadonlyMap<string, string | undefined>> {
    const values = new Map<string, string | undefined>()
    if (keys.length === 0) return values
    const reader = new TopicReader(this.#session.client, table.topic, this.#session.signal)
    const ends = await reader.stableEnds()
    const partitions = Map.groupBy(keys, (key) =>
      partitionOfKey(Buffer.from(key), table.partitionCount),
    )
    for (const [partition, own] of partitions) {
      const limits = { from: starts[partition] ?? 0, to: ends[partition] ?? 0 }
      const offsets = await this.#offsetsOf(reader, { ...table, partition, ...limits }, own)
      const wanted = new Set(offsets)
      const take = ({ key, value, offset }: RawRecord): void => {
        if (wanted.has(offset)) values.set(stringOf(key) ?? '', stringOf(value))
      }
      let from: number | undefined
      for (const [at, offset] of offsets.entries()) {
        from ??= offset
        if ((offsets[at + 1] ?? Infinity) - offset <= gapMax) continue
        await reader.visit(partition, { from, to: offset + 1 }, take)
        from = undefined
      }
    }
    return values
  }

  [Symbol.dispose](): void {
    this.#offsets.clear()
  }

  /** In ascending order. */
  async #offsetsOf(
    reader: TopicReader,
    {
      topicId,
      partition,
      from,
      to,
    }: { topicId: string; partition: number; from: number; to: number },
    keys: readonly string[],
  ): Promise<readonly number[]> {
    const index = ({ key, offset }: RawRecord): void => {
      const name = topicId + (stringOf(key) ?? '')
      if (this.#offsets.get(name) <= offset) this.#offsets.set(name, offset + 1)
    }
    const known = this.#ranges.get(`${topicId} ${partition}`)
    // After a long pause, catching up would read more than starting over.
    const range =
      known === undefined || to - known.to > known.to - known.from ? { from: to, to } : known
    this.#ranges.set(`${topicId} ${partition}`, range)
    await reader.visit(partition, { from: range.to, to }, index)
    range.to = to
    const found = (): number[] =>
      keys
        .map((key) => this.#offsets.get(topicId + key) - 1)
        .filter((offset) => offset >= Math.max(from, range.from))
    while (range.from > from && found().length < keys.length) {
      const earlier = Math.max(from, range.from - Math.max(gapMax, range.to - range.from))
      await reader.visit(partition, { from: earlier, to: range.from }, index)
      range.from = earlier
    }
    return found().toSorted((one, other) => one - other)
  }
}
