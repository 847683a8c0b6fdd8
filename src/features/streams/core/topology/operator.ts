/**
 * The interface between a task and its operators (processor nodes in Kafka Streams). A task calls each operator once
 * with a context, and the operator returns its record handler. Operators reach their children and the time only through
 * that context: they never wait, read a clock or use randomness.
 */
import { type FieldOrderCheck } from '../../../../base/json-key.ts'
import { type MissCause } from './discards.ts'
import { type OutputRecord, type StreamRecord } from './record.ts'
import { type History } from './stores/history.ts'
import { type Store, type StoreSpec } from './stores/store.ts'
import { type PastRows } from './stores/undo-log.ts'

export type RecordHandler<K, V> = (record: StreamRecord<K, V>) => void

/** The two clocks of a task. */
export interface TaskTime {
  /** The wall-clock time, as last updated by the runtime. */
  readonly nowMs: number
  /** Stream time: the highest timestamp that the task has read, or -1 before the first record. */
  readonly streamTimeMs: number
}

/** The schedule of a processor's periodic callback. */
export interface Punctuation {
  /** The interval in ms, an integer of at least 1. */
  readonly everyMs: number
  /**
   * `stream` follows record timestamps, starting with the first record. `wall-clock` follows the
   * system clock.
   */
  readonly time: 'stream' | 'wall-clock'
  /** Time of the first call. Default: 0 for stream time, one interval from now for wall-clock time. */
  readonly startMs?: number
}

/** An operator's event time. */
export interface Watermark {
  /** The time that all of the operator's inputs have reached, by which its state expires. */
  readonly nowMs: () => number
  /** The time that the current record's source partition had reached, which decides whether the record is late. */
  readonly ofRecordMs: () => number
  readonly setTimer: (timer: Timer) => void
  /** Wraps a handler that a timer calls for each result, so that a failure affects only that result. */
  readonly guard: <K, V>(handler: RecordHandler<K, V>) => RecordHandler<K, V>
}

/** Emits the results that an operator holds until its watermark reaches them. */
export interface Timer {
  /** Returns a lower bound on the time of the next result, or Infinity. */
  readonly dueMs: () => number
  /** Emits the results that are due at or before this time. */
  readonly fire: (timeMs: number) => void
}

/** Reports the records for which a join found no match. */
export interface JoinMisses {
  readonly count: () => void
  /** Takes back the count of a record that has found a match since. */
  readonly retract: () => void
  readonly explain: (cause: MissCause) => void
}

/**
 * The services that a task provides to an operator. `K` and `V` are the operator's output types.
 *
 * An operator owns the records that it receives, and a user function owns its arguments. Code that still needs an
 * object must pass on a copy.
 */
