/**
 * The client side of the Kafka protocol, which mirrors use: encodes a request with its header and decodes the response.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { errorCodes } from '../../core/api/error-code.ts'
import { codecOf, isFlexible } from './codecs.ts'
import { skipTagged } from './compile.ts'
import { errorNumbers } from './error-numbers.ts'
import { WireReader } from './reader.ts'
import { type Api, type Read, type Written } from './schema.ts'
import { apiVersionsApi } from './schemas/cluster.ts'
import { WireWriter } from './writer.ts'

interface ClientCall<A extends Api> {
  readonly api: A
  readonly version: number
  readonly correlationId: number
}

/** Returns the slices of the request frame, without its length prefix. */
export function writeRequest<A extends Api>(
  { api, version, correlationId, clientId }: ClientCall<A> & { readonly clientId: string },
  request: Written<A['request']>,
): readonly Uint8Array[] {
  const to = new WireWriter()
  to.int16(api.key)
  to.int16(version)
  to.int32(correlationId)
  to.text(clientId, false)
  if (isFlexible(api, version)) to.uvarint(0)
  codecOf<A['request']>(api, api.request, version).write(to, request)
  return to.finish()
}

/** Throws `MalformedBytesError` if the frame is malformed or has another correlation ID. */
export function readResponse<A extends Api>(
  { api, version, correlationId }: ClientCall<A>,
  frame: Uint8Array,
): Read<A['response']> {
  const from = new WireReader(frame)
  if (from.int32() !== correlationId)
    throw new MalformedBytesError('the correlation ID does not match the request')
  if (isFlexible(api, version) && api.key !== apiVersionsApi.key) skipTagged(from)
  return codecOf<A['response']>(api, api.response, version).read(from)
}

/** Returns the name of a Kafka error number, for use in messages. */
export function errorName(number: number): string {
  return errorCodes.find((code) => errorNumbers[code] === number) ?? `error ${number}`
}
