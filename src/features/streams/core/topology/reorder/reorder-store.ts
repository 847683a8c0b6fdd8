/**
 * The state store of a reorder buffer: one queue for each lane. Only the entries that still wait at a flush are stored.
 *
 * Without transactions, an entry must outlive a crash unless its effects do. Each lane therefore has a cursor that is
 * written after all other rows, and stored entries are deleted only once a committed cursor has passed them.
 */
import { present } from '../../../../../base/assert.ts'
import { ByteReader, type ByteWriter, concatBytes } from '../../../../../base/bytes.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { readOptional, writeOptional } from '../operators/record-serde.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { writeSortKey, writtenBytes } from '../stores/row-writer.ts'
import { type Rows } from '../stores/rows.ts'
import { bytesFromText, textFromBytes, timeOfSortKey, timeSortKey } from '../stores/sort-key.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type StoreBacking } from '../stores/time-rows.ts'
import { type Undo } from '../stores/undo-log.ts'
import { waitingOverheadBytes } from '../time/lead-limit.ts'
import { Heap } from '../../../../../base/heap.ts'

/** A queued record or undo. For a record, `row` is its serialized form, and `rowId` is its key if the lane sorts. */
export interface Entry extends Undo {
  /** The store to which an undo belongs. Empty for a record. */
  readonly store: string
  /** The `TaskClock.stampMs` and the upstream watermark when the entry was queued. */
  readonly stampMs: number
  readonly watermarkMs: number
}

/** The `row` of a large entry is stored in `partCount` separate rows, so that each fits in a changelog record. */
interface StoredEntry {
  readonly entry: Entry
  readonly partCount: number
}

interface Position {
  readonly sortMs: number
  readonly sequence: number
}

interface Queued extends Position {
  readonly entry: Entry
}

/** The first bytes of the row keys. Pages have 1. */
const sequencePrefix = '\x02'
const cursorPrefix = '\x03'
const partPrefix = '\x04'
const partBytesMax = 65_536

/** The entries of one lane, by sort time and then by arrival. */
export class LaneQueue {
  recordCount = 0
  /** The approximate memory of the entries. */
  bytes = 0
  /** The watermark of the entry that was added last, or -1 if the queue is empty. */
  tailMs = -1
  readonly #rows: Rows
  readonly #stored: OrderedRows<StoredEntry>
  readonly #unstored = new Heap<Queued>(isBefore)
  /** By store and row, oldest first. */
  readonly #undos = new Map<string, Map<string, Undo[]>>()
  /** The number of parts of each stored entry that has any, by its sort key. */
  readonly #partCounts = new Map<string, number>()
  readonly #lane: string
  #head: Queued | undefined
  #storedHead: Queued | undefined
  /** The last entry that was removed, and the number of the last one that was added. */
  #cursor: Position
  #sequence: number
  #flushed: { readonly cursor: Position; readonly sequence: number }

