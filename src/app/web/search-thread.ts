/**
 * The entry point of the worker thread that scans records for the HTTP API. It responds to each message with the result
 * of `scan`.
 */
import { parentPort } from 'node:worker_threads'
import { nativeCompressor } from '../../edge/compression/codecs.ts'
import { useNativeCrc32c } from '../../edge/system/native-crc32c.ts'
import { scan, type ScanRequest } from './records/scan.ts'

useNativeCrc32c()
const compressor = nativeCompressor()

parentPort?.on('message', (request: ScanRequest) => {
  scan(request, compressor).then(
    (scanned) => parentPort?.postMessage(scanned),
    (cause: unknown) => {
      throw cause
    },
  )
})
