/**
 * The main loop of a queue worker. It acquires as many records as its handlers will soon process, renews their locks,
 * and returns those that it does not start in time.
 *
 * Invariants:
 * - No handler starts after the run has ended, or for a record whose lock the worker knows it has lost.
 * - A record is accepted only after its handler has succeeded or its retry record is written.
 * - A record is rejected only after its dead-letter record is written or the failure policy has chosen to skip it.
 */
import { assert, present } from '../../../../base/assert.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { Notifier, type WaitOptions } from '../../../../runtime/notifier.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type SluiceError, sluiceErrorOf } from '../../../../client/errors.ts'
import { positionOf } from '../../../../client/handler/failure-handler.ts'
import { handlerSliceMs } from '../../../../client/cluster/deadline.ts'
import { type Admission } from './admission.ts'
import { type AckDecision, type JobOutcome, type Job, type StartGate } from './job.ts'
import { type Batching, JobBatch } from './job-batch.ts'
import { returnUncounted, type JobProcessor } from './job-processor.ts'
import { type QueueOptions } from './queue-options.ts'
import { lifecycleOf, type SharedTopic, ShareFetcher } from './share-fetcher.ts'
import { type ShareMember } from './share-member.ts'
import { WaitingJobs } from './waiting-jobs.ts'

/** One priority level. A queue without priorities has one. */
export interface QueueLevel<K, V> {
  readonly weight: number
  readonly topics: readonly SharedTopic<K, V>[]
  /** Set if the retry topic does not exist yet. Resolves once it does, or with undefined when `signal` aborts. */
  readonly awaitRetryTopic:
    | ((signal: AbortSignal) => Promise<SharedTopic<K, V> | undefined>)
    | undefined
  readonly processor: JobProcessor<K, V>
}

interface FetchedLevel<K, V> extends QueueLevel<K, V> {
  readonly fetcher: ShareFetcher<K, V>
}

/** Processes jobs, or batches of them, one after another. `job` or `batch` is the one in progress. */
interface Runner<K, V> {
  job: Job<K, V> | undefined
  batch: Job<K, V>[]
}

export interface QueueRunDeps<K, V> {
  readonly cluster: ClusterView
  readonly options: Required<QueueOptions>
  readonly levels: readonly QueueLevel<K, V>[]
  readonly member: ShareMember
  readonly admission: Admission
  /** The number of runners. */
  readonly concurrency: number
  readonly batching: Batching<K, V> | undefined
  readonly gate: StartGate<K, V> | undefined
  readonly lingerMs: number
  readonly handlerTimeoutMs: number | undefined
  /** Aborted when no more handlers may start: by the caller, or by this class after a failure. */
  readonly ending: AbortController
}

/** Lock renewal interval. It is well below the time that a leader waits after a connection breaks. */
const tickMs = 500
/** An event loop that has not ticked for this long is blocked, and the lock keeper renews its locks. */
const blockedAfterMs = 3000
/** A record that no handler has started within this time is returned, since another worker may be idle. */
const unstartedMsMax = 1000
/**
 * The worker prefetches as many records as it recently processed in about this much working time, so that handlers do
 * not wait for the network. Prefetching more would take the partitions' in-flight slots away from other workers.
 */
const prefetchMs = 100
/**
 * Enough for all in-flight slots of a few partitions. Every response costs the brokers a replicated write, however
 * small it is.
 */
const prefetchCountMax = 16_384
/**
 * Replaces `handlerSliceMs` with order per key. Acknowledgements unblock the next jobs, so they must leave while other
 * jobs still run, or the worker and the leader would take turns.
 */
const orderedSliceMs = 3
/** A handler that is still running this long after its signal aborted is reported in a warning. */
const abortedMsMax = 2000
/** Time limit for the final acknowledgements. */
const flushMs = 10_000

