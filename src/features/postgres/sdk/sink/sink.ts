/**
 * One session of a sink of one topic. Each batch and its offset commit in one transaction, on the connection that holds the lock. A
 * batch that fails is halved until one record remains, which then follows the failure policy of `consumer.run`.
 */
import { setImmediate } from 'node:timers/promises'
import { isAwaitingSnapshot } from '../../core/snapshot-tasks.ts'
import { definitionOf } from '../../core/target-ddl.ts'
import { type Completeness, TombstoneGuard } from '../../core/tombstone-guard.ts'
import {
  type Consumer,
  type FailurePolicy,
  type Producer,
  SluiceError,
} from '../../../../app/sdk/index.ts'
import { isTransient, type Session } from '../connector.ts'
import { connectorError, sqlStateOf } from '../errors.ts'
import { failureOptionsOf, nameOf, type PostgresSinkOptions } from '../options.ts'
import { type RawRecord, TopicReader } from '../topic-reader.ts'
import { type CopyScope, runCopy } from './copy-sink.ts'
import { type Feed, OffsetTable } from './offset-table.ts'
import { misfit, type SinkRecord } from './record-decoder.ts'
import { parseDefinition } from './target-columns.ts'
import { TargetTable } from './target-table.ts'
import { observeRetention, withLostRecordsAdvice } from './topic-ranges.ts'

const recordsPerBatch = 2000

/** Invalid data, a violated constraint, an exceeded limit, a trigger's exception, or the syntax of a `tsvector`. */
const recordStates = /^(2[1237]|44|54|P0|42601)/

export async function runSink(session: Session<PostgresSinkOptions>): Promise<void> {
  const { client, database, options, status, signal } = session
  const topic = nameOf(options.topic)
  const target = await TargetTable.open(session)
  const { id: topicId } = await client.admin.describeTopic(topic, { signal })
  if (options.deadLetter !== undefined)
    await client.admin.describeTopic(options.deadLetter, { signal })
  const feed = { connector: options.name, target: target.sqlName, topic, topicId }
  const scope = await copyScopeOf(session, target, feed)
  if (scope !== undefined) return runCopy(session, scope)
  const offsets = await OffsetTable.open(database, options.name, target.schema)
  const rows = await offsets.claim(feed)
  const stored = new Map([...rows].map(([partition, { nextOffset }]) => [partition, nextOffset]))
  const guard = new TombstoneGuard(await completenessNow(session), rows)
  await status.register()
  await status.enter('running')
  const consumer = client.consumer({ bufferBytesMax: 8_388_608 })
  const producer = client.producer()
  try {
    await new Sink(session, {
      feed,
      target,
      offsets,
      stored,
      definition: [...rows.values()][0]?.definition ?? null,
      guard,
      consumer,
      producer,
    }).run()
  } finally {
    await consumer.close()
    await producer.close({ timeoutMs: 0 }).catch(() => undefined)
  }
}

/** The mode `insert` applies no deletes, so it cannot miss one. */
async function completenessNow(session: Session<PostgresSinkOptions>): Promise<Completeness> {
  const { mode, topic } = session.options
  if (mode === 'insert') return { atMs: Date.now(), retentionMs: Infinity }
  return observeRetention(session, nameOf(topic))
}

/** A topic keeps only the order of each key, so some tables stay equal to their source only by whole transactions. */
async function copyScopeOf(
  { options }: Session<PostgresSinkOptions>,
  target: TargetTable,
  feed: Feed,
): Promise<CopyScope | undefined> {
  const { traits, dependency } = await target.inspect()
  const { source, schema, rules, key = [] } = target
  if (traits === undefined || dependency === undefined || source.name === undefined)
    return undefined
  if (options.deadLetter !== undefined || options.onFailure !== undefined)
    throw connectorError(
      `${feed.target} has ${dependency}, so the sink must apply whole transactions of source ${source.name}, and cannot set a record aside. Remove --dead-letter (deadLetter) and --skip-failed (onFailure)`,
    )
  const only = { feed, schema, key, hasForeignKeys: traits.hasForeignKeys }
  return { source: source.name, createsTables: false, rules, only }
}

