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
import { present } from '../../base/assert.ts'
import { copyOf } from '../../base/copy-of.ts'
import { consumerDefaults, producerDefaults } from '../../core/config/client-defaults.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { type ClusterView } from '../client/cluster-view.ts'
import { sluiceErrorOf } from '../client/errors.ts'
import { Producer } from '../client/producer.ts'
import { Reading } from '../client/reading.ts'
import { Notifier } from '../runtime/bell.ts'
import { Lifecycle } from '../runtime/lifecycle.ts'
import { sleep } from '../runtime/sleep.ts'
import { Turns } from '../runtime/turns.ts'
import { checkChangelogs } from './changelog-checks.ts'
import { GlobalTables } from './global-tables.ts'
import { Outputs } from './outputs.ts'
import { PlainWriter } from './plain-writer.ts'
import { RunningTask } from './running-task.ts'
import { Standbys } from './standbys.ts'
import { type StateDirectory, stateDirectoryOf } from './state-folder.ts'
import { StoreRestorer } from './store-copy.ts'
import { serveQuery, type StoreHolder } from './store-rows.ts'
import { type ProcessStreamsOptions, type StreamsClient } from './streams-options.ts'
import { StorePositions } from './store-positions.ts'
import { TaskGroup, type TaskMove } from './task-group.ts'
import { topologySpec } from './streams-talk.ts'
import { type TaskHost, taskHostOf, type TaskMetrics } from './task-host.ts'
import { TaskMail } from './task-mail.ts'
import { type TaskPlan } from './planned-tasks.ts'
import { abortOthers, TransactionalWriter, TransactionUndone } from './transactional-writer.ts'

/** The number of steps, of up to 256 records each, that one task runs before the next task's turn. */
const turnStepCountMax = 16
const sliceMsMax = 20 // then the loop yields to heartbeats, timers and signals
/** Changelog and query readers are mostly idle, so they long-poll for longer than input readers do. */
const patient = { ...consumerDefaults, fetchWaitMsMax: 5000 } as const
/** Records linger for up to 50 ms while a request is in flight. With 5 ms, the brokers do a third more work. */
const writing = { ...producerDefaults, lingerMs: 50 } as const
/** The longest sleep while no records arrive, and so the maximum delay of a wall-clock punctuation. */
const idleMsMax = 100
/**
 * The coordinator aborts the transaction of an unresponsive process after this long. Until then, the new owner of its
 * tasks waits.
 */
const transactionTimeoutMs = 10_000
/** The application fails if no transaction has committed for this long. */
const undoneMsMax = 120_000
/** The interval between checkpoints, and between purges of processed records from repartition topics. */
const forgetIntervalMs = 30_000

export interface StreamThreadDeps {
  readonly client: StreamsClient
  readonly topology: Topology
  readonly plan: TaskPlan
  readonly options: Required<ProcessStreamsOptions>
  /** No records are processed while this returns true. */
  readonly isPaused: () => boolean
}

/** Runs the tasks of one group member. */
export class StreamsWorker {
  /** Notified when a task starts or closes here, and when the group has no task for this member. */
  readonly changed = new Notifier()
  readonly #deps: StreamThreadDeps
  readonly #cluster: ClusterView
  readonly #lifecycle: Lifecycle
  /** Undefined with exactly-once. */
  readonly #plain: PlainWriter | undefined
  readonly #outputs: Outputs
  /** Set only with exactly-once. */
  readonly #transactions: TransactionalWriter | undefined
  readonly #turns: Turns
  readonly #reading: Reading
  readonly #restoring: Reading
  readonly #group: TaskGroup
  readonly #tasks = new Map<number, RunningTask>()
  readonly #careful = new Set<string>()
  /** Tasks whose stores are being restored. */
  readonly #starting = new Map<number, AbortController>()
  readonly #standbys: Standbys
  readonly #positions: StorePositions
  readonly #stores: StateDirectory | undefined
  /** The warm-up tasks that have been reported to the coordinator as caught up. */
  readonly #announced = new Set<number>()
  readonly #mail: TaskMail
  /** This reader and producer carry interactive queries between processes. */
  readonly #mailReading: Reading
  readonly #mailProducer: Producer
  #globals: GlobalTables | undefined
  #seenLossCount = 0
  #forgetAtMs = 0
  #committedAtMs = 0
  #failure: { readonly cause: unknown } | undefined

