/**
 * The layout of a connector's state topic. Each entry is a JSON value. Those that change often have their own partitions,
 * so that they are found at the end, and so that an open transaction does not hide the status.
 */
import { type ProducerRecord } from '../../../app/sdk/index.ts'
import { connectorError } from './errors.ts'
import { type TopicReader } from './topic-reader.ts'

/** In partition order. */
export const stateEntries = { sink: ['status'], source: ['status', 'position', 'capture'] } as const
const partitions = { status: 0, position: 1, point: 1, capture: 2, layouts: 2 }
type Entry = keyof typeof partitions

export function partitionOfEntry(key: Entry): number {
  return partitions[key]
}

/** Sluice 0.5.0 would take a table in a snapshot for complete, so it must reject `capture`. */
const versions = { status: 1, position: 1, point: 1, capture: 2, layouts: 1 }

export function entryRecord(key: Entry, value: object | null): ProducerRecord<string, string> {
  return {
    key,
    partition: partitions[key],
    value: JSON.stringify({ version: versions[key], value }),
  }
}

/** Returns undefined if the entry is null, or has no record from the offset `start` on. */
export async function readEntry(
  reader: TopicReader,
  key: Entry,
  ends: readonly number[],
  start = 0,
): Promise<unknown> {
  const partition = partitions[key]
  const end = ends[partition] ?? 0
  const text = (await reader.latestValues(partition, end, new Set([key]), start)).get(key)
  return text === undefined ? undefined : parseEntry(key, text)
}

export function parseEntry(key: Entry, text: string): unknown {
  if (![1, versions[key]].some((version) => text.startsWith(`{"version":${version},`)))
    throw connectorError(
      `the connector's ${key} has an unknown format. Use the version of Sluice that wrote it`,
    )
  return Reflect.get(Object(JSON.parse(text)), 'value') ?? undefined
}
