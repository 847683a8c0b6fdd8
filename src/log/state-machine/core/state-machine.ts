/**
 * The contract of a replicated state machine, whose state changes only through the records of one log. A decider reads
 * the state and returns records with a response, or a rejection. `replay` applies records that are in the log.
 * `log/state-machine` appends, replays, waits for the commit and responds.
 */
import { type Offset } from '../../../base/id.ts'
import { type Rejection } from '../../../protocol/core/api/error-code.ts'

/**
 * A record in a state machine's log. Compaction keeps the newest record of each key. A record without a value is a
 * tombstone, which deletes the key.
 */
export interface KeyedRecord {
  readonly key?: Uint8Array
  readonly value?: Uint8Array
}

/**
 * The result of a decision: records to append as one atomic batch and the response to send once they commit, or a
 * rejection. A decision without records is a read, and completes once all records that it depends on are committed.
 * `reply` receives the offset of the first record.
 */
export type Decision<R, T> =
  | {
      readonly ok: true
      readonly records: readonly R[]
      readonly reply: (baseOffset: Offset) => T
    }
  | Rejection

/** Creates a decision whose response does not depend on the records' offsets. */
export function decided<R, T>(records: readonly R[], reply: T): Decision<R, T> {
  return { ok: true, records, reply: () => reply }
}

/**
 * State that is derived only from the records of one log, so that every replica computes the same state. The log is
 * compacted: a record may be replayed without the ones that it replaced, and a tombstone without the value that it
 * deletes.
 */
export interface StateMachine<R> {
  /** Applies the record at offset `at`. This is the only method that changes state. */
  readonly replay: (record: R, at: Offset) => void
}

/** Converts between a state machine's typed records and log records. */
export interface RecordCodec<R> {
  readonly encode: (record: R) => KeyedRecord
  /**
   * Returns undefined for a record type that this version does not know, which is skipped. Throws
   * `MalformedBytesError`.
   */
  readonly decode: (record: KeyedRecord) => R | undefined
}
