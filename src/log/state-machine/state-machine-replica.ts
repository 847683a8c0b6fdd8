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
import { reject, type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import {
  forEachBatch,
  isControl,
  leaderEpoch,
  nextOffset,
} from '../../protocol/core/record/batch-header.ts'
import { RecordCursor, type RecordView } from '../../protocol/core/record/batch-reader.ts'
import { type KeyedRecord, type StateMachine } from './core/state-machine.ts'
import { type Clock, type Timer } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type LeaderLog } from './leader-log.ts'
import { type ReplicaLog } from './replica-log.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type StateMachineSpec, type CoordinatorShard } from './coordinator-shard.ts'
import { LeaderTerm } from './leader-term.ts'

/** While an append is being replicated, the next decisions are batched for at most this long. */
const lingerMs = 5
const readRetryMs = 200
/** No request waits for a follower's state, so it replays in batches instead of competing with each append. */
const followerReplayDelayMs = 500

export interface StateMachineReplicaOptions<M extends StateMachine<R>, R> {
  readonly plan: StateMachineSpec<M, R>
  readonly log: ReplicaLog
  readonly clock: Clock
  readonly telemetry: Telemetry
  /** Called when the shard is loaded or unloaded. */
  readonly changed: () => void
}

interface ActiveShard<M extends StateMachine<R>, R> {
  readonly term: LeaderTerm<R>
  readonly shard: CoordinatorShard<M, R>
}

export class StateMachineReplica<M extends StateMachine<R>, R> {
  readonly #options: StateMachineReplicaOptions<M, R>
  readonly #cursor = new RecordCursor()
  #machine: M
  /** The offset after the last replayed record, and that record's leader epoch. */
  #end: Offset
  #epoch: Epoch | undefined
  #active: ActiveShard<M, R> | undefined
  readonly #logChanged = new Notifier()
  /** Whether the log has changed since the replay loop last checked it. */
  #hasLogChanged = false
  #followerTimer: Timer | undefined

  /** For estimates only: the state may be incomplete or uncommitted. */
  get machine(): M {
    return this.#machine
  }

  constructor(options: StateMachineReplicaOptions<M, R>) {
    this.#options = options
    this.#machine = options.plan.createStateMachine(options.log.partition)
    this.#end = options.log.startOffset()
  }

  /** Returns the shard if it is loaded, or the reason why it is not. */
  shard(): Outcome<CoordinatorShard<M, R>> {
    const { log, plan } = this.#options
    if (this.#active?.term.isActive() === true) return { ok: true, value: this.#active.shard }
    // A term can end without any change to the log, so wake the replay loop.
    if (this.#active !== undefined) this.#wake()
    if (log.leadership() === undefined) return notCoordinator(plan.topic, log.partition)
    const message = `${plan.topic}-${log.partition} is being loaded: try again shortly.`
    return reject('COORDINATOR_LOAD_IN_PROGRESS', message)
  }

  /** Replays the log until `signal` aborts or the replica is removed from this broker. */
  async run(signal: AbortSignal): Promise<void> {
    const { log, clock } = this.#options
    log.retainTombstonesFrom(() => this.#end)
    log.watch(() => {
      // An active term has already replayed whatever it appends.
      if (this.#active?.term.isActive() === true && !log.isDropped()) return
      const isFollower = this.#active === undefined && log.leadership() === undefined
      if (!isFollower || log.isDropped() || signal.aborted) this.#wake()
      else this.#followerTimer ??= clock.after(followerReplayDelayMs, this.#wake.bind(this))
    })
    while (!signal.aborted && !log.isDropped()) {
      this.#hasLogChanged = false
      if (this.#active?.term.isActive() === false) this.#deactivate()
      const isCaughtUp = this.#active !== undefined || (await this.#catchUp(signal))
      const timeout = isCaughtUp ? {} : { timeout: { clock, ms: readRetryMs } }
      await this.#logChanged.until(() => this.#hasLogChanged, { signal, ...timeout })
    }
    this.#followerTimer?.cancel()
    this.#deactivate()
  }

  #wake(): void {
    this.#followerTimer?.cancel()
    this.#followerTimer = undefined
    this.#hasLogChanged = true
    this.#logChanged.notify()
  }

  /**
   * Replays all records that may be replayed now, then activates the shard if this node leads. Returns false if the log
   * cannot be read.
   */
  async #catchUp(signal: AbortSignal): Promise<boolean> {
    const { log } = this.#options
    while (!signal.aborted) {
      if (!log.canResumeFrom(this.#end, this.#epoch)) this.#reset()
      const leaderLog = log.leadership()
      const upTo = leaderLog === undefined ? log.highWatermark() : log.endOffset()
      if (this.#end >= upTo) {
        // Reaching the epoch's start offset is not enough: a full directory that reopens may restore records beyond it.
        if (leaderLog !== undefined && log.highWatermark() >= upTo) this.#activate(leaderLog)
        return true
      }
      if (this.#epoch === undefined) await log.tombstonesRetained()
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

  #activate(leaderLog: LeaderLog): void {
    const { log, plan, clock } = this.#options
    const term = new LeaderTerm<R>({
      log: leaderLog,
      clock,
      lingerMs,
      endOffset: this.#end,
      encode: plan.codec.encode,
      replay: (records, baseOffset) => {
        for (const [index, record] of records.entries())
          this.#machine.replay(record, offset(baseOffset + index))
        this.#end = offset(baseOffset + records.length)
        this.#epoch = leaderLog.epoch
      },
      endedError: () => notCoordinator(plan.topic, log.partition),
    })
    const shard: CoordinatorShard<M, R> = {
      partition: log.partition,
      epoch: term.epoch,
      signal: term.signal,
      // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every request
      execute: (decide, { deadlineAtMs, allowsStale, principal }) =>
        term.execute(() => decide(this.#machine), deadlineAtMs, allowsStale, principal),
    }
    this.#active = { term, shard }
    this.#reportChange('coordinator-active', term)
  }

  #deactivate(): void {
    if (this.#active === undefined) return
    const { term } = this.#active
    this.#active = undefined
    // The term ended although this node still leads, so the state may not match the log. The log has more records than
    // were replayed or, after a bug, fewer.
    if (term.signal.aborted && this.#options.log.leadership()?.epoch === term.epoch) this.#reset()
    term.end()
    this.#reportChange('coordinator-inactive', term)
  }

  #reset(): void {
    const { plan, log } = this.#options
    this.#machine = plan.createStateMachine(log.partition)
    this.#end = log.startOffset()
    this.#epoch = undefined
  }

  #reportChange(event: string, { epoch }: LeaderTerm<R>): void {
    const { telemetry, plan, log, changed } = this.#options
    const { topic } = plan
    telemetry.log('info', event, { topic, partition: log.partition, epoch, offset: this.#end })
    changed()
  }
}

function keyedRecordOf(view: RecordView): KeyedRecord {
  const key = view.key()
  const value = view.value()
  if (key && value) return { key, value }
  return { ...(key && { key }), ...(value && { value }) }
}

/** The error of a broker that is not the coordinator for a partition. */
export function notCoordinator(topic: string, partition: PartitionIndex): Rejection {
  const message = `This broker does not lead ${topic}-${partition}: find the coordinator again.`
  return reject('NOT_COORDINATOR', message)
}