interface SinkParts {
  readonly feed: Feed
  readonly target: TargetTable
  readonly offsets: OffsetTable
  /** The committed rows of `offsets`. */
  readonly stored: Map<number, number>
  /** As of the start. */
  readonly definition: string | null
  readonly guard: TombstoneGuard
  readonly consumer: Consumer
  /** Writes dead-letter records. */
  readonly producer: Producer
}

class Sink {
  readonly #session: Session<PostgresSinkOptions>
  readonly #parts: SinkParts
  readonly #reader: TopicReader
  readonly #policy: FailurePolicy<Uint8Array, Uint8Array | undefined>
  /** The partition whose consumer position is ahead of the table. */
  #writingPartition: number | undefined
  #advancing: Promise<void> | undefined
  /** The source's definition that the table has followed. */
  #definition: string | null

  constructor(session: Session<PostgresSinkOptions>, parts: SinkParts) {
    const { client, options, signal } = session
    this.#session = session
    this.#parts = parts
    this.#definition = parts.definition
    this.#reader = new TopicReader(client, parts.feed.topic, signal)
    this.#policy = client.failurePolicy({ ...failureOptionsOf(options), signal })
  }

  async run(): Promise<void> {
    const { feed, consumer, stored, offsets } = this.#parts
    const batches = consumer.batches(feed.topic, {
      from: ({ partition }) => stored.get(partition) ?? 'earliest',
      recordCountMax: recordsPerBatch,
      signal: this.#session.signal,
    })
    this.#session.poll(async () => this.#measure())
    try {
      for await (const batch of batches) {
        this.#writingPartition = batch.partition
        const records = [...batch]
        if ((records[0]?.offset ?? Infinity) < (stored.get(batch.partition) ?? 0))
          throw offsets.recreatedError(feed)
        this.#checkTombstones(batch.partition)
        await this.#advancing
        await this.#followSource(true)
        await this.#write(records)
        this.#writingPartition = undefined
      }
    } catch (error) {
      if (error instanceof SluiceError && error.code === 'HANDLER_FAILED')
        throw new SluiceError(
          error.code,
          `${error.message.replace(/\.$/, '')}. Change the table, or set such records aside with --dead-letter (deadLetter)`,
          { cause: error.cause },
        )
      throw await withLostRecordsAdvice(
        this.#session,
        error,
        [{ feed, positions: stored }],
        (_, lost) =>
          `To continue with the oldest that remain, run: ${offsets.resetSql(feed, lost)}`,
      )
    }
  }

