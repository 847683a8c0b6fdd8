/** A PostgreSQL server and a cluster for one suite, and for each test a database with its connectors. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { Pool } from 'pg'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import {
  type ConnectorOptions,
  type ConnectorStatus,
  type DatabaseOptions,
  type PostgresCopyOptions,
  type PostgresSinkOptions,
  type PostgresSourceOptions,
  runPostgresSink,
  runPostgresSource,
} from '../../../src/features/postgres/sdk/index.ts'
import { Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { command } from '../../processes/bundled.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../../processes/temporary-cluster.ts'
import { postgresBin, type PostgresOptions, startTemporaryPostgres } from '../apps/postgres.ts'

export const hasPostgres = postgresBin() !== undefined
export const isInterop = process.env['INTEROP'] === 'all' && hasPostgres
export const polling = { timeout: 60_000, interval: 200 }

interface Servers {
  readonly postgres: Awaited<ReturnType<typeof startTemporaryPostgres>>
  readonly running: TemporaryCluster
}

/** Returns the function that creates a test's database from SQL. */
export function usePipelines(
  nodeCount = 1,
  postgresOptions: PostgresOptions = {},
): (sql: string, databaseOptions?: string) => Promise<Pipeline> {
  let servers: Servers
  let count = 0
  beforeAll(async () => {
    const [postgres, running] = await Promise.all([
      startTemporaryPostgres(postgresOptions),
      startTemporaryCluster({ nodeCount, set: [longFetchTimeout, 'log.cleaner.backoff.ms=500'] }),
    ])
    servers = { postgres, running }
  })
  afterAll(async () =>
    Promise.all([servers.postgres.stop(), servers.running[Symbol.asyncDispose]()]),
  )
  return async (sql, databaseOptions = '') => {
    const name = `db${++count}`
    await servers.postgres.execute(
      `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active; CREATE DATABASE ${name} ${databaseOptions}`,
    )
    const pipeline = new Pipeline(servers, name)
    await pipeline.sql(sql)
    return pipeline
  }
}

export interface Instance {
  readonly status: () => ConnectorStatus | undefined
  /** Resolves with the error's message, or with an empty string after `stop`. */
  readonly ended: Promise<string>
  readonly reach: (state: ConnectorStatus['state']) => Promise<Instance>
  readonly stop: () => Promise<unknown>
}

export class Pipeline {
  /** Of the database, and of its source. */
  readonly name: string
  readonly url: string
  readonly servers: Servers
  readonly client: Client
  readonly #pool: Pool
  #lastError = ''

  constructor(servers: Servers, name: string) {
    const ignore = (): void => undefined
    this.name = name
    this.servers = servers
    this.url = `postgres://postgres@127.0.0.1:${servers.postgres.port}/${name}`
    this.client = new Client({
      bootstrap: servers.running.bootstrap,
      logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    })
    this.#pool = new Pool({ connectionString: this.url }).on('error', ignore)
    onTestFinished(async () => {
      await Promise.all([this.client.close(), this.#pool.end()])
    })
  }

  /** Several statements are one transaction. */
  async sql(text: string): Promise<unknown[][]> {
    return (await this.#pool.query({ text, rowMode: 'array' })).rows
  }

  source(options: Partial<PostgresSourceOptions> = {}): Instance {
    return this.#start(async (common) =>
      runPostgresSource(this.client, { ...common, tables: ['t'], partitions: 3, ...options }),
    )
  }

  outboxSource(options: Partial<DatabaseOptions> = {}): Instance {
    return this.#start(async (common) =>
      runPostgresSource(this.client, { ...common, outbox: true, ...options }),
    )
  }

  /** By default it copies the table `t` to `copy`. */
  sink(options: Partial<PostgresSinkOptions> = {}): Instance {
    const defaults = {
      name: `${this.name}-sink`,
      topic: this.topicOf('t'),
      table: 'copy',
      createTable: true,
    }
    return this.#start(async (common) =>
      runPostgresSink(this.client, { ...common, ...defaults, ...options }),
    )
  }

  /** Copies a whole source to this database. */
  copy(options: Partial<PostgresCopyOptions> & { readonly source: string }): Instance {
    return this.#start(async (common) =>
      runPostgresSink(this.client, { ...common, name: `${this.name}-copy`, ...options }),
    )
  }

  /** Runs `sluice connector …` in a process. */
  spawn(
    args: readonly string[],
    program = command,
  ): { readonly child: ChildProcess; readonly output: () => string } {
    const child = spawn(process.execPath, [
      program,
      '--bootstrap',
      this.servers.running.bootstrap,
      'connector',
      ...args,
      '--database',
      this.url,
    ])
    let output = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
    child.on('close', (status) => {
      if (status !== null) this.#lastError = output
    })
    onTestFinished(async () => {
      if (child.kill('SIGKILL')) await once(child, 'exit')
    })
    return { child, output: () => output }
  }

  topicOf(table: string): string {
    return `${this.name}.public.${table}`
  }

  /** The committed values of each key, in order. */
  async history(name = this.topicOf('t')): Promise<Record<string, unknown[]>> {
    await using consumer = this.client.consumer({ from: 'earliest' })
    const history: Record<string, unknown[]> = {}
    const handle = topic(name, { key: serde.string, value: serde.nullable(serde.json()) })
    for await (const { key = '', value } of consumer.subscribe(handle, { until: 'end' }))
      (history[key] ??= []).push(value ?? null)
    return history
  }

  /** Waits until PostgreSQL finds no row whose text differs. */
  async expectEqual(one = 't', other = 'copy', options = polling): Promise<void> {
    const [left, right] = [one, other].map((from) => `SELECT each::text FROM ${from} each`)
    const sql = `(${left} EXCEPT ALL ${right}) UNION ALL (${right} EXCEPT ALL ${left}) LIMIT 6`
    this.#lastError = ''
    await expect
      .poll(async () => (this.#lastError === '' ? this.sql(sql) : []), options)
      .toEqual([])
    expect(this.#lastError).toBe('')
  }

  /** Like `expectEqual`, for a table in two databases. */
  async expectCopyOf(source: Pipeline, table: string): Promise<void> {
    const sql = `SELECT count(*), md5(string_agg(each::text, '' ORDER BY each::text)), max(each::text) FROM ${table} each`
    const expected = await source.sql(sql)
    const errors = (): string => source.#lastError + this.#lastError
    await expect
      .poll(async () => (errors() === '' ? this.sql(sql) : expected), polling)
      .toEqual(expected)
    expect(errors()).toBe('')
  }

  #start(run: (options: ConnectorOptions) => Promise<void>): Instance {
    const stopping = new AbortController()
    let status: ConnectorStatus | undefined
    const options = {
      name: this.name,
      database: this.url,
      signal: stopping.signal,
      onStatus: (now: ConnectorStatus) => (status = now),
    }
    const ended = run(options).then(
      () => '',
      (error: unknown) => (this.#lastError = String(error)),
    )
    const instance: Instance = {
      status: () => status,
      ended,
      reach: async (state) => {
        await expect
          .poll(() => `${status?.state} ${status?.error}`, polling)
          .toMatch(new RegExp(`^(${state}|failed)`))
        expect(status?.state, status?.error ?? '').toBe(state)
        return instance
      },
      stop: async () => {
        stopping.abort()
        return ended
      },
    }
    onTestFinished(async () => {
      await instance.stop()
    })
    return instance
  }
}
