/**
 * Checks that tables can be captured without harm. PostgreSQL rejects each UPDATE and DELETE of a published table whose
 * replica identity it cannot send, so such a table is never published, and leaves the publication if DDL makes it so.
 */
import { quoteName } from '../../../core/sink-statements.ts'
import { type Table } from '../../../core/tables.ts'
import { type DescribedTable } from '../../catalog.ts'
import { connectorError } from '../../errors.ts'
import { isRestricted, type Publication, readPublication } from './publication-catalog.ts'
import { generatedOption } from './publication.ts'
import { checkNotSynchronous } from '../slot.ts'
import { type SourceSession } from '../source-session.ts'

/** What is wrong, and the SQL that fixes it. */
type Problem = readonly [string, string]

/** A table or partition that holds rows. */
interface Leaf {
  readonly id: number
  readonly name: string
  readonly isLogged: boolean
  readonly isFull: boolean
  /** The columns of the index that is its replica identity. */
  readonly identity: readonly string[]
  /** Of the generated columns in its replica identity: `s` for stored, and `v` for virtual. */
  readonly generatedKinds: readonly string[]
  /** Whether an administrator's column list or row filter does not fit its replica identity. */
  readonly isMisrestricted: boolean
}

/** Restrictions are read through JSON, because PostgreSQL 14 lacks those columns. */
const leavesSql = `
  SELECT c.oid AS id, c.oid::regclass::text AS name, relpersistence = 'p' AS "isLogged", relreplident = 'f' AS "isFull",
    ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY(numbers)) AS identity,
    ARRAY(SELECT attgenerated::text FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped
      AND (relreplident = 'f' OR attnum = ANY(numbers))) AS "generatedKinds",
    EXISTS (SELECT FROM pg_publication p JOIN pg_publication_rel r ON prpubid = p.oid, to_jsonb(r) entry
      WHERE pubname = $2 AND prrelid = c.oid AND CASE relreplident WHEN 'f' THEN entry ->> 'prattrs' IS NOT NULL
        ELSE EXISTS (SELECT FROM regexp_matches(entry ->> 'prqual', ':varattno (\\d+)', 'g') used WHERE used[1]::int2 <> ALL(numbers))
      END) AS "isMisrestricted"
  FROM pg_class c, LATERAL (SELECT ARRAY(SELECT unnest((indkey::int2[])[:indnkeyatts - 1]) FROM pg_index
    WHERE indrelid = c.oid AND indimmediate AND indisvalid
      AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END) AS numbers) identity
  WHERE c.oid = ANY($1)`

interface Access {
  readonly isReadable: boolean
  readonly hasPolicies: boolean
  readonly deferrableKey: string | null
}

/** DDL may have renamed or dropped a column since it was described, which the next comparison notices. */
const accessSql = `
  SELECT NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = $1::oid AND attname = ANY($2::text[])
      AND NOT has_column_privilege(attrelid, attnum, 'SELECT')) AS "isReadable",
    row_security_active($1::oid) AS "hasPolicies",
    (SELECT quote_ident(conname) FROM pg_constraint WHERE conrelid = $1::oid AND contype = 'p' AND condeferrable) AS "deferrableKey"`

/** A snapshot reads these too. */
const systemColumns = ['ctid', 'tableoid', 'xmin', 'xmax', 'cmin']

/** Runs before a table is published. */
export async function checkTables(
  session: SourceSession,
  tables: readonly DescribedTable[],
): Promise<void> {
  if (tables.length === 0) return
  checkKeysAndPartitions(tables)
  const { database, slot } = session
  const publication = await readPublication(database, slot)
  const leaves = await leavesOf(session, tables)
  for (const { table } of tables) {
    const own = table.leafIds.flatMap((id) => leaves.get(id) ?? [])
    await protectTable(session, table, { leaves: own, publication })
    const condition = table.selection?.condition
    const filterNames =
      condition === undefined
        ? []
        : (await session.selection.filterColumnsOf(table, condition)).map(({ name }) => name)
    const problem =
      (await accessProblemOf(session, table, filterNames)) ??
      own
        .map(
          (leaf) => captureProblemOf(table, leaf, filterNames) ?? harmOf(slot, leaf, publication),
        )
        .find((one) => one !== undefined)
    if (problem !== undefined) throw errorOf(problem)
  }
}

/** Runs regularly. Throws if the source makes statements of the application fail or wait, after ending that if it can. */
export async function protectTables(
  session: SourceSession,
  tables: readonly DescribedTable[],
): Promise<void> {
  await checkNotSynchronous(session.database)
  const publication = await readPublication(session.database, session.slot)
  const leaves = await leavesOf(session, tables)
  for (const { table } of tables)
    await protectTable(session, table, {
      leaves: table.leafIds.flatMap((id) => leaves.get(id) ?? []),
      publication,
    })
}

async function leavesOf(
  { database, slot }: SourceSession,
  tables: readonly DescribedTable[],
): Promise<ReadonlyMap<number, Leaf>> {
  const ids = tables.flatMap(({ table }) => table.leafIds)
  return new Map(
    (await database.query<Leaf>(leavesSql, [ids, slot])).map((leaf) => [leaf.id, leaf]),
  )
}

