/**
 * The public types of the asynchronous operators, and `AsyncCall`, which describes one of them to the runtime. Nothing in
 * `core` awaits: a task passes each call to a `StartCall`, and receives its outcome through a callback.
 */
import { type RecordHeader, type StreamRecord } from '../record.ts'

/** Describes one attempt to the function of an asynchronous operator. */
export interface AsyncContext {
  /** Aborts when the attempt times out or its task stops. Pass it to the calls that the function awaits. */
  readonly signal: AbortSignal
  /** The attempt number, starting at 1. */
  readonly attempt: number
  /** The record's event time, in ms since the Unix epoch. */
  readonly timestampMs: number
  /** The record's headers. */
  readonly headers: readonly RecordHeader[]
}

/** The function of an asynchronous operator. */
export type AsyncFunction<K, V, R> = (value: V, key: K, context: AsyncContext) => PromiseLike<R> | R

/** Options of an asynchronous operator. After its last attempt, a record goes to the application's `onError`. */
export interface AsyncOptions {
  /** The operator's name in `describe()` and in errors. */
  readonly name?: string
  /** Maximum number of records in progress, across all tasks of a thread. At most 10,000. Default: 16. */
  readonly concurrency?: number
  /** Time limit of one attempt, in ms. At most one hour. Default: 30,000. */
  readonly timeoutMs?: number
  /** Retries a failed call, as in `consumer.run`. The function may throw a `RetryAfterError`. */
  readonly retry?: {
    /** Number of attempts, including the first. Default: 1. */
    readonly attempts?: number
    /** Exponential delay between attempts. Default: 200 ms to 30 s, with jitter. */
    readonly backoff?: {
      readonly initialMs: number
      readonly maxMs: number
      readonly jitter?: boolean
    }
    /** Returns false for an error that is not worth another attempt. */
    readonly when?: (error: unknown) => boolean
  }
}

export interface AsyncCall extends AsyncOptions {
  readonly name: string
  readonly concurrency: number
  readonly timeoutMs: number
  readonly fn: AsyncFunction<unknown, unknown, unknown>
  /** True if a call must not start before the earlier calls for its key have ended. */
  readonly ordersByKey: boolean
}

/** The value that the operator of an asynchronous node receives. */
export interface CallResult {
  readonly input: unknown
  readonly result: unknown
}

/** `error` is thrown unchanged when the record's turn comes. */
export type CallOutcome =
  | { readonly ok: true; readonly result: unknown }
  | { readonly ok: false; readonly error: unknown }

/** Runs a call without modifying the record. `done` is called at most once, and never synchronously. */
export type StartCall = (
  call: AsyncCall,
  record: StreamRecord<unknown, unknown>,
  done: (outcome: CallOutcome) => void,
) => void
