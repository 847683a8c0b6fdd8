/**
 * Carries out one snapshot task as a series of steps, each of which commits with the progress that it makes. It reads a
 * table by ranges of pages. A row that does not change keeps its page, so the ranges need no common snapshot, no index
 * and no order of keys. Each statement is short, so it delays neither DDL nor vacuum.
 */
import { isDeepStrictEqual } from 'node:util'
import { ChangeEncoder, type ChangeRecord, type Origin } from '../../core/change-records.ts'
import { type Lsn } from '../../core/pgoutput.ts'
import { evolve } from '../../core/table-evolution.ts'
import { type CapturedTable, type SnapshotTask, type Table } from '../../core/tables.ts'
import { type Database } from '../database.ts'
import { readerOf, CopyStream } from './copy-stream.ts'
import { type SourceSession } from './source-session.ts'
import { deletionsOf } from './topic-rows.ts'
import { type WalProgress } from './wal-progress.ts'
import { type WrittenKeys, WrittenMultiset } from './written-rows.ts'
import { present } from '../../../../base/assert.ts'
import { rowFilterOf } from '../../core/selection.ts'
import { quoteName } from '../../core/sink-statements.ts'
import { withoutRowValues } from './tables/row-filter.ts'

export interface Step {
  /** The step may commit once the stream has reached this LSN. */
  readonly lsn: Lsn
  /** Rows wait as bytes, and are decoded while they are sent, so that they create no long-lived objects. */
  readonly records: Iterable<ChangeRecord>
  /** The relation whose rows it has, unless it has none, or only deletes. */
  readonly leafId?: number | undefined
  /** Set if the scan continues after this step from another page or relation. */
  readonly next?: { readonly leafIds: readonly number[]; readonly page: number }
  /** Set if the following step depends on this one's commit, so that it cannot be prepared meanwhile. */
  readonly isBarrier?: true
}

export interface TaskContext {
  readonly session: SourceSession
  readonly progress: WalProgress
  readonly scanner: Database
  readonly table: CapturedTable
  readonly task: SnapshotTask
  readonly written: WrittenKeys | WrittenMultiset
  /** Of the rows that the task writes. */
  readonly timestampMs: number
}

const stepBytesMax = 4_194_304

/** 4 MiB with the default page size. */
const pagesPerRange = 512

/** A relation that holds rows. */
interface Leaf {
  readonly pageCount: number
  /** Its rows, as SQL from `FROM` to the end of a `WHERE` clause. */
  readonly source: string
}

/** Returns false if the table was altered, so that the task must start again with its new definition. */
export async function* stepsOf(context: TaskContext): AsyncGenerator<Step, boolean> {
  const { session, progress, scanner, table, task, timestampMs } = context
  const { written } = context
  const isKeyless = written instanceof WrittenMultiset
  if (!isKeyless && task.leafIds.length > 0) await written.load()
  for (const [at, id] of task.leafIds.entries()) {
    const leaf = await describeLeaf(scanner, table, id)
    for (let page = at === 0 ? (task.cursor?.page ?? 0) : 0, isDone = false; !isDone;) {
      const last = yield* rangeStepsOf(context, { ...leaf, id }, page)
      if (last === undefined) return false
      page += pagesPerRange
      isDone = page >= leaf.pageCount
      const next = { leafIds: task.leafIds.slice(isDone ? at + 1 : at), page: isDone ? 0 : page }
      yield isKeyless ? last : { ...last, next }
    }
  }
  if (isKeyless) await scanner.query('COMMIT')
  if (!isKeyless && !task.sweeps) return true
  const lsn = await progress.readLsn()
  yield { lsn, records: [], isBarrier: true }
  const origin = { commitLsn: lsn, timestampMs, transactionId: null }
  const sweep = { scope: task.scope, before: task.startOffsets, movedFrom: task.movedFrom, origin }
  for await (const records of isKeyless
    ? written.deletions(origin)
    : deletionsOf(session, table, sweep))
    yield { lsn, records }
  return true
}

