/** Runs the function of an asynchronous operator for one record, with the time limit and retry policy of `consumer.run`. */
import { copyOf } from '../../../../base/deep-copy.ts'
import { type AsyncCall, type CallOutcome } from '../../core/topology/async/async-call.ts'
import { type StreamRecord } from '../../core/topology/record.ts'
import { OperatorError } from '../../core/topology/topology-error.ts'
import { type TimeLimit, withTimeLimit } from '../../../../client/handler/attempt.ts'
import {
  classifyHandlerError,
  sluiceCauseOf,
} from '../../../../client/handler/error-classification.ts'
import {
  consumerPolicy,
  nextStep,
  uncountedDelayMs,
  type RetryStep,
} from '../../../../client/handler/retry-policy.ts'

/** What differs between an application and the test driver. */
export interface CallHost {
  readonly cluster: TimeLimit['cluster']
  /** Waits before another attempt. `earlierCount` is the number of waits that the record has had. */
  readonly backOff: (retry: Retry, signal: AbortSignal) => Promise<void>
  /** Called when a function has ignored its time limit, and is no longer awaited. */
  readonly onAbandoned: (operator: string) => void
}

interface Retry {
  readonly operator: string
  readonly error: unknown
  readonly step: RetryStep
  readonly earlierCount: number
}

/** Rejects only if `backOff` does. The outcome means nothing once `stopping` has aborted. */
export async function runCall(
  call: AsyncCall,
  record: StreamRecord<unknown, unknown>,
  host: CallHost,
  stopping: AbortSignal,
): Promise<CallOutcome | undefined> {
  const { name: operator, timeoutMs, fn } = call
  const { cluster } = host
  const onAbandoned = (): void => {
    host.onAbandoned(operator)
  }
  const limit = { cluster, timeoutMs, stopping, onAbandoned, option: 'timeoutMs' }
  let attempt = 1
  let result: unknown
  const run = async (): Promise<void> =>
    withTimeLimit(async (signal) => {
      const context = {
        signal,
        attempt,
        timestampMs: record.timestampMs,
        headers: copyOf(record.headers),
      }
      const returned = await fn(copyOf(record.value), copyOf(record.key), context)
      // An abandoned attempt may return during a later one.
      if (!signal.aborted) result = returned
    }, limit)
  for (let earlierCount = 0; !stopping.aborted; earlierCount++) {
    const startedAtMs = cluster.ports.clock.nowMs()
    try {
      await (cluster.ports.clock.virtual?.runHandler(run, true) ?? run())
      return { ok: true, result }
    } catch (error) {
      const errorClass =
        uncountedDelayMs(error) === undefined
          ? classifyHandlerError(error, cluster.waits.clusterReason(startedAtMs))
          : 'transient'
      // Such an error would affect every record, so it bypasses `onError` and stops the application.
      if (errorClass === 'fatal') return { ok: false, error: sluiceCauseOf(error) }
      const step = nextStep({ error, errorClass, attemptCount: attempt }, policyOf(call))
      if (step.type === 'give-up')
        return { ok: false, error: new OperatorError(operator, 'process', error) }
      if (step.type === 'retry') attempt++
      await host.backOff({ operator, error, step, earlierCount }, stopping)
    }
  }
  return undefined
}

/** If `retry.when` throws, the record is retried, as it would be without that option. */
function policyOf(call: AsyncCall): ReturnType<typeof consumerPolicy> {
  const policy = consumerPolicy(call)
  const when = (error: unknown): boolean => {
    try {
      return policy.when(error)
    } catch {
      return true
    }
  }
  return { ...policy, when }
}