export class QueueRun<K, V> {
  readonly #deps: QueueRunDeps<K, V>
  readonly #clock: Clock
  readonly #levels: readonly FetchedLevel<K, V>[]
  readonly #slicers: Readonly<Record<'unordered' | 'ordered', TimeSlicer>>
  #turns: TimeSlicer
  readonly #background: Lifecycle
  readonly #runners = new Set<Runner<K, V>>()
  /** Notified when a runner runs out of records. */
  readonly #idle = new Notifier()
  readonly #waiting: WaitingJobs<K, V>
  /** The jobs in progress, in a run without batches. */
  #runningCount = 0
  /** The one batch that is being filled. Several would divide the jobs among them. */
  #filling: readonly Job<K, V>[] | undefined
  /** Notified when that batch should look at the waiting jobs again. */
  readonly #arrivals = new Notifier()
  /** The jobs whose handlers have ended, and whose flows have yet to store that. */
  #unsettledCount = 0
  /** The record that is being processed in isolation. All others are returned meanwhile. */
  #isolated: Job<K, V> | undefined
  /** Count of recently processed records, which decays exponentially with working time. */
  readonly #recent = { count: 0, atMs: 0 }
  #yielding: Promise<void> | undefined
  #failure: SluiceError | undefined
  #keeper: 'unused' | 'watching' | 'ended' = 'unused'

