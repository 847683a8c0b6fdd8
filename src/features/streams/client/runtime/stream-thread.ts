/**
 * The processing loop of one group member, like `StreamThread` in Kafka Streams. It starts and closes tasks as the
 * assignment changes, runs them in turn, and commits. Because a single loop does all of this, no record is processed
 * during a commit.
 *
 * Invariants:
 * - Offsets are committed only after, or together with, all records that the tasks wrote up to those offsets.
 * - A task is released only after its commit.
 * - A task that may already be running elsewhere commits nothing.
 */
import { assert, present } from '../../../../base/assert.ts'
import { copyOf } from '../../../../base/deep-copy.ts'
import { remainingRecordsOptions } from '../../../../config/client-defaults.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { sluiceErrorOf } from '../../../../client/errors.ts'
import { type Producer } from '../../../../client/producer/producer.ts'
import { FetchCollector } from '../../../../client/consumer/fetch-collector.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { Lifecycle } from '../../../../runtime/lifecycle.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { type CallPool } from '../async/call-pool.ts'
import { createCallPool, drainCalls } from '../async/thread-calls.ts'
import { TaskStarter } from '../changes/task-starter.ts'
import { createWriter, type AtLeastOnceWriter } from '../producer/writers.ts'
import { GlobalTables } from '../tasks/global-tables.ts'
import { RecordCollector } from '../producer/record-collector.ts'
import { type StreamTask } from '../tasks/stream-task.ts'
import { StandbyTasks } from '../tasks/standby-tasks.ts'
import { type StateDirectory, stateDirectoryOf } from '../state/state-directory.ts'
import { StoreRestorer } from '../state/store-restorer.ts'
import { serveQuery, type QueryableTask } from '../queries/store-query.ts'
import {
  type ProcessStreamsOptions,
  type StreamsClient,
  type StreamsOptions,
} from '../streams-options.ts'
import { TaskOffsetTracker } from '../group/task-offset-tracker.ts'
import { TaskGroup, type TaskMove } from '../group/task-group.ts'
import { clientTagsOf, topologySpec } from '../group/streams-protocol.ts'
import { type TaskContext, createTaskContext, type TaskMetrics } from '../tasks/task-context.ts'
import { QueryChannel } from '../queries/query-channel.ts'
import { watchPartitioners } from '../plan/joined-topics.ts'
import { decodeReplayRequest } from '../replay/task-replay.ts'
import { type TaskPlan } from '../plan/task-plan.ts'
import { ThreadTime } from '../time/thread-time.ts'
import {
  abortTransactions,
  TransactionalWriter,
  TransactionUndone,
} from '../producer/transactional-writer.ts'
import { type Clock, type Timer } from '../../../../ports/clock.ts'

/** The number of steps, of up to 256 records each, that one task runs before the next task's turn. */
const turnStepCountMax = 16
const sliceMsMax = 20 // then the loop yields to heartbeats, timers and signals
/** Changelog and query readers are mostly idle, so they long-poll for longer than input readers do. */
const longPollOptions = { ...remainingRecordsOptions, fetchWaitMsMax: 5000 } as const
/** The longest sleep while no records arrive, and so the maximum delay of a wall-clock punctuation. */
const idleMsMax = 100
/** The application fails if no transaction has committed for this long. */
const rollbackMsMax = 120_000
/** The interval between checkpoints, and between purges of processed records from repartition topics. */
const purgeIntervalMs = 30_000

export interface StreamThreadDeps {
  readonly client: StreamsClient
  readonly topology: Topology
  readonly plan: TaskPlan
  readonly options: Required<ProcessStreamsOptions>
  /** No records are processed while this returns true. */
  readonly isPaused: () => boolean
}

/** Enough for a commit, and for the other tasks to learn of it. */
const recordSettleMs = 2500
/** After a skip, a watermark that follows the clock needs a commit. Otherwise, only a punctuation can be due. */
const skipSettleMs = { 'follow-clock': 1200, wait: 100 } as const

