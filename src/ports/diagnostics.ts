/**
 * The port that reports individual records to host tooling such as tracers. It costs nothing when there is no
 * subscriber.
 */
import { type Tracer } from './tracer.ts'

/** Headers that a tool adds to a record. */
export type AddedHeaders = Record<string, string | Uint8Array>

/** Diagnostics message for a record being sent, as passed to the producer. */
export interface SendMessage {
  /** Name of the topic. */
  readonly topic: string
  /** The record as passed to `send`, before serialization. */
  readonly record: object
  /** Add headers here, such as `traceparent`. The record's own headers are not overwritten. */
  readonly headers: AddedHeaders
}

/** Diagnostics message for a record being processed by a `consumer.run` handler. */
export interface HandleMessage {
  /** ID of the consumer group or share group. */
  readonly group: string
  /** The record as passed to the handler. */
  readonly record: object
}

export interface Diagnostics {
  /** Returns undefined while the process is not instrumented. */
  readonly tracer: () => Tracer | undefined
  /** Reports that a record is being sent. Returns the headers to add, or undefined if there is no subscriber. */
  readonly sending: (topic: string, record: object) => AddedHeaders | undefined
  /** Calls `attempt`, which runs a handler within its time limit, and reports its start, completion or failure. */
  readonly handling: (group: string, record: object, attempt: () => unknown) => unknown
}
