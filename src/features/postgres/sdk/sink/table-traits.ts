/**
 * Finds what a target table does beyond storing rows: its triggers, constraints, persistence and row security. Any of
 * these can be added at any time, so a sink reads them for each commit.
 */
import { type Table } from '../../core/tables.ts'
import { type Database } from '../database.ts'
import { connectorError } from '../errors.ts'

export interface TableTraits {
  readonly sqlName: string
  /** Whether the order of writes matters. A foreign key is a trigger too. */
  readonly hasTriggers: boolean
  /** From or to this table. */
  readonly hasForeignKeys: boolean
  /** The columns of each unique index and exclusion constraint. Empty for one that `ON CONFLICT (…)` cannot name. */
  readonly uniqueKeys: readonly (readonly string[])[]
  /** The columns whose collation makes different strings equal. */
  readonly looseColumns: readonly string[]
  /** For each trigger and rule that is not meant for replicated rows, the statement that disables it. */
  readonly disablingSql: readonly string[]
  /** The columns that are `NOT NULL`. */
  readonly requiredColumns: readonly string[]
  readonly hasRowSecurity: boolean
  /** The table or its partitions. */
  readonly unlogged: readonly string[]
}

const traitsSql = `
  SELECT given.name AS "sqlName", EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ANY(ids)) AS "hasTriggers",
    EXISTS (SELECT FROM pg_trigger JOIN pg_constraint k ON k.oid = tgconstraint WHERE tgrelid = ANY(ids) AND contype = 'f') AS "hasForeignKeys",
    ARRAY(SELECT DISTINCT to_jsonb(ARRAY(SELECT attname FROM pg_attribute
        WHERE attrelid = indrelid AND attnum = ANY(indkey[:indnkeyatts - 1]) AND NOT indisexclusion AND indimmediate AND indpred IS NULL AND indexprs IS NULL))
      FROM pg_index WHERE indrelid = ANY(ids) AND (indisunique OR indisexclusion)) AS "uniqueKeys",
    ARRAY(SELECT attname::text FROM pg_attribute JOIN pg_collation l ON l.oid = attcollation
      WHERE attrelid = c.oid AND NOT collisdeterministic) AS "looseColumns",
    ARRAY(SELECT format('ALTER TABLE %s DISABLE TRIGGER %I;', tgrelid::regclass, tgname) FROM pg_trigger
        WHERE tgrelid = ANY(ids) AND tgenabled = 'O' AND NOT tgisinternal AND tgtype & 28 <> 0
      UNION ALL SELECT format('ALTER TABLE %s DISABLE RULE %I;', ev_class::regclass, rulename) FROM pg_rewrite
        WHERE ev_class = c.oid AND ev_enabled = 'O') AS "disablingSql",
    ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND attnotnull) AS "requiredColumns",
    row_security_active(c.oid) AS "hasRowSecurity",
    ARRAY(SELECT oid::regclass::text FROM pg_class WHERE oid = ANY(ids) AND relkind = 'r' AND relpersistence <> 'p') AS unlogged
  FROM unnest($1::text[]) given (name) JOIN pg_class c ON c.oid = to_regclass(given.name),
    LATERAL (SELECT array_agg(relid::oid) || c.oid AS ids FROM pg_partition_tree(c.oid)) tree`

/** Omits a table that does not exist. Rejects one that can lose rows, or keep deleted ones, without an error. */
export async function checkedTraitsOf(
  database: Database,
  sqlNames: readonly string[],
  mode: 'upsert' | 'insert' = 'upsert',
): Promise<readonly TableTraits[]> {
  const all = await database.query<TableTraits>(traitsSql, [sqlNames])
  for (const { sqlName, unlogged, hasRowSecurity } of all) {
    if (unlogged.length > 0)
      throw connectorError(
        `${sqlName} is unlogged, so a crash would empty it but keep the sink's offsets. If that has already happened, recreate the table. Otherwise, as its owner, run: ${unlogged.map((name) => `ALTER TABLE ${name} SET LOGGED;`).join(' ')}`,
      )
    if (hasRowSecurity && mode === 'upsert')
      throw connectorError(
        `${sqlName} has row security, which can hide a row from the sink's deletes. As an administrator, run: ALTER ROLE ${database.role} BYPASSRLS;`,
      )
  }
  return all
}

/** A trigger has already run for the rows of a source, so it would change them or repeat its effect. */
export function rejectTriggers({ sqlName, disablingSql }: TableTraits, source: string): void {
  if (disablingSql.length > 0)
    throw connectorError(
      `${sqlName} has a trigger or a rule, which could make it differ from its source. Copy the whole source with --source ${source}, which suppresses them. For one that must run for copied rows, use ENABLE ALWAYS in place of DISABLE. Otherwise, as the table's owner, run: ${disablingSql.join(' ')}`,
    )
}

/** The types whose values are equal only if their texts are. In contrast, `1.0` equals `1` as a `numeric` without a scale. */
const strictType =
  /^((boolean|smallint|integer|bigint|oid|text|character varying|uuid|bytea|date|time(stamp)?|inet|cidr|macaddr8?|money|bit)\b|(character|numeric)\()/

/** What makes the order of different record keys matter, which a topic does not keep. Undefined if nothing does. */
export function orderDependencyOf(
  traits: TableTraits,
  table: Table,
  key: readonly string[],
): string | undefined {
  if (traits.hasForeignKeys) return 'a foreign key'
  if (hasOtherUniqueKey(traits, key)) return 'a unique constraint besides its key'
  if (hasOtherIdentity(table, key)) return 'an identity column that no update can set'
  const isLoose = table.columns.some(
    ({ name, type, labels = [] }) =>
      key.includes(name) &&
      (traits.looseColumns.includes(name) || (!strictType.test(type) && labels.length === 0)),
  )
  return isLoose ? 'a key whose equal values can have different texts' : undefined
}

/** Whether rows can be updated one by one, in any order. */
export function allowsUpserts(traits: TableTraits, table: Table, key: readonly string[]): boolean {
  return (
    traits.uniqueKeys.some(({ length }) => length === key.length) &&
    !hasOtherUniqueKey(traits, key) &&
    !hasOtherIdentity(table, key)
  )
}

function hasOtherUniqueKey({ uniqueKeys }: TableTraits, key: readonly string[]): boolean {
  return uniqueKeys.some((unique) => key.some((name) => !unique.includes(name)))
}

function hasOtherIdentity({ columns }: Table, key: readonly string[]): boolean {
  return columns.some(({ name, isAlwaysIdentity }) => isAlwaysIdentity && !key.includes(name))
}
