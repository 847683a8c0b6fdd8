/** The entry point of the worker threads that scan and encode records for the HTTP API. It responds to each message. */
import { parentPort } from 'node:worker_threads'
import { SluiceError } from '../../client/errors.ts'
import { nativeCompressor } from '../../host/compression/codecs.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { HttpError } from '../../protocol/http/routes.ts'
import type { InvalidWrite, ScanResponse } from './record-threads.ts'
import { encodeWrite, type WriteRequest } from './records/new-records.ts'
import { scan, type ScanRequest } from './records/scan.ts'
import { type EncodeRequest, noCodecs, type ThreadCodecs } from './records/thread-codecs.ts'
import { webFeatures } from '../../features/web.ts'
import { hooksOf } from './web-feature.ts'

type Request = ScanRequest | EncodeRequest | WriteRequest
type Response = readonly [result: object, transferred: ArrayBuffer[]]

useNativeCrc32c()
const compressor = nativeCompressor()
const { schemas } = hooksOf(webFeatures)

parentPort?.on('message', (request: Request) => {
  handle(request).then(
    ([result, transferred]) => parentPort?.postMessage(result, transferred),
    (cause: unknown) => {
      throw cause
    },
  )
})

async function handle(request: Request): Promise<Response> {
  const mayUseSchemas = request.schemas.mayLookUp || request.schemas.byId.size > 0
  const codecs =
    (mayUseSchemas ? await schemas?.threadCodecs(request.schemas) : noCodecs) ?? noCodecs
  if ('values' in request) return [codecs.encode(request.values), []]
  if ('body' in request) return writeResponse(request, codecs)
  const result = await scan(request, compressor, codecs)
  const response: ScanResponse = { result, buffer: request.bytes.buffer }
  return [response, [result.found.json.buffer, response.buffer]]
}

function writeResponse(request: WriteRequest, codecs: ThreadCodecs): Response {
  try {
    const result = encodeWrite(request, codecs)
    const batches = 'batches' in result ? [...result.batches.values()] : []
    return [result, batches.map(({ buffer }) => buffer as ArrayBuffer)]
  } catch (cause) {
    if (!(cause instanceof HttpError || cause instanceof SluiceError)) throw cause
    const { message } = cause
    const invalid: InvalidWrite =
      cause instanceof HttpError
        ? { status: cause.status, code: cause.code, message }
        : { code: cause.code, message }
    return [invalid, []]
  }
}
