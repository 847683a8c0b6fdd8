/**
 * Carries out the failure policy of one run: calls `onFailure`, writes dead-letter records and logs. It does not wait
 * between attempts, because each kind of run does that in its own way.
 */
import { copyOf } from '../../base/deep-copy.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { type ConsumedRecord } from '../consumer/consumed-record.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { type ProducerRecord } from '../records.ts'
import { nameOf } from '../topic-handle.ts'
import { type AttemptRules, decode } from './attempt.ts'
import { deadLetterHeaders, reasonOf, stackOf } from './dead-letter.ts'
import { type FailureOptions, type HandledRecord } from './options.ts'
import { ProcessSpan } from './process-span.ts'
import { defaultAction, type Failure, type RetryPolicy } from './retry-policy.ts'

type RawRecord = ProducerRecord<Uint8Array, Uint8Array | undefined>

/** A producer or a transaction. */
export interface RecordWriter {
  readonly send: (topic: string, record: RawRecord) => Promise<unknown>
}

/** The last failure of a record. */
export interface FinalFailure extends Failure {
  /** Set once the dead-letter topic has rejected the record as too large. It is written again without the error's stack. */
  readonly omitsStack?: boolean
}

/** The dead-letter topic rejected a record as too large. The caller tries again with `omitsStack`. */
export class DeadLetterTooLarge extends Error {}

export interface FailureHandlerDeps<K, V> {
  readonly cluster: Pick<ClusterView, 'ports' | 'waits'>
  readonly group: string
  readonly options: FailureOptions<K, V>
  readonly policy: RetryPolicy
  /** Whether the run was asked to stop. */
  readonly isStopping: () => boolean
}

export class FailureHandler<K, V> {
  readonly policy: RetryPolicy
  readonly attemptRules: AttemptRules
  readonly #deps: FailureHandlerDeps<K, V>
  readonly #loggedCallbacks = new Set<string>()
  #hasLoggedDeadLetter = false
  #hasLoggedAbandoned = false

