/** Builds consumed records for unit tests that call a handler directly. */
import { present } from '../base/assert.ts'
import { epoch, offset, partitionIndex } from '../base/id.ts'
import { encodeBatch } from '../protocol/core/record/batch-writer.ts'
import { BatchIterator, type ConsumedRecord } from '../client/consumer/consumed-record.ts'
import { encodeRecord } from '../client/producer/encode-record.ts'
import { type ProducerRecord } from '../client/records.ts'
import { handleOf, type TopicHandle } from '../client/topic-handle.ts'
import { invalidArgument } from './cluster-plan.ts'
import { host } from './host-timers.ts'
import { allowOffline } from '../base/serde.ts'

/** The input of `recordOf`: a producer record with an optional offset and ID. Its partition defaults to 0. */
export interface RecordToRead<K, V> extends ProducerRecord<K, V> {
  /** The offset that the handler sees. Default: 0. */
  readonly offset?: number
  /** The `id` that a queue handler sees. Default: a string made of the topic, partition and offset. */
  readonly id?: string
}

/**
 * Builds the record that a consumer or a queue worker would pass to a handler, without a cluster. The key and value
 * are serialized and deserialized with the topic's serdes, so a value that cannot be produced also
 * fails here. `done` and `commit` do nothing.
 *
 * @example
 * await bill(recordOf(orders, { key: 'ann', value: { item: 'tea' } }))
 */
export function recordOf<K = Uint8Array, V = Uint8Array | undefined>(
  topic: TopicHandle<K, V> | string,
  record: RecordToRead<K, V>,
): ConsumedRecord<K, V> & { readonly id: string } {
  const handle = handleOf(topic)
  allowOffline(handle)
  const { key, value, headers, timestampMs } = encodeRecord(handle, record, host.wallMs())
  const from = record.offset ?? 0
  const partition = record.partition ?? 0
  if (![from, partition].every((each) => Number.isSafeInteger(each) && each >= 0)) {
    throw invalidArgument(
      `invalid partition ${partition} or offset ${from}: both must be non-negative integers`,
    )
  }
  const range = { from, to: from + 1 }
  const bytes = encodeBatch({
    records: [{ ...(key && { key }), ...(value && { value }), headers, timestampMs }],
    baseOffset: offset(from),
    leaderEpoch: epoch(0),
  })
  const stored = {
    bytes,
    at: 0,
    length: bytes.length,
    compression: 'none' as const,
    baseOffset: offset(range.from),
    nextOffset: offset(range.to),
  }
  const source = { topic: handle, partition: partitionIndex(partition), owner: noopOwner }
  const records = new BatchIterator(source, [{ stored, decompressed: undefined }], range)
  const consumed = present(records.nextRecord(), 'the encoded record')
  const queued = Object.assign(consumed, { id: record.id ?? `${handle.name}:${partition}:${from}` })
  // Not enumerable, so that the record still equals one from a consumer.
  return Object.defineProperty(queued, 'id', { enumerable: false })
}

/** A no-op offset tracker, because no group commits these records. */
const noopOwner = {
  delivered: (): void => undefined,
  batchDelivered: (): void => undefined,
  split: (): void => undefined,
  done: (): void => undefined,
  commit: async (): Promise<boolean> => Promise.resolve(true),
}
