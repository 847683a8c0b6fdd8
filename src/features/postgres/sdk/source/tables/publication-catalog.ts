/** Reads a publication from PostgreSQL's catalog, with the restrictions that an administrator has given it. */
import { type Database } from '../../database.ts'

export interface PublicationEntry {
  readonly tableId: number
  readonly sqlName: string
  /** Changes if the table is removed and added again, which a new column list or row filter also does. */
  readonly membershipId: number
  readonly isPartitioned: boolean
  /** The table itself, if it is part of a partition tree, and the tables above it. */
  readonly ancestorIds: readonly number[]
  readonly columnNumbers: readonly number[] | null
  readonly rowFilter: string | null
}

export interface Publication {
  /** The transaction that last altered its name, owner or options. In between, it may have omitted changes. */
  readonly version: string
  readonly hasAllOperations: boolean
  readonly hasAllTables: boolean
  readonly hasSchemas: boolean
  readonly isViaRoot: boolean
  /** Whether PostgreSQL 18 or later omits stored generated columns. */
  readonly omitsGenerated: boolean
  readonly isOwned: boolean
  /** By table ID. */
  readonly entries: ReadonlyMap<number, PublicationEntry>
}

export function isRestricted({ columnNumbers, rowFilter }: PublicationEntry): boolean {
  return columnNumbers !== null || rowFilter !== null
}

export function hasRestrictions({ hasAllOperations, entries }: Publication): boolean {
  return !hasAllOperations || entries.values().some(isRestricted)
}

export async function readPublication(
  database: Database,
  name: string,
): Promise<Publication | undefined> {
  const [columns, filter, schemas] =
    database.majorVersion >= 15
      ? [
          'prattrs::int2[]',
          'pg_get_expr(prqual, prrelid)',
          'EXISTS (SELECT FROM pg_publication_namespace WHERE pnpubid = p.oid)',
        ]
      : ['NULL', 'NULL', 'false']
  const [row] = await database.query<
    Omit<Publication, 'entries'> & { readonly entries: readonly PublicationEntry[] }
  >(
    `SELECT p.xmin::text AS version, pubinsert AND pubupdate AND pubdelete AND pubtruncate AS "hasAllOperations",
      puballtables AS "hasAllTables", ${schemas} AS "hasSchemas", pubviaroot AS "isViaRoot",
      coalesce(to_jsonb(p) ->> 'pubgencols' = 'n', false) AS "omitsGenerated", pg_has_role(pubowner, 'USAGE') AS "isOwned",
      ARRAY(SELECT json_build_object('tableId', prrelid::int8, 'sqlName', prrelid::regclass::text, 'membershipId', r.oid::int8,
          'isPartitioned', relkind = 'p', 'ancestorIds', ARRAY(SELECT relid::oid::int8 FROM pg_partition_ancestors(prrelid)),
          'columnNumbers', ${columns}, 'rowFilter', ${filter})
        FROM pg_publication_rel r JOIN pg_class c ON c.oid = prrelid WHERE prpubid = p.oid) AS entries
    FROM pg_publication p WHERE pubname = $1`,
    [name],
  )
  return row && { ...row, entries: new Map(row.entries.map((entry) => [entry.tableId, entry])) }
}
