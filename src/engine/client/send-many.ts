/** Hands over the records of one call of `sendMany`, bit by bit, as there is memory. A record that makes no sense costs only itself. */
import { type TopicQueues } from '../../core/client/accumulator.ts'
import { type RecordInput } from '../../core/client/partition-queue.ts'
import { type Delivery } from './deliveries.ts'
import { type SluiceError, sluiceErrorOf } from './errors.ts'
import { type ProducerRecord } from './records.ts'
import { type TopicHandle } from './topic-handle.ts'
import { type Progress } from './waiting-calls.ts'

/** The functions of the producer that a call needs. They are made once a producer: V8 inlines a function that is always the same. */
export interface PutHost {
  readonly wallMs: () => number
  readonly encode: <K, V>(
    topic: TopicHandle<K, V>,
    record: ProducerRecord<K, V>,
    wallMs: number,
  ) => RecordInput
  /** False when there is no memory. */
  readonly append: (
    queues: TopicQueues<Delivery>,
    input: RecordInput,
    partition: number | undefined,
  ) => boolean
  /** Counts bytes against the present turn of the event loop. */
  readonly spend: (bytes: number) => void
  readonly isTurnOver: () => boolean
}

/** Stands for the bytes of a record that was refused, so that many of them end the turn too. */
const refusedBytes = 1024

/** The records of one `sendMany`, and how far they have come. */
export class RecordsOfCall<K, V> {
  /** Records that were taken. */
  count = 0
  refusedCount = 0
  /** Why the first of the refused ones was refused. */
  refusal: SluiceError | undefined
  readonly #host: PutHost
  readonly #topic: TopicHandle<K, V>
  readonly #records: Iterator<ProducerRecord<K, V>>
  /** The record for which there was no memory. */
  #held: { readonly input: RecordInput; readonly partition: number | undefined } | undefined

  constructor(host: PutHost, topic: TopicHandle<K, V>, records: Iterator<ProducerRecord<K, V>>) {
    this.#host = host
    this.#topic = topic
    this.#records = records
  }

  /** Hands over as many as memory and the present turn of the event loop allow. */
  proceed(queues: TopicQueues<Delivery>): Progress {
    const host = this.#host
    if (this.#held !== undefined) {
      if (!host.append(queues, this.#held.input, this.#held.partition)) return 'no-memory'
      this.count += 1
      this.#held = undefined
    }
    const wallMs = host.wallMs()
    while (!host.isTurnOver()) {
      const next = this.#records.next()
      if (next.done === true) return 'done'
      try {
        const input = host.encode(this.#topic, next.value, wallMs)
        const { partition } = next.value
        host.spend(input.bytesMax)
        if (!host.append(queues, input, partition)) {
          this.#held = { input, partition }
          return 'no-memory'
        }
        this.count += 1
      } catch (cause) {
        this.refusal ??= sluiceErrorOf(cause, 'sending')
        this.refusedCount += 1
        host.spend(refusedBytes)
      }
    }
    return 'turn-over'
  }
}
