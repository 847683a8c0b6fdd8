/**
 * One replica of a `__scheduled` partition. Every replica replays committed records into its index, so a new leader has
 * only a few left to replay. On the leader, a dispatcher delivers the entries that are due.
 *
 * Invariant: a single loop opens, replays and deletes the index and steps the dispatcher, so these never interleave.
 */
import { type Moment } from '../../../../base/ages.ts'
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  type ClockReading,
  ScheduleClock,
  type AcceptedWallClock,
} from '../../core/schedule/schedule-clock.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { Backoff } from '../../../../runtime/backoff.ts'
import { longTermOf, momentOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { Dispatcher, notLeader, type OccurrenceHooks } from './dispatcher.ts'
import { ScheduleIndex } from './schedule-index.ts'
import { type ScheduleLog, type ScheduleDeps } from './schedule-deps.ts'

/** The subdirectory of a log directory that holds the indexes, each named after its partition number. */
export const indexDirectoryName = 'scheduled'

/** The longest idle time between clock reads. On the leader, it also limits how late a clock step is detected. */
const leaderIdleMs = 1000
const followerIdleMs = 10_000
const readRetryMs = 200
const faultBackoff = { initialMs: 100, maxMs: 10_000 }

export class ScheduleReplica {
  readonly log: ScheduleLog
  readonly #deps: ScheduleDeps
  readonly #clock: ScheduleClock
  readonly #occurrences: OccurrenceHooks
  readonly #woken = new Notifier()
  /** Notified after each iteration of the loop. */
  readonly #progressed = new Notifier()
  #isWoken = false
  #index: ScheduleIndex | undefined
  #dispatcher: Dispatcher | undefined
  /**
   * The log end offset when this replica was created. An index that extends beyond it belongs to an earlier replica.
   */
  #firstEnd: Offset
  /** Records from this offset on were written while this replica was in sync, so they were fresh when they arrived. */
  #freshFrom: Offset
  /** The path of an index that must be deleted before another is opened. */
  #pathToDelete: string | undefined
  /** When the dispatcher has work next, by the long-term clock. */
  #dueAtMs = Infinity

  constructor(
    deps: ScheduleDeps,
    log: ScheduleLog,
    wallClock: AcceptedWallClock,
    occurrences: OccurrenceHooks,
  ) {
    this.#occurrences = occurrences
    this.log = log
    this.#deps = deps
    this.#clock = new ScheduleClock(wallClock, this.#moment())
    this.#firstEnd = log.endOffset()
    this.#freshFrom = log.endOffset()
    log.retainTombstonesFrom(() => this.#index?.syncedEnd() ?? offset(0))
    log.watch(() => {
      this.#wake()
    })
  }

  now(): ClockReading {
    return this.#clock.read(this.#moment())
  }

  /** Returns the dispatcher if this broker leads the partition and has loaded it, and otherwise the error. */
  dispatcher(): Outcome<Dispatcher> {
    const { partition } = this.log
    const leadership = this.log.leadership()
    if (leadership === undefined) return notLeader(partition)
    const dispatcher = this.#dispatcher
    if (dispatcher?.isOpen() === true && dispatcher.epoch === leadership.epoch)
      return { ok: true, value: dispatcher }
    return leadership.rejection() ?? reject('NOT_READY', `__scheduled-${partition} is being loaded`)
  }

  /** Like `dispatcher`, but first waits until the index has replayed and deduplicated the log up to `end`, or the deadline passes. */
  async caughtUp(
    end: number,
    deadlineAtMs: number,
    stage: 'replayed' | 'deduplicated' = 'deduplicated',
  ): Promise<Outcome<Dispatcher>> {
    const { clock } = this.#deps.ports
    const isDone = (): boolean => {
      const found = this.dispatcher()
      if (!found.ok) return found.code !== 'NOT_READY'
      const { index } = found.value
      return (stage === 'replayed' ? index.position().end : index.resolvedEnd()) >= end
    }
    const timeout = { clock, ms: deadlineAtMs - clock.nowMs() }
    if (await this.#progressed.until(isDone, { timeout, signal: this.#deps.background.signal }))
      return this.dispatcher()
    return reject('NOT_READY', `__scheduled-${this.log.partition} is being loaded`)
  }

  /** Waits until `isDone` holds after an iteration of the loop, for at most `ms`. */
  async until(isDone: () => boolean, ms: number): Promise<void> {
    const timeout = { clock: this.#deps.ports.clock, ms }
    await this.#progressed.until(isDone, { timeout, signal: this.#deps.background.signal })
  }

  /** Purges the index once it has replayed the committed records. Returns false if that was not possible. */
  async purgeIndex(): Promise<boolean> {
    const end = this.log.highWatermark()
    const isReplayed = (): boolean => (this.#index?.position().end ?? -1) >= end
    await this.until(isReplayed, followerIdleMs)
    if (!isReplayed()) return this.log.isDropped()
    return (await this.#index?.purge().then(() => true, ignoreFault)) === true
  }

  /** Follows the log until `signal` aborts or the replica is removed from this broker. */
  async run(signal: AbortSignal): Promise<void> {
    const { entropy, telemetry } = this.#deps.ports
    const clock = longTermOf(this.#deps.ports.clock)
    const skipLimit = this.#deps.ports.clock.skips?.limit(() =>
      this.#dispatcher?.isDelivering() === true ? 0 : this.#dueAtMs - clock.nowMs(),
    )
    const backoff = new Backoff(faultBackoff, entropy)
    while (!signal.aborted && !this.log.isDropped()) {
      this.#isWoken = false
      try {
        const ms = await this.#runOnce()
        this.#progressed.notify()
        if (ms === followerIdleMs || this.#dispatcher !== undefined) backoff.reset()
        if (ms <= 0) await sleep(clock, 0)
        else await this.#woken.until(() => this.#isWoken, { signal, timeout: { clock, ms } })
      } catch (cause) {
        if (!(cause instanceof StorageFault || cause instanceof MalformedBytesError)) throw cause
        telemetry.log('warn', 'schedule-index-failed', { path: this.#path(), cause })
        await this.#close({ deleteIndex: true })
        await sleep(clock, backoff.nextMs(), signal)
      }
    }
    skipLimit?.cancel()
    await this.#close({ deleteIndex: this.log.isDropped() })
    this.#progressed.notify()
    await this.#deleteStaleIndex().catch(ignoreFault)
  }

  /** Runs one iteration, and resolves with the delay in ms until there may be more work. */
  async #runOnce(): Promise<number> {
    const { log } = this
    const index = this.#index ?? (await this.#open())
    this.now()
    if (!log.isInSync()) this.#freshFrom = log.endOffset()
    const { end, epoch } = index.position()
    const matchesLog = end <= this.#firstEnd && (log.canResumeFrom(end, epoch) || end === 0)
    this.#firstEnd = offset(Number.MAX_SAFE_INTEGER)
    if (!matchesLog || index.path !== this.#path()) {
      await this.#close({ deleteIndex: true })
      return 0
    }
    this.#syncLeadership(index)
    const { nowMs } = this.#moment()
    const dueInMs = (await this.#dispatcher?.step()) ?? Infinity
    this.#dueAtMs = nowMs + dueInMs
    const from = offset(Math.max(end, log.startOffset()))
    const upTo = log.highWatermark()
    if (from >= upTo) return this.#dispatcher ? Math.min(dueInMs, leaderIdleMs) : followerIdleMs
    const slices = await log.read(from, upTo)
    await index.replay(slices)
    if (index.position().end === end) return readRetryMs
    this.#wake()
    return Infinity
  }

  /** Starts or stops the dispatcher to match the current leadership. */
  #syncLeadership(index: ScheduleIndex): void {
    const { log } = this
    const epoch = log.leadership()?.epoch
    if (this.#dispatcher?.isEnded() === true || this.#dispatcher?.epoch !== epoch)
      this.#stopDispatcher()
    if (epoch === undefined || this.#dispatcher !== undefined) return
    if (Math.max(index.position().end, log.startOffset()) < log.endOffset()) return
    this.#clock.becomeLeader(epoch, { hasWaitingEntries: index.schedule.hasWaitingEntries() })
    this.#dispatcher = new Dispatcher({
      deps: this.#deps,
      log,
      index,
      epoch,
      occurrences: this.#occurrences,
      now: () => this.now(),
      stamp: () => this.#clock.stamp(this.#moment()),
      wake: () => {
        this.#wake()
      },
    })
    const fields = { partition: log.partition, epoch, offset: log.endOffset() }
    this.#deps.ports.telemetry.log('info', 'schedule-active', fields)
  }

  #stopDispatcher(): void {
    this.#dispatcher?.end()
    this.#dispatcher = undefined
  }

  async #open(): Promise<ScheduleIndex> {
    await this.#deleteStaleIndex()
    await this.log.tombstonesRetained()
    this.#index = await ScheduleIndex.open({
      ports: this.#deps.ports,
      path: this.#path(),
      onStamp: (stamp, position) => {
        const isFresh = position !== undefined && position.at >= this.#freshFrom
        this.#clock.syncTo(stamp, { epoch: position?.epoch, isFresh }, this.#moment())
      },
    })
    return this.#index
  }

  async #close({ deleteIndex }: { readonly deleteIndex: boolean }): Promise<void> {
    const index = this.#index
    this.#stopDispatcher()
    this.#index = undefined
    this.#freshFrom = this.log.endOffset()
    if (deleteIndex) this.#pathToDelete ??= index?.path ?? this.#path()
    await index?.close().catch(ignoreFault)
  }

  async #deleteStaleIndex(): Promise<void> {
    const path = this.#pathToDelete
    if (path === undefined) return
    const removed = this.#deps.ports.files.remove(path)
    // Ignore faults in a log directory that the replica has left: the stale index is harmless there, and that disk may
    // have failed.
    await (path === this.#path() ? removed : removed.catch(ignoreFault))
    this.#pathToDelete = undefined
  }

  #path(): string {
    return `${this.log.directory()}/${indexDirectoryName}/${this.log.partition}`
  }

  #wake(): void {
    this.#isWoken = true
    this.#woken.notify()
  }

  #moment(): Moment {
    return momentOf(this.#deps.ports.clock)
  }
}

/** Swallows a `StorageFault` from an index that is being discarded anyway. */
export function ignoreFault(cause: unknown): void {
  if (!(cause instanceof StorageFault)) throw cause
}
