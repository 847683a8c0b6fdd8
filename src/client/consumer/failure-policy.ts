/** The failure policy of `consumer.run`, for programs that read in their own loop and store their own offsets. */
import { type ClusterView } from '../cluster/cluster-view.ts'
import { RecordProcessor } from '../group/record-processor.ts'
import { type RecordHandler, type RunOptions } from '../group/run-options.ts'
import { FailureHandler } from '../handler/failure-handler.ts'
import { awaitingWrites, instrumentHandler } from '../handler/instrument-handler.ts'
import { checkFailureOptions, failureNames, rejectOption, retryNames } from '../handler/options.ts'
import { consumerPolicy } from '../handler/retry-policy.ts'
import { checkFields, rejectUnknown } from '../option-checks.ts'
import { type Producer } from '../producer/producer.ts'
import { nameOf } from '../topic-handle.ts'
import { SluiceError } from '../errors.ts'
import { ConsumedRecord } from './consumed-record.ts'

/** Options of `client.failurePolicy`. */
export interface FailurePolicyOptions<K = Uint8Array, V = Uint8Array | undefined> extends Omit<
  RunOptions<K, V>,
  'concurrency' | 'signal'
> {
  /** Takes the place of the group's name in logs and dead-letter headers. */
  readonly name: string
  /** Ends the retries, and aborts the handler's `signal`. Default: none. */
  readonly signal?: AbortSignal
}

/** Retries, dead-letters or skips single records as `consumer.run` does. It commits no offsets. */
export class FailurePolicy<K, V> {
  readonly #cluster: ClusterView
  readonly #failures: FailureHandler<K, V>
  readonly #signal: AbortSignal
  readonly #deadLetter: string | undefined

  constructor(cluster: ClusterView, options: FailurePolicyOptions<K, V>) {
    checkFields('failurePolicy', options, ['name', 'signal', ...failureNames])
    checkFailureOptions(options)
    rejectUnknown('retry', options.retry ?? {}, retryNames)
    const { name, deadLetter, signal = new AbortController().signal } = options
    if (typeof (name as unknown) !== 'string' || name === '')
      rejectOption("failurePolicy requires a name, such as { name: 'billing' }")
    this.#cluster = cluster
    this.#signal = signal
    this.#deadLetter = deadLetter === undefined ? undefined : nameOf(deadLetter)
    this.#failures = new FailureHandler({
      cluster,
      group: name,
      options,
      policy: consumerPolicy(options),
      isStopping: () => signal.aborted,
    })
  }

  /**
   * Resolves once the record is handled, skipped, or dead-lettered with `producer`, so that its offset may be stored.
   * An attempt ends when the handler's writes are acknowledged, and fails if one of them does.
   * Rejects with `HANDLER_FAILED` if the policy is to stop, and with `CANCELLED` if `signal` aborts first.
   */
  async run(
    record: ConsumedRecord<K, V>,
    handler: RecordHandler<K, V>,
    producer: Producer,
  ): Promise<void> {
    if (record.topic === this.#deadLetter)
      rejectOption(
        `the dead-letter topic is ${record.topic}, which the record is from. Use another topic`,
      )
    const signal = this.#signal
    const processor = new RecordProcessor({
      ports: this.#cluster.ports,
      handler: awaitingWrites(instrumentHandler(this.#cluster.ports, this, handler)),
      failures: this.#failures,
      producer: () => producer,
    })
    const isDone = await processor.process(ConsumedRecord.copyOf(record), {
      signals: { ending: signal, stopping: signal },
      restore: () => ConsumedRecord.copyOf(record),
      schedule: async (start) => (signal.aborted ? 'ended' : start()),
      returned: () => undefined,
      finished: () => undefined,
      failed: () => undefined,
    })
    if (!isDone)
      throw new SluiceError('CANCELLED', 'the signal aborted before the record was handled')
  }
}
