/** The program of a thread that runs a job handler (`host/handler-pool.ts`). It opens no connection and holds no lock. */
import { parentPort } from 'node:worker_threads'
import { textOf } from '../../../base/bytes.ts'
import { SluiceError } from '../../../client/errors.ts'
import { reasonOf } from '../../../client/handler/dead-letter.ts'
import { checkedJsonText } from '../../../client/json-text.ts'
import { type FlowSlot, flowSlot, HandledJob } from '../client/flows/running-job.ts'
import { progressOf } from '../client/worker/stored-json.ts'
import { type FlowJobView } from '../core/api/flows.ts'
import { packChildren } from '../host/thread-children.ts'
import { packThrow, unpackThrow } from '../host/thread-errors.ts'
import {
  type FromThread,
  type ThreadData,
  type ThreadJob,
  type ThreadOutcome,
  type ThreadPage,
  type ToThread,
} from '../host/thread-messages.ts'

type Handler = (job: unknown, context: object) => unknown

/** A loop may report progress far more often than it is stored. Beyond this rate, only the latest value waits to be sent. */
const progressRate = { countMax: 20, intervalMs: 100 }

/** The reads of children that wait for the main thread, by their IDs. */
const reads = new Map<number, (page: ThreadPage) => void>()
let readCount = 0

function post(message: FromThread): void {
  parentPort?.postMessage(message)
}

/** Called by the thread's entry script. Rejects if the module cannot be loaded. */
export async function serve(data: ThreadData, load: () => Promise<unknown>): Promise<void> {
  forwardOutput('stdout')
  forwardOutput('stderr')
  const handler = handlerOf(await load())
  let call: Call | undefined
  parentPort?.on('message', (message: ToThread) => {
    if (message.type === 'page') reads.get(message.readId)?.(message.page)
    else if (message.type === 'abort')
      call?.abort(message.index, unpackThrow(message.reason, [SluiceError]))
    else {
      call = new Call(data, message.jobs)
      call.run(handler, message.isBatch).catch((cause: unknown) => {
        post({ type: 'ended', outcome: { thrown: packThrow(cause) } })
      })
    }
  })
  post({ type: 'ready' })
}

/** Node.js buffers a thread's output until its event loop runs, so a terminated thread would lose its last lines. */
function forwardOutput(stream: 'stdout' | 'stderr'): void {
  process[stream].write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    const encoding = rest.find((one) => typeof one === 'string')
    const isEncoded =
      typeof chunk === 'string' && encoding !== undefined && Buffer.isEncoding(encoding)
    post({ type: 'output', stream, chunk: isEncoded ? Buffer.from(chunk, encoding) : chunk })
    const callback = rest.find((one) => typeof one === 'function')
    if (callback !== undefined) process.nextTick(callback)
    return true
  }
}

/** TypeScript compiles a default export to `exports.default`, which `import` nests once more. */
function handlerOf(module: unknown): Handler {
  let found = module
  for (let depth = 0; depth < 2 && typeof found === 'object' && found !== null; depth++)
    found = Reflect.get(found, 'default')
  if (typeof found === 'function') return found as Handler // the application vouches for it
  throw new Error('its default export, or module.exports, must be the handler function')
}

interface CallJob {
  readonly job: HandledJob<unknown>
  readonly slot: FlowSlot
  readonly attempt: number
}

class Call {
  readonly #data: ThreadData
  readonly #jobs: readonly CallJob[]
  /** The settled jobs of a batch. One that waits for children is posted once those are encoded. */
  readonly #settlements = new Map<number, Promise<void> | undefined>()
  readonly #whole = new AbortController()
  readonly #ofJobs = new Map<number, AbortController>()
  readonly #unsentProgress = new Map<number, string>()
  readonly #progressWindow = { count: 0, untilMs: 0 }
  #progressTimer: NodeJS.Timeout | undefined
  #phase: 'running' | 'returned' | 'failed' = 'running'
  /** The main thread may have begun another call. */
  #hasEnded = false

  constructor(data: ThreadData, jobs: readonly ThreadJob[]) {
    this.#data = data
    this.#jobs = jobs.map(({ fields, attempt, parent }, index) => {
      const slot = parent ? { parent: { ...parent, read: this.#read.bind(this, index) } } : {}
      return {
        job: new HandledJob({ ...fields, [flowSlot]: slot }, fields.priority),
        slot,
        attempt,
      }
    })
  }

  abort(index: number | undefined, reason: unknown): void {
    const controller = index === undefined ? this.#whole : this.#controllerOf(index)
    controller.abort(reason)
  }

