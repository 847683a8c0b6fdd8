/** Kafka's request and response headers, which sit between a frame's length prefix and its body. */
import { skipTagged } from './compile.ts'
import { type WireReader } from './reader.ts'
import { type WireWriter } from './writer.ts'

/** Identifies the request's API and version. The response echoes `correlationId`. */
export interface RequestHeader {
  readonly apiKey: number
  readonly version: number
  readonly correlationId: number
  readonly clientId: string | undefined
}

/** Reads a request header. Flexible versions append tagged fields, but the client ID keeps its non-compact encoding. */
export function readRequestHeader(
  from: WireReader,
  isFlexible: (apiKey: number, version: number) => boolean,
): RequestHeader {
  const apiKey = from.int16()
  const version = from.int16()
  const correlationId = from.int32()
  const length = from.int16()
  const clientId = length < 0 ? undefined : from.text(length)
  if (isFlexible(apiKey, version)) skipTagged(from)
  return { apiKey, version, correlationId, clientId }
}

/**
 * Writes a response header. Flexible versions have tagged fields, except ApiVersions, whose header every client must be
 * able to read.
 */
export function writeResponseHeader(to: WireWriter, correlationId: number, hasTags: boolean): void {
  to.int32(correlationId)
  if (hasTags) to.uvarint(0)
}
