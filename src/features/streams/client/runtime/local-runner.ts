/**
 * Runs an application's tasks in the calling thread. It locks the state directory, plans the tasks, and then runs one
 * `StreamThread` until the application closes or fails. When an input gains partitions, the thread commits and is
 * replaced by one with a new plan.
 */
import { nameOf } from '../../../../client/topic-handle.ts'
import { type Topology } from '../../core/topology/topology.ts'
import { TopologyError } from '../../core/topology/topology-error.ts'
import { isCancelledOrClosed, SluiceError } from '../../../../client/errors.ts'
import { classifyError } from '../../../../client/handler/error-classification.ts'
import { type KeyValueStore } from '../../../../ports/key-value-store.ts'
import { keepAlive } from '../../../../runtime/background.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { offAbort, onAbort } from '../../../../runtime/on-abort.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { checkRetryOptions } from '../async/call-pool.ts'
import { awaitStreamTimeMembersLeft } from '../group/stream-time-members.ts'
import { awaitAddedPartitions } from '../plan/added-partitions.ts'
import { type AppRunner } from './app-runner.ts'
import { lockStateDirectory, stateDirectoryOf } from '../state/state-directory.ts'
import { type StoreView, createStoreView } from '../queries/store-view.ts'
import { type ProcessStreamsOptions, type StreamsClient } from '../streams-options.ts'
import { StreamThread } from './stream-thread.ts'
import { type TaskMetrics } from '../tasks/task-context.ts'
import { planTasks } from '../plan/task-planner.ts'
import { type PlanDeps, type TaskPlan } from '../plan/task-plan.ts'
import { registerSchemas, usesSchemas } from '../plan/app-schemas.ts'

/** The time limit for validating and creating topics. */
const prepareMsMax = 60_000
const replanPauseMs = 1000

export interface LocalRunnerDeps {
  readonly client: StreamsClient
  readonly topology: Topology
  readonly options: Required<ProcessStreamsOptions>
}

export class LocalRunner implements AppRunner {
  readonly #deps: LocalRunnerDeps
  readonly #stop = new AbortController()
  #starting: Promise<void> | undefined
  #running: Promise<void> | undefined
  #worker: StreamThread | undefined
  #plan: TaskPlan | undefined
  #failure: { readonly cause: unknown } | undefined
  #isPaused = false
  /** True while instances with stream time run the tasks. `start` resolves, because a rolling upgrade stops them only then. */
  #isWaiting = false
  /** True from when a thread's plan is outdated, or the thread ends, until the next one runs. */
  #isSwitching = false
  /** Notified when a thread has been replaced or has ended. */
  readonly #changed = new Notifier()

  constructor(deps: LocalRunnerDeps) {
    checkRetryOptions(deps.topology)
    this.#deps = deps
  }

