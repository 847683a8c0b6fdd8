/**
 * One session of a sink that copies by transaction. It stages the records up to the source's newest consistent point,
 * and applies their net effect in one transaction. Each commit is therefore a state that the source had.
 */
import { present } from '../../../../base/assert.ts'
import { connectorTopic } from '../../../../cluster/ownership/core/names.ts'
import { currentName } from '../../core/tables.ts'
import {
  type ConsistentPoint,
  type PointTable,
  type TableLayout,
} from '../../core/consistent-point.ts'
import { isDueForRefresh, mayMissTombstone } from '../../core/tombstone-guard.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { Catalog } from '../catalog.ts'
import { clock, isTransient, pollIntervalMs, type Session } from '../connector.ts'
import { connectorError, sqlStateOf, insufficientPrivilege } from '../errors.ts'
import { type ConnectorOptions, type PostgresCopyOptions } from '../options.ts'
import { PointReader } from '../state-topic.ts'
import { type Feed, OffsetTable } from './offset-table.ts'
import { Stage } from './stage.ts'
import { createTable, TableCopy } from './table-copy.ts'
import { checkedTraitsOf, rejectTriggers } from './table-traits.ts'
import { type ColumnRules } from './target-columns.ts'
import { TopicCopy } from './topic-copy.ts'
import {
  lastRecordEnds,
  observeRetention,
  type ReadResult,
  readToPoint,
  withLostRecordsAdvice,
} from './topic-ranges.ts'
import { TopicReader } from '../topic-reader.ts'
import { quoteName } from '../../core/sink-statements.ts'
import { type Database } from '../database.ts'
import { slotNameOf } from '../source/slot.ts'

const pointIntervalMs = 100

export interface CopyScope {
  readonly source: string
  readonly createsTables: boolean
  readonly rules: Omit<ColumnRules, 'isShared'>
  /** Set for a sink of one topic. Its table may have rows of other writers, so it is never emptied. */
  readonly only?: {
    readonly feed: Feed
    readonly schema: string
    readonly key: readonly string[]
    readonly hasForeignKeys: boolean
  }
}

/** As PostgreSQL's own subscriber does, it turns off triggers, rules and foreign keys until the transaction ends. */
const replicaRoleSql = 'SET LOCAL session_replication_role = replica'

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

export async function runSourceCopy(session: Session<PostgresCopyOptions>): Promise<void> {
  const { source, createTable: createsTables = false } = session.options
  const rules = { ddl: 'all', ignoresUnknownFields: false } as const
  return runCopy(session, { source, createsTables, rules })
}

export async function runCopy(session: Session<ConnectorOptions>, scope: CopyScope): Promise<void> {
  const { client, database, options, status, signal } = session
  const { source, only } = scope
  const state = connectorTopic(source, 'source')
  if ((await client.admin.listTopics({ signal })).every(({ name }) => name !== state))
    throw connectorError(
      `there is no source ${source}, or this user may not read ${state}. To see all: sluice connector list`,
    )
  if (only === undefined) await checkNotSource(database, source)
  await checkDatabase(database, only?.hasForeignKeys ?? true)
  const [found] = await database.query<{ readonly schema: string }>(
    `SELECT quote_ident(coalesce(current_schema(), 'public')) AS schema`,
  )
  const schema = only?.schema ?? present(found, 'a schema').schema
  const sink = new CopySink(session, scope, await OffsetTable.open(database, options.name, schema))
  const points = new PointReader(client, source, signal)
  await sink.select(await points.latest())
  await status.register()
  await status.enter('running')
  await sink.run(points)
}

class CopySink {
  readonly #session: Session<ConnectorOptions>
  readonly #scope: CopyScope
  readonly #offsets: OffsetTable
  readonly #stage: Stage
  readonly #catalog: Catalog
  /** By topic. */
  readonly #copies = new Map<string, TopicCopy>()
  /** The problem of a source's table, as last reported. */
  #wait: string | undefined
  #stagedCount = 0
  #committedCount = 0

  constructor(session: Session<ConnectorOptions>, scope: CopyScope, offsets: OffsetTable) {
    this.#session = session
    this.#scope = scope
    this.#offsets = offsets
    this.#stage = new Stage(session.database)
    this.#catalog = new Catalog(session.database)
  }

