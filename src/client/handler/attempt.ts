/** One attempt at a record: deserializes it and calls the handler. Every kind of run calls its handler through here. */
import { copyOf } from '../../base/deep-copy.ts'
import { type Timer } from '../../ports/clock.ts'
import { offAbort, onAbort } from '../../runtime/on-abort.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type ConsumedRecord } from '../consumer/consumed-record.ts'
import { SluiceError } from '../errors.ts'
import { classifyHandlerError, sluiceCauseOf } from './error-classification.ts'
import { type HandledRecord } from './options.ts'
import { ProcessSpan, type TracedRecord } from './process-span.ts'
import { type Failure, uncountedDelayMs } from './retry-policy.ts'

/** Returns the record with its key and value deserialized, or the failure if a serde throws. */
export function decode<K, V>(record: ConsumedRecord<K, V>): HandledRecord<K, V> | Failure {
  const { topic, partition, offset, timestampMs, headers: views } = record
  const headers = views.length === 0 ? views : copyOf(views) // the handler may modify them
  try {
    const { key, value } = record
    return { topic, partition, offset, timestampMs, key, value, headers }
  } catch (error) {
    if (error instanceof SluiceError) return { error, errorClass: 'record', attemptCount: 0 }
    throw error
  }
}

/** What a run applies to each of its attempts. */
export interface AttemptRules {
  readonly cluster: Pick<ClusterView, 'ports' | 'waits'>
  readonly group: string
  readonly timeoutMs: number | undefined
  /** Whether the run was asked to stop. */
  readonly isStopping: () => boolean
  readonly onFailed: (record: object, failure: Failure) => void
  /** Called when a handler has ignored its time limit, and is no longer awaited. */
  readonly onAbandoned: (error: SluiceError) => void
  /** Whether a record may still wait this long without using an attempt. Default: always. */
  readonly mayWait?: (record: object, waitMs: number) => boolean
}

export interface TimeLimit extends Pick<AttemptRules, 'onAbandoned'> {
  readonly cluster: {
    readonly ports: Pick<ClusterView['ports'], 'clock'>
    readonly waits: Pick<ClusterView['waits'], 'clusterReason'>
  }
  readonly timeoutMs: number
  /** The option that the error names. Default: `handlerTimeoutMs`. */
  readonly option?: string
  readonly stopping: AbortSignal
}

interface AttemptContext {
  readonly signal: AbortSignal
  readonly attempt: number
}

/** Time for a handler to clean up after its time limit, so that it does not overlap with the next attempt. */
const cleanupMs = 1000

/** Starts the span of an attempt. It is undefined unless the process is instrumented. */
export function startSpan(
  record: TracedRecord,
  attempt: number,
  { cluster, group }: AttemptRules,
): ProcessSpan | undefined {
  return ProcessSpan.start(cluster.ports.diagnostics, group, record, attempt)
}

/**
 * Returns the failure if the handler throws or exceeds its time limit. Never throws or rejects. The result is no promise
 * if the handler returns nothing, because suspending the caller costs more than a short handler. The caller ends `span`
 * once it has acted on the outcome.
 */
export function runAttempt<R extends object, C extends AttemptContext>(
  handler: (record: R, context: C) => unknown,
  {
    record,
    context,
    span,
  }: { readonly record: R; readonly context: C; readonly span: ProcessSpan | undefined },
  rules: AttemptRules,
): Failure | undefined | Promise<Failure | undefined> {
  const attemptCount = context.attempt // the handler may modify its context
  const { timeoutMs, group } = rules
  const { diagnostics, clock } = rules.cluster.ports
  const startedAtMs = clock.nowMs()
  const limited = (): unknown =>
    timeoutMs === undefined
      ? handler(record, context)
      : withTimeLimit((signal) => handler(record, { ...context, signal }), {
          ...rules,
          timeoutMs,
          stopping: context.signal,
        })
  const published =
    diagnostics === undefined ? limited : () => diagnostics.handling(group, record, limited)
  const succeeded = (): undefined => {
    span?.stopClock()
  }
  const failed = (error: unknown): Failure => {
    // A shutdown has closed a producer under the handler. That is no failure, and the next run repeats the attempt.
    const isShutdown = rules.isStopping() && sluiceCauseOf(error)?.code === 'CLOSED'
    const outage = rules.cluster.waits.clusterReason(startedAtMs)
    const delayMs = uncountedDelayMs(error)
    const waits = delayMs !== undefined && (rules.mayWait?.(record, delayMs) ?? true)
    const errorClass = isShutdown || waits ? 'transient' : classifyHandlerError(error, outage)
    const failure: Failure = {
      error,
      errorClass,
      attemptCount,
      span,
      ...(waits && { waitMs: delayMs }),
    }
    // A handler that was signaled to stop has not failed either.
    if (!isShutdown && !isAborted(context)) rules.onFailed(record, failure)
    return failure
  }
  try {
    const result =
      clock.virtual === undefined
        ? ProcessSpan.within(span, published)
        : clock.virtual.runHandler(
            async () => await ProcessSpan.within(span, published),
            timeoutMs !== undefined,
          )
    if (result !== undefined) return Promise.resolve(result).then(succeeded, failed)
    succeeded()
    return undefined
  } catch (error) {
    return failed(error)
  }
}

function isAborted({ signal }: Partial<AttemptContext>): boolean {
  return signal?.aborted === true
}

/**
 * Rejects if `work` exceeds the time limit, even if it then returns normally: a handler may react to its signal by
 * returning early.
 */
export async function withTimeLimit(
  work: (signal: AbortSignal) => unknown,
  limit: TimeLimit,
): Promise<void> {
  const { cluster, timeoutMs, stopping } = limit
  const { clock } = cluster.ports
  const startedAtMs = clock.nowMs()
  const controller = new AbortController()
  const stop = (): void => {
    controller.abort(stopping.reason)
  }
  if (stopping.aborted) stop()
  onAbort(stopping, stop)
  const state: { timer?: Timer; timeout?: SluiceError } = {}
  const abandoned = new Promise<void>((resolve) => {
    state.timer = clock.after(timeoutMs, () => {
      const error = timeoutError(limit, cluster.waits.clusterReason(startedAtMs))
      state.timeout = error
      state.timer = clock.after(cleanupMs, () => {
        limit.onAbandoned(error)
        resolve()
      })
      controller.abort(error)
    })
  })
  try {
    await Promise.race([work(controller.signal), abandoned])
  } catch (error) {
    if (state.timeout === undefined) throw error
  } finally {
    state.timer?.cancel()
    offAbort(stopping, stop)
  }
  if (state.timeout !== undefined) throw state.timeout
}

/** While the client waits for the cluster, the handler probably does too, so the error is transient. */
function timeoutError(
  { timeoutMs, option = 'handlerTimeoutMs' }: TimeLimit,
  clusterError: SluiceError | undefined,
): SluiceError {
  const message = `the handler exceeded ${option} (${timeoutMs})`
  const facts = { isRetriable: clusterError !== undefined, cause: clusterError }
  return new SluiceError('HANDLER_TIMED_OUT', message, { ...facts, outcome: 'unknown' })
}
