/**
 * Skips idle time during a long `advance`. A skip moves the wall clock and the long-term clock of all nodes and clients
 * at once, while their monotonic clock does not advance (see `runtime/skipped-time.ts`).
 *
 * Invariant: time is skipped only while no log is changing, and never beyond a limit that a node or client has set.
 * When in doubt, time is simulated, which is slower but always right.
 */
import { type Node } from '../../../node/node.ts'
import { type Clock, type Timer } from '../../../ports/clock.ts'
import { type SimProcess } from './sim-process.ts'
import { type Timeline } from './timeline.ts'

/** Numbers that change whenever the cluster does more than exchange heartbeats. */
export interface ClusterProgress {
  readonly metadata: number
  readonly logs: number
}

export function progressOf(nodes: readonly { readonly node: Node | undefined }[]): ClusterProgress {
  const progress = { metadata: 0, logs: 0 }
  for (const { node } of nodes) {
    progress.metadata += node?.internals().metadata.current().offset ?? 0
    for (const { log, state } of node?.internals().hosted() ?? [])
      progress.logs += log.startOffset() + log.endOffset() + state.highWatermark()
  }
  return progress
}

/** Turns a clock of a process into one that knows about skips. Long-term timers run on `clock.after`. */
export type WithSkips = (clock: Clock, process: SimProcess) => Clock

/** How much of an advance is simulated although the cluster is idle. */
export interface SkipPace {
  /** An advance up to this length is simulated in full. */
  readonly simulatedMsMax: number
  /** The start of an advance is simulated, so that the transaction coordinator sees open transactions begin. Positive. */
  readonly headMs: number
  /** The end of an advance is simulated, so that consumers commit and the last maintenance finishes. */
  readonly tailMs: number
  /** An advance takes at least this many skips, because maintenance such as compaction needs several rounds. */
  readonly skipCountMin: number
  /** Clients and coordinators have this long to react to a metadata change. */
  readonly metadataSettleMs: number
}

/** For a caller that does not know what its clients are waiting for. */
const cautiousPace: SkipPace = {
  simulatedMsMax: 300_000,
  headMs: 2000,
  tailMs: 6000,
  skipCountMin: 50,
  metadataSettleMs: 15_000,
}
/** The cluster is idle if no log has changed for this long. */
const quietMs = 125

export class TimeSkipper {
  readonly #timeline: Timeline
  readonly #pace: SkipPace
  readonly #limits = new Set<{ readonly msMax: () => number }>()
  /** For each pending long-term timer, the function that reschedules it after a skip. */
  readonly #timers = new Set<() => void>()
  #skippedMs = 0
  /** Nothing is skipped before this time on the timeline. */
  #simulateUntilMs = 0
  #seen: ClusterProgress | undefined
  #advanceCount = 0
  #nextCheck: Timer | undefined

  constructor(timeline: Timeline, pace = cautiousPace) {
    this.#timeline = timeline
    this.#pace = pace
  }

  /** The long-term clock: simulated time plus skipped time. */
  nowMs(): number {
    return this.#timeline.nowMs() + this.#skippedMs
  }

  /** Skips nothing during the next `ms`. */
  simulate(ms: number): void {
    this.#simulateUntilMs = Math.max(this.#simulateUntilMs, this.#timeline.nowMs() + ms)
  }

  readonly withSkips: WithSkips = (clock, process) => {
    const owned = new Set<Timer>()
    process.whenKilled(() => {
      for (const each of owned) each.cancel()
    })
    const own = (timer: Timer): Timer => {
      const cancel = (): void => {
        owned.delete(timer)
        timer.cancel()
      }
      owned.add(timer)
      return { cancel }
    }
    const after: Clock['after'] = (delayMs, work) => {
      const timer: Timer = own(
        this.#after(clock, delayMs, () => {
          timer.cancel()
          work()
        }),
      )
      return timer
    }
    const skips: Clock['skips'] = {
      clock: { nowMs: () => this.nowMs(), wallMs: clock.wallMs, after },
      // A paused process can do nothing about what is due.
      limit: (msMax) => own(this.#limit(() => (process.isPaused ? Infinity : msMax()))),
    }
    return { ...clock, skips }
  }

  /** Calls `done` after `ms`. Without `progress`, all of that time is simulated. */
  advance(ms: number, progress: (() => ClusterProgress) | undefined, done: () => void): void {
    const { simulatedMsMax, headMs, tailMs, skipCountMin } = this.#pace
    const maySkip = progress !== undefined && ms > simulatedMsMax
    const tailAtMs = this.nowMs() + ms - tailMs
    const limit = this.#limit(() =>
      maySkip ? Math.min(ms / skipCountMin, tailAtMs - this.nowMs()) : 0,
    )
    if (maySkip) {
      this.simulate(headMs)
      if (this.#advanceCount++ === 0) this.#check(progress)
    }
    this.#after(this.#timeline, ms, () => {
      limit.cancel()
      if (maySkip && --this.#advanceCount === 0) this.#nextCheck?.cancel()
      done()
    })
  }

  #check(progress: () => ClusterProgress): void {
    const seen = progress()
    if (seen.metadata !== this.#seen?.metadata) this.simulate(this.#pace.metadataSettleMs)
    const isQuiet = seen.logs === this.#seen?.logs
    this.#seen = seen
    if (isQuiet && this.#timeline.nowMs() >= this.#simulateUntilMs) this.#skip()
    this.#nextCheck = this.#timeline.after(quietMs, () => {
      this.#check(progress)
    })
  }

  #skip(): void {
    let ms = Infinity
    for (const { msMax } of this.#limits) ms = Math.min(ms, Math.floor(msMax()))
    if (ms <= quietMs) return
    this.#skippedMs += ms
    for (const reschedule of this.#timers) reschedule()
  }

  #limit(msMax: () => number): Timer {
    const limit = { msMax }
    this.#limits.add(limit)
    return { cancel: () => this.#limits.delete(limit) }
  }

  #after(clock: Pick<Clock, 'after'>, delayMs: number, work: () => void): Timer {
    const atMs = this.nowMs() + delayMs
    const fire = (): void => {
      this.#timers.delete(reschedule)
      work()
    }
    let timer = clock.after(delayMs, fire)
    const reschedule = (): void => {
      timer.cancel()
      timer = clock.after(Math.max(0, atMs - this.nowMs()), fire)
    }
    this.#timers.add(reschedule)
    return {
      cancel: () => {
        this.#timers.delete(reschedule)
        timer.cancel()
      },
    }
  }
}
