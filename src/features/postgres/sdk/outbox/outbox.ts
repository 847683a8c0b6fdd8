/**
 * Adds jobs and events inside the application's own PostgreSQL transaction. Each call validates its input, and runs one
 * `INSERT` through the application's function. Nothing here opens a connection.
 */
import { hash, randomUUID } from 'node:crypto'
import { jsonStartOf } from '../../../../base/json-key.ts'
import { checkFields } from '../../../../client/option-checks.ts'
import { encodeRecord } from '../../../../client/producer/encode-record.ts'
import { bindingOf } from '../../../../client/schema-binding.ts'
import { handleOf } from '../../../../client/topic-handle.ts'
import { jobEncoder, type OutboxJobOptions } from '../../../queues/host/index.ts'
import {
  type JobQueueOptions,
  type ProducerRecord,
  SluiceError,
  type TopicHandle,
} from '../../../../app/sdk/index.ts'
import { reservedTopicProblem } from './destinations.ts'
import {
  encodeOutboxRecord,
  type OutboxRecord,
  recordBytesMax,
  storedBytesOf,
} from './outbox-record.ts'
import { createTablesSql } from './outbox-tables.ts'

/**
 * Runs one statement in the application's transaction, and resolves with its rows, as an array or as `{ rows }`. The
 * statement has the placeholders `$1`, `$2` and so on, each once and in order.
 *
 * @example
 * const sql: RunSql = (text, values) => connection.query(text, values)
 */
export type RunSql = (text: string, values: string[]) => PromiseLike<unknown>

/** A row of the outbox, which is delivered if its transaction commits. */
export interface OutboxEntry {
  /**
   * A UUID. It finds a job once that is delivered, and is in the header `sluice-event-id` of an event.
   *
   * Until a job is delivered, `get` resolves with undefined, `cancel` cancels nothing, and `result` waits.
   */
  readonly id: string
}

/** Adds jobs to one queue inside database transactions. Create it with `outboxJobs`. */
export interface OutboxJobs<T> {
  /** Adds a job if the transaction of `sql` commits. */
  readonly add: (sql: RunSql, value: T, options?: OutboxJobOptions) => Promise<OutboxEntry>
  /** Adds jobs in this order, with the same options or with those that a function returns. An invalid one adds none. */
  readonly addMany: (
    sql: RunSql,
    values: Iterable<T>,
    options?: OutboxJobOptions | ((value: T, index: number) => OutboxJobOptions),
  ) => Promise<readonly OutboxEntry[]>
}

/** An event for an outbox. Its default timestamp is the time of the call, on the database's clock. */
export type OutboxEvent<K, V> = Pick<
  ProducerRecord<K, V>,
  'key' | 'value' | 'headers' | 'timestampMs'
>

/** Sends events to one topic inside database transactions. Create it with `outboxTopic`. */
export interface OutboxTopic<K, V> {
  /** Sends an event if the transaction of `sql` commits. */
  readonly send: (sql: RunSql, event: OutboxEvent<K, V>) => Promise<OutboxEntry>
  /** Sends events in this order. An invalid one sends none. */
  readonly sendMany: (
    sql: RunSql,
    events: Iterable<OutboxEvent<K, V>>,
  ) => Promise<readonly OutboxEntry[]>
}

type Row = readonly [id: string, topic: string, keyHash: string, record: string]

const insertPrefix = 'INSERT INTO sluice.outbox (id, topic, key_hash, record)'
const insertOneSql = `${insertPrefix} VALUES ($1::text::uuid, $2, $3, $4) RETURNING 1 AS added`
const insertManySql = `${insertPrefix} SELECT (r->>0)::uuid, r->>1, r->>2, r->>3 FROM jsonb_array_elements($1::text::jsonb) WITH ORDINALITY AS given (r, n) ORDER BY n RETURNING 1 AS added`
const statementRowsMax = 1000

/**
 * Creates the schema `sluice` with the tables of the outbox, unless they exist. Any number of processes may call it at
 * once. A source with `outbox` does the same when it starts.
 */
export async function createOutbox(sql: RunSql): Promise<void> {
  checkSql(sql)
  await sql(createTablesSql, [])
}

/**
 * Prepares adding jobs to a queue inside database transactions. Pass the options that `client.jobs` gets. It needs no
 * cluster, and throws `INVALID_ARGUMENT` for invalid options.
 *
 * @example
 * const mails = outboxJobs<Mail>('mails', options)
 * const { id } = await mails.add((text, values) => connection.query(text, values), mail)
 */
export function outboxJobs<T = unknown>(
  name: string,
  options: JobQueueOptions<T> = {},
): OutboxJobs<T> {
  const encode = jobEncoder(name, options)
  const rowOf = (value: T, own: OutboxJobOptions): Row => {
    const job = encode(value, own)
    return newRow(name, job.key, { job })
  }
  return {
    add: async (sql, value, own = {}) => insertOne(sql, rowOf(value, own)),
    addMany: async (sql, values, given = {}) => {
      const rows = rowsOf('addMany', values, (value, index) =>
        rowOf(value, typeof given === 'function' ? given(value, index) : given),
      )
      if (typeof given === 'object' && (given.uniqueId ?? given.deduplicationId) !== undefined)
        rejectArgument(
          'addMany would discard all jobs but one, because they have the same ID: pass a function, such as (value) => ({ uniqueId: value.id })',
        )
      return insertMany(sql, rows)
    },
  }
}