async function protectTable(
  { database, slot }: SourceSession,
  { id, sqlName }: Table,
  {
    leaves,
    publication,
  }: { readonly leaves: readonly Leaf[]; readonly publication: Publication | undefined },
): Promise<void> {
  const entry = publication?.entries.get(id)
  const harm = leaves
    .map((leaf) => harmOf(slot, leaf, publication))
    .find((one) => one !== undefined)
  if (entry === undefined || harm === undefined) return
  const [problem, sql] = harm
  if (publication?.isOwned !== true || isRestricted(entry))
    throw errorOf([`${problem}. PostgreSQL now rejects its updates and deletes`, sql])
  await database.query(`ALTER PUBLICATION ${slot} DROP TABLE ONLY ${sqlName}`)
  throw errorOf([
    `${problem}. PostgreSQL would reject its updates and deletes, so the source has removed ${sqlName} from the publication ${slot}`,
    sql,
  ])
}

function errorOf([problem, sql]: Problem): Error {
  return connectorError(`${problem}. As an administrator, run: ${sql};`)
}

function checkKeysAndPartitions(tables: readonly DescribedTable[]): void {
  const owners = new Map<number, string>()
  for (const { table, generatedColumns } of tables) {
    const generated = table.key.find((name) => generatedColumns.includes(name))
    if (generated !== undefined)
      throw connectorError(
        `the key of ${table.sqlName} has the generated column ${generated}, which a source does not capture. Give it another primary key`,
      )
    for (const id of table.leafIds) {
      const owner = owners.get(id)
      if (owner !== undefined)
        throw connectorError(
          `${owner} and ${table.sqlName} share a partition. Capture only one of them`,
        )
      owners.set(id, table.sqlName)
    }
  }
}

async function accessProblemOf(
  { database }: SourceSession,
  { id, sqlName, key, columns, selection }: Table,
  filterNames: readonly string[],
): Promise<Problem | undefined> {
  const { role } = database
  const names = [...new Set([...columns.map(({ name }) => name), ...filterNames, ...systemColumns])]
  const [access] = await database.query<Access>(accessSql, [id, names])
  if (access?.isReadable !== true) {
    const list =
      (selection?.omitted.length ?? 0) === 0 ? '' : ` (${names.map(quoteName).join(', ')})`
    return [
      `the user ${role} may not read all captured columns of ${sqlName}. To leave one out, use --exclude-column (excludeColumns)`,
      `GRANT SELECT${list} ON ${sqlName} TO ${role}`,
    ]
  }
  if (access.hasPolicies)
    return [
      `row-level security would hide rows of ${sqlName} from the snapshot, but not from the changes. To leave rows out, use --where (where)`,
      `ALTER ROLE ${role} BYPASSRLS`,
    ]
  if (access.deferrableKey === null) return undefined
  return [
    `the primary key of ${sqlName} is deferrable, so two rows can briefly have one key`,
    `ALTER TABLE ${sqlName} DROP CONSTRAINT ${access.deferrableKey}, ADD PRIMARY KEY (${key.map(quoteName).join(', ')})`,
  ]
}

function captureProblemOf(
  { key }: Table,
  leaf: Leaf,
  filterNames: readonly string[],
): Problem | undefined {
  const { name, identity } = leaf
  const full = `ALTER TABLE ${name} REPLICA IDENTITY FULL`
  if (!leaf.isLogged)
    return [
      `the table ${name} is unlogged, so its changes are not in the WAL`,
      `ALTER TABLE ${name} SET LOGGED`,
    ]
  if (leaf.isFull) return undefined
  if (key.length === 0)
    return [
      `the table ${name} has no primary key. Add one, or capture it without record keys`,
      full,
    ]
  if (identity.length !== key.length || key.some((one) => !identity.includes(one)))
    return [`the replica identity of ${name} is not its primary key`, full]
  const unsent = filterNames.find((one) => !identity.includes(one))
  if (unsent === undefined) return undefined
  return [
    `the row filter of ${name} uses ${unsent}, whose old value is needed to see a row leave the filter`,
    full,
  ]
}

/** Why PostgreSQL rejects the updates and deletes of a relation while it is published. */
function harmOf(
  slot: string,
  leaf: Leaf,
  publication: Publication | undefined,
): Problem | undefined {
  const { name, isFull, generatedKinds } = leaf
  const full = `ALTER TABLE ${name} REPLICA IDENTITY FULL`
  const byKey = `ALTER TABLE ${name} REPLICA IDENTITY DEFAULT`
  if (!isFull && leaf.identity.length === 0)
    return [`the table ${name} has no primary key that is its replica identity`, full]
  if (leaf.isMisrestricted)
    return isFull
      ? [
          `${name} has the replica identity FULL and a column list in the publication ${slot}`,
          byKey,
        ]
      : [
          `the row filter of ${name} in the publication ${slot} uses a column outside its replica identity`,
          full,
        ]
  if (generatedKinds.includes('v'))
    return [
      `${name} has the replica identity FULL and a virtual generated column, which PostgreSQL cannot publish together. It needs a primary key as its identity`,
      byKey,
    ]
  if (generatedKinds.length === 0 || publication?.omitsGenerated !== true) return undefined
  return [
    `the replica identity of ${name} has a generated column, which the publication ${slot} omits`,
    `ALTER PUBLICATION ${slot} SET (${generatedOption})`,
  ]
}
