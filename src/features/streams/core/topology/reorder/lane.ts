/**
 * One input of a reorder buffer. It queues the records and table writes that arrive before their turn, and says how far
 * its input has advanced. `ReorderBuffer` decides whose turn it is.
 */
import { present } from '../../../../../base/assert.ts'
import { type RecordHandler } from '../operator.ts'
import { type StreamRecord } from '../record.ts'
import { type PastRows, type Undo, UndoLog } from '../stores/undo-log.ts'
import { type TaskClock, type ClockInput, lowestMs, lowestPassableMs } from '../time/task-clock.ts'
import { HeldRecordCodec } from './held-record.ts'
import { type LanePlan } from './reorder-plan.ts'
import { type Entry, type LaneQueue } from './reorder-store.ts'

type Handler = RecordHandler<unknown, unknown>
type EntryTime = Pick<Entry, 'stampMs' | 'watermarkMs'>

export interface LaneHost {
  readonly clock: TaskClock
  /** True if no other lane can still get an entry that precedes this one. */
  readonly isTurnOf: (lane: Lane, orderMs: number) => boolean
  readonly hasCapacity: () => boolean
  /** Releases the entries of all lanes early, so that one that cannot wait does not overtake them. */
  readonly releaseAll: () => void
  readonly onUnstorable: () => void
}

/** A store as the operators after a lane see it: a write happens when the lane releases its undo. */
export interface DelayedStore {
  readonly undoLog: UndoLog
  readonly past?: PastRows
}

export class Lane {
  readonly plan: LanePlan
  readonly queue: LaneQueue
  readonly input: ClockInput
  /** By store name. */
  readonly stores = new Map<string, Required<DelayedStore>>()
  readonly #host: LaneHost
  readonly #upstream: readonly ClockInput[]
  readonly #codec: HeldRecordCodec
  /** In a lane that sorts, the highest stamp among the queued records of each key. */
  readonly #keyStampsMs = new Map<string, number>()
  #handler: Handler | undefined

  constructor(plan: LanePlan, queue: LaneQueue, host: LaneHost) {
    this.plan = plan
    this.queue = queue
    this.#host = host
    this.#codec = new HeldRecordCodec(plan.from)
    this.#upstream = host.clock.inputs(plan.upstreamClocks)
    this.input = host.clock.input(plan.clock)
    // A clock that is behind its lane has timers to come.
    this.input.ofLane = () =>
      Math.min(this.passableMs, this.input.ms < this.watermarkMs ? this.input.ms : Infinity)
    if (plan.sorting !== undefined)
      for (const { rowId, stampMs } of queue.storedEntries()) this.#keyStampsMs.set(rowId, stampMs)
  }

  /** The time by which the next entry is ordered, or Infinity. */
  get headMs(): number {
    const { head } = this.queue
    return head === undefined ? Infinity : orderMsOf(head)
  }

