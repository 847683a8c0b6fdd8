/** The public API of a queue, which is a topic consumed by a share group. `QueueRun` implements its worker loop. */
import { type TopicDescription } from '../../../core/api/metadata.ts'
import { keepAlive } from '../../runtime/background.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { requirePermissions } from '../cluster/permissions.ts'
import { instrumentHandler } from '../handler/instrument-handler.ts'
import { compressingWriter } from '../producer/compressing-writer.ts'
import { type Producer } from '../producer/producer.ts'
import { nameOf, type TopicHandle } from '../topic-handle.ts'
import { awaitTopic, awaitCluster } from '../cluster/topic-lookup.ts'
import { JobProcessor, needsRetryTopic } from './job-processor.ts'
import {
  checkQueueRun,
  type QueueHandler,
  type QueueOptions,
  type QueueRunOptions,
} from './queue-options.ts'
import { QueueRun } from './queue-run.ts'
import { awaitRetryTopic, prepareRetryTopic } from './retry-topic.ts'
import { type SharedTopic } from './share-fetcher.ts'
import { ShareMember } from './share-member.ts'
import { ConsumerSchemas } from '../schemas/consumer-schemas.ts'

/**
 * Processes a topic as a worker in a share group (KIP-932). Each record is delivered at least once, to one worker at a
 * time, without ordering. Create it with `client.queue(topic, { group })`.
 *
 * @example
 * await client.queue(jobs, { group: 'resize' }).run(async ({ value }) => resize(value), { concurrency: 32, deadLetter: 'jobs.dead', signal })
 */
export class Queue<K, V> {
  readonly #cluster: ClusterView
  readonly #topic: TopicHandle<K, V>
  readonly #options: Required<QueueOptions>
  readonly #newProducer: () => Producer
  /** The runs in progress, keyed by the controller that stops each. */
  readonly #runs = new Map<AbortController, Promise<void>>()
  #isClosed = false

  constructor(
    cluster: ClusterView,
    options: Required<QueueOptions> & { readonly topic: TopicHandle<K, V> },
    newProducer: () => Producer,
  ) {
    this.#cluster = cluster
    this.#topic = new ConsumerSchemas(cluster).bind(options.topic)
    this.#options = options
    this.#newProducer = newProducer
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
  async run(handler: QueueHandler<K, V>, options: QueueRunOptions<K, V> = {}): Promise<void> {
    checkQueueRun(handler, options)
    if (this.#isClosed) throw new SluiceError('CLOSED', 'the queue is closed')
    const { signal } = options
    if (signal?.aborted === true) return
    const ending = new AbortController()
    const end = (): void => {
      ending.abort()
    }
    signal?.addEventListener('abort', end, { once: true })
    const running = this.#run(handler, options, ending)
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
  }

  /** Whether the current call comes from a `run` handler. */
  isCalledByHandler(): boolean {
    return this.#cluster.ports.origins?.current().has(this) === true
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

  async #run(
    handler: QueueHandler<K, V>,
    options: QueueRunOptions<K, V>,
    ending: AbortController,
  ): Promise<void> {
    const cluster = this.#cluster
    const { group } = this.#options
    const { signal } = ending
    const topic = this.#topic
    const retryTopic = nameOf(options.retry?.topic ?? `${topic.name}.${group}.retry`)
    const deadLetter = options.deadLetter === undefined ? undefined : nameOf(options.deadLetter)
    if (new Set([topic.name, retryTopic, deadLetter]).size < 3) {
      const message =
        'the queue, its retry topic and its dead-letter topic must be three different topics'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const used: string[] = []
    const use = async (name: string): Promise<TopicDescription> => {
      cluster.use(name)
      used.push(name)
      return awaitTopic(cluster, name, { atMs: Infinity, signal })
    }
    const lateRetryTopic = async (stop: AbortSignal): Promise<SharedTopic<K, V> | undefined> => {
      if (!(await awaitRetryTopic(cluster, { name: retryTopic, group }, stop))) return undefined
      cluster.use(retryTopic)
      used.push(retryTopic)
      cluster.refreshSoon()
      return this.#retrySource(retryTopic)
    }
    let member: ShareMember | undefined
    let producer: Producer | undefined
    try {
      const topics = await this.#prepare(options, { retryTopic, deadLetter, use, signal })
      member = new ShareMember(
        cluster,
        group,
        topics.map((one) => one.topic.name),
      )
      await member.heartbeat(signal)
      const processor = new JobProcessor({
        cluster,
        group,
        topic,
        retryTopic,
        options,
        handler: instrumentHandler(cluster.ports, { group, owner: this }, handler),
        producer: () => compressingWriter(cluster, (producer ??= this.#newProducer())),
        ending: signal,
      })
      const { concurrency = 1 } = options
      const parts = {
        cluster,
        options: this.#options,
        topics,
        awaitRetryTopic: used.includes(retryTopic) ? undefined : lateRetryTopic,
        member,
        processor,
        concurrency,
        ending,
      }
      await new QueueRun(parts).run()
    } catch (cause) {
      // The run was stopped before the first record, which is a normal stop.
      const isCancelled = cause instanceof SluiceError && cause.code === 'CANCELLED'
      if (!isCancelled || !signal.aborted) throw cause
    } finally {
      await Promise.all([member?.leave(), producer?.close()])
      for (const name of used) cluster.release(name)
    }
  }

  /** Waits for the cluster, then checks permissions and topics. Returns the topics to consume. */
  async #prepare(
    options: QueueRunOptions<K, V>,
    requestOptions: {
      readonly retryTopic: string
      readonly deadLetter: string | undefined
      readonly use: (name: string) => Promise<TopicDescription>
      readonly signal: AbortSignal
    },
  ): Promise<readonly SharedTopic<K, V>[]> {
    const { retryTopic, deadLetter, use, signal } = requestOptions
    const cluster = this.#cluster
    const { group, from } = this.#options
    const topic = this.#topic
    const isNeeded = needsRetryTopic(options)
    await awaitCluster(cluster, signal)
    const resources = { topics: [topic.name], group, deadLetter }
    await requirePermissions(cluster, { ...resources, ...(isNeeded && { retryTopic }) }, signal)
    const source = await use(topic.name)
    if (deadLetter !== undefined) await use(deadLetter)
    const deadline = { atMs: Infinity, signal }
    if (!(await prepareRetryTopic(cluster, { name: retryTopic, isNeeded, source }, deadline)))
      return [{ topic, from }]
    await use(retryTopic)
    return [{ topic, from }, this.#retrySource(retryTopic)]
  }

  #retrySource(name: string): SharedTopic<K, V> {
    return { topic: { ...this.#topic, name }, from: 'earliest' }
  }
}
