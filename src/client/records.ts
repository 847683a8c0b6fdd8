/** The public types for producing: records, send results, call options and producer options. */
import { type Acks } from '../protocol/core/api/produce.ts'
import { type CompressionName } from '../protocol/core/record/compression.ts'
import { type RecordHeader } from '../protocol/core/record/batch-writer.ts'
import { type Offset, type PartitionIndex } from '../base/id.ts'

/**
 * Record headers: an object, or an ordered list or iterable of pairs (such as `Map` or `Headers`), where names may
 * repeat.
 */
export type HeadersInput =
  | Readonly<Record<string, string | Uint8Array | undefined>>
  | Iterable<readonly [string, string | Uint8Array | undefined]>
  | readonly RecordHeader[]

/** `T`, excluded from inference, so that TypeScript infers it from the topic rather than from the record. */
export type NotInferred<T> = [T][T extends unknown ? 0 : never]

/** A record to send. */
export interface ProducerRecord<K, V> {
  /** Records with the same key go to the same partition (Kafka's murmur2). Keyless records use sticky partitioning. */
  readonly key?: K | undefined
  /** The value. A null value (a tombstone) is sent as `undefined`; with a serde, that requires `serde.nullable`. */
  readonly value: V
  /** Record headers. String values are encoded as UTF-8. Default: none. */
  readonly headers?: HeadersInput | undefined
  /** Timestamp in ms since the Unix epoch. Default: the current time. */
  readonly timestampMs?: number | undefined
  /** Explicit partition. Overrides partitioning by key. */
  readonly partition?: number | undefined
  /**
   * Time to live in a queue, in ms from the record's timestamp. A worker starts no attempt after that, and dead-letters
   * or skips the job. It is sent as the header `sluice-ttl-ms`, which consumers ignore. Default: the worker's `ttlMs`.
   */
  readonly ttlMs?: number | undefined
  /**
   * Schedules delivery at this time, in ms since the Unix epoch on the brokers' clocks. A past time delivers
   * immediately. Without `timestampMs`, the record's timestamp is its delivery time.
   *
   * Scheduling requires `acks: 'all'`. In a transaction, a delay counts from the send. `sendMany` returns no `scheduleId`. A
   * `scheduleId` finds its job for a day after delivery, or for the topic's `sluice.scheduled.receipt.ms`.
   */
  readonly deliverAtMs?: number | undefined
  /** Schedules delivery this many ms after the cluster accepts the record, regardless of clock changes. */
  readonly delayMs?: number | undefined
  /**
   * An ID of 1 to 255 bytes. A topic has at most one pending record with each ID, and `admin.scheduled.cancel` accepts
   * it. Requires `deduplicationWindowMs`, `deliverAtMs` or `delayMs`.
   */
  readonly deduplicationId?: string | undefined
  /**
   * Discards the records with this `deduplicationId` that are sent within this many ms after this one, even once it is
   * delivered. The result of `send` then has `isDuplicate`. From 1 to 366 days. Default: none.
   *
   * It is at most `scheduled.delay.max.ms`. `sendMany` and transactions discard duplicates without reporting them, and in a
   * transaction the ID takes effect shortly after the commit. After an unknown outcome, send the record again: `isDuplicate`
   * then says whether the first attempt was stored. `send` rejects with `UNKNOWN_OUTCOME` if it is interrupted for more than
   * five minutes, and with `INVALID_RECORD` if the record turns out to be undeliverable.
   */
  readonly deduplicationWindowMs?: number | undefined
  /**
   * What happens if a record with this `deduplicationId` is pending: `keep` discards the new record (deduplication), and
   * `replace` discards the pending one (debouncing). Default `keep`.
   *
   * A replacing record cannot have a window, and ends that of an earlier record. Replacing another sender's record needs
   * delete permission on the topic, without which the new record is dead-lettered.
   */
  readonly ifPending?: 'keep' | 'replace' | undefined
  /**
   * With `ifPending: 'replace'`: the record is due at most this many ms after the first of the records that replaced each
   * other. Default: no limit.
   */
  readonly debounceMsMax?: number | undefined
}

