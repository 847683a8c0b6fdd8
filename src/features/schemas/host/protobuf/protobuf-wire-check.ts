/**
 * Checks the bytes of a Protobuf record against message types before they are decoded. The decoder ignores the wire
 * type of a known field and truncates integers, so on its own it would return another value instead of failing.
 */
import type { DescField, DescMessage } from '@bufbuild/protobuf'
import { isUtf8 } from 'node:buffer'
import { ByteReader, MalformedBytesError } from '../../../../base/bytes.ts'
import { depthMax } from '../../../../base/step-budget.ts'
import { scalarNames } from '../../core/protobuf/file.ts'
import { type Mismatch, prefixPath } from '../mismatch.ts'

/** A field as it is encoded. A map is a repeated message with a key and a value. */
interface WireField {
  readonly name: string
  /** A scalar type, `enum` or `message`. */
  readonly type: string
  readonly isRepeated: boolean
  readonly oneof?: string | undefined
  readonly children?: () => Fields
}

type Fields = ReadonlyMap<number, WireField>
type Pair<T> = Readonly<Record<'reader' | 'writer', T>>

const wire = { varint: 0, fixed64: 1, delimited: 2, startGroup: 3, fixed32: 5 } as const
const fieldsByType = new WeakMap<DescMessage, Fields>()

function fieldsOf(message: DescMessage): Fields {
  const fields =
    fieldsByType.get(message) ??
    new Map(message.fields.map((one) => [one.number, wireFieldOf(one)]))
  fieldsByType.set(message, fields)
  return fields
}

function wireFieldOf(field: DescField): WireField {
  const { name, message, scalar } = field
  const value: WireField =
    message === undefined
      ? { name, type: scalarNames.get(scalar ?? 0) ?? 'enum', isRepeated: false }
      : { name, type: 'message', isRepeated: false, children: () => fieldsOf(message) }
  if (field.fieldKind !== 'map')
    return { ...value, isRepeated: field.fieldKind === 'list', oneof: field.oneof?.name }
  const key = { name: 'key', type: scalarNames.get(field.mapKey) ?? '', isRepeated: false }
  const entry: Fields = new Map([
    [1, key],
    [2, { ...value, name: 'value' }],
  ])
  return { name, type: 'message', isRepeated: true, children: () => entry }
}

/** Whether a field number has another type in the reader's message than in the writer's, at any depth. */
export function hasChangedFields({ reader, writer }: Pair<DescMessage>): boolean {
  const pending = [{ reader: fieldsOf(reader), writer: fieldsOf(writer) }]
  const seen = new Map<Fields, Set<Fields>>()
  for (const pair of pending)
    for (const [number, written] of pair.writer) {
      const read = pair.reader.get(number) ?? written
      if (read.type !== written.type || read.isRepeated !== written.isRepeated) return true
      if (read.oneof !== undefined && read.oneof !== written.oneof) return true
      if (read === written || !read.children || !written.children) continue
      const next = { reader: read.children(), writer: written.children() }
      const partners = seen.getOrInsertComputed(next.writer, () => new Set())
      if (!partners.has(next.reader)) pending.push(next)
      partners.add(next.reader)
    }
  return false
}

/**
 * Finds a field that does not have the writer's type, or whose value the reader's type cannot hold. With `isStrict`, a
 * field that the writer's type lacks is a mismatch too.
 */
export function wireMismatch(
  { reader, writer }: Pair<DescMessage>,
  bytes: Uint8Array,
  isStrict = false,
): Mismatch | undefined {
  return messageMismatch({ reader: fieldsOf(reader), writer: fieldsOf(writer) }, bytes, {
    isStrict,
    depth: 0,
  })
}

interface Walk {
  readonly isStrict: boolean
  readonly depth: number
}

function messageMismatch(types: Pair<Fields>, bytes: Uint8Array, walk: Walk): Mismatch | undefined {
  if (walk.depth > 2 * depthMax) return problem('is nested too deeply')
  const input = new ByteReader(bytes)
  const occupants = new Map<string | WireField, WireField>()
  try {
    while (input.remaining > 0) {
      const tag = Number(varint(input))
      const [number, wireType] = [Math.floor(tag / 8), tag % 8]
      const writer = types.writer.get(number)
      if (writer === undefined && walk.isStrict) return problem(`has the unknown field ${number}`)
      // Only generated types have groups, and the decoder checks those itself.
      if (wireType === wire.startGroup) return undefined
      const value = valueOf(input, wireType)
      const reader = types.reader.get(number)
      if (writer === undefined || reader === undefined) continue
      const mismatch =
        overwritten({ reader, writer }, occupants) ??
        fieldMismatch({ reader, writer }, { wireType, value }, walk)
      if (mismatch !== undefined) return prefixPath(reader.name, mismatch)
    }
    return undefined
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return problem(`is malformed: ${cause.message}`)
    throw cause
  }
}