  constructor(deps: FailureHandlerDeps<K, V>) {
    this.policy = { ...deps.policy, when: (error) => this.#isRetried(error) }
    this.#deps = deps
    this.attemptRules = {
      cluster: deps.cluster,
      group: deps.group,
      timeoutMs: deps.options.handlerTimeoutMs,
      isStopping: deps.isStopping,
      onFailed: (record, failure) => {
        this.#callOnAttemptFailed(record, failure).catch((thrown: unknown) => {
          const message = `onAttemptFailed threw: ${reasonOf(thrown)}. Its handler had failed: ${reasonOf(failure.error)}`
          this.#logCallbackError('onAttemptFailed', message)
        })
      },
      onAbandoned: (error) => {
        this.#logAbandoned(error)
      },
    }
  }

  /** The hook is called synchronously, but nothing waits for its promise. */
  async #callOnAttemptFailed(record: object, failure: Failure): Promise<void> {
    const info = { attempt: failure.attemptCount, isTransient: failure.errorClass === 'transient' }
    const handled = record as never // the handler's record
    await ProcessSpan.within(failure.span, () =>
      this.#deps.options.onAttemptFailed?.(failure.error, handled, info),
    )
  }

  #logAbandoned({ message }: SluiceError): void {
    if (this.#hasLoggedAbandoned) return
    this.#hasLoggedAbandoned = true
    const { cluster, group } = this.#deps
    const reason = `In group ${group}, ${message} and ignored its signal. It may still be running during the next attempt: pass the signal to the calls that it awaits. Further such handlers are not logged.`
    cluster.ports.telemetry.log('warn', 'handler-abandoned', { group, reason })
  }

  /** If `retry.when` throws, the record is retried, as it would be without that option. */
  #isRetried(error: unknown): boolean {
    try {
      return this.#deps.policy.when(error)
    } catch (thrown) {
      const message = `retry.when threw: ${reasonOf(thrown)}. The record is retried. Its handler had failed: ${reasonOf(error)}`
      this.#logCallbackError('retry.when', message)
      return true
    }
  }

  /** Reports a transient error. It is logged once it has lasted for a while. */
  reportTransient(record: ConsumedRecord<K, V>, error: unknown, sinceMs: number): void {
    const what = `the handler of ${record.topic}-${record.partition}`
    const why = sluiceErrorOf(error, what)
    this.#deps.cluster.waits.failed({ what, why, sinceMs, isOfHandler: true })
  }

  /**
   * Dead-letters or skips a record, or rejects to stop the run. `read` must return a fresh copy of the record each time,
   * because serdes and `onFailure` may modify its bytes.
   */
  async giveUp(
    read: () => ConsumedRecord<K, V>,
    failure: FinalFailure,
    writer: RecordWriter,
  ): Promise<void> {
    try {
      await this.giveUpOnce(read(), failure, writer)
    } catch (cause) {
      if (!(cause instanceof DeadLetterTooLarge)) throw cause
      await this.giveUp(read, { ...failure, omitsStack: true }, writer)
    }
  }

  /** As `giveUp`, but throws `DeadLetterTooLarge`: a transaction cannot continue after a rejected write. */
  async giveUpOnce(
    record: ConsumedRecord<K, V>,
    failure: FinalFailure,
    writer: RecordWriter,
  ): Promise<void> {
    const content = copyOf({ ...record.raw(), headers: record.headers })
    // `onFailure` has already chosen to dead-letter the record.
    if (failure.omitsStack === true) return this.#writeDeadLetter(record, content, failure, writer)
    const decoded = decode(record)
    const shown = 'error' in decoded ? fieldsWithoutContent(record) : decoded
    const chosen: unknown = this.#callOnFailure(record, failure, shown)
    const action = chosen ?? defaultAction(failure, this.policy)
    if (action === 'stop') throw finalError(record, failure)
    if (action === 'dead-letter') await this.#writeDeadLetter(record, content, failure, writer)
    else if (action !== 'skip') throw unknownAction(action)
  }

  /**
   * If `onFailure` throws, the record is dead-lettered where that is the default. It is never skipped, because the
   * callback may have failed to save it. Rethrowing the handler's error is a request to stop.
   */
  #callOnFailure(
    record: ConsumedRecord<K, V>,
    failure: Failure,
    shown: Partial<HandledRecord<K, V>>,
  ): unknown {
    try {
      return ProcessSpan.within(failure.span, () =>
        this.#deps.options.onFailure?.(failure.error, shown),
      )
    } catch (cause) {
      if (cause === failure.error) throw cause
      const message = `onFailure threw for ${positionOf(record)}: ${reasonOf(cause)}. Its handler had failed: ${reasonOf(failure.error)}`
      if (defaultAction(failure, this.policy) !== 'dead-letter')
        throw new SluiceError('HANDLER_FAILED', message, { cause })
      this.#logCallbackError('onFailure', message)
      return 'dead-letter'
    } finally {
      failure.span?.end(failure)
    }
  }

  #logCallbackError(callback: string, message: string): void {
    if (this.#loggedCallbacks.has(callback)) return
    this.#loggedCallbacks.add(callback)
    const { cluster, group } = this.#deps
    const reason = `In group ${group}, ${message}. Further errors of ${callback} are not logged.`
    cluster.ports.telemetry.log('warn', 'failure-callback-threw', { group, reason })
  }

  async #writeDeadLetter(
    record: ConsumedRecord<K, V>,
    content: RawRecord & Pick<HandledRecord<K, V>, 'headers'>,
    { error, attemptCount, omitsStack, jobId }: FinalFailure,
    writer: RecordWriter,
  ): Promise<void> {
    const { options, group } = this.#deps
    if (options.deadLetter === undefined) {
      const message = 'onFailure returned dead-letter, but the deadLetter option is not set'
      throw new SluiceError('INVALID_ARGUMENT', message, { cause: error })
    }
    const to = nameOf(options.deadLetter)
    const stack = omitsStack === true ? undefined : stackOf(error)
    const details = {
      error,
      attempts: attemptCount,
      group,
      ...(jobId !== undefined && { 'job-id': jobId }),
      ...(stack !== undefined && { stack }),
    }
    const headers = [...content.headers, ...deadLetterHeaders(record, details)]
    try {
      await writer.send(to, { ...content, headers })
    } catch (cause) {
      const rejection = sluiceErrorOf(cause, 'writing a dead-letter record')
      const { code, isRetriable, outcome, message } = rejection
      const isTooLarge = code === 'MESSAGE_TOO_LARGE'
      if (isTooLarge && stack !== undefined) throw new DeadLetterTooLarge(message)
      const advice = isTooLarge
        ? ` The record stays unfinished: raise max.message.bytes of ${to}, and run again.`
        : ''
      const text = `${positionOf(record)} cannot be written to dead-letter topic ${to}: ${message}.${advice} Its handler had failed: ${reasonOf(error)}`
      throw new SluiceError(code, text, { isRetriable, outcome, cause })
    }
    this.#logFirstDeadLetter(record, to, error)
  }

  /** Without this warning, a program that dead-letters every record would look healthy. */
  #logFirstDeadLetter(record: ConsumedRecord<K, V>, to: string, error: unknown): void {
    if (this.#hasLoggedDeadLetter) return
    this.#hasLoggedDeadLetter = true
    const { cluster, group } = this.#deps
    const reason = `Group ${group} sent ${positionOf(record)} to dead-letter topic ${to}: ${reasonOf(error)}. Further dead-letter records are not logged.`
    cluster.ports.telemetry.log('warn', 'first-dead-letter', { group, reason })
  }
}

/** For example `jobs-0 at offset 17`. */
export function positionOf<K, V>({ topic, partition, offset }: ConsumedRecord<K, V>): string {
  return `${topic}-${partition} at offset ${offset}`
}

function fieldsWithoutContent<K, V>(record: ConsumedRecord<K, V>): Partial<HandledRecord<K, V>> {
  const { topic, partition, offset, timestampMs, headers } = record
  return { topic, partition, offset, timestampMs, headers }
}

function finalError<K, V>(record: ConsumedRecord<K, V>, failure: Failure): SluiceError {
  const { error, attemptCount } = failure
  if (attemptCount === 0 && error instanceof SluiceError) return error
  const times = attemptCount === 1 ? 'once' : `${attemptCount} times`
  const message = `the handler failed for ${positionOf(record)}, tried ${times}: ${reasonOf(error)}`
  return new SluiceError('HANDLER_FAILED', message, { cause: error })
}

/** Untyped code may return anything, such as a promise. That is no permission to skip the record. */
function unknownAction(action: unknown): SluiceError {
  const message = `onFailure returned ${String(action)}, it must return 'dead-letter', 'skip' or 'stop' synchronously`
  return new SluiceError('INVALID_ARGUMENT', message)
}
