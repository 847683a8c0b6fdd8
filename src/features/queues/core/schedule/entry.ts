/**
 * An entry is a scheduled record as `__scheduled` stores it: the record itself, its target partition, its due time and
 * its sender. The encoding starts with the lane and the due time, so the index can position an entry without decoding
 * the rest.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { setInt32, uint32At } from '../../../../base/big-endian.ts'
import {
  offset,
  partitionIndex,
  topicId,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../../../base/id.ts'
import { uuidAt, uuidFromBytes, uuidToBytes } from '../../../../base/uuid.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { readRepeat, writeRepeat, type Repeat } from './repeating/repeat.ts'

const kinds = ['at', 'delay', 'dead', 'incoming', 'repeat', 'receipt'] as const
const receiptOutcomes = ['delivered', 'duplicate', 'cancelled', 'replaced'] as const

/**
 * `at` is due at a wall-clock time, `delay` is due at an elapsed time (see `schedule-clock.ts`), and `dead` is a dead
 * letter. An `incoming` entry has a deduplication ID that the leader has not yet compared with those of the pending
 * entries (`deduplication.ts`). A `repeat` entry is a schedule (`repeating.ts`). A `receipt` is what remains of
 * a finished entry (`receipts.ts`), and is due when it expires, at an elapsed time.
 */
export type EntryKind = (typeof kinds)[number]
export type SharedKind = 'incoming' | 'repeat' | 'receipt'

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
   * (`isInDoubt`), that a schedule states why its next occurrence is late or its last one was dead-lettered, and that
   * the ticket of a flow names its job (`ticketMark`).
   */
  readonly reason: string
  /** -1 means that the record is timestamped at delivery. */
  readonly timestampMs: number
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly RecordHeader[]
  /** The deduplication ID, or the name of a schedule. */
  readonly name?: string | undefined
  /** Set if and only if the kind is `incoming`. */
  readonly incoming?: Incoming | undefined
  /** Set if and only if the kind is `repeat`. */
  readonly repeat?: Repeat | undefined
  /** Only with a deduplication ID, and only if the sender set a window, a maximum wait or a scope. */
  readonly deduplication?: DeduplicationTimes | undefined
  /** Set if and only if the kind is `receipt`. */
  readonly receipt?: Receipt | undefined
}

/** A duration of 0 is not set. */
interface DeduplicationTimes {
  /** The elapsed time at which the record was admitted or, once it has replaced others, the first of them. */
  readonly sentAtMs: number
  readonly windowMs: number
  readonly debounceMsMax: number
  /** Set if the ID applies to all priority levels of the job queue that has this topic. */
  readonly queue?: { readonly topicId: TopicId; readonly isUnique: boolean }
}

export type Receipt =
  | { readonly outcome: 'delivered'; readonly offset: Offset | undefined }
  | { readonly outcome: 'duplicate'; readonly originalId: Offset }
  | { readonly outcome: 'cancelled' }
  | { readonly outcome: 'replaced'; readonly replacedBy: Offset }

/** What becomes of an incoming entry. */
interface Incoming {
  readonly kind: 'at' | 'delay'
  readonly ifPending: 'keep' | 'replace'
  /** It becomes a receipt without being delivered (`aliases.ts`). */
  readonly isAlias?: true
}

/** The fields of an entry that the index needs. They hold no reference to the entry's buffer. */
export interface EntryHeader {
  /** The encoded target and kind. */
  readonly lane: Uint8Array
  readonly dueMs: number
  readonly topic: string
  readonly principal: string
  readonly entryBytes: number
}

/** The length of an encoded target and kind. */
export const laneBytes = 21

/** Whether all entries of this kind are in one lane, whatever their target. Such entries are not delivered. */
export function hasSharedLane(kind: EntryKind | undefined): kind is SharedKind {
  return kind === 'incoming' || kind === 'repeat' || kind === 'receipt'
}

/** Returns the encoded lane of a kind with a shared lane. Its target is all zeros. */
export function sharedLane(kind: SharedKind): Uint8Array {
  const lane = new Uint8Array(laneBytes)
  lane[laneBytes - 1] = kinds.indexOf(kind)
  return lane
}

/** The reason of a schedule whose next occurrence is charged to a quota and waits for it. Stored, so it must not change. */
export const throttledReason =
  'its owner exceeds its producer_byte_rate: raise that quota, or use fewer or smaller records'
/** Starts the reason of a schedule while its last occurrence is a dead letter. Stored, so it must not change. */
export const deadOccurrencePrefix = 'its last occurrence is a dead-letter record: '

/** Starts the reason of a schedule that must know whether its latest record is finished. Stored, so it must not change. */
export const unknownOverlapPrefix = 'the state of its previous job is unknown: '

/** The topic under which an entry's deduplication ID is stored. */
export function scopeOf(entry: Entry): TopicId {
  return entry.deduplication?.queue?.topicId ?? entry.topicId
}

/** Whether an entry is a schedule. */
export function isSchedule({ lane }: EntryHeader): boolean {
  return kinds[lane[laneBytes - 1] ?? 0] === 'repeat'
}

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

const ticketPrefix = '\0'

