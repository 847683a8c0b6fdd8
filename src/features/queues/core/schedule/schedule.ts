/**
 * The state of one `__scheduled` partition, built by replaying its committed records. Entries live in an on-disk index,
 * whose rows `features/queues/broker/schedule` reads and writes. A lane is the set of entries of one kind for one target, stored as
 * rows ordered by due time. Memory holds only a few numbers per lane, and a summary of each schedule.
 *
 * Invariants:
 * - Each entry is either in exactly one lane, or held because its transaction has no marker yet.
 * - A lane's `count` equals its number of rows, and no row sorts before its `first`.
 */
import { ByteReader, ByteWriter } from '../../../../base/bytes.ts'
import { setInt32, setInt64 } from '../../../../base/big-endian.ts'
import { offset, type Offset, partitionKey } from '../../../../base/id.ts'
import { decodeRow, isRowOf, rowNameOf } from '../flow/flow-rows.ts'
import {
  decodeEntry,
  laneBytes,
  entryHeaderOf,
  isSchedule,
  readLane,
  sharedLane,
  type EntryKind,
  type EntryHeader,
  type SharedKind,
  type Target,
} from './entry.ts'
import {
  entryKey,
  keyTypes,
  scheduleCodec,
  allocateFromSlab,
  type ScheduleRecord,
  type DeliveryBatch,
} from './records.ts'
import { summaryOf, type ScheduleSummary } from './repeating/schedule-summary.ts'
import { hasShare } from '../../../../base/fair-share.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'

export interface Row {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export type RowChange =
  | ({ readonly type: 'put' } & Row)
  | { readonly type: 'delete'; readonly key: Uint8Array }

/** The sort position of an entry in its lane. */
export interface LanePosition {
  readonly dueMs: number
  readonly id: Offset
}

export interface Lane extends Target {
  readonly kind: EntryKind
  readonly topic: string
  readonly targetKey: string
  /** The key of the row that holds the lane's count. It is also the key prefix of the lane's entry rows. */
  readonly key: Uint8Array
  count: number
  /** Scans start here to skip deleted rows, which LevelDB would otherwise step over one by one. */
  first: LanePosition
}

/** The entry IDs of one batch of an open transaction, from `from` up to but excluding `to`. */
export interface HeldBatch {
  readonly producerId: number
  readonly from: Offset
  readonly to: Offset
}

/** Accumulates the changes of one write to the index. */
export class RowDraft {
  readonly changes: RowChange[] = []
  /**
   * Entry headers as they will be after `changes`. The caller must first load those of the entries that it will change.
   */
  readonly headers = new Map<number, EntryHeader | undefined>()
  readonly lanes = new Set<Lane>()

  put(key: Uint8Array, value: Uint8Array | undefined): void {
    this.changes.push(value === undefined ? { type: 'delete', key } : { type: 'put', key, value })
  }
}

const start: LanePosition = { dueMs: 0, id: offset(0) }

const sharedLaneNames = {
  incoming: nameOf(sharedLane('incoming')),
  repeat: nameOf(sharedLane('repeat')),
  receipt: nameOf(sharedLane('receipt')),
}

export class Schedule {
  readonly lanes = new Map<string, Lane>()
  /** In-flight delivery batches by target. A target has at most one. */
  readonly deliveries = new Map<string, DeliveryBatch>()
  /** The schedules, by their entry IDs. */
  readonly summaries = new Map<Offset, ScheduleSummary>()
  readonly senders = new SenderCounts()
  /** The numbers of dead jobs in flows, by the names of their `c` rows. */
  readonly deadFlowJobs = new Map<string, number>()
  readonly #held = new Map<number, HeldBatch[]>()

  /** Loads the row of a delivery batch, a held batch, a lane, a sender or the counts of flows into memory. */
  restore({ key, value }: Row): void {
    if (key[0] === keyTypes.sender) this.senders.restore(key, value)
    else if (key[0] === keyTypes.lane) {
      const reader = new ByteReader(value)
      this.#laneOf({ lane: key.subarray(1), topic: reader.text() }, start).count = reader.varint()
    } else if (key[0] === keyTypes.held) {
      const reader = new ByteReader(key, 1)
      const [producerId, from] = [reader.int64(), offset(reader.int64())]
      this.#trackHeld({ producerId, from, to: offset(new ByteReader(value).int64()) })
    } else {
      const record = scheduleCodec.decode({ key, value })
      if (record !== undefined) this.#track(record)
    }
  }

