/**
 * Computes the cost of a Protobuf record before it is decoded. The record's size does not limit that cost, because two
 * bytes can become a message whose JSON lists every field of its type. The traversal must see the same fields as the
 * decoder, which ignores the wire type of a known field, so a field with the wrong wire type is rejected.
 */
import type { DescExtension, DescField, DescMessage, Registry } from '@bufbuild/protobuf'
import { ByteReader, MalformedBytesError, textOf } from '../../../../base/bytes.ts'
import { stepsOfName } from '../../core/limits.ts'
import { type StepBudget } from '../../../../base/step-budget.ts'
import { protobufLibrary } from './protobuf-library.ts'

const wire = {
  varint: 0,
  fixed64: 1,
  delimited: 2,
  startGroup: 3,
  endGroup: 4,
  fixed32: 5,
} as const

type Field = DescField | DescExtension

/** Charges one step for each value in the record's JSON. Throws `SchemaError` or `MalformedBytesError`. */
export function chargeProtobufCost(
  message: DescMessage,
  bytes: Uint8Array,
  parts: { readonly registry: Registry; readonly budget: StepBudget },
): void {
  new RecordWalk(parts.registry, parts.budget).record(message, new ByteReader(bytes))
}

class RecordWalk {
  readonly #registry: Registry
  readonly #budget: StepBudget
  #hasAny = false
  /** True if a message field occurs twice, in which case the decoder merges the two values. */
  #hasMerge = false

  constructor(registry: Registry, budget: StepBudget) {
    this.#registry = registry
    this.#budget = budget
  }

  record(type: DescMessage, reader: ByteReader): void {
    this.#message(type, reader)
    // A merge could combine the value of one `Any` with the type URL of another.
    if (this.#hasAny && this.#hasMerge)
      throw new MalformedBytesError('a record that contains an Any has a duplicate message field')
  }

  /** Reads to the end of `reader`, or to the end of a group. */
  #message(type: DescMessage, reader: ByteReader, isGroup = false): void {
    this.#budget.descend(() => {
      for (const { name } of type.fields) this.#budget.spend(1 + stepsOfName(name))
      if (type.typeName === 'google.protobuf.Any') {
        if (isGroup) throw wrongType(wire.startGroup)
        this.#any(reader)
        return
      }
      const fields = fieldsOf(type)
      const seen = new Set<Field>()
      while (isGroup || reader.remaining > 0) {
        const tag = uint32(reader)
        if (isGroup && (tag & 7) === wire.endGroup) return
        const field = fields.get(tag >>> 3) ?? this.#registry.getExtensionFor(type, tag >>> 3)
        if (field?.fieldKind === 'message' && seen.has(field)) this.#hasMerge = true
        if (field?.fieldKind === 'message') seen.add(field)
        this.#field(field, tag & 7, reader)
      }
    })
  }

  #field(field: Field | undefined, wireType: number, reader: ByteReader): void {
    if (field?.fieldKind === 'map') {
      this.#entry(field, new ByteReader(delimited(reader, wireType)))
    } else if (field?.message !== undefined) {
      const isGroup = field.delimitedEncoding && wireType === wire.startGroup
      if (field.delimitedEncoding && !isGroup) throw wrongType(wireType)
      this.#message(
        field.message,
        isGroup ? reader : new ByteReader(delimited(reader, wireType)),
        isGroup,
      )
    } else {
      const own = field === undefined ? wireType : wireTypeOf(field.scalar)
      if (field?.fieldKind === 'list' && wireType === wire.delimited && own !== wireType) {
        const packed = new ByteReader(delimited(reader, wireType))
        while (packed.remaining > 0) this.#scalar(field, own, packed)
      } else if (own === wireType) this.#scalar(field, own, reader)
      else throw wrongType(wireType)
    }
  }

  #entry(field: Extract<DescField, { fieldKind: 'map' }>, reader: ByteReader): void {
    // A map entry without a value gets the default message.
    if (field.message !== undefined) this.#message(field.message, new ByteReader(new Uint8Array(0)))
    this.#budget.spend()
    let hasValue = false
    while (reader.remaining > 0) {
      const tag = uint32(reader)
      const wireType = tag & 7
      if (tag >>> 3 === 2 && hasValue) this.#hasMerge = true
      hasValue ||= tag >>> 3 === 2
      if (tag >>> 3 === 2 && field.message !== undefined)
        this.#message(field.message, new ByteReader(delimited(reader, wireType)))
      else if (tag === 8 + wireTypeOf(field.mapKey)) this.#scalar(undefined, wireType, reader)
      else if (tag === 16 + wireTypeOf(field.scalar)) this.#scalar(field, wireType, reader)
      else throw wrongType(wireType)
    }
  }

  #scalar(field: Field | undefined, wireType: number, reader: ByteReader): void {
    this.#budget.spend()
    if (wireType === wire.varint) {
      const number = uint32(reader) | 0
      if (field?.enum !== undefined)
        this.#budget.spend(stepsOfName(field.enum.value[number]?.name ?? ''))
    } else if (wireType === wire.fixed32) reader.bytes(4)
    else if (wireType === wire.fixed64) reader.bytes(8)
    else delimited(reader, wireType)
  }

  /** The JSON of an `Any` contains its value, decoded as the type that its URL names. */
  #any(reader: ByteReader): void {
    this.#hasAny = true
    const parts: Uint8Array[] = []
    while (reader.remaining > 0) {
      const tag = uint32(reader)
      if (tag >>> 3 !== parts.length + 1 || parts.length === 2)
        throw new MalformedBytesError('an Any must have its type URL first, then its value')
      parts.push(delimited(reader, tag & 7))
    }
    const [url, value = new Uint8Array(0)] = parts
    const type = url && this.#registry.getMessage(textOf(url).split('/').at(-1) ?? '')
    if (type !== undefined) this.#message(type, new ByteReader(value))
  }
}

const fieldsByType = new WeakMap<DescMessage, ReadonlyMap<number, DescField>>()

function fieldsOf(type: DescMessage): ReadonlyMap<number, DescField> {
  const fields = fieldsByType.get(type) ?? new Map(type.fields.map((one) => [one.number, one]))
  fieldsByType.set(type, fields)
  return fields
}

/** An enum field has no scalar type and is a varint. */
function wireTypeOf(scalar: DescField['scalar']): number {
  const { STRING, BYTES, DOUBLE, FIXED64, SFIXED64, FLOAT, FIXED32, SFIXED32 } =
    protobufLibrary().ScalarType
  if (scalar === STRING || scalar === BYTES) return wire.delimited
  if (scalar === DOUBLE || scalar === FIXED64 || scalar === SFIXED64) return wire.fixed64
  return scalar === FLOAT || scalar === FIXED32 || scalar === SFIXED32 ? wire.fixed32 : wire.varint
}

function delimited(reader: ByteReader, wireType: number): Uint8Array {
  if (wireType !== wire.delimited) throw wrongType(wireType)
  return reader.bytes(uint32(reader))
}

/** The low 32 bits of a varint. */
function uint32(reader: ByteReader): number {
  let value = 0
  for (let shift = 0; shift < 70; shift += 7) {
    const byte = reader.uint8()
    if (shift < 32) value |= (byte & 127) << shift
    if (byte < 128) return value >>> 0
  }
  throw new MalformedBytesError('a varint of more than 10 bytes')
}

function wrongType(wireType: number): MalformedBytesError {
  return new MalformedBytesError(`a field has the unexpected wire type ${wireType}`)
}
