/**
 * The machine of one replica of a partition. Every replica replays committed records, so that a new leader
 * has only the last few to replay. The leader replays to the end of its log and takes the seat once its high
 * watermark has reached that end: before that the machine may hold changes that the next leader will not have.
 *
 * Invariants:
 * - The machine is the replay of the log up to `#end`. When the log is cut below that or fetched anew, the
 *   machine is thrown away.
 * - While a term is on, only the term changes the machine.
 */
import { offset, type Epoch, type Offset, type PartitionIndex } from '../../base/id.ts'
import { refuse, type Outcome, type Refusal } from '../../core/api/error-code.ts'
import { forEachBatch, isControl, leaderEpoch, nextOffset } from '../../core/record/batch-header.ts'
import { RecordCursor, type RecordView } from '../../core/record/batch-reader.ts'
import { type KeyedRecord, type Machine } from '../../core/term/machine.ts'
import { type Clock } from '../ports/clock.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type LedLog } from './led-log.ts'
import { type ReplicaLog } from './replica-log.ts'
import { Bell } from '../runtime/bell.ts'
import { type MachinePlan, type Seat } from './seat.ts'
import { Term } from './term.ts'

/** While an append is on its way to the other replicas, the next decisions are gathered for so long at most. */
const gatherMs = 5
const readAgainMs = 200

export interface MachineReplicaOptions<M extends Machine<R>, R> {
  readonly plan: MachinePlan<M, R>
  readonly log: ReplicaLog
  readonly clock: Clock
  readonly telemetry: Telemetry
  /** Called when the seat was taken or lost. */
  readonly changed: () => void
}

interface TakenSeat<M extends Machine<R>, R> {
  readonly term: Term<R>
  readonly seat: Seat<M, R>
}

export class MachineReplica<M extends Machine<R>, R> {
  readonly #options: MachineReplicaOptions<M, R>
  readonly #cursor = new RecordCursor()
  #machine: M
  /** Offset after the last record that was replayed, and that record's leader epoch. */
  #end: Offset
  #epoch: Epoch | undefined
  #taken: TakenSeat<M, R> | undefined
  readonly #moved = new Bell()
  /** Whether the log has moved since it was last looked at. */
  #hasMoved = false

  constructor(options: MachineReplicaOptions<M, R>) {
    this.#options = options
    this.#machine = options.plan.newMachine(options.log.partition)
    this.#end = options.log.startOffset()
  }

  /** The seat while this replica has it, else why it has none. */
  seat(): Outcome<Seat<M, R>> {
    const { log, plan } = this.#options
    if (this.#taken?.term.isOn() === true) return { ok: true, value: this.#taken.seat }
    // A term may end without a move of the log, so this looks again.
    if (this.#taken !== undefined) this.#look()
    if (log.leadership() === undefined) return notCoordinator(plan.topic, log.partition)
    const message = `${plan.topic}-${log.partition} is being loaded: try again shortly.`
    return refuse('COORDINATOR_LOAD_IN_PROGRESS', message)
  }

  /** Follows the log until `signal` aborts or the partition leaves this broker. */
  async run(signal: AbortSignal): Promise<void> {
    const { log, clock } = this.#options
    log.keepFor(() => this.#end)
    log.watch(() => {
      this.#look()
    })
    while (!signal.aborted && !log.isDropped()) {
      this.#hasMoved = false
      if (this.#taken?.term.isOn() === false) this.#leave()
      const isThere = this.#taken !== undefined || (await this.#catchUp(signal))
      const timeout = isThere ? {} : { timeout: { clock, ms: readAgainMs } }
      await this.#moved.until(() => this.#hasMoved, { signal, ...timeout })
    }
    this.#leave()
  }

  #look(): void {
    this.#hasMoved = true
    this.#moved.ring()
  }

  /**
   * Replays all records that may be replayed now, and takes the seat after the last one. False when they
   * cannot be read.
   */
  async #catchUp(signal: AbortSignal): Promise<boolean> {
    const { log } = this.#options
    while (!signal.aborted) {
      if (!log.goesOnFrom(this.#end, this.#epoch)) this.#forget()
      const led = log.leadership()
      const upTo = led === undefined ? log.highWatermark() : log.endOffset()
      if (this.#end >= upTo) {
        // The start of the epoch is not enough: a full directory that reopens may bring records back after it.
        if (led !== undefined && log.highWatermark() >= upTo) this.#takeSeat(led)
        return true
      }
      if (this.#epoch === undefined) await log.isKept()
      const slices = await log.read(this.#end, upTo)
      if (slices.length === 0) return false
      for (const slice of slices) this.#replaySlice(slice)
    }
    return true
  }

  #replaySlice(bytes: Uint8Array): void {
    const { codec } = this.#options.plan
    forEachBatch(bytes, (at) => {
      const next = nextOffset(bytes, at)
      if (next <= this.#end) return
      if (!isControl(bytes, at)) {
        this.#cursor.open(bytes, at)
        while (this.#cursor.next()) {
          const view = this.#cursor.view()
          if (view.offset < this.#end) continue
          const record = codec.decode(keyedRecordOf(view))
          if (record !== undefined) this.#machine.replay(record, view.offset)
        }
      }
      this.#end = next
      this.#epoch = leaderEpoch(bytes, at)
    })
  }

  #takeSeat(led: LedLog): void {
    const { log, plan, clock } = this.#options
    const term = new Term<R>({
      log: led,
      clock,
      gatherMs,
      endOffset: this.#end,
      encode: plan.codec.encode,
      replay: (records, baseOffset) => {
        for (const [index, record] of records.entries())
          this.#machine.replay(record, offset(baseOffset + index))
        this.#end = offset(baseOffset + records.length)
        this.#epoch = led.epoch
      },
      ended: () => notCoordinator(plan.topic, log.partition),
    })
    const seat: Seat<M, R> = {
      partition: log.partition,
      epoch: term.epoch,
      signal: term.signal,
      ask: async (decide, { deadlineAtMs, mayBeOld }) =>
        term.ask(() => decide(this.#machine), deadlineAtMs, mayBeOld),
    }
    this.#taken = { term, seat }
    this.#told('coordinator-active', term)
  }

  #leave(): void {
    if (this.#taken === undefined) return
    const { term } = this.#taken
    this.#taken = undefined
    // The term ended though this node still leads: the log has more records than the machine or, after a
    // defect, fewer.
    if (term.signal.aborted && this.#options.log.leadership()?.epoch === term.epoch) this.#forget()
    term.end()
    this.#told('coordinator-inactive', term)
  }

  #forget(): void {
    const { plan, log } = this.#options
    this.#machine = plan.newMachine(log.partition)
    this.#end = log.startOffset()
    this.#epoch = undefined
  }

  #told(event: string, { epoch }: Term<R>): void {
    const { telemetry, plan, log, changed } = this.#options
    const { topic } = plan
    telemetry.log('info', event, { topic, partition: log.partition, epoch, offset: this.#end })
    changed()
  }
}

function keyedRecordOf(view: RecordView): KeyedRecord {
  const key = view.key()
  const value = view.value()
  return { ...(key && { key }), ...(value && { value }) }
}

/** The answer of a broker that does not coordinate a partition. */
export function notCoordinator(topic: string, partition: PartitionIndex): Refusal {
  const message = `This broker does not lead ${topic}-${partition}: find the coordinator again.`
  return refuse('NOT_COORDINATOR', message)
}
