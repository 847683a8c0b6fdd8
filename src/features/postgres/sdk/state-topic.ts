/**
 * The layout of a connector's state topic, and the reader of its consistent points. Each entry is a JSON value. Those
 * that change often have their own partitions, so that they are found at the end, and so that an open transaction does
 * not hide the status.
 */
import { type ProducerRecord } from '../../../app/sdk/index.ts'
import { connectorError } from './errors.ts'
import { TopicReader, type ReadingClient } from './topic-reader.ts'
import { present } from '../../../base/assert.ts'
import { connectorTopic } from '../../../cluster/ownership/core/names.ts'
import {
  type ConsistentPoint,
  type StoredLayouts,
  type StoredPoint,
} from '../core/consistent-point.ts'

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

/** Reads the newest consistent point of a source from its state topic. */
export class PointReader {
  readonly #reader: TopicReader
  #end = 0
  #layouts: StoredLayouts | undefined
  #point: ConsistentPoint | undefined

  constructor(client: ReadingClient, source: string, signal: AbortSignal) {
    this.#reader = new TopicReader(client, connectorTopic(source, 'source'), signal)
  }

  /** Undefined until the source has written a point. It reads only what is new since the last call. */
  async latest(): Promise<ConsistentPoint | undefined> {
    const ends = await this.#reader.offsets('latest')
    const end = ends[partitionOfEntry('point')] ?? 0
    if (end === this.#end) return this.#point
    const stored = (await readEntry(this.#reader, 'point', ends, this.#end)) as
      | StoredPoint
      | undefined
    if (stored !== undefined) {
      if (this.#layouts?.sequence !== stored.layoutsSequence)
        this.#layouts = (await readEntry(
          this.#reader,
          'layouts',
          await this.#reader.stableEnds(),
        )) as StoredLayouts | undefined
      // Newer layouts have committed with a newer point, which the next call finds.
      if (this.#layouts?.sequence !== stored.layoutsSequence) return this.#point
      const { format, tables } = this.#layouts
      this.#point = {
        sequence: stored.sequence,
        lsn: stored.lsn,
        format,
        tables: tables.map((layout, at) => ({
          ...layout,
          ...present(stored.tables[at], 'the offsets of a table'),
        })),
      }
    }
    this.#end = end
    return this.#point
  }
}
