/**
 * Compares the tables that a source has stored with its options, the database and the topics as they are now. A table
 * that cannot be captured gets a problem, and a snapshot once that is gone. Only a table that is new to the source fails
 * its start.
 */
import { isDeepStrictEqual } from 'node:util'
import { jsonKeyOrderKey } from '../../../../../base/json-key.ts'
import { changeTopic, changeTopicConfigs } from '../../../../../cluster/ownership/core/names.ts'
import { withRefill, withSnapshot } from '../../../core/snapshot-tasks.ts'
import {
  evolve,
  hasOtherKey,
  possiblyUnloggedIds,
  withoutLostColumns,
} from '../../../core/table-evolution.ts'
import { type CapturedTable, type Table, type TableProblem } from '../../../core/tables.ts'
import { SluiceError } from '../../../../../app/sdk/index.ts'
import { type DescribedTable } from '../../catalog.ts'
import { connectorError } from '../../errors.ts'
import { TopicReader } from '../../topic-reader.ts'
import { membershipsOf, publish } from './publication.ts'
import { type SourceLog } from '../source-log.ts'
import { type SourceSession } from '../source-session.ts'
import { checkTables, protectTables } from './table-checks.ts'
import { needsNewTopic, problemOf, tableError } from './table-problems.ts'

/** `definitions` compares only those. `all` also checks the topics and retries problems. `start` checks every table. */
export type Depth = 'definitions' | 'all' | 'start'

type ListedTopics = ReadonlyMap<
  string,
  { readonly id: string | undefined; readonly partitionCount: number }
>

/** Returns the stored tables that must change. It creates their topics, and publishes them. */
export async function compareTables(
  session: SourceSession,
  log: SourceLog,
  depth: Depth,
): Promise<readonly CapturedTable[]> {
  const { client, options, signal } = session
  const { found, absent } = await describeListed(session, log.tables, depth)
  const oldOf = ({ table }: DescribedTable): CapturedTable | undefined =>
    log.tables.get(changeTopic(options.name, table))
  const due = found.filter((one) => isRetried(oldOf(one)?.problem, depth))
  const errors = await checkAndPublish(session, { due, found, oldOf }, depth)
  const memberships = await membershipsOf(session)
  const listed = depth === 'definitions' ? undefined : await client.admin.listTopics({ signal })
  const topics = listed && new Map(listed.map((topic) => [topic.name, topic]))
  const tables = [...absent]
  for (const described of due) {
    const old = oldOf(described)
    const membershipId = memberships.get(described.table.id)
    try {
      if (errors.has(described)) throw errors.get(described)
      if (membershipId === undefined) throw unpublishedError(session, described.table)
      const now = described.table
      const isResumed = depth === 'start' || old?.problem !== undefined
      const known = isResumed ? old && withoutLostColumns(old, now) : old
      tables.push(await updated(session, log, { old: known, now, membershipId, topics }))
    } catch (error) {
      if (old === undefined) throw error
      tables.push({ ...old, problem: problemOf(error, 'checks') })
    }
  }
  return tables.filter((table) => !isDeepStrictEqual(table, log.tables.get(table.topic)))
}

function isRetried(problem: TableProblem | undefined, depth: Depth): boolean {
  return (
    problem === undefined || depth === 'start' || (depth === 'all' && problem.until !== 'restart')
  )
}

/** Returns the tables of the options, and the stored ones that are not among them. */
export async function describeListed(
  session: SourceSession,
  stored: ReadonlyMap<string, CapturedTable>,
  depth: Depth,
): Promise<{
  readonly found: readonly DescribedTable[]
  readonly absent: readonly CapturedTable[]
}> {
  const { options, database } = session
  const found = new Map<string, DescribedTable>()
  const problems = new Map<string, TableProblem>()
  for (const [name, described] of await describeEach(session)) {
    if (described instanceof Error) {
      const [{ parts } = { parts: [] }] = await database.query<{
        readonly parts: readonly string[]
      }>('SELECT parse_ident($1) AS parts', [name])
      const own = [...stored.values()].filter(
        (table) => table.name === parts.at(-1) && table.schema === (parts.at(-2) ?? table.schema),
      )
      if (own.length === 0) throw described
      for (const { topic } of own) problems.set(topic, problemOf(described, 'checks'))
      continue
    }
    const topic = changeTopic(options.name, described.table)
    const other = found.get(topic)?.table ?? described.table
    if (other.id !== described.table.id)
      throw connectorError(
        `${other.sqlName} and ${described.table.sqlName} would share the topic ${topic}. Capture them with separate sources`,
      )
    // A name can come to mean a table in another schema, which only a start adopts.
    if (depth === 'start' || stored.has(topic)) found.set(topic, described)
  }
  const absent = [...stored.values()]
    .filter(({ topic }) => !found.has(topic))
    .map((table) => ({ ...table, problem: problems.get(table.topic) ?? unlisted(session, table) }))
  return { found: [...found.values()], absent }
}