export interface OperatorContext<K, V> {
  /** Forwards a record to all children, in the order in which they were attached. */
  readonly forward: RecordHandler<K, V>
  /** Forwards a record to the named child only. */
  readonly forwardTo: (child: string, record: StreamRecord<K, V>) => void
  /** Writes a record to a topic. */
  readonly emit: (record: OutputRecord) => void
  readonly open: <S extends Store>(spec: StoreSpec<S>) => S
  /** Opens a history that keeps at least `graceMs` of event time. Undefined if `TimePlan.histories` lacks it, and with stream time. */
  readonly historyOf: <A>(spec: StoreSpec<History<A>>, graceMs: number) => History<A> | undefined
  /** Returns the writes to a table's store that this operator must not see yet. Undefined if it sees all. */
  readonly pastOf: (spec: StoreSpec) => PastRows | undefined
  readonly time: TaskTime
  /**
   * If undefined, the operator uses stream time: the highest timestamp that it has received. A processor has one only if
   * it must not forward records from before it (`TimePlan.hasUndeclaredDelay`).
   */
  readonly watermark: Watermark | undefined
  /** See `TimePlan.looksUpByTime`. False with stream time. */
  readonly looksUpByTime: boolean
  /** How long the operators before the table that this one looks up may hold its rows back, in event time. */
  readonly tableDelayMs: number
  /** True if the timestamp is implausibly far in the future. One such record would permanently close all windows. */
  readonly isTooFarAhead: (timestampMs: number) => boolean
  /** True if the timestamp is ahead of the wall clock. Always false with stream time, which any record advances. */
  readonly isFuture: (timestampMs: number) => boolean
  /** True if the timestamp is ahead of the current record's stamp, as when it was in the future at its source. */
  readonly isAheadOfStamp: (timestampMs: number) => boolean
  /** Advances the task's stream time. Only source nodes call this. See `Task.eventTimeOf` for `isEventTime`. */
  readonly advance: (timestampMs: number, isEventTime: boolean) => void
  readonly schedule: (punctuation: Punctuation, call: (nowMs: number) => void) => { cancel(): void }
  /**
   * Counts a dropped record and reports the reason. Omit the reason if the drop does not affect the result. Pass the
   * record if it is not the one that the operator has just received, and `missed` if the operator can replay it.
   */
  readonly drop: (
    reason?: DropReason,
    record?: StreamRecord<unknown, unknown>,
    missed?: Missed,
  ) => void
  /** Returns undefined unless the operator's current record is one that it had dropped. */
  readonly replay: () => Replay | undefined
  /** Returns the watermark that a record gets if this operator writes it to a repartition topic. */
  readonly stampMs: () => number
  /** Undefined if the runtime does not report them. */
  readonly misses: JoinMisses | undefined
  /** The same for another node, such as the other side of a join. */
  readonly missesOf: ((operator: string) => JoinMisses) | undefined
  /** Shared by the sources of a task that keeps state. */
  readonly keyOrder: FieldOrderCheck | undefined
  /** The partition that the task processes. */
  readonly partition: number
  /** False if no operator consumes the records that this one forwards. */
  readonly hasChildren: boolean
  /** True if a row must stay unchanged until it is replaced: the task continues after a failed update, or keeps an undo. */
  readonly isForgiving: boolean
  /** True if record caching is on: tables buffer their changes and emit the last one per key at the commit. */
  readonly isCaching: boolean
  /** True if the operator may apply a record as late as the next commit, because only output depends on its rows. */
  readonly mayDefer: boolean
  /** Registers a callback that runs on each commit, before the stores are flushed. Parents run before children. */
  readonly onCommit: (call: () => void) => void
}

export type DropReason =
  | 'they have no key'
  | 'they have no value'
  | 'they have no foreign key'
  | 'they arrived too late'
  | typeof outOfOrderReason
  | 'their window is no longer stored'
  | 'they would change a final result that is in use'
  | 'their table no longer has the row of their time'
  | 'their table has only a newer row'
  | 'their timestamp is too far in the future'
  | typeof lateRowReason

export const outOfOrderReason =
  'they are too far out of order for their aggregate. If the order cannot change its result, as in a sum without ttlMs, pass ordered: false. Otherwise raise graceMs'

/** Such a row is reported like a dropped record, but its table applies it. */
export const lateRowReason =
  'they are table rows that arrived after a newer record was joined, and apply only to later records'

/** What an operator needs to replay a record, besides the record. It is stored as JSON. */
export interface Missed {
  /** The starts of the windows that lack the record. */
  readonly windowsMs?: readonly number[]
  /** The sliding windows that start before this time lack the record, including those that are created later. */
  readonly beforeMs?: number
  /** The retention of the windows when they missed it. A longer one does not bring them back. */
  readonly retentionMs?: number
}

export interface Replay extends Missed {
  /** True if this operator or a later one emits only final results. */
  readonly isFinal: boolean
}

/** A record as the operator that drops it has received it. */
export interface DroppedRecord {
  readonly record: StreamRecord<unknown, unknown> | undefined
  /** False for the result of a timer, and for a record that has waited in a store. */
  readonly isFromInput: boolean
  /** Undefined if the operator cannot replay the record. */
  readonly missed?: Missed | undefined
}

export type Operator<K1, V1, K2, V2> = (context: OperatorContext<K2, V2>) => RecordHandler<K1, V1>
