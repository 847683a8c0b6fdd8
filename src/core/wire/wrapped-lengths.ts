/**
 * Reads coordinator records in which the 16-bit length of a string has wrapped around. Versions without a limit on names wrote the
 * length of a longer string modulo 65,536, and the tombstone of such a record repeats its key byte for byte.
 *
 * The true lengths are found by search: they are the ones with which the structure ends exactly at the end of its bytes.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { stringBytesMax } from '../api/request-limits.ts'
import { codecOf, isFlexible } from './codecs.ts'
import { compile } from './compile.ts'
import { WireReader } from './reader.ts'
import { type Codec, nullOr, type ScalarCodecs, scalarCodecs } from './scalars.ts'
import { type Fields, type Read, type Schema } from './schema.ts'

const prefixBytes = 2
const wrapBytes = 65_536
const nullLength = 0xffff
/** Attempts for one structure. Each skips the strings without decoding them. */
const attemptCountMax = 200_000

/** For each string in order, how often its length has wrapped. */
class WrapCounts {
  /** A value of -1 stands for null. */
  readonly #counts: number[] = []
  /** For each string of the current attempt, whether a higher count would still fit in the bytes. */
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

  /** Moves to the next combination, changing the last string that was read first. False when none is left. */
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

/** Reads the key or value of a coordinator record, after its first two bytes. Throws `MalformedBytesError`. */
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

/** Undefined unless the structure ends at the end of the bytes. */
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
