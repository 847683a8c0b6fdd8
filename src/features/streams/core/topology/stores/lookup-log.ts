/**
 * The times at which a stream-table join has looked up keys. A join cannot take back a result, so it reports each row
 * that one of its lookups should have seen. Where the log no longer knows a key, it assumes the latest lookup that it has
 * forgotten, so that it misses no such row. Lookups from the future are kept apart, also across restarts, so that a fast
 * clock does not cast that suspicion on the rows of all keys.
 */
import { entryOf, hashOf } from '../offset-metadata.ts'
import { type StreamRecord } from '../record.ts'
import { type KeyId, KeyMap } from './key-map.ts'

/** Per generation. */
const keyCountMax = 10_000
/** In the metadata of an offset. */
const storedKeyCountMax = 16

/** Stores the distance from its first time. That is mostly a small integer, which the garbage collector need not copy. */
class KeyTimes {
  latestMs = -1
  readonly #distancesMs = new KeyMap<number>()
  #firstMs = 0

  get size(): number {
    return this.#distancesMs.size
  }

  /** Returns -1 for an unknown key. */
  get(id: KeyId): number {
    const ms = this.#distancesMs.get(id)
    return ms === undefined ? -1 : this.#firstMs + ms
  }

  set(id: KeyId, timeMs: number): void {
    if (this.size === 0) this.#firstMs = timeMs
    if (timeMs > this.latestMs) this.latestMs = timeMs
    this.#distancesMs.set(id, timeMs - this.#firstMs)
  }
}

export class LookupLog {
  /** The highest time of any lookup, except for those in `future`. */
  latestMs = -1
  /** The lookups whose time had not come, by the hash of their key, in the order of their arrival. */
  readonly future = new Map<string, number>()
  futureMs = -1
  #forgottenMs = -1
  #current = new KeyTimes()
  #previous = new KeyTimes()
  readonly #rowDelayMs: number
  readonly #onLateRow: (row: StreamRecord<unknown, unknown>) => void

  /** `rowDelayMs` is how long the operators before the table may hold a row back. */
  constructor(rowDelayMs: number, onLateRow: (row: StreamRecord<unknown, unknown>) => void) {
    this.#rowDelayMs = rowDelayMs
    this.#onLateRow = onLateRow
  }

  /** Takes the time of the earlier lookups from the metadata of one of the task's offsets. */
  resume(metadata: string): void {
    const latestMs = Number(/^\d{1,16}$/.exec(entryOf(metadata, 'l=') ?? '')?.[0] ?? -1)
    this.latestMs = Math.max(this.latestMs, latestMs)
    this.#forgottenMs = Math.max(this.#forgottenMs, latestMs)
    for (const [, hash = '', ms] of (entryOf(metadata, 'lf=') ?? '').matchAll(/(\w+):(\d{1,16})/g))
      this.#addFuture(hash, Number(ms))
  }

  add(id: KeyId, lookup: { readonly timeMs: number; readonly isFuture: boolean }): void {
    const { timeMs } = lookup
    if (lookup.isFuture) {
      this.#addFuture(hashOf(String(id)), timeMs)
      return
    }
    if (timeMs >= this.latestMs) this.latestMs = timeMs
    else if (timeMs <= this.#current.get(id)) return
    this.#current.set(id, timeMs)
    if (this.#current.size < keyCountMax) return
    this.#forgottenMs = Math.max(this.#forgottenMs, this.#previous.latestMs)
    this.#previous = this.#current
    this.#current = new KeyTimes()
  }

  /** Call it for each write to the table. Reference data has the time 0, and is never late. */
  check(id: KeyId, key: unknown, value: unknown, timestampMs: number): void {
    const dueMs = timestampMs + this.#rowDelayMs
    if (timestampMs === 0 || dueMs > Math.max(this.latestMs, this.futureMs)) return
    const lookupMs = Math.max(this.#current.get(id), this.#previous.get(id))
    const futureMs = dueMs > this.futureMs ? -1 : (this.future.get(hashOf(String(id))) ?? -1)
    if (dueMs <= Math.max(lookupMs, futureMs, this.#forgottenMs))
      this.#onLateRow({ key, value, timestampMs, headers: [] })
  }

  #addFuture(hash: string, timeMs: number): void {
    const { future } = this
    const beforeMs = future.get(hash) ?? -1
    future.delete(hash)
    future.set(hash, Math.max(beforeMs, timeMs))
    this.futureMs = Math.max(this.futureMs, timeMs)
    if (future.size < 2 * keyCountMax) return
    for (const [oldest, ms] of [...future].slice(0, keyCountMax)) {
      future.delete(oldest)
      this.#forgottenMs = Math.max(this.#forgottenMs, ms)
      this.latestMs = Math.max(this.latestMs, ms)
    }
  }
}

/**
 * Returns the entries for the metadata of a task's offsets: `l=`, with the time of the latest lookup, and `lf=`, with the
 * keys and times of those that are further ahead. The ones that do not fit raise `l=`.
 */
export function encodeLookupLogs(logs: readonly LookupLog[]): readonly string[] {
  const presentMs = Math.max(-1, ...logs.map((log) => log.latestMs))
  const ahead = logs
    .flatMap(({ future, futureMs }) => (futureMs > presentMs ? [...future] : []))
    .filter(([, ms]) => ms > presentMs)
    .sort(([, one], [, other]) => other - one)
  const latestMs = ahead[storedKeyCountMax]?.[1] ?? presentMs
  const stored = ahead.slice(0, storedKeyCountMax).map(([hash, ms]) => `${hash}:${Math.floor(ms)}`)
  return [
    ...(latestMs < 0 ? [] : [`l=${Math.floor(latestMs)}`]),
    ...(stored.length === 0 ? [] : [`lf=${stored.join()}`]),
  ]
}
