/**
 * Decodes coordinator records in which the 16-bit length of a string has overflowed. Releases that did not limit names
 * wrote the length of a longer string modulo 65,536, and the tombstone of such a record repeats its key byte for byte.
 *
 * A backtracking search finds the true lengths: those with which the structure ends exactly at the end of the input.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { stringBytesMax } from '../../core/api/request-limits.ts'
import { codecOf, isFlexible } from './codecs.ts'
import { compile } from './compile.ts'
import { WireReader } from './reader.ts'
import { type Codec, nullOr, type ScalarCodecs, scalarCodecs } from './scalars.ts'
import { type Fields, type Read, type Schema } from './schema.ts'

const prefixBytes = 2
const wrapBytes = 65_536
const nullLength = 0xffff
/** Maximum attempts per structure. An attempt skips the strings without decoding them. */
const attemptCountMax = 200_000

/** The search state: how many times the length of each string, in order, has wrapped. */
class WrapCounts {
  /** -1 means that the string is null. */
  readonly #counts: number[] = []
  /** For each string of the current attempt, whether a higher count would still fit in the input. */
  #mayGrow: boolean[] = []
  isDecoding = false

  readonly scalars: ScalarCodecs = {
    ...scalarCodecs,
    string: (form) => ({
      ...scalarCodecs.string(form),
      read: (from) => this.#read(from, form.isNullable),
    }),
  }

  rewind(): void {
    this.#mayGrow = []
  }

  /** Advances to the next combination, varying the most recently read string first. Returns false if none is left. */
  advance(): boolean {
    const index = this.#mayGrow.lastIndexOf(true)
    if (index < 0) return false
    this.#counts.length = index + 1
    this.#counts[index] = (this.#counts[index] ?? 0) + 1
    return true
  }

  #read(from: WireReader, isNullable: boolean): string | null {
    const written = from.int16() & 0xffff
    const index = this.#mayGrow.length
    const count = (this.#counts[index] ??= written === nullLength && isNullable ? -1 : 0)
    const length = written + count * wrapBytes
    this.#mayGrow.push(length + wrapBytes <= from.remaining)
    if (length < 0) return nullOr(isNullable)
    if (this.isDecoding) return from.text(length)
    from.bytes(length)
    return ''
  }
}

/** Decodes the key or value of a coordinator record, skipping its two-byte prefix. Throws `MalformedBytesError`. */
export function readStored(schema: Schema, version: number, bytes: Uint8Array): Read<Fields> {
  const codec = codecOf(schema, schema.fields, version)
  const mayHaveWrapped = bytes.length > stringBytesMax && !isFlexible(schema, version)
  const exact = mayHaveWrapped
    ? (readExactly(codec, bytes) ?? search(schema.fields, version, bytes))
    : undefined
  return exact ?? codec.read(new WireReader(bytes, prefixBytes))
}

function search(fields: Fields, version: number, bytes: Uint8Array): Read<Fields> | undefined {
  const counts = new WrapCounts()
  const codec = compile(fields, { version, isFlexible: false, scalars: counts.scalars })
  const attempt = (isDecoding: boolean): Read<Fields> | undefined => {
    counts.rewind()
    counts.isDecoding = isDecoding
    return readExactly(codec, bytes) as Read<Fields> | undefined
  }
  for (let left = attemptCountMax; left > 0; left--) {
    const value = attempt(false) === undefined ? undefined : attempt(true)
    if (value !== undefined || !counts.advance()) return value
  }
  return undefined
}

/** Returns undefined unless the structure is valid and consumes the entire input. */
function readExactly<T>(codec: Pick<Codec<T>, 'read'>, bytes: Uint8Array): T | undefined {
  const from = new WireReader(bytes, prefixBytes)
  try {
    const value = codec.read(from)
    return from.remaining === 0 ? value : undefined
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
