/**
 * Creates the writer that gives an application's records their processing guarantee. The at-least-once writer is here,
 * and the exactly-once writer in `transactional-writer.ts`.
 */
import { producerDefaults } from '../../../../config/client-defaults.ts'
import { type WriteGuard } from '../../../../client/producer/produce-sender.ts'
import { Producer } from '../../../../client/producer/producer.ts'
import { type StreamsClient, type StreamsOptions } from '../streams-options.ts'
import { TransactionalWriter } from './transactional-writer.ts'
import { type ProducerRecord } from '../../../../client/records.ts'
import { type BytesTopic } from '../../../../client/topic-handle.ts'
import { type OutputWriter } from './record-collector.ts'

/** Records linger for up to 50 ms while a request is in flight. With 5 ms, the brokers do a third more work. */
const lingerMs = 50
/**
 * The coordinator aborts the transaction of an unresponsive process after this long. Until then, the new owner of its
 * tasks waits.
 */
const transactionTimeoutMsMin = 10_000

export function createWriter(
  {
    client,
    options,
  }: { readonly client: StreamsClient; readonly options: Required<StreamsOptions> },
  transactionalId: string,
  guard: WriteGuard,
): AtLeastOnceWriter | TransactionalWriter {
  if (options.guarantee !== 'exactly-once')
    return new AtLeastOnceWriter(
      () => new Producer(client.connection(), { ...producerDefaults, lingerMs }, { guard }),
    )
  const transactionTimeoutMs = Math.max(transactionTimeoutMsMin, 3 * options.commitIntervalMs)
  return new TransactionalWriter(() =>
    client.producer({ lingerMs, transactionalId, transactionTimeoutMs }),
  )
}

/**
 * Writes a thread's records without transactions, for at-least-once processing.
 *
 * When the group fences this member, its unacknowledged records are dropped. If sent later, they could overwrite newer
 * changelog records from the tasks' new owners. Records that the tasks write before they are closed here are dropped
 * for the same reason.
 */
export class AtLeastOnceWriter implements OutputWriter {
  readonly #newProducer: () => Producer
  #producer: Producer
  /** True from `drop` to `resume`. */
  #isDropping = false
  #isClosing = false
  /** Aborts the calls that are waiting on `#producer` when its records are dropped. */
  #dropping = new AbortController()

  constructor(newProducer: () => Producer) {
    this.#newProducer = newProducer
    this.#producer = newProducer()
  }

  /** See `Producer.sendMany`. */
  async sendMany(
    topic: BytesTopic,
    records: readonly ProducerRecord<Uint8Array, Uint8Array | undefined>[],
  ): Promise<void> {
    await this.#unlessDropped(async (producer, signal) =>
      producer.sendMany(topic, records, { signal }),
    )
  }

  /** Resolves when all records are acknowledged or dropped. */
  async flush(): Promise<void> {
    await this.#unlessDropped(async (producer, signal) => producer.flush({ signal }))
  }

  /** Drops all unacknowledged records, and discards new ones until `resume`. */
  async drop(): Promise<void> {
    this.#isDropping = true
    const dropped = this.#producer
    if (!this.#isClosing) this.#producer = this.#newProducer()
    this.#dropping.abort()
    this.#dropping = new AbortController()
    await dropped.close({ timeoutMs: 0 }).catch(() => undefined) // `close` rejects because of the dropped records
  }

  /** Resumes sending. Call it once the tasks whose records were dropped have been closed. */
  resume(): void {
    this.#isDropping = false
  }

  /** Sends the remaining records, unless `drop` is called in the meantime. */
  async close(): Promise<void> {
    this.#isClosing = true
    await this.#producer.close({ signal: this.#dropping.signal })
  }

  async #unlessDropped(
    work: (producer: Producer, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    if (this.#isDropping) return
    const { signal } = this.#dropping
    try {
      await work(this.#producer, signal)
    } catch (cause) {
      if (!signal.aborted) throw cause
    }
  }
}
