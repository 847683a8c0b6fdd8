/**
 * Applies the records of an ordered aggregate in event-time order, without delaying any. A record that is older than its
 * row rewinds the row to a copy in its `History`, and the newer records are applied again after it. Records with the same
 * time keep the order of their arrival. An expired row keeps its history, so an older record can undo the expiry.
 *
 * A rewind for each record of a second sorted run would take quadratic time. Where only output depends on the row, records
 * that precede many others are therefore deferred, as if they arrived just before the commit, and share one rewind.
 */
import { compareBytes } from '../../../../../base/bytes.ts'
import { copyOf, copyWith } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { present } from '../../../../../base/assert.ts'
import { type OperatorContext } from '../operator.ts'
import { type ValueAndTimestamp } from '../record.ts'
import { fieldOf, untagged } from '../reorder/held-record.ts'
import {
  type History,
  newSegment,
  type PastChange,
  rowIdOf,
  type Segment,
} from '../stores/history.ts'
import { identityOf } from '../stores/row-cache.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type TimeEntry } from '../stores/time-rows.ts'

/** More records between two copies of a row make each rewind slower, and fewer make every record slower. */
const segmentLengthMax = 64
/** The input number of a change that holds the value itself, because it is a class instance without a serde. */
const unstorable = -1

/** Options of an ordered aggregation without windows. */
export interface OutOfOrder {
  /**
   * How far a record may be out of order, in ms. Its task stores the records of that period, and at
   * least the last 10,000, to apply them again after an older one. Default: 0.
   */
  readonly graceMs?: number
}

type Add<K, A> = (state: A | undefined, value: unknown, key: K) => A | undefined

/** What the operators of one ordered aggregate share. */
export interface Sorting<K, A> {
  readonly history: StoreSpec<History<A>>
  readonly key: Serde<K>
  readonly value: Serde<A>
  /** The inputs of a cogroup, or the only one. */
  readonly inputs: readonly {
    readonly add: Add<K, A>
    readonly value: Serde<unknown> | undefined
    /** True for a count, whose history needs only the times. */
    readonly ignoresValue: boolean
  }[]
  readonly graceMs: number
  /** How long a row exists after its last record. */
  readonly lifetimeMs: number
  /** A record that follows its predecessor by this much starts a new aggregate. */
  readonly ttlMs?: number | undefined
}

/** A stored row. `timestampMs` is the time of its newest record, or -1 if there is no row. */
export interface SortedRow<K, A> {
  readonly key: K
  /** The start of its window. */
  readonly windowMs: number | undefined
  readonly value: A | undefined
  readonly timestampMs: number
}

export function sortedRow<K, A>(key: K, row: ValueAndTimestamp<A> | undefined): SortedRow<K, A> {
  return { key, windowMs: undefined, value: row?.value, timestampMs: row?.timestampMs ?? -1 }
}

/** For a window that is stored by its start. */
export function sortedWindow<K, A>(
  key: K,
  windowMs: number,
  entry: TimeEntry<A> | undefined,
): SortedRow<K, A> {
  return { key, windowMs, value: entry?.value, timestampMs: entry?.secondaryMs ?? -1 }
}

/** Any of several records may be the cause, so the runtime processes them again with `checksEachWrite`. */
export class DeferredRecordsError extends Error {
  override readonly name = 'DeferredRecordsError'
}

type SorterContext = Pick<
  OperatorContext<never, never>,
  'historyOf' | 'isFuture' | 'mayDefer' | 'onCommit' | 'replay'
>

export class RecordSorter<K, A> {
  readonly #sorting: Sorting<K, A>
  readonly #history: History<A>
  readonly #input: number
  readonly #context: SorterContext

  private constructor(
    sorting: Sorting<K, A>,
    history: History<A>,
    input: number,
    context: SorterContext,
  ) {
    this.#sorting = sorting
    this.#history = history
    this.#input = input
    this.#context = context
  }

