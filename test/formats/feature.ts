/** A feature that stores data: how a release writes that data, and what this version must find in it. */
import type * as Sdk from '../../src/app/sdk/index.ts'
import type * as Streams from '../../src/features/streams/sdk/index.ts'
import { until } from '../chaos/until.ts'

/** A running node, and the SDK and the command of the same build. */
export interface Context {
  /** The `metadata.version` at which the data is written. */
  readonly level: number
  readonly sdk: typeof Sdk
  readonly loadStreams: () => Promise<typeof Streams>
  readonly client: Sdk.Client
  /** A client of this version, because early releases cannot read up to the end of a topic. */
  readonly reader: Sdk.Client
  /** Runs the `sluice` command against the node, and returns its stdout. */
  readonly command: (...args: string[]) => Promise<string>
  /** The directory that is archived. */
  readonly dir: string
  readonly storeUrl: string
  /** Identifiers that the release chose, such as job IDs. They are archived, and are never expected results. */
  readonly ids: Record<string, string>
}

/** An archive that this version has opened. */
export interface OpenArchive extends Context {
  readonly saslAddress: string
  /** The events that `client` has logged as warnings or errors. */
  readonly warnings: readonly string[]
}

export interface Feature {
  readonly name: string
  /** The lowest level whose archive has the feature. Archives never change, so new data needs a new level. */
  readonly level: number
  /** Whether a restore point has the data. If so, `check` also runs on a restored cluster. */
  readonly isBackedUp: boolean
  /** Runs before a clean restart, which moves the records to segment files. */
  readonly write?: (context: Context) => Promise<void>
  /** Runs after that restart and the restore point. The node is then killed. */
  readonly writeLast?: (context: Context) => Promise<void>
  readonly check: (context: OpenArchive) => Promise<void>
}

export const hourMs = 3_600_000
export const dayMs = 24 * hourMs

/** The date at which every archive is written. It is opened an hour later, whatever the host's date is. */
export const writtenAtMs = Date.parse('2025-03-03T12:00:00Z')

export async function waitUntil(
  what: string,
  holds: () => boolean | Promise<boolean>,
): Promise<void> {
  await until(what, 90_000, async () => (await holds()) || undefined)
}

export function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString()
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all = []
  for await (const item of items) all.push(item)
  return all
}

/** Reads the committed records of a topic up to its end. */
export async function recordsOf(
  { reader }: Context,
  topic: string,
): Promise<Sdk.ConsumedRecord<Uint8Array, Uint8Array | undefined>[]> {
  await using consumer = reader.consumer({ from: 'earliest' })
  return await collect(consumer.subscribe(topic, { until: 'end' }))
}

export async function valuesOf(context: Context, topic: string): Promise<(string | undefined)[]> {
  return (await recordsOf(context, topic)).map(({ value }) => textOf(value))
}

/** Creates a topic with one partition, and writes each value in a separate batch. */
export async function fillTopic(
  { client }: Context,
  topic: string,
  values: readonly string[],
  config: Record<string, string> = {},
): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1, config })
  await using producer = client.producer()
  for (const value of values) await producer.send(topic, { value: Buffer.from(value) })
}
