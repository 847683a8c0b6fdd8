/**
 * Finds the last record of a key in a topic. It reads ever longer tails, and remembers the offset of each key that it
 * passes, so that it reads a record at most once for all lookups together.
 */
import { type CapturedTable } from '../../core/tables.ts'
import { partitionOfKey } from '../../../../app/sdk/index.ts'
import { type RawRecord, stringOf, TopicReader } from '../topic-reader.ts'
import { DiskMap } from './disk-map.ts'
import { type SourceSession } from './source-session.ts'

/** Reading on to the next wanted offset is cheaper than another request, up to this distance. */
const gapMax = 16

export class TopicIndex implements Disposable {
  readonly #session: SourceSession
  /** One more than the offset, by topic ID and key. */
  readonly #offsets = new DiskMap()
  /** The indexed offsets, by topic ID and partition. */
  readonly #ranges = new Map<string, { from: number; to: number }>()

  constructor(session: SourceSession) {
    this.#session = session
  }

  /** Returns the last value of each key that has one at or after `starts`. No commit may be in progress. */
  async lastValues(
    table: CapturedTable,
    keys: readonly string[],
    starts: readonly number[],
  ): Promise<ReadonlyMap<string, string | undefined>> {
    const values = new Map<string, string | undefined>()
    if (keys.length === 0) return values
    const reader = new TopicReader(this.#session.client, table.topic, this.#session.signal)
    const ends = await reader.stableEnds()
    const partitions = Map.groupBy(keys, (key) =>
      partitionOfKey(Buffer.from(key), table.partitionCount),
    )
    for (const [partition, own] of partitions) {
      const limits = { from: starts[partition] ?? 0, to: ends[partition] ?? 0 }
      const offsets = await this.#offsetsOf(reader, { ...table, partition, ...limits }, own)
      const wanted = new Set(offsets)
      const take = ({ key, value, offset }: RawRecord): void => {
        if (wanted.has(offset)) values.set(stringOf(key) ?? '', stringOf(value))
      }
      let from: number | undefined
      for (const [at, offset] of offsets.entries()) {
        from ??= offset
        if ((offsets[at + 1] ?? Infinity) - offset <= gapMax) continue
        await reader.visit(partition, { from, to: offset + 1 }, take)
        from = undefined
      }
    }
    return values
  }

  [Symbol.dispose](): void {
    this.#offsets.clear()
  }

  /** In ascending order. */
  async #offsetsOf(
    reader: TopicReader,
    {
      topicId,
      partition,
      from,
      to,
    }: { topicId: string; partition: number; from: number; to: number },
    keys: readonly string[],
  ): Promise<readonly number[]> {
    const index = ({ key, offset }: RawRecord): void => {
      const name = topicId + (stringOf(key) ?? '')
      if (this.#offsets.get(name) <= offset) this.#offsets.set(name, offset + 1)
    }
    const known = this.#ranges.get(`${topicId} ${partition}`)
    // After a long pause, catching up would read more than starting over.
    const range =
      known === undefined || to - known.to > known.to - known.from ? { from: to, to } : known
    this.#ranges.set(`${topicId} ${partition}`, range)
    await reader.visit(partition, { from: range.to, to }, index)
    range.to = to
    const found = (): number[] =>
      keys
        .map((key) => this.#offsets.get(topicId + key) - 1)
        .filter((offset) => offset >= Math.max(from, range.from))
    while (range.from > from && found().length < keys.length) {
      const earlier = Math.max(from, range.from - Math.max(gapMax, range.to - range.from))
      await reader.visit(partition, { from: earlier, to: range.from }, index)
      range.from = earlier
    }
    return found().toSorted((one, other) => one - other)
  }
}