  constructor(deps: QueueRunDeps<K, V>) {
    const { cluster, options, levels, member } = deps
    const { group: groupId, lockMs, isolation } = options
    const fail = (cause: unknown): void => {
      this.#fail(cause)
    }
    this.#deps = deps
    this.#clock = cluster.ports.clock
    this.#turns = new TimeSlicer(this.#clock, handlerSliceMs)
    this.#slicers = { unordered: this.#turns, ordered: new TimeSlicer(this.#clock, orderedSliceMs) }
    this.#background = lifecycleOf(fail)
    this.#waiting = new WaitingJobs(
      levels.map(({ weight }) => weight),
      (level) => this.#levels[level]?.fetcher.hasBacklog() === true,
    )
    const pollAll = (): void => {
      this.#pollSoon()
    }
    const fetcherOf = ({ topics, weight }: QueueLevel<K, V>, level: number): ShareFetcher<K, V> =>
      new ShareFetcher({
        cluster,
        topics,
        level,
        lingerMs: deps.lingerMs,
        onFetched: levels.length > 1 ? pollAll : undefined,
        member: {
          groupId,
          memberId: member.memberId,
          worker: {
            lockMs,
            isolation,
            unpacks: true,
            ...(levels.length > 1 && { priority: { level, weight } }),
          },
        },
        fail,
        capacity: () => this.#waiting.share(level, this.#capacity()),
        arrived: (jobs) => {
          this.#enqueue(jobs)
        },
        lost: (jobs) => {
          this.#onLocksLost(jobs)
        },
      })
    this.#levels = levels.map((level, index) => ({ ...level, fetcher: fetcherOf(level, index) }))
  }

  /** Resolves after `ending` aborts, once all handlers have finished and all records are acknowledged. */
  async run(): Promise<void> {
    const { ending, member, options } = this.#deps
    const clock = this.#clock
    const fetchers = this.#levels.map(({ fetcher }) => fetcher)
    this.#background.spawn('heartbeats', async (signal) => member.run(signal))
    this.#background.spawn('ticks', async (signal) => this.#tick(signal))
    for (const level of this.#levels)
      this.#background.spawn('retry-topic', async (signal) => this.#joinRetryTopic(level, signal))
    this.#background.spawn('pauses', async (signal) => this.#followPauses(signal))
    this.#pollSoon()
    await new Notifier().wait({ signal: ending.signal })
    this.#returnWaitingUntil(Infinity)
    const isIdle = (): boolean => this.#runners.size === 0
    await this.#idle.until(isIdle, { timeout: { clock, ms: options.stopTimeoutMs } })
    for (const job of this.#running()) job.abort()
    if (!(await this.#idle.until(isIdle, { timeout: { clock, ms: abortedMsMax } }))) {
      const why = `Their signal was aborted after stopTimeoutMs (${options.stopTimeoutMs}), and run returns when they finish.`
      this.#reportStuck(this.#running(), why)
    }
    await this.#idle.until(() => isIdle() && this.#unsettledCount === 0)
    // Fetching stops only now, because the records of a dropped response stay locked until the worker leaves.
    await Promise.all(fetchers.map(async (fetcher) => fetcher.stopFetching()))
    this.#deps.cluster.ports.lockKeeper?.update(member.memberId, undefined)
    this.#keeper = 'ended'
    const isFlushed = await this.#untilFetchersIdle({
      timeout: { clock, ms: this.#failure === undefined ? flushMs : flushMs / 10 },
    })
    if (!isFlushed)
      this.#warn(
        'queue-final-acknowledgement-failed',
        'Brokers were not reached in time: some processed records will be redelivered.',
      )
    await Promise.all([this.#background.close(), ...fetchers.map(async (one) => one.leave())])
    if (this.#failure !== undefined) throw this.#failure
  }

  async #untilFetchersIdle(options: WaitOptions): Promise<boolean> {
    const waits = this.#levels.map(async ({ fetcher }) =>
      fetcher.changed.until(() => fetcher.isIdle(), options),
    )
    return (await Promise.all(waits)).every(Boolean)
  }

  #running(): readonly Job<K, V>[] {
    return [...this.#runners].flatMap(({ job, batch }) => job ?? batch)
  }

  #pollSoon(ms = 0): void {
    for (const { fetcher } of this.#levels) fetcher.pollSoon(ms)
  }

  #levelOf({ source }: Job<K, V>): FetchedLevel<K, V> {
    return present(this.#levels[source.level], 'the priority level of a job')
  }

  #acknowledge(job: Job<K, V>, decision: AckDecision): void {
    this.#levelOf(job).fetcher.acknowledge(job, decision)
  }

  #fail(cause: unknown): void {
    this.#failure ??= sluiceErrorOf(cause, `consuming in share group ${this.#deps.options.group}`)
    this.#deps.ending.abort()
  }

  /** A worker with a longer backoff may create the retry topic later, and be gone when its jobs are due. */
  async #joinRetryTopic(
    { awaitRetryTopic, fetcher }: FetchedLevel<K, V>,
    signal: AbortSignal,
  ): Promise<void> {
    const { member, ending } = this.#deps
    const retries = await awaitRetryTopic?.(signal)
    if (retries === undefined || ending.signal.aborted) return
    member.subscribe(retries.topic.name)
    fetcher.subscribe(retries)
  }

  async #followPauses(signal: AbortSignal): Promise<void> {
    const { pause } = this.#deps.admission
    for (;;) {
      await pause.changed.wait({ signal })
      if (signal.aborted) return
      this.#arrivals.notify()
      if (pause.isPaused) this.#returnWaitingUntil(Infinity)
      else this.#pollSoon()
    }
  }

  async #tick(signal: AbortSignal): Promise<void> {
    const { cluster, options } = this.#deps
    const pauseMs = Math.min(tickMs, options.lockMs / 4)
    for (;;) {
      await sleep(longTermOf(this.#clock), pauseMs, signal)
      if (signal.aborted) return
      if (cluster.lost !== undefined) throw cluster.lost
      if (this.#keeper === 'watching') this.#updateKeeper()
      const nowMs = this.#clock.nowMs()
      this.#returnWaitingUntil(nowMs - unstartedMsMax)
      for (const { fetcher } of this.#levels) fetcher.renew(nowMs - pauseMs)
      const stuck = this.#running().filter(
        ({ isReportedStuck, acquiredAtMs }) =>
          !isReportedStuck && nowMs - acquiredAtMs >= options.stuckAfterMs,
      )
      const why = `They have run for stuckAfterMs (${options.stuckAfterMs}), and still hold the locks on their records.`
      this.#reportStuck(stuck, why)
    }
  }

  /** Tells the lock keeper that the event loop runs. Until the next call, the keeper may renew in its place. */
  #updateKeeper(): void {
    const { cluster, member, options, handlerTimeoutMs = Infinity } = this.#deps
    this.#keeper = 'watching'
    cluster.ports.lockKeeper?.update(member.memberId, {
      holders: this.#levels.map(({ fetcher }) => fetcher.lockHolder()),
      afterMs: Math.min(blockedAfterMs, options.lockMs / 2),
      untilMs: Math.min(options.stuckAfterMs, handlerTimeoutMs),
    })
  }

  #reportStuck(jobs: readonly Job<K, V>[], why: string): void {
    for (const job of jobs) job.isReportedStuck = true
    if (jobs.length > 0)
      this.#warn('queue-handlers-stuck', `Handlers are still running: ${recordsText(jobs)}. ${why}`)
  }

  #capacity(): number {
    if (this.#isolated !== undefined || this.#deps.ending.signal.aborted) return 0
    this.#decayRecent()
    const prefetchCount = Math.floor(this.#recent.count)
    const { concurrency, batching, admission } = this.#deps
    const waitingCount = this.#waiting.count
    const slotCount = concurrency * (batching?.size ?? 1)
    const count = slotCount + prefetchCount - this.#takenSlotCount() - waitingCount
    const admittedCount = admission.available()
    if (admittedCount === 0 && !admission.pause.isPaused)
      this.#pollSoon(Math.max(1, admission.waitMs()))
    // A busy worker waits until it can fetch many records at once.
    return count >= prefetchCount / 2
      ? Math.max(0, Math.min(count, admittedCount - waitingCount - (this.#filling?.length ?? 0)))
      : 0
  }

  /** A running batch takes all its slots, however many jobs it has. Jobs for its free ones would only wait. */
  #takenSlotCount(): number {
    const size = this.#deps.batching?.size
    if (size === undefined) return this.#runningCount
    return (
      this.#runners.size * size - (this.#filling === undefined ? 0 : size - this.#filling.length)
    )
  }

  /** Decays `#recent` up to the current time. Call this before the number of runners changes. */
  #decayRecent(): void {
    const nowMs = this.#clock.nowMs()
    const recent = this.#recent
    // Idle time does not count, or a worker on a slow network would never prefetch.
    const workedMs = this.#runners.size === 0 ? 0 : nowMs - recent.atMs
    recent.count = Math.min(prefetchCountMax, recent.count * Math.exp(-workedMs / prefetchMs))
    recent.atMs = nowMs
  }

  #enqueue(jobs: readonly Job<K, V>[]): void {
    const { admission, concurrency, batching, ending } = this.#deps
    if (this.#keeper === 'unused' && jobs.length > 0) this.#updateKeeper()
    const processor = jobs[0] && this.#levelOf(jobs[0]).processor
    const isolated = this.#isolated ?? jobs.find((job) => processor?.needsIsolation(job) === true)
    if (isolated !== this.#isolated && isolated !== undefined && !ending.signal.aborted) {
      this.#isolated = isolated
      this.#waiting.add(jobs.filter((job) => job !== isolated))
      this.#startRunner(async (runner) => this.#processIsolated(isolated, runner))
    } else this.#waiting.add(jobs)
    if (isolated !== undefined || ending.signal.aborted || admission.available() === 0)
      this.#returnWaitingUntil(Infinity)
    if (jobs[0]) this.#turns = this.#slicers[jobs[0].isOrdered ? 'ordered' : 'unordered']
    if (this.#runners.size === 0) this.#turns.restart()
    this.#arrivals.notify()
    while (this.#runners.size < Math.min(concurrency, this.#usefulRunnerCount()))
      this.#startRunner(async (runner) =>
        batching === undefined ? this.#drain(runner) : this.#drainBatches(runner, batching),
      )
  }

  /** A runner starts its first handler synchronously, and that handler may end the run. */
  #usefulRunnerCount(): number {
    const waitingCount = this.#waiting.count
    if (waitingCount === 0 || this.#deps.ending.signal.aborted) return 0
    if (this.#deps.batching === undefined) return waitingCount + this.#runningCount
    return this.#filling === undefined ? this.#runners.size + 1 : 0
  }

  #startRunner(work: (runner: Runner<K, V>) => Promise<void>): void {
    const runner: Runner<K, V> = { job: undefined, batch: [] }
    this.#decayRecent()
    this.#runners.add(runner)
    this.#background.spawn('runner', async () => {
      try {
        await work(runner)
      } catch (cause) {
        this.#end(runner, returnUncounted)
        this.#fail(cause)
      }
      this.#decayRecent()
      this.#runners.delete(runner)
      this.#idle.notify()
      this.#pollSoon()
      // Records that arrived while this runner was finishing did not get a new runner.
      if (this.#usefulRunnerCount() > 0) this.#enqueue([])
    })
  }

  /** Runs one runner, which processes waiting records sequentially until none is left. */
  async #drain(runner: Runner<K, V>): Promise<void> {
    for (;;) {
      // Runners that yielded together resume one by one, so each checks again whether the previous one ran for long.
      while (this.#yielding !== undefined || this.#turns.isPauseDue())
        await (this.#yielding ??= this.#yieldToEventLoop())
      const job = this.#deps.ending.signal.aborted ? undefined : this.#waiting.take()
      if (job === undefined) return
      if (job.isLost) continue
      const { processor, fetcher } = this.#begin(job, runner)
      this.#end(runner, await processor.process(job, fetcher, this.#deps.gate))
    }
  }

  /** Like `#drain`, with a batch in each step. */
  async #drainBatches(runner: Runner<K, V>, batching: Batching<K, V>): Promise<void> {
    const { signal } = this.#deps.ending
    while (this.#filling === undefined && this.#waiting.count > 0 && !signal.aborted) {
      await this.#fill(runner, batching)
      if (this.#usefulRunnerCount() > 0) this.#enqueue([])
      await this.#processBatch(runner, batching)
    }
  }

  /** Takes waiting jobs until the batch is full or its first job has waited for `waitMs`. They stay locked meanwhile. */
  async #fill({ batch }: Runner<K, V>, { size, waitMs }: Batching<K, V>): Promise<void> {
    const { ending, admission } = this.#deps
    const clock = this.#clock
    this.#filling = batch
    while (this.#yielding !== undefined || this.#turns.isPauseDue())
      await (this.#yielding ??= this.#yieldToEventLoop())
    for (;;) {
      while (batch.length < size && this.#waiting.count > 0) {
        const job = this.#waiting.take()
        if (job === undefined) break
        if (!job.isLost) batch.push(job)
      }
      const ms = (batch[0]?.acquiredAtMs ?? -Infinity) + waitMs - clock.nowMs()
      const isInterrupted =
        ending.signal.aborted || admission.pause.isPaused || this.#isolated !== undefined
      if (batch.length === size || ms <= 0 || isInterrupted) break
      this.#pollSoon()
      await this.#arrivals.wait({ signal: ending.signal, timeout: { clock, ms } })
    }
    this.#filling = undefined
  }

  /** Each job is acknowledged as soon as it is settled. */
  async #processBatch(runner: Runner<K, V>, batching: Batching<K, V>): Promise<void> {
    const { cluster, gate, ending } = this.#deps
    const { onAbandoned } = present(this.#levels[0], 'a priority level').processor.attemptRules
    const batch = new JobBatch({ cluster, batching, gate, onAbandoned }, runner.batch)
    const isInTurn = this.#isolated === undefined || this.#isolated === runner.batch[0]
    const processed = runner.batch.map(async (job) => {
      const { processor, fetcher } = this.#levelOf(job)
      let decision: JobOutcome = returnUncounted
      try {
        if (isInTurn && !ending.signal.aborted)
          decision = await processor.process(job, fetcher, batch)
      } catch (cause) {
        this.#fail(cause)
      }
      batch.leave(job)
      this.#settle(job, decision)
    })
    await Promise.all(processed)
    await batch.ended()
    runner.batch = []
  }

  async #processIsolated(job: Job<K, V>, runner: Runner<K, V>): Promise<void> {
    const { batching, gate, ending } = this.#deps
    const { signal } = ending
    await this.#idle.until(() => this.#runners.size === 1 && this.#unsettledCount === 0, { signal })
    await sleep(this.#clock, 0) // the response that carried the record may carry others too
    await this.#untilFetchersIdle({ signal })
    if (signal.aborted) this.#acknowledge(job, returnUncounted)
    else if (!job.isLost && batching !== undefined) {
      runner.batch = [job]
      await this.#processBatch(runner, batching)
    } else if (!job.isLost) {
      const { processor, fetcher } = this.#begin(job, runner)
      this.#end(runner, await processor.process(job, fetcher, gate))
    }
    this.#isolated = undefined
  }

  async #yieldToEventLoop(): Promise<void> {
    await sleep(this.#clock, 0)
    // If a handler blocked the event loop, the locks of waiting records may have expired unnoticed.
    this.#returnWaitingUntil(this.#clock.nowMs() - unstartedMsMax)
    this.#turns.restart()
    this.#yielding = undefined
  }

  /** Marks a job as running, until `#end`. They are not one async method, which would cost every job a suspension. */
  #begin(job: Job<K, V>, runner: Runner<K, V>): FetchedLevel<K, V> {
    assert(
      !job.isLost && !this.#deps.ending.signal.aborted,
      'a handler started without its lock or after the end',
    )
    assert(this.#runningCount < this.#deps.concurrency, 'more handlers run than concurrency allows')
    assert(
      this.#isolated === undefined || (job === this.#isolated && this.#runningCount === 0),
      'another record is in progress beside the one that must be tried alone',
    )
    runner.job = job
    this.#runningCount += 1
    return this.#levelOf(job)
  }

  /** Acknowledges the job of a runner, if it has one. */
  #end(runner: Runner<K, V>, outcome: JobOutcome): void {
    const { job } = runner
    if (job === undefined) return
    runner.job = undefined
    this.#runningCount -= 1
    this.#settle(job, outcome)
  }

  #settle(job: Job<K, V>, outcome: JobOutcome): void {
    this.#recent.count += 1
    if ('later' in outcome) this.#settleLater(job, outcome.later)
    else this.#conclude(job, outcome)
  }

  /** The worker keeps the job's lock meanwhile, so the partitions' in-flight limits also limit these. */
  #settleLater(job: Job<K, V>, later: Promise<AckDecision>): void {
    const settle = (decision: AckDecision): void => {
      this.#conclude(job, decision)
      if (--this.#unsettledCount === 0) this.#idle.notify()
    }
    this.#unsettledCount += 1
    later.then(settle, (cause: unknown) => {
      settle(returnUncounted)
      this.#fail(cause)
    })
  }

  #conclude(job: Job<K, V>, decision: AckDecision): void {
    // Completed work is acknowledged even without the lock. Any other acknowledgement of a lost record is pointless.
    if (!job.isLost || decision.type === 'accept' || decision.type === 'reject')
      this.#acknowledge(job, decision)
  }

  /** Returns the waiting records that were acquired at or before `acquiredAtMs`. */
  #returnWaitingUntil(acquiredAtMs: number): void {
    for (const job of this.#waiting.takeUntil(acquiredAtMs))
      if (!job.isLost) this.#acknowledge(job, returnUncounted)
  }

  #onLocksLost(jobs: readonly Job<K, V>[]): void {
    for (const job of jobs) {
      job.isLost = true
      job.abort()
    }
    if (jobs.length === 0) return
    const what = `${recordsText(jobs)}, may be redelivered to other workers: their locks expired.`
    const why = `The process was unresponsive, or the broker was unreachable, for more than lockMs (${this.#deps.options.lockMs}).`
    this.#warn('queue-locks-lost', `${what} ${why}`)
  }

  #warn(event: string, reason: string): void {
    const { cluster, options } = this.#deps
    cluster.ports.telemetry.log('warn', event, { group: options.group, reason })
  }
}

/** For example `3 records, first jobs-0 at offset 17`. */
function recordsText<K, V>(jobs: readonly Job<K, V>[]): string {
  const count = jobs.length === 1 ? '1 record,' : `${jobs.length} records, first`
  return `${count} ${positionOf(present(jobs[0], 'a job to report').record)}`
}