/** A scheduled record: one with `deliverAtMs` or `delayMs`. */
export type DelayedRecord<K, V> = ProducerRecord<K, V> &
  ({ readonly deliverAtMs: number } | { readonly delayMs: number })

/** The result of a send. */
export interface SendResult {
  /**
   * The job ID, which a queue handler receives as `record.id`. For a record that is still scheduled it is the
   * `scheduleId`, and with `acks: 0` it is empty. It is not enumerable, so `{ ...result }` and `JSON.stringify` omit it.
   */
  readonly id: string
  /** The partition to which the record was written or, if it is scheduled, will be delivered. */
  readonly partition: PartitionIndex
  /** Offset of the record, or -1 with `acks: 0` and for a scheduled record. */
  readonly offset: Offset | -1
  /** The broker's time in ms since the Unix epoch, where the topic has `message.timestamp.type=LogAppendTime`. */
  readonly logAppendTimeMs?: number
  /** ID of a scheduled record, for `admin.scheduled.cancel`. */
  readonly scheduleId?: string
  /**
   * Whether the record was discarded as a duplicate. The other fields then describe the original. Only with
   * `deduplicationWindowMs`, and not in a transaction.
   */
  readonly isDuplicate?: boolean
}

/** The result of sending a scheduled record. */
export interface ScheduledResult extends SendResult {
  /** ID of the scheduled record, for `admin.scheduled.cancel` and `admin.scheduled.deliverNow`. */
  readonly scheduleId: string
}

/** Cancellation and timeout options of a call. */
export interface CallOptions {
  /** Aborting rejects the call with `CANCELLED`. Work already submitted may still take effect. */
  readonly signal?: AbortSignal
  /** Timeout of the call, in ms. Default: the corresponding timeout of the client or producer. */
  readonly timeoutMs?: number
}

/** Producer options. Every field has a default. */
export interface ProducerOptions {
  /** Required acknowledgements: 0 for none, 1 for the leader, `all` for every in-sync replica. Default `all`. */
  readonly acks?: Acks
  /**
   * Enables idempotence (KIP-98): retries neither duplicate nor reorder records, and five requests per partition can be
   * in flight instead of one. Requires `acks: 'all'`, and defaults to `true` with it.
   */
  readonly idempotent?: boolean
  /** Compression codec. Default `none`. */
  readonly compression?: CompressionName
  /** Maximum batch size, from 512 bytes to 1 MiB. A larger record is sent in its own batch. Default 131 072. */
  readonly batchBytesMax?: number
  /** Maximum wait for a batch to fill while others are in flight, in ms. An idle producer never waits. Default 5. */
  readonly lingerMs?: number
  /** Buffer size for unacknowledged records, in bytes. Sends wait while it is full. Default 33 554 432. */
  readonly bufferBytesMax?: number
  /**
   * Maximum number of calls waiting for buffer space. Their records may total four times `bufferBytesMax`. Beyond
   * either limit, sends fail with `BUFFER_FULL`. During a topic lookup, only the byte limit applies. Default 65 536.
   */
  readonly waitingCountMax?: number
  /** Total time allowed to deliver a record, including retries, in ms. Default 120 000. */
  readonly deliveryTimeoutMs?: number
  /** Timeout of one request, in ms. Default 30 000. */
  readonly requestTimeoutMs?: number
  /**
   * Makes the producer transactional: it can write only within `transaction`. Its first transaction permanently fences
   * every earlier producer with this ID, so reuse the ID after a restart. Default: none.
   */
  readonly transactionalId?: string
  /** Time after which the cluster aborts an open transaction, in ms. Default 60 000. */
  readonly transactionTimeoutMs?: number
}

/** Producer options with defaults applied. */
export type FullProducerOptions = Required<Omit<ProducerOptions, 'transactionalId'>> &
  Pick<ProducerOptions, 'transactionalId'>
