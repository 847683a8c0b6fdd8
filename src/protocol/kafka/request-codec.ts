/**
 * Decodes the frame of a Kafka request, and encodes that of its response. The reader counts the items of each list
 * before it builds them, and stops at the limit.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { ItemCounter, itemCountMaxOf, TooManyItemsError } from '../core/api/request-limits.ts'
import { errorFields } from './core/apis/plan.ts'
import { codecOf } from './core/codecs.ts'
import { readRequestHeader, type RequestHeader, writeResponseHeader } from './core/header.ts'
import { WireReader } from './core/reader.ts'
import { hasVersion } from './core/schema.ts'
import { isFlexibleRequest, type ServedApi, type ServedApis } from './served-apis.ts'
import { setInt32 } from '../../base/big-endian.ts'
import { WireWriter } from './core/writer.ts'

interface RequestKind {
  readonly header: RequestHeader
  readonly api: ServedApi
}

export interface DecodedRequest extends RequestKind {
  readonly type: 'request'
  readonly request: object
  readonly itemCount: number
}

export interface InvalidRequest {
  readonly type: 'invalid'
  /** The reason, for the node's log. */
  readonly reason: string
  /** The error response. Absent if the connection must be closed instead. */
  readonly error?: RequestKind & { readonly response: object }
}

/**
 * Decodes a frame. Returns `wait` for a request that has more than `availableCount` items but may be within the limit.
 */
export function decodeRequest(
  frame: Uint8Array,
  served: ServedApis,
  requestCountMax: number,
  availableCount: number,
): DecodedRequest | InvalidRequest | { readonly type: 'wait' } {
  let kind: RequestKind | undefined
  try {
    const headerReader = new WireReader(frame)
    const header = readRequestHeader(headerReader, isFlexibleRequest)
    const api = served.find(header)
    if (typeof api === 'string') return { type: 'invalid', reason: api }
    kind = { header, api }
    const countMax = itemCountMaxOf(api.schema.name, requestCountMax)
    const items = new ItemCounter(Math.min(countMax, availableCount))
    const codec = codecOf(api.schema, api.schema.request, api.version)
    const request = codec.read(new WireReader(frame, headerReader.at, items))
    return { type: 'request', header, api, request, itemCount: items.count }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    if (!(cause instanceof TooManyItemsError) || kind === undefined)
      return { type: 'invalid', reason: cause.message }
    return availableCount === Infinity ? tooLarge(kind, cause.message) : { type: 'wait' }
  }
}

/** Only some responses have a top-level error code. The others have one per item, so they cannot report this error. */
function tooLarge(kind: RequestKind, message: string): InvalidRequest {
  const { schema, version } = kind.api
  const reason = `${schema.name}: ${message}`
  const field = schema.response['errorCode']
  if (field === undefined || 'versions' in field || !hasVersion(field[1], version))
    return { type: 'invalid', reason }
  const response = errorFields({ code: 'INVALID_REQUEST', message })
  return { type: 'invalid', reason, error: { ...kind, response } }
}

/** Small responses share a buffer, because allocating one costs more than encoding them. */
const slabBytes = 16 * 1024
const slabFreeBytesMin = 1024
let slab = new Uint8Array(0)

/** Returns a part of a response that may wait for a slow client. A view would keep the entire slab alive. */
export function detached(part: Uint8Array): Uint8Array {
  return part.buffer.byteLength === slabBytes ? new Uint8Array(part) : part
}

/**
 * Returns the consecutive parts of the frame, with its length prefix. Large record batches are separate parts. Pass a
 * part through `detached` to keep it beyond this turn.
 */
export function encodeResponse(
  api: ServedApi,
  correlationId: number,
  body: object,
): readonly Uint8Array[] {
  if (slab.length < slabFreeBytesMin) slab = new Uint8Array(slabBytes)
  const writer = new WireWriter(slab)
  writer.int32(0) // Placeholder for the length, which is set below.
  writeResponseHeader(writer, correlationId, api.hasTagsInHeader)
  codecOf(api.schema, api.schema.response, api.version).write(writer, body)
  const parts = writer.finish()
  slab = slab.subarray(writer.usedBytes)
  const [first] = parts
  if (first !== undefined) setInt32(first, 0, writer.length - 4)
  return parts
}
