/**
 * The child process of the `pg-boss` suite: an application that adds one job in each PostgreSQL transaction, and a worker
 * with an empty handler. It takes an `OutboxSpec` as JSON in its first argument and prints an `OutboxResult`.
 */
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Pool } from 'pg'
import { Client } from '../../../src/app/sdk/index.ts'
import {
  createOutbox,
  outboxJobs,
  runPostgresSource,
  type RunSql,
} from '../../../src/features/postgres/sdk/index.ts'
import { childrenSeconds } from '../proc.ts'
import { Window } from './window.ts'

export interface OutboxSpec {
  readonly queue:
    | { readonly type: 'sluice'; readonly bootstrap: string; readonly pids: readonly number[] }
    | { readonly type: 'pg-boss'; readonly directory: string }
  readonly name: string
  readonly database: string
  readonly postmasterPid: number
  readonly warmUpSeconds: number
  readonly seconds: number
}

export interface OutboxResult {
  readonly jobsPerSecond: number
  /** Of this process, PostgreSQL and the broker together. */
  readonly cpuMicros: number
}

type Add = (sql: RunSql) => Promise<unknown>

/** The part of pg-boss's API that is used here. */
interface PgBoss {
  readonly on: (event: 'error', listener: (cause: unknown) => void) => void
  readonly start: () => Promise<unknown>
  readonly createQueue: (name: string) => Promise<unknown>
  readonly send: (name: string, data: object, options: object) => Promise<unknown>
  readonly work: (
    name: string,
    options: object,
    handle: (jobs: readonly unknown[]) => Promise<void>,
  ) => Promise<unknown>
}

const connectionCount = 16
/** The senders wait while this many jobs have not run. */
const waitingCountMax = 5000
const job = { text: 'x'.repeat(88) }
const spec = JSON.parse(process.argv[2] ?? '') as OutboxSpec
const pool = new Pool({ connectionString: spec.database, max: connectionCount })
const counts = { added: 0, run: 0 }

function fail(cause: unknown): never {
  process.stderr.write(`${String(cause)}\n`)
  process.exit(1)
}

async function startSluice(bootstrap: string): Promise<Add> {
  const { name, database } = spec
  const client = new Client({ bootstrap })
  await createOutbox(async (text, values) => pool.query(text, values))
  const queue = await client.jobs(name, { version: 1 })
  queue.work(() => void (counts.run += 1), { concurrency: 100 }).done.catch(fail)
  runPostgresSource(client, { name, database, outbox: true }).catch(fail)
  const outbox = outboxJobs(name)
  return async (sql) => outbox.add(sql, job)
}

/** With its default of one job every two seconds, pg-boss would be no match. */
async function startPgBoss(directory: string): Promise<Add> {
  const { name, database } = spec
  const url = pathToFileURL(createRequire(`${directory}/`).resolve('pg-boss')).href
  const library = (await import(url)) as { readonly PgBoss: new (url: string) => PgBoss }
  const boss = new library.PgBoss(database)
  boss.on('error', fail)
  await boss.start()
  await boss.createQueue(name)
  const options = {
    batchSize: 1000,
    burstWhenBatchFull: true,
    pollingIntervalSeconds: 0.5,
    localConcurrency: 2,
  }
  await boss.work(name, options, async ({ length }) => Promise.resolve(void (counts.run += length)))
  return async (executeSql) => boss.send(name, job, { db: { executeSql } })
}

async function send(add: Add): Promise<never> {
  const connection = await pool.connect()
  const sql: RunSql = async (text, values) => connection.query(text, values)
  for (;;) {
    while (counts.added - counts.run >= waitingCountMax) await pause(5)
    await connection.query('BEGIN')
    await add(sql)
    await connection.query('COMMIT')
    counts.added += 1
  }
}

/** Workers take jobs in batches, so a window begins and ends with one. */
async function nextBatch(): Promise<number> {
  for (const before = counts.run; counts.run === before;) await pause(2)
  return counts.run
}

const { queue } = spec
const add = await (queue.type === 'sluice'
  ? startSluice(queue.bootstrap)
  : startPgBoss(queue.directory))
for (let index = 0; index < connectionCount; index++) send(add).catch(fail)
await nextBatch()
await pause(spec.warmUpSeconds * 1000)
const before = await nextBatch()
const window = new Window('pids' in queue ? queue.pids : [])
const postgresBefore = childrenSeconds(spec.postmasterPid)
await pause(spec.seconds * 1000)
const count = (await nextBatch()) - before
const { recordsPerSecond, clientCpuSeconds, brokerCpuSeconds } = window.end(count)
const postgresSeconds = childrenSeconds(spec.postmasterPid) - postgresBefore
const result: OutboxResult = {
  jobsPerSecond: recordsPerSecond,
  cpuMicros: ((clientCpuSeconds + brokerCpuSeconds + postgresSeconds) * 1e6) / count,
}
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit()) // The workers would keep the process alive.
