/** Compiles the codec of each message version on first use, and caches it. */
import { compile } from './compile.ts'
import { type WireReader } from './reader.ts'
import { type Codec } from './scalars.ts'
import { type Api, type Fields, hasVersion, type Read, type Written } from './schema.ts'
import { type WireWriter } from './writer.ts'

/** Reads and writes one version of a message. `read` throws `MalformedBytesError` for invalid input. */
export interface MessageCodec<F extends Fields> {
  read(from: WireReader): Read<F>
  write(to: WireWriter, message: Written<F>): void
}

const compiled = new WeakMap<Fields, Codec<Record<string, unknown>>[]>()

/** Returns true if this version uses compact lengths and tagged fields (KIP-482). */
export function isFlexible({ flexible }: Pick<Api, 'flexible'>, version: number): boolean {
  return flexible !== 'none' && hasVersion(flexible, version)
}

/** Returns the codec for one version of a message. `fields` is `api.request`, `api.response` or `schema.fields`. */
export function codecOf<F extends Fields>(
  owner: Pick<Api, 'flexible'>,
  fields: F,
  version: number,
): MessageCodec<F> {
  let codecs = compiled.get(fields)
  if (codecs === undefined) {
    codecs = []
    compiled.set(fields, codecs)
  }
  codecs[version] ??= compile(fields, { version, isFlexible: isFlexible(owner, version) })
  return codecs[version] as unknown as MessageCodec<F>
}