  /** Returns undefined if the operator applies its records as they arrive. */
  static open<K, A>(
    context: SorterContext,
    config: { readonly sorting: Sorting<K, A> | undefined; readonly input: number | undefined },
  ): RecordSorter<K, A> | undefined {
    const { sorting, input = 0 } = config
    const history = sorting && context.historyOf(sorting.history, sorting.graceMs)
    if (sorting === undefined || history === undefined) return undefined
    history.ageMsMax = sorting.lifetimeMs
    const sorter = new RecordSorter(sorting, history, input, context)
    if (context.mayDefer) context.onCommit(sorter.applyDeferred.bind(sorter))
    return sorter
  }

  /** The time of the row's newest record, or that of its deletion. */
  newestMs(row: SortedRow<K, A>): number {
    if (row.value !== undefined) return row.timestampMs
    const last = this.#history.segmentsOf(this.#idOf(row)).at(-1)
    return last?.isDeleted === true ? last.afterMs : -1
  }

  /** The timestamp of the row's last update. An update that undoes an expiry is not older than the tombstone. */
  updatedMs(row: SortedRow<K, A>): number {
    const newestMs = this.newestMs(row)
    if (this.#sorting.ttlMs === undefined) return newestMs
    return Math.max(newestMs, this.#history.segmentsOf(this.#idOf(row)).at(-1)?.undoneMs ?? -1)
  }

  /** The time of the row's newest record, also if the row has expired since. */
  recordMs(row: SortedRow<K, A>): number {
    if (row.value !== undefined) return row.timestampMs
    const last = this.#history.segmentsOf(this.#idOf(row)).at(-1)
    if (last?.isDeleted !== true) return -1
    return last.changes.length === 0 ? last.beforeMs : last.afterMs
  }

  /** False if the history lacks a record of the row that is newer than this time. */
  accepts(row: SortedRow<K, A>, timeMs: number): boolean {
    const newestMs = this.newestMs(row)
    // A window's deletion is forgotten only after its grace period, and must not make the records of others late.
    const deletedMs = row.windowMs === undefined ? this.#history.deletedMs : -1
    if (timeMs >= newestMs) return newestMs >= 0 || timeMs >= deletedMs
    const id = this.#idOf(row)
    if (timeMs >= (this.#history.deferred.get(id)?.oldestMs ?? Infinity)) return true
    const segments = this.#history.segmentsOf(id)
    let after: Pick<Segment<A>, 'before' | 'beforeMs'> = { before: row.value, beforeMs: newestMs }
    for (let at = segments.length - 1; at >= 0; at--) {
      const segment = present(segments[at], 'a segment')
      if (segment.afterMs !== after.beforeMs || !this.#leadsTo(row.key, segment, after.before))
        return false
      if (segment.beforeMs <= timeMs) return segment.beforeMs >= 0 || timeMs >= deletedMs
      after = segment
    }
    return false
  }

  /** Returns true if the accepted record is deferred. `retry` must then be able to apply it with `add`. */
  defer(row: SortedRow<K, A>, value: unknown, timeMs: number, retry: () => void): boolean {
    if (!this.#context.mayDefer || this.#history.isRetrying || timeMs >= row.timestampMs)
      return false
    if (this.#context.replay() !== undefined) return false
    const id = this.#idOf(row)
    if (!this.#history.deferred.has(id) && !this.#precedesMany(id, timeMs)) return false
    const deferred = this.#history.deferred.get(id) ?? { changes: [], oldestMs: timeMs, retry }
    this.#history.deferred.set(id, deferred)
    deferred.changes.push(this.#changeOf(value, timeMs))
    deferred.oldestMs = Math.min(deferred.oldestMs, timeMs)
    deferred.retry = retry
    this.#history.firstDeferredMs = Math.min(
      this.#history.firstDeferredMs,
      row.windowMs ?? Infinity,
    )
    this.#count(id, timeMs)
    return true
  }

  /** Rewinds each row that has deferred records, which emits one update for them. With `toMs`, only if a window up to that start has any. */
  applyDeferred(toMs = Infinity): void {
    if (this.#history.deferred.size === 0 || toMs < this.#history.firstDeferredMs) return
    this.#history.firstDeferredMs = Infinity
    this.#history.isRetrying = true
    try {
      for (const [id, { retry }] of this.#history.deferred) {
        retry()
        this.#history.deferred.delete(id)
      }
    } catch (cause) {
      throw new DeferredRecordsError('a record that was out of order has failed', { cause })
    } finally {
      this.#history.isRetrying = false
    }
  }

  #precedesMany(id: string, timeMs: number): boolean {
    const segments = this.#history.segmentsOf(id)
    let count = 0
    for (let at = segments.length - 1; count <= segmentLengthMax; at--) {
      const segment = segments[at]
      if (segment === undefined || segment.beforeMs <= timeMs) return false
      count += segment.changes.length
    }
    return true
  }

  /** Returns the row's new value. The sorter must accept the record. `own` is `row.value` or a copy, which it may modify. */
  add(row: SortedRow<K, A>, own: A | undefined, value: unknown, timeMs: number): A | undefined {
    const id = this.#idOf(row)
    const history = this.#history
    const segments = history.segmentsOf(id)
    const newestMs = this.newestMs(row)
    const change = this.#changeOf(value, timeMs)
    const last = segments.at(-1)
    const updatedMs = this.updatedMs(row)
    let state: A | undefined
    if (timeMs >= newestMs) {
      const isCurrent = last?.afterMs === newestMs
      const isOpen =
        isCurrent && last.stored === undefined && last.changes.length < segmentLengthMax
      const segment = isOpen ? last : newSegment(this.#copy(row.value), newestMs)
      state = this.#addOf(this.#input)(own, value, row.key)
      append(segment, change, state)
      if (!isOpen) history.replace(id, isCurrent ? Infinity : 0, [segment])
    } else {
      const deferred = this.#history.isRetrying ? this.#history.deferred.get(id) : undefined
      const oldestMs = deferred?.oldestMs ?? timeMs
      const from = segments.findLastIndex(({ beforeMs }) => beforeMs <= oldestMs)
      const { before, beforeMs } = present(segments[from], 'the segment to rewind')
      const changes = segments
        .slice(from)
        .flatMap((segment) => segment.changes)
        .concat(deferred?.changes ?? [change])
        .sort(([oneMs], [otherMs]) => oneMs - otherMs)
      state = this.#apply(
        { ...row, value: this.#copy(before), timestampMs: beforeMs },
        changes,
        from,
      )
    }
    const added = present(history.segmentsOf(id).at(-1), 'the last segment')
    if (updatedMs > added.afterMs) added.undoneMs = updatedMs
    this.#count(id, timeMs)
    return state
  }

  /** Notes that the row expires at this time. */
  expire(row: SortedRow<K, A>, timeMs: number): void {
    const id = this.#idOf(row)
    const isCurrent = this.#history.segmentsOf(id).at(-1)?.afterMs === row.timestampMs
    const before = newSegment(this.#copy(row.value), row.timestampMs)
    const expiry = { ...before, afterMs: timeMs, isDeleted: true }
    this.#history.replace(id, isCurrent ? Infinity : 0, [expiry])
    this.#count(id, timeMs)
  }

  /**
   * Applies the records of a later session after those of `row`, and forgets that session. Without all of its records, it
   * forgets both and returns undefined.
   */
  absorb(
    row: SortedRow<K, A>,
    later: SortedRow<K, A>,
  ): { readonly value: A | undefined } | undefined {
    const id = this.#idOf(later)
    const changes = this.#history.segmentsOf(id).flatMap((segment) => segment.changes)
    const isComplete = this.accepts(later, row.timestampMs)
    const result = isComplete ? { value: this.#apply(row, changes, Infinity) } : undefined
    this.#history.replace(id, 0, [])
    if (!isComplete) this.#history.replace(this.#idOf(row), 0, [])
    return result
  }

  /** Gives a new window the past of the window whose aggregate it starts from. */
  copy(from: SortedRow<K, A>, windowMs: number): void {
    const copies = this.#history
      .segmentsOf(this.#idOf(from))
      .map((segment) => ({ ...segment, changes: [...segment.changes], stored: undefined }))
    this.#history.replace(this.#idOf({ ...from, windowMs }), 0, copies)
  }

  /** Notes that a key has no stored row as of this time, which older records must not change. */
  markDeleted(key: K, timeMs: number): void {
    const id = this.#idOf({ key, windowMs: undefined })
    this.#history.markDeleted(id, timeMs)
    this.#count(id, timeMs)
  }

  #count(id: string, timeMs: number): void {
    this.#history.count(id, this.#context.isFuture(timeMs) ? undefined : timeMs)
  }

  /** Applies the changes to `row`, and makes them its history from the segment `from` on. */
  #apply(row: SortedRow<K, A>, changes: readonly PastChange[], from: number): A | undefined {
    const segments: Segment<A>[] = []
    let state = row.value
    for (const change of changes) {
      let segment = segments.at(-1)
      if (segment === undefined || segment.changes.length >= segmentLengthMax) {
        segment = newSegment(this.#copy(state), segment?.afterMs ?? row.timestampMs)
        segments.push(segment)
      }
      state = this.#next(state, segment.afterMs, change, row.key)
      append(segment, change, state)
    }
    this.#history.replace(this.#idOf(row), from, segments)
    return state
  }

  #next(before: A | undefined, beforeMs: number, change: PastChange, key: K): A | undefined {
    const [timeMs, input = 0, value] = change
    const state = timeMs - beforeMs < (this.#sorting.ttlMs ?? Infinity) ? before : undefined
    if (input < 0) return this.#addOf(unstorable - input)(state, copyOf(value), key)
    return this.#addOf(input)(state, untagged(value, this.#sorting.inputs[input]?.value), key)
  }

  #changeOf(value: unknown, timeMs: number): PastChange {
    const input = this.#input
    if (this.#sorting.inputs[input]?.ignoresValue === true) return [timeMs, input, 0]
    try {
      return [timeMs, input, fieldOf(value, this.#sorting.inputs[input]?.value)]
    } catch {
      return [timeMs, unstorable - input, copyOf(value)]
    }
  }

  /**
   * True if the segment's records give this value. A function or serde may have changed since they were stored, and
   * throw for them. An exception that does not recur shows no such change.
   */
  #leadsTo(key: K, segment: Segment<A>, value: A | undefined, isRetry = false): boolean {
    if (segment.isTrusted) return true
    if (segment.changes.length === 0) return value === undefined // an expiry or a deletion
    const bytesOf = (state: A): Uint8Array =>
      this.#sorting.value.serialize(state) ?? new Uint8Array(0)
    try {
      let state = this.#copy(segment.before)
      let { beforeMs } = segment
      for (const change of segment.changes) {
        state = this.#next(state, beforeMs, change, key)
        beforeMs = change[0]
      }
      const expected = this.#copy(value)
      if (state === undefined || expected === undefined) return state === expected
      return compareBytes(bytesOf(state), bytesOf(expected)) === 0
    } catch {
      return !isRetry && this.#leadsTo(key, segment, value, true)
    }
  }

  #addOf(input: number): Add<K, A> {
    return present(this.#sorting.inputs[input], 'an input of the aggregate').add
  }

  #copy(state: A | undefined): A | undefined {
    return state === undefined ? undefined : copyWith(this.#sorting.value, state)
  }

  #idOf({ key, windowMs }: Pick<SortedRow<K, A>, 'key' | 'windowMs'>): string {
    return rowIdOf(identityOf(this.#sorting.key, key), windowMs)
  }
}

function append<A>(segment: Segment<A>, change: PastChange, state: A | undefined): void {
  segment.changes.push(change)
  segment.afterMs = change[0]
  segment.isDeleted = state === undefined
  if ((change[1] ?? 0) >= 0) return
  // The aggregator may modify the instance.
  segment.isTrusted = false
  segment.isStorable = false
}
