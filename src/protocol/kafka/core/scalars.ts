/**
 * Codecs for the primitive types of Kafka's protocol. These are either fixed-size or length-prefixed, and a length
 * prefix has a classic and a compact encoding.
 */
import { setInt16, setInt32, setInt64 } from '../../../base/big-endian.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { setUuid } from '../../../base/uuid.ts'
import { type WireReader } from './reader.ts'
import { type ScalarName } from './schema.ts'
import { type WireWriter } from './writer.ts'

/** Reads and writes one type in one protocol version. */
export interface Codec<T> {
  readonly read: (from: WireReader) => T
  write(to: WireWriter, value: T): void
  /** For an integer: writes its `bytesMin` bytes into space that is already reserved. */
  readonly put?: (bytes: Uint8Array, at: number, value: number) => void
  /** Minimum encoded size, used to validate array counts. */
  readonly bytesMin: number
  /** The value of an absent field. */
  readonly defaultValue: T
}

/** How a length prefix is encoded. Flexible versions use the compact form: a varint of length + 1, with 0 for null. */
export interface LengthForm {
  readonly isCompact: boolean
  readonly isNullable: boolean
}

/** A codec factory for each primitive type. */
export type ScalarCodecs = Readonly<Record<ScalarName, (form: LengthForm) => Codec<unknown>>>

const zeroUuid = 'A'.repeat(22)
const noBytes = new Uint8Array(0)

function fixed<T>(codec: Codec<T>): () => Codec<T> {
  return () => codec
}

/** Reads a length prefix. Returns -1 for null. */
export function readLength(from: WireReader, isCompact: boolean): number {
  return isCompact ? from.uvarint() - 1 : from.int32()
}

/** Writes a length prefix. Pass -1 for null. */
export function writeLength(to: WireWriter, isCompact: boolean, length: number): void {
  if (isCompact) to.uvarint(length + 1)
  else to.int32(length)
}

/** Returns null if the field is nullable in this version, and throws otherwise. */
export function nullOr(isNullable: boolean): null {
  if (isNullable) return null
  throw new MalformedBytesError('a field is null, but is not nullable in this version')
}

function stringCodec({ isCompact, isNullable }: LengthForm): Codec<string | null> {
  return {
    defaultValue: '',
    bytesMin: isCompact ? 1 : 2,
    read(from) {
      const length = isCompact ? from.uvarint() - 1 : from.int16()
      return length < 0 ? nullOr(isNullable) : from.text(length)
    },
    write(to, text) {
      if (text !== null || !isNullable) to.text(text ?? '', isCompact)
      else if (isCompact) to.uvarint(0)
      else to.int16(-1)
    },
  }
}

function bytesCodec({ isCompact, isNullable }: LengthForm): Codec<Uint8Array | null> {
  return {
    defaultValue: noBytes,
    bytesMin: isCompact ? 1 : 4,
    read(from) {
      const length = readLength(from, isCompact)
      return length < 0 ? nullOr(isNullable) : from.opaque(length)
    },
    write(to, bytes) {
      const length = bytes === null && isNullable ? -1 : (bytes?.length ?? 0)
      writeLength(to, isCompact, length)
      if (bytes !== null) to.bytes(bytes)
    },
  }
}

function recordsCodec(form: LengthForm): Codec<Uint8Array | readonly Uint8Array[] | null> {
  return {
    ...bytesCodec(form),
    read(from) {
      const length = readLength(from, form.isCompact)
      return length < 0 ? nullOr(form.isNullable) : from.bytes(length)
    },
    write(to, records) {
      const slices = records instanceof Uint8Array ? [records] : (records ?? [])
      let length = records === null && form.isNullable ? -1 : 0
      for (const slice of slices) length += slice.length
      writeLength(to, form.isCompact, length)
      for (const slice of slices) to.slice(slice)
    },
  }
}

export const scalarCodecs: ScalarCodecs = {
  bool: fixed({
    defaultValue: false,
    bytesMin: 1,
    read: (from) => from.int8() !== 0,
    write: (to, value: boolean) => {
      to.int8(value ? 1 : 0)
    },
  }),
  int8: fixed({
    defaultValue: 0,
    bytesMin: 1,
    read: (from) => from.int8(),
    write: (to, value: number) => {
      to.int8(value)
    },
  }),
  int16: fixed({
    defaultValue: 0,
    bytesMin: 2,
    read: (from) => from.int16(),
    put: setInt16,
    write: (to, value: number) => {
      to.int16(value)
    },
  }),
  uint16: fixed({
    defaultValue: 0,
    bytesMin: 2,
    read: (from) => from.int16() & 0xffff,
    write: (to, value: number) => {
      to.int16(value)
    },
  }),
  int32: fixed({
    defaultValue: 0,
    bytesMin: 4,
    read: (from) => from.int32(),
    put: setInt32,
    write: (to, value: number) => {
      to.int32(value)
    },
  }),
  int64: fixed({
    defaultValue: 0,
    bytesMin: 8,
    read: (from) => from.int64(),
    put: setInt64,
    write: (to, value: number) => {
      to.int64(value)
    },
  }),
  float64: fixed({
    defaultValue: 0,
    bytesMin: 8,
    read: (from) => from.float64(),
    write: (to, value: number) => {
      to.float64(value)
    },
  }),
  uuid: fixed({
    defaultValue: zeroUuid,
    bytesMin: 16,
    read: (from) => from.uuid(),
    write: (to, value: string) => {
      const at = to.reserve(16)
      setUuid(to.buffer, at, value)
    },
  }),
  string: stringCodec,
  bytes: bytesCodec,
  records: recordsCodec,
}
