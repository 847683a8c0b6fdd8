/**
 * Counts the items of a protobuf request before it is decoded (`protocol/core/api/request-limits.ts`). The walk follows the message's
 * descriptor, so it covers every field of every request, and it allocates nothing for the items.
 *
 * The walk must see the same fields as the decoder. protobufjs ignores the wire type of a known field, and skips 10 bytes for a
 * 32-bit varint of more than 5, so encodings on which the two could disagree are rejected. No protobuf library writes them.
 */
import { present } from '../../../base/assert.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import { ItemCounter, itemCountMaxOf, TooManyItemsError } from '../../core/api/request-limits.ts'
import { fieldsPerItemMax, payloadBytesPerItem } from '../limits.ts'
import { type WireField, type WireTypes, wireTypesOf } from '../mapping/wire-types.ts'
import type { ServiceFile } from '../proto.ts'

/** Returns the number of items of an encoded request. Throws `MalformedBytesError`, also for too many. */
export type CountItems = (bytes: Uint8Array, requestCountMax: number) => number

interface FieldRule {
  readonly type: 'varint32' | 'varint64' | 'fixed32' | 'fixed64' | 'message' | LengthType
  readonly isRepeated: boolean
  /** True for a string, such as a group ID, that applies to every list element of its message. */
  readonly isName?: boolean
  /** The fields of a nested message. */
  readonly fields: MessageRule
}

/** How the length of a string or bytes field counts. */
type LengthType = 'string' | 'payload' | 'records'

/** Indexed by field number. */
type MessageRule = readonly (FieldRule | undefined)[]

const scalarTypes: Readonly<Record<string, FieldRule['type']>> = {
  ...Object.fromEntries(['bool', 'int32', 'uint32', 'sint32'].map((name) => [name, 'varint32'])),
  ...Object.fromEntries(['int64', 'uint64', 'sint64'].map((name) => [name, 'varint64'])),
  ...Object.fromEntries(['float', 'fixed32', 'sfixed32'].map((name) => [name, 'fixed32'])),
  ...Object.fromEntries(['double', 'fixed64', 'sfixed64'].map((name) => [name, 'fixed64'])),
  string: 'string',
  bytes: 'string',
}

const wireTypes = { varint32: 0, varint64: 0, fixed64: 1, fixed32: 5 } as const

/** Record data, which stays a view of the frame (`records`) or is copied once into a batch (`payload`). */
const recordFields: Readonly<Record<string, LengthType>> = {
  records: 'records',
  keyBytes: 'records',
  valueBytes: 'records',
  keyText: 'payload',
  valueText: 'payload',
}

/** Requests with a hand-written decoder, which reads every number with 53 bits. The SDK may send a `bytesMax` that large. */
const handDecoded = ['ProduceRequest', 'FetchRequest', 'ReplicaFetchRequest']

/** The counter for a message of a service's file. The descriptor is read at the first call. */
export function itemCounterOf(file: ServiceFile, name: string): CountItems {
  const method = name.replace(/Request$/, '')
  const isHandDecoded = handDecoded.includes(name)
  let rule: MessageRule | undefined
  return (bytes, requestCountMax) => {
    const countMax = itemCountMaxOf(method, requestCountMax)
    rule ??= messageRuleOf(name, wireTypesOf(file))
    return new RequestWalk(bytes, countMax, isHandDecoded).count(rule)
  }
}

/** No request contains itself, so the descriptor limits the nesting. */
function messageRuleOf(name: string, types: WireTypes): MessageRule {
  const rule: (FieldRule | undefined)[] = []
  for (const [key, field] of Object.entries(present(types[name], name).fields ?? {}))
    rule[field.id] = fieldRuleOf(key, field, types)
  return rule
}

function fieldRuleOf(key: string, field: WireField, types: WireTypes): FieldRule {
  const { id, type, keyType } = field
  if (keyType !== undefined) {
    const entry = [keyType, type].map((each) => fieldRuleOf('', { id, type: each }, types))
    return { type: 'message', isRepeated: true, fields: [undefined, ...entry] }
  }
  const isRepeated = field.rule === 'repeated'
  const scalar = types[type]?.values === undefined ? scalarTypes[type] : 'varint32'
  if (scalar === undefined)
    return { type: 'message', isRepeated, fields: messageRuleOf(type, types) }
  const ofRecords = scalar === 'string' ? recordFields[key] : undefined
  // The text of a schema does not apply to its references the way a name does.
  const isName = type === 'string' && !isRepeated && ofRecords === undefined && key !== 'text'
  return { type: ofRecords ?? scalar, isRepeated, isName, fields: [] }
}