/** Runs the tasks of one group member. */
export class StreamThread {
  /** Notified when a task starts or closes here, and when the group has no task for this member. */
  readonly changed = new Notifier()
  readonly #deps: StreamThreadDeps
  readonly #cluster: ClusterView
  readonly #lifecycle: Lifecycle
  /** Undefined with exactly-once. */
  readonly #atLeastOnceWriter: AtLeastOnceWriter | undefined
  readonly #collector: RecordCollector
  /** Set only with exactly-once. */
  readonly #transactions: TransactionalWriter | undefined
  readonly #turns: TimeSlicer
  readonly #reading: FetchCollector
  readonly #restoring: FetchCollector
  readonly #group: TaskGroup
  readonly #time: ThreadTime
  readonly #calls: CallPool
  readonly #starter: TaskStarter
  readonly #tasks = new Map<number, StreamTask>()
  readonly #flushEachRecord = new Set<string>()
  /** Tasks whose stores are being restored. */
  readonly #starting = new Map<number, AbortController>()
  readonly #standbys: StandbyTasks
  readonly #taskOffsets: TaskOffsetTracker
  readonly #stores: StateDirectory | undefined
  /** The warm-up tasks that have been reported to the coordinator as caught up. */
  readonly #reportedWarmups = new Set<number>()
  readonly #queries: QueryChannel
  /** This reader and producer carry interactive queries between processes. */
  readonly #queryReading: FetchCollector
  readonly #queryProducer: Producer
  #globals: GlobalTables | undefined
  #seenLossCount = 0
  #purgeAtMs = 0
  #committedAtMs = 0
  #closing: AbortSignal | undefined
  #isStopping = false
  /** True while the loop has nothing to do. */
  #isWaiting = false
  #failure: { readonly cause: unknown } | undefined

