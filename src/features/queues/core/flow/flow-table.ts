/**
 * The flow rows of one `__scheduled` partition as its leader's current round has left them. A round changes rows in
 * place, and writes each once at its end. Recent rows stay decoded, which is safe because the leader is their only writer.
 */
import { type ScheduleRecord } from '../schedule/records.ts'
import { decodeRow, encodeRow, rowKey, type RowKind, type Rows } from './flow-rows.ts'

type AnyRow = Rows[RowKind]

/** A row has one slot and one object, because it is changed in place. */
interface Slot {
  readonly kind: RowKind
  readonly name: string
  /** Undefined if it is deleted. */
  row: AnyRow | undefined
  /** What the current round has done with it. */
  use: 'none' | 'read' | 'changed'
}

/** A round takes no more work once it has touched this many rows, or bytes of records and results. */
const rowCountMax = 6000
const bytesMax = 3 * 1024 * 1024
/** The cache holds up to twice this many rows of each kind. */
const generationSize = 10_000
/** A job with more steps than this is too large for the cache. */
const cachedWaitsMax = 4
const cachedContentBytes = 256
const cachedKinds = 'gjcpq'

export class FlowTable {
  readonly #read: (key: Uint8Array) => Uint8Array | undefined
  readonly #slots = new Map<RowKind, { recent: Map<string, Slot>; older: Map<string, Slot> }>()
  /** The slots that the round has changed, or has read from the index. */
  #used: Slot[] = []
  #visitCount = 0
  #bytes = 0

  constructor(read: (key: Uint8Array) => Uint8Array | undefined) {
    this.#read = read
  }

  /** The share of the round's budget that is used. */
  get load(): number {
    return Math.max((this.#used.length + this.#visitCount) / rowCountMax, this.#bytes / bytesMax)
  }

  /** Counts work that touches no new row. */
  charge(bytes = 0): void {
    this.#visitCount += 1
    this.#bytes += bytes
  }

  /** A caller that changes the row must `put` it. */
  get<Kind extends RowKind>(kind: Kind, name: string): Rows[Kind] | undefined {
    const slot = this.#find(kind, name)
    if (slot !== undefined) return slot.row as Rows[Kind] | undefined // the slot has that kind
    const value = this.#read(rowKey(kind, name))
    if (value === undefined) return undefined
    const row = decodeRow(kind, value)
    this.#bytes += value.length
    this.#add({ kind, name, row, use: 'read' })
    return row
  }

  /** Returns a job if it is cached. It may be ahead of the log. */
  peek(ref: string): Rows['j'] | undefined {
    return this.#find('j', ref)?.row as Rows['j'] | undefined // the slot has that kind
  }

  put<Kind extends RowKind>(kind: Kind, name: string, row: Rows[Kind] | undefined): void {
    const slot = this.#find(kind, name)
    if (slot === undefined) {
      this.#add({ kind, name, row, use: 'changed' })
      return
    }
    if (slot.use === 'none') this.#used.push(slot)
    slot.row = row
    slot.use = 'changed'
  }

  /** Ends the round, and adds its records to a list. Call `forget` if they are not appended. */
  finish(records: ScheduleRecord[]): void {
    for (const slot of this.#used) {
      const { kind, name, row, use } = slot
      if (use === 'changed')
        records.push({ type: 'flow', key: rowKey(kind, name), value: row && encodeRow(row) })
      slot.use = 'none'
      if (row !== undefined && cachedKinds.includes(kind) && keepsLittle(row)) continue
      const { recent, older } = this.#slotsOf(kind)
      if (!recent.delete(name)) older.delete(name)
    }
    for (const slots of this.#slots.values())
      if (slots.recent.size > generationSize)
        [slots.older, slots.recent] = [slots.recent, new Map<string, Slot>()]
    this.#used = []
    this.#visitCount = this.#bytes = 0
  }

  /** Drops the cached rows, which may be ahead of the log. */
  forget(): void {
    this.#slots.clear()
  }

  #slotsOf(kind: RowKind): { recent: Map<string, Slot>; older: Map<string, Slot> } {
    return this.#slots.getOrInsertComputed(kind, noSlots)
  }

  #find(kind: RowKind, name: string): Slot | undefined {
    const { recent, older } = this.#slotsOf(kind)
    return recent.get(name) ?? (older.size === 0 ? undefined : older.get(name))
  }

  #add(slot: Slot): void {
    this.#slotsOf(slot.kind).recent.set(slot.name, slot)
    this.#used.push(slot)
  }
}

function noSlots(): { recent: Map<string, Slot>; older: Map<string, Slot> } {
  return { recent: new Map(), older: new Map() }
}

function keepsLittle(row: AnyRow & Partial<Pick<Rows['j'], 'bytes' | 'waits' | 'end'>>): boolean {
  const { bytes, waits, end } = row
  const contentBytes =
    (bytes?.length ?? 0) + (end?.error?.length ?? 0) + (end?.progress?.length ?? 0)
  return contentBytes <= cachedContentBytes && (waits?.length ?? 0) <= cachedWaitsMax
}
