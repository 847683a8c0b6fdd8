/**
 * Runs an application in threads of its own. Each thread is a member of the application's group, as a process
 * would be.
 */
import { type StoreRow } from '../../core/topology/stores/store.ts'
import { OperatorError, TopologyError } from '../../core/topology/topology-error.ts'
import { SluiceError, type SluiceErrorCode } from '../client/errors.ts'
import { type Thread, type ThreadFailure, type Threads } from '../ports/threads.ts'
import { type AppRunner } from './app-runner.ts'
import { type StoreView } from './store-view.ts'
import { type StreamsEvent } from './streams-options.ts'
import { type TaskMetrics } from './task-host.ts'

/** The threads share these parts. */
export interface AppThreadsParts {
  readonly threads: Threads
  readonly module: string
  readonly options: Readonly<Record<string, unknown>>
  readonly count: number
  readonly onEvent: (event: StreamsEvent) => void
}

/** The threads of one `StreamsApp`. */
export class AppThreads implements AppRunner {
  readonly #parts: AppThreadsParts
  readonly #metrics: (readonly TaskMetrics[])[] = []
  #threads: readonly Thread[] = []
  #texts: Readonly<Record<'text' | 'mermaid', string>> | undefined
  #isClosed = false

  constructor(parts: AppThreadsParts) {
    this.#parts = parts
  }

  async start(failed: (cause: unknown) => void): Promise<void> {
    const { count } = this.#parts
    this.#threads = Array.from({ length: count }, (_, index) => this.#startOne(index, failed))
    await Promise.all(
      this.#threads.map(async (thread, index) => {
        // `start` of the thread's program answers with them.
        this.#metrics[index] = (await call(thread, 'start')) as readonly TaskMetrics[]
      }),
    )
    const describe = async (form: string): Promise<string> =>
      String(await call(this.#first(), 'describe', form))
    this.#texts = { text: await describe('text'), mermaid: await describe('mermaid') }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled(this.#threads.map(async (thread) => thread.call('close')))
    await Promise.all(this.#threads.map(async (thread) => thread.stop()))
  }

  setPaused(isPaused: boolean): void {
    for (const thread of this.#threads) thread.call('setPaused', isPaused).catch(() => undefined) // it has ended
  }

  /** As of the last second. */
  metrics(): readonly TaskMetrics[] {
    return this.#metrics.flat()
  }

  describe(form: 'text' | 'mermaid'): string {
    if (this.#texts !== undefined) return this.#texts[form]
    throw new SluiceError(
      'INVALID_ARGUMENT',
      'the topology is not available until its worker threads start: await app.start() first',
    )
  }

  /** One thread answers; it asks the others for rows that they have. */
  store(name: string | undefined): StoreView<unknown, unknown> {
    const find = async (method: string, ...args: readonly unknown[]): Promise<unknown> =>
      call(this.#first(), 'find', name, method, args)
    const rows = async (method: string, ...args: readonly unknown[]) =>
      (await find(method, ...args)) as readonly StoreRow[] // of the same view in the thread
    return {
      get: async (key, windowStartMs) => find('get', key, windowStartMs),
      windows: async (key, fromMs, toMs) => rows('windows', key, fromMs, toMs),
      range: async (from, to) => rows('range', from, to),
      all: async () => rows('all'),
    }
  }

  #first(): Thread {
    const [first] = this.#threads
    if (first !== undefined) return first
    const message = 'the application has not started: await app.start() first'
    throw new SluiceError('INVALID_ARGUMENT', message)
  }

  #startOne(index: number, failed: (cause: unknown) => void): Thread {
    const { threads, module, options, onEvent } = this.#parts
    const { stateDir } = options
    // Two threads may have stores of one task, as its owner and as its standby.
    const own =
      typeof stateDir === 'string' && stateDir !== ''
        ? { stateDir: `${stateDir}/thread-${index + 1}` }
        : {}
    return threads.start({
      module,
      options: { ...options, ...own },
      heard: (news) => {
        // Both are written by `StreamsApp` in the thread.
        if (news.type === 'metrics') this.#metrics[index] = news.metrics as readonly TaskMetrics[]
        else if (news.type === 'event') onEvent(news.event as StreamsEvent)
        else if (!this.#isClosed)
          failed(errorOf(news.failure ?? { code: 'CLOSED', message: 'a worker thread has exited' }))
      },
    })
  }
}

async function call(thread: Thread, method: string, ...args: readonly unknown[]): Promise<unknown> {
  try {
    return await thread.call(method, ...args)
  } catch (failure) {
    throw errorOf(failure as ThreadFailure) // as the port says
  }
}

/** The error as it was in the thread. */
function errorOf({ code, message, operator, phase }: ThreadFailure): Error {
  if (operator !== undefined && phase !== undefined) {
    return new OperatorError(operator, phase, new Error(message))
  }
  if (code === 'INVALID_TOPOLOGY') return new TopologyError(message)
  return new SluiceError(code as SluiceErrorCode, message) // a code of ours
}