  get watermarkMs(): number {
    const upstreamMs = lowestMs(this.#upstream)
    if (this.plan.sorting !== undefined) return Math.min(this.headMs, upstreamMs)
    return this.queue.head?.watermarkMs ?? upstreamMs
  }

  /** The highest stamp that is certain to precede the lane's remaining entries. */
  get passableMs(): number {
    if (this.plan.sorting === undefined && this.queue.head !== undefined) return this.headMs - 1
    return Math.min(this.headMs - 1, lowestPassableMs(this.#upstream))
  }

  isDue(orderMs: number): boolean {
    if (this.plan.sorting === undefined) return this.#host.isTurnOf(this, orderMs)
    return orderMs <= Math.max(lowestMs(this.#upstream), lowestPassableMs(this.#upstream))
  }

  /** Puts the lane before a handler. A lane that sorts does so by `timeOf`. */
  connect(handler: Handler, timeOf?: (record: StreamRecord<unknown, unknown>) => number): Handler {
    const { clock } = this.#host
    this.#handler = handler
    return (record) => {
      const watermarkMs = lowestMs(this.#upstream)
      const stampMs = timeOf?.(record) ?? clock.stampMs
      // A task that still uses stream time sends responses without stamps.
      if (stampMs === -1 && this.plan.resolvesResponses === true) this.#host.releaseAll()
      else if (!this.#mayBypass({ stampMs, watermarkMs }, this.input.ms < watermarkMs)) {
        const row = this.#codec.encode(record)
        if (row !== undefined) {
          this.#addRecord(record.key, { store: '', rowId: '', row, stampMs, watermarkMs })
          return
        }
        this.#host.onUnstorable()
        this.#host.releaseAll()
      }
      handler(record)
    }
  }

  /** Delays the writes to a store. `clock` is that of the stage that writes it. */
  delayStore(store: string, source: DelayedStore, clock: TaskClock): PastRows {
    const undoLog = new UndoLog()
    const upstream = clock.inputs(this.plan.upstreamClocks)
    const { resolvesResponses = false } = this.plan
    source.undoLog.listeners.push((undo) => {
      // A subscription has the watermark as its stamp. That goes back if records are reprocessed after a crash.
      const time = {
        stampMs: resolvesResponses ? -1 : clock.stampMs,
        watermarkMs: lowestMs(upstream),
      }
      if (resolvesResponses && time.watermarkMs < this.queue.tailMs) this.#host.releaseAll()
      if (this.#mayBypass(time, false)) undoLog.add(undo)
      else {
        const { rowId, row, fromMs, toMs } = undo()
        const { stampMs, watermarkMs } = time
        this.queue.add({ store, rowId, row, stampMs, watermarkMs, fromMs, toMs })
      }
    })
    const past: PastRows = {
      timeMs: () =>
        this.queue.head === undefined ? (source.past?.timeMs() ?? Infinity) : this.input.ms,
      find: (rowId, atMs) =>
        this.queue.findUndo(store, rowId, atMs) ?? source.past?.find(rowId, atMs),
    }
    this.stores.set(store, { undoLog, past })
    return past
  }

  /** Returns false if the task is busy with asynchronous calls. */
  tryRelease(): boolean {
    if (!this.#host.hasCapacity()) return false
    this.release()
    return true
  }

  /** Passes the next entry on. */
  release(): void {
    const entry = this.queue.shift()
    const { store, rowId, row, stampMs } = entry
    if (this.#keyStampsMs.get(rowId) === stampMs) this.#keyStampsMs.delete(rowId)
    this.#host.clock.release(this.plan.from, stampMs, () => {
      if (store !== '') this.stores.get(store)?.undoLog.add((): Undo => entry)
      else this.#handler?.(this.#codec.decode(present(row, 'a queued record')))
    })
  }

  /** While a timer fires, the clock has not reached the progress of its inputs yet. */
  #mayBypass(time: EntryTime, isClockBehind: boolean): boolean {
    if (time.watermarkMs === Infinity) return true // the lane has no input that gives it a time
    if (isClockBehind || this.#host.clock.isFiring) return false
    return this.queue.head === undefined && this.isDue(orderMsOf(time))
  }

  #addRecord(key: unknown, entry: Entry): void {
    const { sorting } = this.plan
    if (sorting === undefined) this.queue.add(entry)
    else {
      const rowId = this.#codec.idOf(key)
      const keyMs = Math.max(orderMsOf(entry), this.#keyStampsMs.get(rowId) ?? -1)
      // It is too late to sort a record that is behind the watermark, so it follows the earlier records of its key.
      const stampMs =
        sorting.keepsKeyOrder || entry.stampMs < entry.watermarkMs ? keyMs : entry.stampMs
      this.#keyStampsMs.set(rowId, keyMs)
      this.queue.add({ ...entry, rowId, stampMs }, stampMs)
    }
  }
}

/** A timer's result has no stamp, and a record's stamp may be ahead of a watermark that another input holds back. */
function orderMsOf({ stampMs, watermarkMs }: EntryTime): number {
  return Math.max(stampMs, watermarkMs)
}
