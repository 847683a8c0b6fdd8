/**
 * Scans and encodes records in worker threads, so that reads, writes and schemas never block the broker's event loop.
 * Scans have one thread and writes another, so that no write waits for a search. Each handles one request at a time,
 * starts on demand, and exits after a minute of idleness.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { type SluiceErrorCode, SluiceError } from '../../client/errors.ts'
import { HttpError } from '../../protocol/http/routes.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { type EncodedWrite, type NeededSchemas, type WriteRequest } from './records/new-records.ts'
import { type ScanResult, type ScanRequest } from './records/scan.ts'
import { type EncodeRequest, type EncodeResult } from './records/thread-codecs.ts'

/** An `HttpError` or a `SluiceError`, whose classes a message would lose. */
export type InvalidWrite = { readonly message: string } & (
  | { readonly status: number; readonly code: string }
  | { readonly code: SluiceErrorCode }
)

export interface ScanResponse {
  readonly result: ScanResult
  /** The buffer of the request's bytes. */
  readonly buffer: ArrayBuffer
}

/** The bundle is in a directory with the same name and depth, so the relative path works for both. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = new URL(`../web/record-thread.${extension}`, import.meta.url)
const spareBytesMax = 2 * 1024 * 1024
const idleMsMax = 60_000
/** A `pattern` in a JSON Schema can take arbitrarily long. */
const encodeTimeoutMs = 10_000

export class RecordThreads {
  /** Limits concurrent search steps, which buffer their matches. As many may queue as the web server admits. */
  readonly steps = new Semaphore({ concurrencyMax: 4, queueCountMax: 256 })
  readonly #scanning = new RecordThread()
  readonly #encoding = new RecordThread()
  /** Carries batches to the thread and comes back. New buffers would cause a full collection every few pages. */
  #spare = new ArrayBuffer(0)

  async scan(
    request: Omit<ScanRequest, 'bytes'>,
    batches: readonly Uint8Array[],
  ): Promise<ScanResult> {
    const thread = this.#scanning
    return thread.queue.run(async () => {
      const length = batches.reduce((sum, slice) => sum + slice.length, 0)
      const buffer = length > this.#spare.byteLength ? new ArrayBuffer(length) : this.#spare
      const bytes = new Uint8Array(buffer, 0, length)
      let at = 0
      for (const slice of batches) {
        bytes.set(slice, at)
        at += slice.length
      }
      const response = await thread.call<ScanResponse>({ ...request, bytes }, [buffer])
      if (response.buffer.byteLength <= spareBytesMax) this.#spare = response.buffer
      return response.result
    })
  }

  /** Rejects with `INVALID_RECORD` if the thread takes too long or runs out of memory. */
  async encode(request: EncodeRequest): Promise<EncodeResult> {
    return this.#encode(request)
  }

  /** Like `encode`. Also rejects as `encodeWrite` throws. */
  async encodeWrite(request: WriteRequest): Promise<EncodedWrite | NeededSchemas> {
    const result = await this.#encode<EncodedWrite | NeededSchemas | InvalidWrite>(request)
    if (!('code' in result)) return result
    throw 'status' in result
      ? new HttpError(result.status, result.code, result.message)
      : new SluiceError(result.code, result.message)
  }

  async close(): Promise<void> {
    await Promise.all([this.#scanning.close(), this.#encoding.close()])
  }

  async #encode<R>(request: EncodeRequest | WriteRequest): Promise<R> {
    const thread = this.#encoding
    return thread.queue.run(async () => {
      const late = new AbortController()
      const timer = setTimeout(() => {
        late.abort()
      }, encodeTimeoutMs)
      try {
        return await thread.call<R>(request, [], late.signal)
      } catch (cause) {
        await thread.close()
        const reason = late.signal.aborted ? `took more than ${encodeTimeoutMs / 1000} s` : 'failed'
        const how = request.schemas.byId.size > 0 ? ' with their schema' : ''
        const message = `Encoding the records${how} ${reason}. Send fewer records, or use: sluice produce TOPIC --format json`
        throw new SluiceError('INVALID_RECORD', message, { cause })
      } finally {
        clearTimeout(timer)
      }
    })
  }
}

class RecordThread {
  /** Every `call` must run in this queue. */
  readonly queue = new Semaphore({ concurrencyMax: 1, queueCountMax: 256 })
  #worker: Worker | undefined
  #idle: NodeJS.Timeout | undefined

  async call<R>(request: object, transferred: ArrayBuffer[], signal?: AbortSignal): Promise<R> {
    clearTimeout(this.#idle)
    const worker = this.#worker ?? this.#start()
    worker.postMessage(request, transferred)
    // `once` rejects if the thread fails.
    const [result] = (await once(worker, 'message', signal && { signal })) as [R]
    this.#idle = setTimeout(() => {
      this.close().catch(() => undefined)
    }, idleMsMax).unref()
    return result
  }

  async close(): Promise<void> {
    const worker = this.#worker
    this.#worker = undefined
    await worker?.terminate()
  }

  #start(): Worker {
    // One JSON record can expand into a huge number of objects. The heap limit then ends this thread instead of the
    // node.
    const worker = new Worker(program, { resourceLimits: { maxOldGenerationSizeMb: 512 } })
    worker.on('error', () => {
      if (this.#worker === worker) this.#worker = undefined
    })
    this.#worker = worker
    return worker
  }
}
