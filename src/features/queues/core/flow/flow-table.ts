/**
 * The flow rows of one `__scheduled` partition as its leader's current round has left them. A round changes rows in
 * place, and writes each once at its end. Recent rows stay decoded, which is safe because the leader is their only writer.
 */
import { type ScheduleRecord } from '../schedule/records.ts'
import { decodeRow, encodeRow, rowKey, type RowKind, type Rows } from './flow-rows.ts'

type AnyRow = Rows[RowKind]

/** A round takes no more work once it has touched this many rows, or bytes of records and results. */
const rowCountMax = 6000
const bytesMax = 3 * 1024 * 1024
/** The cache holds up to twice this many rows. */
const generationSize = 10_000
/** A job with more steps than this is too large for the cache. */
const cachedWaitsMax = 4

export class FlowTable {
  readonly #read: (key: Uint8Array) => Uint8Array | undefined
  /** Every row that the round has changed. Undefined is a deletion. */
  #changed = new Map<string, AnyRow | undefined>()
  /** The other rows that the round has read from the index. A row must have one object, because it is changed in place. */
  #loaded = new Map<string, AnyRow>()
  #recent = new Map<string, AnyRow>()
  #older = new Map<string, AnyRow>()
  #visitCount = 0
  #bytes = 0

  constructor(read: (key: Uint8Array) => Uint8Array | undefined) {
    this.#read = read
  }

  /** The share of the round's budget that is used. */
  get load(): number {
    const rowCount = this.#changed.size + this.#loaded.size + this.#visitCount
    return Math.max(rowCount / rowCountMax, this.#bytes / bytesMax)
  }

  /** Counts work that touches no new row. */
  charge(bytes = 0): void {
    this.#visitCount += 1
    this.#bytes += bytes
  }

  /** A caller that changes the row must `put` it. */
  get<Kind extends RowKind>(kind: Kind, name: string): Rows[Kind] | undefined {
    const key = kind + name
    const row = this.#changed.has(key)
      ? this.#changed.get(key)
      : (this.#recent.get(key) ?? this.#older.get(key) ?? this.#loaded.get(key))
    if (row !== undefined || this.#changed.has(key)) return row as Rows[Kind] | undefined // the key has the kind
    const value = this.#read(rowKey(kind, name))
    if (value === undefined) return undefined
    const stored = decodeRow(kind, value)
    this.#bytes += value.length
    this.#loaded.set(key, stored)
    return stored
  }

  put<Kind extends RowKind>(kind: Kind, name: string, row: Rows[Kind] | undefined): void {
    this.#changed.set(kind + name, row)
  }

  /** Ends the round, and returns its records. Call `forget` if they are not appended. */
  finish(): readonly ScheduleRecord[] {
    const records: ScheduleRecord[] = []
    for (const [key, row] of this.#changed) {
      const kind = key[0] as RowKind // `put` wrote it
      records.push({ type: 'flow', key: rowKey(kind, key.slice(1)), value: row && encodeRow(row) })
      if (!'gjcpq'.includes(kind)) continue
      this.#older.delete(key)
      if (row !== undefined && isSmall(row)) this.#recent.set(key, row)
      else this.#recent.delete(key)
    }
    if (this.#recent.size > generationSize)
      [this.#older, this.#recent] = [this.#recent, new Map<string, AnyRow>()]
    if (this.#changed.size > 0) this.#changed = new Map()
    if (this.#loaded.size > 0) this.#loaded = new Map()
    this.#visitCount = this.#bytes = 0
    return records
  }

  /** Drops the cached rows, which may be ahead of the log. */
  forget(): void {
    this.#recent.clear()
    this.#older.clear()
  }
}

function isSmall(row: AnyRow & Partial<Pick<Rows['j'], 'bytes' | 'waits' | 'end'>>): boolean {
  const { bytes, waits, end } = row
  const contentLength =
    (bytes?.length ?? 0) + (end?.error?.length ?? 0) + (end?.progress?.length ?? 0)
  return contentLength <= 256 && (waits?.length ?? 0) <= cachedWaitsMax
}
