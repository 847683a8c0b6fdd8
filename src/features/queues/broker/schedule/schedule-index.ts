/**
 * The on-disk index of one `__scheduled` replica: a dedicated LevelDB with the rows of `features/queues/core/schedule` and the offset
 * up to which the log has been replayed. A restart reads only the log after that offset. The log contains everything in
 * the index, so after any `StorageFault` the owner deletes the index and rebuilds it.
 *
 * Invariant: each write deletes the previous write's position row and adds its own. Most writes are not synced. If a
 * power loss drops one write but keeps a later one, two position rows remain, and the index is treated as corrupt.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../../../../base/bytes.ts'
import { epoch as epochOf, offset, type Epoch, type Offset } from '../../../../base/id.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  isTransactional,
  leaderEpoch,
  nextOffset,
  producerId,
} from '../../../../protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../protocol/core/record/batch-reader.ts'
import { markerKind } from '../../../../protocol/core/record/transaction-marker.ts'
import { rowKey } from '../../core/flow/flow-rows.ts'
import {
  decodeEntry,
  hasValidCrc,
  entryHeaderOf,
  type EntryHeader,
} from '../../core/schedule/entry.ts'
import {
  entryKey,
  keyTypes,
  namedEntryId,
  scheduleCodec,
  type ScheduleRecord,
  type ClockStamp,
} from '../../core/schedule/records.ts'
import { type StoredEntry } from '../../core/schedule/round.ts'
import { summaryOf } from '../../core/schedule/repeating/schedule-summary.ts'
import {
  laneEnd,
  laneRowKey,
  laneRowOf,
  RowDraft,
  Schedule,
  type Lane,
  type LanePosition,
  type LaneRow,
} from '../../core/schedule/schedule.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type KeyRange, type KeyValueStore } from '../../../../ports/key-value-store.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { sleep } from '../../../../runtime/sleep.ts'

export interface ScheduleIndexOptions {
  readonly ports: Pick<Ports, 'clock' | 'files' | 'stores' | 'telemetry'>
  readonly path: string
  /**
   * Called for each replayed stamp. It is also called on open, without `position`, for the stamp stored in the index.
   */
  readonly onStamp: (
    stamp: ClockStamp,
    position?: { readonly at: Offset; readonly epoch: Epoch },
  ) => void
}

/** The interval between syncs. Compaction retains the log's tombstones after the last synced offset. */
const syncMs = 10_000
/** Rows are read synchronously, so the index yields to the event loop after this many rows or bytes. */
const yieldRowCount = 256
const yieldBytes = 1024 * 1024
/** A draft is written once it has this many changes. */
const writeCountMin = 1024

interface Position {
  readonly end: Offset
  /** Leader epoch of the last record that was replayed. */
  readonly epoch: Epoch | undefined
}

export class ScheduleIndex {
  readonly schedule = new Schedule()
  readonly path: string
  readonly #options: ScheduleIndexOptions
  readonly #store: KeyValueStore
  /** Caches the entries being delivered, so that one read serves the round, the delivery and the deletion. */
  readonly #delivering = new Map<Offset, StoredEntry & { readonly header: EntryHeader }>()
  #position: Position = { end: offset(0), epoch: undefined }
  #writeCount = 0
  #purgedCount = 0
  #synced = { end: offset(0), atMs: -Infinity }
  #sinceYield = { rowCount: 0, bytes: 0 }

  private constructor(options: ScheduleIndexOptions, store: KeyValueStore) {
    this.path = options.path
    this.#options = options
    this.#store = store
  }

  /** Opens the index, or creates an empty one. Rejects with `StorageFault`. */
  static async open(options: ScheduleIndexOptions): Promise<ScheduleIndex> {
    const { ports, path } = options
    const create = !(await ports.files.exists(path))
    if (create) await ports.files.makeDirectory(path.slice(0, path.lastIndexOf('/')))
    const index = new ScheduleIndex(options, await ports.stores.open(path, { create }))
    try {
      await index.#load()
      return index
    } catch (cause) {
      await index.close()
      throw cause
    }
  }

  /** Returns how far the log has been replayed. */
  position(): Position {
    return this.#position
  }

