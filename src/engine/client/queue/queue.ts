/** A topic as a queue of jobs, as users see it. */
import { type TopicDescription } from '../../../core/api/metadata.ts'
import { keepAlive } from '../../runtime/background.ts'
import { type ClusterView } from '../cluster-view.ts'
import { SluiceError } from '../errors.ts'
import { requireRights } from '../missing-rights.ts'
import { markedHandler } from '../marked-handler.ts'
import { type Producer } from '../producer.ts'
import { nameOf, type TopicHandle } from '../topic-handle.ts'
import { awaitTopic, meetCluster } from '../topic-lookup.ts'
import { JobWork, needsRetryTopic } from './job-work.ts'
import {
  checkQueueRun,
  type QueueHandler,
  type QueueOptions,
  type QueueRunOptions,
} from './queue-options.ts'
import { QueueRun } from './queue-run.ts'
import { prepareRetryTopic } from './retry-topic.ts'
import { type SharedTopic } from './share-fetcher.ts'
import { ShareMember } from './share-member.ts'
import { ReadingSchemas } from '../schemas/reading.ts'

/**
 * Works on the records of a topic as one of any number of workers (a share group, KIP-932). Each record goes to one worker
 * at a time, at least once, in no order. Made by `client.queue(topic, { group })`.
 *
 * @example
 * await client.queue(jobs, { group: 'resize' }).run(async ({ value }) => resize(value), { concurrency: 32, deadLetter: 'jobs.dead', signal })
 */
export class Queue<K, V> {
  readonly #cluster: ClusterView
  readonly #topic: TopicHandle<K, V>
  readonly #options: Required<QueueOptions>
  readonly #newProducer: () => Producer
  /** The runs under way, each with what ends it. */
  readonly #runs = new Map<AbortController, Promise<void>>()
  #isClosed = false

  constructor(
    cluster: ClusterView,
    options: Required<QueueOptions> & { readonly topic: TopicHandle<K, V> },
    newProducer: () => Producer,
  ) {
    this.#cluster = cluster
    this.#topic = new ReadingSchemas(cluster).bound(options.topic)
    this.#options = options
    this.#newProducer = newProducer
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Hands records to `handler` until `signal` aborts or the queue is closed, and resolves when the handlers have ended and
   * the brokers know what is done. A record whose handler fails is tried again after a pause, while others go on. Rejects
   * with `HANDLER_FAILED` when `onFailure` says `stop`, with `GROUP_ID_NOT_FOUND` when consumers have the group's name, and
   * when a topic or a right is missing. A cluster that is not there yet is waited for, with a warning.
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
    // Requests over a stream keep no program alive, and the last words of a worker are such.
    const staying = keepAlive(this.#cluster.ports.clock)
    try {
      await running
    } finally {
      staying?.cancel()
      signal?.removeEventListener('abort', end)
      this.#runs.delete(ending)
    }
  }

  /** Whether the call that is being made comes from a handler of `run`. */
  isCalledByHandler(): boolean {
    return this.#cluster.ports.origins?.current().has(this) === true
  }

  /** Ends each `run` as its signal would, and waits for that. From inside a handler it returns at once. */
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
      const message = 'the queue, its retry topic and its dead letters are three topics'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const used: string[] = []
    const use = async (name: string): Promise<TopicDescription> => {
      cluster.use(name)
      used.push(name)
      return awaitTopic(cluster, name, { atMs: Infinity, signal })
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
      await member.report(signal)
      const work = new JobWork({
        cluster,
        group,
        topic,
        retryTopic,
        options,
        handler: markedHandler(cluster.ports, { group, owner: this }, handler),
        producer: () => (producer ??= this.#newProducer()),
        ending: signal,
      })
      const { concurrency = 1 } = options
      const parts = { cluster, options: this.#options, topics, member, work, concurrency, ending }
      await new QueueRun(parts).toEnd()
    } catch (cause) {
      // The end came before the first record: that is an end like any other.
      const isAsked = cause instanceof SluiceError && cause.code === 'CANCELLED'
      if (!isAsked || !signal.aborted) throw cause
    } finally {
      await Promise.all([member?.leave(), producer?.close()])
      for (const name of used) cluster.release(name)
    }
  }

  /** Waits for the cluster, and makes sure of all topics and rights. Returns the topics to read. */
  async #prepare(
    options: QueueRunOptions<K, V>,
    how: {
      readonly retryTopic: string
      readonly deadLetter: string | undefined
      readonly use: (name: string) => Promise<TopicDescription>
      readonly signal: AbortSignal
    },
  ): Promise<readonly SharedTopic<K, V>[]> {
    const { retryTopic, deadLetter, use, signal } = how
    const cluster = this.#cluster
    const { group, from } = this.#options
    const topic = this.#topic
    const isNeeded = needsRetryTopic(options)
    await meetCluster(cluster, signal)
    const rights = { topics: [topic.name], group, deadLetter }
    await requireRights(cluster, { ...rights, ...(isNeeded && { retryTopic }) }, signal)
    const source = await use(topic.name)
    if (deadLetter !== undefined) await use(deadLetter)
    const deadline = { atMs: Infinity, signal }
    if (!(await prepareRetryTopic(cluster, { name: retryTopic, isNeeded, source }, deadline)))
      return [{ topic, from }]
    await use(retryTopic)
    return [
      { topic, from },
      { topic: { ...topic, name: retryTopic }, from: 'earliest' },
    ]
  }
}
