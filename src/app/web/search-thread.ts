/** The entry point of the worker thread that scans and encodes records for the HTTP API. It responds to each message. */
import { parentPort } from 'node:worker_threads'
import { nativeCompressor } from '../../host/compression/codecs.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { scan, type ScanRequest, type ScanResult } from './records/scan.ts'
import { type EncodeRequest, noCodecs, type EncodeResult } from './records/thread-codecs.ts'
import { webFeatures } from '../../features/web.ts'
import { hooksOf } from './web-feature.ts'

useNativeCrc32c()
const compressor = nativeCompressor()
const { schemas } = hooksOf(webFeatures)

parentPort?.on('message', (request: ScanRequest | EncodeRequest) => {
  handle(request).then(
    (result) => parentPort?.postMessage(result),
    (cause: unknown) => {
      throw cause
    },
  )
})

async function handle(request: ScanRequest | EncodeRequest): Promise<ScanResult | EncodeResult> {
  const codecs = (await schemas?.threadCodecs(request.schemas)) ?? noCodecs
  return 'values' in request ? codecs.encode(request.values) : scan(request, compressor, codecs)
}