  constructor(deps: StreamThreadDeps) {
    this.#deps = deps
    const { client, options, plan } = deps
    const cluster = client.connection()
    this.#cluster = cluster
    this.#turns = new Turns(cluster.ports.clock, sliceMsMax)
    this.#lifecycle = new Lifecycle(cluster.ports.telemetry, (_name, cause) => {
      this.#fail(cause)
    })
    const { applicationId, standbyReplicas } = options
    this.#positions = new StorePositions(plan.tasks)
    this.#stores = stateDirectoryOf(cluster.ports.stores, options)
    const own = {
      applicationId,
      tasksTopic: plan.tasksTopic,
      tasks: plan.tasks,
      topology: topologySpec(deps.topology, applicationId),
      processId: options.processId === '' ? cluster.ports.entropy.uuid() : options.processId,
      standbyCount: standbyReplicas,
      offsets: () => this.#positions.report(this.#standbys.progress()),
    }
    this.#group = new TaskGroup(cluster, own, {
      partitions: () => [...this.#tasks.values()].flatMap((task) => task.partitions()),
      moved: this.#reportMove.bind(this),
      spare: this.changed.notify.bind(this.changed),
      lost: () => {
        this.#lifecycle.spawn('drop-records', async () => this.#plain?.drop())
      },
      left: (memberIds) => {
        this.#lifecycle.spawn('end-transactions', async () => this.#endTransactions(memberIds))
      },
      hindered: (status) => {
        cluster.ports.telemetry.log('warn', 'streams-tasks-hindered', { ...status })
      },
    })
    const isExact = options.guarantee === 'exactly-once'
    if (isExact) {
      const transactionalId = this.#transactionalIdOf(this.#group.memberId)
      const timeoutMs = Math.max(transactionTimeoutMs, 3 * options.commitIntervalMs)
      const how = { lingerMs: writing.lingerMs, transactionalId, transactionTimeoutMs: timeoutMs }
      this.#transactions = new TransactionalWriter(client.producer(how))
      this.#outputs = new Outputs(this.#transactions, client.admin)
    } else {
      const { writePermit: guard } = this.#group
      this.#plain = new PlainWriter(() => new Producer(cluster, writing, { guard }))
      this.#outputs = new Outputs(this.#plain, client.admin)
    }
    const isOver = (): boolean => this.#lifecycle.isClosing
    this.#reading = new Reading(cluster, consumerDefaults, { isOver })
    const isolation = isExact ? 'committed' : 'uncommitted'
    this.#restoring = new Reading(cluster, { ...patient, isolation }, { isOver })
    this.#standbys = new Standbys(this.#lifecycle, this.#openRestorer.bind(this))
    this.#mailReading = new Reading(cluster, patient, { isOver })
    this.#mailProducer = client.producer({ lingerMs: 0 })
    this.#mail = new TaskMail({
      cluster,
      lifecycle: this.#lifecycle,
      tasksTopic: plan.tasksTopic,
      producer: this.#mailProducer,
      reading: this.#mailReading,
      answer: async (task, text) => serveQuery(this.#tasks.get(task), text),
    })
  }

  /** Returns the active tasks. */
  tasks(): readonly RunningTask[] {
    return [...this.#tasks.values()]
  }

  /** Returns the active task with this index in the plan, if it runs here. */
  task(index: number): RunningTask | undefined {
    return this.#tasks.get(index)
  }

  /** The global tables, once they are loaded. */
  get globals(): StoreHolder | undefined {
    return this.#globals
  }

  /** Queries the stores of a task, in whichever process it runs. */
  async query(task: number, query: string): Promise<string> {
    return this.#mail.ask(task, query)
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

  /** True once every task that is assigned to this member is running. */
  areTasksRunning(): boolean {
    const { wanted } = this.#group
    const { tasks } = this.#deps.plan
    return (
      wanted !== undefined && [...wanted].every((at) => at >= tasks.length || this.#tasks.has(at))
    )
  }

  /** Runs the tasks until `signal` aborts, then commits and leaves the group. Rejects if an error stops it first. */
  async run(signal: AbortSignal): Promise<void> {
    const stopMember = new AbortController()
    try {
      await this.#loadGlobals(signal)
      const { stores, wallMs } = this.#host()
      if (stores !== undefined) await this.#positions.load(stores, wallMs)
      this.#lifecycle.spawn('streams-member', async () => this.#group.run(stopMember.signal))
      const { standbyReplicas } = this.#deps.options
      this.#lifecycle.spawn('streams-group', async () =>
        this.#group.watch(stopMember.signal, standbyReplicas),
      )
      await this.#work(signal)
      await this.#commit({ isWhole: true }).catch(async (cause: unknown) => this.#beginAnew(cause))
    } finally {
      await this.#end(stopMember)
    }
  }

  /** Closes everything. Send errors are ignored: they were already reported, or affect only uncommitted records. */
  async #end(stopMember: AbortController): Promise<void> {
    for (const abort of this.#starting.values()) abort.abort()
    await this.#plain?.close().catch(() => undefined) // heartbeats must still run, to confirm that it may write
    stopMember.abort()
    await this.#transactions?.abort()
    for (const task of this.#tasks.values()) await task.close()
    this.#tasks.clear()
    await this.#group.leave()
    await this.#standbys.close()
    const readings = [this.#reading, this.#restoring, this.#mailReading]
    await Promise.all(readings.map(async ({ fetcher }) => fetcher.close()))
    await this.#lifecycle.close()
    for (const producer of [this.#transactions, this.#mailProducer])
      await producer?.close().catch(() => undefined)
    this.changed.notify()
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { clock } = this.#cluster.ports
    let commitAtMs = clock.nowMs() + this.#deps.options.commitIntervalMs
    this.#committedAtMs = clock.nowMs()
    while (!signal.aborted) {
      this.#throwFailure()
      try {
        await this.#follow()
        await this.#globals?.work()
        if (this.#globals?.isOutdated === true) await this.#reloadGlobals(signal)
        await this.#letTasksWork()
        const isFull = this.#outputs.isFull() || this.tasks().some(({ state }) => state.isFull())
        if (clock.nowMs() >= commitAtMs || isFull) {
          await this.#commit({ isWhole: clock.nowMs() >= this.#forgetAtMs })
          commitAtMs = clock.nowMs() + this.#deps.options.commitIntervalMs
        }
      } catch (cause) {
        await this.#beginAnew(cause)
      }
      if (this.#isReady()) {
        await sleep(clock, 0) // yields to socket I/O and heartbeats
        continue
      }
      const ms = Math.min(idleMsMax, Math.max(0, commitAtMs - clock.nowMs()))
      const notifiers = [this.#reading.fetcher.arrived, this.#group.changed, this.changed]
      await Notifier.any(notifiers, { signal, timeout: { clock, ms } })
    }
  }

  async #loadGlobals(signal: AbortSignal): Promise<void> {
    const { topology, plan } = this.#deps
    if (topology.globals === undefined) return
    const how = { host: this.#host(), signal }
    this.#globals = await GlobalTables.fill(topology.globals, plan.globalTopics, how)
  }

  /** Reloads the global tables. Tasks keep a reference to the tables that they started with, so all of them restart. */
  async #reloadGlobals(signal: AbortSignal): Promise<void> {
    this.#globals?.close()
    await this.#loadGlobals(signal).catch((cause: unknown) => {
      if (!signal.aborted) throw cause
    })
    await this.#follow({ restartsAll: true })
  }

  async #letTasksWork(): Promise<void> {
    for (const task of this.#tasks.values()) {
      for (let step = 0; step < turnStepCountMax; step++) {
        if (this.#isLost() || this.#deps.isPaused()) return
        await task.work(this.#turns)
        await this.#outputs.send()
        if (!task.isReady() || this.#turns.isPauseDue() || this.#outputs.isFull()) break
      }
      await this.#turns.pause()
    }
  }

  #isReady(): boolean {
    if (this.#globals?.isReady() === true) return true
    return !this.#deps.isPaused() && [...this.#tasks.values()].some((task) => task.isReady())
  }

  /**
   * Recovers from a failed transaction. The stores hold uncommitted changes, so all tasks are closed, then restored,
   * and reprocess their input. Rethrows any other error.
   */
  async #beginAnew(cause: unknown): Promise<void> {
    const { clock, telemetry } = this.#cluster.ports
    if (!(cause instanceof TransactionUndone)) throw cause
    if (clock.nowMs() - this.#committedAtMs > undoneMsMax)
      throw sluiceErrorOf(cause.cause, 'a commit')
    telemetry.log('warn', 'streams-tasks-begin-anew', { cause: cause.cause })
    await this.#transactions?.abort()
    this.#outputs.discard()
    for (const index of [...this.#tasks.keys()]) await this.#endTask(index)
  }

  /** Starts and closes tasks to match the current assignment. */
  async #follow({ restartsAll = false } = {}): Promise<void> {
    const { wanted, lossCount } = this.#group
    const isLost = lossCount !== this.#seenLossCount
    this.#seenLossCount = lossCount
    const endsAll = isLost || restartsAll
    const leaving = [...this.#tasks.keys()].filter((at) => endsAll || wanted?.has(at) !== true)
    for (const [index, abort] of this.#starting) {
      if (endsAll || wanted?.has(index) !== true) abort.abort()
    }
    // A transaction may be open although no task is left, if fencing interrupted the commit before the last task
    // closed.
    if (isLost) await this.#transactions?.abort()
    else if (leaving.length > 0) await this.#commit({ isWhole: true })
    for (const index of leaving) await this.#endTask(index)
    if (isLost) {
      this.#outputs.discard()
      if (!this.#isLost()) this.#plain?.resume()
    }
    for (const index of wanted ?? []) {
      if (!this.#tasks.has(index) && !this.#starting.has(index)) this.#beginTask(index)
    }
    const { tasks } = this.#deps.plan
    const copied = [...this.#group.standbys].filter((index) => {
      const isHere = this.#tasks.has(index) || this.#starting.has(index)
      return !isHere && (tasks[index]?.changelogs.size ?? 0) > 0
    })
    this.#standbys.keep(new Set(copied), new Set([...(wanted ?? []), ...this.#starting.keys()]))
    this.#reportWarmups()
    this.#mail.listen(this.#tasks.keys())
  }

  /** Sends a heartbeat as soon as a warm-up task has caught up, so that the coordinator can make it active. */
  #reportWarmups(): void {
    const { warming, recoveryLagMax } = this.#group
    for (const task of this.#announced) if (!warming.has(task)) this.#announced.delete(task)
    if (warming.size === this.#announced.size) return
    const progress = this.#standbys.progress()
    const ready = [...warming].filter((task) => {
      const at = progress.get(task)
      return !this.#announced.has(task) && at !== undefined && at.end - at.offset <= recoveryLagMax
    })
    for (const task of ready) this.#announced.add(task)
    if (ready.length > 0) this.#group.reportSoon()
  }

  async #endTask(index: number): Promise<void> {
    const task = this.#tasks.get(index)
    this.#tasks.delete(index)
    await task?.close()
    if (this.#stores === undefined) this.#positions.forget(index)
    this.#group.letGo(index)
    this.changed.notify()
  }

  /** Restores and starts a task in the background, while the other tasks keep running. */
  #beginTask(index: number): void {
    const planned = this.#deps.plan.tasks[index]
    if (planned === undefined) return
    const abort = new AbortController()
    const { signal } = abort
    this.#starting.set(index, abort)
    this.#group.hold(index)
    this.#lifecycle.spawn('restore-task', async () => {
      try {
        const committed = await this.#group.committed(planned, signal)
        // Check before opening the stores, because opening deletes local rows that are ahead of their changelog.
        const changelogs = await checkChangelogs(planned, committed, this.#host(), signal)
        const restorer =
          (await this.#standbys.take(index)) ?? (await this.#openRestorer(index, signal))
        const task = await RunningTask.begin(restorer, changelogs, this.#host(), signal)
        if (signal.aborted) {
          await task.close()
          return
        }
        this.#tasks.set(index, task)
        task.start(committed)
      } catch (cause) {
        if (!signal.aborted) throw cause
      } finally {
        this.#starting.delete(index)
        if (!this.#tasks.has(index)) this.#group.letGo(index)
        this.changed.notify()
      }
    })
  }

  async #commit(how: { readonly isWhole: boolean }): Promise<void> {
    const working = [...this.#tasks] // a snapshot: more tasks may start during the commit
    // Without a transaction, a crash may preserve only some records. Output therefore precedes the store rows that
    // would keep it from being emitted again, and those rows precede the stream times that would reject the input as
    // late.
    if (this.#transactions === undefined) await this.#outputs.flushResults()
    if (this.#isLost()) return
    for (const [, task] of working) task.commit()
    await this.#outputs.flush()
    await this.#outputs.flushLast()
    const { signal } = this.#lifecycle
    const ends = how.isWhole ? working.map(async ([, task]) => task.ends(signal)) : []
    const known = await Promise.all(ends)
    if (this.#isLost()) return
    const isHeard = await this.#group.commit(this.#transactions)
    // The end offsets may include a new owner's rows, unless this member was still in the group after they were
    // fetched.
    const isGrown = working.some(([index], at) => this.#positions.isBehind(index, known[at]))
    const isOwn = isHeard || !isGrown || this.#stores === undefined || (await this.#group.confirm())
    if (this.#isLost()) return
    for (const [at, [index, task]] of working.entries()) {
      const reached = isOwn ? known[at] : undefined
      await task.save(reached)
      if (reached !== undefined) this.#positions.reached(index, reached.values())
    }
    const nowMs = this.#cluster.ports.clock.nowMs()
    this.#committedAtMs = nowMs
    if (nowMs < this.#forgetAtMs) return
    this.#forgetAtMs = nowMs + forgetIntervalMs
    this.#lifecycle.spawn('forget-records', async () => this.#purgeRepartitionTopics(signal))
  }

  /** Deletes the processed records of repartition topics. A failure in one partition does not stop the others. */
  async #purgeRepartitionTopics(signal: AbortSignal): Promise<void> {
    for (const { topic, partition, before } of this.tasks().flatMap((task) => task.finished())) {
      try {
        await this.#deps.client.admin.deleteRecords(topic, [{ partition, before }], { signal })
      } catch (cause) {
        if (signal.aborted) return
        this.#cluster.ports.telemetry.log('warn', 'streams-records-kept', { topic, cause })
      }
    }
  }

  #isLost(): boolean {
    return this.#group.lossCount !== this.#seenLossCount
  }

  #host(): TaskHost {
    return taskHostOf(this.#deps, {
      reading: this.#reading,
      restoring: this.#restoring,
      outputs: this.#outputs,
      stores: this.#stores,
      globals: this.#globals?.task,
      careful: this.#careful,
    })
  }

  async #openRestorer(task: number, signal: AbortSignal): Promise<StoreRestorer> {
    const planned = this.#deps.plan.tasks[task]
    return StoreRestorer.open(present(planned, `task ${task}`), this.#host(), signal)
  }

  #reportMove({ taken, given, why }: TaskMove): void {
    const event = {
      type: 'tasks-moved' as const,
      why,
      taken: taken.map((task) => this.#nameOf(task)),
      given: given.map((task) => this.#nameOf(task)),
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
  async #endTransactions(memberIds: readonly string[]): Promise<void> {
    if (this.#transactions === undefined) return
    const ids = memberIds.map((memberId) => this.#transactionalIdOf(memberId))
    await abortOthers(ids, this.#deps.client.admin, this.#cluster.ports.telemetry)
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