class RequestWalk {
  readonly #bytes: Uint8Array
  readonly #items: ItemCounter
  readonly #fieldCountMax: number
  readonly #isHandDecoded: boolean
  #fieldCount = 0
  #at = 0

  constructor(bytes: Uint8Array, itemCountMax: number, isHandDecoded: boolean) {
    this.#isHandDecoded = isHandDecoded
    this.#bytes = bytes
    this.#items = new ItemCounter(itemCountMax)
    this.#fieldCountMax = itemCountMax * fieldsPerItemMax
  }

  count(rule: MessageRule): number {
    this.#message(rule, this.#bytes.length)
    return this.#items.count
  }

  #message(rule: MessageRule, end: number): void {
    const { elementCount } = this.#items
    let nameBytes = 0
    while (this.#at < end) {
      this.#fieldCount += 1
      if (this.#fieldCount > this.#fieldCountMax) {
        const message = `the request has more than ${this.#fieldCountMax} fields: split it into smaller requests`
        throw new TooManyItemsError(message)
      }
      const tag = this.#uint32()
      if (tag < 8) throw new MalformedBytesError('a field without number')
      const field = rule[tag >>> 3]
      const from = this.#at
      if ((tag & 7) === 2) this.#delimited(field, end)
      else this.#scalar(field, tag & 7)
      if (field?.isName === true) nameBytes = Math.max(nameBytes, this.#at - from)
    }
    if (nameBytes > 0) this.#items.addRepeatedName(nameBytes, elementCount)
    if (this.#at > end) throw new MalformedBytesError('a field that ends after its message')
  }

  #delimited(field: FieldRule | undefined, messageEnd: number): void {
    const length = this.#uint32()
    const end = this.#at + length
    if (end > messageEnd)
      throw new MalformedBytesError(`${length} bytes wanted, ${messageEnd - this.#at} left`)
    if (field !== undefined) this.#content(field, end)
    if (this.#at > end) throw new MalformedBytesError('a number that ends after its list')
    this.#at = end
  }

  #content(field: FieldRule, end: number): void {
    const { type, isRepeated } = field
    if (type === 'message' || type === 'string' || type === 'payload' || type === 'records') {
      if (isRepeated) this.#items.addElements(1)
      const length = end - this.#at
      if (type === 'message') this.#message(field.fields, end)
      else if (type === 'string') this.#items.addBytes(length)
      else if (type === 'payload') this.#items.add(Math.floor(length / payloadBytesPerItem))
    } else if (isRepeated) while (this.#at < end) this.#scalar(field, wireTypes[type])
    else throw new MalformedBytesError('a number of wire type 2')
  }

  #scalar(field: FieldRule | undefined, wireType: number): void {
    const expected: Readonly<Record<string, number>> = wireTypes
    if (field !== undefined && expected[field.type] !== wireType)
      throw new MalformedBytesError(`a field of wire type ${wireType}`)
    if (field?.isRepeated === true) this.#items.addElements(1)
    if (wireType === 1 || wireType === 5) this.#at += wireType === 1 ? 8 : 4
    else if (wireType === 0) this.#skipVarint(field?.type === 'varint32' && !this.#isHandDecoded)
    else throw new MalformedBytesError(`a field of wire type ${wireType}`)
  }

  #skipVarint(is32Bits: boolean): void {
    const from = this.#at
    while ((this.#bytes[this.#at++] ?? 0) > 127)
      if (this.#at - from === 10) throw new MalformedBytesError('a number that does not end')
    const length = this.#at - from
    if (is32Bits && length > 5 && length < 10)
      throw new MalformedBytesError('a number beyond 32 bits')
  }

  /** Reads a tag or a length. */
  #uint32(): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.#bytes[this.#at++] ?? 0
      if (shift === 28 && byte > 15) break
      value |= (byte & 127) << shift
      if (byte < 128) return value >>> 0
    }
    throw new MalformedBytesError('a tag or length beyond 32 bits')
  }
}
