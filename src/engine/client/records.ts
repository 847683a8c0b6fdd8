/** The records that users hand in, and what they get back for them. */
import { type Acks } from '../../core/api/produce.ts'
import { type CompressionName } from '../../core/record/compression.ts'
import { type RecordHeader } from '../../core/record/batch-writer.ts'
import { type Offset, type PartitionIndex } from '../../base/id.ts'

/** Headers by name, or in order (names may repeat then): a list, or pairs such as those of a `Map` or of `Headers`. */
export type HeadersInput =
  | Readonly<Record<string, string | Uint8Array | undefined>>
  | Iterable<readonly [string, string | Uint8Array | undefined]>
  | readonly RecordHeader[]

/** `T`, which TypeScript infers from the topic and not from values of this type. */
export type NotInferred<T> = [T][T extends unknown ? 0 : never]

/** A record to send. */
export interface ProducerRecord<K, V> {
  /** Records of one key go to one partition (Kafka's murmur2); without a key they are spread in runs. */
  readonly key?: K | undefined
  readonly value: V
  readonly headers?: HeadersInput
  /** Milliseconds since the Unix epoch; default: now. */
  readonly timestampMs?: number
  /** Overrides the choice by key. */
  readonly partition?: number
  /**
   * The record appears in its topic at this time, in ms since the Unix epoch, by the brokers' clocks; at once if that
   * is over. The cluster keeps it until then. Without `timestampMs` it gets the time of its delivery.
   */
  readonly deliverAtMs?: number | undefined
  /** As `deliverAtMs`: so many ms after the cluster took the record, whatever clocks do meanwhile. */
  readonly delayMs?: number | undefined
}

/** A record to send for later. */
export type LaterRecord<K, V> = ProducerRecord<K, V> &
  ({ readonly deliverAtMs: number } | { readonly delayMs: number })

/** Where a record was written. With acks=0, and for a record for later, the offset is not known and -1. */
export interface SendResult {
  readonly partition: PartitionIndex
  readonly offset: Offset | -1
  /** The broker's time in ms since the Unix epoch, where the topic has `message.timestamp.type=LogAppendTime`. */
  readonly logAppendTimeMs?: number
  /** Names a record for later, for `admin.scheduled.cancel`. */
  readonly scheduleId?: string
}

/** A record for later is kept by the cluster. */
export interface ScheduledResult extends SendResult {
  readonly scheduleId: string
}

/** How a call may end early. */
export interface CallOptions {
  /** Aborting ends the call with `CANCELLED`; what was handed over already may still happen. */
  readonly signal?: AbortSignal
  /** Default: the option of the same name of the client or producer. */
  readonly timeoutMs?: number
}

/** How a producer works. Every field has a default. */
export interface ProducerOptions {
  /** When a record counts as written: 0 never waits, 1 the leader, `all` every in-sync replica. Default `all`. */
  readonly acks?: Acks
  /**
   * Whether brokers recognise what is sent again, so that a retry neither duplicates nor reorders records, with five
   * requests in flight for a partition instead of one. Needs `acks: 'all'`; default `true` then (KIP-98).
   */
  readonly idempotent?: boolean
  /** Codec of batches. Default `none`. */
  readonly compression?: CompressionName
  /** Most bytes of one batch; a larger record gets a batch of its own. Default 131 072. */
  readonly batchBytesMax?: number
  /** How long a batch may wait for more while others are in flight, in ms; an idle producer never waits. Default 5. */
  readonly lingerMs?: number
  /** Memory for records that are not yet acknowledged; over it, sends wait. Default 33 554 432. */
  readonly bufferBytesMax?: number
  /**
   * Calls that may wait for memory at once, with four times `bufferBytesMax` in their records; over it, sends
   * fail with `BUFFER_FULL`. While a topic is looked up only the bytes count. Default 65 536.
   */
  readonly waitingCountMax?: number
  /** How long a record may take in all, retries included, in ms. Default 120 000. */
  readonly deliveryTimeoutMs?: number
  /** How long one request may take, in ms. Default 30 000. */
  readonly requestTimeoutMs?: number
  /**
   * The producer writes in transactions alone (`transaction`). A producer's first transaction permanently fences every
   * earlier producer with this ID, so a restarted program uses the ID that it had.
   */
  readonly transactionalId?: string
  /** How long one transaction may take, in ms; then the cluster aborts it. Default 60 000. */
  readonly transactionTimeoutMs?: number
}

/** Every option has its value. */
export type FullProducerOptions = Required<Omit<ProducerOptions, 'transactionalId'>> &
  Pick<ProducerOptions, 'transactionalId'>
