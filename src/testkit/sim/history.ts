/**
 * The events of a history: what clients did and observed, in order. Every value is unique and is sent once, so each
 * observation identifies its send. As in Jepsen, the outcome of a send is `ok`, `fail` or `info` (unknown).
 */

/** A partition name such as `flights-3`. It is unambiguous, because the topics of a history are never recreated. */
export type PartitionName = string

/** A record as a client read it. */
export interface SeenRecord {
  readonly offset: number
  readonly value: string
}

/** The key of a send to a compacted topic. */
export interface KeyedSend {
  readonly key: string
  /** The record has no value. */
  readonly isTombstone: boolean
}

export type HistoryEvent =
  /** A producer starts a send. `order` numbers its sends to that partition, from 0. */
  | {
      readonly type: 'send-invoked'
      readonly producer: string
      readonly partition: PartitionName
      readonly value: string
      readonly order: number
      /** Whether the producer guarantees that retries create no duplicates. */
      readonly isIdempotent: boolean
      /** Set for compacted topics, in which case every send to the partition has a key. */
      readonly keyed?: KeyedSend
    }
  /** The send was acknowledged. */
  | { readonly type: 'send-ok'; readonly value: string; readonly offset: number }
  /** The send definitely failed: the record is not in the log and never will be. */
  | { readonly type: 'send-fail'; readonly value: string }
  /** The outcome is unknown: the record may be in the log, now or later. */
  | { readonly type: 'send-info'; readonly value: string }
  /** From now on, retention or a client's request may delete the records below `before`. */
  | { readonly type: 'deletion-due'; readonly partition: PartitionName; readonly before: number }
  /** A consumer starts at an offset. */
  | {
      readonly type: 'assigned'
      readonly consumer: string
      readonly partition: PartitionName
      readonly offset: number
    }
  /** A consumer received records. `highWatermark` is the highest that any leader has reached so far. */
  | {
      readonly type: 'polled'
      readonly consumer: string
      readonly partition: PartitionName
      readonly records: readonly SeenRecord[]
      readonly highWatermark?: number
    }
  /** All records of a partition, read at the end of the run. */
  | {
      readonly type: 'final-read'
      readonly partition: PartitionName
      readonly logStartOffset: number
      readonly records: readonly SeenRecord[]
    }

/** A violated invariant. `rule` is its label, such as `L1`, and `message` is the evidence. */
export interface Violation {
  readonly rule: string
  readonly message: string
}
