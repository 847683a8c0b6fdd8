/**
 * A minimal protobuf reader for envelopes and for the messages that carry records. Its input is untrusted: it never reads
 * past the end, and throws `MalformedBytesError` for invalid bytes. Bytes fields are views into the received frame.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type TopicId } from '../../../base/id.ts'
import { readTopicId } from './branded-values.ts'

/** The integer fields of a message by field number: from 0 to 2^53 − 1, or undefined if absent. */
export type IntFields = (number | undefined)[]

/** Reads the fields of a message of type `T`. */
export type ReadFields<T> = (reader: ProtobufReader) => T

/** Returns space for the integers of a message. Those with a higher field number are skipped, whatever their value. */
export function intFieldsUpTo(fieldMax: number): IntFields {
  return new Array<number | undefined>(fieldMax + 1)
}

/** Clears the integers for the next message of their type, which must not be recursive. `fill` would be a native call. */
export function cleared(ints: IntFields): IntFields {
  for (let field = 0; field < ints.length; field++) ints[field] = undefined
  return ints
}

const wireTypes = { varint: 0, fixed64: 1, lengthDelimited: 2, fixed32: 5 } as const
const varintBytesMax = 10
const largestSafeInteger = Number.MAX_SAFE_INTEGER

/** The topic IDs that were read last, in a slot that their first characters choose. */
const recentTopicIds = Array.from<TopicId | undefined>({ length: 256 })

export class ProtobufReader {
  readonly #bytes: Buffer
  /** The end of the innermost message that is being read. */
  #end: number
  /** The content of the current length-delimited field begins at `#from` and ends at `#at`. */
  #from = 0
  #at = 0
  #fieldsLeft: number

  /** A field takes at least two bytes, so by default their number is not limited. */
  constructor(bytes: Buffer, fieldCountMax = bytes.length) {
    this.#bytes = bytes
    this.#end = bytes.length
    this.#fieldsLeft = fieldCountMax
  }

  /**
   * Advances to the next length-delimited field and returns its number, or 0 at the end of the message. The integer
   * fields before it are stored in `ints`. To skip a field, call `next` again.
   */
  next(ints: IntFields): number {
    const bytes = this.#bytes
    const end = this.#end
    let at = this.#at
    // A field is a tag, followed by its value or length. Both are varints, so each round reads one of them.
    let tag = 0
    while (at < end || tag !== 0) {
      const limit = Math.min(end, at + varintBytesMax)
      let value = 0
      for (let scale = 1, byte = 128; byte > 127; scale *= 128) {
        if (at >= limit) throw new MalformedBytesError('a number that does not end')
        byte = bytes[at++] ?? 0
        value += (byte & 127) * scale
      }
      if (tag === 0) {
        if (value === 0) break
        if (--this.#fieldsLeft < 0) throw new MalformedBytesError('a frame of too many fields')
        const type = value % 8
        const hasVarint = type === wireTypes.varint || type === wireTypes.lengthDelimited
        if (value < 8 || value > largestSafeInteger) throw invalidTag()
        if (hasVarint) tag = value
        else at = after(at, fixedBytesOf(type), end)
        continue
      }
      const field = (tag - (tag % 8)) / 8
      if (tag % 8 === wireTypes.lengthDelimited) {
        this.#from = at
        this.#at = after(at, value, end)
        return field
      }
      if (field < ints.length) {
        if (value > largestSafeInteger)
          throw new MalformedBytesError('a number below 0 or beyond 2^53')
        ints[field] = value
      }
      tag = 0
    }
    this.#at = end
    return 0
  }

  /** Returns the current field as a view, without copying it. */
  bytes(): Buffer {
    return this.#bytes.subarray(this.#from, this.#at)
  }

  /** Returns the unread fields of the message as a view, for another decoder. */
  rest(): Buffer {
    return this.#bytes.subarray(this.#at, this.#end)
  }

  /** Like `bytes`, as a plain `Uint8Array`, which costs half as much as a Buffer. */
  records(): Uint8Array {
    const { buffer, byteOffset } = this.#bytes
    return new Uint8Array(buffer, byteOffset + this.#from, this.#at - this.#from)
  }

  /** Returns the current field as a topic ID. One that was read recently is not decoded, validated and hashed again. */
  topicId(): TopicId {
    const from = this.#from
    const bytes = this.#bytes
    const slot = ((bytes[from] ?? 0) * 31 + (bytes[from + 1] ?? 0)) % recentTopicIds.length
    const recent = recentTopicIds[slot]
    if (recent?.length === this.#at - from) {
      let index = 0
      while (index < recent.length && recent.charCodeAt(index) === bytes[from + index]) index += 1
      if (index === recent.length) return recent
    }
    const id = readTopicId(bytes.toString('latin1', from, this.#at))
    recentTopicIds[slot] = id
    return id
  }

  /** Returns the current field as UTF-8. Invalid sequences become replacement characters. */
  text(): string {
    return this.#bytes.toString('utf8', this.#from, this.#at)
  }

  /** Decodes the current field as a nested message. After an exception, the reader is unusable. */
  message<T>(read: ReadFields<T>): T {
    const outerEnd = this.#end
    this.#end = this.#at
    this.#at = this.#from
    const value = read(this)
    this.#at = this.#end
    this.#end = outerEnd
    return value
  }
}

/** The position after `length` bytes, which must be within the message. */
function after(at: number, length: number, end: number): number {
  if (length > end - at) throw new MalformedBytesError(`${length} bytes wanted, ${end - at} left`)
  return at + length
}

function fixedBytesOf(type: number): number {
  if (type === wireTypes.fixed32) return 4
  if (type === wireTypes.fixed64) return 8
  throw new MalformedBytesError(`a field of wire type ${type}`)
}

function invalidTag(): MalformedBytesError {
  return new MalformedBytesError('a field without a valid number')
}