/** The reason of an entry that carries one run of a job in a flow. Unlike a header, no producer can write it. */
export function ticketMark(ref: string, run: number): string {
  return `${ticketPrefix}${run} ${ref}`
}

export function isTicket({ reason }: Entry): boolean {
  return reason.startsWith(ticketPrefix)
}

export function ticketOf({ reason }: Entry): { readonly ref: string; readonly run: number } {
  const space = reason.indexOf(' ')
  return { ref: reason.slice(space + 1), run: Number(reason.slice(1, space)) }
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
  if (entry.name !== undefined || entry.receipt !== undefined)
    writeExtension(writer.text(entry.name ?? ''), entry)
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
  const entry: Entry = {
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
  if (reader.remaining <= 4) return entry
  const name = reader.text()
  const named = { ...entry, ...(name !== '' && { name }), ...readExtension(reader, entry.kind) }
  if (reader.remaining <= 4) return named
  const [sentAtMs, windowMs, debounceMsMax] = [reader.int64(), reader.varint(), reader.varint()]
  const scoped = reader.remaining > 4 && {
    queue: { topicId: topicId(uuidFromBytes(reader.bytes(16))), isUnique: reader.uint8() === 1 },
  }
  return { ...named, deduplication: { sentAtMs, windowMs, debounceMsMax, ...scoped } }
}

function writeExtension(
  writer: ByteWriter,
  { incoming, repeat, receipt, deduplication }: Entry,
): void {
  if (incoming !== undefined) {
    const { kind, ifPending, isAlias = false } = incoming
    writer.uint8((kind === 'delay' ? 1 : 0) | (ifPending === 'replace' ? 2 : 0) | (isAlias ? 4 : 0))
  }
  if (receipt !== undefined) writeReceipt(writer, receipt)
  if (repeat !== undefined) writeRepeat(writer, repeat)
  if (deduplication === undefined) return
  writer.int64(deduplication.sentAtMs).varint(deduplication.windowMs)
  writer.varint(deduplication.debounceMsMax)
  const { queue } = deduplication
  if (queue !== undefined) writer.bytes(uuidToBytes(queue.topicId)).uint8(Number(queue.isUnique))
}

function writeReceipt(writer: ByteWriter, receipt: Receipt): void {
  writer.uint8(receiptOutcomes.indexOf(receipt.outcome))
  if (receipt.outcome === 'delivered') writer.varint(receipt.offset ?? -1)
  if (receipt.outcome === 'duplicate') writer.varint(receipt.originalId)
  if (receipt.outcome === 'replaced') writer.varint(receipt.replacedBy)
}

function readReceipt(reader: ByteReader): Receipt {
  const outcome = receiptOutcomes[reader.uint8()]
  if (outcome === undefined) throw new MalformedBytesError('a receipt with an unknown outcome')
  if (outcome === 'cancelled') return { outcome }
  const at = reader.varint()
  if (outcome === 'duplicate') return { outcome, originalId: offset(at) }
  if (outcome === 'replaced') return { outcome, replacedBy: offset(at) }
  return { outcome, offset: at < 0 ? undefined : offset(at) }
}

function readExtension(
  reader: ByteReader,
  kind: EntryKind,
): Pick<Entry, 'incoming' | 'repeat' | 'receipt'> {
  if (!hasSharedLane(kind)) return {}
  if (kind === 'receipt') return { receipt: readReceipt(reader) }
  if (kind === 'repeat') return { repeat: readRepeat(reader) }
  const flags = reader.uint8()
  const ifPending = (flags & 2) === 0 ? 'keep' : 'replace'
  const alias = (flags & 4) !== 0 && ({ isAlias: true } as const)
  return { incoming: { kind: (flags & 1) === 0 ? 'at' : 'delay', ifPending, ...alias } }
}

/** Throws `MalformedBytesError`. */
export function entryHeaderOf(bytes: Uint8Array): EntryHeader {
  const reader = new ByteReader(bytes)
  const lane = new Uint8Array(reader.bytes(laneBytes))
  const [kind, dueMs, entryBytes] = [kinds[lane[laneBytes - 1] ?? 0], reader.int64(), bytes.length]
  const topic = reader.text()
  const principal = reader.text()
  if (!hasSharedLane(kind)) return { lane, dueMs, topic, principal, entryBytes }
  // Incoming entries are all due at once, so their lane is in send order.
  return {
    lane: sharedLane(kind),
    dueMs: kind === 'incoming' ? 0 : dueMs,
    topic: '',
    principal,
    entryBytes,
  }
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
  const id = topicId(uuidAt(reader.bytes(16), 0))
  const partition = reader.int32()
  if (partition < 0) throw new MalformedBytesError(`not a partition: ${partition}`)
  return { topicId: id, partition: partitionIndex(partition) }
}

function writeField(writer: ByteWriter, field: Uint8Array | undefined): ByteWriter {
  return field === undefined ? writer.varint(-1) : writer.varint(field.length).bytes(field)
}

function readField(reader: ByteReader): Uint8Array | undefined {
  const length = reader.varint()
  return length < 0 ? undefined : reader.bytes(length)
}