/**
 * Prepares sending events to a topic inside database transactions. It needs no cluster, and throws `INVALID_ARGUMENT`
 * for a serde that needs the schema registry.
 *
 * @example
 * const events = outboxTopic(topic('orders', { key: serde.string, value: serde.json<Order>() }))
 * await events.send((text, values) => connection.query(text, values), { key: order.id, value: order })
 */
export function outboxTopic<K = Uint8Array | string, V = Uint8Array | string | undefined>(
  topic: TopicHandle<K, V> | string,
): OutboxTopic<K, V> {
  const handle = handleOf<K, V>(topic)
  const { name } = handle
  const problem = reservedTopicProblem(name)
  if (problem !== undefined) rejectArgument(problem)
  if ((bindingOf(handle.key) ?? bindingOf(handle.value)) !== undefined)
    rejectArgument(
      `the serde of ${name} needs a schema ID from the registry, but an outbox works without the cluster: use serde.json with a validator`,
    )
  const hasJsonKey = jsonStartOf(handle.key) === 0 || undefined
  const rowOf = (given: OutboxEvent<K, V>): Row => {
    checkFields('an event of an outbox', given, ['key', 'value', 'headers', 'timestampMs'])
    const { key, value, headers } = encodeRecord(handle, given, 0)
    const event = {
      key: storedBytesOf(key),
      hasJsonKey,
      value: storedBytesOf(value),
      headers: headers.map((header) => ({ ...header, value: storedBytesOf(header.value) })),
      timestampMs: given.timestampMs,
    }
    // Equal JSON keys may differ in the order of their fields.
    return newRow(name, hasJsonKey && key ? key.toSorted() : key, { event })
  }
  return {
    send: async (sql, event) => insertOne(sql, rowOf(event)),
    sendMany: async (sql, events) => insertMany(sql, rowsOf('sendMany', events, rowOf)),
  }
}

function newRow(topic: string, key: Uint8Array | string | undefined, record: OutboxRecord): Row {
  const keyHash = key === undefined ? '' : hash('sha256', key, 'base64url').slice(0, 22)
  return [randomUUID(), topic, keyHash, encodeOutboxRecord(record)]
}

function rowsOf<T>(
  method: string,
  items: Iterable<T>,
  rowOf: (item: T, index: number) => Row,
): readonly Row[] {
  if (typeof items !== 'object' || !(Symbol.iterator in Object(items)))
    rejectArgument(`${method} takes the function that runs SQL, and an array`)
  return Array.from(items, rowOf)
}

async function insertOne(sql: RunSql, row: Row): Promise<OutboxEntry> {
  await insert(sql, insertOneSql, [...row])
  return { id: row[0] }
}

async function insertMany(sql: RunSql, rows: readonly Row[]): Promise<readonly OutboxEntry[]> {
  let [chunk, bytes]: [Row[], number] = [[], 0]
  for (const [index, row] of rows.entries()) {
    chunk.push(row)
    bytes += row[3].length
    if (index < rows.length - 1 && chunk.length < statementRowsMax && bytes < recordBytesMax)
      continue
    await insert(sql, insertManySql, [JSON.stringify(chunk)])
    ;[chunk, bytes] = [[], 0]
  }
  return rows.map(([id]) => ({ id }))
}

/** Any other error of the driver is thrown as it is, so that the application's handling of deadlocks still applies. */
async function insert(sql: RunSql, text: string, values: string[]): Promise<void> {
  checkSql(sql)
  let result: unknown
  try {
    result = await sql(text, values)
  } catch (cause) {
    if (!isMissingTable(cause)) throw cause
    const message =
      'this database has no table sluice.outbox: call createOutbox when the application starts, or in a migration'
    throw new SluiceError('INVALID_CONFIG', message, { cause })
  }
  // The query builders of ORMs are lazy. One that is only built would otherwise lose the job in silence.
  const rows: unknown = Array.isArray(result) ? result : Reflect.get(Object(result), 'rows')
  if (!Array.isArray(rows) || rows.length === 0)
    rejectArgument(
      'the function that runs SQL returned no rows, so its statement may not have run: return the result of the query, as an array or as { rows }',
    )
}

/** An ORM may wrap the driver's error. */
function isMissingTable(error: unknown): boolean {
  return [error, Reflect.get(Object(error), 'cause')].some(
    (each) => Reflect.get(Object(each), 'code') === '42P01',
  )
}

function checkSql(sql: unknown): void {
  if (typeof sql !== 'function')
    rejectArgument(
      'the first argument must be a function that runs SQL in your transaction, such as (text, values) => connection.query(text, values)',
    )
}

function rejectArgument(message: string): never {
  throw new SluiceError('INVALID_ARGUMENT', message)
}
