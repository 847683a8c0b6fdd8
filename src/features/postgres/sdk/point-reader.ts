/** Reads the newest consistent point of a source from its state topic. */
import { present } from '../../../base/assert.ts'
import { connectorTopic } from '../../../cluster/ownership/core/names.ts'
import {
  type ConsistentPoint,
  type StoredLayouts,
  type StoredPoint,
} from '../core/consistent-point.ts'
import { partitionOfEntry, readEntry } from './state-topic.ts'
import { type ReadingClient, TopicReader } from './topic-reader.ts'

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