  async run(handler: Handler, isBatch: boolean): Promise<void> {
    const { signal } = this.#whole
    const [first] = this.#jobs
    let outcome: ThreadOutcome
    try {
      const result = await (isBatch
        ? handler(this.#jobs.map(this.#batchJobOf.bind(this)), { signal })
        : handler(first?.job, {
            signal,
            attempt: first?.attempt,
            reportProgress: this.#reportProgress.bind(this, 0),
          }))
      this.#sendProgress()
      this.#phase = 'returned'
      outcome = this.#outcomeOf(isBatch ? undefined : result)
      if (isBatch) this.#completeWaiting()
      else await this.#sendChildren(0)
    } catch (error) {
      this.#sendProgress()
      this.#phase = 'failed'
      throw error
    } finally {
      for (const settlement of this.#settlements.values()) await settlement
      this.#hasEnded = true
    }
    post({ type: 'ended', outcome })
  }

  #completeWaiting(): void {
    for (const [index, { slot }] of this.#jobs.entries())
      if (slot.waitsFor !== undefined && !this.#settlements.has(index))
        this.#settle(index, { json: undefined })
  }

  #settle(index: number, outcome: ThreadOutcome): void {
    if ('thrown' in outcome || this.#jobs[index]?.slot.waitsFor === undefined) {
      this.#settlements.set(index, undefined)
      post({ type: 'settled', index, outcome })
    } else this.#settlements.set(index, this.#settleAfterChildren(index, outcome))
  }

  async #settleAfterChildren(index: number, outcome: ThreadOutcome): Promise<void> {
    try {
      await this.#sendChildren(index)
      post({ type: 'settled', index, outcome })
    } catch (cause) {
      post({ type: 'settled', index, outcome: { thrown: packThrow(cause) } })
    }
  }

  async #sendChildren(index: number): Promise<void> {
    const children = this.#jobs[index]?.slot.waitsFor
    if (children !== undefined)
      post({ type: 'waits', index, children: await packChildren(children) })
  }

  async #read(index: number, step: number, first: number): Promise<readonly FlowJobView[]> {
    if (this.#hasEnded)
      throw new SluiceError(
        'INVALID_ARGUMENT',
        'read the children of a job before its handler returns',
      )
    const readId = readCount++
    const page = await new Promise<ThreadPage>((resolve) => {
      reads.set(readId, resolve)
      post({ type: 'read', readId, index, step, first })
    })
    reads.delete(readId)
    if ('thrown' in page) throw unpackThrow(page.thrown, [SluiceError])
    return page.children
  }

  #batchJobOf({ job: fields, attempt }: CallJob, index: number): object {
    const settle = (outcome: () => ThreadOutcome): void => {
      if (this.#phase === 'failed') return
      if (this.#settlements.has(index) || this.#phase === 'returned') {
        const message =
          'the job is settled already: call complete or fail once, before the handler returns'
        throw new SluiceError('INVALID_ARGUMENT', message)
      }
      this.#sendProgress()
      this.#settle(index, outcome())
    }
    const job = Object.assign(fields, {
      attempt,
      reportProgress: this.#reportProgress.bind(this, index),
      complete: (result: unknown) => {
        settle(() => this.#outcomeOf(result))
      },
      fail: (error: unknown) => {
        settle(() => ({ thrown: packThrow(error) }))
      },
    })
    return Object.defineProperty(job, 'signal', { get: () => this.#controllerOf(index).signal })
  }

  #controllerOf(index: number): AbortController {
    return this.#ofJobs.getOrInsertComputed(index, () => new AbortController())
  }

  /** JSON is written here, because a clone would lose `toJSON`. */
  #outcomeOf(result: unknown): ThreadOutcome {
    if (result === undefined || !this.#data.storesResults) return { json: undefined }
    try {
      return { json: checkedJsonText(result) }
    } catch (cause) {
      return { problem: reasonOf(cause) }
    }
  }

  #reportProgress(index: number, value: unknown): void {
    const { storesResults, progressBytesMax } = this.#data
    // Without results, the main thread only warns.
    const bytes = progressOf(storesResults ? value : null, progressBytesMax)
    if (bytes === undefined || this.#phase !== 'running') return
    this.#unsentProgress.set(index, textOf(bytes))
    const [window, nowMs] = [this.#progressWindow, performance.now()]
    if (nowMs >= window.untilMs)
      Object.assign(window, { count: 0, untilMs: nowMs + progressRate.intervalMs })
    if (window.count++ < progressRate.countMax) this.#sendProgress()
    else this.#progressTimer ??= setTimeout(this.#sendProgress.bind(this), progressRate.intervalMs)
  }

  #sendProgress(): void {
    clearTimeout(this.#progressTimer)
    this.#progressTimer = undefined
    for (const [index, json] of this.#unsentProgress) post({ type: 'progress', index, json })
    this.#unsentProgress.clear()
  }
}
