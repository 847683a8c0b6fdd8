/**
 * Implements the `TableEncoder` port on a worker thread, which starts on the first call and exits when it is idle. A
 * thread that runs too long or uses too much memory is terminated, which fails only its current call. This module must
 * not import the rest of its directory: a node without tables never loads Parquet code.
 */
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import type { EncodeRequest, MergeRequest } from '../core/rows/requests.ts'
import type { TableSchema } from '../core/schema.ts'
import { StorageFault, type StorageFaultCode } from '../../../ports/fault.ts'
import type { TableEncoder } from '../ports.ts'
import { Semaphore, SemaphoreFullError } from '../../../runtime/semaphore.ts'

export type EncoderCall =
  | { readonly type: 'encode'; readonly request: EncodeRequest }
  | { readonly type: 'merge'; readonly request: MergeRequest }
  | { readonly type: 'read'; readonly file: Uint8Array; readonly schema: TableSchema }

export type EncoderReply =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly code: StorageFaultCode; readonly message: string }

/** Copies bytes into a buffer that is moved to the thread. */
type Copy = (bytes: Uint8Array) => Promise<Uint8Array>

const idleMs = 300_000
const waitingCountMax = 10_000
const resourceLimits = { maxOldGenerationSizeMb: 192, maxYoungGenerationSizeMb: 24 }
/** The most that is copied in one turn of the event loop. */
const sliceBytes = 1024 * 1024

/** `program` is the module that the thread runs. */
export function threadTableEncoder(program: URL, timeoutMs = 300_000): TableEncoder {
  const semaphore = new Semaphore({ concurrencyMax: 1, queueCountMax: waitingCountMax })
  let worker: Worker | undefined
  let idleTimer: NodeJS.Timeout | undefined
  const terminate = (): void => {
    worker?.terminate().catch(() => undefined) // The thread has already exited.
    worker = undefined
  }
  const send = async (prepare: (copy: Copy) => Promise<EncoderCall>): Promise<EncoderReply> => {
    clearTimeout(idleTimer)
    try {
      const buffers: ArrayBuffer[] = []
      const message = await prepare(copier(buffers))
      // An error between calls must not end the process. The next call starts a new thread.
      const thread = (worker ??= new Worker(program, { resourceLimits }).on('error', terminate))
      thread.postMessage(message, buffers)
      const [reply] = (await once(thread, 'message', {
        signal: AbortSignal.timeout(timeoutMs),
      })) as [EncoderReply] // decoder: the thread sends one reply per call
      thread.unref()
      idleTimer = setTimeout(terminate, idleMs).unref()
      return reply
    } catch (cause) {
      terminate()
      const error = cause instanceof Error ? cause : new Error(String(cause))
      const reason = error.name === 'AbortError' ? `no result after ${timeoutMs} ms` : error.message
      return { ok: false, code: 'io', message: `the table encoder’s thread failed: ${reason}` }
    }
  }
  const call = async <T>(prepare: (copy: Copy) => Promise<EncoderCall>): Promise<T> => {
    const reply = await semaphore
      .run(async () => send(prepare))
      .catch((cause: unknown) => {
        if (!(cause instanceof SemaphoreFullError)) throw cause
        throw new StorageFault('io', 'too many tables are waiting for the table encoder')
      })
    if (!reply.ok) throw new StorageFault(reply.code, reply.message)
    return reply.value as T // decoder: the result of the method that was called
  }
  return {
    encode: async (request) =>
      call(async (copy) => {
        const runs = []
        for (const run of request.runs) runs.push({ ...run, batches: await copy(run.batches) })
        return { type: 'encode', request: { ...request, runs } }
      }),
    merge: async (request) =>
      call(async (copy) => {
        const files = []
        for (const file of request.files) files.push(await copy(file))
        return { type: 'merge', request: { ...request, files } }
      }),
    read: async (file, schema) =>
      call(async (copy) => ({ type: 'read', file: await copy(file), schema })),
  }
}

/** `postMessage` would copy the whole buffer behind each view, and all of them in one turn. */
function copier(buffers: ArrayBuffer[]): Copy {
  let copiedBytes = 0
  return async (bytes) => {
    const copy = new Uint8Array(bytes.length)
    for (let at = 0; at < bytes.length; at += sliceBytes) {
      const slice = bytes.subarray(at, at + sliceBytes)
      copy.set(slice, at)
      copiedBytes += slice.length
      if (copiedBytes < sliceBytes) continue
      copiedBytes = 0
      await nextTurn()
    }
    buffers.push(copy.buffer)
    return copy
  }
}