  constructor(deps: StreamThreadDeps) {
    this.#deps = deps
    const { client, options, plan } = deps
    const cluster = client.connection()
    this.#cluster = cluster
    this.#time = new ThreadTime(deps, cluster)
    this.#turns = new TimeSlicer(cluster.ports.clock, sliceMsMax)
    this.#lifecycle = new Lifecycle(cluster.ports.telemetry, (_name, cause) => {
      this.#fail(cause)
    })
    this.#taskOffsets = new TaskOffsetTracker(plan.tasks)
    this.#stores = stateDirectoryOf(cluster.ports.stores, options)
    const groupOptions = {
      applicationId: options.applicationId,
      tasks: plan.tasks,
      topology: topologySpec(deps.topology, options.applicationId, plan.tasks),
      clientTags: clientTagsOf(deps.topology),
      memberIdSuffix: this.#time.memberIdSuffix,
      processId: options.processId === '' ? cluster.ports.entropy.uuid() : options.processId,
      standbyCount: options.standbyReplicas,
      offsets: () => this.#taskOffsets.report(this.#standbys.progress()),
    }
    this.#group = new TaskGroup(cluster, groupOptions, {
      partitions: () => [...this.#tasks.values()].flatMap((task) => task.partitions()),
      onTasksMoved: this.#reportMove.bind(this),
      onNoTasks: this.changed.notify.bind(this.changed),
      lost: () => {
        this.#lifecycle.spawn('drop-records', async () => this.#atLeastOnceWriter?.drop())
      },
      onMembersLeft: (memberIds) => {
        this.#lifecycle.spawn('end-transactions', async () => this.#abortTransactions(memberIds))
      },
      onStatus: (status) => {
        cluster.ports.telemetry.log('warn', 'streams-tasks-blocked', { ...status })
      },
    })
    const isExactlyOnce = options.guarantee === 'exactly-once'
    const { memberId, writePermit } = this.#group
    const writer = createWriter(deps, this.#transactionalIdOf(memberId), writePermit)
    if (writer instanceof TransactionalWriter) this.#transactions = writer
    else this.#atLeastOnceWriter = writer
    this.#calls = createCallPool(deps.topology, cluster, options.applicationId)
    this.#collector = new RecordCollector(writer, client.admin, isExactlyOnce && this.#calls.isUsed)
    this.#starter = new TaskStarter(deps, this.#group)
    const isClosed = (): boolean => this.#lifecycle.isClosing
    const { outOfRange, applicationId: group } = options
    const inputOptions = { ...remainingRecordsOptions, outOfRange, group }
    this.#reading = new FetchCollector(cluster, inputOptions, { isClosed })
    // Also with at-least-once, because an earlier run with transactions may have left aborted rows.
    const isolation = 'committed'
    this.#restoring = new FetchCollector(cluster, { ...longPollOptions, isolation }, { isClosed })
    this.#standbys = new StandbyTasks(this.#lifecycle, this.#openRestorer.bind(this))
    this.#queryReading = new FetchCollector(cluster, longPollOptions, { isClosed })
    this.#queryProducer = client.producer({ lingerMs: 0 })
    this.#queries = new QueryChannel({
      cluster,
      lifecycle: this.#lifecycle,
      tasksTopic: plan.tasksTopic,
      producer: this.#queryProducer,
      reading: this.#queryReading,
      answer: async (task, text) => this.#answer(task, text),
    })
  }

  /** Returns the active tasks. */
  tasks(): readonly StreamTask[] {
    return [...this.#tasks.values()]
  }

  /** Returns the active task with this index in the plan, if it runs here. */
  task(index: number): StreamTask | undefined {
    return this.#tasks.get(index)
  }

  /** The global tables, once they are loaded. */
  get globals(): QueryableTask | undefined {
    return this.#globals
  }

  /** Queries the stores of a task, in whichever process it runs. */
  async query(task: number, query: string): Promise<string> {
    return this.#queries.ask(task, query)
  }

  async #answer(index: number, text: string): Promise<string | undefined> {
    const [task, request] = [this.#tasks.get(index), decodeReplayRequest(text)]
    if (request === undefined) return serveQuery(task, text)
    const status = await task?.replay.serve(request, this.#cluster, this.#lifecycle.signal)
    this.changed.notify()
    return status && JSON.stringify(status)
  }

  /** Returns the metrics of the active, restoring and standby tasks. */
  metrics(): readonly TaskMetrics[] {
    const idle = { recordCount: 0, droppedCount: 0, failedCount: 0 }
    return [
      ...this.tasks().map((task) => task.metrics()),
      ...Array.from(this.#starting.keys(), (task) => {
        return { task: this.#nameOf(task), state: 'restoring', ...idle, lag: 0 } as const
      }),
      ...Array.from(this.#standbys.progress(), ([task, at]) => {
        const lag = at === undefined ? 0 : at.end - at.offset
        return { task: this.#nameOf(task), state: 'standby', ...idle, lag } as const
      }),
    ].sort((one, other) => (one.task < other.task ? -1 : 1))
  }

  /** True once every task that is assigned to this member is running, or must wait. A member that stops loses its assignment. */
  areTasksRunning(): boolean {
    const { assigned } = this.#group
    const { tasks } = this.#deps.plan
    return (
      !this.#isStopping &&
      assigned !== undefined &&
      (this.#time.isWaiting ||
        [...assigned].every((at) => at >= tasks.length || this.#tasks.has(at)))
    )
  }

  /** Runs the tasks until `signal` aborts, then commits and leaves the group. Rejects if an error stops it first. */
  async run(signal: AbortSignal): Promise<void> {
    const stopMember = new AbortController()
    this.#closing = signal
    const { clock } = this.#cluster.ports
    const skips = allowIdleSkips(clock, this.#deps.options, () => {
      const isIdle = this.#isWaiting && this.#transactions?.isOpen !== true
      return isIdle && this.areTasksRunning() ? this.tasks() : undefined
    })
    try {
      await this.#loadGlobals(signal)
      const { stores, wallMs } = this.#taskContext()
      if (stores !== undefined) await this.#taskOffsets.load(stores, wallMs)
      this.#lifecycle.spawn('streams-member', async () => this.#group.run(stopMember.signal))
      this.#lifecycle.spawn('streams-group', async () => this.#group.watch(stopMember.signal))
      this.#lifecycle.spawn('streams-time', async () =>
        this.#time.poll(this.#group, stopMember.signal),
      )
      this.#lifecycle.spawn('streams-partitions', async () =>
        this.#time.partitions.run(stopMember.signal),
      )
      this.#lifecycle.spawn('streams-partitioners', async () =>
        watchPartitioners(this.#deps.plan, this.#deps.client, stopMember.signal),
      )
      await this.#runLoop(signal)
      await this.#commit({ withCheckpoint: true }).catch(async (cause: unknown) =>
        this.#rollBack(cause),
      )
    } finally {
      await this.#shutDown(stopMember).finally(() => skips?.cancel())
    }
  }

  /** Closes everything. Send errors are ignored: they were already reported, or affect only uncommitted records. */
  async #shutDown(stopMember: AbortController): Promise<void> {
    this.#isStopping = true
    for (const abort of this.#starting.values()) abort.abort()
    for (const { calls } of this.#tasks.values()) calls?.close()
    await this.#starter.awaitFills()
    await this.#atLeastOnceWriter?.close().catch(() => undefined) // heartbeats must still run, to confirm that it may write
    stopMember.abort()
    await this.#transactions?.abort()
    for (const task of this.#tasks.values()) await task.close()
    this.#tasks.clear()
    await this.#group.leave()
    await this.#standbys.close()
    const readings = [this.#reading, this.#restoring, this.#queryReading]
    await Promise.all(readings.map(async ({ fetcher }) => fetcher.close()))
    await this.#lifecycle.close()
    for (const producer of [this.#transactions, this.#queryProducer])
      await producer?.close().catch(() => undefined)
    this.changed.notify()
  }

  async #runLoop(signal: AbortSignal): Promise<void> {
    const { clock } = this.#cluster.ports
    let commitAtMs = clock.nowMs() + this.#deps.options.commitIntervalMs
    this.#committedAtMs = clock.nowMs()
    while (!signal.aborted) {
      this.#throwFailure()
      try {
        if (this.#time.observe(this.#group.members)) this.changed.notify()
        await this.#reconcileTasks({ restartsAll: !this.#time.mayRunTasks })
        await this.#globals?.work()
        if (this.#globals?.isOutdated === true) await this.#reloadGlobals(signal)
        await this.#processTasks()
        const isFull = this.#collector.isFull() || this.tasks().some(({ state }) => state.isFull())
        commitAtMs = Math.min(commitAtMs, this.#caughtUpCommitAtMs())
        if (clock.nowMs() >= commitAtMs || isFull || this.#time.isCommitDue(this.#committedAtMs)) {
          await this.#commit({ withCheckpoint: clock.nowMs() >= this.#purgeAtMs })
          commitAtMs = clock.nowMs() + this.#deps.options.commitIntervalMs
        }
      } catch (cause) {
        await this.#rollBack(cause)
      }
      if (this.#time.board?.refresh() === true || this.#isReady()) {
        await sleep(clock, 0) // yields to socket I/O and heartbeats
        continue
      }
      const ms = Math.min(idleMsMax, Math.max(0, commitAtMs - clock.nowMs()))
      const notifiers = [this.#reading.fetcher.arrived, this.#group.changed, this.changed]
      this.#isWaiting = true
      await Notifier.any([...notifiers, this.#calls.ended, this.#time.partitions.passed], {
        signal,
        timeout: { clock: longTermOf(clock), ms },
      })
      this.#isWaiting = false
    }
  }

  /** Results are invisible until their transaction commits, so a thread without a backlog commits sooner. */
  #caughtUpCommitAtMs(): number {
    if (this.#transactions?.isOpen !== true || this.#isReady()) return Infinity
    if (this.tasks().some((task) => task.isBehind())) return Infinity
    return this.#committedAtMs + this.#deps.options.caughtUpCommitIntervalMs
  }

  async #loadGlobals(signal: AbortSignal): Promise<void> {
    const { topology, plan } = this.#deps
    if (topology.globals === undefined) return
    const options = { host: this.#taskContext(), signal }
    this.#globals = await GlobalTables.load(topology.globals, plan.globalTopics, options)
  }

  /** Reloads the global tables. Tasks keep a reference to the tables that they started with, so all of them restart. */
  async #reloadGlobals(signal: AbortSignal): Promise<void> {
    this.#globals?.close()
    await this.#loadGlobals(signal).catch((cause: unknown) => {
      if (!signal.aborted) throw cause
    })
    await this.#reconcileTasks({ restartsAll: true })
  }

  async #processTasks(): Promise<void> {
    for (const task of this.#tasks.values()) {
      for (let step = 0; step < turnStepCountMax; step++) {
        if (this.#isLost() || this.#deps.isPaused()) return
        await task.process(this.#turns)
        await this.#collector.send()
        if (!task.isReady() || this.#turns.isPauseDue() || this.#collector.isFull()) break
      }
      await this.#turns.pause()
    }
    // In a transaction, no reader would see a marker before the commit, which writes one anyway.
    if (this.#transactions !== undefined || !this.#time.takeMarkerTurn()) return
    for (const task of this.#tasks.values()) task.markProgress()
    await this.#collector.send()
  }

  #isReady(): boolean {
    if (this.#globals?.isReady() === true) return true
    return !this.#deps.isPaused() && this.#tasks.values().some((task) => task.isReady())
  }

  /**
   * Recovers from a failed transaction. The stores hold uncommitted changes, so all tasks are closed, then restored,
   * and reprocess their input. Rethrows any other error.
   */
  async #rollBack(cause: unknown): Promise<void> {
    const { clock, telemetry } = this.#cluster.ports
    if (!(cause instanceof TransactionUndone)) throw cause
    if (clock.nowMs() - this.#committedAtMs > rollbackMsMax)
      throw sluiceErrorOf(cause.cause, 'a commit')
    telemetry.log('warn', 'streams-tasks-restarted', { cause: cause.cause })
    await this.#discardTasks()
  }

  async #discardTasks(): Promise<void> {
    await this.#transactions?.abort()
    this.#collector.discard()
    for (const index of [...this.#tasks.keys()]) await this.#closeTask(index)
  }

  /** Starts and closes tasks to match the current assignment. */
  async #reconcileTasks({ restartsAll = false } = {}): Promise<void> {
    const { assigned, lossCount } = this.#group
    const isLost = lossCount !== this.#seenLossCount
    this.#seenLossCount = lossCount
    const endsAll = isLost || restartsAll
    const revoked = [...this.#tasks.keys()].filter((at) => endsAll || assigned?.has(at) !== true)
    for (const [index, abort] of this.#starting) {
      if (endsAll || assigned?.has(index) !== true) abort.abort()
    }
    // A transaction may be open although no task is left, if fencing interrupted the commit before the last task
    // closed.
    if (isLost) await this.#transactions?.abort()
    else if (revoked.length > 0) await this.#commit({ withCheckpoint: true })
    const isCommitted = (index: number): boolean => this.#tasks.get(index)?.isCommitted() !== false
    assert(isLost || this.#isLost() || revoked.every(isCommitted), 'a task moves before its commit')
    for (const index of revoked) await this.#closeTask(index)
    if (isLost) {
      this.#collector.discard()
      if (!this.#isLost()) this.#atLeastOnceWriter?.resume()
    }
    for (const index of this.#time.mayRunTasks ? (assigned ?? []) : []) {
      if (!this.#tasks.has(index) && !this.#starting.has(index)) this.#startTask(index)
    }
    const { tasks } = this.#deps.plan
    const standbyTasks = [...this.#group.standbys].filter((index) => {
      const isHere = this.#tasks.has(index) || this.#starting.has(index)
      return !isHere && (tasks[index]?.changelogs.size ?? 0) > 0
    })
    this.#standbys.reconcile(
      new Set(standbyTasks),
      new Set([...(assigned ?? []), ...this.#starting.keys()]),
    )
    this.#reportWarmups()
    this.#queries.listen(this.#tasks.keys())
  }

  /** Sends a heartbeat as soon as a warm-up task has caught up, so that the coordinator can make it active. */
  #reportWarmups(): void {
    const { warmups, recoveryLagMax } = this.#group
    for (const task of this.#reportedWarmups)
      if (!warmups.has(task)) this.#reportedWarmups.delete(task)
    if (warmups.size === this.#reportedWarmups.size) return
    const progress = this.#standbys.progress()
    const ready = [...warmups].filter((task) => {
      const at = progress.get(task)
      return (
        !this.#reportedWarmups.has(task) && at !== undefined && at.end - at.offset <= recoveryLagMax
      )
    })
    for (const task of ready) this.#reportedWarmups.add(task)
    if (ready.length > 0) this.#group.reportSoon()
  }

  async #closeTask(index: number): Promise<void> {
    const task = this.#tasks.get(index)
    this.#tasks.delete(index)
    await task?.close()
    if (this.#stores === undefined) this.#taskOffsets.remove(index)
    this.#group.release(index)
    this.changed.notify()
  }

  /** Restores and starts a task in the background, while the other tasks keep running. */
  #startTask(index: number): void {
    const planned = this.#deps.plan.tasks[index]
    if (planned === undefined) return
    const abort = new AbortController()
    const { signal } = abort
    this.#starting.set(index, abort)
    this.#group.hold(index)
    this.#lifecycle.spawn('restore-task', async () => {
      try {
        const committed = await this.#group.committed(planned, signal)
        const open = async (): Promise<StoreRestorer> =>
          (await this.#standbys.take(index)) ?? this.#openRestorer(index, signal)
        const task = await this.#starter.begin(
          { planned, committed, open, signal },
          this.#taskContext(),
        )
        if (task === undefined) return
        if (signal.aborted) {
          await task.close()
          return
        }
        assert(!this.#tasks.has(index), 'a task runs twice in one thread')
        this.#tasks.set(index, task)
        task.start(committed)
      } catch (cause) {
        if (!signal.aborted) throw cause
      } finally {
        this.#starting.delete(index)
        if (!this.#tasks.has(index)) this.#group.release(index)
        this.changed.notify()
      }
    })
  }

  async #commit(options: { readonly withCheckpoint: boolean }): Promise<void> {
    const active = [...this.#tasks] // a snapshot: more tasks may start during the commit
    if (this.#calls.isUsed && !(await this.#drainCalls())) return this.#discardTasks()
    for (const [, task] of active) await task.deleteExpiredRows()
    // Without a transaction, a crash may preserve only some records. Output therefore precedes the store rows that
    // would keep it from being emitted again, and those rows precede the stream times that would reject the input as
    // late.
    if (this.#transactions === undefined) await this.#collector.flushOutput()
    if (this.#isLost()) return
    for (const [, task] of active) task.commit()
    await this.#collector.flush()
    await this.#collector.flushLast()
    const { signal } = this.#lifecycle
    const ends = options.withCheckpoint
      ? active.map(async ([, task]) => task.changelogEnds(signal))
      : []
    const endOffsets = await Promise.all(ends)
    if (this.#isLost()) return
    const isAccepted = await this.#group.commit(this.#transactions)
    // The end offsets may include a new owner's rows, unless this member was still in the group after they were
    // fetched.
    const hasGrown = active.some(([index], at) => this.#taskOffsets.isBehind(index, endOffsets[at]))
    const ownsEnds =
      isAccepted || !hasGrown || this.#stores === undefined || (await this.#group.confirm())
    if (this.#isLost()) return
    for (const [at, [index, task]] of active.entries()) {
      const reached = ownsEnds ? endOffsets[at] : undefined
      await task.save(reached)
      if (reached !== undefined) this.#taskOffsets.update(index, reached.values())
    }
    const nowMs = this.#cluster.ports.clock.nowMs()
    this.#committedAtMs = nowMs
    if (nowMs < this.#purgeAtMs) return
    this.#purgeAtMs = nowMs + purgeIntervalMs
    this.#lifecycle.spawn('forget-records', async () => this.#purgeRepartitionTopics(signal))
  }

  async #drainCalls(): Promise<boolean> {
    return drainCalls(this.tasks(), {
      pool: this.#calls,
      collector: this.#collector,
      turns: this.#turns,
      isClosing: () => this.#closing?.aborted === true || this.#failure !== undefined,
      isLost: () => this.#isLost(),
    })
  }

  /** Deletes the processed records of repartition topics. A failure in one partition does not stop the others. */
  async #purgeRepartitionTopics(signal: AbortSignal): Promise<void> {
    for (const { topic, partition, before } of this.tasks().flatMap((task) =>
      task.purgeableOffsets(),
    )) {
      try {
        await this.#deps.client.admin.deleteRecords(topic, [{ partition, before }], { signal })
      } catch (cause) {
        if (signal.aborted) return
        this.#cluster.ports.telemetry.log('warn', 'streams-repartition-purge-failed', {
          topic,
          cause,
        })
      }
    }
  }

  #isLost(): boolean {
    return this.#group.lossCount !== this.#seenLossCount
  }

  #taskContext(): TaskContext {
    return createTaskContext(this.#deps, {
      reading: this.#reading,
      restoring: this.#restoring,
      collector: this.#collector,
      stores: this.#stores,
      time: this.#time,
      calls: this.#calls,
      globals: this.#globals?.task,
      flushEachRecord: this.#flushEachRecord,
    })
  }

  async #openRestorer(task: number, signal: AbortSignal): Promise<StoreRestorer> {
    const planned = this.#deps.plan.tasks[task]
    return StoreRestorer.open(present(planned, `task ${task}`), this.#taskContext(), signal)
  }

  #reportMove({ assigned, revoked, reason }: TaskMove): void {
    const event = {
      type: 'tasks-moved' as const,
      reason,
      assigned: assigned.map((task) => this.#nameOf(task)),
      revoked: revoked.map((task) => this.#nameOf(task)),
    }
    this.#cluster.ports.telemetry.log('info', 'streams-tasks-moved', event)
    this.#deps.options.onEvent(copyOf(event))
  }

  #nameOf(task: number): string {
    return this.#deps.plan.tasks[task]?.id ?? String(task)
  }

  #transactionalIdOf(memberId: string): string {
    return `${this.#deps.options.applicationId}-${memberId}`
  }

  /** Aborts the open transactions of departed members. Otherwise, consumers would be blocked until those time out. */
  async #abortTransactions(memberIds: readonly string[]): Promise<void> {
    if (this.#transactions === undefined) return
    const ids = memberIds.map((memberId) => this.#transactionalIdOf(memberId))
    await abortTransactions(ids, this.#deps.client.admin, this.#cluster.ports.telemetry)
  }

  #fail(cause: unknown): void {
    this.#failure ??= { cause }
    this.changed.notify()
  }

  #throwFailure(): void {
    const failure = this.#reading.fetcher.takeFailure()
    if (failure !== undefined) throw failure
    if (this.#failure !== undefined) throw this.#failure.cause
  }
}

/**
 * Tells the testkit how much time it may skip while a thread is idle (`runtime/skipped-time.ts`). Idle timeouts,
 * commits and polls use the monotonic clock, which a skip does not move, so they get simulated time after each record
 * and after each skip. Outside the testkit, this does nothing. `tasks` returns undefined while the thread has work in
 * progress.
 */
function allowIdleSkips(
  clock: Clock,
  { idlePartitionMs, whenIdle }: Required<StreamsOptions>,
  tasks: () => readonly StreamTask[] | undefined,
): Timer | undefined {
  let seen: { readonly recordCount: number; readonly skippedMs: number } | undefined
  let settledAtMs = Infinity
  return clock.skips?.limit(() => {
    const idle = tasks()
    if (idle?.every((task) => task.isCommitted() && task.awaitedCount === 0) !== true) return 0
    const nowMs = clock.nowMs()
    const recordCount = idle.reduce((sum, task) => sum + task.metrics().recordCount, 0)
    const skippedMs = Math.round(longTermOf(clock).nowMs() - nowMs)
    if (recordCount !== seen?.recordCount) settledAtMs = nowMs + idlePartitionMs + recordSettleMs
    else if (skippedMs !== seen.skippedMs)
      settledAtMs = Math.max(settledAtMs, nowMs + skipSettleMs[whenIdle])
    seen = { recordCount, skippedMs }
    if (nowMs < settledAtMs) return 0
    return Math.min(...idle.map(({ task }) => task.nextPunctuationMs)) - clock.wallMs()
  })
}
