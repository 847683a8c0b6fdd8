/**
 * The entry point of the worker thread that encodes the rows of Iceberg tables. `thread-encoder.ts` starts
 * it and sends it one call at a time.
 */
import { constants, getPriority, setPriority } from 'node:os'
import { parentPort } from 'node:worker_threads'
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { type EncodedFile } from '../core/rows/requests.ts'
import { nativeCompressor } from '../../../host/compression/codecs.ts'
import { inlineTableEncoder } from './inline-encoder.ts'
import type { EncoderCall, EncoderReply } from './thread-encoder.ts'
import { StorageFault } from '../../../ports/fault.ts'

/** Gives the thread about a tenth of a core that the broker's other threads also want. */
const nicenessAdded = 10

// Only Linux has a priority for each thread. Elsewhere this would slow the whole broker.
if (process.platform === 'linux')
  try {
    setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + nicenessAdded))
  } catch {
    // A sandbox may forbid it, which only costs latency.
  }

const encoder = inlineTableEncoder(nativeCompressor())

async function run(call: EncoderCall): Promise<{ value: unknown; files: readonly EncodedFile[] }> {
  if (call.type === 'read') return { value: await encoder.read(call.file, call.schema), files: [] }
  if (call.type === 'merge') {
    const file = await encoder.merge(call.request)
    for (const { buffer } of call.request.files) freeBuffer(buffer)
    return { value: file, files: [file] }
  }
  const result = await encoder.encode(call.request)
  for (const { batches } of call.request.runs) freeBuffer(batches.buffer)
  return { value: result, files: result.type === 'encoded' ? result.files : [] }
}

function post(reply: EncoderReply, files: readonly EncodedFile[] = []): void {
  const buffers = files.map(({ bytes }) => bytes.buffer).filter((one) => one instanceof ArrayBuffer)
  parentPort?.postMessage(reply, buffers)
}

parentPort?.on('message', (call: EncoderCall) => {
  run(call).then(
    ({ value, files }) => {
      post({ ok: true, value }, files)
    },
    (cause: unknown) => {
      // Anything else is a bug, which ends the thread.
      if (!(cause instanceof StorageFault)) throw cause
      post({ ok: false, code: cause.code, message: cause.message })
    },
  )
})
