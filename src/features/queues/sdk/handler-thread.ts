/** The program of a thread that runs a job handler (`host/handler-pool.ts`). It opens no connection and holds no lock. */
import { parentPort } from 'node:worker_threads'
import { textOf } from '../../../base/bytes.ts'
import { SluiceError } from '../../../client/errors.ts'
import { reasonOf } from '../../../client/handler/dead-letter.ts'
import { checkedJsonText } from '../../../client/json-text.ts'
import { progressOf } from '../client/worker/stored-json.ts'
import { packThrow, unpackThrow } from '../host/thread-errors.ts'
import {
  type FromThread,
  type ThreadData,
  type ThreadJob,
  type ThreadOutcome,
  type ToThread,
} from '../host/thread-messages.ts'

type Handler = (job: unknown, context: object) => unknown

/** A loop may report progress far more often than it is stored. Beyond this rate, only the latest value waits to be sent. */
const progressRate = { countMax: 20, intervalMs: 100 }

/** A thread has no client, so it can neither read children nor describe new ones. */
const flowMembers: PropertyDescriptorMap = Object.fromEntries(
  ['step', 'children', 'childrenOf', 'waitFor'].map((name) => {
    const get = (): never => {
      const message = `a handler in a thread has no job.${name}: give the parents of a flow a handler function, and run their children in threads`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    return [name, { get }]
  }),
)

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
    if (message.type === 'abort') {
      call?.abort(message.index, unpackThrow(message.reason, [SluiceError]))
      return
    }
    call = new Call(data, message.jobs)
    call.run(handler, message.isBatch).catch((cause: unknown) => {
      post({ type: 'ended', outcome: { thrown: packThrow(cause) } })
    })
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

class Call {
  readonly #data: ThreadData
  readonly #jobs: readonly ThreadJob[]
  readonly #whole = new AbortController()
  readonly #ofJobs = new Map<number, AbortController>()
  readonly #unsentProgress = new Map<number, string>()
  readonly #progressWindow = { count: 0, untilMs: 0 }
  #progressTimer: NodeJS.Timeout | undefined
  #phase: 'running' | 'returned' | 'failed' = 'running'

  constructor(data: ThreadData, jobs: readonly ThreadJob[]) {
    this.#data = data
    this.#jobs = jobs
    for (const { fields } of jobs) Object.defineProperties(fields, flowMembers)
  }

  abort(index: number | undefined, reason: unknown): void {
    const controller = index === undefined ? this.#whole : this.#controllerOf(index)
    controller.abort(reason)
  }

  async run(handler: Handler, isBatch: boolean): Promise<void> {
    const { signal } = this.#whole
    const [first] = this.#jobs
    try {
      const result = await (isBatch
        ? handler(this.#jobs.map(this.#batchJobOf.bind(this)), { signal })
        : handler(first?.fields, {
            signal,
            attempt: first?.attempt,
            reportProgress: this.#reportProgress.bind(this, 0),
          }))
      this.#sendProgress()
      this.#phase = 'returned'
      post({ type: 'ended', outcome: this.#outcomeOf(isBatch ? undefined : result) })
    } catch (error) {
      this.#sendProgress()
      this.#phase = 'failed'
      throw error
    }
  }

  #batchJobOf({ fields, attempt }: ThreadJob, index: number): object {
    let isSettled = false
    const settle = (outcome: () => ThreadOutcome): void => {
      if (this.#phase === 'failed') return
      if (isSettled || this.#phase === 'returned') {
        const message =
          'the job is settled already: call complete or fail once, before the handler returns'
        throw new SluiceError('INVALID_ARGUMENT', message)
      }
      isSettled = true
      this.#sendProgress()
      post({ type: 'settled', index, outcome: outcome() })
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
