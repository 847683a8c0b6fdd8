/**
 * Finds the row that a table had at a time, for a stream-table join. Each segment of the table's `History` is one write,
 * with the row that it replaced. A table stores the last row of a key, which may not be its newest one. The history then
 * ends with a _pin_: a write in the distant future, whose replaced row is that newest one.
 */
import { type ValueAndTimestamp } from '../record.ts'
import { type History, newSegment, rowIdOf, type Segment } from './history.ts'

type Row<V> = ValueAndTimestamp<V> | undefined

export interface RowWrite<V> {
  readonly value: V | undefined
  readonly timestampMs: number
  /** The time of the record that caused it. In an aggregate, this may be earlier. */
  readonly inputMs: number
}

/** Marks the change of a pin, whose time is that of the stored row, or -1. */
const pinned = 1

export class RowVersions<V> {
  readonly #history: History<V>
  readonly #isFuture: (timeMs: number) => boolean

  constructor(history: History<V>, isFuture: (timeMs: number) => boolean) {
    this.#history = history
    this.#isFuture = isFuture
  }

  /** Takes ownership of the `stored` row, which the write replaces. */
  add(key: unknown, write: RowWrite<V>, stored: Row<V>, ttlMs: number): void {
    const { value, timestampMs, inputMs } = write
    const history = this.#history
    const id = rowIdOf(key)
    const writes = history.segmentsOf(id)
    const last = writes.at(-1)
    // No record precedes such a row, and reference data has this time.
    if (timestampMs === 0) {
      if (last !== undefined) history.replace(id, 0, [])
      return
    }
    const pin = last !== undefined && isPin(last) ? last : undefined
    const newest = pin ? pin.before : stored?.value
    const newestMs = pin?.beforeMs ?? stored?.timestampMs ?? last?.afterMs ?? -1
    const from = writes.length - Number(pin !== undefined)
    const isNewest = timestampMs >= newestMs || !history.isByTime
    // The expiry of the stored row does not end the life of a newer one.
    const isExpiry = value === undefined && timestampMs === (stored?.timestampMs ?? -1) + ttlMs
    if (isNewest && !(isExpiry && pin !== undefined)) {
      const added = writeOf(newSegment(newest, newestMs), inputMs, timestampMs, value === undefined)
      history.replace(id, from, [added])
    } else {
      const storedMs = value === undefined ? -1 : timestampMs
      const afterMs = Math.min(newestMs + ttlMs, Number.MAX_SAFE_INTEGER)
      const next = { ...newSegment(newest, newestMs), afterMs, isDeleted: false }
      next.changes.push([storedMs, pinned])
      history.replace(id, from, [next])
      if (!isNewest) this.insert(key, value, timestampMs)
    }
    history.count(id, this.#isFuture(timestampMs) ? undefined : timestampMs)
  }

  /** Adds a row before the newer ones of its key. */
  insert(key: unknown, value: V | undefined, timestampMs: number): void {
    const id = rowIdOf(key)
    const writes = this.#history.segmentsOf(id)
    const at = writes.findIndex(({ afterMs }) => afterMs > timestampMs)
    const next = writes[at]
    // The history does not reach back that far, so lookups cannot either.
    if (next === undefined || next.beforeMs > timestampMs) return
    const older = newSegment(next.before, next.beforeMs)
    this.#history.replace(id, at, [
      writeOf(older, timestampMs, timestampMs, value === undefined),
      { ...next, before: value, beforeMs: timestampMs, stored: undefined },
      ...writes.slice(at + 1).map((write) => ({ ...write, stored: undefined })),
    ])
  }

  /**
   * Undoes the writes that are newer than `timeMs`. `visible` is the row that the join would otherwise see, and `storedMs`
   * the timestamp of the stored row, or -1.
   */
  rowAt(key: unknown, timeMs: number, visible: Row<V>, storedMs: number): Row<V> | 'forgotten' {
    // A record that is in order has nothing to undo.
    if (visible !== undefined && timeMs >= this.#history.addedMs)
      return visible.timestampMs <= timeMs ? visible : 'forgotten'
    const writes = this.#history.segmentsOf(rowIdOf(key))
    let row = visible
    let rowMs = storedMs
    let knownMs = visible?.timestampMs ?? -1
    for (let at = writes.length - 1, write = writes[at]; write; write = writes[--at]) {
      const { before, beforeMs, afterMs, isDeleted, isTrusted } = write
      const changeMs = write.changes[0]?.[0] ?? afterMs
      // A run without the history has written the row since.
      if (!isTrusted && rowMs !== (isPin(write) ? changeMs : isDeleted ? -1 : afterMs)) break
      if (afterMs <= timeMs) return knownMs <= timeMs ? row : 'forgotten'
      // The row of that time includes an input that arrived out of order, so it was never stored.
      if (changeMs <= timeMs && !isPin(write)) return 'forgotten'
      row = before === undefined ? undefined : { value: before, timestampMs: beforeMs }
      rowMs = row?.timestampMs ?? -1
      knownMs = beforeMs
    }
    return timeMs >= (knownMs < 0 ? this.#history.deletedMs : knownMs) ? row : 'forgotten'
  }
}

function isPin({ changes }: Segment<unknown>): boolean {
  return changes[0]?.[1] === pinned
}

function writeOf<V>(
  write: Segment<V>,
  inputMs: number,
  afterMs: number,
  isDeleted: boolean,
): Segment<V> {
  write.changes.push([inputMs])
  write.afterMs = afterMs
  write.isDeleted = isDeleted
  return write
}
