/**
 * The latest writes to a table that a stream looks up, each with the row that it replaced. A record that is out of order,
 * or follows an idle period, thus still finds the row of its time. The history is in memory, so that the table's rows keep
 * their format and its changelog its volume. It always knows whether it reaches back far enough.
 */
import { entryOf } from '../offset-metadata.ts'
import { type ValueAndTimestamp } from '../record.ts'

/** As many as a store caches rows by default. */
const writeCountMax = 10_000

interface Write<V> {
  readonly id: unknown
  readonly timestampMs: number
  readonly isDeletion: boolean
  readonly replaced: ValueAndTimestamp<V> | undefined
  /** The neighbouring writes to the same row. */
  older: Write<V> | undefined
  newer: Write<V> | undefined
}

export class RowHistory<V> {
  /** The highest timestamp of any deletion. */
  deletedMs = -1
  /** The same for the deletions that are no longer in the history. A missing row may have existed before this time. */
  #forgottenMs = -1
  readonly #newest = new Map<unknown, Write<V>>()
  /** A ring. */
  readonly #writes: Write<V>[] = []
  #nextAt = 0

  /** Takes the time of the earlier deletions from the metadata of one of the task's offsets. */
  resume(metadata: string): void {
    const deletedMs = Number(/^\d{1,16}$/.exec(entryOf(metadata, 'h=') ?? '')?.[0] ?? -1)
    this.deletedMs = Math.max(this.deletedMs, deletedMs)
    this.#forgottenMs = Math.max(this.#forgottenMs, deletedMs)
  }

  /** Takes ownership of `replaced`. */
  add(
    id: unknown,
    timestampMs: number,
    isDeletion: boolean,
    replaced: ValueAndTimestamp<V> | undefined,
  ): void {
    if (isDeletion && replaced === undefined) return
    const oldest = this.#writes[this.#nextAt]
    if (oldest !== undefined) this.#forget(oldest)
    const older = this.#newest.get(id)
    const write = { id, timestampMs, isDeletion, replaced, older, newer: undefined }
    if (older !== undefined) older.newer = write
    if (isDeletion) this.deletedMs = Math.max(this.deletedMs, timestampMs)
    this.#newest.set(id, write)
    this.#writes[this.#nextAt] = write
    this.#nextAt = (this.#nextAt + 1) % writeCountMax
  }

  /** Undoes the writes to a row that are newer than `timeMs`, beginning with the last one. */
  rowAt(
    id: unknown,
    timeMs: number,
    current: ValueAndTimestamp<V> | undefined,
  ): ValueAndTimestamp<V> | undefined | 'forgotten' {
    let row = current
    let write = this.#newest.get(id)
    for (; write !== undefined && write.timestampMs > timeMs; write = write.older)
      row = write.replaced
    if (row !== undefined) return row.timestampMs <= timeMs ? row : 'forgotten'
    return write !== undefined || timeMs >= this.#forgottenMs ? undefined : 'forgotten'
  }

  #forget({ id, newer, isDeletion, timestampMs }: Write<V>): void {
    if (newer === undefined) this.#newest.delete(id)
    else newer.older = undefined
    if (isDeletion) this.#forgottenMs = Math.max(this.#forgottenMs, timestampMs)
  }
}

/** Returns the entries for the metadata of a task's offsets: `h=`, with the time of the newest deletion. */
export function encodeHistories(histories: readonly RowHistory<unknown>[]): readonly string[] {
  const deletedMs = Math.max(-1, ...histories.map((history) => history.deletedMs))
  return deletedMs < 0 ? [] : [`h=${deletedMs}`]
}