function unlisted({ options, advise }: SourceSession, table: CapturedTable): TableProblem {
  const message = `Source ${options.name} no longer captures ${table.sqlName}. Its topic ${table.topic} remains.`
  // @warning requested: A PostgreSQL source no longer captures a table that was removed from its options.
  if (table.problem?.until !== 'listed') advise(message)
  return { message, until: 'listed' }
}

async function describeEach({
  selection,
  options: { tables: names },
  database,
}: SourceSession): Promise<readonly (readonly [string, DescribedTable | Error])[]> {
  const errorOf = (error: unknown): Error => tableError(problemOf(error, 'checks'))
  const all = await selection.describe().catch(errorOf)
  const each: (readonly [string, DescribedTable | Error])[] = []
  for (const [at, name] of names.entries()) {
    const own = all instanceof Error ? await selection.describe([name]).catch(errorOf) : [all[at]]
    const missing = `the database ${database.name} has no table ${name}. Name it as in SQL, such as sales.orders or "Orders"`
    each.push([name, own instanceof Error ? own : (own[0] ?? connectorError(missing))])
  }
  return each
}

/** Returns the error of each table that cannot be published. */
async function checkAndPublish(
  session: SourceSession,
  {
    due,
    found,
    oldOf,
  }: {
    readonly due: readonly DescribedTable[]
    readonly found: readonly DescribedTable[]
    readonly oldOf: (described: DescribedTable) => CapturedTable | undefined
  },
  depth: Depth,
): Promise<ReadonlyMap<DescribedTable, unknown>> {
  const isEntering = (one: DescribedTable): boolean =>
    depth === 'start' || oldOf(one)?.problem !== undefined || oldOf(one)?.id !== one.table.id
  const suspects = due.filter(
    (one) => isEntering(one) || !isDeepStrictEqual(oldOf(one)?.attachments, one.table.attachments),
  )
  const errors = await errorsOf(session, suspects, checkTables)
  // A table that has lost its key fails the application's updates, so it must not wait for the next poll.
  const hasChangedKey = (one: DescribedTable): boolean =>
    hasOtherKey(oldOf(one) ?? one.table, one.table)
  const exposed = depth === 'definitions' ? due.filter(hasChangedKey) : found
  const others = exposed.filter((one) => !suspects.includes(one))
  if (depth !== 'definitions' || others.length > 0)
    for (const [one, error] of await errorsOf(session, others, protectTables))
      errors.set(one, error)
  for (const [one, error] of errors) if (oldOf(one) === undefined) throw error
  const valid = due.filter((one) => !errors.has(one))
  if (depth !== 'start' && !valid.some(isEntering)) return errors
  try {
    await publish(session, valid)
  } catch (error) {
    const memberships = await membershipsOf(session)
    const missing = valid.filter(({ table }) => !memberships.has(table.id))
    if (missing.length === 0) throw error
    for (const one of missing) errors.set(one, error)
  }
  return errors
}

/** Checks all tables at once, and one by one only to find those that fail. */
async function errorsOf(
  session: SourceSession,
  tables: readonly DescribedTable[],
  check: typeof checkTables,
): Promise<Map<DescribedTable, unknown>> {
  const errors = new Map<DescribedTable, unknown>()
  try {
    await check(session, tables)
  } catch (first) {
    problemOf(first, 'checks')
    for (const one of tables)
      await checkTables(session, [one]).catch((error: unknown) => {
        errors.set(one, errors.size === 0 ? first : error)
      })
    if (errors.size === 0) throw first
  }
  return errors
}

function unpublishedError({ slot }: SourceSession, { sqlName }: Table): Error {
  const message = `the publication ${slot} was changed or dropped, so changes of ${sqlName} are missing. To publish it again and take a snapshot of it, restart the source`
  return tableError({ message, until: 'restart' })
}

interface Comparison {
  readonly old: CapturedTable | undefined
  readonly now: Table
  /** Identifies the table's entry in the publication. */
  readonly membershipId: number
  readonly topics: ListedTopics | undefined
}

async function updated(
  session: SourceSession,
  log: SourceLog,
  comparison: Comparison,
): Promise<CapturedTable> {
  const { old, now, membershipId, topics } = comparison
  if (old === undefined || !(await hasSameTopic(session, old, topics)))
    return withNewTopic(session, comparison)
  const offsets = { ends: await log.endsOf(old), verified: log.verifiedEndsOf(old) }
  const evolution = hasOtherKey(old, now) ? undefined : evolve(old, now, offsets)
  if (evolution === undefined || old.problem?.until === 'new-topic')
    return withNewTopic(session, comparison)
  if (now.key.length === 0 && evolution.isRewritten)
    return session.context.format === 'row'
      ? withNewTopic(session, comparison)
      : withRefill({ ...evolution.table, membershipId })
  if (await needsRefill(session, old, now)) return withRefill({ ...evolution.table, membershipId })
  const hasGap =
    old.problem !== undefined || old.membershipId !== membershipId || log.position === undefined
  return hasGap ? withSnapshot({ ...evolution.table, membershipId }) : evolution.table
}

