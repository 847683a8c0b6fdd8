/**
 * Keeps a source's publication equal to its tables. It never replaces or removes an entry that has a column list or a
 * row filter, and never publishes more operations, so it cannot widen what an administrator has restricted.
 */
import { type Table } from '../../../core/tables.ts'
import { type DescribedTable } from '../../catalog.ts'
import { connectorError, insufficientPrivilege, withRemedy } from '../../errors.ts'
import {
  hasRestrictions,
  isRestricted,
  type Publication,
  readPublication,
} from './publication-catalog.ts'
import { type SourceSession } from '../source-session.ts'

/** The `membershipId` of each table whose changes are published, by table ID. */
export async function membershipsOf({
  database,
  slot,
}: SourceSession): Promise<ReadonlyMap<number, number>> {
  const publication = await readPublication(database, slot)
  if (publication?.hasAllOperations !== true || hidesPartitions(publication, [])) return new Map()
  return new Map([...publication.entries.values()].map((one) => [one.tableId, one.membershipId]))
}

/** The source needs each change under the ID of its partition, and the truncation of a partition. */
function hidesPartitions(
  { isViaRoot, entries }: Publication,
  tables: readonly DescribedTable[],
): boolean {
  return isViaRoot && [...entries.values(), ...tables].some(({ isPartitioned }) => isPartitioned)
}

/** Changes nothing if an administrator has already published these tables. */
export async function publish(
  session: SourceSession,
  tables: readonly DescribedTable[],
): Promise<void> {
  const { database, slot } = session
  const publication = await readPublication(database, slot)
  const missing = tables
    .map(({ table }) => table)
    .filter(({ id }) => publication?.entries.has(id) !== true)
  for (const table of missing) checkUnrestricted(slot, table)
  const statements =
    publication === undefined
      ? [creationOf(session, missing)]
      : alterationsOf(slot, publication, tables)
  const sql = statements.join(' ')
  if (sql !== '') await withRemedy(insufficientPrivilege, sql, database.query(sql))
}

/**
 * Without this option, PostgreSQL 18 rejects the updates of a table with the replica identity FULL as soon as it has a
 * generated column. The source discards those values. It runs before the tables are described, because it changes the
 * publication's version.
 */
export async function publishGeneratedColumns({ database, slot }: SourceSession): Promise<void> {
  const publication = await readPublication(database, slot)
  if (publication?.omitsGenerated !== true || !publication.isOwned) return
  // A publication with restrictions is an administrator's.
  if (!hasRestrictions(publication))
    await database.query(`ALTER PUBLICATION ${slot} SET (${generatedOption})`)
}

export const generatedOption = 'publish_generated_columns = stored'

function listOf(tables: readonly Pick<Table, 'sqlName'>[]): string {
  return tables.map(({ sqlName }) => `ONLY ${sqlName}`).join(', ')
}

function creationOf({ database, slot }: SourceSession, tables: readonly Table[]): string {
  const list = tables.length === 0 ? '' : ` FOR TABLE ${listOf(tables)}`
  const options = database.majorVersion >= 18 ? ` WITH (${generatedOption})` : ''
  return `CREATE PUBLICATION ${slot}${list}${options};`
}

function alterationsOf(
  slot: string,
  publication: Publication,
  tables: readonly DescribedTable[],
): readonly string[] {
  checkUsable(slot, publication, tables)
  const ids = new Set(tables.map(({ table }) => table.id))
  const added = tables.map(({ table }) => table).filter(({ id }) => !publication.entries.has(id))
  const removed = [...publication.entries.values()].filter(
    (entry) => publication.isOwned && !ids.has(entry.tableId) && !isRestricted(entry),
  )
  return [
    ...(removed.length === 0 ? [] : [`ALTER PUBLICATION ${slot} DROP TABLE ${listOf(removed)};`]),
    ...(added.length === 0 ? [] : [`ALTER PUBLICATION ${slot} ADD TABLE ${listOf(added)};`]),
  ]
}

function checkUnrestricted(slot: string, { sqlName, selection }: Table): void {
  if (selection?.isRestricted === true)
    throw connectorError(
      `${sqlName} had a column list or row filter in the publication ${slot}, and is no longer in it. An administrator must publish it again, with the restrictions that still apply`,
    )
}

function checkUsable(
  slot: string,
  publication: Publication,
  tables: readonly DescribedTable[],
): void {
  const problem = (text: string): Error => connectorError(`the publication ${slot} ${text}`)
  const restricted = [...publication.entries.values()].filter(isRestricted)
  if (!publication.hasAllOperations)
    throw problem(
      `omits some operations, so the topics would differ from their tables. If that is not intended, run as an administrator: ALTER PUBLICATION ${slot} SET (publish = 'insert, update, delete, truncate');`,
    )
  if (publication.hasAllTables || (publication.hasSchemas && restricted.length > 0))
    throw problem(
      'covers whole schemas. An administrator must recreate it with a list of tables (FOR TABLE)',
    )
  if (hidesPartitions(publication, tables))
    throw problem(
      `hides the partitions of its tables. Use the source's options to leave out columns and rows of a partitioned table, and run as an administrator: ALTER PUBLICATION ${slot} SET (publish_via_partition_root = false);`,
    )
  for (const { tableId, sqlName, ancestorIds } of restricted) {
    const parent = tables.find(
      ({ table }) => table.id !== tableId && ancestorIds.includes(table.id),
    )
    if (parent !== undefined)
      throw problem(
        `restricts ${sqlName}, which capturing ${parent.table.sqlName} would bypass. Capture the partitions instead`,
      )
  }
}
