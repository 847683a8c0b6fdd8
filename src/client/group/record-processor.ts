/** Runs the attempts of one record for `consumer.run`, and sleeps between them. `handler/` decides what follows a failure. */
import { preventSkips, skippableSleep } from '../../runtime/skipped-time.ts'
import { type ClientPorts } from '../cluster/cluster-view.ts'
import { type ConsumedRecord } from '../consumer/consumed-record.ts'
import { decode, runAttempt, startSpan } from '../handler/attempt.ts'
import { reasonOf } from '../handler/dead-letter.ts'
import { type FailureHandler, type RecordWriter } from '../handler/failure-handler.ts'
import { type InstrumentedHandler } from '../handler/instrument-handler.ts'
import { PendingWrites, type WritesOutcome } from '../handler/pending-writes.ts'
import { type ProcessSpan } from '../handler/process-span.ts'
import { delayMsOf, type Failure, nextStep } from '../handler/retry-policy.ts'
import { type RecordHandler } from './run-options.ts'

export interface RecordProcessorDeps<K, V> {
  readonly ports: ClientPorts
  readonly handler: InstrumentedHandler<
    Parameters<RecordHandler<K, V>>[0],
    Parameters<RecordHandler<K, V>>[1]
  >
  readonly failures: FailureHandler<K, V>
  /** Writes dead-letter records. */
  readonly producer: () => RecordWriter
}

/** Signals that end the processing of a record early. The record is then redelivered, to this member or another. */
export interface ProcessingSignals {
  /** Aborts when no more attempts may start. A running handler may still finish. */
  readonly ending: AbortSignal
  /** Aborts when handlers must stop. They receive it as their `signal`. */
  readonly stopping: AbortSignal
}

/** The context in which records are processed: one partition of a run. */
export interface ProcessingHost<K, V> {
  readonly signals: ProcessingSignals
  /** Returns the record as it was fetched, even if a handler has modified its bytes. */
  readonly restore: (record: ConsumedRecord<K, V>) => ConsumedRecord<K, V>
  /** Calls `start` as soon as a handler may start, and returns its result. That is `ended` if processing ends first. */
  readonly schedule: <T>(start: () => T | Promise<T>) => T | 'ended' | Promise<T | 'ended'>
  /** Called when a handler that `schedule` has started has finished. */
  readonly returned: () => void
  /** Called once the record is processed, skipped or dead-lettered. The `writes` of its handler may still fail. */
  readonly finished: (record: ConsumedRecord<K, V>, writes: WritesOutcome | undefined) => void
  /** Called after each failed attempt. */
  readonly failed: (record: ConsumedRecord<K, V>, failure: FailedAttempt) => void
}

/** Describes a failed attempt for stall reports. */
export interface FailedAttempt {
  readonly attemptCount: number
  readonly reason: string
}

/** Takes a record through its handler, its retries and the failure policy. */
export class RecordProcessor<K, V> {
  readonly #deps: RecordProcessorDeps<K, V>

  constructor(deps: RecordProcessorDeps<K, V>) {
    this.#deps = deps
  }

  /**
   * Resolves with true once the record is processed, skipped or dead-lettered, and with false if processing ended
   * first. Rejects if its last failure stops the run. A successful attempt passes through no other asynchronous
   * function, because each would cost as much as a short handler.
   */
  async process(record: ConsumedRecord<K, V>, host: ProcessingHost<K, V>): Promise<boolean> {
    const { ports, handler, failures } = this.#deps
    const { ending, stopping } = host.signals
    const rules = failures.attemptRules
    let sinceMs: number | undefined
    let attempt = 1
    for (let delayCount = 0; ; delayCount++) {
      const decoded = decode(delayCount === 0 ? record : host.restore(record))
      if ('error' in decoded)
        return this.#giveUp(record, host, { ...decoded, span: startSpan(record, attempt, rules) })
      const context = { signal: stopping, attempt }
      const writes = new PendingWrites()
      const call: RecordHandler<K, V> = (given, own) => handler(given, own, writes)
      const running = preventSkips(ports.clock)
      let span: ProcessSpan | undefined
      const failure = await host.schedule((): ReturnType<typeof runAttempt> => {
        span = startSpan(decoded, context.attempt, rules)
        return runAttempt(call, { record: decoded, context, span }, rules)
      })
      running?.cancel()
      if (failure === 'ended') return false
      host.returned()
      if (failure === undefined) {
        span?.end()
        host.finished(record, writes.close())
        return true
      }
      host.failed(record, { attemptCount: attempt, reason: reasonOf(failure.error) })
      const step = nextStep(failure, failures.policy)
      if (step.type === 'give-up') return this.#giveUp(record, host, failure)
      failure.span?.end(failure)
      sinceMs ??= ports.clock.nowMs()
      if (step.type === 'retry') attempt += 1
      else failures.reportTransient(record, failure.error, sinceMs)
      await skippableSleep(ports.clock, delayMsOf(step, delayCount, ports.entropy), ending)
      if (ending.aborted) return false
    }
  }

  async #giveUp(
    record: ConsumedRecord<K, V>,
    host: ProcessingHost<K, V>,
    failure: Failure,
  ): Promise<boolean> {
    const { failures, producer } = this.#deps
    try {
      if (host.signals.stopping.aborted) return false
      await failures.giveUp(() => host.restore(record), failure, producer())
    } finally {
      failure.span?.end(failure)
    }
    host.finished(record, undefined)
    return true
  }
}
