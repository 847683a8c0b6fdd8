/**
 * Runs a worker's handler in threads, one call in each. Locks, retries and acknowledgements stay with the main thread,
 * for which a call is an ordinary handler that obeys its signal.
 *
 * Invariant: an aborted call ends only after its thread has exited, so it cannot overlap the job's next attempt.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { SluiceError } from '../../../client/errors.ts'
import { reasonOf } from '../../../client/handler/dead-letter.ts'
import { RetryAfterError } from '../../../client/handler/retry-policy.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { offAbort, onAbort } from '../../../runtime/on-abort.ts'
import { HandledJob } from '../client/flows/running-job.ts'
import { progressBytesMax } from '../core/api/jobs.ts'
import { type HandlerPool, type PooledJob, type PoolSpec } from '../ports.ts'
import { unpackChildren } from './thread-children.ts'
import { packThrow, unpackThrow } from './thread-errors.ts'
import {
  type FromThread,
  type ThreadData,
  type ThreadJob,
  type ThreadOutcome,
  type ToThread,
} from './thread-messages.ts'

/** It loads both modules with a real `import`, which the CommonJS build of this package cannot do. */
const entry = `import { workerData } from 'node:worker_threads'
const { serve } = await import(workerData.program)
await serve(workerData, () => import(workerData.module))`

/** How long an aborted handler may clean up. It is well below the time after which the worker abandons a handler. */
const cleanupMs = 250
const loadMsMax = 60_000
/** A module that has loaded before gets this many tries, in case memory or files were short. */
const reloadCountMax = 3
const reloadPauseMs = 1000

interface Call {
  readonly jobs: readonly PooledJob[]
  readonly end: (outcome: ThreadOutcome | { readonly error: unknown }) => void
}

interface Thread {
  readonly worker: Worker
  /** Resolves with why it has ended. */
  readonly exited: Promise<SluiceError>
  call: Call | undefined
  /** Set once the pool has chosen to end it. */
  isDoomed: boolean
}

export class ThreadPool implements HandlerPool {
  readonly changed = new Notifier()
  readonly #program: string
  readonly #spec: PoolSpec
  readonly #threads = new Set<Thread>()
  readonly #idle = new Set<Thread>()
  readonly #closing = new AbortController()
  #slots: readonly Promise<void>[] = []
  #failure: SluiceError | undefined

  constructor(program: string, spec: PoolSpec) {
    this.#program = program
    this.#spec = spec
  }

  get hasIdleThread(): boolean {
    return this.#idle.size > 0
  }

