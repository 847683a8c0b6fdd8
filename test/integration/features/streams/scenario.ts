/** A one-broker cluster with input topics of strings, on which a test runs a topology that writes to the topic `out`. */
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type ApplicationStatus } from '../../../../src/features/streams/core/topology/application-status.ts'
import { type KStream } from '../../../../src/features/streams/core/topology/builder/dsl.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { type ConsumedRecord } from '../../../../src/client/consumer/consumed-record.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { fetchAppStatus } from '../../../../src/features/streams/client/plan/app-status.ts'
import { type StreamsOptions } from '../../../../src/features/streams/client/streams-options.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Interceptor, startCluster } from '../../client/start-cluster.ts'
import { collect, droppedRecords, type Instance, startInstance } from './instances.ts'

export type Texts = KStream<string | undefined, string>

export type Definition = (dsl: {
  readonly builder: StreamsBuilder
  readonly stream: (name: string) => Texts
}) => Texts

interface Scenario extends AsyncDisposable {
  readonly cluster: TestCluster
  readonly client: Client
  readonly producer: Producer
  readonly output: readonly ConsumedRecord<string, string>[]
  /** Writes records with the key `k`. Their values default to their timestamps. */
  readonly write: (
    topic: string,
    partition: number,
    timesMs: readonly number[],
    value?: string,
  ) => Promise<void>
  readonly start: (
    define: Definition,
    options?: Partial<StreamsOptions>,
    interceptor?: Interceptor,
  ) => Instance
  /** Advances virtual time, and returns all values written so far. */
  readonly outputAfter: (ms: number) => Promise<readonly string[]>
  /** Returns the records of `app-dropped-records`. Each header is a field, without the prefix `dead-letter-`. */
  readonly dropped: () => Promise<readonly Readonly<Record<string, unknown>>[]>
  readonly status: () => Promise<ApplicationStatus>
}

/** These tests observe results between two commits, where a transaction would hide them. */
const prompt = { guarantee: 'at-least-once' } as const

export async function scenario(
  partitionCounts: Readonly<Record<string, number>>,
): Promise<Scenario> {
  const cluster = await startCluster(1)
  const client = cluster.client()
  for (const [name, partitions] of Object.entries({ ...partitionCounts, out: 1 }))
    await client.admin.createTopic(name, { partitions })
  const producer = client.producer()
  const output = collect(client, textTopic('out'))
  const instances: Instance[] = []
  return {
    cluster,
    client,
    producer,
    output,
    write: async (name, partition, timesMs, value) => {
      const records = timesMs.map((ms) => ({
        key: 'k',
        value: value ?? `${ms}`,
        partition,
        timestampMs: ms,
      }))
      await producer.sendMany(textTopic(name), records)
      await producer.flush()
    },
    start: (define, options, interceptor) => {
      const builder = new StreamsBuilder()
      define({ builder, stream: (name) => builder.stream(textTopic(name)) }).to(textTopic('out'))
      const instance = startInstance(
        cluster,
        builder.build(),
        { ...prompt, ...options },
        interceptor,
      )
      instances.push(instance)
      return instance
    },
    outputAfter: async (ms) => {
      await cluster.advance(ms)
      return output.map(({ value }) => value)
    },
    dropped: async () => droppedRecords(client),
    status: async () => fetchAppStatus(client.connection(), 'app'),
    [Symbol.asyncDispose]: async () => {
      for (const { kill } of instances) kill()
      await client.close()
      await cluster.close()
    },
  }
}

export const times = (count: number, fromMs = 0): readonly number[] =>
  Array.from({ length: count }, (_, at) => fromMs + at)

/** Emits `START=COUNT` for each closed window of 100 ms. */
export function counted(from: Texts): Texts {
  return from
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 100, graceMs: 0 }), { emit: 'on-window-close' })
    .count({ store: 'counts', retentionMs: 100 })
    .toStream()
    .map((count, { key, startMs }) => [key, `${startMs}=${count}`])
}
export const rekeyed = (from: Texts): Texts => from.selectKey(() => 'k')
export const rekeyedCount: Definition = ({ stream }) => counted(rekeyed(stream('in')))

/** Sends a stream through the user's topic `middle`. */
export function through(from: Texts, stream: (name: string) => Texts): Texts {
  from.to(textTopic('middle'))
  return stream('middle')
}
