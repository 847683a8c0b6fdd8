/**
 * Scans records in a worker thread, so that searches never block the broker's event loop. It scans one chunk at a time,
 * so all searches of a node together use at most one core. The thread starts on demand and exits after a minute of
 * idleness.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { Semaphore } from '../../engine/runtime/semaphore.ts'
import { type ScanResult, type ScanRequest } from './records/scan.ts'

/** The bundle is in a directory with the same name and depth, so the relative path works for both. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = new URL(`../web/search-thread.${extension}`, import.meta.url)
const idleMsMax = 60_000

export class Scanner {
  /** Limits concurrent search steps, which buffer their matches. As many may queue as the web server admits. */
  readonly steps = new Semaphore({ concurrencyMax: 4, queueCountMax: 256 })
  readonly #queue = new Semaphore({ concurrencyMax: 1, queueCountMax: 256 })
  #worker: Worker | undefined
  #idle: NodeJS.Timeout | undefined

  /** Takes ownership of the request's bytes. */
  async scan(request: ScanRequest): Promise<ScanResult> {
    return this.#queue.run(async () => {
      clearTimeout(this.#idle)
      const worker = this.#worker ?? this.#start()
      worker.postMessage(request, [request.bytes.buffer])
      // `once` rejects if the thread fails.
      const [scanned] = (await once(worker, 'message')) as [ScanResult]
      this.#idle = setTimeout(() => {
        this.close().catch(() => undefined)
      }, idleMsMax).unref()
      return scanned
    })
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
