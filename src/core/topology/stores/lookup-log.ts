/**
 * The times at which a stream-table join has looked up keys. A join cannot take back a result, so it reports each row
 * that one of its lookups should have seen. Where the log no longer knows a key, it assumes the latest lookup that it has
 * forgotten, so that it misses no such row.
 */
import { entryOf } from '../offset-metadata.ts'
import { type StreamRecord } from '../record.ts'

/** Per generation. */
const keyCountMax = 10_000

export class LookupLog {
  /** The highest time of any lookup. */
  latestMs = -1
  #forgottenMs = -1
  #current = new Map<unknown, number>()
  #previous = new Map<unknown, number>()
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
  }

  add(id: unknown, timeMs: number): void {
    if (timeMs > this.latestMs) this.latestMs = timeMs
    if (timeMs <= (this.#current.get(id) ?? -1)) return
    this.#current.set(id, timeMs)
    if (this.#current.size < keyCountMax) return
    for (const ms of this.#previous.values()) if (ms > this.#forgottenMs) this.#forgottenMs = ms
    this.#previous = this.#current
    this.#current = new Map()
  }

  /** Call it for each write to the table. Reference data has the time 0, and is never late. */
  check(id: unknown, key: unknown, value: unknown, timestampMs: number): void {
    const dueMs = timestampMs + this.#rowDelayMs
    if (timestampMs === 0 || dueMs > this.latestMs) return
    const lookupMs = Math.max(this.#current.get(id) ?? -1, this.#previous.get(id) ?? -1)
    if (dueMs <= Math.max(lookupMs, this.#forgottenMs))
      this.#onLateRow({ key, value, timestampMs, headers: [] })
  }
}

/** Returns the entries for the metadata of a task's offsets: `l=`, with the time of the latest lookup. */
export function encodeLookupLogs(logs: readonly LookupLog[]): readonly string[] {
  const latestMs = Math.max(-1, ...logs.map((log) => log.latestMs))
  return latestMs < 0 ? [] : [`l=${Math.floor(latestMs)}`]
}
