/** What a sink that copies by transaction needs from its database. It checks these before it reads a record. */
import { type TableLayout } from '../../core/consistent-point.ts'
import { quoteName } from '../../core/sink-statements.ts'
import { type Database } from '../database.ts'
import { connectorError, insufficientPrivilege, sqlStateOf } from '../errors.ts'
import { slotNameOf } from '../source/slot.ts'

/** As PostgreSQL's own subscriber does, it turns off triggers, rules and foreign keys until the transaction ends. */
export const replicaRoleSql = 'SET LOCAL session_replication_role = replica'

export async function checkDatabase(database: Database, needsReplicaRole: boolean): Promise<void> {
  const { role } = database
  const [found] = await database.query<Record<'canStage' | 'canGrant', boolean>>(
    `SELECT has_database_privilege(current_database(), 'TEMPORARY') AS "canStage", current_setting('server_version_num')::int >= 150000 AS "canGrant"`,
  )
  const grants: string[] = []
  if (found?.canStage === false)
    grants.push(`GRANT TEMPORARY ON DATABASE ${quoteName(database.name)} TO ${role};`)
  if (needsReplicaRole && !(await canSetReplicaRole(database)))
    grants.push(
      found?.canGrant === true
        ? `GRANT SET ON PARAMETER session_replication_role TO ${role};`
        : `ALTER ROLE ${role} SUPERUSER;`,
    )
  rejectWithout(database, grants, 'to apply whole transactions')
}

/** A copy of a table onto itself would overwrite newer rows, and feed each change back to the source. */
export async function checkNotSource(database: Database, source: string): Promise<void> {
  const sql =
    'SELECT FROM pg_replication_slots WHERE slot_name = $1 AND database = current_database()'
  if ((await database.query(sql, [slotNameOf(source)])).length > 0)
    throw connectorError(
      `the database ${database.name} has the slot of source ${source}, so the sink would write to the tables that it copies. Correct the URL`,
    )
}

async function canSetReplicaRole(database: Database): Promise<boolean> {
  try {
    await database.query(`${replicaRoleSql}; SELECT`)
    return true
  } catch (error) {
    if (sqlStateOf(error) !== insufficientPrivilege) throw error
    return false
  }
}

interface TargetRow {
  readonly sqlName: string
  readonly exists: boolean
  readonly grants: readonly string[]
}

const targetsSql = `
  SELECT format('%I.%I', schema, name) AS "sqlName", c.oid IS NOT NULL AS exists, ARRAY(
    SELECT format('GRANT CREATE ON DATABASE %I TO %I;', current_database(), current_user)
      WHERE n.oid IS NULL AND NOT has_database_privilege(current_database(), 'CREATE')
    UNION ALL SELECT format('GRANT %s ON SCHEMA %I TO %I;', privilege, schema, current_user) FROM unnest('{USAGE,CREATE}'::text[]) privilege
      WHERE (privilege = 'USAGE' OR c.oid IS NULL OR c.relkind = 'p') AND NOT has_schema_privilege(n.oid, privilege)
    UNION ALL SELECT format('ALTER TABLE %s OWNER TO %I;', part.oid::regclass, current_user) FROM pg_class part
      WHERE part.oid = ANY(c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid))) AND NOT pg_has_role(part.relowner, 'USAGE')) AS grants
  FROM unnest($1::text[], $2::text[]) WITH ORDINALITY given (schema, name, position)
    LEFT JOIN pg_namespace n ON nspname = schema LEFT JOIN pg_class c ON relnamespace = n.oid AND relname = name
  ORDER BY position`

/** Returns the table that has the name of each source table. The sink must own it, to follow the source's DDL. */
export async function checkedTargetsOf(
  database: Database,
  layouts: readonly TableLayout[],
  createsTables: boolean,
): Promise<readonly TargetRow[]> {
  const rows = await database.query<TargetRow>(targetsSql, [
    layouts.map(({ schema }) => schema),
    layouts.map(({ name }) => name),
  ])
  const missing = rows.filter(({ exists }) => !exists).map(({ sqlName }) => sqlName)
  if (missing.length > 0 && !createsTables)
    throw connectorError(
      `the database ${database.name} lacks the source's ${missing.slice(0, 10).join(', ')}. Create the tables from pg_dump --schema-only, or add --create-table (createTable)`,
    )
  rejectWithout(
    database,
    rows.flatMap(({ grants }) => grants),
    "to follow the source's DDL",
  )
  return rows
}

function rejectWithout({ role }: Database, grants: readonly string[], purpose: string): void {
  if (grants.length > 0)
    throw connectorError(
      `the user ${role} lacks privileges ${purpose}. As an administrator, run: ${[...new Set(grants)].join(' ')}`,
    )
}
