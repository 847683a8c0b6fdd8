/**
 * Derives the binary encoding of metadata records from their shapes (`protocol/core/api/shape.ts`). Fields are written in
 * declaration order:
 *
 *     node ID, partition, epoch, level   zigzag varint      offset, broker epoch, producer ID   8 bytes
 *     port                               2 bytes            UUID                                16 bytes
 *     string, bytes, list                length, content    boolean, enum                       1 byte
 *
 * An optional field is preceded by a presence byte. A change record (`changes`) instead has one bit mask before all of
 * its optional fields.
 *
 * Invariant: the encoding of a given record type and version never changes. An out-of-range value throws
 * `MalformedBytesError`, so that corruption is never mistaken for a bug.
 */
import { assert, Defect, present } from '../../../../base/assert.ts'
import { uint32At } from '../../../../base/big-endian.ts'
import {
  type ByteReader,
  type ByteWriter,
  equalBytes,
  MalformedBytesError,
} from '../../../../base/bytes.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { uuidFromBytes, uuidToBytes } from '../../../../base/uuid.ts'
import {
  type Fields,
  type Kind,
  number,
  readNumber,
  type Shape,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { nameOfCode } from '../../../../protocol/core/security/wire-codes.ts'

/** The encoder and decoder for one kind of value. */
interface Layout {
  /** The minimum encoded size. A list count that needs more than the remaining bytes indicates corruption. */
  readonly bytesMin: number
  readonly write: (writer: ByteWriter, value: unknown) => void
  readonly read: (reader: ByteReader) => unknown
}

/** One record type. `values` exists only for type inference, as in a `Kind`. */
export interface RecordType<R = unknown> extends Pick<Layout, 'write' | 'read'> {
  readonly type: string
  /** The type ID on disk. It is Kafka's ID if Kafka has the record. */
  readonly number: number
  /** The highest version that is written and read. */
  readonly version: number
  /** The previous version. It is still written for each record that it can hold, so that older nodes can read it. */
  readonly previous?: RecordType & { readonly canHold: (record: never) => boolean }
  readonly values?: R
}

type RecordValue<T extends string, F extends Fields> = Value<Shape<F & { readonly type: Kind<T> }>>

interface NumberedEnum {
  readonly numbers: Readonly<Record<string, number>>
}

interface FieldLayout {
  readonly key: string
  readonly layout: Layout
}

const portMax = 0xffff
/** A number whose maximum exceeds this is encoded in 8 bytes. */
const int32Max = 0x7fffffff

export const port = number('a port', 0, portMax)
export const featureLevel = number('a feature level', 0, 0x7fff)
/** A non-negative 32-bit count. */
export const times = number('a count', 0, int32Max)

/** A string enum that is stored as a number. */
export function numbered<W extends string>(
  numbers: Readonly<Record<W, number>>,
): Kind<W> & NumberedEnum {
  return { is: 'word', words: Object.keys(numbers), numbers }
}

/** Defines a record type. */
export function record<const T extends string, const F extends Fields>(
  type: T,
  number: number,
  fields: F,
): RecordType<RecordValue<T, F>> {
  const { write, read } = fieldsLayout(fields, { type })
  return { type, number, version: 1, write, read }
}

/**
 * Defines a change record. `fields` identify the subject; each field of `changed` is optional and means "unchanged"
 * when absent.
 */
export function changes<const T extends string, const F extends Fields, const C extends Fields>(
  type: T,
  number: number,
  { fields, changed }: { readonly fields: F; readonly changed: C },
): RecordType<RecordValue<T, F & C>> {
  const head = fieldsLayout(fields, { type })
  // A union field has one bit per alternative.
  const bits = Object.entries(changed)
    .flatMap(([key, kind]) =>
      (kind.is === 'either' ? kind.kinds : [kind]).map((one) => ({
        key,
        layout: layoutOf(one),
        isThere: (value: unknown) =>
          kind.is === 'either' ? kindOf(value, kind.kinds) === one : value !== undefined,
      })),
    )
    .map(({ key, layout, isThere }, bit) => ({ key, layout, isThere, flag: 1 << bit }))
  const isShort = bits.length <= 8
  return {
    type,
    number,
    version: 1,
    write: (writer, value) => {
      head.write(writer, value)
      const parts = value as Readonly<Record<string, unknown>>
      let mask = 0
      for (const { key, flag, isThere } of bits) if (isThere(parts[key])) mask |= flag
      if (isShort) writer.uint8(mask)
      else writer.uint16(mask)
      for (const { key, flag, layout } of bits)
        if ((mask & flag) !== 0) layout.write(writer, parts[key])
    },
    read: (reader) => {
      const value = head.read(reader) as Record<string, unknown>
      const mask = isShort ? reader.uint8() : reader.uint16()
      if (mask >= 1 << bits.length) throw new MalformedBytesError(`unknown fields of a ${type}`)
      for (const { key, flag, layout } of bits)
        if ((mask & flag) !== 0) value[key] = layout.read(reader)
      return value
    },
  }
}

/** Picks the union alternative for a value, preferring a matching literal. */
function kindOf(value: unknown, kinds: readonly Kind[]): Kind | undefined {
  if (value === undefined) return undefined
  return (
    kinds.find((each) => each.is === 'exactly' && each.value === value) ??
    kinds.find((each) => each.is !== 'exactly')
  )
}

function fieldsLayout(shape: Fields, start: Readonly<Record<string, unknown>> = {}): Layout {
  const fields = Object.entries(shape).map(([key, kind]): FieldLayout => {
    const layout = layoutOf(kind)
    return { key, layout: 'isOptional' in kind ? maybe(layout) : layout }
  })
  return {
    bytesMin: fields.reduce((sum, { layout }) => sum + layout.bytesMin, 0),
    write: (writer, value) => {
      for (const { key, layout } of fields)
        layout.write(writer, (value as Readonly<Record<string, unknown>>)[key])
    },
    read: (reader) => {
      const value: Record<string, unknown> = { ...start }
      for (const { key, layout } of fields) {
        const part = layout.read(reader)
        if (part !== undefined) value[key] = part
      }
      return value
    },
  }
}

function maybe({ write, read }: Layout): Layout {
  return {
    bytesMin: 1,
    write: (writer, value) => {
      flagLayout.write(writer, value !== undefined)
      if (value !== undefined) write(writer, value)
    },
    read: (reader) => (flagLayout.read(reader) === true ? read(reader) : undefined),
  }
}

function layoutOf(kind: Kind): Layout {
  switch (kind.is) {
    case 'text':
      return textLayout
    case 'flag':
      return flagLayout
    case 'id':
      return uuidLayout
    case 'own-bytes':
      return bytesLayout
    case 'number':
      return numberLayout(kind)
    case 'word':
      assert('numbers' in kind, 'a stored enum needs numbers')
      return enumLayout((kind as Kind & NumberedEnum).numbers)
    case 'list':
      return listLayout(layoutOf(kind.of))
    case 'shape':
      return fieldsLayout(kind.fields)
    case 'mark':
      return { bytesMin: 0, write: () => undefined, read: () => true }
    case 'exactly':
      return { bytesMin: 0, write: () => undefined, read: () => kind.value }
    default:
      throw new Defect(`no record of the metadata log holds a value of the kind ${kind.is}`)
  }
}

const textLayout: Layout = {
  bytesMin: 1,
  write: (writer, value) => writer.text(value as string),
  read: (reader) => reader.text(),
}

const flagLayout: Layout = {
  bytesMin: 1,
  write: (writer, value) => writer.uint8(value === true ? 1 : 0),
  read: (reader) => {
    const value = reader.uint8()
    if (value > 1) throw new MalformedBytesError(`${value} is not a boolean`)
    return value === 1
  },
}

const uuidBytes = 16
/**
 * Caches of recently encoded and decoded UUIDs. A few IDs appear in most records, and the cache lets the partitions of
 * an image share their directory ID strings.
 */
const recentBytes = new RecentMap<string, Uint8Array>(256)
const recentTexts = new RecentMap<number, string>(256)

function bytesOfId(text: string): Uint8Array {
  const known = recentBytes.get(text)
  if (known !== undefined) return known
  const bytes = uuidToBytes(text)
  recentBytes.set(text, bytes)
  return bytes
}

function textOfId(bytes: Uint8Array): string {
  const hash = (uint32At(bytes, 0) ^ uint32At(bytes, 12)) & 0xffffff
  const known = recentTexts.get(hash)
  if (known !== undefined && equalBytes(bytesOfId(known), bytes)) return known
  const text = uuidFromBytes(bytes)
  recentTexts.set(hash, text)
  return text
}

const uuidLayout: Layout = {
  bytesMin: uuidBytes,
  write: (writer, value) => writer.bytes(bytesOfId(value as string)),
  read: (reader) => textOfId(reader.bytes(uuidBytes)),
}

const bytesLayout: Layout = {
  bytesMin: 1,
  write: (writer, value) => {
    const bytes = value as Uint8Array
    writer.varint(bytes.length).bytes(bytes)
  },
  // Copies the bytes. The batch may be part of a much larger buffer, which a view would keep alive.
  read: (reader) => Uint8Array.from(reader.bytes(reader.count(1))),
}

function numberLayout(kind: Kind & { readonly is: 'number' }): Layout {
  const { max } = kind
  const bytesMin = max > int32Max ? 8 : max === portMax ? 2 : 1
  return {
    bytesMin,
    write: (writer, value) => {
      if (bytesMin === 8) writer.int64(value as number)
      else if (bytesMin === 2) writer.uint16(value as number)
      else writer.varint(value as number)
    },
    read: (reader) => {
      const value =
        bytesMin === 8 ? reader.int64() : bytesMin === 2 ? reader.uint16() : reader.varint()
      return readNumber(kind, value)
    },
  }
}

function enumLayout(numbers: NumberedEnum['numbers']): Layout {
  return {
    bytesMin: 1,
    write: (writer, value) => writer.uint8(present(numbers[value as string], value as string)),
    read: (reader) => {
      const value = reader.uint8()
      const word = nameOfCode(numbers, value)
      if (word !== undefined) return word
      throw new MalformedBytesError(`${value} is not one of ${Object.keys(numbers).join(', ')}`)
    },
  }
}

function listLayout(item: Layout): Layout {
  return {
    bytesMin: 1,
    write: (writer, value) => {
      const items = value as readonly unknown[]
      writer.varint(items.length)
      for (const each of items) item.write(writer, each)
    },
    read: (reader) => {
      const items = new Array<unknown>(reader.count(item.bytesMin))
      for (let at = 0; at < items.length; at++) items[at] = item.read(reader)
      return items
    },
  }
}
