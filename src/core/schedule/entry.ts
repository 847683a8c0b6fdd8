/**
 * An entry is a scheduled record as `__scheduled` stores it: the record itself, its target partition, its due time and
 * its sender. The encoding starts with the lane and the due time, so the index can position an entry without decoding
 * the rest.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes.ts'
import { crc32c } from '../../base/crc32c.ts'
import { setInt32, uint32At } from '../../base/big-endian.ts'
import { partitionIndex, topicId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { uuidFromBytes, uuidToBytes } from '../../base/uuid.ts'
import { type RecordHeader } from '../record/batch-writer.ts'

const kinds = ['at', 'delay', 'dead'] as const

/**
 * `at` is due at a wall-clock time, `delay` is due at an elapsed time (see `schedule-clock.ts`), and `dead` is a dead
 * letter.
 */
export type EntryKind = (typeof kinds)[number]

/** The partition to which a scheduled record is delivered. */
export interface Target {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** The client that sent a record, as the authorizer identifies it. */
export interface Sender {
  readonly principal: string
  readonly peer: string
}

export interface Entry extends Target, Sender {
  readonly kind: EntryKind
  /** The due time, on the clock for its kind. For a dead letter, the wall-clock time at which it was dead-lettered. */
  readonly dueMs: number
  readonly topic: string
  /**
   * Why the entry is a dead letter. Otherwise empty, except that a retried dead letter keeps its in-doubt suffix
   * (`isInDoubt`).
   */
  readonly reason: string
  /** -1 means that the record is timestamped at delivery. */
  readonly timestampMs: number
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly RecordHeader[]
}

/** The fields of an entry that the index needs. They hold no reference to the entry's buffer. */
export interface EntryHeader {
  /** The encoded target and kind. */
  readonly lane: Uint8Array
  readonly dueMs: number
  readonly topic: string
  readonly entryBytes: number
}

/** The length of an encoded target and kind. */
export const laneBytes = 21

/** This text is stored in dead letters and matched by `isInDoubt`, so it must not change. */
const inDoubtSuffix = ' (an earlier try may have arrived)'

/** Whether the record may already be in its topic, because a delivery attempt got no response. */
export function isInDoubt({ reason }: Pick<Entry, 'reason'>): boolean {
  return reason.endsWith(inDoubtSuffix)
}

/** Appends the in-doubt suffix to a reason if the record may have been delivered. */
export function markInDoubt(reason: string, mayHaveArrived: boolean): string {
  return mayHaveArrived && !isInDoubt({ reason }) ? reason + inDoubtSuffix : reason
}

/** Encodes an entry. Many entries can share one writer and its buffer, and each result is a view of its own range. */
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

/** Verifies an entry's trailing CRC. LevelDB does not verify the data that it reads. */
export function hasValidCrc(bytes: Uint8Array): boolean {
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
export function entryHeaderOf(bytes: Uint8Array): EntryHeader {
  const reader = new ByteReader(bytes)
  const lane = new Uint8Array(reader.bytes(laneBytes))
  return { lane, dueMs: reader.int64(), topic: reader.text(), entryBytes: bytes.length }
}

/** Reads the target and kind at the start of an entry. */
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

/** Returns a string that identifies a target in a map. */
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
