/**
 * Appends the records of one `sendMany` call incrementally, as buffer space allows. An invalid record is skipped and
 * does not affect the others.
 */
import { type TopicQueues } from '../core/accumulator.ts'
import { type RecordInput } from '../core/partition-queue.ts'
import { type Delivery } from './deliveries.ts'
import { type PendingWrites } from '../handler/pending-writes.ts'
import { type SluiceError, sluiceErrorOf } from '../errors.ts'
import { type ProducerRecord } from '../records.ts'
import { type TopicHandle } from '../topic-handle.ts'
import { type Progress } from './waiting-calls.ts'

/** The producer functions that a call needs. They are created once per producer, so that V8 can inline them. */
export interface SendManyHost {
  readonly wallMs: () => number
  readonly encode: <K, V>(
    topic: TopicHandle<K, V>,
    record: ProducerRecord<K, V>,
    wallMs: number,
  ) => RecordInput
  /** Returns false if the buffer is full. */
  readonly append: (
    queues: TopicQueues<Delivery>,
    input: RecordInput,
    partition: number | undefined,
    delivery?: Delivery,
  ) => boolean
  /** Counts bytes toward the limit of the current event loop turn. */
  readonly countBytes: (bytes: number) => void
  readonly isTurnOver: () => boolean
}

/**
 * Returns a host that adds each record to `writes` until it is acknowledged. The records of a handler fail only that
 * handler's attempt, and not the next call of another one.
 */
export function trackingHost(
  host: SendManyHost,
  writes: readonly PendingWrites[],
  { isOfHandler }: { readonly isOfHandler: boolean },
): SendManyHost {
  const end = (failure?: SluiceError): void => {
    for (const each of writes) each.end(failure)
  }
  const onStored = (): void => {
    end()
  }
  const shared = { failsFlush: !isOfHandler, onStored }
  const delivery: Delivery = { shared, resolve: onStored, reject: end }
  const append: SendManyHost['append'] = (queues, input, partition) => {
    if (!host.append(queues, input, partition, delivery)) return false
    for (const each of writes) each.begin()
    return true
  }
  return { ...host, append }
}

/** Nominal size of a rejected record, so that a long series of rejections also ends the turn. */
const rejectedBytes = 1024

/** The records and progress of one `sendMany` call. */
export class SendManyCall<K, V> {
  /** Number of accepted records. */
  count = 0
  rejectedCount = 0
  /** The error of the first rejected record. */
  rejection: SluiceError | undefined
  readonly #host: SendManyHost
  readonly #topic: TopicHandle<K, V>
  readonly #records: Iterator<ProducerRecord<K, V>>
  /** An encoded record that did not fit in the buffer. */
  #held: { readonly input: RecordInput; readonly partition: number | undefined } | undefined

  constructor(
    host: SendManyHost,
    topic: TopicHandle<K, V>,
    records: Iterator<ProducerRecord<K, V>>,
  ) {
    this.#host = host
    this.#topic = topic
    this.#records = records
  }

  /** Appends as many records as the buffer and the current event loop turn allow. */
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
        host.countBytes(input.bytesMax)
        if (!host.append(queues, input, partition)) {
          this.#held = { input, partition }
          return 'no-memory'
        }
        this.count += 1
      } catch (cause) {
        this.rejection ??= sluiceErrorOf(cause, 'sending')
        this.rejectedCount += 1
        host.countBytes(rejectedBytes)
      }
    }
    return 'turn-over'
  }
}