  /** Returns the offset before which every committed entry has been deduplicated. */
  resolvedEnd(): Offset {
    const firstIncoming = this.schedule.sharedLane('incoming')?.first.id ?? Infinity
    return offset(Math.min(this.#position.end, firstIncoming))
  }

  /** Returns the offset up to which the index would survive a power loss. */
  syncedEnd(): Offset {
    return this.#synced.end
  }

  /** Erases the values of delivered and cancelled entries from the index's files. */
  async purge(): Promise<void> {
    const writeCount = this.#writeCount
    if (writeCount !== this.#purgedCount) await this.#store.purge?.()
    this.#purgedCount = writeCount
  }

  async close(): Promise<void> {
    await this.#store.close()
  }

  /** Replays committed batches, skipping those before `position`. */
  async replay(slices: readonly Uint8Array[]): Promise<void> {
    let draft = new RowDraft()
    let position = this.#position
    for (const batch of slices.flatMap(batchesOf)) {
      const end = nextOffset(batch, 0)
      if (end <= position.end) continue
      if (isControl(batch, 0)) draft = await this.#endTransaction(batch, draft, position)
      else await this.#replayBatch(batch, draft)
      position = { end, epoch: leaderEpoch(batch, 0) }
      if (draft.changes.length >= writeCountMin) draft = await this.#write(draft, position)
    }
    if (position !== this.#position) await this.#write(draft, position)
  }

  /** Returns up to `countMax` rows of a lane, starting at `from`. */
  async rows(lane: Lane, from: LanePosition, countMax: number): Promise<readonly LaneRow[]> {
    const range = { from: laneRowKey(lane, from), to: laneEnd(lane.key) }
    return (await this.#store.scan(range, countMax)).map(laneRowOf)
  }

  /** Returns an encoded entry, or undefined if it does not exist. */
  async entryBytes(id: Offset): Promise<Uint8Array | undefined> {
    await this.yieldIfBusy()
    return this.read(id)
  }

  /** Returns the entry of a row in a lane, without caching it. */
  async laneEntry(id: Offset): Promise<StoredEntry> {
    const bytes = await this.entryBytes(id)
    if (bytes === undefined) throw new StorageFault('corrupt', `${this.path} lacks entries`)
    return { id, entry: decodeEntry(bytes) }
  }

  /** Returns the entry to which the name with this key is assigned. */
  idOf(key: Uint8Array): Offset | undefined {
    const value = this.#store.getNow(key)
    this.#sinceYield.rowCount += 1
    return value && namedEntryId(value)
  }

  /** Returns the entries to which up to `countMax` names in a range of keys are assigned. */
  async idsIn(
    range: { readonly from: Uint8Array; readonly to: Uint8Array },
    countMax: number,
  ): Promise<readonly Offset[]> {
    return (await this.#store.scan(range, countMax)).map(({ value }) => namedEntryId(value))
  }

  /** Returns a row of a flow. */
  row(key: Uint8Array): Uint8Array | undefined {
    const bytes = this.#store.getNow(key)
    if (bytes !== undefined && !hasValidCrc(bytes))
      throw new StorageFault('corrupt', `${this.path} has a corrupt row of a flow`)
    this.#sinceYield.rowCount += 1
    this.#sinceYield.bytes += bytes?.length ?? 0
    return bytes
  }

  async keysIn(range: KeyRange, countMax: number): Promise<readonly Uint8Array[]> {
    return (await this.#store.scan(range, countMax)).map(({ key }) => key)
  }

  /** Yields to the event loop if many rows have been read since the last time. */
  async yieldIfBusy(): Promise<void> {
    if (this.#shouldYield()) await sleep(this.#options.ports.clock, 0)
  }

  /** Returns the first rows of a lane that are due by `nowMs`, and advances the lane's `first`. */
  async dueRows(lane: Lane, nowMs: number, countMax: number): Promise<readonly LaneRow[]> {
    const to = laneRowKey(lane, { dueMs: nowMs + 1, id: offset(0) })
    const range = { from: laneRowKey(lane, lane.first), to }
    const rows = (await this.#store.scan(range, countMax)).map(laneRowOf)
    const [first] = rows.length > 0 ? rows : await this.rows(lane, lane.first, 1)
    if (first === undefined) throw new StorageFault('corrupt', `${this.path} lacks rows of a lane`)
    lane.first = first
    return rows
  }

  /** Returns those of the entries that exist. They are about to be delivered, so they stay cached until they change. */
  async entries(ids: readonly Offset[]): Promise<readonly StoredEntry[]> {
    const unread = ids.filter((id) => !this.#delivering.has(id))
    await this.#visit(unread, (id, bytes) =>
      this.#delivering.set(id, { id, entry: decodeEntry(bytes), header: entryHeaderOf(bytes) }),
    )
    return ids.flatMap((id) => this.#delivering.get(id) ?? [])
  }

  async #visit(
    ids: readonly Offset[],
    visit: (id: Offset, bytes: Uint8Array) => unknown,
  ): Promise<void> {
    for (const id of ids) {
      if (this.#shouldYield()) await sleep(this.#options.ports.clock, 0)
      const bytes = this.read(id)
      if (bytes !== undefined) visit(id, bytes)
    }
  }

  /** Like `entryBytes`, without yielding. */
  read(id: Offset): Uint8Array | undefined {
    const bytes = this.#store.getNow(entryKey(id))
    if (bytes !== undefined && !hasValidCrc(bytes))
      throw new StorageFault('corrupt', `${this.path} has a corrupt entry, ${id}`)
    this.#sinceYield.rowCount += 1
    this.#sinceYield.bytes += bytes?.length ?? 0
    return bytes
  }

  #shouldYield(): boolean {
    if (this.#sinceYield.rowCount < yieldRowCount && this.#sinceYield.bytes < yieldBytes)
      return false
    this.#sinceYield = { rowCount: 0, bytes: 0 }
    return true
  }

  async #lookUp(ids: readonly Offset[], { headers }: RowDraft): Promise<void> {
    for (const id of ids) {
      const cached = this.#delivering.get(id)
      if (cached === undefined) continue
      this.#delivering.delete(id)
      headers.set(id, cached.header)
    }
    const unknown = ids.filter((id) => !headers.has(id))
    await this.#visit(unknown, (id, bytes) => headers.set(id, entryHeaderOf(bytes)))
  }

  async #replayBatch(batch: Uint8Array, draft: RowDraft): Promise<void> {
    const from = baseOffset(batch, 0)
    const records = this.#recordsOf(batch)
    // An entry whose ID falls within its own batch is new, and needs no lookup.
    const changed = records.flatMap((one) => (one.type === 'entry' && one.id < from ? one.id : []))
    await this.#lookUp(changed, draft)
    if (isTransactional(batch, 0) && records.length > 0) {
      const held = { producerId: producerId(batch, 0), from, to: nextOffset(batch, 0) }
      this.schedule.hold(held, draft)
    }
    for (const record of records) {
      this.schedule.replay(record, draft)
      if (record.type === 'stamp')
        this.#options.onStamp(record.stamp, { at: from, epoch: leaderEpoch(batch, 0) })
    }
  }

  #recordsOf(batch: Uint8Array): readonly ScheduleRecord[] {
    try {
      return readRecords(batch, 0).flatMap((view) => {
        const [key, value] = [view.key(), view.value()]
        return scheduleCodec.decode({ ...(key && { key }), ...(value && { value }) }) ?? []
      })
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      // Skipping the batch would lose its records, so the replay ends here, and this replica delivers nothing.
      const message = `the batch at offset ${baseOffset(batch, 0)} cannot be decoded: ${cause.message}`
      throw new MalformedBytesError(message, { cause })
    }
  }

  /**
   * A large transaction takes several writes. Each keeps the position before the marker, so that a restart resumes it.
   */
  async #endTransaction(marker: Uint8Array, first: RowDraft, before: Position): Promise<RowDraft> {
    const kind = markerKind(marker, 0)
    let draft = first
    for (;;) {
      const held = this.schedule.firstHeld(producerId(marker, 0))
      if (kind === undefined || held === undefined) return draft
      const ids = Array.from({ length: held.to - held.from }, (_, at) => offset(held.from + at))
      await this.#lookUp(ids, draft)
      this.schedule.release(held, kind === 'commit', draft)
      if (draft.changes.length >= writeCountMin) draft = await this.#write(draft, before)
    }
  }

  /** Writes a draft and returns an empty one for the next write. */
  async #write(draft: RowDraft, position: Position): Promise<RowDraft> {
    const nowMs = this.#options.ports.clock.nowMs()
    const sync = nowMs - this.#synced.atMs >= syncMs
    this.schedule.finish(draft)
    draft.put(positionKey(this.#writeCount), undefined)
    this.#writeCount += 1
    const value = new ByteWriter(12).int64(position.end).int32(position.epoch ?? -1)
    draft.put(positionKey(this.#writeCount), value.finish())
    await this.#store.batch(draft.changes, { sync })
    this.#position = position
    if (sync) this.#synced = { end: position.end, atMs: nowMs }
    return new RowDraft()
  }

  async #load(): Promise<void> {
    const store = this.#store
    const [row, another] = await store.scan(rangeOf(keyTypes.position), 2)
    if (another !== undefined) throw new StorageFault('corrupt', `${this.path} has lost a write`)
    if (row === undefined) return
    const reader = new ByteReader(row.value)
    const [end, epoch] = [offset(reader.int64()), reader.int32()]
    this.#position = { end, epoch: epoch < 0 ? undefined : epochOf(epoch) }
    this.#writeCount = new ByteReader(row.key, 1).int64()
    this.#synced = { end, atMs: -Infinity }
    for (const type of [keyTypes.delivery, keyTypes.held])
      for (const each of await store.scan(rangeOf(type), Infinity)) this.schedule.restore(each)
    for (let range = rangeOf(keyTypes.lane); ;) {
      const [lane] = await store.scan(range, 1)
      if (lane === undefined) break
      this.schedule.restore(lane)
      range = { ...range, from: laneEnd(lane.key) }
    }
    await this.#loadSenders()
    const flowCounts = { from: rowKey('c', ''), to: rowKey('d', '') }
    for (const key of await this.keysIn(flowCounts, Infinity)) {
      const value = this.row(key)
      if (value !== undefined) this.schedule.restore({ key, value })
    }
    const names = await store.scan(rangeOf(keyTypes.schedule), Infinity)
    await this.#visit(
      names.map(({ value }) => namedEntryId(value)),
      (id, bytes) => {
        // The row of a name has no checksum, so the entry confirms it.
        const entry = decodeEntry(bytes)
        if (entry.kind === 'repeat') this.schedule.summaries.set(id, summaryOf(entry))
      },
    )
    const [stamp] = await store.scan(rangeOf(keyTypes.stamp), 1)
    const record = stamp && scheduleCodec.decode(stamp)
    if (record?.type === 'stamp') this.#options.onStamp(record.stamp)
  }

  /** Counts the senders' entries again if an older release wrote the index. The next write saves the result. */
  async #loadSenders(): Promise<void> {
    const { senders, lanes } = this.schedule
    for (const row of await this.#store.scan(rangeOf(keyTypes.sender), Infinity))
      this.schedule.restore(row)
    if (senders.total() === [...lanes.values()].reduce((sum, { count }) => sum + count, 0)) return
    senders.clear()
    for (const lane of lanes.values())
      for (let from = lane.first; ;) {
        const rows = await this.rows(lane, from, writeCountMin)
        const last = rows.at(-1)
        if (last === undefined) break
        const ids = rows.map(({ id }) => id)
        await this.#visit(ids, (_, bytes) => {
          senders.add(entryHeaderOf(bytes).principal, 1)
        })
        from = { dueMs: last.dueMs, id: offset(last.id + 1) }
      }
  }
}

function positionKey(writeCount: number): Uint8Array {
  return new ByteWriter(9).uint8(keyTypes.position).int64(writeCount).finish()
}

function rangeOf(type: number): KeyRange {
  return { from: Uint8Array.of(type), to: Uint8Array.of(type + 1) }
}

function batchesOf(slice: Uint8Array): readonly Uint8Array[] {
  const batches: Uint8Array[] = []
  for (let at = 0; at < slice.length; at += batchBytes(slice, at))
    batches.push(slice.subarray(at, at + batchBytes(slice, at)))
  return batches
}