/** A singular field and a oneof keep only their last value. `occupants` has the writer's fields that set them. */
function overwritten(
  { reader, writer }: Pair<WireField>,
  occupants: Map<string | WireField, WireField>,
): Mismatch | undefined {
  if (reader.isRepeated) return undefined
  const earlier = occupants.get(reader.oneof ?? reader)
  occupants.set(reader.oneof ?? reader, writer)
  if (earlier === writer)
    return writer.isRepeated
      ? problem('has several values, but is not repeated in this schema')
      : undefined
  if (earlier === undefined || (writer.oneof !== undefined && earlier.oneof === writer.oneof))
    return undefined
  return problem(`is set together with ${earlier.name}, but both are in one oneof in this schema`)
}

function fieldMismatch(
  { reader, writer }: Pair<WireField>,
  { wireType, value }: { readonly wireType: number; readonly value: bigint | Uint8Array },
  walk: Walk,
): Mismatch | undefined {
  const own = wireTypeOf(writer.type)
  const isPacked = writer.isRepeated && wireType === wire.delimited && own !== wireType
  if (own !== wireType && !isPacked)
    return problem(`has the wire type ${wireType}, which is not that of ${writer.type}`)
  if (encodingOf(reader.type) !== encodingOf(writer.type) || (isPacked && !reader.isRepeated))
    return problem(
      `was written as ${formatType(writer)}, and cannot be read as ${formatType(reader)}`,
    )
  if (typeof value === 'bigint') return rangeMismatch({ reader, writer }, value)
  if (isPacked) {
    let mismatch: Mismatch | undefined
    for (const input = new ByteReader(value); input.remaining > 0 && mismatch === undefined;) {
      const item = valueOf(input, own)
      if (typeof item === 'bigint') mismatch = rangeMismatch({ reader, writer }, item)
    }
    return mismatch
  }
  if (reader.children && writer.children)
    return messageMismatch({ reader: reader.children(), writer: writer.children() }, value, {
      ...walk,
      depth: walk.depth + 1,
    })
  if (reader.type !== writer.type && reader.type !== 'bytes' && writer.type !== 'bytes')
    return problem(`was written as ${writer.type}, and cannot be read as ${reader.type}`)
  return reader.type === 'string' && !isUtf8(value)
    ? problem('is not UTF-8, but is a string in this schema')
    : undefined
}

function rangeMismatch({ reader, writer }: Pair<WireField>, bits: bigint): Mismatch | undefined {
  if (reader.type === writer.type) return undefined
  const written = integerOf(writer.type, bits)
  return written === integerOf(reader.type, bits)
    ? undefined
    : problem(
        `was written as the ${writer.type} ${written}, which is outside the range of ${reader.type}`,
      )
}

function integerOf(type: string, bits: bigint): bigint {
  if (type === 'bool') return bits === 0n ? 0n : 1n
  const width = type.endsWith('64') ? 64 : 32
  const unsigned = BigInt.asUintN(width, bits)
  if (type.startsWith('sint')) return (unsigned >> 1n) ^ -(unsigned & 1n)
  return /^(uint|fixed)/.test(type) ? unsigned : BigInt.asIntN(width, bits)
}

/** Types with the same encoding can read each other's values, within their ranges. */
function encodingOf(type: string): string | number {
  if (type === 'float' || type === 'double') return type
  return type.startsWith('sint') ? 'zigzag' : wireTypeOf(type)
}

function wireTypeOf(type: string): number {
  if (type === 'string' || type === 'bytes' || type === 'message') return wire.delimited
  if (type === 'double' || type.endsWith('fixed64')) return wire.fixed64
  return type === 'float' || type.endsWith('fixed32') ? wire.fixed32 : wire.varint
}

/** The bits of a number, or the contents of a length-delimited value. */
function valueOf(input: ByteReader, wireType: number): bigint | Uint8Array {
  if (wireType === wire.varint) return varint(input)
  if (wireType === wire.delimited) return input.bytes(Number(varint(input)))
  if (wireType !== wire.fixed32 && wireType !== wire.fixed64)
    throw new MalformedBytesError(`a field has the invalid wire type ${wireType}`)
  const bytes = input.bytes(wireType === wire.fixed32 ? 4 : 8)
  return bytes.reduceRight((bits, byte) => (bits << 8n) | BigInt(byte), 0n)
}

function varint(input: ByteReader): bigint {
  let value = 0n
  for (let shift = 0n; shift < 70n; shift += 7n) {
    const byte = input.uint8()
    value |= BigInt(byte & 127) << shift
    if (byte < 128) return value
  }
  throw new MalformedBytesError('a varint of more than 10 bytes')
}

function formatType({ type, isRepeated }: WireField): string {
  return isRepeated ? `repeated ${type}` : type
}

function problem(text: string): Mismatch {
  return { path: '', problem: text }
}
