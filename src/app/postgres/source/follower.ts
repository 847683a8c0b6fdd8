/**
 * Follows the replication slot from the stored position. It confirms only stored positions to PostgreSQL, so a slot that
 * is ahead of the position proves that changes are missing.
 */
import { present, unreachable } from '../../../base/assert.ts'
import { ChangeBatcher, type Position } from '../../../core/postgres/change-batcher.ts'
import {
  ChangeEncoder,
  type ChangeRecord,
  type EncodedColumn,
} from '../../../core/postgres/change-records.ts'
import { type Lsn, type Relation, type RowChange } from '../../../core/postgres/pgoutput.ts'
import { type CapturedTable, fieldNamesOf, keySignatureOf } from '../../../core/postgres/tables.ts'
import { SluiceError } from '../../sdk/index.ts'
import { clock, pollIntervalMs } from '../connector.ts'
import { deleteTopicStep, resnapshotError, sqlStateOf } from '../errors.ts'
import { TopicReader } from '../topic-reader.ts'
import { checkTopics, refreshTables } from './captured-tables.ts'
import { type MessageReader } from './change-selector.ts'
import { ChangeStream } from './change-stream.ts'
import { checkSlot } from './slot.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'
import { completeRows, deleteRows } from './topic-rows.ts'

/** How often the position is stored while there are no records. */
const confirmIntervalMs = 1000
/** Each confirmation requests a keepalive, so a longer silence means that the connection is dead. */
const silenceMsMax = 120_000

export class Follower {
  readonly #session: SourceSession
  readonly #log: SourceLog
  readonly #untilLsn: Lsn | undefined
  readonly #batcher: ChangeBatcher
  /** By relation ID. A relation that is not captured has none. */
  readonly #encoders = new Map<number, ChangeEncoder>()
  #storedAtMs = 0

  /** With `untilLsn`, it writes exactly the transactions that committed before it. Otherwise it runs until a table is stale. */
  constructor(session: SourceSession, log: SourceLog, untilLsn?: Lsn) {
    this.#session = session
    this.#log = log
    this.#untilLsn = untilLsn
    this.#batcher = new ChangeBatcher(present(log.position, 'the position'))
  }