/** Returns the last step, or undefined if the table was altered. */
async function* rangeStepsOf(
  context: TaskContext,
  leaf: Leaf & { readonly id: number },
  page: number,
): AsyncGenerator<Step, Step | undefined> {
  const { session, progress, scanner, table, timestampMs } = context
  const encoder = new ChangeEncoder(table, table.columns, session.context, leaf.id)
  let lsn: Lsn | undefined
  const parts: Buffer[] = []
  const stepOf = (commitLsn: Lsn): Step => ({
    lsn: commitLsn,
    leafId: parts.some(({ length }) => length > 0) ? leaf.id : undefined,
    records: rowsOf(parts.splice(0), encoder, { commitLsn, timestampMs, transactionId: null }),
  })
  for await (const bytes of scanRange(scanner, table, leaf, page)) {
    // The statement has its lock and its snapshot by now, so this covers all that it returns.
    if (lsn === undefined && (await isAltered(context))) return undefined
    lsn ??= await progress.readLsn()
    if (parts.reduce((sum, { length }) => sum + length, 0) >= stepBytesMax) yield stepOf(lsn)
    parts.push(bytes)
  }
  return lsn === undefined ? undefined : stepOf(lsn)
}

function* rowsOf(
  parts: readonly Buffer[],
  encoder: ChangeEncoder,
  origin: Origin,
): Generator<ChangeRecord> {
  for (const reader of parts.map(readerOf))
    while (reader.next()) yield encoder.snapshotRow(reader.row(), origin)
}

export async function isAltered({ session, table }: TaskContext): Promise<boolean> {
  const names = await session.database.query<{ readonly name: string }>(
    'SELECT name FROM unnest($1::text[]) name WHERE to_regclass(name) = $2::oid LIMIT 1',
    [session.options.tables, table.id],
  )
  const [now] = await session.selection.describe(names.map(({ name }) => name))
  return (
    now === undefined ||
    !isDeepStrictEqual(evolve(table, now.table, { ends: [], verified: [] }).table, table)
  )
}

async function describeLeaf(connection: Database, table: Table, id: number): Promise<Leaf> {
  const [row] = await connection.query<{
    readonly name: string
    readonly pageCount: number
    readonly isReadable: boolean | null
    readonly bound: string | null
  }>(
    `SELECT id::regclass::text AS name, coalesce(pg_relation_size(id) / current_setting('block_size')::int, 0)::float8 AS "pageCount",
      has_table_privilege(id, 'SELECT') AND NOT row_security_active(id) AS "isReadable",
      pg_get_partition_constraintdef(id) AS bound FROM (VALUES (${id}::oid)) given (id)`,
  )
  const { name, pageCount, isReadable, bound } = present(row, 'a relation')
  const filter = rowFilterOf(table)
  // A privilege on a partitioned table does not extend to its partitions. The bound lets PostgreSQL skip the others.
  const source =
    isReadable === true || id === table.id
      ? `FROM ONLY ${name} AS ${quoteName(table.name)} WHERE ${filter}`
      : `FROM ${table.sqlName} WHERE tableoid = ${id} AND ${bound ?? 'true'} AND ${filter}`
  return { pageCount, source }
}

/** Yields the `CopyData` of a range as it arrives, and at least once. */
async function* scanRange(
  connection: Database,
  table: Table,
  { source }: Leaf,
  page: number,
): AsyncGenerator<Buffer> {
  const names = table.columns.map(({ name }) => quoteName(name))
  const stream = CopyStream.open(
    connection,
    `COPY (SELECT ${names.join()} ${source} AND ctid >= '(${page},0)' AND ctid < '(${page + pagesPerRange},0)') TO STDOUT`,
  )
  const take = async (): Promise<Buffer | undefined> =>
    stream.takeBytes().catch((error: unknown) => {
      throw withoutRowValues(table, error)
    })
  let bytes: Buffer | undefined = (await take()) ?? Buffer.alloc(0)
  for (; bytes !== undefined; bytes = await take()) yield Buffer.from(bytes)
}

/** The open transactions that have written to these relations, or hold them exclusively. */
export async function writersOf(
  database: Database,
  ids: readonly number[],
): Promise<readonly { readonly id: string; readonly pid: number | null }[]> {
  return database.query(
    `SELECT DISTINCT virtualtransaction AS id, pid FROM pg_locks
    WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relation = ANY($1) AND granted
      AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')`,
    [ids],
  )
}
