/**
 * Runs an application's tasks in the calling thread. It locks the state directory, plans the tasks, and then runs one
 * `StreamThread` until the application closes or fails.
 */
import { nameOf } from '../../client/topic-handle.ts'
import { type Topology } from '../../../core/topology/topology.ts'
import { TopologyError } from '../../../core/topology/topology-error.ts'
import { SluiceError } from '../../client/errors.ts'
import { type KeyValueStore } from '../../ports/key-value-store.ts'
import { keepAlive } from '../../runtime/background.ts'
import { type AppRunner } from './app-runner.ts'
import { lockStateDirectory, stateDirectoryOf } from '../state/state-directory.ts'
import { type StoreView, createStoreView } from '../queries/store-view.ts'
import { type ProcessStreamsOptions, type StreamsClient } from '../streams-options.ts'
import { StreamThread } from './stream-thread.ts'
import { type TaskMetrics } from '../tasks/task-context.ts'
import { planTasks } from '../plan/task-planner.ts'
import { type TaskPlan } from '../plan/task-plan.ts'
import { registerSchemas, usesSchemas } from '../plan/app-schemas.ts'
import { reportSerdeWarnings } from '../../client/serde-warnings.ts'

/** The time limit for validating and creating topics. */
const prepareMsMax = 60_000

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
  #isPaused = false

  constructor(deps: LocalRunnerDeps) {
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
      if (this.#worker !== undefined) return this.#worker
      const message = 'the application has not started: await app.start() first'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    return createStoreView(spec, {
      planned: () => this.#plan?.tasks ?? [],
      localTask: (task) => worker().task(task),
      globals: () => worker().globals,
      queryRemote: async (task, query) => worker().query(task, query),
    })
  }

  async #startWorker(onFailure: (cause: unknown) => void): Promise<void> {
    const { signal } = this.#stop
    const { client, options, topology } = this.#deps
    const cluster = client.connection()
    const deadline = { atMs: cluster.ports.clock.nowMs() + prepareMsMax, signal }
    await cluster.refreshUntilReached(deadline)
    const directory = await this.#lockStateDirectory()
    try {
      const { applicationId, onError } = options
      const deadLetter = typeof onError === 'object' ? nameOf(onError.deadLetter) : undefined
      const parts = { cluster, admin: client.admin, applicationId, deadline, deadLetter }
      for (const serdes of topology.serdes())
        reportSerdeWarnings(serdes, { name: parts.applicationId, log: parts.cluster.ignored })
      const plan = await planTasks(topology, parts)
      this.#plan = usesSchemas(topology)
        ? { ...plan, schemas: await registerSchemas(topology, { ...parts, ...plan }) }
        : plan
    } catch (cause) {
      await directory?.close()
      throw cause
    }
    const isPaused = (): boolean => this.#isPaused
    const worker = new StreamThread({ client, topology, plan: this.#plan, options, isPaused })
    this.#worker = worker
    let failure: { readonly cause: unknown } | undefined
    this.#running = worker
      .run(signal)
      .catch((cause: unknown) => {
        failure = { cause }
        onFailure(cause)
        worker.changed.notify()
      })
      .finally(async () => {
        this.#plan?.schemas?.release()
        return directory?.close()
      })
    await worker.changed.until(() => failure !== undefined || worker.areTasksRunning(), { signal })
    if (failure !== undefined) throw failure.cause
  }

  async #lockStateDirectory(): Promise<KeyValueStore | undefined> {
    const { client, options } = this.#deps
    const { ports, cache } = client.connection()
    const stores = stateDirectoryOf(ports.stores, options)
    return stores && lockStateDirectory(stores, stores.directory, cache.clusterId ?? '')
  }
}