  get #tables(): readonly CapturedTable[] {
    return this.#log.capture?.tables ?? []
  }

  get #stored(): Position {
    return present(this.#log.position, 'the position')
  }

  async run(): Promise<void> {
    const stream = await ChangeStream.open(this.#session, () => this.#stored)
    try {
      await this.#follow(stream)
    } catch (error) {
      // These name the remedy, which PostgreSQL's own errors for a lost slot or publication do not.
      if (sqlStateOf(error) !== '')
        await checkSlot(this.#session, this.#stored).then(async () =>
          refreshTables(this.#session, this.#log),
        )
      throw error
    } finally {
      await stream.close()
    }
  }

  async #follow(stream: ChangeStream): Promise<void> {
    let checkedAtMs = clock.nowMs()
    while (
      this.#untilLsn === undefined ? !this.#tables.some(({ isStale }) => isStale) : !this.#isAtEnd()
    ) {
      const reader = await stream.take({ timeout: { clock, ms: silenceMsMax } })
      if (reader === undefined)
        throw new SluiceError('DATABASE_UNAVAILABLE', 'PostgreSQL has stopped sending changes')
      await this.#read(reader)
      await this.#flush()
      if (clock.nowMs() - checkedAtMs < pollIntervalMs) continue
      await refreshTables(this.#session, this.#log)
      await checkTopics(this.#session, this.#tables)
      // Only a write shows an idle source that `resnapshot` has fenced it.
      if (performance.now() - this.#storedAtMs > 2 * pollIntervalMs) await this.#flush(true)
      checkedAtMs = clock.nowMs()
    }
  }

  #isAtEnd(): boolean {
    return this.#untilLsn !== undefined && this.#batcher.hasReached(this.#untilLsn)
  }

  async #read(reader: MessageReader): Promise<void> {
    const batcher = this.#batcher
    while (!this.#isAtEnd() && reader.next()) {
      const message = reader.message()
      switch (message.type) {
        case 'begin':
          batcher.begin(message)
          break
        case 'insert':
        case 'update':
        case 'delete':
          if (!batcher.skipIfWritten()) batcher.add(this.#recordsOf(message))
          if (batcher.isFull) await this.#flush()
          break
        case 'commit':
          batcher.commit(message.endLsn)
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

  async #flush(isForced = this.#isAtEnd()): Promise<void> {
    const { records, position } = this.#batcher.take()
    const isDue =
      position.lsn > this.#stored.lsn && performance.now() - this.#storedAtMs >= confirmIntervalMs
    if (records.length === 0 && !isDue && !isForced) return
    await this.#log.commit({ position }, await completeRows(this.#session, records))
    this.#storedAtMs = performance.now()
    this.#session.status.wrote(records.length)
  }

  #recordsOf(change: RowChange): readonly ChangeRecord[] {
    const encoder = this.#encoders.get(change.relationId)
    if (encoder === undefined) return []
    if (
      change.type !== 'insert' &&
      encoder.table.key.length === 0 &&
      this.#session.context.format === 'row'
    )
      throw this.#keylessError(encoder.table, change.type)
    return encoder.change(change, this.#batcher.transaction)
  }

  #keylessError({ sqlName, topic }: CapturedTable, operation: string): Error {
    const first = `Give it one, for example: ALTER TABLE ${sqlName} ADD id bigserial PRIMARY KEY; ${deleteTopicStep(topic)}`
    return resnapshotError(
      this.#session.options.name,
      `no record can express the ${operation.toUpperCase()} of ${sqlName}, which has no primary key`,
      first,
    )
  }

  /** A relation describes the columns as they were at the time of the changes that follow it. */
  async #define({ relationId, columns, hasFullIdentity }: Relation): Promise<void> {
    const find = (): CapturedTable | undefined =>
      this.#tables.find(({ leafIds }) => leafIds.includes(relationId))
    const known = new Set(find()?.columns.map(({ name }) => name))
    // A sink looks up the type of a new column when it reads the first record that has it.
    if (columns.some(({ name }) => !known.has(name))) await refreshTables(this.#session, this.#log)
    const table = find()
    if (table === undefined) return
    // A column was added and then renamed or dropped, all since the catalog was last read.
    const fields = new Set(fieldNamesOf(table))
    if (table.key.length > 0 && !table.isStale && columns.some(({ name }) => !fields.has(name)))
      await this.#log.updateTable(table.id, { isStale: true })
    const encoded: EncodedColumn[] = []
    for (const column of columns)
      encoded.push({ ...column, form: await this.#session.catalog.formOf(column.typeId) })
    // Without a replica identity PostgreSQL allows only inserts, which have every column.
    const identity = encoded.filter(({ isIdentity }) => isIdentity === true)
    const isKey = hasFullIdentity || identity.length === 0 || identity.length === table.key.length
    if (
      !isKey ||
      keySignatureOf(table.key, identity.length === 0 ? encoded : identity) !==
        keySignatureOf(table.key, table.columns)
    ) {
      await refreshTables(this.#session, this.#log)
      throw resnapshotError(
        this.#session.options.name,
        `the primary key or replica identity of ${table.sqlName} has changed`,
      )
    }
    this.#encoders.set(relationId, new ChangeEncoder(table, encoded, this.#session.context))
  }

  /** Commits the tombstones itself, and returns the records that go with the position. */
  async #truncate(relationIds: readonly number[]): Promise<readonly ChangeRecord[]> {
    const { client, context, signal } = this.#session
    const origin = this.#batcher.transaction
    this.#batcher.split()
    await this.#flush()
    const records: ChangeRecord[] = []
    for (const table of this.#tables) {
      const count = table.leafIds.filter((id) => relationIds.includes(id)).length
      if (count === 0) continue
      const isWhole = count === table.leafIds.length
      if (table.key.length > 0 && isWhole) await deleteRows(this.#session, this.#log, table, origin)
      // The topic does not say which rows were in a partition.
      else if (table.key.length > 0) await this.#log.updateTable(table.id, { isStale: true })
      else if (context.format === 'debezium' && isWhole)
        records.push(new ChangeEncoder(table, [], context).truncation(origin))
      else if (await new TopicReader(client, table.topic, signal).hasRecords())
        throw this.#keylessError(table, 'truncate')
    }
    return records
  }
}
