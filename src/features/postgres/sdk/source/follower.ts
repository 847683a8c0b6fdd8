/**
 * Follows the replication slot from the stored position. It is the only writer of a session: between batches of changes
 * it also compares the catalog, commits the steps of snapshots, and writes consistent points.
 */
import { isDeepStrictEqual } from 'node:util'
import { present, unreachable } from '../../../../base/assert.ts'
import { ChangeBatcher, type Position } from '../../core/change-batcher.ts'
import { ChangeEncoder, type ChangeRecord } from '../../core/change-records.ts'
import { type Relation, type RowChange, formatLsn } from '../../core/pgoutput.ts'
import {
  isAwaitingSnapshot,
  withoutSpans,
  withPartitionSnapshot,
  withRefill,
  withSnapshot,
} from '../../core/snapshot-tasks.ts'
import { type CapturedTable, keyFieldsOf } from '../../core/tables.ts'
import { type Visibility } from '../../core/visibility.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'
import { clock, pollIntervalMs } from '../connector.ts'
import { connectorError } from '../errors.ts'
import { TopicReader } from '../topic-reader.ts'
import { compareTables, type Depth } from './tables/captured-tables.ts'
import { type MessageReader, type MissedChange } from './change-selector.ts'
import { type ChangeStream } from './change-stream.ts'
import { Relations } from './relations.ts'
import { Snapshots, waitLimitMsOf } from './snapshot.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'
import {
  keylessError,
  needsNewTopic,
  isOversized,
  oversizedError,
  oversizedTableOf,
  problemOf,
  tableError,
} from './tables/table-problems.ts'
import { ToastValues } from './toast-values.ts'
import { deletionsOf } from './topic-rows.ts'
import { readVisibility, WalProgress } from './wal-progress.ts'
import { type TableLayout, type TableProgress } from '../../core/consistent-point.ts'
import { mapBounded } from '../../../../runtime/semaphore.ts'

/** How often the position is stored while there are no records. */
const storeIntervalMs = 1000
/** Each confirmation requests a keepalive, so a longer silence means that the connection is dead. */
const silenceMsMax = 120_000
const pointIntervalMsMin = 200
/** Comparing the catalog for a point takes at most this share of the time, unless that makes it rarer than each poll. */
const comparisonShare = 0.05
const maintenanceIntervalMs = 50

const concurrencyMax = 16

export class Follower implements AsyncDisposable {
  readonly #session: SourceSession
  readonly #log: SourceLog
  readonly #batcher: ChangeBatcher
  readonly #progress: WalProgress
  readonly #relations: Relations
  readonly #snapshots: Snapshots
  readonly #toast: ToastValues
  /** What the last comparison of the catalog has seen. */
  #isCompared: Visibility = () => false
  #isPointDue = true
  #storedAtMs = 0
  #maintainAtMs = 0
  #pointAtMs = 0
  #pollAtMs = 0

  constructor(session: SourceSession, log: SourceLog) {
    this.#session = session
    this.#log = log
    this.#batcher = new ChangeBatcher(present(log.position, 'the position'))
    this.#progress = new WalProgress(session)
    this.#relations = new Relations(session, log)
    this.#snapshots = new Snapshots(session, log, this.#progress)
    this.#toast = new ToastValues(session, this.#progress)
  }

