/** The program of the thread in which a node looks through records for the API: it answers each message with `scan`. */
import { parentPort } from 'node:worker_threads'
import { nativeCompressor } from '../../edge/compression/codecs.ts'
import { useNativeCrc32c } from '../../edge/system/native-crc32c.ts'
import { scan, type ScanOrder } from './records/scan.ts'

useNativeCrc32c()
const compressor = nativeCompressor()

parentPort?.on('message', (order: ScanOrder) => {
  scan(order, compressor).then(
    (scanned) => parentPort?.postMessage(scanned),
    (cause: unknown) => {
      throw cause
    },
  )
})
