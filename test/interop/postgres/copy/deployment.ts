/** The two databases of a seed, and the connectors between them. */
import { join } from 'node:path'
import { type Client } from '../../../../src/app/sdk/index.ts'
import { type TemporaryCluster } from '../../../processes/temporary-cluster.ts'
import { type Postgres } from '../../apps/postgres.ts'
import { outputOf } from '../../external-programs.ts'
import { ConnectorProcess } from './connector-process.ts'
import { type Plan } from './plan.ts'
import { markTable, secretValue, type Table } from './schema.ts'
import { type View } from './states.ts'

export interface Servers {
  readonly running: TemporaryCluster
  readonly client: Client
  readonly source: Postgres
  readonly target: Postgres
}

function viewOf({ name, traits, identity }: Table, { hasSelections }: Plan): View {
  if (!hasSelections) return { name }
  return {
    name,
    ...(traits.includes('secret') && { omitted: 'secret' }),
    // A condition that is NULL leaves the row out too.
    ...(identity === 'FULL' && { rows: 'n % 3 <> 0 AND nullif(n % 7, 0) > 0' }),
  }
}

export class Deployment {
  /** Of both databases, and of the source. */
  readonly name: string
  readonly views: readonly View[]
  readonly source: ConnectorProcess
  readonly sinks: readonly ConnectorProcess[]
  /** The servers in the source's URL. */
  hosts: readonly Postgres[]
  readonly #servers: Servers
  readonly #plan: Plan

  constructor(name: string, plan: Plan, servers: Servers, log: (line: string) => void) {
    this.name = name
    this.hosts = [servers.source]
    this.views = [...plan.schema.map((table) => viewOf(table, plan)), { name: markTable }]
    this.#servers = servers
    this.#plan = plan
    const connector = (label: string, rest: () => readonly string[]): ConnectorProcess =>
      new ConnectorProcess(
        () => ['--bootstrap', servers.running.bootstrap, 'connector', ...rest()],
        (line) => {
          log(`[${label}] ${line}`)
        },
      )
    const format = `--format=${plan.format}`
    this.source = connector('source', () => [
      'source',
      name,
      `--database=${this.#sourceUrl()}`,
      format,
      `--partitions=${plan.partitionCount}`,
      ...this.views.flatMap(({ name: table, omitted, rows }) => [
        `--table=${table}`,
        ...(omitted === undefined ? [] : [`--exclude-column=${table}.${omitted}`]),
        ...(rows === undefined ? [] : [`--where=${table}: ${rows}`]),
      ]),
    ])
    const sink = (suffix: string, ...flags: readonly string[]): ConnectorProcess =>
      connector(suffix, () => [
        'sink',
        `${name}-${suffix}`,
        `--database=${servers.target.url(name)}`,
        ...(plan.sink === 'dumped' ? [] : ['--create-table']),
        ...flags,
      ])
    this.sinks =
      plan.sink === 'topics'
        ? this.views.map((view, at) =>
            sink(`sink${at}`, format, `--topic=${this.topicOf(view)}`, `--table=${view.name}`),
          )
        : [sink('sink', `--source=${name}`)]
  }

  topicOf({ name }: View): string {
    return `${this.name}.${name.replaceAll('"', '')}`
  }

  async createDatabases(sql: string): Promise<void> {
    const { source, target } = this.#servers
    const { name } = this
    for (const server of [source, target]) await server.execute(`CREATE DATABASE ${name}`)
    await source.execute(sql, name)
    const settings = this.#plan.settings.map((one) => `ALTER DATABASE ${name} SET ${one};`)
    for (const server of [source, target]) await server.execute(settings.join(''))
  }

  async prepareTarget(): Promise<void> {
    const { source, target } = this.#servers
    const dump = ['--schema-only', '--no-publications', source.url(this.name)]
    const schema =
      this.#plan.sink === 'dumped'
        ? await outputOf(join(source.bin, 'pg_dump'), dump)
        : 'CREATE SCHEMA sales; CREATE EXTENSION citext SCHEMA public'
    await target.execute(`${schema};\nCHECKPOINT`, this.name)
  }

  async compactSoon(): Promise<void> {
    for (const view of this.views.filter(({ name }) => name !== 'public.keyless'))
      await this.#servers.client.admin.alterConfig(
        { type: 'topic', name: this.topicOf(view) },
        {
          'min.compaction.lag.ms': '0',
          'min.cleanable.dirty.ratio': '0.01',
          'segment.ms': '1000',
        },
      )
  }

  /** Throws if a record has the value of a column that is left out. */
  async checkOmissions(): Promise<void> {
    for (const view of this.views.filter(({ omitted }) => omitted !== undefined)) {
      await using consumer = this.#servers.client.consumer({ from: 'earliest' })
      for await (const { value } of consumer.subscribe(this.topicOf(view), { until: 'end' }))
        if (Buffer.from(value ?? []).includes(secretValue))
          throw new Error(`${this.topicOf(view)} has a column that is left out`)
    }
  }

  /** The cluster serves the next seed too. */
  async remove(): Promise<void> {
    const { admin } = this.#servers.client
    await Promise.all([this.source, ...this.sinks].map(async (one) => one.kill()))
    for (const { name } of await admin.listTopics())
      if (name.startsWith(this.name)) await admin.deleteTopic(name)
  }

  #sourceUrl(): string {
    const hosts = this.hosts.map(({ port }) => `127.0.0.1:${port}`).join()
    const attributes = this.hosts.length > 1 ? '?target_session_attrs=read-write' : ''
    return `postgres://postgres@${hosts}/${this.name}${attributes}`
  }
}
