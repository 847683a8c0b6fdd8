/**
 * `StreamsApp`, the public class that runs a topology on a cluster, like `KafkaStreams`. It validates the options and
 * delegates to an `AppRunner`.
 */
import { type Windowed } from '../../../base/serde.ts'
import { type GlobalKTable, type KTable } from '../core/topology/builder/dsl.ts'
import { streamsDefaults } from '../../../config/client-defaults.ts'
import { checkName } from '../core/topology/graph.ts'
import { type StoreHandle } from '../core/topology/operators/processor.ts'
import { type StoreSpec } from '../core/topology/stores/store.ts'
import { isTimeGap, timeGaps } from '../core/topology/time/time-gaps.ts'
import { Topology } from '../core/topology/topology.ts'
import { withDefaults } from '../../../client/client.ts'
import { isCancelledOrClosed, SluiceError } from '../../../client/errors.ts'
import { type AppRunner } from './runtime/app-runner.ts'
import { LocalRunner } from './runtime/local-runner.ts'
import { ThreadedRunner } from './runtime/threaded-runner.ts'
import { checkedDecision } from './tasks/error-handler.ts'
import { type StoreView } from './queries/store-view.ts'
import {
  type ProcessStreamsOptions,
  type StreamsClient,
  type StreamsOptions,
} from './streams-options.ts'
import { type TaskMetrics } from './tasks/task-context.ts'

/**
 * Runs a topology. Processes with the same application ID share its tasks. When one stops, the
 * others take over its tasks and their state. Processing is exactly-once by default.
 *
 * @example
 * await using app = new StreamsApp(client, builder.build(), { applicationId: 'billing' })
 * await app.start()
 * await app.finished
 */
export class StreamsApp {
  /**
   * Resolves after `close`. Rejects with the error that stopped the application: an `OperatorError` or a
   * `SluiceError`.
   */
  readonly finished: Promise<void>
  readonly #runner: AppRunner
  readonly #finishedResolvers: PromiseWithResolvers<void> = Promise.withResolvers()
  #isClosed = false
  #starting: Promise<void> | undefined

  /**
   * Creates the application. `topology` may be the URL of a module whose default export is the
   * topology; each of the `workers` threads then builds and runs it. Throws `TopologyError` if the
   * application ID is not valid in a topic name, and `INVALID_ARGUMENT` for invalid options.
   */
  constructor(client: StreamsClient, topology: Topology | ModuleUrl, options: StreamsOptions) {
    checkName((options as StreamsOptions | undefined)?.applicationId, 'the application')
    const caughtUpCommitIntervalMs =
      options.commitIntervalMs ?? streamsDefaults.caughtUpCommitIntervalMs
    const defaults = { ...streamsDefaults, caughtUpCommitIntervalMs }
    const resolved = withDefaults<ProcessStreamsOptions>(defaults, options)
    if (typeof resolved.onError !== 'function') checkedDecision(resolved.onError)
    checkAcceptedNames(resolved.acceptChanges)
    checkAcceptedGaps(resolved.acceptTimeGaps)
    this.#runner = runnerOf(client, topology, resolved)
    this.finished = this.#finishedResolvers.promise
  }