  #checkTombstones(partition: number): void {
    const { feed, consumer, guard, offsets } = this.#parts
    const { topic } = feed
    if (!guard.accept(partition, consumer.removedCount({ topic, partition }), Date.now()))
      throw offsets.missedDeletesError(feed, partition, guard.completenessOf(partition))
  }

  async #write(records: readonly RawRecord[]): Promise<void> {
    const last = records.at(-1)
    if (last === undefined) return
    if (records.length === 1) return this.#writeOne(last)
    try {
      await this.#commit(records, last.partition, last.offset + 1)
    } catch (error) {
      if (isTransient(error)) throw error
      const half = records.length >> 1
      await this.#write(records.slice(0, half))
      await this.#write(records.slice(half))
    }
  }

  async #writeOne(record: RawRecord): Promise<void> {
    const { signal, status } = this.#session
    const { partition, offset } = record
    let lastReason = ''
    const handler = async (copy: SinkRecord): Promise<void> =>
      this.#attempt(copy).catch((error: unknown) => {
        lastReason = error instanceof Error ? error.message : String(error)
        throw error
      })
    await this.#policy.run(record, handler, this.#parts.producer)
    signal.throwIfAborted()
    if (this.#parts.stored.get(partition) === offset + 1) return
    await this.#commit([], partition, offset + 1)
    status.rejected(`${record.topic}-${partition} at offset ${offset}: ${lastReason}`)
  }

  /** An error that would affect every record ends the session, so the failure policy never discards a record for it. */
  async #attempt(record: SinkRecord): Promise<void> {
    const commit = async (): Promise<void> =>
      this.#commit([record], record.partition, record.offset + 1)
    const { target } = this.#parts
    const { definition } = target
    try {
      await commit().catch(async (error: unknown) => {
        if (target.definition === definition || isTransient(error)) throw error
        await commit() // the table was altered
      })
    } catch (error) {
      if (error instanceof SluiceError && recordStates.test(sqlStateOf(error)))
        throw misfit(error.message, error.cause)
      if (!(error instanceof SluiceError) || error.code !== 'INVALID_RECORD')
        this.#session.fail(error)
      throw error
    }
  }

  async #commit(
    records: readonly SinkRecord[],
    partition: number,
    nextOffset: number,
  ): Promise<void> {
    const { status } = this.#session
    const { feed, target, offsets, stored, guard } = this.#parts
    const completeness = guard.completenessOf(partition)
    try {
      await offsets.transact(async () => {
        await target.write(records)
        return [{ ...completeness, feed, partition, nextOffset, definition: this.#definition }]
      })
    } catch (error) {
      if (isTransient(error)) throw error
      await offsets.verify()
      await target.reload()
      // A field of a superseded record may have the type of an earlier column with its name.
      const current = records.filter((record) => !this.#isSuperseded(record))
      if (current.length === records.length || !sqlStateOf(error).startsWith('22')) throw error
      return this.#commit(current, partition, nextOffset)
    }
    stored.set(partition, nextOffset)
    guard.markStored(partition, completeness)
    status.wrote(records.length)
  }

  /** Whether a later snapshot writes the row again, or its tombstone. */
  #isSuperseded({ partition, offset, value }: SinkRecord): boolean {
    const { table } = this.#parts.target.source
    if (table === undefined || table.key.length === 0 || value === undefined) return false
    if (this.#session.options.mode === 'insert') return false
    return isAwaitingSnapshot(table) || offset < (table.startOffsets[partition] ?? 0)
  }

  /** The consumer's position also passes transaction markers and aborted records. */
  async #measure(): Promise<void> {
    const { client, signal, status } = this.#session
    const { feed, consumer, stored, offsets, guard } = this.#parts
    if ((await client.admin.describeTopic(feed.topic, { signal })).id !== feed.topicId)
      throw offsets.recreatedError(feed)
    const now = await completenessNow(this.#session)
    const [starts, ends] = await Promise.all([
      this.#reader.offsets('earliest'),
      this.#reader.offsets('latest'),
    ])
    // Within one event loop turn, a batch may have left the consumer without having reached `run`.
    await setImmediate()
    const read = new Map(
      consumer.assignment().map((one) => [one.partition, consumer.position(one)]),
    )
    read.delete(this.#writingPartition ?? -1)
    const positions = ends.map((end, at) =>
      Math.min(end, read.get(at) ?? stored.get(at) ?? starts[at] ?? 0),
    )
    const sumOf = (all: readonly number[]): number => all.reduce((sum, one) => sum + one, 0)
    status.measured(sumOf(positions), sumOf(ends))
    // The consumer has delivered all before these positions, but may have passed removed records.
    for (const partition of read.keys()) if (stored.has(partition)) this.#checkTombstones(partition)
    guard.observe(now, ends, positions)
    if (this.#writingPartition === undefined) await (this.#advancing = this.#advance(read))
  }

  /** Otherwise, retention that deletes a trailing marker would look like the loss of a record. */
  async #advance(read: ReadonlyMap<number, number | undefined>): Promise<void> {
    const { stored, guard, offsets } = this.#parts
    await offsets.verify()
    await this.#followSource(false)
    for (const [partition, position = 0] of read) {
      const offset = stored.get(partition) ?? Infinity
      if (position > offset || (position === offset && guard.needsStoring(partition)))
        await this.#commit([], partition, position)
    }
  }

  /** Commits the DDL that the source's definition of the table calls for. */
  async #followSource(hasRecords: boolean): Promise<void> {
    const { feed, target, offsets, stored, guard } = this.#parts
    await target.source.refresh(hasRecords)
    const before = parseDefinition(this.#definition)
    const definition = target.source.table && definitionOf(target.source.table, before)
    if (definition === undefined || definition === this.#definition) return
    await offsets.transact(async () => {
      await target.follow(before, await offsets.isShared(feed))
      return Array.from(stored, ([partition, nextOffset]) => ({
        ...guard.completenessOf(partition),
        feed,
        partition,
        nextOffset,
        definition,
      }))
    })
    this.#definition = definition
  }
}
