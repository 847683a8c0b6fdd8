/** Reads ranges of a sink's topics, and finds out what retention and compaction have taken from them. */
import { type SourceRecord } from '../../core/source-rows.ts'
import { type Completeness } from '../../core/tombstone-guard.ts'
import { jsonNullsHeader } from '../../core/values.ts'
import { type Consumer, type RecordBatch, SluiceError } from '../../../../app/sdk/index.ts'
import { type Session } from '../connector.ts'
import { connectorError } from '../errors.ts'
import { type RawRecord, stringOf, TopicReader } from '../topic-reader.ts'
import { type Feed } from './offset-table.ts'
import { type TopicCopy } from './topic-copy.ts'

type Reading = Pick<Session<unknown>, 'client' | 'signal'>

export async function observeRetention(
  { client, signal }: Reading,
  topic: string,
): Promise<Completeness> {
  const atMs = Date.now()
  const entries = await client.admin
    .describeConfig({ type: 'topic', name: topic }, { signal })
    .catch((cause: unknown) => {
      // One broker may lag behind the creation of the topic. The next session finds out whether it was deleted.
      const isUnknown = cause instanceof SluiceError && cause.code === 'UNKNOWN_TOPIC_OR_PARTITION'
      throw isUnknown ? new SluiceError('NOT_READY', cause.message, { isRetriable: true }) : cause
    })
  const config = new Map(entries.map(({ key, value }) => [key, value]))
  const isCompacted = config.get('cleanup.policy')?.includes('compact') === true
  return {
    atMs,
    retentionMs: isCompacted ? Number(config.get('delete.retention.ms') ?? 0) : Infinity,
  }
}

/** Reads topics from the given offsets to their current ends. */
async function scan(
  { signal }: Reading,
  consumer: Consumer,
  starts: ReadonlyMap<string, readonly number[]>,
  visit: (batch: RecordBatch<Uint8Array, Uint8Array | undefined>) => Promise<void>,
): Promise<void> {
  const batches = consumer.batches([...starts.keys()], {
    from: ({ topic, partition }) => starts.get(topic)?.[partition] ?? 'latest',
    until: 'end',
    recordCountMax: 2000,
    signal,
  })
  for await (const batch of batches) await visit(batch)
  // The loop also ends when the client closes, which must not look like the end of the topics.
  if (consumer.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
}

const consumerOptions = { bufferBytesMax: 8_388_608, fetchWaitMsMax: 10 }

export interface ReadResult {
  readonly copy: TopicCopy
  /** The point's end offsets, unless the markers of its transaction are not written yet. */
  readonly positions: number[]
  /** A partition in which records were compacted or aborted. */
  readonly removedFrom: number | undefined
  /** No record after `positions` was committed before this time. */
  readonly completeAtMs: number
}

export async function readToPoint(
  reading: Reading,
  copies: readonly TopicCopy[],
  stage: (topic: string, records: readonly SourceRecord[]) => Promise<void>,
): Promise<readonly ReadResult[]> {
  const startedAtMs = Date.now()
  const layouts = new Map(copies.map(({ layout }) => [layout.topic, layout]))
  /** By topic and partition, the timestamp of the first record beyond the point. */
  const beyond = new Map(copies.map(({ layout }) => [layout.topic, new Map<number, number>()]))
  await using consumer = reading.client.consumer(consumerOptions)
  const starts = new Map(copies.map(({ layout, positions }) => [layout.topic, positions]))
  await scan(reading, consumer, starts, async (batch) => {
    const { topic, partition } = batch
    const layout = layouts.get(topic)
    const records: SourceRecord[] = []
    for (const record of batch) {
      if (record.offset >= (layout?.endOffsets[partition] ?? 0)) {
        beyond.get(topic)?.set(partition, record.timestampMs)
        consumer.seek({ topic, partition }, 'latest')
        break
      }
      records.push(sourceRecordOf(record, layout?.key.length !== 0))
    }
    await stage(topic, records)
  })
  return copies.map((copy) => {
    const { topic, endOffsets } = copy.layout
    const passed = beyond.get(topic) ?? new Map<number, number>()
    const positions = endOffsets.map((end, partition) =>
      passed.has(partition)
        ? end
        : Math.min(end, consumer.position({ topic, partition }) ?? copy.positions[partition] ?? 0),
    )
    const isAtEnd = positions.every((position, at) => position === endOffsets[at])
    return {
      copy,
      positions,
      removedFrom: endOffsets
        .keys()
        .find((partition) => consumer.removedCount({ topic, partition }) > 0),
      completeAtMs: isAtEnd ? Math.min(startedAtMs, ...passed.values()) : 0,
    }
  })
}

function sourceRecordOf({ key, value, headers, offset }: RawRecord, hasKey: boolean): SourceRecord {
  return {
    key: hasKey ? (stringOf(key) ?? '{}') : String(offset),
    value: stringOf(value) ?? null,
    jsonNulls: stringOf(headers.find(({ name }) => name === jsonNullsHeader)?.value) ?? null,
  }
}

/** By partition, the offset after the last committed record, or `from` if there is none after it. */
export async function lastRecordEnds(
  reading: Reading,
  topic: string,
  from: readonly number[],
): Promise<number[]> {
  const ends = [...from]
  // A record that is compacted during one scan has its successor in the next.
  for (let starts = from, hasGaps = true; hasGaps;) {
    await using consumer = reading.client.consumer(consumerOptions)
    await scan(reading, consumer, new Map([[topic, starts]]), async (batch) => {
      for (const { partition, offset } of batch) ends[partition] = offset + 1
      return Promise.resolve()
    })
    hasGaps = starts.some((_, partition) => consumer.removedCount({ topic, partition }) > 0)
    starts = starts.map((start, partition) => consumer.position({ topic, partition }) ?? start)
  }
  return ends
}

/** Explains an `OFFSET_OUT_OF_RANGE` that is due to a position. Returns any other error as it is. */
export async function withLostRecordsAdvice(
  { client, signal }: Reading,
  error: unknown,
  readers: readonly {
    readonly feed: Feed
    readonly positions: readonly number[] | ReadonlyMap<number, number>
  }[],
  remedyOf: (feed: Feed, partitions: readonly number[]) => string,
): Promise<unknown> {
  if (!(error instanceof SluiceError) || error.code !== 'OFFSET_OUT_OF_RANGE') return error
  for (const { feed, positions } of readers) {
    const reader = new TopicReader(client, feed.topic, signal)
    const [starts, ends] = await Promise.all([reader.offsets('earliest'), reader.offsets('latest')])
    const lost = [...positions.entries()].flatMap(([at, offset]) =>
      offset < (starts[at] ?? 0) || offset > (ends[at] ?? 0) ? at : [],
    )
    if (lost.length > 0)
      return connectorError(
        `${error.message.replace(/\.$/, '')}. The table may lack the writes and deletes that the topic no longer has. ${remedyOf(feed, lost)}`,
        error,
      )
  }
  return error
}
