/**
 * The records of a `__scheduled` partition and their encoding. The log is compacted, so each record holds the complete
 * state of its key. The index stores them as rows under the same keys.
 */
import { ByteReader, ByteWriter, MalformedBytesError, utf8 } from '../../../../base/bytes.ts'
import { setInt64 } from '../../../../base/big-endian.ts'
import { offset, type Offset, type TopicId } from '../../../../base/id.ts'
import { setUuid } from '../../../../base/uuid.ts'
import {
  type KeyedRecord,
  type RecordCodec,
} from '../../../../log/state-machine/core/state-machine.ts'
import { readTarget, writeTarget, type Target } from './entry.ts'

/**
 * Entries that are delivered to one target as a single batch, with sequence 0 under this producer ID and epoch. Any
 * leader that resends the batch uses the same ID and epoch, so the target discards duplicates.
 */
export interface DeliveryBatch extends Target {
  readonly producerId: number
  readonly producerEpoch: number
  readonly ids: readonly Offset[]
  /** The elapsed time at which the batch was created. Older nodes neither write nor read it. */
  readonly createdAtMs?: number
}

/** A simultaneous reading of a partition's two clocks, taken by its leader. */
export interface ClockStamp {
  readonly elapsedMs: number
  readonly timeOfDayMs: number
  /** Both times lack an outage whose length is unknown, because the cluster time is unconfirmed. */
  readonly lacksOutage?: true
}

export type ScheduleRecord =
  /** `id` is the offset at which the entry was first written. Without `bytes`, the entry was delivered or cancelled. */
  | { readonly type: 'entry'; readonly id: Offset; readonly bytes: Uint8Array | undefined }
  | { readonly type: 'delivery'; readonly delivery: DeliveryBatch }
  | { readonly type: 'delivery-ended'; readonly target: Target }
  | { readonly type: 'stamp'; readonly stamp: ClockStamp }
  /** Assigns a deduplication ID or a schedule name to an entry. Without `id`, the name is free again. */
  | { readonly type: 'name'; readonly key: Uint8Array; readonly id: Offset | undefined }
  /** A row of `../flow`. Without `value`, it was deleted. */
  | { readonly type: 'flow'; readonly key: Uint8Array; readonly value: Uint8Array | undefined }

/** The first byte of a key. The types `position`, `held` and `lane` exist only in the index. */
export const keyTypes = {
  entry: 1,
  delivery: 2,
  stamp: 3,
  position: 4,
  held: 5,
  lane: 6,
  deduplication: 7,
  schedule: 8,
  flow: 9,
  sender: 16,
} as const

/** A deduplication ID belongs to a topic ID, so the records of a deleted topic do not affect its successor's. */
export function deduplicationKey(topicId: TopicId, name: string): Uint8Array {
  const bytes = utf8(name)
  const key = allocateFromSlab(17 + bytes.length)
  key[0] = keyTypes.deduplication
  setUuid(key, 1, topicId)
  key.set(bytes, 17)
  return key
}

/**
 * Names the receipt of the record at an offset of its topic, while that has a deduplication window. It is stored like a
 * deduplication ID, none of which starts with a zero byte.
 */
export function deliveredKey({ topicId, partition }: Target, at: number): Uint8Array {
  return new ByteWriter(32)
    .bytes(deduplicationKey(topicId, ''))
    .uint8(0)
    .int32(partition)
    .int64(at)
    .finish()
}

/** A schedule belongs to a topic name, so it outlives its topic. With an empty name, this is a prefix of the topic's keys. */
export function scheduleKey(topic: string, name: string): Uint8Array {
  return new ByteWriter(64).uint8(keyTypes.schedule).text(topic).bytes(utf8(name)).finish()
}

/** Decodes the value of a `name` record. */
export function namedEntryId(value: Uint8Array): Offset {
  const id = new ByteReader(value).int64()
  if (id < 0) throw new MalformedBytesError(`not an entry ID: ${id}`)
  return offset(id)
}

export function entryKey(id: number): Uint8Array {
  const key = allocateFromSlab(9)
  key[0] = keyTypes.entry
  setInt64(key, 1, id)
  return key
}

let slab = new Uint8Array(0)
let slabAt = 0

/**
 * Allocates zeroed memory for a key from a shared slab. A separate buffer per key cost about a tenth of the total
 * running time.
 */
export function allocateFromSlab(length: number): Uint8Array {
  if (slabAt + length > slab.length) [slab, slabAt] = [new Uint8Array(Math.max(8192, length)), 0]
  slabAt += length
  return slab.subarray(slabAt - length, slabAt)
}

export const scheduleCodec: RecordCodec<ScheduleRecord> = { encode, decode }

function encode(record: ScheduleRecord): KeyedRecord {
  switch (record.type) {
    case 'entry':
      return { key: entryKey(record.id), ...(record.bytes && { value: record.bytes }) }
    case 'delivery': {
      const { producerId, producerEpoch, ids, createdAtMs } = record.delivery
      const writer = new ByteWriter().int64(producerId).int16(producerEpoch).varint(ids.length)
      for (const id of ids) writer.varint(id)
      if (createdAtMs !== undefined) writer.int64(createdAtMs)
      return { key: deliveryKey(record.delivery), value: writer.finish() }
    }
    case 'delivery-ended':
      return { key: deliveryKey(record.target) }
    case 'name': {
      const { key, id } = record
      if (id === undefined) return { key }
      const value = allocateFromSlab(8)
      setInt64(value, 0, id)
      return { key, value }
    }
    case 'flow':
      return { key: record.key, ...(record.value && { value: record.value }) }
    case 'stamp': {
      const { elapsedMs, timeOfDayMs, lacksOutage } = record.stamp
      const writer = new ByteWriter(17).int64(elapsedMs).int64(timeOfDayMs)
      if (lacksOutage === true) writer.uint8(1)
      return { key: Uint8Array.of(keyTypes.stamp), value: writer.finish() }
    }
  }
}

function deliveryKey(target: Target): Uint8Array {
  return writeTarget(new ByteWriter(21).uint8(keyTypes.delivery), target).finish()
}

function decode({ key, value }: KeyedRecord): ScheduleRecord | undefined {
  if (key === undefined) return undefined
  if (key[0] === keyTypes.flow) return { type: 'flow', key, value }
  const keys = new ByteReader(key, 1)
  if (key[0] === keyTypes.entry) return { type: 'entry', id: offset(keys.int64()), bytes: value }
  if (key[0] === keyTypes.delivery) {
    const target = readTarget(keys)
    if (value === undefined) return { type: 'delivery-ended', target }
    const reader = new ByteReader(value)
    const producer = { producerId: reader.int64(), producerEpoch: reader.int16() }
    const ids = Array.from({ length: reader.count(1) }, () => offset(reader.varint()))
    const time = reader.remaining > 0 && { createdAtMs: reader.int64() }
    return { type: 'delivery', delivery: { ...target, ...producer, ids, ...time } }
  }
  if (key[0] === keyTypes.deduplication || key[0] === keyTypes.schedule)
    return { type: 'name', key, id: value && namedEntryId(value) }
  if (key[0] !== keyTypes.stamp || value === undefined) return undefined
  const reader = new ByteReader(value)
  const stamp = { elapsedMs: reader.int64(), timeOfDayMs: reader.int64() }
  return { type: 'stamp', stamp: value[16] === 1 ? { ...stamp, lacksOutage: true } : stamp }
}
