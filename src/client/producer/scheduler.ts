/**
 * The part of a producer that sends records with `deliverAtMs`, `delayMs` or a `deduplicationId`. A feature supplies it,
 * and the producer creates it at the first such record.
 */
import { type Due } from '../../protocol/core/record/schedule-header.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { type TopicQueues } from '../core/accumulator.ts'
import { type RecordInput } from '../core/partition-queue.ts'
import { type SluiceError } from '../errors.ts'
import { type FullProducerOptions, type ProducerRecord } from '../records.ts'
import { type Delivery } from './deliveries.ts'
import { type ProducerTopic } from './waiting-calls.ts'

export interface Scheduler {
  /** Validates the fields that schedule a record. Throws `INVALID_ARGUMENT`. */
  readonly dueOf: (record: ProducerRecord<unknown, unknown>) => Due
  readonly sequencer: Sequencer
  /** The sends that the cluster has stored, but whose result is not known yet. */
  readonly outcomes: {
    readonly count: number
    /** Returns a function that reports whether the sends that are unfinished now have finished. */
    readonly snapshot: () => () => boolean
  }
}

/** Appends records to the producer's buffer. It may hold one until the earlier records of its key are in the topic. */
export interface Sequencer {
  /** While false, only scheduled records need to go through `accept`. */
  readonly isActive: boolean
  readonly heldCount: number
  /** Returns false if the record must be offered again. Throws `SluiceError`. */
  readonly accept: (record: RoutedRecord) => boolean
  /** Appends the held records whose turn has come. Returns whether there were any. */
  readonly advance: () => boolean
  /** Returns a function that reports whether the records that are held now have been appended, or have failed. */
  readonly snapshot: () => () => boolean
  /** Returns and clears the first failure of a record that has no promise. */
  readonly takeUnawaitedFailure: () => SluiceError | undefined
  /** Fails all held records. */
  readonly end: (error: SluiceError) => void
}

/** What a producer gives its scheduler. */
export interface SchedulerDeps {
  readonly options: FullProducerOptions
  readonly lifecycle: Lifecycle
  /** Returns a topic's state, and starts its lookup if necessary. */
  readonly topicOf: (name: string) => ProducerTopic
  /** Returns false if the buffer is full. */
  readonly buffer: (record: RoutedRecord) => boolean
  /** Requests a call of `advance`. */
  readonly wake: () => void
  /** A flush waits on this. */
  readonly progressed: Notifier
}

/** A record and the queue to which it is appended. */
export interface RoutedRecord {
  readonly topic: TopicQueues<Delivery>
  readonly partition: number | undefined
  readonly input: RecordInput
  readonly delivery: Delivery | undefined
}
