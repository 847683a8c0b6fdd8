/** Encodes and decodes a `protocol/core/api` shape by combining its translation with proto-loader's codec. */
import { type Kind } from '../../core/api/shape.ts'
import type { ServiceFile } from '../proto.ts'
import { messageCodec } from './message-codec.ts'
import { translationOf } from './translation.ts'
import { wireTypesOf } from './wire-types.ts'

export interface ShapeCodec<T> {
  readonly write: (value: T) => Buffer
  /** Throws `MalformedBytesError`. */
  readonly read: (bytes: Buffer) => T
}

const cache = new Map<string, unknown>()

/** Returns the cached codec for a shape whose message is `name` in the service's file. */
export function shapeCodec<T>(kind: Kind<T>, file: ServiceFile, name: string): ShapeCodec<T> {
  const key = `${file}/${name}`
  const cached = cache.get(key) as ShapeCodec<T> | undefined
  if (cached !== undefined) return cached
  const codec = messageCodec<object, unknown>(file, name)
  const translation = translationOf(kind, name, wireTypesOf(file))
  const created: ShapeCodec<T> = {
    write: (value) => codec.serialize(translation.out(value) as object),
    read: (bytes) => translation.in(codec.deserialize(bytes)) as T,
  }
  cache.set(key, created)
  return created
}
