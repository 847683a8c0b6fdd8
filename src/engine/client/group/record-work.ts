/** Runs the attempts of one record for `consumer.run`, and sleeps between them. `handler/` decides what follows a failure. */
import { sleep } from '../../runtime/sleep.ts'
import { type ClientPorts } from '../cluster-view.ts'
import { type ConsumedRecord } from '../consumed-record.ts'
import { decode, runAttempt } from '../handler/attempt.ts'
import { reasonOf } from '../handler/dead-letter.ts'
import { type FailureHandler, type RecordWriter } from '../handler/failure-handler.ts'
import { delayMsOf, type Failure, nextStep } from '../handler/retry-policy.ts'
import { type RecordHandler } from './run-options.ts'

export interface RecordWorkParts<K, V> {
  readonly ports: ClientPorts
  readonly handler: RecordHandler<K, V>
  readonly failures: FailureHandler<K, V>
  /** Writes dead-letter records. */
  readonly producer: () => RecordWriter
}

/** When the work on a record ends before the record is dealt with. It is read again then, here or elsewhere. */
export interface WorkSignals {
  /** Aborted when no record is tried again: a handler that is under way may still end. */
  readonly ending: AbortSignal
  /** Aborted when handlers are to stop; they get it as their `signal`. */
  readonly stopping: AbortSignal
}

/** The place in which records are worked on: a partition of a run. */
export interface WorkHost<K, V> {
  readonly signals: WorkSignals
  /** The record as it was read, whatever its handler has done to the bytes that it got. */
  readonly again: (record: ConsumedRecord<K, V>) => ConsumedRecord<K, V>
  /** Begins a handler when it may begin, and waits for it, unless the end comes first. */
  readonly inTurn: <T>(work: () => Promise<T>) => Promise<T | 'ended'>
  /** Hears of each try that failed. */
  readonly failed: (record: ConsumedRecord<K, V>, failure: FailedTry) => void
}

/** A failed try, for people. */
export interface FailedTry {
  readonly attemptCount: number
  readonly reason: string
}

/** The way of a record through its handler. */
export class RecordWork<K, V> {
  readonly #parts: RecordWorkParts<K, V>

  constructor(parts: RecordWorkParts<K, V>) {
    this.#parts = parts
  }

  /**
   * True when the record is dealt with; false when the work ended first. Rejects when it finally failed and that
   * ends the run.
   */
  async deal(record: ConsumedRecord<K, V>, host: WorkHost<K, V>): Promise<boolean> {
    const failure = await this.#try(record, host)
    if (failure === undefined) return true
    if (failure === 'ended' || host.signals.stopping.aborted) return false
    const { failures, producer } = this.#parts
    await failures.giveUp(() => host.again(record), failure, producer())
    return true
  }

  async #try(
    record: ConsumedRecord<K, V>,
    { signals: { ending, stopping }, again, inTurn, failed }: WorkHost<K, V>,
  ): Promise<Failure | 'ended' | undefined> {
    const { ports, handler, failures } = this.#parts
    let sinceMs: number | undefined
    let attempt = 1
    for (let delayCount = 0; ; delayCount++) {
      const decoded = decode(delayCount === 0 ? record : again(record))
      if ('error' in decoded) return decoded
      const context = { signal: stopping, attempt }
      const failure = await inTurn(async () => runAttempt(handler, decoded, context))
      if (failure === undefined || failure === 'ended') return failure
      failed(record, { attemptCount: attempt, reason: reasonOf(failure.error) })
      const step = nextStep(failure, failures.policy)
      if (step.type === 'give-up') return failure
      sinceMs ??= ports.clock.nowMs()
      if (step.type === 'retry') attempt += 1
      else failures.reportTransient(record, failure.error, sinceMs)
      await sleep(ports.clock, delayMsOf(step, delayCount, ports.entropy), ending)
      if (ending.aborted) return 'ended'
    }
  }
}