  /** Returns the topics that have schedules. */
  scheduleTopics(): ReadonlySet<string> {
    return new Set(Array.from(this.summaries.values(), ({ entry }) => entry.topic))
  }

  /** Returns the lane of the incoming entries, the schedules or the receipts, unless it is empty. */
  sharedLane(kind: SharedKind): Lane | undefined {
    return this.lanes.get(sharedLaneNames[kind])
  }

  /** Keeps the entries of a transactional batch out of their lanes. Must be called before they are replayed. */
  hold(batch: HeldBatch, draft: RowDraft): void {
    this.#trackHeld(batch)
    draft.put(heldKey(batch), new ByteWriter(8).int64(batch.to).finish())
  }

  replay(record: ScheduleRecord, draft: RowDraft): void {
    const { key = new Uint8Array(0), value } = scheduleCodec.encode(record)
    draft.put(key, value)
    if (record.type !== 'entry') {
      this.#track(record)
      return
    }
    const { id, bytes } = record
    const [before, after] = [draft.headers.get(id), bytes && entryHeaderOf(bytes)]
    draft.headers.set(id, after)
    if (bytes !== undefined && after !== undefined && isSchedule(after))
      this.summaries.set(id, summaryOf(decodeEntry(bytes)))
    else if (before !== undefined && isSchedule(before)) this.summaries.delete(id)
    if (this.#isHeld(id)) return
    if (before !== undefined) this.#removeFromLane(id, before, draft)
    if (after !== undefined) this.#addToLane(id, after, draft)
  }

  /** Returns the oldest batch of the producer's open transaction. */
  firstHeld(producerId: number): HeldBatch | undefined {
    return this.#held.get(producerId)?.[0]
  }

  /** Whether any entry may have a delay or a deduplication window. */
  hasWaitingEntries(): boolean {
    const isWaiting = ({ kind }: Lane): boolean => kind !== 'repeat' && kind !== 'dead'
    return this.#held.size > 0 || this.lanes.values().some(isWaiting)
  }

  /** Moves the entries of `firstHeld` into their lanes on commit, or deletes them on abort. */
  release(batch: HeldBatch, isCommit: boolean, draft: RowDraft): void {
    const batches = this.#held.get(batch.producerId)
    batches?.shift()
    if (batches?.length === 0) this.#held.delete(batch.producerId)
    draft.put(heldKey(batch), undefined)
    for (let id = batch.from; id < batch.to; id = offset(id + 1)) {
      const header = draft.headers.get(id)
      if (header === undefined) continue
      if (isCommit) this.#addToLane(id, header, draft)
      else draft.put(entryKey(id), undefined)
    }
  }

  /** Finishes a draft by writing the counts of the lanes and senders that it changed. */
  finish(draft: RowDraft): void {
    this.senders.save(draft)
    for (const lane of draft.lanes) {
      if (lane.count === 0) this.lanes.delete(nameOf(lane.key.subarray(1)))
      const value = new ByteWriter(64).text(lane.topic).varint(lane.count).finish()
      draft.put(lane.key, lane.count === 0 ? undefined : value)
    }
  }

  #addToLane(id: Offset, header: EntryHeader, draft: RowDraft): void {
    const position = { dueMs: header.dueMs, id }
    const lane = this.#laneOf(header, position)
    if (lane.count === 0 || comparePositions(position, lane.first) < 0) lane.first = position
    lane.count += 1
    this.senders.add(header.principal, 1)
    draft.lanes.add(lane)
    const value = allocateFromSlab(4)
    setInt32(value, 0, header.entryBytes)
    draft.put(laneRowKey(lane, position), value)
  }

  #removeFromLane(id: Offset, header: EntryHeader, draft: RowDraft): void {
    const lane = this.#laneOf(header, start)
    lane.count -= 1
    this.senders.add(header.principal, -1)
    draft.lanes.add(lane)
    draft.put(laneRowKey(lane, { dueMs: header.dueMs, id }), undefined)
  }