  /** It ends only with an error. */
  async run(stream: ChangeStream): Promise<never> {
    // Nothing is known about the DDL that came and went while no source ran.
    await this.#progress.hold()
    for (let heardAtMs = clock.nowMs(); ;) {
      const signal = this.#batcher.isIdle
        ? this.#snapshots.wakeSignal(this.#batcher.position)
        : undefined
      const timeout = { clock, ms: this.#isPointDue ? maintenanceIntervalMs : storeIntervalMs / 2 }
      const reader = await stream.take({ timeout, ...(signal && { signal }) })
      if (reader !== undefined) heardAtMs = clock.nowMs()
      else if (stream.hasEnded || clock.nowMs() - heardAtMs > silenceMsMax)
        throw new SluiceError('DATABASE_UNAVAILABLE', 'PostgreSQL has stopped sending changes')
      if (reader !== undefined) await this.#read(reader)
      await this.#flush()
      await this.#maintain()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#toast[Symbol.dispose]()
    await this.#snapshots[Symbol.asyncDispose]()
  }

  async #read(reader: MessageReader): Promise<void> {
    const batcher = this.#batcher
    // Under constant load, what has arrived rarely ends between two transactions.
    let isMaintenanceDue = !batcher.isIdle && clock.nowMs() >= this.#maintainAtMs
    while (reader.next()) {
      const message = reader.message()
      switch (message.type) {
        case 'begin':
          batcher.begin(message)
          this.#progress.streamed(message.transactionId)
          break
        case 'insert':
        case 'update':
        case 'delete':
          if (!batcher.skipIfWritten())
            batcher.add(this.#recordsOf(message) ?? (await this.#recordsAfterChecks(message)))
          if (batcher.isFull) await this.#flush()
          break
        case 'missed':
          await this.#miss(message)
          break
        case 'commit':
          batcher.commit(message.endLsn)
          if (isMaintenanceDue) await this.#flush().then(async () => this.#maintain())
          isMaintenanceDue = false
          break
        case 'keepalive':
          batcher.keepalive(message.endLsn)
          break
        case 'relation':
          await this.#define(message)
          break
        case 'type':
          await this.#session.catalog.defineType(message)
          break
        case 'truncate':
          if (!batcher.skipIfWritten()) batcher.add(await this.#truncate(message.relationIds))
          break
        case 'ignored':
          break
        default:
          unreachable(message)
      }
    }
  }

  async #flush(isForced = false): Promise<void> {
    const { records: taken, position } = this.#batcher.take()
    const stored = present(this.#log.position, 'the position')
    const isDue = position.lsn > stored.lsn && clock.nowMs() - this.#storedAtMs >= storeIntervalMs
    if (taken.length === 0 && !isDue && !isForced) return
    const { tables } = this.#log
    // A table may have stopped, or lost its topic, since these were encoded.
    const wanted = taken.filter(({ table: { topic, topicId } }) => {
      const table = tables.get(topic)
      return table?.topicId === topicId && table.problem === undefined
    })
    const splitId = position.changeCount > 0 ? this.#batcher.openTransactionId : undefined
    const { records, staleTopics } = await this.#toast.complete(
      this.#snapshots.changed(wanted),
      tables,
      splitId,
    )
    await this.#update(
      staleTopics.map((topic) => withSnapshot(present(tables.get(topic), 'a table'))),
    )
    await this.#commit(position, records)
    this.#storedAtMs = clock.nowMs()
    this.#isPointDue ||= records.length > 0
    this.#session.status.wrote(records.length)
  }

  /** A row that is too large stops only its table. */
  async #commit(position: Position, records: readonly ChangeRecord[]): Promise<void> {
    try {
      await this.#log.commit({ position }, records)
    } catch (error) {
      if (!isOversized(error)) throw error
      const table = oversizedTableOf(error, records)
      if (table === undefined) throw error
      await this.#stop(table, oversizedError(table, error))
      await this.#commit(
        position,
        records.filter((record) => record.table.topic !== table.topic),
      )
    }
  }

  /** All complete transactions must be flushed. */
  async #maintain(): Promise<void> {
    const { isIdle, position } = this.#batcher
    const nowMs = clock.nowMs()
    const isPollDue = nowMs >= this.#pollAtMs
    if (isIdle && (nowMs >= this.#maintainAtMs || this.#snapshots.isReady(position))) {
      if (await this.#snapshots.advance(position)) {
        // What a relation could skip before a task started, it cannot skip now.
        this.#relations.forget()
        this.#isPointDue = true
      }
      this.#maintainAtMs = clock.nowMs() + maintenanceIntervalMs
      await this.#report()
    }
    if (!isPollDue && !(isIdle && this.#isPointDue && nowMs >= this.#pointAtMs)) return
    const startedAtMs = clock.nowMs()
    const isSeen = await this.#compare(isPollDue ? 'all' : 'definitions')
    const pauseMs = Math.min(pollIntervalMs, (clock.nowMs() - startedAtMs) / comparisonShare)
    if (isIdle && isSeen) this.#isPointDue = await writePoint(this.#log, this.#progress, position)
    if (isIdle) this.#pointAtMs = clock.nowMs() + Math.max(pointIntervalMsMin, pauseMs)
    if (!isPollDue) return
    this.#pollAtMs = clock.nowMs() + pollIntervalMs
    await this.#log.closeQuietSpans()
    // Only a write shows an idle source that `resnapshot` has fenced it.
    if (clock.nowMs() - this.#storedAtMs > 2 * pollIntervalMs) await this.#flush(true)
  }

  /** Throws if no table is left to capture. */
  async #report(): Promise<void> {
    const { status } = this.#session
    const tables = [...this.#log.tables.values()].filter(
      ({ problem }) => problem?.until !== 'listed',
    )
    const active = tables.filter(({ problem }) => problem === undefined)
    if (active.length === 0) throw connectorError(tables[0]?.problem?.message ?? '')
    const waitOf = (table: CapturedTable): string | undefined =>
      table.tasks.length === 0
        ? undefined
        : this.#snapshots.waitOf(table, waitLimitMsOf(this.#session))
    const failures = tables.flatMap((table) => {
      const error = table.problem?.message ?? waitOf(table)
      return error === undefined ? [] : { table: table.sqlName, error }
    })
    await status.enter(active.some(({ tasks }) => tasks.length > 0) ? 'snapshot' : 'running')
    await status.tablesFailed(failures)
  }

  /** Returns whether it has seen every streamed transaction, and so all DDL before the position. */
  async #compare(depth: Depth): Promise<boolean> {
    this.#isCompared = await readVisibility(this.#session.database)
    await this.#update(await compareTables(this.#session, this.#log, depth))
    return this.#progress.isSeenBy(this.#isCompared)
  }

  async #update(tables: readonly CapturedTable[]): Promise<void> {
    if (tables.length === 0) return
    // A new file alone, as after each `TRUNCATE`, changes nothing for a reader. A planned task of a partitioned table
    // must still wait for it, because the stream's earlier changes may precede unlogged ones.
    const essenceOf = (table: CapturedTable | undefined): unknown =>
      table === undefined || (table.tasks.length > 0 && !table.leafIds.includes(table.id))
        ? table
        : { ...table, fileIds: [], createdInPlaceIds: [] }
    const altered = tables.filter(
      (table) => !isDeepStrictEqual(essenceOf(table), essenceOf(this.#log.tables.get(table.topic))),
    )
    for (const { topic } of tables) await this.#snapshots.reset(topic)
    await this.#progress.hold(altered.map(({ topic }) => topic))
    await this.#log.commit({ tables })
    this.#relations.forget()
    this.#isPointDue = true
  }

  async #stop(table: CapturedTable, error: unknown): Promise<void> {
    const current = present(this.#log.tables.get(table.topic), 'a table')
    await this.#update([{ ...current, problem: problemOf(error, 'restart') }])
  }

  async #miss({ relationId, error }: MissedChange): Promise<void> {
    if (this.#batcher.skipIfWritten()) return
    const table = this.#relations.tableOf(relationId)
    // A snapshot that has not started shows the result of the change, or meets the same error.
    if (table !== undefined && !isAwaitingSnapshot(table))
      await (error === undefined ? this.#update([withSnapshot(table)]) : this.#stop(table, error))
    this.#batcher.add([])
  }

  /** A definition is stored before the first record that has it. */
  async #define(relation: Relation): Promise<void> {
    const mayBeNew = await this.#relations.define(relation)
    if (!mayBeNew || this.#isCompared(this.#batcher.transaction.transactionId)) return
    await this.#progress.awaitVisibility()
    await this.#compare('definitions')
    // It may be a partition that came and went, so that the topic lacks rows that the table had for a time.
    if (this.#relations.tableOf(relation.relationId) === undefined) await this.#progress.hold()
  }

  /** Undefined if the change needs `#recordsAfterChecks`. */
  #recordsOf(change: RowChange): readonly ChangeRecord[] | undefined {
    const encoder = this.#relations.encoderOf(change.relationId)
    if (encoder === null || encoder === undefined) return encoder === null ? [] : undefined
    const { transaction } = this.#batcher
    const table = present(this.#log.tables.get(encoder.table.topic), 'a table')
    if (!this.#snapshots.accepts(table, change.relationId, transaction.transactionId)) return []
    if (this.#hasUnknownLabel(table, change)) return undefined
    const isExpressible =
      change.type === 'insert' || table.key.length > 0 || this.#session.context.format !== 'row'
    return isExpressible ? encoder.change(change, transaction) : undefined
  }

  async #recordsAfterChecks(change: RowChange): Promise<readonly ChangeRecord[]> {
    const { relationId, type } = change
    if (this.#relations.encoderOf(relationId) === undefined) await this.#resolve(relationId)
    await this.#checkLabels(change)
    const records = this.#recordsOf(change)
    const table = this.#relations.tableOf(relationId)
    if (records === undefined && table !== undefined)
      await this.#stop(table, keylessError(table, `the ${type.toUpperCase()}`))
    return records ?? []
  }

  #hasUnknownLabel(table: CapturedTable, change: RowChange): boolean {
    return this.#relations.hasUnknownLabel(change) && !isAwaitingSnapshot(table)
  }

  /** An unknown enum label was either added since the last comparison, or has been renamed since the change. */
  async #checkLabels(change: RowChange): Promise<void> {
    const { relationId } = change
    const { transactionId } = this.#batcher.transaction
    const affectedTable = (): CapturedTable | undefined => {
      const table = this.#relations.tableOf(relationId)
      return table !== undefined &&
        this.#snapshots.accepts(table, relationId, transactionId) &&
        this.#hasUnknownLabel(table, change)
        ? table
        : undefined
    }
    if (affectedTable() !== undefined && !this.#isCompared(transactionId)) {
      await this.#progress.awaitVisibility()
      await this.#compare('definitions')
      await this.#resolve(relationId)
    }
    const table = affectedTable()
    if (table === undefined) return
    await this.#rewrite(table)
    await this.#relations.resolve(relationId)
  }

  async #resolve(relationId: number): Promise<void> {
    const { table, encoder, isFaithful } = (await this.#relations.resolve(relationId)) ?? {}
    if (table === undefined || isFaithful === true || isAwaitingSnapshot(table)) return
    if (encoder === undefined) {
      // The checks name the remedy, or find that the identity has been restored, and plan a snapshot.
      const message = `the replica identity of ${table.sqlName} has changed`
      await this.#stop(table, tableError({ message, until: 'checks' }))
      await this.#compare('all')
    } else await this.#rewrite(table)
    await this.#relations.resolve(relationId)
  }

  /** For a table whose changes show DDL that no comparison of the catalog has seen. */
  async #rewrite(table: CapturedTable): Promise<void> {
    if (table.key.length > 0) await this.#update([withSnapshot(table)])
    else if (this.#session.context.format === 'debezium') await this.#update([withRefill(table)])
    else {
      const reason = `DDL has changed columns of ${table.sqlName}, which has no primary key, so its records cannot be interpreted`
      await this.#stop(table, needsNewTopic(table, reason))
    }
  }

  /** Commits the tombstones itself, and returns the records that go with the position. */
  async #truncate(relationIds: readonly number[]): Promise<readonly ChangeRecord[]> {
    const { transactionId } = this.#batcher.transaction
    this.#batcher.split()
    await this.#flush(true)
    const records: ChangeRecord[] = []
    const byTopic = Map.groupBy(relationIds, (id) => this.#relations.tableOf(id)?.topic ?? '')
    for (const [topic, ids] of byTopic) {
      const table = this.#log.tables.get(topic)
      if (table === undefined) continue
      const isWanted = ids.some((id) => this.#snapshots.accepts(table, id, transactionId))
      if (!isWanted) continue
      await this.#snapshots.reset(topic)
      try {
        records.push(...(await this.#truncateTable(table, ids)))
      } catch (error) {
        await this.#stop(table, error)
      }
    }
    return records
  }

  async #truncateTable(
    table: CapturedTable,
    ids: readonly number[],
  ): Promise<readonly ChangeRecord[]> {
    const { client, context, signal, status } = this.#session
    const origin = this.#batcher.transaction
    const isWhole = [...table.leafIds, ...table.retiredLeafIds].every((id) => ids.includes(id))
    const isKeyless = table.key.length === 0
    if (!isWhole && (isKeyless || table.leafSpans === undefined)) {
      await this.#update([withPartitionSnapshot(table, ids, [])])
      return []
    }
    if (isKeyless) {
      if (context.format === 'debezium')
        return [new ChangeEncoder(table, [], context).truncation(origin)]
      if (await new TopicReader(client, table.topic, signal).hasRecords())
        throw keylessError(table, 'the TRUNCATE')
      return []
    }
    const scope = table.leafSpans === undefined ? null : ids
    // A key moves to another partition only with DDL, which leaves a task.
    const movedFrom = table.tasks.length === 0 ? await this.#log.endsOf(table) : undefined
    for await (const records of deletionsOf(this.#session, table, { scope, movedFrom, origin })) {
      await this.#log.commit({}, records)
      status.wrote(records.length)
    }
    const current = present(this.#log.tables.get(table.topic), 'a table')
    await this.#log.commit({ tables: [withoutSpans({ leafSpans: {}, ...current }, ids)] })
    this.#isPointDue = true
    return []
  }
}

/**
 * Writes a source's consistent points: the offsets at which its topics together are one state of the database. Call it
 * between transactions, after a comparison of the catalog that has seen every streamed one. Returns whether a later
 * point may differ without another record.
 */
async function writePoint(
  log: SourceLog,
  progress: WalProgress,
  position: Position,
): Promise<boolean> {
  const listed = [...log.tables.values()].filter(({ problem }) => problem?.until !== 'listed')
  const tables = await mapBounded(concurrencyMax, listed, async (table): Promise<TableProgress> => {
    const { problem, tasks, topic } = table
    if (problem !== undefined) return { endOffsets: [], pending: true, problem: problem.message }
    const pending = tasks.length > 0 || position.lsn < progress.heldUntil(topic)
    return { endOffsets: await log.endsOf(table), pending, problem: null }
  })
  const layouts = listed.map(layoutOf)
  const hasSameLayouts = isDeepStrictEqual(layouts, log.layouts?.tables)
  if (!hasSameLayouts || !isDeepStrictEqual(tables, log.point?.tables)) {
    const sequence = (log.point?.sequence ?? 0) + 1
    const { format } = present(log.capture, 'the capture')
    const layoutsSequence = hasSameLayouts ? present(log.layouts, 'the layouts').sequence : sequence
    await log.commit({
      position,
      point: { sequence, lsn: formatLsn(position.lsn), layoutsSequence, tables },
      ...(!hasSameLayouts && { layouts: { sequence, format, tables: layouts } }),
    })
  }
  return tables.some(({ pending, problem }) => pending && problem === null)
}

function layoutOf(table: CapturedTable): TableLayout {
  const { id, schema, name, sqlName, columns, key, topic, topicId, generation, startOffsets } =
    table
  const { partitions = [] } = table
  const definition = { id, schema, name, sqlName, columns, key, partitions }
  return { ...definition, topic, topicId, keyFields: keyFieldsOf(table), generation, startOffsets }
}