  async start(onFailure: (cause: unknown) => void): Promise<void> {
    // Waiting for records from the network would not keep the process alive.
    const keepAliveTimer = keepAlive(this.#deps.client.connection().ports.clock)
    this.#starting = this.#startWorker(onFailure)
    try {
      await this.#starting
    } finally {
      const ended = this.#running ?? Promise.resolve()
      ended.finally(() => keepAliveTimer?.cancel()).catch(() => undefined) // `ended` never rejects
    }
  }

  async close(): Promise<void> {
    this.#stop.abort()
    await this.#starting?.catch(() => undefined) // the caller of `start` receives this error
    await this.#running
  }

  describe(form: 'text' | 'mermaid'): string {
    return this.#deps.topology.describe(form)
  }

  metrics(): readonly TaskMetrics[] {
    return this.#worker?.metrics() ?? []
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    this.#worker?.changed.notify()
  }

  store(name: string | undefined): StoreView<unknown, unknown> {
    const { subtopologies, globals } = this.#deps.topology
    const specs = [...subtopologies, ...(globals ? [globals] : [])].flatMap(({ stores }) => stores)
    const spec = specs.find((one) => one.name === name)
    if (spec === undefined) {
      throw new TopologyError(
        `there is no store ${name ?? 'for this table'}: materialize the operator's result, as in { store: 'counts' }`,
      )
    }
    const worker = (): StreamThread => {
      this.#checkRunning()
      if (this.#worker !== undefined) return this.#worker
      if (this.#isWaiting)
        throw new SluiceError(
          'NOT_READY',
          'instances of another version still have the stores: query one of them, or finish the upgrade',
        )
      const message = 'the application has not started: await app.start() first'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    return createStoreView(spec, {
      planned: () => this.#plan?.tasks ?? [],
      hasUnsortedKeys: () => this.#plan?.hasUnsortedKeys === true,
      localTask: (task) => worker().task(task),
      globals: () => worker().globals,
      queryRemote: async (task, query) => this.#query(worker(), task, query),
    })
  }

  /** The rows of a stopped thread may include changes that were never committed. */
  #checkRunning(): void {
    const cause = this.#failure?.cause
    if (cause instanceof Error)
      throw new SluiceError('CLOSED', `the application has stopped: ${cause.message}`, { cause })
    if (this.#stop.signal.aborted) throw new SluiceError('CLOSED', 'the application is closed')
  }

  /** A query that is interrupted by a change of plan is repeated on the next thread. */
  async #query(worker: StreamThread, task: number, query: string): Promise<string> {
    const taskId = this.#plan?.tasks[task]?.id
    try {
      return await worker.query(task, query)
    } catch (cause) {
      await this.#changed.until(() => !this.#isSwitching)
      this.#checkRunning()
      if (this.#worker === undefined || this.#worker === worker) throw cause
      const index = this.#plan?.tasks.findIndex(({ id }) => id === taskId)
      return this.#query(this.#worker, index ?? task, query)
    }
  }

  async #startWorker(onFailure: (cause: unknown) => void): Promise<void> {
    const { signal } = this.#stop
    const { topology } = this.#deps
    const parts = this.#planDeps(signal)
    await parts.cluster.refreshUntilReached(parts.deadline)
    const directory = await this.#lockStateDirectory()
    let plan: TaskPlan
    try {
      plan = await planTasks(topology, parts)
      if (usesSchemas(topology))
        plan = { ...plan, schemas: await registerSchemas(topology, { ...parts, ...plan }) }
    } catch (cause) {
      await directory?.close()
      throw cause
    }
    this.#running = this.#run(plan)
      .catch((cause: unknown) => {
        this.#failure = { cause }
        onFailure(cause)
        this.#changed.notify()
      })
      .finally(async () => {
        plan.schemas?.release()
        return directory?.close()
      })
    const isSettled = (): boolean =>
      signal.aborted ||
      this.#failure !== undefined ||
      this.#isWaiting ||
      this.#worker?.areTasksRunning() === true
    while (!isSettled())
      await Notifier.any([this.#changed, this.#worker?.changed ?? this.#changed], { signal })
    if (this.#failure !== undefined) throw this.#failure.cause
  }

  async #run(first: TaskPlan): Promise<void> {
    let plan: TaskPlan | undefined = first
    try {
      await this.#awaitStreamTimeInstances(first)
      while (plan !== undefined && !this.#stop.signal.aborted) plan = await this.#runPlan(plan)
    } finally {
      this.#isSwitching = false
      this.#changed.notify()
    }
  }

  async #awaitStreamTimeInstances(plan: TaskPlan): Promise<void> {
    const { client, options, topology } = this.#deps
    const usesWatermarks =
      options.time === 'watermarks' &&
      topology.subtopologies.some((part) => plan.time.isTimed(part))
    if (!usesWatermarks) return
    this.#plan = plan
    await awaitStreamTimeMembersLeft(client.connection(), options.applicationId, {
      signal: this.#stop.signal,
      onWait: () => {
        this.#isWaiting = true
        this.#changed.notify()
      },
    })
    this.#isWaiting = false
  }

  /** Runs a thread until the application closes or its inputs grow. In the second case, it returns the next plan. */
  async #runPlan(plan: TaskPlan): Promise<TaskPlan | undefined> {
    const worker = new StreamThread({
      ...this.#deps,
      plan,
      isPaused: () => this.#isPaused || this.#isSwitching,
    })
    this.#plan = plan
    this.#worker = worker
    this.#isSwitching = false
    this.#changed.notify()
    const ended = new AbortController()
    const end = (): void => {
      this.#isSwitching = true
      ended.abort()
    }
    onAbort(this.#stop.signal, end)
    const [run, next] = await Promise.allSettled([
      worker.run(ended.signal).finally(end),
      this.#nextPlan(plan, ended.signal).finally(end),
    ])
    offAbort(this.#stop.signal, end)
    // A thread that is stopped while it loads the global tables rejects as cancelled.
    const isReplaced = next.status === 'rejected' || next.value !== undefined
    if (run.status === 'rejected' && !(isReplaced && isCancelledOrClosed(run.reason)))
      throw run.reason
    if (next.status === 'rejected') throw next.reason
    return next.value
  }

  /** Waits for added partitions and plans their tasks. Rejects if the application cannot read them. */
  async #nextPlan(plan: TaskPlan, signal: AbortSignal): Promise<TaskPlan | undefined> {
    const cluster = this.#deps.client.connection()
    for (;;) {
      const topics = await awaitAddedPartitions(cluster, plan, signal)
      if (topics.length === 0) return undefined
      // The watermarks must not advance without the new partitions.
      this.#isSwitching = true
      try {
        const next = await planTasks(this.#deps.topology, this.#planDeps(signal))
        cluster.ports.telemetry.log('info', 'streams-partitions-added', { topics })
        return { ...plan, ...next }
      } catch (cause) {
        if (cause instanceof TopologyError) {
          const message = `The application has stopped, because it cannot read the partitions that were added to ${topics.join(', ')}. ${cause.message}`
          throw new TopologyError(message, { cause })
        }
        // An outage does not stop a running application.
        if (!signal.aborted && classifyError(cause) !== 'transient') throw cause
        await sleep(cluster.ports.clock, replanPauseMs, signal)
      }
    }
  }

  #planDeps(signal: AbortSignal): PlanDeps {
    const { client, options } = this.#deps
    const { applicationId, onError, acceptChanges } = options
    const cluster = client.connection()
    const deadline = { atMs: cluster.ports.clock.nowMs() + prepareMsMax, signal }
    const deadLetter = typeof onError === 'object' ? nameOf(onError.deadLetter) : undefined
    const acceptTimeGaps = options.time === 'watermarks' ? options.acceptTimeGaps : undefined
    return {
      cluster,
      admin: client.admin,
      applicationId,
      deadline,
      deadLetter,
      acceptChanges,
      acceptTimeGaps,
      keepsDropped: options.droppedRecords === 'keep',
      isTransactional: options.guarantee === 'exactly-once',
    }
  }

  async #lockStateDirectory(): Promise<KeyValueStore | undefined> {
    const { client, options } = this.#deps
    const { ports, cache } = client.connection()
    const stores = stateDirectoryOf(ports.stores, options)
    return stores && lockStateDirectory(stores, stores.directory, cache.clusterId ?? '')
  }
}
