/** The public API of a queue, which is a topic consumed by a share group. `QueueRun` implements its worker loop. */
import { keepAlive } from '../../../../runtime/background.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { awaitingWrites, instrumentHandler } from '../../../../client/handler/instrument-handler.ts'
import { compressingWriter } from '../../../../client/producer/compressing-writer.ts'
import { type Producer } from '../../../../client/producer/producer.ts'
import { nameOf, type TopicHandle } from '../../../../client/topic-handle.ts'
import { Admission, type PauseState } from './admission.ts'
import { type HandlerPool } from '../../ports.ts'
import { type StartGate } from './job.ts'
import { type Batching, type BatchItem } from './job-batch.ts'
import { JobProcessor } from './job-processor.ts'
import { withPriority } from './priorities.ts'
import {
  checkQueueRun,
  type QueuedRecord,
  type QueueHandler,
  type QueueOptions,
  type QueueRunOptions,
  type ResultContext,
  type ResultOptions,
} from './queue-options.ts'
import { type QueueLevel, QueueRun } from './queue-run.ts'
import { QueueTopics } from './queue-topics.ts'
import { ShareMember } from './share-member.ts'
import { ConsumerSchemas } from '../../../../client/consumer/consumer-schemas.ts'
import { acceptLingerMs } from '../../core/api/share-groups.ts'
import { type ActiveRuns } from '../../../../client/handler/active-runs.ts'

/** A run option of `client.jobs`, whose callers await only jobs with a result. `waitForResult` can await any job. */
export const allowsLinger = Symbol('allowsLinger')

/** A run option of `client.jobs`, with an `Execution`. */
export const execution = Symbol('execution')

/** How a run calls its handler, if not for each job on the main thread. */
export interface Execution<K, V> {
  /** Its handler replaces that of the run. */
  readonly batch?: Pick<Batching<K, V>, 'size' | 'waitMs'> & {
    readonly handler: (
      items: readonly BatchItem<K, V>[],
      context: { signal: AbortSignal },
    ) => unknown
  }
  /** The threads that the handler uses. The run starts and closes them. */
  readonly pool?: HandlerPool | undefined
}

/**
 * Processes a topic as a worker in a share group (KIP-932). Each record is delivered at least once, to one worker at a
 * time, and by default without ordering. Create it with `client.queue(topic, { group })`.
 *
 * @example
 * await client.queue(jobs, { group: 'resize' }).run(async ({ value }) => resize(value), { concurrency: 32, deadLetter: 'jobs.dead', signal })
 */
export class Queue<K, V> {
  readonly #cluster: ClusterView
  readonly #topic: TopicHandle<K, V>
  readonly #options: Required<QueueOptions>
  readonly #newProducer: () => Producer
  readonly #clientRuns: ActiveRuns
  /** The runs in progress, keyed by the controller that stops each. */
  readonly #runs = new Map<AbortController, Promise<void>>()
  readonly #pause: PauseState = { isPaused: false, changed: new Notifier() }
  #isClosed = false

  constructor(
    cluster: ClusterView,
    options: Required<QueueOptions> & { readonly topic: TopicHandle<K, V> },
    newProducer: () => Producer,
    clientRuns: ActiveRuns,
  ) {
    this.#cluster = cluster
    this.#topic = new ConsumerSchemas(cluster).bind(options.topic)
    this.#options = options
    this.#newProducer = newProducer
    this.#clientRuns = clientRuns
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Calls `handler` for each record until `signal` aborts or the queue is closed. Resolves once handlers have finished
   * and their records are acknowledged. A failed record is retried after a backoff without blocking others. Rejects
   * with `HANDLER_FAILED` if `onFailure` returns `stop`, with `GROUP_ID_NOT_FOUND` if a consumer group has the same ID,
   * and if a topic or ACL is missing. If the cluster is not yet reachable, it logs a warning and waits.
   */
  run(
    handler: (record: QueuedRecord<K, V>, context: ResultContext) => unknown,
    options: QueueRunOptions<K, V> & { readonly results: true | ResultOptions },
  ): Promise<void>
  run(handler: QueueHandler<K, V>, options?: QueueRunOptions<K, V>): Promise<void>
  async run(
    given: (record: QueuedRecord<K, V>, context: ResultContext) => unknown,
    options: QueueRunOptions<K, V> = {},
  ): Promise<void> {
    const handler = given as QueueHandler<K, V> // only a run with `results` is given one that needs more
    checkQueueRun(handler, options)
    if (this.#isClosed) throw new SluiceError('CLOSED', 'the queue is closed')
    const { signal } = options
    if (signal?.aborted === true) return
    const ending = new AbortController()
    const end = (): void => {
      ending.abort()
    }
    signal?.addEventListener('abort', end, { once: true })
    await this.#clientRuns.track(this, async () => {
      const running = this.#runInThreads(handler, options, ending)
      this.#runs.set(ending, running)
      // Requests over a stream do not keep the process alive, and a worker's final acknowledgements are such requests.
      const keepAliveTimer = keepAlive(this.#cluster.ports.clock)
      try {
        await running
      } finally {
        keepAliveTimer?.cancel()
        signal?.removeEventListener('abort', end)
        this.#runs.delete(ending)
      }
    })
  }

  /** True from `pause` until `resume`. */
  get isPaused(): boolean {
    return this.#pause.isPaused
  }

  /**
   * Starts no more handlers until `resume`, also in a later `run`. Running handlers continue, and prefetched records go
   * to other workers without using an attempt. Other workers of the group are not paused.
   */
  pause(): void {
    this.#pause.isPaused = true
    this.#pause.changed.notify()
  }

  /** Undoes `pause`. */
  resume(): void {
    this.#pause.isPaused = false
    this.#pause.changed.notify()
  }

  /** Whether the current call comes from a `run` handler. */
  isCalledByHandler(): boolean {
    return this.#cluster.ports.origins?.current().owners.has(this) === true
  }

  /** Stops every `run` as its signal would, and waits for it. Inside a handler it returns immediately. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const ending of this.#runs.keys()) ending.abort()
    if (!this.isCalledByHandler()) await Promise.allSettled(this.#runs.values())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** No job is fetched before the handler's module has loaded, so a broken deployment uses no attempts. */
  async #runInThreads(
    handler: QueueHandler<K, V>,
    options: QueueRunOptions<K, V> & { readonly [execution]?: Execution<K, V> },
    ending: AbortController,
  ): Promise<void> {
    const { pool } = options[execution] ?? {}
    if (pool === undefined) return this.#run(handler, options, ending)
    const { signal } = ending
    const failures: SluiceError[] = []
    pool.start((error) => {
      failures.push(error)
      ending.abort()
    })
    try {
      // oxlint-disable-next-line typescript/promise-function-async -- most attempts pass without a suspension
      const pass = (): Promise<void> | undefined =>
        pool.hasIdleThread ? undefined : pool.changed.wait({ signal })
      if (await pool.changed.until(() => pool.hasIdleThread, { signal }))
        await this.#run(handler, options, ending, { pass })
    } finally {
      await pool.close()
    }
    if (failures[0] !== undefined) throw failures[0]
  }

