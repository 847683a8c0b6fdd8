/** Compares the tables that a source has captured with the database and the topics as they are now. */
import { jsonKeyOrderKey } from '../../../base/json-key.ts'
import { isDeepStrictEqual } from 'node:util'
import { changeTopic, changeTopicConfigs } from '../../../core/ownership/names.ts'
import {
  type CapturedTable,
  fieldNamesOf,
  hasOtherKey,
  hasRewrittenRows,
  type Table,
} from '../../../core/postgres/tables.ts'
import { hasOtherSelection } from '../../../core/postgres/selection.ts'
import { SluiceError } from '../../sdk/index.ts'
import { connectorError, deleteTopicStep, resnapshotError } from '../errors.ts'
import { TopicReader } from '../topic-reader.ts'
import { describeTables, membershipsOf } from './publication.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'
import { checkTables, protectTables } from './table-checks.ts'

/** Stores the current definitions of the captured tables, and marks those that need a snapshot. Throws if changes were missed. */
export async function refreshTables(session: SourceSession, log: SourceLog): Promise<void> {
  const { capture } = log
  if (capture === undefined || log.position === undefined) return
  const { name } = session.options
  const memberships = await membershipsOf(session)
  const tables: CapturedTable[] = []
  const described = await describeTables(session)
  await protectTables(session, described)
  for (const { table } of described) {
    const { sqlName } = table
    const old = capture.tables.find((one) => one.sqlName === sqlName)
    if (old === undefined) continue
    if (hasOtherKey(old, table))
      throw resnapshotError(
        name,
        `the primary key of ${sqlName} has changed`,
        deleteTopicStep(old.topic),
      )
    if (old.id !== table.id) throw resnapshotError(name, `the table ${sqlName} was recreated`)
    if (old.membershipId !== memberships.get(table.id))
      throw resnapshotError(
        name,
        `the publication ${session.slot} was changed or dropped, so changes of ${sqlName} may be missing`,
      )
    const isRewritten =
      hasOtherSelection(old, table) ||
      hasRewrittenRows(old, table, await filledNewLeaves(session, old, table))
    const isStale = old.isStale || (isRewritten && table.key.length > 0)
    if (isRewritten && !isStale)
      throw resnapshotError(
        name,
        `DDL has changed rows of ${sqlName}, which has no primary key, so those in ${old.topic} cannot be replaced`,
        deleteTopicStep(old.topic),
      )
    // The stream may still have changes of a partition that is gone.
    const leafIds = [...new Set([...old.leafIds, ...table.leafIds])]
    const names = new Set(table.columns.map((column) => column.name))
    const droppedNames = fieldNamesOf(old).filter((one) => !names.has(one))
    tables.push({ ...old, ...table, leafIds, droppedNames, isStale })
  }
  for (const { id, sqlName, topic } of capture.tables)
    // @warning requested: A PostgreSQL source no longer captures a table that was removed from its options.
    if (tables.every((table) => table.id !== id))
      session.advise(`Source ${name} no longer captures ${sqlName}. Its topic ${topic} remains.`)
  if (!isDeepStrictEqual(tables, capture.tables))
    await log.commit({ capture: { ...capture, tables } })
  // PostgreSQL keeps a published table logged, but not its partitions. The stored state causes a snapshot after the fix.
  await checkTables(
    session,
    described.filter(
      ({ table }) => table.attachments?.some((one) => one.endsWith('unlogged')) === true,
    ),
  )
}

async function filledNewLeaves(
  { database }: SourceSession,
  old: Table,
  now: Table,
): Promise<readonly number[]> {
  const added = now.leafIds.filter((id) => !old.leafIds.includes(id))
  if (added.length === 0) return []
  const rows = await database.query<{ readonly id: number }>(
    'SELECT id FROM unnest($1::oid[]) id WHERE pg_relation_size(id) > 0',
    [added],
  )
  return rows.map(({ id }) => id)
}

/** Throws if a topic no longer has the records that the position stands for. */
export async function checkTopics(
  session: SourceSession,
  tables: readonly CapturedTable[],
): Promise<void> {
  const { client, options, signal } = session
  const listed = new Map(
    (await client.admin.listTopics({ signal })).map((topic) => [topic.name, topic]),
  )
  for (const { topic, topicId, partitionCount } of tables) {
    // One broker's list may lag behind the creation of a topic.
    if (listed.get(topic)?.id !== topicId && (await topicIdOf(session, topic)) !== topicId)
      throw resnapshotError(options.name, `the topic ${topic} was deleted or recreated`)
    // @warning advice: A PostgreSQL source does not use added partitions, so that each key stays in order.
    if ((listed.get(topic)?.partitionCount ?? 0) > partitionCount)
      session.advise(
        `Source ${options.name} writes only to the first ${partitionCount} partitions of ${topic}, to keep each key in order. To use all, recreate the topic and take a new snapshot.`,
      )
  }
}

async function topicIdOf(
  { client, signal }: SourceSession,
  topic: string,
): Promise<string | undefined> {
  try {
    return (await client.admin.describeTopic(topic, { signal })).id
  } catch (error) {
    if (error instanceof SluiceError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION')
      return undefined
    throw error
  }
}

/** Creates the topics for a snapshot. Returns the tables as they will be stored with it. */
export async function prepareTopics(
  session: SourceSession,
  log: SourceLog,
  tables: readonly Table[],
): Promise<readonly CapturedTable[]> {
  const { client, options, signal } = session
  const { partitions } = options
  const memberships = await membershipsOf(session)
  const existing = new Set((await client.admin.listTopics({ signal })).map(({ name }) => name))
  const prepared: CapturedTable[] = []
  for (const table of tables) {
    const topic = changeTopic(options.name, table)
    const config = changeTopicConfigs(table.key.length > 0)
    if (!existing.has(topic))
      await client.admin.createTopic(topic, {
        // The fields of a key have the order of the table's key, as in Debezium.
        config: { ...config, [jsonKeyOrderKey]: 'unsorted' },
        ifNotExists: true,
        ...(partitions !== undefined && { partitions }),
      })
    const { id: topicId, partitions: all } = await client.admin.describeTopic(topic, { signal })
    const reader = new TopicReader(client, topic, signal)
    const fresh = {
      ...table,
      topic,
      topicId,
      membershipId: memberships.get(table.id) ?? 0,
      droppedNames: [],
      isStale: false,
    }
    const old = log.capture?.tables.find((one) => one.topic === topic)
    if (!(await reader.hasRecords()))
      prepared.push({ ...fresh, partitionCount: all.length, sweepBefore: null })
    else if (old !== undefined && table.key.length > 0 && !hasOtherKey(old, table))
      prepared.push({
        ...fresh,
        partitionCount: old.partitionCount,
        sweepBefore: await reader.stableEnds(),
      })
    else
      throw connectorError(
        `the topic ${topic} has records that a snapshot of ${table.sqlName} cannot replace, because they have no key, another key or another writer. ${deleteTopicStep(topic)}`,
      )
  }
  return prepared
}
