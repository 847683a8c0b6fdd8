/**
 * Runs an application in worker threads. Each thread joins the application's group as a separate member, like another
 * process. `features/streams/sdk/thread.ts` is the code that runs in each thread.
 */
import { type StoreRow } from '../../core/topology/stores/store.ts'
import { OperatorError, TopologyError } from '../../core/topology/topology-error.ts'
import { SluiceError, type SluiceErrorCode } from '../../../../client/errors.ts'
import { type Thread, type ThreadFailure, type Threads } from '../../../../ports/threads.ts'
import { type AppRunner } from './app-runner.ts'
import { type StoreView } from '../queries/store-view.ts'
import { type StreamsEvent } from '../streams-options.ts'
import { type TaskMetrics } from '../tasks/task-context.ts'

export interface ThreadedRunnerDeps {
  readonly threads: Threads
  readonly module: string
  readonly options: Readonly<Record<string, unknown>>
  readonly count: number
  readonly onEvent: (event: StreamsEvent) => void
}

/** The worker threads of one `StreamsApp`. */
export class ThreadedRunner implements AppRunner {
  readonly #deps: ThreadedRunnerDeps
  readonly #metrics: (readonly TaskMetrics[])[] = []
  #threads: readonly Thread[] = []
  #descriptions: Readonly<Record<'text' | 'mermaid', string>> | undefined
  #isClosed = false

  constructor(deps: ThreadedRunnerDeps) {
    this.#deps = deps
  }

  async start(onFailure: (cause: unknown) => void): Promise<void> {
    const { count } = this.#deps
    this.#threads = Array.from({ length: count }, (_, index) => this.#startOne(index, onFailure))
    await Promise.all(
      this.#threads.map(async (thread, index) => {
        // The thread's `start` method returns its initial metrics.
        this.#metrics[index] = (await call(thread, 'start')) as readonly TaskMetrics[]
      }),
    )
    const describe = async (form: string): Promise<string> =>
      String(await call(this.#first(), 'describe', form))
    this.#descriptions = { text: await describe('text'), mermaid: await describe('mermaid') }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled(this.#threads.map(async (thread) => thread.call('close')))
    await Promise.all(this.#threads.map(async (thread) => thread.stop()))
  }

  setPaused(isPaused: boolean): void {
    for (const thread of this.#threads) thread.call('setPaused', isPaused).catch(() => undefined) // the thread has exited
  }

  /** Returns the metrics that the threads last reported, at most about a second ago. */
  metrics(): readonly TaskMetrics[] {
    return this.#metrics.flat()
  }

  describe(form: 'text' | 'mermaid'): string {
    if (this.#descriptions !== undefined) return this.#descriptions[form]
    throw new SluiceError(
      'INVALID_ARGUMENT',
      'the topology is not available until its worker threads start: await app.start() first',
    )
  }

  /** The first thread serves all queries, and forwards them to the threads that own the rows. */
  store(name: string | undefined): StoreView<unknown, unknown> {
    const find = async (method: string, ...args: readonly unknown[]): Promise<unknown> =>
      call(this.#first(), 'find', name, method, args)
    const rows = async (method: string, ...args: readonly unknown[]) =>
      (await find(method, ...args)) as readonly StoreRow[] // the result of the same method of the thread's `StoreView`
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

  #startOne(index: number, onFailure: (cause: unknown) => void): Thread {
    const { threads, module, options, onEvent } = this.#deps
    const { stateDir } = options
    // Each thread needs a separate directory, because one may run a task while another keeps its standby.
    const overrides =
      typeof stateDir === 'string' && stateDir !== ''
        ? { stateDir: `${stateDir}/thread-${index + 1}` }
        : {}
    return threads.start({
      module,
      options: { ...options, ...overrides },
      heard: (message) => {
        // The thread's `StreamsApp` produces both message types.
        if (message.type === 'metrics')
          this.#metrics[index] = message.metrics as readonly TaskMetrics[]
        else if (message.type === 'event') onEvent(message.event as StreamsEvent)
        else if (!this.#isClosed)
          onFailure(
            errorOf(message.failure ?? { code: 'CLOSED', message: 'a worker thread has exited' }),
          )
      },
    })
  }
}

async function call(thread: Thread, method: string, ...args: readonly unknown[]): Promise<unknown> {
  try {
    return await thread.call(method, ...args)
  } catch (failure) {
    throw errorOf(failure as ThreadFailure) // the `Thread` port rejects with this type
  }
}

/** Recreates the error that was thrown in the thread. */
function errorOf({ code, message, operator, phase }: ThreadFailure): Error {
  if (operator !== undefined && phase !== undefined) {
    return new OperatorError(operator, phase, new Error(message))
  }
  if (code === 'INVALID_TOPOLOGY') return new TopologyError(message)
  return new SluiceError(code as SluiceErrorCode, message) // the code came from a Sluice error
}