  /**
   * Validates the topics, creates the internal topics and joins the application's group. Resolves
   * when the tasks assigned to this process are running.
   */
  async start(): Promise<void> {
    if (this.#isClosed) throw new SluiceError('CLOSED', 'the application is closed')
    this.#starting ??= this.#start()
    await this.#starting
  }

  /** Commits and hands the tasks over to the other processes. Repeated calls wait for the same shutdown. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#runner.close()
    this.#finishedResolvers.resolve()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Describes the topology as text or as a Mermaid diagram. */
  describe(form: 'text' | 'mermaid' = 'text'): string {
    return this.#runner.describe(form)
  }

  /** Returns the IDs of this process's active tasks, as subtopology and partition: `['0_1', '1_0']`. */
  taskIds(): readonly string[] {
    return this.metrics().flatMap(({ task, state }) => (state === 'running' ? [task] : []))
  }

  /** Pauses processing until `resume`. The tasks stay assigned, and processed records are committed. */
  pause(): void {
    this.#runner.setPaused(true)
  }

  /** Resumes processing after `pause`. */
  resume(): void {
    this.#runner.setPaused(false)
  }

  /** Returns the state, record counts and lag of each active and standby task in this process. */
  metrics(): readonly TaskMetrics[] {
    return this.#runner.metrics()
  }

  /**
   * Returns a view for interactive queries of a materialized table, across all processes. The
   * application must be started.
   *
   * @example
   * await app.store(perMinute).get('Oslo', windowStartMs)
   */
  store<K, V>(table: KTable<K, V>): StoreView<K extends Windowed<infer I> ? I : K, V, K>
  /** Returns a view of a global table or of a processor's state store. The application must be started. */
  store<K, V>(store: GlobalKTable<K, V> | StoreHandle<K, V>): StoreView<K, V>
  /** Returns a view of the state store with this name. The application must be started. */
  store(name: string): StoreView<unknown, unknown>
  store(owner: StoreOwner): StoreView<unknown, unknown> {
    return this.#runner.store(storeNameOf(owner))
  }

  async #start(): Promise<void> {
    try {
      await this.#runner.start(this.#finishedResolvers.reject)
    } catch (cause) {
      this.finished.catch(() => undefined) // the caller of `start` receives this error
      if (!(this.#isClosed && isCancelledOrClosed(cause))) this.#finishedResolvers.reject(cause)
      throw cause
    }
  }
}

/** A `URL`: `new URL('./topology.ts', import.meta.url)`. */
export interface ModuleUrl {
  /** The URL of the module, as a string. */
  readonly href: string
}

function checkAcceptedNames(names: unknown): void {
  if (Array.isArray(names) && names.every((name) => typeof name === 'string')) return
  const message = `acceptChanges is ${String(names)}, it must be a list of store or topic names, such as ['counts']`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function checkAcceptedGaps(names: unknown): void {
  if (Array.isArray(names) && names.every(isTimeGap)) return
  const message = `acceptTimeGaps is ${String(names)}, it must be a list of these names: ${Object.keys(timeGaps).join(', ')}`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

function runnerOf(
  client: StreamsClient,
  topology: Topology | ModuleUrl,
  options: Required<ProcessStreamsOptions>,
): AppRunner {
  const { workers, onError, onEvent, ...others } = options
  const isModule = (given: unknown): given is ModuleUrl =>
    typeof (given as ModuleUrl | undefined)?.href === 'string'
  if (!isModule(topology)) {
    if (!(topology instanceof Topology)) {
      throw new SluiceError(
        'INVALID_ARGUMENT',
        'the topology is missing: pass builder.build(), or the URL of a module that exports it',
      )
    }
    if (workers === 0) return new LocalRunner({ client, topology, options })
    const message = `functions cannot be sent to ${workers} threads: pass the URL of a module whose default export is the topology, new URL('./topology.ts', import.meta.url)`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  const { threads } = client.connection().ports
  if (threads === undefined) {
    throw new SluiceError(
      'INVALID_ARGUMENT',
      'this client does not support worker threads: pass the topology itself',
    )
  }
  if (typeof onError === 'function' && onError !== streamsDefaults.onError) {
    const message = `onError is a function, which cannot be sent to threads: export it from ${topology.href} with the topology, or pass a value such as 'skip'`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  const processId = client.connection().ports.entropy.uuid()
  const threadOptions = {
    ...others,
    processId,
    ...(typeof onError !== 'function' && { onError: checkedDecision(onError) }),
  }
  return new ThreadedRunner({
    threads,
    module: topology.href,
    options: threadOptions,
    count: Math.max(1, workers),
    onEvent,
  })
}

/** Identifies a store by its name, its handle or the table that it materializes. */
type StoreOwner =
  | string
  | Pick<StoreSpec, 'name'>
  | Pick<KTable<unknown, unknown>, 'plan'>
  | { readonly plan: Pick<GlobalKTable<unknown, unknown>['plan'], 'type' | 'store'> }

function storeNameOf(owner: StoreOwner): string | undefined {
  if (typeof owner === 'string') return owner
  if ('name' in owner) return owner.name
  return owner.plan.type === 'table' ? owner.plan.rows.store()?.name : owner.plan.store.name
}
