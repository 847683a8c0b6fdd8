/**
 * Encodes and decodes producer state snapshots. The row in the segment table adds the log, offset, epoch and CRC.
 * Snapshots store idle durations rather than timestamps, so that a restart of the monotonic clock expires no producer
 * early.
 *
 *     format u8 | may have forgotten u8 | count varint | producers
 *     producer: id i64 | epoch u16 | idle ms i64 | count u8 | sequence ranges
 *     sequence range: first sequence i32 | records i32 | base offset i64 | append time i64
 *
 * Format 2 appends three lists of transactions, each preceded by its count. It is written only when needed, so that
 * older releases can read the snapshots of logs without transactions.
 *
 *     open: id i64 | epoch u16 | first i64
 *     ended: first i64 | last i64
 *     aborted: id i64 | first i64 | last i64
 *
 * If any producer has a coordinator epoch above 0, the coordinator epoch of each producer follows as an i32. Older
 * releases ignore them.
 *
 * Format 3 is written while the log contains a corrupt range that the state has skipped. It always has the coordinator
 * epochs, followed by a u8 for each producer (1 if its next sequence number is unknown) and the list of skipped ranges.
 * Older releases ignore such a snapshot and replay the log.
 *
 *     skipped: first i64 | next i64 | start of the oldest open transaction i64, or -1
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import {
  ProducerState,
  type ProducerEntry,
  type SkippedRange,
  type SequenceRange,
  sequenceRangeCountMax,
} from './producer-state.ts'
import { Transactions, type TransactionEntries } from './transactions.ts'

const formats = { withoutTransactions: 1, withTransactions: 2, withSkipped: 3 } as const
const producerBytesMin = 19

export function encodeProducers(state: ProducerState, nowMs: number): Uint8Array {
  const entries = state.entries(nowMs)
  const writer = new ByteWriter(16 + entries.length * 64)
  const hasSkipped = state.skipped().length > 0
  const hasEpochs = hasSkipped || entries.some(({ coordinatorEpoch = 0 }) => coordinatorEpoch > 0)
  const hasTransactions =
    hasEpochs || !state.transactions.isEmpty() || entries.some(({ ranges }) => ranges.length === 0)
  const format = hasTransactions ? formats.withTransactions : formats.withoutTransactions
  writer
    .uint8(hasSkipped ? formats.withSkipped : format)
    .uint8(state.mayHaveForgotten() ? 1 : 0)
    .varint(entries.length)
  for (const { producerId, producerEpoch, idleMs, ranges } of entries) {
    writer.int64(producerId).uint16(producerEpoch).int64(Math.floor(idleMs))
    writer.uint8(ranges.length)
    for (const { firstSequence, recordCount, baseOffset, appendTimeMs } of ranges)
      writer.int32(firstSequence).int32(recordCount).int64(baseOffset).int64(appendTimeMs)
  }
  if (hasTransactions) writeTransactions(writer, state.transactions.entries())
  if (hasEpochs) for (const { coordinatorEpoch = 0 } of entries) writer.int32(coordinatorEpoch)
  if (hasSkipped) {
    for (const { isSequenceUnknown } of entries) writer.uint8(isSequenceUnknown === true ? 1 : 0)
    writer.varint(state.skipped().length)
    for (const { first, next, openFrom = -1 } of state.skipped())
      writer.int64(first).int64(next).int64(openFrom)
  }
  return writer.finish()
}

function writeTransactions(writer: ByteWriter, entries: TransactionEntries): void {
  writer.varint(entries.open.length)
  for (const { producerId, producerEpoch, first } of entries.open)
    writer.int64(producerId).uint16(producerEpoch).int64(first)
  writer.varint(entries.ended.length)
  for (const { first, last } of entries.ended) writer.int64(first).int64(last)
  writer.varint(entries.aborted.length)
  for (const { producerId, first, last } of entries.aborted)
    writer.int64(producerId).int64(first).int64(last)
}

/** Decodes the state at `endOffset`. Returns undefined if the snapshot is malformed or its format is unknown. */
export function decodeProducers(
  bytes: Uint8Array,
  at: { readonly endOffset: Offset; readonly nowMs: number },
): ProducerState | undefined {
  try {
    const reader = new ByteReader(bytes)
    const format = reader.uint8()
    if (format < formats.withoutTransactions || format > formats.withSkipped) return undefined
    const mayHaveForgotten = reader.uint8() === 1
    let entries = readMany(reader, producerBytesMin, readEntry)
    const transactions =
      format === formats.withoutTransactions ? new Transactions() : readTransactions(reader)
    if (reader.remaining > 0)
      entries = entries.map((entry) => ({ ...entry, coordinatorEpoch: reader.int32() }))
    if (format === formats.withSkipped)
      entries = entries.map((entry) => ({ ...entry, isSequenceUnknown: reader.uint8() === 1 }))
    const skipped = format === formats.withSkipped ? readMany(reader, 24, readSkipped) : []
    return ProducerState.restore({ ...at, mayHaveForgotten, transactions, skipped }, entries)
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}

function readTransactions(reader: ByteReader): Transactions {
  return Transactions.restore({
    open: readMany(reader, 18, () => ({
      producerId: reader.int64(),
      producerEpoch: reader.uint16(),
      first: readOffset(reader),
    })),
    ended: readMany(reader, 16, () => ({ first: readOffset(reader), last: readOffset(reader) })),
    aborted: readMany(reader, 24, () => ({
      producerId: reader.int64(),
      first: readOffset(reader),
      last: readOffset(reader),
    })),
  })
}

function readSkipped(reader: ByteReader): SkippedRange {
  const range = { first: readOffset(reader), next: readOffset(reader) }
  const openFrom = reader.int64()
  return { ...range, openFrom: openFrom < 0 ? undefined : offset(openFrom) }
}

function readMany<T>(
  reader: ByteReader,
  bytesMin: number,
  readOne: (reader: ByteReader) => T,
): readonly T[] {
  return Array.from({ length: reader.count(bytesMin) }, () => readOne(reader))
}

function readOffset(reader: ByteReader): Offset {
  const value = reader.int64()
  if (value < 0) throw new MalformedBytesError('a negative offset')
  return offset(value)
}

function readEntry(reader: ByteReader): ProducerEntry {
  const producerId = reader.int64()
  const producerEpoch = reader.uint16()
  const idleMs = reader.int64()
  const count = reader.uint8()
  if (count > sequenceRangeCountMax)
    throw new MalformedBytesError(`too many sequence ranges: ${count}`)
  const ranges = new Array<SequenceRange>(count)
  for (let index = 0; index < count; index++) ranges[index] = readSequenceRange(reader)
  return { producerId, producerEpoch, idleMs, ranges }
}

function readSequenceRange(reader: ByteReader): SequenceRange {
  const firstSequence = reader.int32()
  const recordCount = reader.int32()
  const baseOffset = readOffset(reader)
  if (firstSequence < 0 || recordCount < 1) throw new MalformedBytesError('invalid offset range')
  return {
    firstSequence,
    recordCount,
    baseOffset,
    appendTimeMs: reader.int64(),
  }
}
