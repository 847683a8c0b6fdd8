/**
 * An entry is a record for later as `__scheduled` keeps it: the record, where and when it is due, and who sent
 * it. Its bytes begin with its lane and its time, so that the index can place it without reading the rest.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes.ts'
import { crc32c } from '../../base/crc32c.ts'
import { setInt32, uint32At } from '../../base/fields.ts'
import { partitionIndex, topicId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { uuidFromBytes, uuidToBytes } from '../../base/uuid.ts'
import { type RecordHeader } from '../record/batch-writer.ts'

const kinds = ['at', 'delay', 'dead'] as const

/** `at`: due at a time of day; `delay`: due at an elapsed time (`schedule-clock.ts`); `dead`: a dead letter. */
export type EntryKind = (typeof kinds)[number]

/** The partition to which records go. */
export interface Target {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** The caller who sent a record, as access control knows callers. */
export interface Sender {
  readonly principal: string
  readonly peer: string
}

export interface Entry extends Target, Sender {
  readonly kind: EntryKind
  /** When it is due, on the clock of its kind; for a dead letter, the time of day at which it became one. */
  readonly dueMs: number
  readonly topic: string
  /** Why it is a dead letter. Empty otherwise, but for the doubt (`isInDoubt`) of a letter that was retried. */
  readonly reason: string
  /** -1: it gets the time of its delivery. */
  readonly timestampMs: number
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly RecordHeader[]
}

/** As much of an entry as the index needs. It keeps none of the entry's memory. */
export interface Placing {
  /** Target and kind, as bytes. */
  readonly lane: Uint8Array
  readonly dueMs: number
  readonly topic: string
  readonly entryBytes: number
}

/** Length of a target and a kind. */
export const laneBytes = 21

/** Stored with dead letters, and read back by `isInDoubt`: the words must stay. */
const doubt = ' (an earlier try may have arrived)'

/** Whether an entry's record may be in its topic already: a try to deliver it went without an answer. */
export function isInDoubt({ reason }: Pick<Entry, 'reason'>): boolean {
  return reason.endsWith(doubt)
}

/** The reason, ending with the doubt if the record may have arrived. */
export function withDoubt(reason: string, mayHaveArrived: boolean): string {
  return mayHaveArrived && !isInDoubt({ reason }) ? reason + doubt : reason
}

/** The bytes of an entry. Many entries may share one writer, and so one buffer: each gets a view of its part. */
export function encodeEntry(entry: Entry, writer = new ByteWriter()): Uint8Array {
  const { key, value, headers } = entry
  const from = writer.length
  writeTarget(writer, entry).uint8(kinds.indexOf(entry.kind)).int64(entry.dueMs).text(entry.topic)
  writer.text(entry.principal).text(entry.peer).text(entry.reason).varint(entry.timestampMs)
  writeField(writer, key)
  writeField(writer, value).varint(headers.length)
  for (const header of headers) writeField(writer.text(header.name), header.value)
  const bytes = writer.int32(0).finish().subarray(from)
  setInt32(bytes, bytes.length - 4, crc32c(bytes.subarray(0, -4)))
  return bytes
}

/** Whether an entry has the CRC with which it ends. LevelDB does not check what it reads. */
export function isSound(bytes: Uint8Array): boolean {
  return bytes.length > 4 && crc32c(bytes.subarray(0, -4)) === uint32At(bytes, bytes.length - 4)
}

/** Throws `MalformedBytesError`. Key, value and headers are views of `bytes`. */
export function decodeEntry(bytes: Uint8Array): Entry {
  const reader = new ByteReader(bytes)
  return {
    ...readLane(reader),
    dueMs: reader.int64(),
    topic: reader.text(),
    principal: reader.text(),
    peer: reader.text(),
    reason: reader.text(),
    timestampMs: reader.varint(),
    key: readField(reader),
    value: readField(reader),
    headers: Array.from({ length: reader.count(2) }, () => ({
      name: reader.text(),
      value: readField(reader),
    })),
  }
}

/** Throws `MalformedBytesError`. */
export function placingOf(bytes: Uint8Array): Placing {
  const reader = new ByteReader(bytes)
  const lane = new Uint8Array(reader.bytes(laneBytes))
  return { lane, dueMs: reader.int64(), topic: reader.text(), entryBytes: bytes.length }
}

/** Reads the target and the kind with which an entry begins. */
export function readLane(reader: ByteReader): Target & { readonly kind: EntryKind } {
  const { topicId: id, partition } = readTarget(reader)
  const kind = kinds[reader.uint8()]
  if (kind === undefined) throw new MalformedBytesError('an entry of an unknown kind')
  return { topicId: id, partition, kind }
}

export function writeTarget(writer: ByteWriter, target: Target): ByteWriter {
  return writer.bytes(uuidToBytes(target.topicId)).int32(target.partition)
}

export function readTarget(reader: ByteReader): Target {
  const id = topicId(uuidFromBytes(reader.bytes(16)))
  const partition = reader.int32()
  if (partition < 0) throw new MalformedBytesError(`not a partition: ${partition}`)
  return { topicId: id, partition: partitionIndex(partition) }
}

/** A target as the key of a map. */
export function targetKey(target: Target): string {
  return `${target.topicId}/${target.partition}`
}

function writeField(writer: ByteWriter, field: Uint8Array | undefined): ByteWriter {
  return field === undefined ? writer.varint(-1) : writer.varint(field.length).bytes(field)
}

function readField(reader: ByteReader): Uint8Array | undefined {
  const length = reader.varint()
  return length < 0 ? undefined : reader.bytes(length)
}
