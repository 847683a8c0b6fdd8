/** A database with an outbox, and what an application does with it. */
import { Pool, type PoolClient } from 'pg'
import { expect, onTestFinished } from 'vitest'
import { type JobQueue, type JobQueueOptions } from '../../../src/app/sdk/index.ts'
import {
  createOutbox,
  outboxJobs,
  type OutboxJobs,
  type RunSql,
} from '../../../src/features/postgres/sdk/index.ts'
import { TopicReader } from '../../../src/features/postgres/sdk/topic-reader.ts'
import { type Pipeline, polling } from './pipeline.ts'

export function poolOf(url: string, max = 10): Pool {
  const ignore = (): void => undefined
  const pool = new Pool({ connectionString: url, max })
  pool.on('error', ignore).on('connect', (connection) => connection.on('error', ignore))
  onTestFinished(async () => pool.end())
  return pool
}

/** Commits unless `work` throws. */
export async function inTransaction<T>(
  pool: Pool,
  work: (sql: RunSql, connection: PoolClient) => Promise<T>,
  begin = 'BEGIN',
): Promise<T> {
  const connection = await pool.connect()
  try {
    await connection.query(begin)
    const result = await work(async (text, values) => connection.query(text, values), connection)
    await connection.query('COMMIT')
    return result
  } catch (error) {
    await connection.query('ROLLBACK').catch(() => undefined)
    throw error
  } finally {
    connection.release()
  }
}

interface Application<T> {
  readonly pool: Pool
  /** Runs outside any transaction. */
  readonly sql: RunSql
  readonly queue: JobQueue<T, T>
  readonly seen: readonly T[]
  readonly outbox: OutboxJobs<T>
}

/** Creates the outbox, and a queue with the name of the database. Its worker notes each value. */
export async function startApplication<T>(
  db: Pipeline,
  given: JobQueueOptions<T> = {},
): Promise<Application<T>> {
  const options = { results: true, ...given }
  const pool = poolOf(db.url)
  const sql: RunSql = async (text, values) => pool.query(text, values)
  await createOutbox(sql)
  const queue = await db.client.jobs<T, T>(db.name, options)
  const seen: T[] = []
  queue.work(
    ({ value }) => {
      seen.push(value)
      return value
    },
    { concurrency: 50 },
  )
  return { pool, sql, queue, seen, outbox: outboxJobs<T>(db.name, options) }
}

/** Waits until both tables are empty, and returns the committed values of a topic. */
export async function delivered(db: Pipeline, topic = db.name): Promise<unknown[]> {
  const rowsSql = 'SELECT id FROM sluice.outbox UNION ALL SELECT id FROM sluice.outbox_failed'
  await expect.poll(async () => (await db.sql(rowsSql)).length, polling).toBe(0)
  await new TopicReader(db.client, topic, AbortSignal.timeout(polling.timeout)).stableEnds()
  return Object.values(await db.history(topic)).flat()
}