  async run(points: PointReader): Promise<void> {
    const { client, signal } = this.#session
    const measured = new PointReader(client, this.#scope.source, signal)
    this.#session.poll(async () => {
      this.#measure(await measured.latest())
    })
    let last: ConsistentPoint | undefined
    let checkedAtMs = clock.nowMs()
    for (let isDone = true; ;) {
      await sleep(clock, pointIntervalMs, signal)
      signal.throwIfAborted()
      const point = await points.latest()
      const isCheckDue = clock.nowMs() - checkedAtMs >= pollIntervalMs
      if (isCheckDue) {
        checkedAtMs = clock.nowMs()
        await this.#offsets.verify()
      }
      if (point === undefined || (point === last && isDone && !isCheckDue)) continue
      last = point
      isDone = await this.#advance(point)
    }
  }

  /** Checks and opens the tables that the sink has not seen yet. */
  async select(point: ConsistentPoint | undefined): Promise<void> {
    if (point === undefined) return
    const { client, database, options } = this.#session
    const { source, only, createsTables } = this.#scope
    const layouts = this.#layoutsOf(point)
    const topics = new Set(layouts.map(({ topic }) => topic))
    for (const [topic, { feed }] of this.#copies) {
      if (topics.has(topic)) continue
      // @warning requested: A PostgreSQL sink no longer copies a table that was removed from its source.
      const reason = `Source ${source} no longer captures ${feed.target}. Its copy keeps the rows that it has.`
      client.log('warn', 'connector-advice', { name: options.name, reason })
      this.#copies.delete(topic)
      this.#offsets.release(feed)
      this.#stage.discard(topic)
    }
    const added = layouts.filter(({ topic }) => !this.#copies.has(topic))
    if (only !== undefined) {
      for (const layout of added) await this.#open(only.feed, layout)
      return
    }
    if (added.length === 0) return
    const targets = await checkedTargetsOf(database, added, createsTables)
    await checkedTraitsOf(
      database,
      targets.map(({ sqlName }) => sqlName),
    )
    const filled: string[] = []
    const empty: TopicCopy[] = []
    for (const [at, layout] of added.entries()) {
      const { topic, topicId } = layout
      const { sqlName: target, exists } = present(targets[at], 'a target')
      const copy = await this.#open(
        { connector: `${options.name}/${topic}`, target, topic, topicId },
        layout,
      )
      if (!copy.isNew || !exists) continue
      if ((await database.query(`SELECT FROM ${target} LIMIT 1`)).length > 0) filled.push(target)
      else empty.push(copy)
    }
    if (filled.length > 0)
      throw connectorError(
        `sink ${options.name} has not written the rows of ${filled.slice(0, 10).join(', ')}. If those of the source are to replace them, run: BEGIN; ${replicaRoleSql}; ${filled.map((name) => `DELETE FROM ${name};`).join(' ')} COMMIT;`,
      )
    // The first snapshot can take hours, and the DDL of that time must be followed too.
    await this.#offsets.transact(async () =>
      Promise.resolve(empty.flatMap(({ updates }) => updates)),
    )
    for (const copy of empty) copy.markStored()
  }

  #layoutsOf({ tables }: ConsistentPoint): readonly PointTable[] {
    const { source, only } = this.#scope
    if (only === undefined) return tables
    const { topic, target } = only.feed
    const layout = tables.find((table) => table.topic === topic)
    if (layout === undefined)
      throw connectorError(
        `source ${source} does not write ${topic}, and the constraints of ${target} need its transactions. Add the table to the source`,
      )
    return [layout]
  }

  async #open(feed: Feed, layout: PointTable): Promise<TopicCopy> {
    const { client, signal } = this.#session
    const { only } = this.#scope
    const rows = await this.#offsets.claim(feed, only === undefined ? 'any' : 'same')
    if (only !== undefined && !isKeyOf(layout, only.key))
      throw connectorError(
        `${feed.target} has constraints that need the transactions of its source, and so needs the source's key (${layout.key.join(', ')}). Change the key, or drop its foreign keys and other unique indexes`,
      )
    const starts =
      only === undefined
        ? layout.startOffsets
        : await new TopicReader(client, feed.topic, signal).offsets('earliest')
    const copy = new TopicCopy(
      feed,
      layout,
      { rows, starts },
      await observeRetention(this.#session, feed.topic),
    )
    this.#copies.set(feed.topic, copy)
    return copy
  }

  /** Returns false if the same point is worth another attempt. */
  async #advance(point: ConsistentPoint): Promise<boolean> {
    const { status } = this.#session
    await this.select(point)
    const layouts = this.#layoutsOf(point)
    const failed = layouts.find(({ problem }) => problem !== null)
    const wait = failed && `the copy waits for ${failed.sqlName}: ${failed.problem ?? ''}`
    if (wait !== this.#wait) await status.enter(wait === undefined ? 'running' : 'retrying', wait)
    this.#wait = wait
    if (layouts.some(({ pending }) => pending)) return true
    for (const layout of layouts)
      await this.#aim(present(this.#copies.get(layout.topic), 'a copy'), layout)
    const copies = [...this.#copies.values()]
    if (!copies.every(({ canReachPoint }) => canReachPoint)) return true
    const nowMs = Date.now()
    await this.#read(
      copies.filter((copy) => !copy.isAtPoint || isDueForRefresh(copy.completeness, nowMs)),
    )
    if (!copies.every(({ isAtPoint }) => isAtPoint)) return false
    await this.#commit(point, copies)
    return true
  }

  async #aim(copy: TopicCopy, layout: PointTable): Promise<void> {
    copy.layout = layout
    if (copy.isNew && !this.#stage.has(layout.topic))
      copy.completeness = { ...copy.completeness, atMs: Date.now() }
    if (this.#scope.only === undefined && copy.isSuperseded) await this.#refill(copy)
    if (layout.topicId !== copy.feed.topicId) throw this.#offsets.recreatedError(copy.feed)
    if (copy.canReachPoint) return
    // A restored cluster never writes a point that reaches the offsets.
    const { client, signal } = this.#session
    const ends = await new TopicReader(client, layout.topic, signal).offsets(
      'latest',
      'uncommitted',
    )
    if (copy.positions.every((position, at) => position <= (ends[at] ?? 0))) return
    if (this.#scope.only !== undefined) throw this.#offsets.recreatedError(copy.feed)
    await this.#refill(copy)
  }

  async #refill(copy: TopicCopy): Promise<void> {
    this.#stage.discard(copy.feed.topic)
    copy.refill(await observeRetention(this.#session, copy.feed.topic))
  }

  async #read(copies: readonly TopicCopy[]): Promise<void> {
    if (copies.length === 0) return
    const session = this.#session
    const results = await readToPoint(session, copies, async (topic, records) => {
      this.#stagedCount += records.length
      await this.#stage.add(topic, records)
    }).catch(async (error: unknown) => {
      throw await withLostRecordsAdvice(session, error, copies, (feed, lost) =>
        this.#scope.only === undefined
          ? `To continue, run: sluice connector resnapshot ${this.#scope.source}`
          : `To continue with the oldest that remain, run: ${this.#offsets.resetSql(feed, lost)}`,
      )
    })
    for (const result of results) await this.#accept(result)
  }

  async #accept({ copy, positions, removedFrom, completeAtMs }: ReadResult): Promise<void> {
    const { feed, completeness, isRefill, isNew } = copy
    const { retentionMs } =
      removedFrom !== undefined || isDueForRefresh(completeness, Date.now())
        ? await observeRetention(this.#session, feed.topic)
        : completeness
    copy.positions = positions
    copy.completeness = {
      ...completeness,
      retentionMs: Math.min(retentionMs, completeness.retentionMs),
    }
    if (removedFrom !== undefined) {
      if (mayMissTombstone(copy.completeness, Date.now(), isRefill || isNew)) {
        if (this.#scope.only === undefined && !isRefill) return this.#refill(copy)
        throw this.#offsets.missedDeletesError(feed, removedFrom, copy.completeness)
      }
      // The record that has replaced a compacted one may lie beyond the point.
      copy.required = await lastRecordEnds(this.#session, feed.topic, positions)
    }
    if (completeAtMs > completeness.atMs) copy.completeness = { atMs: completeAtMs, retentionMs }
  }

  async #commit(point: ConsistentPoint, copies: readonly TopicCopy[]): Promise<void> {
    const changed = copies.filter(({ updates }) => updates.length > 0)
    if (changed.length === 0) return
    try {
      await this.#offsets.transact(async () => {
        await this.#session.database.withLongStatements(async () => this.#apply(point, changed))
        return changed.flatMap(({ updates }) => updates)
      })
    } catch (error) {
      if (!isTransient(error)) await this.#offsets.verify()
      throw error
    }
    for (const copy of changed) copy.markStored()
    this.#session.status.wrote(this.#stagedCount)
    this.#committedCount += this.#stagedCount
    this.#stagedCount = 0
    await this.#stage.clear()
  }

  async #apply({ format }: ConsistentPoint, copies: readonly TopicCopy[]): Promise<void> {
    const { database } = this.#session
    const { source, only, createsTables } = this.#scope
    const changes = copies
      .map(({ change }) => change)
      .filter(
        ({ layout, isAltered, isRefill }) => isAltered || isRefill || this.#stage.has(layout.topic),
      )
    if (changes.length === 0) return
    for (const copy of copies) {
      if (copy.isRefill) await this.#offsets.reset(copy.feed)
      const sql = 'SELECT WHERE to_regclass($1) IS NULL'
      if (createsTables && copy.isNew && (await database.query(sql, [copy.feed.target])).length > 0)
        await createTable(database, copy.change)
    }
    const names = changes.map(({ sqlName }) => sqlName)
    const described = await this.#catalog.describe(names)
    const isShared = only !== undefined && (await this.#offsets.isShared(only.feed))
    const rules = { ...this.#scope.rules, isShared }
    const context = { database, catalog: this.#catalog, stage: this.#stage, format, rules }
    const tables = changes.map((change, at) => {
      const table = described[at]
      if (table === undefined)
        throw new SluiceError('DATABASE_UNAVAILABLE', `the table ${change.sqlName} was dropped`)
      return { sqlName: change.sqlName, copy: new TableCopy(context, change, table) }
    })
    let traits = await checkedTraitsOf(database, names)
    if (only !== undefined) for (const one of traits) rejectTriggers(one, source)
    if (only === undefined || traits.some(({ hasForeignKeys }) => hasForeignKeys))
      await database.query(replicaRoleSql).catch((error: unknown) => {
        // The next session names the privilege.
        throw isTransient(error) ? error : new SluiceError('DATABASE_UNAVAILABLE', String(error))
      })
    for (const { sqlName, copy } of tables) await naming(sqlName, copy.alter())
    if (changes.some(({ isAltered }) => isAltered)) traits = await checkedTraitsOf(database, names)
    const traitsByName = new Map(traits.map((one) => [one.sqlName, one]))
    for (const { sqlName, copy } of tables)
      await naming(sqlName, copy.write(present(traitsByName.get(sqlName), 'the traits of a table')))
  }

  /** A sink that waits for a consistent point is behind, even if the topics have no new record. */
  #measure(point: ConsistentPoint | undefined): void {
    const layouts = point === undefined ? undefined : this.#layoutsOf(point)
    const lag = (layouts ?? []).reduce(
      (sum, { topic, endOffsets, pending }) =>
        sum + Math.max(Number(pending), this.#copies.get(topic)?.lagBehind(endOffsets) ?? 1),
      layouts === undefined ? 1 : 0,
    )
    this.#session.status.measured(this.#committedCount, this.#committedCount + lag)
  }
}

/** The target may not have followed a rename yet. */
function isKeyOf({ columns, key, keyFields }: PointTable, names: readonly string[]): boolean {
  return (
    names.length === key.length &&
    names.every(
      (name) => key.includes(currentName(columns, name) ?? name) || keyFields.includes(name),
    )
  )
}

/** PostgreSQL's error for an invalid value does not name the table. */
async function naming(sqlName: string, work: Promise<void>): Promise<void> {
  try {
    await work
  } catch (error) {
    if (sqlStateOf(error) === '' || isTransient(error) || !(error instanceof Error)) throw error
    throw connectorError(
      `${sqlName} cannot follow its source. Give it the source's definition, and start the sink again. ${error.message}`,
      error.cause,
    )
  }
}

/** Checks what the sink needs from its database, before it reads a record. */
async function checkDatabase(database: Database, needsReplicaRole: boolean): Promise<void> {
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
async function checkNotSource(database: Database, source: string): Promise<void> {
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

/** Returns the table that has the name of each source table. The sink must own it, to follow the source's DDL. */
async function checkedTargetsOf(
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
