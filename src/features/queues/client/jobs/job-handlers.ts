/** Validates the arguments of `work` and `workBatch`, and adapts their handlers to a run of the queue's worker. */
import { type ClientPorts } from '../../../../client/cluster/cluster-view.ts'
import { checkCount, rejectOption } from '../../../../client/handler/options.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { type HandlerPool, type HandlerThreads } from '../../ports.ts'
import { type BatchItem } from '../worker/job-batch.ts'
import { type Execution } from '../worker/queue.ts'
import { type QueueHandler, type ResultContext } from '../worker/queue-options.ts'
import { type JobCodec } from './job-codec.ts'
import {
  type JobBatchHandler,
  type BatchJob,
  type WorkBatchOptions,
  type JobHandler,
  type WorkOptions,
} from './job-queue-types.ts'

/** A call of `work` or `workBatch`. */
export type Work<T, R> =
  | {
      readonly method: 'work'
      readonly handler: JobHandler<T, R> | URL
      readonly options: WorkOptions<T>
    }
  | {
      readonly method: 'workBatch'
      readonly handler: JobBatchHandler<T, R> | URL
      readonly options: WorkBatchOptions<T>
    }

const threadNames = ['threadMemoryMbMax', 'errorClasses'] as const
const workNames = [
  'signal',
  'concurrency',
  'rateLimit',
  'handlerTimeoutMs',
  'onAttemptFailed',
  'lockMs',
  'stopTimeoutMs',
  'stuckAfterMs',
  ...threadNames,
]
const queueNames = [
  'retry',
  'results',
  'ttlMs',
  'priorities',
  'orderBy',
  'keyBy',
  'keyConcurrency',
  'keyRateLimit',
]
const hints = {
  ...Object.fromEntries(queueNames.map((name) => [name, `use client.jobs(name, { ${name} })`])),
  batch: 'use workBatch(handler, { size, waitMs })',
  size: 'use workBatch(handler, { size, waitMs })',
  group: 'use client.jobs(name, { keyBy, keyConcurrency })',
  useWorkerThreads: 'pass the URL of a module instead of a function',
}

/** A batch must fit into the record locks of one partition, beside the next one. */
const batchSizeMax = 1000
const batchWaitMsMax = 60_000
const threadCountMax = 256
/** Node.js needs about this much to load the thread's own program. */
const threadMemoryMbMin = 16

/** Throws `INVALID_ARGUMENT`. */
export function checkWork<T, R>(work: Work<T, R>, ports: ClientPorts): void {
  const { method, handler, options } = work
  const isBatch = method === 'workBatch'
  const isModule = typeof handler !== 'function'
  if (isModule && typeof (handler as Partial<URL> | undefined)?.href !== 'string')
    rejectOption(
      `${method} requires a handler function, as in ${method}(async (${isBatch ? 'jobs' : 'job'}) => …), or the URL of a module, as in new URL('./handler.js', import.meta.url)`,
    )
  checkIsObject(options, isBatch ? '{ size: 100, waitMs: 50 }' : '{ concurrency: 20 }')
  checkNames(method, options, isBatch ? [...workNames, 'size', 'waitMs'] : workNames, hints)
  if (isBatch) checkBatch(work.options)
  if (isModule) checkThreads(options, ports)
  const unused = threadNames.find((name) => options[name] !== undefined)
  if (!isModule && unused !== undefined)
    rejectOption(`${unused} applies only to a handler in threads: pass the URL of its module`)
}

function checkBatch({
  size,
  waitMs = 0,
}: Partial<Pick<WorkBatchOptions, 'size' | 'waitMs'>>): void {
  checkCount('size', size)
  if (size === undefined || size > batchSizeMax)
    rejectOption(
      `workBatch needs a size from 1 to ${batchSizeMax}, as in { size: 100, waitMs: 50 }`,
    )
  if (!Number.isSafeInteger(waitMs) || waitMs < 0 || waitMs > batchWaitMsMax)
    rejectOption(`waitMs is ${String(waitMs)}, it must be an integer from 0 to ${batchWaitMsMax}`)
}

function checkThreads<T>(options: WorkOptions<T>, ports: ClientPorts): void {
  const { concurrency = 1, threadMemoryMbMax = threadMemoryMbMin, errorClasses = [] } = options
  threadsOf(ports)
  if (concurrency > threadCountMax)
    rejectOption(
      `concurrency is ${concurrency}, but a worker has at most ${threadCountMax} threads`,
    )
  checkCount('threadMemoryMbMax', threadMemoryMbMax)
  if (threadMemoryMbMax < threadMemoryMbMin)
    rejectOption(
      `threadMemoryMbMax is ${threadMemoryMbMax}, it must be at least ${threadMemoryMbMin}`,
    )
  if (!Array.isArray(errorClasses) || errorClasses.some((one) => typeof one !== 'function'))
    rejectOption('errorClasses must be an array of classes, such as [InvalidImageError]')
}

function threadsOf({ handlerThreads }: ClientPorts): HandlerThreads {
  return (
    handlerThreads ??
    rejectOption(
      'a handler in threads needs the package sluice, outside a bundle, and a real cluster. With sluice-client, in a bundle or with the testkit, import the module and pass its function',
    )
  )
}

/** The handler of the run, and how the run calls it. */
export function executionOf<T, R>(
  work: Work<T, R>,
  codec: JobCodec<T>,
  ports: ClientPorts,
): Execution<string, T> & { readonly handler: QueueHandler<string, T> } {
  const { concurrency = 1, threadMemoryMbMax, errorClasses = [] } = work.options
  const { name: group, definition } = codec.queue
  const poolOf = (module: URL): HandlerPool =>
    threadsOf(ports).open({
      module: module.href,
      count: concurrency,
      memoryMbMax: threadMemoryMbMax,
      errorClasses,
      storesResults: definition.results !== undefined,
      onReplaced: (reason) => {
        ports.telemetry.log('warn', 'queue-thread-replaced', { group, reason })
      },
    })
  if (work.method === 'work') {
    const pool = typeof work.handler === 'function' ? undefined : poolOf(work.handler)
    const handler = (pool?.run ?? work.handler) as JobHandler<T> // a URL has a pool
    // Without `results`, `reportProgress` logs a warning that names the option.
    return {
      pool,
      handler: (record, context) => handler(codec.runningJobOf(record), context as ResultContext),
    }
  }
  const { size, waitMs = 0 } = work.options
  const pool = typeof work.handler === 'function' ? undefined : poolOf(work.handler)
  const handler = (pool?.runBatch ?? work.handler) as JobBatchHandler<T, R> // as above
  const batchHandler = (
    items: readonly BatchItem<string, T>[],
    context: { signal: AbortSignal },
  ): unknown =>
    handler(
      items.map((item) => batchJobOf(codec, item)),
      context,
    )
  return { pool, handler: () => undefined, batch: { size, waitMs, handler: batchHandler } }
}

const contexts = new WeakMap<object, ResultContext>()
/** All jobs share one getter, because most handlers never read a job's own signal. */
const signalProperty = {
  get(this: object): AbortSignal | undefined {
    return contexts.get(this)?.signal
  },
}

function batchJobOf<T, R>(codec: JobCodec<T>, item: BatchItem<string, T>): BatchJob<T, R> {
  const { record, complete, fail } = item
  const context = item.context as ResultContext // as for a single job
  const { attempt, reportProgress } = context
  const job = Object.assign(codec.runningJobOf(record), { attempt, reportProgress, complete, fail })
  contexts.set(job, context)
  return Object.defineProperty(job, 'signal', signalProperty) as BatchJob<T, R> // it now has `signal`
}
