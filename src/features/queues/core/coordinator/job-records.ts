/**
 * The records of `__share_group_state` that describe individual jobs, and their encoding, which
 * `features/queues/core/coordinator/README.md` describes. A job that succeeds on its first attempt without a result has none.
 */
import { type ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { offset, type Offset, partitionIndex, topicId } from '../../../../base/id.ts'
import { type PartitionId } from '../../../../log/partitions/core/fetch-session.ts'
import { type KeyedRecord } from '../../../../log/state-machine/core/state-machine.ts'

const outcomes = ['unfinished', 'completed', 'dead', 'cancelled', 'retried'] as const
const unfinishedStates = ['waiting', 'running', 'retrying'] as const
type UnfinishedState = (typeof unfinishedStates)[number]

export interface JobPosition extends PartitionId {
  readonly offset: Offset
}

/** What the delivery state does not say about a job. */
export interface JobStatus {
  /** The status is void unless its partition's window has the same generation. */
  readonly generation: string
  readonly outcome: (typeof outcomes)[number]
  /** Meaningful only if the job is cancelled. */
  readonly cancelledIn: UnfinishedState
  readonly attempts: number
  /** Wall-clock times. */
  readonly changedAtMs: number
  readonly expiresAtMs: number
  /** When the job is due in its retry topic, or 0 if no record there awaits a worker. */
  readonly retryAtMs: number
  /** The record of the retry topic, once a worker has acquired it. For a `retried` job, its successor in its own topic. */
  readonly retry: JobPosition | undefined
  readonly lastError: string
  readonly resultError: string
  /** Empty if there is none. */
  readonly progress: Uint8Array
  readonly result: Uint8Array
  /** The status is derived from its window's `backoffs`, so `retryAtMs` is an upper limit. Never stored. */
  readonly isEvicted?: true
}

/** Says for which offsets of a share-partition a job without a status has succeeded. A reset deletes it. */
export interface JobWindow {
  readonly generation: string
  /** Statuses below this offset may have been evicted, or were never written. */
  readonly knownFrom: number
  /** Jobs below this offset may have been purged. */
  readonly purgedEnd: number
  /** The offsets that certainly were, in ascending order. */
  readonly purged?: readonly JobSpan[]
  /** The jobs whose statuses were evicted in a long backoff, in ascending order. */
  readonly backoffs?: { readonly ranges: readonly JobSpan[]; readonly lastDueAtMs: number }
  /** When the last evicted status would have expired. Backups omit it. */
  readonly evictedUntilMs?: number
}

export interface JobSpan {
  readonly first: number
  readonly last: number
}

export interface StatusRecord extends JobPosition {
  readonly type: 'job-status'
  readonly groupId: string
  readonly status?: JobStatus
}

export interface WindowRecord extends PartitionId {
  readonly type: 'job-window'
  readonly groupId: string
  readonly window?: JobWindow
}

/** A record without `status` or `window` is a tombstone. */
export type JobRecord = StatusRecord | WindowRecord

const jobRecordTypes = { 'job-window': 1120, 'job-status': 1121 } as const
export const noBytes: Uint8Array = new Uint8Array(0)

/** The retention of a status whose worker sets none. It matches the default `retention.ms`. */
export const statusRetentionMs = 7 * 86_400_000

export const emptyStatus: JobStatus = {
  generation: '',
  outcome: 'unfinished',
  cancelledIn: 'waiting',
  attempts: 0,
  changedAtMs: 0,
  expiresAtMs: 0,
  retryAtMs: 0,
  retry: undefined,
  lastError: '',
  resultError: '',
  progress: noBytes,
  result: noBytes,
}

export function encodeJobRecord(record: JobRecord): KeyedRecord {
  const key = new ByteWriter(64).int16(jobRecordTypes[record.type]).text(record.groupId)
  key.text(record.topicId).varint(record.partition)
  if (record.type === 'job-window') {
    const { window } = record
    const value = window && encodeWindow(window)
    return { key: key.finish(), ...(value && { value }) }
  }
  const value = record.status && writeStatus(new ByteWriter(), record.status).finish()
  return { key: key.varint(record.offset).finish(), ...(value && { value }) }
}

/** `key` is positioned after the record type. Returns undefined for another type. */
export function decodeJobRecord(
  type: number,
  key: ByteReader,
  value: ByteReader | undefined,
): JobRecord | undefined {
  const isWindow = type === jobRecordTypes['job-window']
  if (!isWindow && type !== jobRecordTypes['job-status']) return undefined
  const groupId = key.text()
  if (isWindow) {
    const id = { topicId: topicId(key.text()), partition: partitionIndex(key.varint()) }
    return {
      type: 'job-window',
      groupId,
      ...id,
      ...(value && { window: decodeWindow(value) }),
    }
  }
  const position = readPosition(key)
  return { type: 'job-status', groupId, ...position, ...(value && { status: readStatus(value) }) }
}

/** `evictedUntilMs` follows the ranges, so those are then written even if they are empty. */
function encodeWindow(window: JobWindow): Uint8Array {
  const writer = writeWindow(new ByteWriter(32), window)
  const { evictedUntilMs, backoffs = { ranges: [], lastDueAtMs: 0 } } = window
  if (evictedUntilMs === undefined) return writeRanges(writer, window).finish()
  return writeRanges(writer, { ...window, backoffs })
    .varint(evictedUntilMs)
    .finish()
}

function decodeWindow(reader: ByteReader): JobWindow {
  const window = readRanges(reader, readWindow(reader))
  if (reader.remaining === 0) return window
  const { backoffs, ...rest } = window
  const hasBackoffs = backoffs !== undefined && backoffs.ranges.length > 0
  return { ...rest, ...(hasBackoffs && { backoffs }), evictedUntilMs: readCount(reader) }
}

/** Writes the optional trailer of a window or a backup. */
export function writeRanges(writer: ByteWriter, { purged, backoffs }: JobWindow): ByteWriter {
  if ((purged ?? backoffs) !== undefined) writer.varint(purged?.length ?? 0)
  for (const { first, last } of purged ?? []) writer.varint(first).varint(last - first)
  if (backoffs !== undefined) writer.varint(backoffs.lastDueAtMs).varint(backoffs.ranges.length)
  let next = 0
  for (const { first, last } of backoffs?.ranges ?? []) {
    writer.varint(first - next).varint(last - first)
    next = last + 1
  }
  return writer
}

export function readRanges(reader: ByteReader, window: JobWindow): JobWindow {
  const isAtEnd = (): boolean => reader.remaining === 0
  if (isAtEnd()) return window
  const purged = Array.from({ length: reader.count(2) }, () => {
    const first = readCount(reader)
    return { first, last: first + readCount(reader) }
  })
  if (isAtEnd()) return { ...window, purged }
  const lastDueAtMs = readCount(reader)
  let next = 0
  const ranges = Array.from({ length: reader.count(2) }, () => {
    const first = next + readCount(reader)
    next = first + readCount(reader) + 1
    return { first, last: next - 1 }
  })
  return { ...window, purged, backoffs: { ranges, lastDueAtMs } }
}

export function writeWindow(writer: ByteWriter, window: JobWindow): ByteWriter {
  return writer.text(window.generation).varint(window.knownFrom).varint(window.purgedEnd)
}

export function readWindow(reader: ByteReader): JobWindow {
  return { generation: reader.text(), knownFrom: readCount(reader), purgedEnd: readCount(reader) }
}

export function writeStatus(writer: ByteWriter, status: JobStatus): ByteWriter {
  const { retry, progress, result } = status
  writer.text(status.generation).int8(outcomes.indexOf(status.outcome))
  writer.int8(unfinishedStates.indexOf(status.cancelledIn)).varint(status.attempts)
  writer.varint(status.changedAtMs).varint(status.expiresAtMs).varint(status.retryAtMs)
  if (retry === undefined) writer.int8(0)
  else writer.int8(1).text(retry.topicId).varint(retry.partition).varint(retry.offset)
  writer.text(status.lastError).text(status.resultError)
  return writer.varint(progress.length).bytes(progress).varint(result.length).bytes(result)
}

/** Throws `MalformedBytesError`. */
export function readStatus(reader: ByteReader): JobStatus {
  const generation = reader.text()
  const [outcome, cancelledIn] = [outcomes[reader.int8()], unfinishedStates[reader.int8()]]
  if (outcome === undefined || cancelledIn === undefined)
    throw new MalformedBytesError('an unknown state of a job')
  // Copy the bytes, because a view would keep the whole read buffer alive.
  const readBytes = (): Uint8Array => {
    const bytes = reader.bytes(reader.count(1))
    return bytes.length === 0 ? noBytes : Uint8Array.from(bytes)
  }
  return {
    generation,
    outcome,
    cancelledIn,
    attempts: readCount(reader),
    changedAtMs: readCount(reader),
    expiresAtMs: readCount(reader),
    retryAtMs: readCount(reader),
    retry: reader.int8() === 0 ? undefined : readPosition(reader),
    lastError: reader.text(),
    resultError: reader.text(),
    progress: readBytes(),
    result: readBytes(),
  }
}

export function readCount(reader: ByteReader): number {
  const value = reader.varint()
  if (value < 0) throw new MalformedBytesError('a negative number in the status of a job')
  return value
}

function readPosition(reader: ByteReader): JobPosition {
  return {
    topicId: topicId(reader.text()),
    partition: partitionIndex(reader.varint()),
    offset: offset(readCount(reader)),
  }
}
