/**
 * A partition's producers as bytes, for the segment table. Only the content: where it belongs (log,
 * offset, epoch) and its CRC are its row's. Ages are kept, not times: a clock that starts anew with
 * the process expires nobody too early.
 *
 *   format u8 | may have forgotten u8 | count varint | producers
 *   producer: id i64 | epoch u16 | idle ms i64 | count u8 | stretches
 *   stretch: first sequence i32 | records i32 | base offset i64 | append time i64
 *
 * Format 2 follows them with the transactions, three lists with their counts before them. It is written
 * only where there are some, so that a log without transactions stays readable by older builds.
 *
 *   open: id i64 | epoch u16 | first i64      ended: first i64 | last i64      aborted: id i64 | first i64 | last i64
 *
 * If a producer has a coordinator epoch above 0, that of each producer follows as an i32. Older builds ignore them.
 *
 * Format 3 is written while the log has a corrupt range that the state has skipped. It always has the coordinator epochs,
 * then a u8 for each producer (1: its next sequence is not known) and the list of ranges. Older builds replay the log instead.
 *
 *   skipped: first i64 | next i64 | start of the oldest open transaction i64, or -1
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../base/bytes.ts'
import { offset, type Offset } from '../../base/id.ts'
import {
  ProducerState,
  stretchCountMax,
  type ProducerEntry,
  type SkippedRange,
  type Stretch,
} from './producer-state.ts'
import { Transactions, type TransactionEntries } from './transactions.ts'

const formats = { withoutTransactions: 1, withTransactions: 2, withSkipped: 3 } as const
const producerBytesMin = 19

/** The bytes of a state. */
export function encodeProducers(state: ProducerState, nowMs: number): Uint8Array {
  const entries = state.entries(nowMs)
  const writer = new ByteWriter(16 + entries.length * 64)
  const hasSkipped = state.skipped().length > 0
  const hasEpochs = hasSkipped || entries.some(({ coordinatorEpoch = 0 }) => coordinatorEpoch > 0)
  const hasTransactions =
    hasEpochs ||
    !state.transactions.isEmpty() ||
    entries.some(({ stretches }) => stretches.length === 0)
  const format = hasTransactions ? formats.withTransactions : formats.withoutTransactions
  writer
    .uint8(hasSkipped ? formats.withSkipped : format)
    .uint8(state.mayHaveForgotten() ? 1 : 0)
    .varint(entries.length)
  for (const { producerId, producerEpoch, idleMs, stretches } of entries) {
    writer.int64(producerId).uint16(producerEpoch).int64(Math.floor(idleMs))
    writer.uint8(stretches.length)
    for (const { firstSequence, recordCount, baseOffset, appendTimeMs } of stretches)
      writer.int32(firstSequence).int32(recordCount).int64(baseOffset).int64(appendTimeMs)
  }
  if (hasTransactions) writeTransactions(writer, state.transactions.entries())
  if (hasEpochs) for (const { coordinatorEpoch = 0 } of entries) writer.int32(coordinatorEpoch)
  if (hasSkipped) {
    for (const { mayBeFurther } of entries) writer.uint8(mayBeFurther === true ? 1 : 0)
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

/** The state at `endOffset`; undefined when the bytes are of a format that this build does not know. */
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
      entries = entries.map((entry) => ({ ...entry, mayBeFurther: reader.uint8() === 1 }))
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
  if (value < 0) throw new MalformedBytesError('no offset')
  return offset(value)
}

function readEntry(reader: ByteReader): ProducerEntry {
  const producerId = reader.int64()
  const producerEpoch = reader.uint16()
  const idleMs = reader.int64()
  const count = reader.uint8()
  if (count > stretchCountMax) throw new MalformedBytesError(`${count} stretches`)
  const stretches = Array.from({ length: count }, () => readStretch(reader))
  return { producerId, producerEpoch, idleMs, stretches }
}

function readStretch(reader: ByteReader): Stretch {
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
