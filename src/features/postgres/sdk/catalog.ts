/** Reads the definitions of tables and types from PostgreSQL's catalog. Names reach it only as parameters. */
import { type TypeName } from '../core/pgoutput.ts'
import { type Column, type Table } from '../core/tables.ts'
import { scalarFormOf, type ValueForm } from '../core/values.ts'
import { type Database } from './database.ts'
import { connectorError } from './errors.ts'

export interface DescribedTable {
  readonly table: Table
  readonly isPartitioned: boolean
  readonly generatedColumns: readonly string[]
}

interface TableRow extends Omit<Table, 'columns'>, Omit<DescribedTable, 'table'> {
  readonly isTable: boolean
  readonly columns: readonly (Omit<Column, 'form'> & { readonly typeId: number })[]
}

interface TypeInfo {
  readonly form: ValueForm
  /** Set for a domain, and for an array of one. */
  readonly baseType: string | undefined
}

/** The `labels` of the type `t`. Types below OID 16384 are built in, and never change. */
const labelsSql = `
  CASE WHEN t.oid < 16384 THEN '{}' ELSE ARRAY(WITH RECURSIVE used (id) AS (SELECT t.oid
      UNION SELECT part FROM used JOIN pg_type u ON u.oid = id, LATERAL (SELECT u.typelem UNION ALL SELECT u.typbasetype
        UNION ALL SELECT f.atttypid FROM pg_attribute f WHERE f.attrelid = u.typrelid
        UNION ALL SELECT rngsubtype FROM pg_range WHERE u.oid IN (rngtypid, rngmultitypid)) parts (part) WHERE part >= 16384)
    SELECT e.oid || ' ' || enumlabel FROM used JOIN pg_enum e ON enumtypid = id
    UNION ALL SELECT 'version ' || e.oid || ' ' || e.xmin FROM used JOIN pg_enum e ON enumtypid = id
    UNION ALL SELECT 'nested ' || count(*) FROM used JOIN pg_enum ON enumtypid = id HAVING count(*) > 0
      AND (SELECT bool_or(typtype IN ('c', 'r')) OR count(*) FILTER (WHERE typtype = 'b') > 1 FROM used JOIN pg_type u ON u.oid = id)
    UNION ALL SELECT id || ' ' || ARRAY(SELECT f.attnum FROM pg_attribute f WHERE f.attrelid = u.typrelid AND NOT f.attisdropped ORDER BY 1)::text
      FROM used JOIN pg_type u ON u.oid = id AND u.typtype = 'c' ORDER BY 1) END`

/** The `partitions` of the table `c`. `pg_get_partkeydef` would take a lock. */
const partitionsSql = `
  ARRAY(WITH RECURSIVE tree (id, parent_id, level) AS (SELECT c.oid, 0::oid, 0 WHERE relkind = 'p'
      UNION ALL SELECT inhrelid, inhparent, level + 1 FROM tree JOIN pg_inherits ON inhparent = id)
    SELECT json_build_object('schema', childspace.nspname, 'name', child.relname, 'bound', pg_get_expr(child.relpartbound, 0),
      'parent', json_build_object('schema', parentspace.nspname, 'name', parent.relname),
      'key', (SELECT format('%s (%s)', CASE partstrat WHEN 'r' THEN 'RANGE' WHEN 'l' THEN 'LIST' ELSE 'HASH' END,
          (SELECT string_agg(coalesce(quote_ident(attname), '?'), ', ' ORDER BY rank) FROM unnest(partattrs) WITH ORDINALITY k (number, rank)
            LEFT JOIN pg_attribute ON attrelid = partrelid AND attnum = number)) FROM pg_partitioned_table WHERE partrelid = id))
    FROM tree JOIN pg_class child ON child.oid = id JOIN pg_namespace childspace ON childspace.oid = child.relnamespace
      JOIN pg_class parent ON parent.oid = parent_id JOIN pg_namespace parentspace ON parentspace.oid = parent.relnamespace
    ORDER BY level, id)`

/** It takes no lock on the table, so it never waits for DDL. */
const tableSql = `
  SELECT c.oid AS id, nspname AS schema, relname AS name, quote_ident(nspname) || '.' || quote_ident(relname) AS "sqlName",
    relkind IN ('r', 'p') AS "isTable", relkind = 'p' AS "isPartitioned", relnatts AS "columnNumberMax",
    ARRAY(SELECT json_build_object('name', attname, 'number', attnum, 'typeId', atttypid::int8,
        'type', format_type(atttypid, atttypmod), 'hasDefault', atthasdef OR attidentity <> '' OR typdefault IS NOT NULL,
        'missingValues', ARRAY(SELECT DISTINCT leaf.attmissingval::text FROM pg_attribute leaf
          WHERE leaf.attrelid = ANY("leafIds") AND leaf.attname = a.attname AND leaf.atthasmissing ORDER BY 1),
        'isAlwaysIdentity', attidentity = 'a', 'version', a.xmin,
        'labels', ${labelsSql})
      FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid
      WHERE attrelid = c.oid AND attnum > 0 AND attgenerated = '' ORDER BY attnum) AS columns,
    ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attgenerated <> '') AS "generatedColumns",
    ARRAY(SELECT attname::text
      FROM (SELECT * FROM pg_index WHERE indrelid = c.oid AND (indisprimary OR indisreplident)
        ORDER BY indisprimary DESC LIMIT 1) i, unnest(indkey) WITH ORDINALITY k (number, position), pg_attribute
      WHERE attrelid = c.oid AND attnum = number AND position <= indnkeyatts ORDER BY position) AS key,
    (SELECT oid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p') AS "primaryKeyId",
    ${partitionsSql} AS partitions, leaves.*
  FROM unnest($1::text[]) WITH ORDINALITY given (name, position)
    LEFT JOIN pg_class c ON c.oid = to_regclass(given.name) LEFT JOIN pg_namespace n ON n.oid = relnamespace,
    LATERAL (WITH RECURSIVE tree AS (SELECT c.oid, c.relkind, c.relfilenode, c.reltoastrelid, c.relpersistence, '' AS path
        UNION ALL SELECT child.oid, child.relkind, child.relfilenode, child.reltoastrelid, child.relpersistence, path || ' ' || pg_inherits.xmin
        FROM tree JOIN pg_inherits ON inhparent = tree.oid AND tree.relkind = 'p' JOIN pg_class child ON child.oid = inhrelid)
      SELECT coalesce(array_agg(oid ORDER BY oid), '{}') AS "leafIds", coalesce(array_agg(relfilenode ORDER BY oid), '{}') AS "fileIds",
        coalesce(array_agg(reltoastrelid ORDER BY oid), '{}') AS "toastIds",
        coalesce(array_agg(oid || path || CASE relpersistence WHEN 'p' THEN '' ELSE ' unlogged' END ORDER BY oid), '{}') AS attachments,
        coalesce(array_agg(oid ORDER BY oid) FILTER (WHERE relfilenode = oid
          AND path = ' ' || (SELECT xmin FROM pg_attribute WHERE attrelid = tree.oid AND attnum = -1)), '{}') AS "createdInPlaceIds"
      FROM tree WHERE relkind <> 'p') leaves
  ORDER BY given.position`

