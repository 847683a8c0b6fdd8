/** A one-broker cluster with topics of JSON numbers, for tests that start several versions of the application `app`. */
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { type Topology } from '../../../../src/features/streams/core/topology/topology.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic, type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type StreamsOptions } from '../../../../src/features/streams/client/streams-options.ts'
import { startCluster, warningsTo } from '../../client/start-cluster.ts'

export type Define = (builder: StreamsBuilder) => unknown
export type Pair = readonly [key: string, value: number]

export const serdes = { key: serde.string, value: serde.json<number>() }
export const numbers = (name: string): TopicHandle<string, number> => topic(name, serdes)

export function topologyOf(define: Define): Topology {
  const builder = new StreamsBuilder()
  define(builder)
  return builder.build()
}

/** The values `from` to `to - 1`, spread over `keyCount` keys. */
export function pairs(from: number, to: number, keyCount = 10): Pair[] {
  return Array.from({ length: to - from }, (_, at) => [`k${(from + at) % keyCount}`, from + at])
}

export async function rowsOf(app: StreamsApp, store: string): Promise<Record<string, unknown>> {
  return Object.fromEntries(
    (await app.store(store).all()).map(({ key, value }) => [String(key), value] as const),
  )
}

// eslint-disable-next-line @typescript-eslint/explicit-module-boundary-types -- the type would repeat the functions below
export async function appFixture(
  topics: Readonly<Record<string, number>>,
  shared: Partial<StreamsOptions> = {},
) {
  const cluster = await startCluster(1)
  const warnings: string[] = []
  const logger = warningsTo((...parts) => void warnings.push(JSON.stringify(parts)))
  const client = cluster.client({ logger })
  for (const [name, partitions] of Object.entries(topics))
    await client.admin.createTopic(name, { partitions })
  const apps: StreamsApp[] = []
  const send = async (name: string, records: readonly Pair[]): Promise<void> => {
    await using producer = client.producer()
    await producer.sendMany(
      numbers(name),
      records.map(([key, value]) => ({ key, value })),
    )
  }
  const create = (define: Define, options: Partial<StreamsOptions> = {}, on = client) => {
    const app = new StreamsApp(on, topologyOf(define), {
      applicationId: 'app',
      ...shared,
      ...options,
    })
    app.finished.catch(() => undefined)
    apps.push(app)
    return app
  }
  /** Starts a version, and gives it the time to process and commit its input. */
  const run = async (...args: Parameters<typeof create>): Promise<StreamsApp> => {
    const app = create(...args)
    await app.start()
    await cluster.advance(4000)
    return app
  }
  const read = async (name: string): Promise<Pair[]> => {
    await using consumer = client.consumer({ from: 'earliest' })
    const records: Pair[] = []
    for await (const { key = '', value } of consumer.subscribe(numbers(name), { until: 'end' }))
      records.push([key, value])
    return records
  }
  const close = async (): Promise<void> => {
    await Promise.all(apps.map(async (app) => app.close()))
    await cluster.close()
  }
  return { cluster, client, warnings, send, create, run, read, [Symbol.asyncDispose]: close }
}