  async #run(
    handler: QueueHandler<K, V>,
    given: QueueRunOptions<K, V> & { readonly [execution]?: Execution<K, V> },
    ending: AbortController,
    gate?: StartGate<K, V>,
  ): Promise<void> {
    const cluster = this.#cluster
    const { concurrency = 1, handlerTimeoutMs, ...untimed } = given
    const { batch } = given[execution] ?? {}
    const batching = batch && {
      ...batch,
      timeoutMs: handlerTimeoutMs,
      handler: instrumentHandler(cluster.ports, this, batch.handler),
    }
    // The time limit of a batch replaces those of its jobs.
    const options = batch ? untimed : given
    const { group } = this.#options
    const { signal } = ending
    const planned = this.#planLevels(options, signal)
    let member: ShareMember | undefined
    let producer: Producer | undefined
    try {
      const admission = new Admission(cluster.ports.clock, this.#pause, options.rateLimit)
      const levels: QueueLevel<K, V>[] = []
      for (const { topic, weight, topics } of planned) {
        const consumed = await topics.prepare()
        const processor = new JobProcessor({
          cluster,
          group,
          topic,
          retryTopic: topics.retryTopic,
          requireRetryTopic: async () => topics.requireRetryTopic(),
          deadLetter: topics.deadLetter,
          requireDeadLetterTopic: async () => topics.requireDeadLetterTopic(),
          admission,
          options,
          handler: awaitingWrites(instrumentHandler(cluster.ports, this, handler)),
          producer: () => compressingWriter(cluster, (producer ??= this.#newProducer())),
          ending: signal,
        })
        const awaitRetryTopic =
          consumed.length > 1
            ? undefined
            : async (stop: AbortSignal) => topics.awaitRetryTopic(stop)
        levels.push({ weight, topics: consumed, awaitRetryTopic, processor })
      }
      const names = levels.flatMap(({ topics }) => topics.map((one) => one.topic.name))
      member = new ShareMember(cluster, group, names)
      await member.heartbeat(signal)
      const lingerMs = allowsLinger in options ? acceptLingerMs : 0
      const parts = { lingerMs, cluster, levels, member, admission, concurrency, ending }
      await new QueueRun({
        ...parts,
        batching,
        gate,
        handlerTimeoutMs,
        options: this.#options,
      }).run()
    } catch (cause) {
      // The run was stopped before the first record, which is a normal stop.
      const isCancelled = cause instanceof SluiceError && cause.code === 'CANCELLED'
      if (!isCancelled || !signal.aborted) throw cause
    } finally {
      await Promise.all([member?.leave(), producer?.close()])
      for (const { topics } of planned) topics.release()
    }
  }

  /** Each priority level is read like a separate queue, with its own retry topic. The heaviest comes first. */
  #planLevels(
    options: QueueRunOptions<K, V>,
    signal: AbortSignal,
  ): readonly { topic: TopicHandle<K, V>; weight: number; topics: QueueTopics<K, V> }[] {
    const { group, from, priorities } = this.#options
    return Object.entries(priorities)
      .toSorted(([, left], [, right]) => right - left)
      .map(([level, weight]) => {
        const topic = withPriority(this.#topic, level)
        const { retry } = options
        const ofLevel =
          retry?.topic === undefined
            ? options
            : { ...options, retry: { ...retry, topic: withPriority(nameOf(retry.topic), level) } }
        const spec = { topic, group, from, options: ofLevel }
        return { topic, weight, topics: new QueueTopics(this.#cluster, spec, signal) }
      })
  }
}
