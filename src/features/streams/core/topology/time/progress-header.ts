/**
 * The record header that carries event-time progress through a repartition topic. It is the record's last header, and
 * is removed before any operator sees it.
 *
 * Its value is the writer's number (uint16), then the stamp (float64) unless that equals the record's timestamp. In a
 * marker, which has no key or value, the number is followed by both times of `Progress` (float64 each). Release
 * 0.5.0 adds a zero byte to some stamps, which is ignored.
 */
import { utf8 } from '../../../../../base/bytes.ts'
import { noHeaders, type RecordHeader } from '../record.ts'

/** Short, because every record has it. */
const name = '~wm'
const writerBytes = 2
const stampBytes = 10
const paddedStampBytes = 11
const markerBytes = 18
/** A record's encoded headers up to the writer's number, if this is the only one. Small varints are doubled. */
const solePrefix = Uint8Array.of(2, 2 * name.length, ...utf8(name), 2 * writerBytes)
const scratch = new Uint8Array(markerBytes)
const scratchView = new DataView(scratch.buffer)

/** How far an input or a writer has advanced in event time. Both times are -1 at first. */
export interface Progress {
  /** No remaining record has a lower stamp. */
  readonly watermarkMs: number
  /** Other records need not wait if their stamp is at most this. It can exceed the watermark at the end of the input. */
  readonly throughMs: number
}

/** Returns a function that appends one writer's stamp to a record's headers. */
export function stamperOf(
  writer: number,
): (
  headers: readonly RecordHeader[],
  timestampMs: number,
  stampMs: number,
) => readonly RecordHeader[] {
  const inOrder = encode(writer, [])
  return (headers, timestampMs, stampMs) => {
    const own = stampMs === timestampMs ? inOrder : encode(writer, [stampMs])
    return headers.length === 0 ? own : [...headers, ...own]
  }
}

export function markerHeaders(writer: number, progress: Progress): readonly RecordHeader[] {
  return encode(writer, [progress.watermarkMs, progress.throughMs])
}

function encode(writer: number, timesMs: readonly number[]): readonly RecordHeader[] {
  scratchView.setUint16(0, writer)
  for (const [at, ms] of timesMs.entries()) scratchView.setFloat64(writerBytes + 8 * at, ms)
  return [{ name, value: scratch.slice(0, writerBytes + 8 * timesMs.length) }]
}

/** Returns the value of the progress header, or undefined if the record has none. */
export function progressValueOf(headers: readonly RecordHeader[]): Uint8Array | undefined {
  const last = headers.at(-1)
  if (last?.name !== name) return undefined
  const length = last.value?.length
  const isValid =
    length === writerBytes ||
    length === stampBytes ||
    length === paddedStampBytes ||
    length === markerBytes
  return isValid ? last.value : undefined
}

export function withoutProgress(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  if (progressValueOf(headers) === undefined) return headers
  return headers.length === 1 ? noHeaders : headers.slice(0, -1)
}

export function isMarker(headers: readonly RecordHeader[]): boolean {
  return progressValueOf(headers)?.length === markerBytes
}

export function writerOf(value: Uint8Array, at = 0): number {
  return ((value[at] ?? 0) << 8) | (value[at + 1] ?? 0)
}

/**
 * Reads the writer from the encoded headers of the most common record: one that is in order and has no other header.
 * Returns undefined for any other record.
 */
export function soleWriterAt(bytes: Uint8Array, from: number, to: number): number | undefined {
  if (to - from !== solePrefix.length + writerBytes) return undefined
  for (let at = 0; at < solePrefix.length; at++)
    if (bytes[from + at] !== solePrefix[at]) return undefined
  return writerOf(bytes, to - writerBytes)
}

export function stampOf(value: Uint8Array, timestampMs: number): number {
  if (value.length === writerBytes) return timestampMs
  scratch.set(value)
  return scratchView.getFloat64(writerBytes)
}

/** Returns the progress in a marker, or undefined for a record with data. */
export function markedProgress(value: Uint8Array): Progress | undefined {
  if (value.length !== markerBytes) return undefined
  scratch.set(value)
  return {
    watermarkMs: scratchView.getFloat64(writerBytes),
    throughMs: scratchView.getFloat64(stampBytes),
  }
}
