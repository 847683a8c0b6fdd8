/**
 * Scans and encodes records in a worker thread, so that searches and schemas never block the broker's event loop. It
 * handles one request at a time, so all searches of a node together use at most one core. The thread starts on demand and
 * exits after a minute of idleness.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { SluiceError } from '../../client/errors.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { type ScanResult, type ScanRequest } from './records/scan.ts'
import { type EncodeRequest, type EncodeResult } from './records/thread-codecs.ts'

/** The bundle is in a directory with the same name and depth, so the relative path works for both. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = new URL(`../web/search-thread.${extension}`, import.meta.url)
const idleMsMax = 60_000
/** A `pattern` in a JSON Schema can take arbitrarily long. */
const encodeTimeoutMs = 10_000

export class Scanner {
  /** Limits concurrent search steps, which buffer their matches. As many may queue as the web server admits. */
  readonly steps = new Semaphore({ concurrencyMax: 4, queueCountMax: 256 })
  readonly #queue = new Semaphore({ concurrencyMax: 1, queueCountMax: 256 })
  #worker: Worker | undefined
  #idle: NodeJS.Timeout | undefined

  /** Takes ownership of the request's bytes. */
  async scan(request: ScanRequest): Promise<ScanResult> {
    return this.#queue.run(async () => this.#call<ScanResult>(request, [request.bytes.buffer]))
  }

  /** Rejects with `INVALID_RECORD` if the thread takes too long or runs out of memory. */
  async encode(request: EncodeRequest): Promise<EncodeResult> {
    return this.#queue.run(async () => {
      const signal = AbortSignal.timeout(encodeTimeoutMs)
      try {
        return await this.#call<EncodeResult>(request, [], signal)
      } catch (cause) {
        await this.close()
        const reason = signal.aborted ? `took more than ${encodeTimeoutMs / 1000} s` : 'failed'
        const message = `Encoding the records with their schema ${reason}. Send fewer records, or use: sluice produce TOPIC --format json`
        throw new SluiceError('INVALID_RECORD', message, { cause })
      }
    })
  }

  async close(): Promise<void> {
    const worker = this.#worker
    this.#worker = undefined
    await worker?.terminate()
  }

  async #call<R>(request: object, transferred: ArrayBuffer[], signal?: AbortSignal): Promise<R> {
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