/** A rewritten partition without a key cannot be compared with records that have expired, but a truncation supersedes them. */
async function needsRefill(
  { client, context, signal }: SourceSession,
  old: CapturedTable,
  now: Table,
): Promise<boolean> {
  if (now.key.length > 0 || context.format === 'row') return false
  const starts = possiblyUnloggedIds(old, now).flatMap((id) =>
    old.leafSpans === undefined ? old.startOffsets : (old.leafSpans[id]?.from ?? []),
  )
  if (starts.length === 0) return false
  const [earliest = 0] = await new TopicReader(client, old.topic, signal).offsets('earliest')
  return starts.some((start) => start < earliest)
}

async function hasSameTopic(
  session: SourceSession,
  { topic, topicId, partitionCount }: CapturedTable,
  topics: ListedTopics | undefined,
): Promise<boolean> {
  const { client, options, signal } = session
  const listed = topics?.get(topic)
  // @warning advice: A PostgreSQL source does not use added partitions, so that each key stays in order.
  if (listed?.id === topicId && listed.partitionCount > partitionCount)
    session.advise(
      `Source ${options.name} writes only to the first ${partitionCount} partitions of ${topic}, to keep each key in order. To use all, recreate the topic while the source is stopped.`,
    )
  if (topics === undefined || listed?.id === topicId) return true
  try {
    // One broker's list may lag behind the creation of a topic.
    return (await client.admin.describeTopic(topic, { signal })).id === topicId
  } catch (error) {
    if (error instanceof SluiceError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return false
    throw error
  }
}

/** For a table that needs a topic without records, or has lost its topic. */
async function withNewTopic(
  { client, options, signal }: SourceSession,
  { old, now, membershipId, topics }: Comparison,
): Promise<CapturedTable> {
  const { partitions } = options
  const topic = changeTopic(options.name, now)
  if (topics?.has(topic) === false)
    await client.admin.createTopic(topic, {
      // The fields of a key have the order of the table's key, as in Debezium.
      config: { ...changeTopicConfigs(now.key.length > 0), [jsonKeyOrderKey]: 'unsorted' },
      ifNotExists: true,
      ...(partitions !== undefined && { partitions }),
    })
  const {
    id: topicId,
    partitions: all,
    config,
  } = await client.admin.describeTopic(topic, { signal })
  const reader = new TopicReader(client, topic, signal)
  const isSameTopic = old?.topicId === topicId
  const hasExpired = isSameTopic && (await reader.offsets('earliest')).some((offset) => offset > 0)
  const isUnsuitable =
    now.key.length === 0 && config['cleanup.policy']?.includes('compact') === true
  const base = { topic, topicId, membershipId, generation: old?.generation ?? 0, startOffsets: [] }
  if (!hasExpired && !isUnsuitable && !(await reader.hasRecords())) {
    const tasks = [{ scope: null, leafIds: now.leafIds, sweeps: false }]
    const fresh = { ...now, ...base, partitionCount: all.length, retiredLeafIds: [], tasks }
    // A sink follows a rename only if the column has its former name.
    const { columns } = old === undefined ? now : evolve(old, now, { ends: [], verified: [] }).table
    return evolveFresh({ ...fresh, columns }, now)
  }
  const hasSameKey = old !== undefined && !hasOtherKey(old, now)
  // The source may have written to a recreated topic before it noticed.
  if (hasSameKey && !isSameTopic && now.key.length > 0 && old.partitionCount <= all.length)
    return withSnapshot({
      ...evolve(old, now, { ends: [], verified: [] }).table,
      ...base,
      tasks: [],
    })
  if (isSameTopic && old.problem?.until === 'new-topic') throw tableError(old.problem)
  throw needsNewTopic({ topic }, reasonOf(now, topic, isSameTopic ? hasSameKey : undefined))
}

/** Gives a new table the form that a later comparison returns for it. */
function evolveFresh(table: CapturedTable, now: Table): CapturedTable {
  return evolve(table, now, { ends: [], verified: [] }).table
}

function reasonOf({ sqlName }: Table, topic: string, hasSameKey: boolean | undefined): string {
  if (hasSameKey === undefined)
    return `the topic ${topic} has records that a snapshot of ${sqlName} cannot replace, because they have no key, another key or another writer, or it is compacted and the table has no key`
  return hasSameKey
    ? `DDL has changed rows of ${sqlName}, which has no primary key, so those in ${topic} cannot be replaced`
    : `the primary key of ${sqlName} has changed`
}