const typeSql = `
  SELECT typbasetype AS "baseId", format_type(typbasetype, typtypmod) AS "baseType",
    CASE WHEN typinput = 'array_in'::regproc AND typdelim = ',' THEN typelem END AS "itemId"
  FROM pg_type WHERE oid = $1`

/** Takes the text of an array with one item. */
function onlyItemOf(array: string): string {
  return array.startsWith('{"')
    ? array.slice(2, -2).replaceAll(/\\(.)/gs, '$1')
    : array.slice(1, -1)
}

export class Catalog {
  readonly #database: Database
  readonly #types = new Map<number, TypeInfo>()

  constructor(database: Database) {
    this.#database = database
  }

  /** Returns undefined for each table that does not exist. */
  async describe(names: readonly string[]): Promise<readonly (DescribedTable | undefined)[]> {
    const described: (DescribedTable | undefined)[] = []
    for (const row of await this.#database.query<TableRow | { readonly id: null }>(tableSql, [
      names,
    ]))
      described.push(row.id === null ? undefined : await this.#describedOf(row))
    return described
  }

  /** Checks what `describe` needs: that each name is valid, and that the user may use its schema. */
  async checkNames(names: readonly string[]): Promise<void> {
    const [denied] = await this.#database.query<{ readonly schema: string }>(
      `SELECT quote_ident(nspname) AS schema FROM unnest($1::text[]) name, parse_ident(name) parts, pg_namespace n
      WHERE nspname = parts[cardinality(parts) - 1] AND NOT has_schema_privilege(n.oid, 'USAGE')`,
      [names],
    )
    const { role } = this.#database
    if (denied !== undefined)
      throw connectorError(
        `the user ${role} may not use the schema ${denied.schema}. As an administrator, run: GRANT USAGE ON SCHEMA ${denied.schema} TO ${role};`,
      )
  }

  async formOf(typeId: number): Promise<ValueForm> {
    return (await this.#typeOf(typeId)).form
  }

  /** A domain may be dropped before its values are read from the WAL. They keep the form of its base type. */
  async defineType({ typeId, schema, name }: TypeName): Promise<void> {
    if (schema !== '' || this.#types.has(typeId)) return
    const [base] = await this.#database.query<{ readonly id: number }>(
      `SELECT oid AS id FROM pg_type WHERE typname = $1 AND typnamespace = 'pg_catalog'::regnamespace`,
      [name],
    )
    const type = await this.#typeOf(typeId)
    if (base !== undefined && type.baseType === undefined)
      this.#types.set(typeId, await this.#typeOf(base.id))
  }

  async #describedOf({
    isTable,
    isPartitioned,
    generatedColumns,
    ...table
  }: TableRow): Promise<DescribedTable> {
    if (!isTable)
      throw connectorError(
        `${table.sqlName} is not a table. Views and foreign tables are not supported`,
      )
    const columns: Column[] = []
    for (const { typeId, ...column } of table.columns) {
      const { form, baseType = column.type } = await this.#typeOf(typeId)
      const missingValues = column.missingValues?.map(onlyItemOf) ?? []
      columns.push({ ...column, type: baseType, form, missingValues })
    }
    return { table: { ...table, columns }, isPartitioned, generatedColumns }
  }

  async #typeOf(typeId: number): Promise<TypeInfo> {
    const type = this.#types.get(typeId) ?? (await this.#loadType(typeId))
    this.#types.set(typeId, type)
    return type
  }

  async #loadType(typeId: number): Promise<TypeInfo> {
    const [row] = await this.#database.query<{
      readonly baseId: number
      readonly baseType: string
      readonly itemId: number | null
    }>(typeSql, [typeId])
    if (row !== undefined && row.baseId !== 0) {
      const { form, baseType = row.baseType } = await this.#typeOf(row.baseId)
      return { form, baseType }
    }
    if (row === undefined || row.itemId === null)
      return { form: scalarFormOf(typeId), baseType: undefined }
    const { form, baseType } = await this.#typeOf(row.itemId)
    return {
      form: { scalar: form.isArray ? 'string' : form.scalar, isArray: true },
      baseType: baseType === undefined ? undefined : `${baseType}[]`,
    }
  }
}
