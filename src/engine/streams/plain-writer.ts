/**
 * At least once: writes the records of a process without transactions. When the group goes on without the
 * process, records that wait for their leaders are dropped: sent later, they would replace newer rows in the
 * changelogs of tasks that run elsewhere by then. So would records that the tasks write before they have ended
 * here, which are dropped as well.
 */
import { type Producer } from '../client/producer.ts'
import { type ProducerRecord } from '../client/records.ts'
import { type BytesTopic } from '../client/topic-handle.ts'
import { type OutputWriter } from './outputs.ts'

export class PlainWriter implements OutputWriter {
  readonly #newProducer: () => Producer
  #producer: Producer
  /** True from `drop` to `resume`. */
  #isDropping = false
  #isClosing = false
  /** Ends the calls that wait for `#producer` when its records are dropped. */
  #dropping = new AbortController()

  constructor(newProducer: () => Producer) {
    this.#newProducer = newProducer
    this.#producer = newProducer()
  }

  /** As `Producer.sendMany`. */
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

  /** Sends nothing more of what is not acknowledged, and nothing at all until `resume`. */
  async drop(): Promise<void> {
    this.#isDropping = true
    const dropped = this.#producer
    if (!this.#isClosing) this.#producer = this.#newProducer()
    this.#dropping.abort()
    this.#dropping = new AbortController()
    await dropped.close({ timeoutMs: 0 }).catch(() => undefined) // it tells of the dropped records
  }

  /** The tasks whose records were dropped have ended: what comes now is sent. */
  resume(): void {
    this.#isDropping = false
  }

  /** Sends what is left, unless `drop` comes meanwhile. */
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
