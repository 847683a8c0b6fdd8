/**
 * The type of operators. A task calls an operator once with its context, and gets the function that processes
 * records. An operator knows its children only by `forward`, and time only by the context: it never waits,
 * reads a clock or draws a random number.
 */
import { type OutputRecord, type StreamRecord } from './record.ts'
import { type Store, type StoreSpec } from './stores/store.ts'

export type Process<K, V> = (record: StreamRecord<K, V>) => void

/** The two clocks of a task. */
export interface TaskTime {
  /** The wall-clock time, as last updated by the runtime. */
  readonly nowMs: number
  /** Stream time: the highest timestamp that the task has read, or -1 before the first record. */
  readonly streamTimeMs: number
}

/** The schedule of a processor's periodic callback. */
export interface Punctuation {
  readonly everyMs: number
  /**
   * `stream` follows record timestamps, starting with the first record. `wall-clock` follows the
   * system clock.
   */
  readonly time: 'stream' | 'wall-clock'
  /** Time of the first call. Default: 0 for stream time, one interval from now for wall-clock time. */
  readonly startMs?: number
}

/**
 * The functions that a task gives an operator. A record belongs to the operator that gets it, and what a user's
 * function gets belongs to the function: whoever still needs an object hands over a copy. K and V are the types of the records that the operator sends. */
export interface OperatorContext<K, V> {
  /** Sends a record to all children, in the order in which they were attached. */
  readonly forward: Process<K, V>
  /** Sends a record only to the child of that name. */
  readonly forwardTo: (child: string, record: StreamRecord<K, V>) => void
  /** Writes a record to a topic. */
  readonly emit: (record: OutputRecord) => void
  readonly open: <S extends Store>(spec: StoreSpec<S>) => S
  readonly time: TaskTime
  /** Whether an event cannot have this time: one such record would close all windows for good. */
  readonly isTooFarAhead: (timestampMs: number) => boolean
  /** Moves the task's stream time on; only sources call it. */
  readonly advance: (timestampMs: number) => void
  readonly schedule: (punctuation: Punctuation, call: (nowMs: number) => void) => { cancel(): void }
  /** Counts a record that is left out, and tells why; without a reason nothing is missing from the result. */
  readonly drop: (reason?: DropReason) => void
  /** The partition that the task works on. */
  readonly partition: number
  /** Whether records that the operator sends go anywhere. */
  readonly hasChildren: boolean
  /** Whether the task goes on after a record that failed: then its rows must be as they were before. */
  readonly isForgiving: boolean
  /** Whether tables hold changes back until the commit and send only the last one of each row. */
  readonly isCaching: boolean
  /** Called at each commit, before the stores are written; parents come before their children. */
  readonly onCommit: (call: () => void) => void
}

export type DropReason =
  | 'they have no key'
  | 'they have no value'
  | 'they have no foreign key'
  | 'they arrived too late'
  | 'their timestamp is too far in the future'

export type Operator<K1, V1, K2, V2> = (context: OperatorContext<K2, V2>) => Process<K1, V1>
