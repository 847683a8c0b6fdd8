/**
 * The recent past of a store's rows, for records that arrive out of order. An ordered aggregate rewinds a row with it,
 * and a join finds the row of a record's time. It is held in memory and copied to a store of its own, so that the rows
 * keep their format. An empty history is always valid, because its users know when it does not reach back far enough.
 */
import { concatBytes, textOf } from '../../../../../base/bytes.ts'
import { defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { shortLivedUtf8 } from '../../../../../base/short-lived-bytes.ts'
import { type Rows } from './rows.ts'
import { bytesFromText, textFromBytes, timeOfSortKey, timeSortKey } from './sort-key.ts'
import { type StoreSpec } from './store.ts'

/** This many changes are kept whatever their times, unless they exceed `keptBytesMax`. */
const keptCountMin = 10_000
const keptBytesMax = 16 * 1024 * 1024
/** The past of a deleted row is kept for this much wall-clock time, so that a tombstone also erases it in a quiet task. */
const deletedKeptMs = 3_600_000
const partBytesMax = 65_536
const sampleCount = 63
const sweepCountMin = 100
/** A segment's rows start with the byte 1, which `Rows.pageKeys` lists. */
const partPrefix = '\x01'
const deletedKey = new Uint8Array([2])

/** A change's event time, the number of its cogroup input, and its value as JSON. */
export type PastChange = readonly [timeMs: number, input?: number, value?: unknown]

/** Consecutive changes of one row. An expiry has none. */
export interface Segment<V> {
  /** The row before the first change, and its timestamp or -1. */
  readonly before: V | undefined
  readonly beforeMs: number
  readonly changes: PastChange[]
  /** The row's timestamp after the last change. */
  afterMs: number
  /** True if no stored row has that timestamp. */
  isDeleted: boolean
  /** The time of an expiry that an older record has undone, if it is after `afterMs`. */
  undoneMs: number | undefined
  /** False if the row may have changed in a way that the segment does not show, as in a run without a history. */
  isTrusted: boolean
  /** False if a change has a value that is no JSON. */
  isStorable: boolean
  /** The number of changes that the history had seen at the last one. */
  sequence: number
  /** Present once it has been flushed. It then gets no further change. */
  stored: { readonly number: number; readonly bytes: number } | undefined
}

/** The deferred records of one row. */
interface Deferred {
  /** In the order of their arrival. */
  readonly changes: PastChange[]
  oldestMs: number
  /** Passes the last one to its operator again. */
  retry: () => void
}

type StoredSegment = readonly [
  string,
  string | null,
  number,
  PastChange[],
  number,
  boolean,
  number?,
]

export function newSegment<V>(before: V | undefined, beforeMs: number): Segment<V> {
  return {
    before,
    beforeMs,
    changes: [],
    afterMs: beforeMs,
    isDeleted: before === undefined,
    undoneMs: undefined,
    isTrusted: true,
    isStorable: true,
    sequence: 0,
    stored: undefined,
  }
}

export class History<V> {
  /** A row that is neither stored nor in the history may have existed before this time. */
  deletedMs: number
  /** At least the `afterMs` with which any of the present segments was added. */
  addedMs = -1
  /** All changes within this much event time are kept. */
  keepsMs = 0
  /** True if the timestamps of a row's changes give their order, instead of their arrival. */
  isByTime = true
  /** Older changes are never kept. */
  ageMsMax = Infinity
  wallMs: () => number = () => 0
  /** The records that wait to be sorted into the past of a row, which must then stay. The inputs of a cogroup share them. */
  readonly deferred = new Map<string, Deferred>()
  /** The start of the first window that has deferred records. */
  firstDeferredMs = Infinity
  /** True while the deferred records are applied. */
  isRetrying = false
  readonly #rows: Rows
  /** The rows whose last change is a deletion, in the order of the wall-clock times at which a flush found them. */
  readonly #deletedAtMs = new Map<string, number>()
  readonly #value: Serde<V>
  /** By row, oldest first. */
  readonly #segments = new Map<string, Segment<V>[]>()
  readonly #changed = new Set<string>()
  #obsoleteKeys: Uint8Array[] = []
  /** The times of the latest changes. Their median is the present, so that no outlier expires the history. */
  readonly #timesMs: number[] = []
  #sequence = 0
  #sweepAt = 0
  #nextNumber = 0
  #bytes = 0
  #sweptBytes = 0
  #flushedDeletedMs: number

  constructor(rows: Rows, value: Serde<V>) {
    this.#rows = rows
    this.#value = defensiveSerde(value)
    const deleted = rows.get(deletedKey)
    this.deletedMs = deleted === undefined ? -1 : timeOfSortKey(textFromBytes(deleted))
    this.#flushedDeletedMs = this.deletedMs
    const parts = new Map<number, Uint8Array[]>()
    for (const key of Array.from(rows.pageKeys(), textFromBytes).sort()) {
      const number = timeOfSortKey(key, partPrefix.length)
      parts.getOrInsert(number, []).push(bytesFromText(key))
      this.#nextNumber = number + 1
    }
    for (const [number, keys] of parts) this.#restore(number, keys)
  }

  segmentsOf(id: string): readonly Segment<V>[] {
    return this.#segments.get(id) ?? []
  }

  /** Replaces a row's segments from the index `from` on. */
  replace(id: string, from: number, added: readonly Segment<V>[]): void {
    const segments = this.#segments.get(id) ?? []
    for (const removed of segments.splice(from)) this.#discard(removed)
    for (const segment of added) {
      segment.sequence = this.#sequence
      segments.push(segment)
      this.addedMs = Math.max(this.addedMs, segment.afterMs)
    }
    if (segments.length === 0) this.#segments.delete(id)
    else this.#segments.set(id, segments)
    this.#changed.add(id)
  }

  /** Replaces a row's past by the fact that it has no stored row as of this time. */
  markDeleted(id: string, timeMs: number): void {
    this.replace(id, 0, [newSegment<V>(undefined, timeMs)])
  }

  /** Call it after each change, with its time unless that is in the future. */
  count(id: string, timeMs: number | undefined): void {
    const last = this.#segments.get(id)?.at(-1)
    this.#sequence++
    if (last !== undefined) last.sequence = this.#sequence
    if (timeMs !== undefined)
      this.#timesMs[
        this.#timesMs.length < sampleCount ? this.#timesMs.length : this.#sequence % sampleCount
      ] = timeMs
    if (this.#sequence >= this.#sweepAt) this.#sweep()
  }

  flush(): void {
    if (this.#bytes > Math.max(keptBytesMax, 2 * this.#sweptBytes)) this.#sweep()
    this.#eraseDeleted()
    // Without a transaction, this row must survive any of the deletions.
    if (this.deletedMs > this.#flushedDeletedMs)
      this.#rows.put(deletedKey, bytesFromText(timeSortKey(this.deletedMs)))
    this.#flushedDeletedMs = this.deletedMs
    for (const key of this.#obsoleteKeys) this.#rows.put(key, undefined)
    this.#obsoleteKeys = []
    for (const id of this.#changed) {
      const segments = this.segmentsOf(id)
      const from = segments.findLastIndex(({ stored }) => stored !== undefined) + 1
      for (const segment of segments.slice(from)) this.#write(id, segment)
    }
    this.#changed.clear()
  }

  /** This store is not queryable. */
  readRow(): readonly [] {
    return []
  }

  #presentMs(): number {
    return this.#timesMs.toSorted((one, other) => one - other)[this.#timesMs.length >> 1] ?? -1
  }

  #eraseDeleted(): void {
    const wallMs = this.wallMs()
    for (const id of this.#changed) {
      this.#deletedAtMs.delete(id)
      if (this.#segments.get(id)?.at(-1)?.isDeleted === true) this.#deletedAtMs.set(id, wallMs)
    }
    let passedMs: number | undefined
    for (const [id, atMs] of this.#deletedAtMs) {
      if (atMs + deletedKeptMs > wallMs) return
      passedMs ??= this.keepsMs === 0 ? wallMs : this.#presentMs() - this.keepsMs
      const { afterMs = -1 } = this.#segments.get(id)?.at(-1) ?? {}
      this.#deletedAtMs.delete(id)
      if (afterMs > passedMs) this.#deletedAtMs.set(id, wallMs)
      else {
        this.deletedMs = Math.max(this.deletedMs, afterMs)
        this.replace(id, 0, [])
      }
    }
  }

  #sweep(): void {
    const nowMs = this.#presentMs()
    const fromSequence = this.#bytes > keptBytesMax ? Infinity : this.#sequence - keptCountMin
    const isKept = ({ afterMs, sequence }: Segment<V>): boolean =>
      afterMs > nowMs - this.keepsMs || (sequence > fromSequence && afterMs > nowMs - this.ageMsMax)
    let keptCount = 0
    this.addedMs = -1
    for (const [id, segments] of this.#segments) {
      const at = this.deferred.has(id) ? 0 : segments.findIndex(isKept)
      for (const segment of segments.splice(0, at === -1 ? Infinity : at)) {
        if (segment.isDeleted) this.deletedMs = Math.max(this.deletedMs, segment.afterMs)
        this.#discard(segment)
      }
      keptCount += segments.length
      for (const { afterMs } of segments) this.addedMs = Math.max(this.addedMs, afterMs)
      if (segments.length > 0) continue
      this.#segments.delete(id)
      this.#changed.delete(id)
      this.#deletedAtMs.delete(id)
    }
    this.#sweptBytes = this.#bytes
    this.#sweepAt = this.#sequence + Math.max(sweepCountMin, keptCount / 2)
  }

  #discard({ stored }: Segment<V>): void {
    if (stored === undefined) return
    this.#bytes -= stored.bytes
    for (let at = 0; at < stored.bytes; at += partBytesMax)
      this.#obsoleteKeys.push(partKeyOf(stored.number, at))
  }

  #write(id: string, segment: Segment<V>): void {
    const bytes = this.#encode(id, segment) ?? new Uint8Array(0)
    const number = this.#nextNumber++
    segment.stored = { number, bytes: bytes.length }
    this.#bytes += bytes.length
    for (let at = 0; at < bytes.length; at += partBytesMax)
      this.#rows.put(partKeyOf(number, at), bytes.subarray(at, at + partBytesMax))
  }

  #encode(id: string, segment: Segment<V>): Uint8Array | undefined {
    const { before, beforeMs, changes, afterMs, isDeleted, undoneMs, isStorable } = segment
    try {
      const bytes = before === undefined ? undefined : this.#value.serialize(before)
      const text = bytes === undefined ? null : textFromBytes(bytes)
      const fields = [id, text, beforeMs, changes, afterMs, isDeleted] as const
      const stored: StoredSegment = undoneMs === undefined ? fields : [...fields, undoneMs]
      return isStorable ? shortLivedUtf8(JSON.stringify(stored)) : undefined
    } catch {
      return undefined // only the row that a commit finds must be serializable
    }
  }

  #restore(number: number, keys: readonly Uint8Array[]): void {
    const bytes = concatBytes(keys.flatMap((key) => this.#rows.get(key) ?? []))
    try {
      const [id, text, beforeMs, changes, afterMs, isDeleted, undoneMs] = JSON.parse(
        textOf(bytes),
      ) as StoredSegment
      const before = text === null ? undefined : this.#value.deserialize(bytesFromText(text))
      const stored = { number, bytes: bytes.length }
      this.#sequence += Math.max(1, changes.length)
      this.#bytes += bytes.length
      this.replace(id, Infinity, [
        {
          ...newSegment(before, beforeMs),
          changes,
          afterMs,
          isDeleted,
          undoneMs,
          isTrusted: false,
          stored,
        },
      ])
    } catch {
      this.#obsoleteKeys.push(...keys) // a crash without a transaction has preserved only some of the parts
    }
  }
}

function partKeyOf(number: number, at: number): Uint8Array {
  return bytesFromText(partPrefix + timeSortKey(number) + timeSortKey(at))
}

/** Returns the ID of a row in a history. `key` is the result of `identityOf`. */
export function rowIdOf(key: unknown, windowMs?: number): string {
  const text = typeof key === 'string' ? `"${key}` : `#${String(key)}`
  return windowMs === undefined ? text : `${windowMs}${text}`
}

export function historyStore<V>(name: string, value: Serde<V>): StoreSpec<History<V>> {
  const open: StoreSpec<History<V>>['open'] = ({ rows }) => new History(rows, value)
  return { name, isOrdered: true, isHistory: true, retentionMs: undefined, open }
}