  constructor(rows: Rows, stored: OrderedRows<StoredEntry>, lane: number) {
    this.#rows = rows
    this.#stored = stored
    this.#lane = String.fromCharCode(lane >> 8, lane & 255)
    const [cursor, sequence] = [cursorPrefix, sequencePrefix].map((prefix) =>
      rows.get(bytesFromText(prefix + this.#lane)),
    )
    this.#cursor =
      cursor === undefined ? { sortMs: 0, sequence: 0 } : positionOf(textFromBytes(cursor))
    this.#sequence = sequence === undefined ? 0 : timeOfSortKey(textFromBytes(sequence))
    this.#flushed = { cursor: this.#cursor, sequence: this.#sequence }
    for (const { sortKey, value } of stored.range(this.#lane, `${this.#lane}\xff`))
      if (value.partCount > 0) this.#partCounts.set(sortKey, value.partCount)
    this.#storedHead = this.#storedAfter(this.#cursor)
    this.#head = this.#storedHead
    for (const entry of this.storedEntries()) this.#track(entry)
  }

  get head(): Entry | undefined {
    return this.#head?.entry
  }

  *storedEntries(): Iterable<Entry> {
    for (let next = this.#storedHead; next !== undefined; next = this.#storedAfter(next))
      yield next.entry
  }

  /** An entry that would sort before a removed one goes next. A lane with undos must not sort. */
  add(entry: Entry, sortMs = 0): void {
    const queued = {
      sortMs: Math.max(sortMs, this.#cursor.sortMs),
      sequence: ++this.#sequence,
      entry,
    }
    this.#unstored.push(queued)
    this.#head = earlierOf(this.#head, queued)
    this.#track(entry)
  }

  /** Removes and returns `head`. */
  shift(): Entry {
    const head = present(this.#head, 'the head of a lane')
    if (head === this.#storedHead) this.#storedHead = this.#storedAfter(head)
    else this.#unstored.pop()
    this.#cursor = head
    this.#head = earlierOf(this.#storedHead, this.#unstored.peek())
    this.#untrack(head.entry)
    return head.entry
  }

  /** See `PastRows.find`. */
  findUndo(store: string, rowId: string, atMs = Number.MAX_SAFE_INTEGER): Undo | undefined {
    const undos = this.#undos.get(store)?.get(rowId)
    return undos?.find(({ fromMs = 0, toMs = Infinity }) => fromMs <= atMs && atMs < toMs)
  }

  /** Call it before the pages are flushed, so that no sequence number is used twice and no entry lacks its parts. */
  flush(): void {
    const [cursor, sequence] = [this.#cursor, this.#sequence]
    if (sequence !== this.#flushed.sequence)
      this.#rows.put(
        bytesFromText(sequencePrefix + this.#lane),
        bytesFromText(timeSortKey(sequence)),
      )
    for (let next = this.#unstored.pop(); next !== undefined; next = this.#unstored.pop())
      this.#store(next)
    this.#storedHead = this.#head
    if (cursor !== this.#flushed.cursor)
      this.#rows.putLast(
        bytesFromText(cursorPrefix + this.#lane),
        bytesFromText(this.#sortKeyOf(cursor)),
      )
    this.#flushed = { cursor, sequence }
  }

  /** Deletes the removed entries. Call it once the last flush has been committed. */
  purge(): void {
    const end = `${this.#sortKeyOf(this.#flushed.cursor)}\0`
    this.#stored.deleteRange(this.#lane, end)
    for (const [sortKey, partCount] of this.#partCounts) {
      if (sortKey >= end) continue
      this.#partCounts.delete(sortKey)
      for (let at = 0; at < partCount; at++) this.#rows.put(partKeyOf(sortKey, at), undefined)
    }
  }

  #store(queued: Queued): void {
    const sortKey = this.#sortKeyOf(queued)
    const { entry } = queued
    const bytes = entry.row?.length ?? 0
    const partCount = bytes <= partBytesMax ? 0 : Math.ceil(bytes / partBytesMax)
    for (let at = 0; at < partCount; at++)
      this.#rows.put(
        partKeyOf(sortKey, at),
        entry.row?.subarray(at * partBytesMax, (at + 1) * partBytesMax),
      )
    if (partCount > 0) this.#partCounts.set(sortKey, partCount)
    this.#stored.set(sortKey, {
      entry: partCount === 0 ? entry : { ...entry, row: undefined },
      partCount,
    })
  }

  #storedAfter(previous: Position): Queued | undefined {
    const next = this.#stored.next(
      this.#sortKeyOf({ sortMs: previous.sortMs, sequence: previous.sequence + 1 }),
    )
    if (next?.sortKey.startsWith(this.#lane) !== true) return undefined
    const { sortMs, sequence } = positionOf(next.sortKey)
    const { entry, partCount } = next.value
    if (partCount === 0) return { sortMs, sequence, entry }
    const parts = Array.from({ length: partCount }, (_, at) =>
      present(this.#rows.get(partKeyOf(next.sortKey, at)), 'a part of a queued entry'),
    )
    return { sortMs, sequence, entry: { ...entry, row: concatBytes(parts) } }
  }

  #track(entry: Entry): void {
    const { store, rowId, row, watermarkMs } = entry
    this.tailMs = watermarkMs
    this.bytes += (row?.length ?? 0) + waitingOverheadBytes
    if (store === '') {
      this.recordCount++
      return
    }
    const byRow = this.#undos.get(store) ?? new Map<string, Undo[]>()
    const undos = byRow.get(rowId)
    if (undos === undefined) this.#undos.set(store, byRow.set(rowId, [entry]))
    else undos.push(entry)
  }

  #untrack({ store, rowId, row }: Entry): void {
    if (this.#head === undefined) this.tailMs = -1
    this.bytes -= (row?.length ?? 0) + waitingOverheadBytes
    if (store === '') {
      this.recordCount--
      return
    }
    const byRow = this.#undos.get(store)
    const undos = byRow?.get(rowId)
    if (undos?.length === 1) byRow?.delete(rowId)
    else undos?.shift()
  }

  #sortKeyOf({ sortMs, sequence }: Position): string {
    return this.#lane + timeSortKey(sortMs) + timeSortKey(sequence)
  }
}

export class ReorderStore {
  readonly #rows: Rows
  readonly #entries: OrderedRows<StoredEntry>
  readonly #queues: LaneQueue[] = []

  constructor(open: StoreBacking) {
    this.#rows = open.rows
    this.#entries = new OrderedRows(open, entrySerde)
  }

  queueOf(lane: number): LaneQueue {
    return (this.#queues[lane] ??= new LaneQueue(this.#rows, this.#entries, lane))
  }

  flush(): void {
    for (const queue of this.#queues) queue.flush()
    this.#entries.flush()
  }

  /** This store is a buffer and is not queryable. */
  readRow(): readonly [] {
    return []
  }
}

export function reorderStore(name: string): StoreSpec<ReorderStore> {
  const open = (rows: StoreBacking): ReorderStore => new ReorderStore(rows)
  return { name, isOrdered: true, holds: 'reorder buffer', retentionMs: undefined, open }
}

function partKeyOf(sortKey: string, at: number): Uint8Array {
  return bytesFromText(`${partPrefix}${sortKey}${at}`)
}

function positionOf(sortKey: string): Position {
  return { sortMs: timeOfSortKey(sortKey, 2), sequence: timeOfSortKey(sortKey, 10) }
}

function isBefore(one: Position, other: Position): boolean {
  return one.sortMs === other.sortMs ? one.sequence < other.sequence : one.sortMs < other.sortMs
}

function earlierOf(one: Queued | undefined, other: Queued | undefined): Queued | undefined {
  return one === undefined || (other !== undefined && isBefore(other, one)) ? other : one
}

function writeEntry(writer: ByteWriter, { entry, partCount }: StoredEntry): void {
  const { store, rowId, row, stampMs, watermarkMs, fromMs = 0, toMs = 0 } = entry
  writeSortKey(writer.text(store), rowId)
  writer.varint(Math.floor(stampMs)).varint(Math.floor(watermarkMs))
  writer.varint(Math.floor(fromMs)).varint(Math.floor(toMs))
  writeOptional(writer, row)
  writer.varint(partCount)
}

const entrySerde: Serde<StoredEntry> = {
  serialize: (stored) => writtenBytes(stored, writeEntry),
  deserialize: (bytes = new Uint8Array(0)) => {
    const reader = new ByteReader(bytes)
    const store = reader.text()
    const rowId = textFromBytes(reader.bytes(reader.varint()))
    const [stampMs, watermarkMs, fromMs, toMs] = [
      reader.varint(),
      reader.varint(),
      reader.varint(),
      reader.varint(),
    ]
    const row = readOptional(reader)
    const entry = {
      store,
      rowId,
      row,
      stampMs,
      watermarkMs,
      fromMs,
      toMs: toMs === 0 ? undefined : toMs,
    }
    return { entry, partCount: reader.varint() }
  },
}
