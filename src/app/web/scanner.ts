/**
 * Has records looked through by a thread, so that no search keeps the broker's own thread from its clients. One piece at a time: all
 * searches of a node together take one core at most. The thread starts with the first piece and ends after a minute without one.
 */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { Gate } from '../../engine/runtime/gate.ts'
import { type Scanned, type ScanOrder } from './records/scan.ts'

/** The build puts it into the folder of the same name, which lies as deep as this file does. */
const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = new URL(`../web/search-thread.${extension}`, import.meta.url)
const idleMsMax = 60_000

export class Scanner {
  /** Steps hold what they have found so far: four at once, and as many waiting as the door lets in. */
  readonly steps = new Gate({ widthMax: 4, queueCountMax: 256 })
  readonly #turns = new Gate({ widthMax: 1, queueCountMax: 256 })
  #worker: Worker | undefined
  #idle: NodeJS.Timeout | undefined

  /** Takes ownership of the order's bytes. */
  async scan(order: ScanOrder): Promise<Scanned> {
    return this.#turns.run(async () => {
      clearTimeout(this.#idle)
      const worker = this.#worker ?? this.#start()
      worker.postMessage(order, [order.bytes.buffer])
      // A thread that fails ends with an error, which rejects this.
      const [scanned] = (await once(worker, 'message')) as [Scanned]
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
    // One record of JSON may become many objects: then this thread ends, and not the node.
    const worker = new Worker(program, { resourceLimits: { maxOldGenerationSizeMb: 512 } })
    worker.on('error', () => {
      if (this.#worker === worker) this.#worker = undefined
    })
    this.#worker = worker
    return worker
  }
}
