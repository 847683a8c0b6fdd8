/**
 * Reads the rows of a table by ranges of pages. A row that does not change keeps its page, so the ranges need no common
 * snapshot, no index and no order of keys. Each statement is short, so it delays neither DDL nor vacuum.
 */
import { present } from '../../../../base/assert.ts'
import { rowFilterOf } from '../../core/selection.ts'
import { quoteName } from '../../core/sink-statements.ts'
import { type Table } from '../../core/tables.ts'
import { type Database } from '../database.ts'
import { CopyStream } from './copy-stream.ts'
import { withoutRowValues } from './row-filter.ts'

/** 4 MiB with the default page size. */
export const pagesPerRange = 512

/** A relation that holds rows. */
export interface Leaf {
  readonly pageCount: number
  /** Its rows, as SQL from `FROM` to the end of a `WHERE` clause. */
  readonly source: string
}

export async function describeLeaf(connection: Database, table: Table, id: number): Promise<Leaf> {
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
export async function* scanRange(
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
