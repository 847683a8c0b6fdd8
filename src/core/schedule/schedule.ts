/**
 * The state of one partition of `__scheduled`: the replay of its committed records. Entries are rows of an index
 * and not in memory. A lane is the entries of one kind for one target, as rows in the order of their times;
 * memory has a few numbers for each lane. `engine/schedule` reads and writes the rows.
 *
 * Invariants:
 * - Each entry is in one lane, or is held: its transaction has no marker yet.
 * - A lane's `count` is the number of its rows, and none of them lies before its `first`.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts'
import { setInt32, setInt64 } from '../../base/fields.ts'
import { offset, type Offset } from '../../base/id.ts'
import {
  laneBytes,
  placingOf,
  readLane,
  targetKey,
  type EntryKind,
  type Placing,
  type Target,
} from './entry.ts'
import {
  entryKey,
  keyTypes,
  scheduleCodec,
  smallBytes,
  type ScheduleRecord,
  type Shipment,
} from './records.ts'

export interface Row {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export type RowChange =
  | ({ readonly type: 'put' } & Row)
  | { readonly type: 'delete'; readonly key: Uint8Array }

/** The place of an entry in its lane. */
export interface LanePlace {
  readonly dueMs: number
  readonly id: Offset
}

export interface Lane extends Target {
  readonly kind: EntryKind
  readonly topic: string
  readonly targetKey: string
  /** The key of the row with its count. The keys of its entries' rows begin with it. */
  readonly key: Uint8Array
  count: number
  /** Scans begin here, behind the rows that were deleted: LevelDB would step over each of those. */
  first: LanePlace
}

/** The ids of one batch of an open transaction. */
export interface HeldBatch {
  readonly producerId: number
  readonly from: Offset
  readonly to: Offset
}

/** The changes of one write to the index. */
export class RowDraft {
  readonly changes: RowChange[] = []
  /** Entries as the index has them after `changes`. The caller looks up those first that it is about to change. */
  readonly placings = new Map<number, Placing | undefined>()
  readonly lanes = new Set<Lane>()

  put(key: Uint8Array, value: Uint8Array | undefined): void {
    this.changes.push(value === undefined ? { type: 'delete', key } : { type: 'put', key, value })
  }
}

const start: LanePlace = { dueMs: 0, id: offset(0) }

export class Schedule {
  readonly lanes = new Map<string, Lane>()
  /** By target: each has one at most. */
  readonly shipments = new Map<string, Shipment>()
  readonly #held = new Map<number, HeldBatch[]>()

  /** Takes the row of a shipment, a held batch or a lane back into memory. */
  restore({ key, value }: Row): void {
    if (key[0] === keyTypes.lane) {
      const reader = new ByteReader(value)
      this.#laneOf({ lane: key.subarray(1), topic: reader.text() }, start).count = reader.varint()
    } else if (key[0] === keyTypes.held) {
      const reader = new ByteReader(key, 1)
      const [producerId, from] = [reader.int64(), offset(reader.int64())]
      this.#noteHeld({ producerId, from, to: offset(new ByteReader(value).int64()) })
    } else {
      const record = scheduleCodec.decode({ key, value })
      if (record !== undefined) this.#noteShipment(record)
    }
  }

  /** Holds the entries of a transaction's batch back from their lanes. To be called before they are replayed. */
  hold(batch: HeldBatch, draft: RowDraft): void {
    this.#noteHeld(batch)
    draft.put(heldKey(batch), new ByteWriter(8).int64(batch.to).finish())
  }

