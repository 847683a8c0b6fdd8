/** Encodes the frame of a Kafka response. */
import { setInt32 } from '../../base/big-endian.ts'
import { codecOf } from './core/codecs.ts'
import { writeResponseHeader } from './core/header.ts'
import { WireWriter } from './core/writer.ts'
import { type ServedApi } from './served-apis.ts'

/** Returns the consecutive parts of the frame, with its length prefix. Large record batches are separate parts. */
export function encodeResponse(
  api: ServedApi,
  correlationId: number,
  body: object,
): readonly Uint8Array[] {
  const writer = new WireWriter()
  writer.int32(0) // Placeholder for the length, which is set below.
  writeResponseHeader(writer, correlationId, api.hasTagsInHeader)
  codecOf(api.schema, api.schema.response, api.version).write(writer, body)
  const parts = writer.finish()
  const [first] = parts
  if (first !== undefined) setInt32(first, 0, writer.length - 4)
  return parts
}
