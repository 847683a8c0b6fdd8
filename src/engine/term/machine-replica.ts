/**
 * Runs the state machine of one partition replica. Every replica replays committed records, so a new leader has little
 * left to load. The leader replays to its log end offset, and activates the shard once the high watermark reaches that
 * offset. Before that, the state may include changes that the next leader will not have.
 *
 * Invariants:
 * - The state equals the replay of the log up to `#end`. If the log is truncated below that offset or fetched again
 *   from the start, the state is discarded.
 * - While a term is active, only the term changes the state.
 */
import { offset, type Epoch, type Offset, type PartitionIndex } from '../../base/id.ts'
import { reject, type Outcome, type Rejection } from '../../core/api/error-code.ts'
import { forEachBatch, isControl, leaderEpoch, nextOffset } from '../../core/record/batch-header.ts'
import { RecordCursor, type RecordView } from '../../core/record/batch-reader.ts'
import { type KeyedRecord, type Machine } from '../../core/term/machine.ts'
import { type Clock } from '../ports/clock.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type LedLog } from './led-log.ts'
import { type ReplicaLog } from './replica-log.ts'
import { Notifier } from '../runtime/bell.ts'
import { type MachinePlan, type CoordinatorShard } from './seat.ts'
import { Term } from './term.ts'

/** While an append is being replicated, the next decisions are batched for at most this long. */
const gatherMs = 5
const readAgainMs = 200

export interface MachineReplicaOptions<M extends Machine<R>, R> {
  readonly plan: MachinePlan<M, R>
  readonly log: ReplicaLog
  readonly clock: Clock
  readonly telemetry: Telemetry
  /** Called when the shard is loaded or unloaded. */
  readonly changed: () => void
}

interface ActiveShard<M extends Machine<R>, R> {
  readonly term: Term<R>
  readonly shard: CoordinatorShard<M, R>
}

export class MachineReplica<M extends Machine<R>, R> {
  readonly #options: MachineReplicaOptions<M, R>
  readonly #cursor = new RecordCursor()
  #machine: M
  /** The offset after the last replayed record, and that record's leader epoch. */
  #end: Offset
  #epoch: Epoch | undefined
  #taken: ActiveShard<M, R> | undefined
  readonly #moved = new Notifier()
  /** Whether the log has changed since the replay loop last checked it. */
  #hasMoved = false

  constructor(options: MachineReplicaOptions<M, R>) {
    this.#options = options
    this.#machine = options.plan.newMachine(options.log.partition)
    this.#end = options.log.startOffset()
  }

  /** Returns the shard if it is loaded, or the reason why it is not. */
  shard(): Outcome<CoordinatorShard<M, R>> {
    const { log, plan } = this.#options
    if (this.#taken?.term.isOn() === true) return { ok: true, value: this.#taken.shard }
    // A term can end without any change to the log, so wake the replay loop.
    if (this.#taken !== undefined) this.#look()
    if (log.leadership() === undefined) return notCoordinator(plan.topic, log.partition)
    const message = `${plan.topic}-${log.partition} is being loaded: try again shortly.`
    return reject('COORDINATOR_LOAD_IN_PROGRESS', message)
  }

  /** Replays the log until `signal` aborts or the replica is removed from this broker. */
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
    this.#moved.notify()
  }

  /**
   * Replays all records that may be replayed now, then activates the shard if this node leads. Returns false if the log
   * cannot be read.
   */
  async #catchUp(signal: AbortSignal): Promise<boolean> {
    const { log } = this.#options
    while (!signal.aborted) {
      if (!log.goesOnFrom(this.#end, this.#epoch)) this.#forget()
      const led = log.leadership()
      const upTo = led === undefined ? log.highWatermark() : log.endOffset()
      if (this.#end >= upTo) {
        // Reaching the epoch's start offset is not enough: a full directory that reopens may restore records beyond it.
        if (led !== undefined && log.highWatermark() >= upTo) this.#activate(led)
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

  #activate(led: LedLog): void {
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
    const shard: CoordinatorShard<M, R> = {
      partition: log.partition,
      epoch: term.epoch,
      signal: term.signal,
      execute: async (decide, { deadlineAtMs, mayBeOld }) =>
        term.execute(() => decide(this.#machine), deadlineAtMs, mayBeOld),
    }
    this.#taken = { term, shard }
    this.#reportChange('coordinator-active', term)
  }

  #leave(): void {
    if (this.#taken === undefined) return
    const { term } = this.#taken
    this.#taken = undefined
    // The term ended although this node still leads, so the state may not match the log. The log has more records than
    // were replayed or, after a bug, fewer.
    if (term.signal.aborted && this.#options.log.leadership()?.epoch === term.epoch) this.#forget()
    term.end()
    this.#reportChange('coordinator-inactive', term)
  }

  #forget(): void {
    const { plan, log } = this.#options
    this.#machine = plan.newMachine(log.partition)
    this.#end = log.startOffset()
    this.#epoch = undefined
  }

  #reportChange(event: string, { epoch }: Term<R>): void {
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

/** The error of a broker that is not the coordinator for a partition. */
export function notCoordinator(topic: string, partition: PartitionIndex): Rejection {
  const message = `This broker does not lead ${topic}-${partition}: find the coordinator again.`
  return reject('NOT_COORDINATOR', message)
}