  replay(record: ScheduleRecord, draft: RowDraft): void {
    const { key = new Uint8Array(0), value } = scheduleCodec.encode(record)
    draft.put(key, value)
    if (record.type !== 'entry') {
      this.#noteShipment(record)
      return
    }
    const { id, bytes } = record
    const [before, after] = [draft.placings.get(id), bytes && placingOf(bytes)]
    draft.placings.set(id, after)
    if (this.#isHeld(id)) return
    if (before !== undefined) this.#leave(id, before, draft)
    if (after !== undefined) this.#enter(id, after, draft)
  }

  /** The oldest batch that a producer's open transaction has written. */
  firstHeld(producerId: number): HeldBatch | undefined {
    return this.#held.get(producerId)?.[0]
  }

  /** Lets the entries of `firstHeld` into their lanes, or deletes them. */
  release(batch: HeldBatch, isCommit: boolean, draft: RowDraft): void {
    const batches = this.#held.get(batch.producerId)
    batches?.shift()
    if (batches?.length === 0) this.#held.delete(batch.producerId)
    draft.put(heldKey(batch), undefined)
    for (let id = batch.from; id < batch.to; id = offset(id + 1)) {
      const placing = draft.placings.get(id)
      if (placing === undefined) continue
      if (isCommit) this.#enter(id, placing, draft)
      else draft.put(entryKey(id), undefined)
    }
  }

  /** Ends a draft with the counts of the lanes that it changed. */
  seal(draft: RowDraft): void {
    for (const lane of draft.lanes) {
      if (lane.count === 0) this.lanes.delete(nameOf(lane.key.subarray(1)))
      const value = new ByteWriter(64).text(lane.topic).varint(lane.count).finish()
      draft.put(lane.key, lane.count === 0 ? undefined : value)
    }
  }

  #enter(id: Offset, placing: Placing, draft: RowDraft): void {
    const place = { dueMs: placing.dueMs, id }
    const lane = this.#laneOf(placing, place)
    if (lane.count === 0 || comparePlaces(place, lane.first) < 0) lane.first = place
    lane.count += 1
    draft.lanes.add(lane)
    const value = smallBytes(4)
    setInt32(value, 0, placing.entryBytes)
    draft.put(laneRowKey(lane, place), value)
  }

  #leave(id: Offset, placing: Placing, draft: RowDraft): void {
    const lane = this.#laneOf(placing, start)
    lane.count -= 1
    draft.lanes.add(lane)
    draft.put(laneRowKey(lane, { dueMs: placing.dueMs, id }), undefined)
  }

  #laneOf({ lane: bytes, topic }: Pick<Placing, 'lane' | 'topic'>, first: LanePlace): Lane {
    const name = nameOf(bytes)
    const known = this.lanes.get(name)
    if (known !== undefined) return known
    const of = readLane(new ByteReader(bytes))
    const key = Uint8Array.of(keyTypes.lane, ...bytes)
    const lane = { ...of, topic, targetKey: targetKey(of), key, count: 0, first }
    this.lanes.set(name, lane)
    return lane
  }

  #noteShipment(record: ScheduleRecord): void {
    if (record.type === 'shipment') this.shipments.set(targetKey(record.shipment), record.shipment)
    if (record.type === 'shipment-ended') this.shipments.delete(targetKey(record.target))
  }

  #noteHeld(batch: HeldBatch): void {
    const batches = this.#held.get(batch.producerId)
    if (batches === undefined) this.#held.set(batch.producerId, [batch])
    else batches.push(batch)
  }

  #isHeld(id: Offset): boolean {
    for (const batches of this.#held.values()) {
      if (id < (batches[0]?.from ?? 0)) continue
      if (id < (batches.findLast(({ from }) => from <= id)?.to ?? 0)) return true
    }
    return false
  }
}

/** Negative when `left` is delivered first. */
export function comparePlaces(left: LanePlace, right: LanePlace): number {
  return left.dueMs === right.dueMs ? left.id - right.id : left.dueMs - right.dueMs
}

/** The key of an entry's row in its lane. */
export function laneRowKey(lane: Pick<Lane, 'key'>, { dueMs, id }: LanePlace): Uint8Array {
  const key = smallBytes(17 + laneBytes)
  key.set(lane.key)
  setInt64(key, 1 + laneBytes, dueMs)
  setInt64(key, 9 + laneBytes, id)
  return key
}

/** A key behind all rows of the lane that has this key. */
export function laneEnd(key: Uint8Array): Uint8Array {
  return Uint8Array.of(...key, 0xff)
}

/** An entry as its lane has it. */
export interface LaneRow extends LanePlace {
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

function nameOf(lane: Uint8Array): string {
  return String(Reflect.apply(String.fromCharCode, undefined, lane))
}