  #laneOf({ lane: bytes, topic }: Pick<EntryHeader, 'lane' | 'topic'>, first: LanePosition): Lane {
    const name = nameOf(bytes)
    const known = this.lanes.get(name)
    if (known !== undefined) return known
    const target = readLane(new ByteReader(bytes))
    const key = Uint8Array.of(keyTypes.lane, ...bytes)
    const lane = { ...target, topic, targetKey: partitionKey(target), key, count: 0, first }
    this.lanes.set(name, lane)
    return lane
  }

  #track(record: ScheduleRecord): void {
    if (record.type === 'delivery')
      this.deliveries.set(partitionKey(record.delivery), record.delivery)
    if (record.type === 'delivery-ended') this.deliveries.delete(partitionKey(record.target))
    if (record.type !== 'flow' || !isRowOf('c', record.key)) return
    const { dead = 0 } = record.value === undefined ? {} : decodeRow('c', record.value)
    if (dead > 0) this.deadFlowJobs.set(rowNameOf(record.key), dead)
    else this.deadFlowJobs.delete(rowNameOf(record.key))
  }

  #trackHeld(batch: HeldBatch): void {
    this.#held.getOrInsert(batch.producerId, []).push(batch)
  }

  #isHeld(id: Offset): boolean {
    for (const batches of this.#held.values()) {
      if (id < (batches[0]?.from ?? 0)) continue
      if (id < (batches.findLast(({ from }) => from <= id)?.to ?? 0)) return true
    }
    return false
  }
}

/** Returns a negative number if `left` is delivered first. */
export function comparePositions(left: LanePosition, right: LanePosition): number {
  return left.dueMs === right.dueMs ? left.id - right.id : left.dueMs - right.dueMs
}

/** The key of an entry's row in its lane. */
export function laneRowKey(lane: Pick<Lane, 'key'>, { dueMs, id }: LanePosition): Uint8Array {
  const key = allocateFromSlab(17 + laneBytes)
  key.set(lane.key)
  setInt64(key, 1 + laneBytes, dueMs)
  setInt64(key, 9 + laneBytes, id)
  return key
}

/** Returns a key that sorts after all rows of the lane with this key. */
export function laneEnd(key: Uint8Array): Uint8Array {
  return Uint8Array.of(...key, 0xff)
}

/** An entry's row in its lane. */
export interface LaneRow extends LanePosition {
  readonly entryBytes: number
}

export function laneRowOf({ key, value }: Row): LaneRow {
  const reader = new ByteReader(key, 1 + laneBytes)
  const entryBytes = new ByteReader(value).int32()
  return { dueMs: reader.int64(), id: offset(reader.int64()), entryBytes }
}

function heldKey({ producerId, from }: HeldBatch): Uint8Array {
  return new ByteWriter(17).uint8(keyTypes.held).int64(producerId).int64(from).finish()
}

/** Returns a string that identifies a short key in a map. */
export function nameOf(key: Uint8Array): string {
  return String(Reflect.apply(String.fromCharCode, undefined, key))
}

/**
 * Counts the entries in the lanes of one `__scheduled` partition by their principal, so that one sender cannot use up
 * `scheduled.pending.max.records`. The counts are rows of the index. Releases up to 0.3.3 do not maintain those rows,
 * so the index counts again if their sum differs from that of the lanes.
 */
export class SenderCounts {
  readonly #counts = new Map<string, number>()
  /** The principals whose rows are out of date. */
  readonly #changed = new Set<string>()
  #total = 0

  total(): number {
    return this.#total
  }

  /** Returns an error if the principal has used up its share of `countMax`. */
  rejectSender(principal: string, countMax: number): Rejection | undefined {
    const ownCount = this.#counts.get(principal) ?? 0
    if (hasShare(ownCount, this.#total, countMax)) return undefined
    const message = `${principal} has ${ownCount} of the ${this.#total} records in a partition of ${scheduledTopic}, which is its share of scheduled.pending.max.records (${countMax}): wait for deliveries, cancel records or raise the limit`
    return reject('POLICY_VIOLATION', message)
  }

  /** A count that an older release left too low stays at zero. */
  add(principal: string, change: number): void {
    const before = this.#counts.get(principal) ?? 0
    const count = Math.max(0, before + change)
    if (count === 0) this.#counts.delete(principal)
    else this.#counts.set(principal, count)
    this.#total += count - before
    this.#changed.add(principal)
  }

  clear(): void {
    for (const [principal, count] of this.#counts) this.add(principal, -count)
  }

  restore(key: Uint8Array, value: Uint8Array): void {
    const principal = new ByteReader(key, 1).text()
    this.add(principal, new ByteReader(value).varint())
    this.#changed.delete(principal)
  }

  /** Writes the rows that have changed. An undefined value deletes a row. */
  save(rows: { readonly put: (key: Uint8Array, value: Uint8Array | undefined) => void }): void {
    for (const principal of this.#changed) {
      const key = new ByteWriter(64).uint8(keyTypes.sender).text(principal).finish()
      const count = this.#counts.get(principal)
      rows.put(key, count === undefined ? undefined : new ByteWriter(8).varint(count).finish())
    }
    this.#changed.clear()
  }
}
