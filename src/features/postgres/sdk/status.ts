/** Reads the status that connectors publish. The CLI, `doctor` and the console use it, so it loads no driver. */
import { connectorOfTopic } from '../../../cluster/ownership/core/names.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { readEntry } from './state-topic.ts'
import { type ReadingClient, TopicReader } from './topic-reader.ts'

/** The status of a connector. */
export interface ConnectorStatus {
  /** Name of the connector. */
  readonly name: string
  /** A source reads PostgreSQL, and a sink writes to it. */
  readonly kind: 'source' | 'sink'
  /**
   * `offline`: no instance has reported for 30 s. `unknown`: the status cannot be read. Only `onStatus` receives `standby`.
   *
   * `snapshot`: a source is copying at least one table. `retrying`: the database or the cluster is unavailable. `failed`: it
   * has exited with `error`. `stopped`: it was stopped cleanly.
   */
  readonly state:
    | 'standby'
    | 'snapshot'
    | 'running'
    | 'retrying'
    | 'failed'
    | 'stopped'
    | 'offline'
    | 'unknown'
  /** Set for a source that delivers an outbox. */
  readonly isOutbox?: true
  /** Bytes of WAL that a source has not processed, rows in its outbox, or offsets that a sink has not processed. Null if unknown. */
  readonly lag: number | null
  /** How long the oldest unprocessed input has been waiting while this instance ran, in ms. Null if unknown. */
  readonly lagMs: number | null
  /** How long PostgreSQL has not responded to the instance, in ms. Set from 10 s on. The lag of a source is then unknown. */
  readonly unresponsiveMs?: number
  /** Records that the instance has written since it started. */
  readonly recordCount: number
  /** Records that the sink instance has dead-lettered or skipped, or the rows that are now in `sluice.outbox_failed`. */
  readonly rejectedCount: number
  /** Why the connector is retrying or has failed, or else the error of its first failed table or last rejected record. */
  readonly error: string | null
  /** The tables that a source is not capturing, while its others flow. Up to 100. */
  readonly failedTables: readonly { readonly table: string; readonly error: string }[]
  /** Time of the report, in ms since the Unix epoch. */
  readonly reportedAtMs: number | null
}

export const failedTablesMax = 100
const offlineAfterMs = 30_000
const concurrencyMax = 8
const reportedStates = ['snapshot', 'running', 'retrying', 'failed', 'stopped'] as const

export function unknownStatus({
  name,
  kind,
}: Pick<ConnectorStatus, 'name' | 'kind'>): ConnectorStatus {
  return {
    name,
    kind,
    state: 'unknown',
    lag: null,
    lagMs: null,
    recordCount: 0,
    rejectedCount: 0,
    error: null,
    failedTables: [],
    reportedAtMs: null,
  }
}

/** The connectors whose state topics the caller may describe, by name. */
export async function readConnectors(
  client: ReadingClient,
  timeoutMs = 5000,
): Promise<readonly ConnectorStatus[]> {
  const topics = (await client.admin.listTopics()).map(({ name }) => name).toSorted()
  const connectors = topics.flatMap((topic) => {
    const connector = connectorOfTopic(topic)
    return connector === undefined ? [] : { topic, unknown: unknownStatus(connector) }
  })
  return mapBounded(concurrencyMax, connectors, async ({ topic, unknown }) => {
    const signal = AbortSignal.timeout(timeoutMs)
    const reader = new TopicReader(client, topic, signal)
    try {
      return statusOf(unknown, await readEntry(reader, 'status', await reader.offsets('latest')))
    } catch (cause) {
      const isTimeout = signal.aborted || !(cause instanceof Error)
      return {
        ...unknown,
        error: isTimeout ? `${topic} was not read within ${timeoutMs} ms` : cause.message,
      }
    }
  })
}

/** Any client with the ACL can write to the topic, so no field is trusted. */
function statusOf(unknown: ConnectorStatus, stored: unknown): ConnectorStatus {
  const field = (name: keyof ConnectorStatus): unknown => Reflect.get(Object(stored), name)
  const integer = (name: keyof ConnectorStatus): number | null =>
    Number.isSafeInteger(field(name)) ? Number(field(name)) : null
  const state = reportedStates.find((one) => one === field('state'))
  const [reportedAtMs, error] = [integer('reportedAtMs'), field('error')]
  if (state === undefined || reportedAtMs === null) return unknown
  const isOffline =
    state !== 'failed' && state !== 'stopped' && Date.now() - reportedAtMs > offlineAfterMs
  const unresponsiveMs = isOffline ? null : integer('unresponsiveMs')
  return {
    ...unknown,
    ...(field('isOutbox') === true && { isOutbox: true }),
    state: isOffline ? 'offline' : state,
    lag: isOffline ? null : integer('lag'),
    lagMs: isOffline ? null : integer('lagMs'),
    ...(unresponsiveMs !== null && { unresponsiveMs }),
    recordCount: integer('recordCount') ?? 0,
    rejectedCount: integer('rejectedCount') ?? 0,
    error: typeof error === 'string' ? error.slice(0, 2000) : null,
    failedTables: failedTablesOf(field('failedTables')),
    reportedAtMs,
  }
}

function failedTablesOf(stored: unknown): ConnectorStatus['failedTables'] {
  return (Array.isArray(stored) ? stored : []).slice(0, failedTablesMax).flatMap((one: unknown) => {
    const [table, error] = ['table', 'error'].map((name): unknown => Reflect.get(Object(one), name))
    return typeof table === 'string' && typeof error === 'string'
      ? { table: table.slice(0, 300), error: error.slice(0, 2000) }
      : []
  })
}
