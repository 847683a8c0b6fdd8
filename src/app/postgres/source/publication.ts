/** Checks that a source's tables can be replicated, and keeps its publication equal to them. */
import { quoteName } from '../../../core/postgres/sink-statements.ts'
import { type Table } from '../../../core/postgres/tables.ts'
import { type DescribedTable } from '../catalog.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../errors.ts'
import { type SourceSession } from './source-session.ts'

/** The tables of the options, as they are now. */
export async function describeTables({
  catalog,
  options,
  database,
}: SourceSession): Promise<readonly DescribedTable[]> {
  const tables = new Map<number, DescribedTable>()
  for (const [at, described] of (await catalog.describe(options.tables)).entries()) {
    if (described === undefined)
      throw connectorError(
        `the database ${database.name} has no table ${options.tables[at] ?? ''}. Name it as in SQL, such as sales.orders or "Orders"`,
      )
    tables.set(described.table.id, described)
  }
  return [...tables.values()]
}

interface RelationFacts {
  readonly name: string
  readonly isReadable: boolean
  readonly hasPolicies: boolean
  readonly isLogged: boolean
  readonly hasIdentity: boolean
  readonly deferrableKey: string | null
}

const factsSql = `
  SELECT c.oid::regclass::text AS name, has_table_privilege($1::oid, 'SELECT') AS "isReadable",
    row_security_active($1::oid) AS "hasPolicies", relpersistence = 'p' AS "isLogged",
    relreplident = 'f' OR coalesce((SELECT relreplident = 'd' OR indisreplident FROM pg_index
      WHERE indrelid = c.oid AND (indisprimary OR indisreplident) ORDER BY indisprimary DESC LIMIT 1), false) AS "hasIdentity",
    (SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = $1::oid AND contype = 'p' AND condeferrable) AS "deferrableKey"
  FROM pg_class c WHERE c.oid = ANY($2)`

/** Runs before a table is published, because PostgreSQL rejects updates of a published table without a replica identity. */
export async function checkTables(
  { database }: SourceSession,
  tables: readonly DescribedTable[],
): Promise<void> {
  const owners = new Map<number, string>()
  for (const { table, generatedColumns } of tables) {
    const generated = table.key.find((name) => generatedColumns.includes(name))
    if (generated !== undefined)
      throw connectorError(
        `the key of ${table.sqlName} has the generated column ${generated}, which PostgreSQL does not replicate. Give it another primary key`,
      )
    for (const id of table.leafIds) {
      const owner = owners.get(id)
      if (owner !== undefined)
        throw connectorError(
          `${owner} and ${table.sqlName} share a partition. Capture only one of them`,
        )
      owners.set(id, table.sqlName)
    }
    for (const facts of await database.query<RelationFacts>(factsSql, [table.id, table.leafIds])) {
      const [problem, sql] = problemOf(table, facts, database.role) ?? []
      if (problem !== undefined)
        throw connectorError(`${problem}. As an administrator, run: ${sql ?? ''};`)
    }
  }
}

function problemOf(
  { sqlName, key }: Table,
  facts: RelationFacts,
  role: string,
): readonly [string, string] | undefined {
  const { name, deferrableKey } = facts
  if (!facts.isReadable)
    return [`the user ${role} may not read ${sqlName}`, `GRANT SELECT ON ${sqlName} TO ${role}`]
  if (facts.hasPolicies)
    return [
      `row-level security would hide rows of ${sqlName} from the snapshot`,
      `ALTER ROLE ${role} BYPASSRLS`,
    ]
  if (!facts.isLogged)
    return [
      `the table ${name} is unlogged, so its changes are not in the WAL. If it became so while this source was stopped, the source also needs a resnapshot`,
      `ALTER TABLE ${name} SET LOGGED`,
    ]
  if (deferrableKey !== null)
    return [
      `the primary key of ${sqlName} is deferrable, so two rows can briefly have one key`,
      `ALTER TABLE ${sqlName} DROP CONSTRAINT ${deferrableKey}, ADD PRIMARY KEY (${key.map(quoteName).join(', ')})`,
    ]
  if (facts.hasIdentity) return undefined
  const problem =
    key.length === 0
      ? `the table ${name} has no primary key. Add one, or capture it without record keys`
      : `the replica identity of ${name} is not its primary key`
  return [problem, `ALTER TABLE ${name} REPLICA IDENTITY FULL`]
}

const publicationOptions =
  "publish = 'insert, update, delete, truncate', publish_via_partition_root = false"

/** The `membershipId` of each table whose changes are all published, by table ID. */
export async function membershipsOf({
  database,
  slot,
}: SourceSession): Promise<ReadonlyMap<number, number>> {
  // Row filters and column lists are read through JSON, because PostgreSQL 14 lacks those columns.
  const rows = await database.query<{ readonly prrelid: number; readonly oid: number }>(
    `SELECT prrelid, r.oid FROM pg_publication p JOIN pg_publication_rel r ON prpubid = p.oid
    WHERE pubname = $1 AND pubinsert AND pubupdate AND pubdelete AND pubtruncate AND NOT pubviaroot
      AND to_jsonb(r) ->> 'prqual' IS NULL AND to_jsonb(r) ->> 'prattrs' IS NULL`,
    [slot],
  )
  return new Map(rows.map(({ prrelid, oid }) => [prrelid, oid]))
}

/** Changes nothing if an administrator has already published exactly these tables. */
export async function publish(
  session: SourceSession,
  tables: readonly DescribedTable[],
): Promise<void> {
  const { database, slot } = session
  const memberships = await membershipsOf(session)
  if (memberships.size === tables.length && tables.every(({ table }) => memberships.has(table.id)))
    return
  const list = tables.map(({ table }) => `ONLY ${table.sqlName}`).join(', ')
  const isNew =
    (await database.query('SELECT FROM pg_publication WHERE pubname = $1', [slot])).length === 0
  const sql = isNew
    ? `CREATE PUBLICATION ${slot} FOR TABLE ${list};`
    : `ALTER PUBLICATION ${slot} SET TABLE ${list}; ALTER PUBLICATION ${slot} SET (${publicationOptions});`
  await withRemedy(insufficientPrivilege, sql, database.query(sql))
}