  start(fail: (error: SluiceError) => void): void {
    this.#slots = Array.from({ length: this.#spec.count }, async () =>
      this.#keepThread().catch((cause: unknown) => {
        const message = `the handler's module ${this.#spec.module} cannot be loaded: ${reasonOf(cause).replace(/ imported from data:.*/s, '')}`
        this.#failure ??= new SluiceError('INVALID_ARGUMENT', message, { cause })
        fail(this.#failure)
        this.changed.notify()
      }),
    )
  }

  readonly run: HandlerPool['run'] = async (job, { signal, attempt, reportProgress }) =>
    this.#call([{ job, attempt, reportProgress }], signal, false)

  readonly runBatch: HandlerPool['runBatch'] = async (jobs, { signal }) => {
    const pooled = jobs.map((job): PooledJob => {
      const { attempt, reportProgress, complete, fail } = job
      return { job, attempt, reportProgress, batched: { complete, fail, signal: job.signal } }
    })
    await this.#call(pooled, signal, true)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    for (const thread of this.#threads) this.#terminate(thread)
    this.changed.notify()
    await Promise.all(this.#slots)
  }

  /** Keeps one thread running until the pool is closed. Rejects if the module cannot be loaded. */
  async #keepThread(): Promise<void> {
    const { signal } = this.#closing
    const isClosed = (): boolean => signal.aborted
    for (let triesLeft = 1; !isClosed();) {
      const { thread, loaded } = this.#spawn()
      const isLoaded = await loaded
      const error = await thread.exited
      if (isClosed()) return
      triesLeft = isLoaded ? reloadCountMax : triesLeft - 1
      if (triesLeft === 0) throw error.cause instanceof Error ? error.cause : error
      if (isLoaded && (thread.isDoomed || thread.call !== undefined)) continue
      // No job has reported this failure. Without a pause, a module that fails on its own would be loaded in a loop.
      this.#spec.onReplaced(`A thread of ${this.#spec.module} is replaced: ${error.message}`)
      await sleep(reloadPauseMs, undefined, { signal }).catch(() => undefined)
    }
  }

  #spawn(): { readonly thread: Thread; readonly loaded: Promise<boolean> } {
    const { module, memoryMbMax, storesResults } = this.#spec
    const workerData: ThreadData = {
      program: this.#program,
      module,
      storesResults,
      progressBytesMax,
    }
    const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(entry)}`), {
      workerData,
      ...(memoryMbMax !== undefined && { resourceLimits: { maxOldGenerationSizeMb: memoryMbMax } }),
    })
    const [loaded, exited] = [
      Promise.withResolvers<boolean>(),
      Promise.withResolvers<SluiceError>(),
    ]
    const thread: Thread = { worker, exited: exited.promise, call: undefined, isDoomed: false }
    let crash: { readonly cause: unknown } | undefined
    const loadTimer = setTimeout(() => {
      crash = { cause: new Error(`it did not finish loading within ${loadMsMax / 1000} s`) }
      this.#terminate(thread)
    }, loadMsMax)
    worker.on('message', (message: FromThread) => {
      if (message.type === 'ready') {
        clearTimeout(loadTimer)
        loaded.resolve(true)
        this.#release(thread)
      } else this.#onMessage(thread, message)
    })
    worker.on('error', (cause) => {
      crash ??= { cause }
      this.#idle.delete(thread)
    })
    worker.on('exit', (status) => {
      clearTimeout(loadTimer)
      this.#threads.delete(thread)
      this.#idle.delete(thread)
      const error = exitError(status, crash)
      thread.call?.end({ error })
      loaded.resolve(false)
      exited.resolve(error)
    })
    this.#threads.add(thread)
    return { thread, loaded: loaded.promise }
  }

  #onMessage(thread: Thread, message: Exclude<FromThread, { readonly type: 'ready' }>): void {
    const { call } = thread
    if (message.type === 'output') process[message.stream].write(message.chunk)
    else if (message.type === 'ended') call?.end(message.outcome)
    else if (message.type === 'progress')
      call?.jobs[message.index]?.reportProgress(JSON.parse(message.json))
    else if (message.type === 'read') readPage(thread, message).catch(() => undefined) // the thread has exited
    else if (message.type === 'waits') {
      const job = call?.jobs[message.index]?.job
      if (job !== undefined) HandledJob.slotOf(job).waitsFor = unpackChildren(message.children)
    } else {
      const { complete, fail } = call?.jobs[message.index]?.batched ?? {}
      if ('thrown' in message.outcome) fail?.(this.#thrownOf(message.outcome))
      else complete?.(resultOf(message.outcome))
    }
  }

  async #call(jobs: readonly PooledJob[], signal: AbortSignal, isBatch: boolean): Promise<unknown> {
    const thread = this.#takeIdle() ?? (await this.#awaitIdle(signal))
    const ended = Promise.withResolvers<Parameters<Call['end']>[0]>()
    const post = (message: ToThread): void => {
      thread.worker.postMessage(message)
    }
    let timer: NodeJS.Timeout | undefined
    const abort = (): void => {
      thread.isDoomed = true
      post({ type: 'abort', reason: packThrow(signal.reason) })
      timer = setTimeout(this.#terminate.bind(this, thread), cleanupMs)
    }
    const listeners = jobs.flatMap(({ batched }, index) => {
      const abortJob = (): void => {
        post({ type: 'abort', index, reason: packThrow(batched?.signal.reason) })
      }
      return batched === undefined ? [] : [[batched.signal, abortJob] as const]
    })
    listeners.push([signal, abort])
    try {
      post({ type: 'run', isBatch, jobs: jobs.map(threadJobOf) })
      thread.call = { jobs, end: ended.resolve }
      for (const [own, listener] of listeners)
        if (own.aborted) listener()
        else onAbort(own, listener)
      const outcome = await ended.promise
      if ('error' in outcome) throw thread.isDoomed ? signal.reason : outcome.error
      if ('thrown' in outcome) throw this.#thrownOf(outcome)
      return resultOf(outcome)
    } finally {
      clearTimeout(timer)
      for (const [own, listener] of listeners) offAbort(own, listener)
      await this.#endCall(thread)
    }
  }

  /** An aborted handler may have left work behind, so its thread is not used again. */
  async #endCall(thread: Thread): Promise<void> {
    if (thread.isDoomed) {
      this.#terminate(thread)
      await thread.exited
    } else if (this.#threads.has(thread)) this.#release(thread)
  }

  #takeIdle(): Thread | undefined {
    const [thread] = this.#idle
    if (thread !== undefined) this.#idle.delete(thread)
    return thread
  }

  /** The worker waits for an idle thread before an attempt starts, so this is rare. */
  async #awaitIdle(signal: AbortSignal): Promise<Thread> {
    for (;;) {
      signal.throwIfAborted()
      if (this.#failure !== undefined || this.#closing.signal.aborted)
        throw new SluiceError('CLOSED', 'the worker has no threads')
      await this.changed.wait({ signal })
      const thread = this.#takeIdle()
      if (thread !== undefined) return thread
    }
  }

  #release(thread: Thread): void {
    thread.call = undefined
    if (!thread.isDoomed) this.#idle.add(thread)
    this.changed.notify()
  }

  #terminate(thread: Thread): void {
    thread.isDoomed = true
    this.#idle.delete(thread)
    thread.worker.terminate().catch(() => undefined)
  }

  #thrownOf({ thrown }: Extract<ThreadOutcome, { readonly thrown: unknown }>): unknown {
    return unpackThrow(thrown, [...this.#spec.errorClasses, RetryAfterError, SluiceError])
  }
}

function threadJobOf({ job, attempt }: PooledJob): ThreadJob {
  const { id, value, priority, timestampMs } = job
  const { parent } = HandledJob.slotOf(job)
  return {
    fields: { id, value, priority, timestampMs },
    attempt,
    parent: parent && { step: parent.step, childCounts: parent.childCounts },
  }
}

async function readPage(
  { worker, call }: Thread,
  { readId, index, step, first }: Extract<FromThread, { readonly type: 'read' }>,
): Promise<void> {
  const job = call?.jobs[index]?.job
  const reading = job && HandledJob.slotOf(job).parent?.read(step, first)
  const page = await Promise.resolve(reading).then(
    (children = []) => ({ children }),
    (cause: unknown) => ({ thrown: packThrow(cause) }),
  )
  worker.postMessage({ type: 'page', readId, page } satisfies ToThread)
}

/** A result without JSON must fail to be stored here as well, and for the same reason. */
function resultOf(outcome: Exclude<ThreadOutcome, { readonly thrown: unknown }>): unknown {
  if ('json' in outcome) return outcome.json === undefined ? undefined : JSON.parse(outcome.json)
  return {
    toJSON: () => {
      throw new SluiceError('SERIALIZATION_FAILED', outcome.problem)
    },
  }
}

function exitError(status: number, crash: { readonly cause: unknown } | undefined): SluiceError {
  const isOutOfMemory = Reflect.get(Object(crash?.cause), 'code') === 'ERR_WORKER_OUT_OF_MEMORY'
  const why = isOutOfMemory
    ? 'ran out of memory: use less, or raise threadMemoryMbMax'
    : crash === undefined
      ? `exited with status ${status}`
      : `ended with an uncaught error: ${reasonOf(crash.cause)}`
  return new SluiceError('HANDLER_FAILED', `the handler's thread ${why}`, {
    ...crash,
    outcome: 'unknown',
  })
}
