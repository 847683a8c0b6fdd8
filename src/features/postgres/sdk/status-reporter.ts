/** Tracks the status of one instance, and publishes it. A failed report never stops the connector. */
import { isDeepStrictEqual } from 'node:util'
import { commandLine } from '../../../base/command-line.ts'
import { connectorTopic, connectorTopicConfigs } from '../../../cluster/ownership/core/names.ts'
import { type Client, type Producer } from '../../../app/sdk/index.ts'
import { connectorError } from './errors.ts'
import {
  type ConnectorOptions,
  isCopy,
  isOutbox,
  nameOf,
  type PostgresSinkOptions,
} from './options.ts'
import { type OutboxBacklog } from './outbox/outbox-tables.ts'
import { entryRecord, stateEntries } from './state-topic.ts'
import { type ConnectorStatus, failedTablesMax, unknownStatus } from './status.ts'

const timeoutMs = 3000
const unresponsiveMsMin = 10_000
const samplesMax = 10_000

export class StatusReporter {
  readonly #client: Client
  readonly #options: ConnectorOptions | PostgresSinkOptions
  readonly #producer: Producer
  readonly #topic: string
  #status: ConnectorStatus
  #lastRejection: string | null = null
  #hasTopic = false
  /** Set while a ping awaits its response. */
  #pingedAtMs: number | undefined
  /** When the input first had each end that the connector has not reached. */
  #samples: { readonly end: number; readonly atMs: number }[] = []

  constructor(client: Client, kind: ConnectorStatus['kind'], options: ConnectorOptions) {
    this.#client = client
    this.#options = options
    this.#producer = client.producer()
    this.#topic = connectorTopic(options.name, kind)
    this.#status = {
      ...unknownStatus({ name: options.name, kind }),
      ...(isOutbox(options) && { isOutbox: true }),
    }
  }

  get isClientClosed(): boolean {
    return this.#producer.isClosed
  }

  /** Creates the state topic. Call it after the first checks, so that a mistyped command leaves no connector behind. */
  async register(): Promise<void> {
    const { name, kind } = this.#status
    const other = kind === 'sink' ? 'source' : 'sink'
    const topics = new Set((await this.#client.admin.listTopics()).map((topic) => topic.name))
    if (topics.has(connectorTopic(name, other)))
      throw connectorError(
        `a ${other} is already named ${name}. Choose another name. To see those in use: ${commandLine('connector list', [])}`,
      )
    const options = {
      partitions: stateEntries[kind].length,
      config: connectorTopicConfigs,
      ifNotExists: true,
    }
    if (!topics.has(this.#topic)) await this.#client.admin.createTopic(this.#topic, options)
    this.#hasTopic = true
  }

  /** Reports continue while PostgreSQL hangs, so they must say that their measurements are old. */
  async timePing(ping: Promise<unknown>): Promise<void> {
    this.#pingedAtMs = performance.now()
    await ping.finally(() => (this.#pingedAtMs = undefined))
  }

  wrote(count: number): void {
    this.#status = { ...this.#status, recordCount: this.#status.recordCount + count }
  }

  rejected(error: string): void {
    this.#lastRejection = error
    this.#status = { ...this.#status, error, rejectedCount: this.#status.rejectedCount + 1 }
  }

  /** Takes all tables that a source is not capturing now. */
  async tablesFailed(all: ConnectorStatus['failedTables']): Promise<void> {
    const failedTables = all.slice(0, failedTablesMax)
    const { name, failedTables: before } = this.#status
    if (isDeepStrictEqual(failedTables, before)) return
    for (const { table, error } of failedTables)
      // @warning stops: A PostgreSQL source has stopped capturing one table, and repairs its topic with a snapshot later.
      if (before.every((one) => one.error !== error))
        this.#client.log('warn', 'connector-advice', {
          name,
          reason: `Source ${name} is not capturing ${table}: ${error}`,
        })
    this.#lastRejection = failedTables[0]?.error ?? null
    this.#status = { ...this.#status, failedTables, error: this.#lastRejection }
    await this.report()
  }

  measured(position: number, end: number): void {
    const nowMs = performance.now()
    if (this.#samples.length < samplesMax) this.#samples.push({ end, atMs: nowMs })
    this.#samples = this.#samples.filter((sample) => sample.end > position)
    const lagMs = Math.round(nowMs - (this.#samples[0]?.atMs ?? nowMs))
    this.#status = { ...this.#status, lag: Math.max(0, end - position), lagMs }
  }

  measuredOutbox({ waitingCount, failedCount, oldestMs, firstError }: OutboxBacklog): void {
    const { name } = this.#status
    // @warning waits: A row of a PostgreSQL outbox cannot be delivered. It stays in `sluice.outbox_failed`, and is retried.
    if (firstError !== null && firstError !== this.#lastRejection)
      this.#client.log('warn', 'connector-advice', {
        name,
        reason: `Source ${name} cannot deliver ${firstError}`,
      })
    this.#lastRejection = firstError
    const lag = { lag: waitingCount, lagMs: Math.round(Math.max(0, oldestMs)) }
    this.#status = { ...this.#status, ...lag, rejectedCount: failedCount, error: firstError }
  }

  async enter(state: ConnectorStatus['state'], error = this.#lastRejection): Promise<void> {
    const before = this.#status.state
    if (state === before && state !== 'retrying') return
    this.#status = { ...this.#status, state, error, lag: null, lagMs: null }
    // The published status is that of the active instance.
    await this.report(state !== 'standby' && !(before === 'standby' && state === 'stopped'))
  }

  async report(isPublished = this.#status.state !== 'standby'): Promise<void> {
    if (this.#status.state === 'unknown') return
    const status = { ...this.#status, ...this.#unresponsiveness(), reportedAtMs: Date.now() }
    if (isPublished) await this.#publish(status).catch(() => undefined)
    if (status.state === this.#status.state) this.#options.onStatus?.(status)
  }

  /** A sink measures its lag in the cluster, so that stays known. */
  #unresponsiveness(): Partial<ConnectorStatus> {
    const unresponsiveMs = Math.round(performance.now() - (this.#pingedAtMs ?? Infinity))
    if (unresponsiveMs < unresponsiveMsMin) return {}
    return { unresponsiveMs, ...(this.#status.kind === 'source' && { lag: null, lagMs: null }) }
  }

  async #publish(status: ConnectorStatus): Promise<void> {
    this.#hasTopic ||= (await this.#client.admin.listTopics({ timeoutMs })).some(
      ({ name }) => name === this.#topic,
    )
    if (!this.#hasTopic) return
    // A dead-letter retry must know which topic a sink reads.
    const options = this.#options
    const input = 'topic' in options && !isCopy(options) && { topic: nameOf(options.topic) }
    const entry = { ...input, ...('source' in options && { source: options.source }), ...status }
    await this.#producer.send(this.#topic, entryRecord('status', entry), { timeoutMs })
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs: 0 }).catch(() => undefined)
  }
}
