/** The entry point of the worker thread that scans and encodes records for the HTTP API. It responds to each message. */
import { parentPort } from 'node:worker_threads'
import { nativeCompressor } from '../../host/compression/codecs.ts'
import { useNativeCrc32c } from '../../host/system/native-crc32c.ts'
import { scan, type ScanRequest } from './records/scan.ts'
import { type EncodeRequest, ThreadCodecs } from '../../features/schemas/web/thread-codecs.ts'

useNativeCrc32c()
const compressor = nativeCompressor()

parentPort?.on('message', (request: ScanRequest | EncodeRequest) => {
  if ('values' in request) {
    parentPort?.postMessage(new ThreadCodecs(request.schemas).encode(request.values))
    return
  }
  scan(request, compressor).then(
    (scanned) => parentPort?.postMessage(scanned),
    (cause: unknown) => {
      throw cause
    },
  )
})
