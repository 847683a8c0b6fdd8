/**
 * Virtual time for a test cluster. Whenever the cluster calls into test code, time stops until that code has handled
 * the call. As long as the test waits only for the cluster, the same seed gives the same run. Callbacks run in separate
 * macrotasks, outside the simulator's traps for nondeterminism.
 */
import { openSimHost } from '../host/system/sim-host.ts'
import { SimScheduler } from './sim/runtime/sim-scheduler.ts'
import { type ClusterPlan } from './cluster-plan.ts'
import { HandlerPacer, outsideHandlers, paceStepMs } from './handler-pacer.ts'
import { host } from './host-timers.ts'
import { type TestTime } from './test-time.ts'
import { type ClusterProgress, TimeSkipper, type WithSkips } from './sim/runtime/time-skipper.ts'

/** Virtual time between two checks of the host clock. */
const sliceMs = 1000
/** Virtual time may run `headStartMs` ahead. After that it is limited to this multiple of real time. */
const speedupMax = 10
const headStartMs = 10_000

/** Clocks that are closer together than this cause no rejection with the default settings. */
const differenceMsMin = 60_000

export class VirtualTime implements TestTime {
  readonly timeline: SimScheduler
  readonly skipper: TimeSkipper
  readonly withSkips: WithSkips
  readonly timeoutMs = 60_000
  readonly virtual: TestTime['virtual']
  readonly hostDate = new HostDateAdvisor(() => this.wallMs())
  readonly #host = openSimHost()
  readonly #startAtMs: number
  /** Whether a handler is owed a step of real time. */
  #isPacing = false
  #holdCount = 0
  #isRunning = false
  #fullSpeedCount = 0
  #pause: () => void = () => undefined
  /** How far virtual time may advance before it has to wait for the host clock. */
  #allowedMs = headStartMs
  #lastCheck = { hostMs: host.nowMs(), virtualMs: 0 }

  constructor({ seed, fullSpeed, startAtMs }: ClusterPlan) {
    this.#startAtMs = startAtMs
    if (fullSpeed) this.#fullSpeedCount = 1
    this.timeline = new SimScheduler({ seed, host: this.#host })
    this.skipper = new TimeSkipper(this.timeline)
    this.withSkips = this.skipper.withSkips
    const pacer = new HandlerPacer(this.timeline, () => {
      this.#isPacing = true
      this.skipper.simulate(2 * paceStepMs)
      this.#pause()
    })
    this.virtual = {
      runHandler: async (attempt, hasTimeLimit) => pacer.run(attempt, hasTimeLimit),
      adviceFor: (timeMs) => this.hostDate.adviceFor(timeMs),
      observeDueTime: (timeMs) => {
        this.hostDate.observeDueTime(timeMs)
      },
    }
    const endSlice = (): void => {
      this.#pause()
      this.timeline.after(sliceMs, endSlice)
    }
    endSlice()
  }

  wallMs(): number {
    return Math.floor(this.#startAtMs + this.skipper.nowMs())
  }

  cross(work: () => void): void {
    this.#host.immediate(work)
    this.#pause()
  }

  hold(): () => void {
    this.#holdCount += 1
    if (!this.#isRunning) outsideHandlers(async () => this.#run()).catch(rethrow)
    let isHeld = true
    return () => {
      if (isHeld) this.#holdCount -= 1
      isHeld = false
    }
  }

  end(): void {
    this.#holdCount = -Infinity
  }

  /** Advances time by `ms` as fast as possible. With `progress`, idle time may be skipped. */
  async advance(ms: number, progress: (() => ClusterProgress) | undefined): Promise<void> {
    const release = this.hold()
    this.#fullSpeedCount += 1
    await new Promise<void>((resolve) => {
      this.skipper.advance(ms, progress, () => {
        this.cross(resolve)
      })
    })
    this.#fullSpeedCount -= 1
    release()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#holdCount > 0) {
      await this.timeline.run(
        async () =>
          new Promise<void>((resolve) => {
            this.#pause = resolve
          }),
      )
      // Let the callbacks that are already scheduled run first.
      await new Promise<void>(this.#host.immediate)
      await this.#throttle()
    }
    this.#isRunning = false
  }

  /** Throttles virtual time, so that hours do not pass while the test waits for something outside the cluster. */
  async #throttle(): Promise<void> {
    const { hostMs, virtualMs } = this.#lastCheck
    this.#lastCheck = { hostMs: host.nowMs(), virtualMs: this.timeline.nowMs() }
    const gainedMs = (this.#lastCheck.hostMs - hostMs) * speedupMax
    const spentMs = this.#fullSpeedCount > 0 ? 0 : this.#lastCheck.virtualMs - virtualMs
    this.#allowedMs = Math.min(headStartMs, this.#allowedMs + gainedMs) - spentMs
    const waitMs = Math.max(-this.#allowedMs / speedupMax, this.#isPacing ? paceStepMs : 0)
    this.#isPacing = false
    if (waitMs <= 0) return
    await new Promise<void>((resolve) => {
      host.setTimeout(resolve, waitMs)
    })
  }
}

function rethrow(cause: unknown): void {
  host.setImmediate(() => {
    throw cause
  })
}

/** Recognizes times that a test took from `Date.now()` although its cluster has another date, and says what to do. */
class HostDateAdvisor {
  readonly #clusterMs: () => number
  #hasSeenHostDate = false

  constructor(clusterMs: () => number) {
    this.#clusterMs = clusterMs
  }

  /** A sentence for the rejection of `timeMs`. Empty unless the host's clock is off in the same direction. */
  adviceFor(timeMs: number): string {
    const clusterMs = this.#clusterMs()
    const aheadMs = host.wallMs() - clusterMs
    const mayBeCause = Math.abs(aheadMs) >= differenceMsMin && aheadMs * (timeMs - clusterMs) > 0
    return mayBeCause ? `. ${this.#advice()}` : ''
  }

  /** Warns once if a due time is closer to the host's date than to the cluster's. No error would explain the delay. */
  observeDueTime(timeMs: number): void {
    if (this.#hasSeenHostDate || this.adviceFor(timeMs) === '') return
    if (Math.abs(timeMs - host.wallMs()) >= Math.abs(timeMs - this.#clusterMs())) return
    this.#hasSeenHostDate = true
    const message = `A record's deliverAtMs seems to come from Date.now(). ${this.#advice()}`
    // @warning input: A test scheduled a record by the host's date, but its cluster has another date.
    process.emitWarning(message, { type: 'SluiceWarning' })
  }

  /** A sentence for a wait that has timed out. Empty unless a record was scheduled by the host's date. */
  adviceForTimeout(): string {
    return this.#hasSeenHostDate
      ? `. A record was scheduled by the host's date. ${this.#advice()}`
      : ''
  }

  #advice(): string {
    const date = new Date(this.#clusterMs()).toISOString()
    return `The test cluster's clock is at ${date}: start it with { startAt: 'host' }, or use cluster.nowMs() instead of Date.now()`
  }
}
