/**
 * The port through which the SDK reports messaging operations as spans. It says what happens, and the tracing library
 * decides on parents, links and attributes.
 */
import { type RecordHeader } from '../protocol/core/record/batch-writer.ts'

/** The records that an operation concerns. */
export interface OperationTarget {
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  readonly offset?: number | undefined
  /** The ID of a job or of a scheduled record. */
  readonly id?: string | undefined
  /** Set if the operation concerns a batch of records. */
  readonly recordCount?: number | undefined
}

export interface Operation extends OperationTarget {
  readonly name: 'create' | 'send' | 'receive' | 'process' | 'commit' | 'acknowledge'
  readonly group?: string | undefined
  /** Set if the operation concerns one record. They may carry a trace context. */
  readonly headers?: readonly RecordHeader[] | undefined
  readonly isTombstone?: boolean
  readonly attempt?: number | undefined
}

/** An operation in progress. Exactly one call of `end` or `fail` completes it. */
export interface Span {
  /** Returns the headers that carry this span's context. A send returns none if its record already carries a context. */
  readonly headers: () => readonly RecordHeader[]
  /** Adds a record to a batch operation, and links to the context in its headers. Returns false if there is none. */
  readonly link: (headers: readonly RecordHeader[]) => boolean
  /** Starts the `create` operation of a record in a batch, in the context in which this span was started. */
  readonly create: (operation: Omit<Operation, 'name'>) => Span
  /** Calls `work` with this span as the active one. */
  readonly run: <T>(work: () => T) => T
  /** Makes this moment the span's end time, although its outcome is reported later. */
  readonly stopClock: () => void
  readonly end: (result?: OperationTarget) => void
  readonly fail: (error: unknown, result?: OperationTarget) => void
}

export interface Tracer {
  readonly start: (operation: Operation) => Span
}

/** Completes a span when `work` settles. The returned promise replaces `work`, so a rejection can still be unhandled. */
export async function endWith<T>(
  span: Span,
  work: Promise<T>,
  resultOf?: (value?: T) => OperationTarget,
): Promise<T> {
  try {
    const value = await work
    span.end(resultOf?.(value))
    return value
  } catch (error) {
    span.fail(error, resultOf?.())
    throw error
  }
}
