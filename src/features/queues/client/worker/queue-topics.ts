/**
 * The topics of one `queue.run`: the queue's own, its retry topic and its dead-letter topic. It checks them at the start,
 * keeps their metadata current until `release`, and creates the retry topic and the default dead-letter topic when they are first needed.
 */
import { type TopicDescription } from '../../../../protocol/core/api/metadata.ts'
import { producerDefaults } from '../../../../config/client-defaults.ts'
import {
  defaultDeadLetterTopic,
  defaultRetryTopic,
} from '../../../../cluster/ownership/core/names.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../client/cluster/deadline.ts'
import { requirePermissions } from '../../../../client/cluster/permissions.ts'
import { awaitCluster, awaitTopic } from '../../../../client/cluster/topic-lookup.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { nameOf } from '../../../../client/topic-handle.ts'
import { createShareGroup } from '../jobs/create-share-group.ts'
import { discardFormerRetries } from './former-retries.ts'
import { needsRetryTopic } from './job-processor.ts'
import { type QueueRunOptions } from './queue-options.ts'
import { awaitRetryTopic, prepareDeadLetterTopic, prepareRetryTopic } from './retry-topic.ts'
import { type SharedTopic } from './share-fetcher.ts'

interface QueueSpec<K, V> extends SharedTopic<K, V> {
  readonly group: string
  readonly options: QueueRunOptions<K, V>
}

/** Time limit for creating the retry topic while a failed job waits for it. */
const creationMsMax = 10_000

export class QueueTopics<K, V> {
  readonly retryTopic: string
  readonly deadLetter: string
  readonly #cluster: ClusterView
  readonly #spec: QueueSpec<K, V>
  /** Aborts when the run is asked to stop. */
  readonly #signal: AbortSignal
  readonly #used = new Set<string>()
  readonly #created = new Notifier()
  /** Set once the retry topic is known to exist, or while it is being created. */
  #creating: Promise<void> | undefined
  /** Likewise for the dead-letter topic. */
  #creatingDeadLetter: Promise<void> | undefined

  /** Throws `INVALID_ARGUMENT` unless the three topics differ. */
  constructor(cluster: ClusterView, spec: QueueSpec<K, V>, signal: AbortSignal) {
    const { topic, group, options } = spec
    this.#cluster = cluster
    this.#spec = spec
    this.#signal = signal
    this.retryTopic = nameOf(options.retry?.topic ?? defaultRetryTopic(topic.name, group))
    this.deadLetter = nameOf(options.deadLetter ?? defaultDeadLetterTopic(topic.name, group))
    if (new Set([topic.name, this.retryTopic, this.deadLetter]).size < 3) {
      const message =
        'the queue, its retry topic and its dead-letter topic must be three different topics'
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
  }

  /** Waits for the cluster, then checks permissions and topics. Returns the topics to consume. */
  async prepare(): Promise<readonly SharedTopic<K, V>[]> {
    const [cluster, signal] = [this.#cluster, this.#signal]
    const { topic, group, from, options } = this.#spec
    const deadLetter = options.deadLetter === undefined ? undefined : this.deadLetter
    const { retryTopic } = this
    const isNeeded = needsRetryTopic(options)
    const deadline = { atMs: Infinity, signal }
    await awaitCluster(cluster, signal)
    const resources = { topics: [topic.name], group, deadLetter }
    await requirePermissions(cluster, { ...resources, ...(isNeeded && { retryTopic }) }, signal)
    const source = await this.#awaitTopic(topic.name, deadline)
    if (deadLetter !== undefined) await this.#awaitTopic(deadLetter, deadline)
    if (!(await prepareRetryTopic(cluster, { name: retryTopic, isNeeded, source }, deadline)))
      return [{ topic, from }]
    const retries = await this.#awaitTopic(retryTopic, deadline)
    if (from === 'latest')
      await discardFormerRetries(cluster, { group, topic: source, retryTopic: retries, signal })
    this.#creating = Promise.resolve()
    return [{ topic, from }, this.#retrySource()]
  }

  /** Creates the retry topic unless it exists. It also works while the run is stopping, since handlers still finish. */
  async requireRetryTopic(): Promise<void> {
    this.#creating ??= this.#createRetryTopic().catch((cause: unknown) => {
      this.#creating = undefined
      throw cause
    })
    await this.#creating
  }

  /** Creates the default dead-letter topic unless it exists. That may take as long as the write that follows. */
  async requireDeadLetterTopic(): Promise<void> {
    if (this.#spec.options.deadLetter !== undefined) return
    this.#creatingDeadLetter ??= this.#createDeadLetterTopic().catch((cause: unknown) => {
      this.#creatingDeadLetter = undefined
      throw cause
    })
    await this.#creatingDeadLetter
  }

  /** Resolves once any worker has created the retry topic, or with undefined when `signal` aborts. */
  async awaitRetryTopic(signal: AbortSignal): Promise<SharedTopic<K, V> | undefined> {
    const spec = { name: this.retryTopic, group: this.#spec.group, created: this.#created }
    if (!(await awaitRetryTopic(this.#cluster, spec, signal))) return undefined
    this.#use(this.retryTopic)
    this.#cluster.refreshSoon()
    return this.#retrySource()
  }

  release(): void {
    for (const name of this.#used) this.#cluster.release(name)
  }

  async #createRetryTopic(): Promise<void> {
    const cluster = this.#cluster
    const { retryTopic } = this
    const deadline = { atMs: cluster.ports.clock.nowMs() + creationMsMax }
    // A job must not go to a topic that the worker cannot read.
    await requirePermissions(cluster, { retryTopic }, undefined)
    const source = await this.#awaitTopic(this.#spec.topic.name, deadline)
    await prepareRetryTopic(cluster, { name: retryTopic, isNeeded: true, source }, deadline)
    await this.#awaitTopic(retryTopic, deadline)
    // This worker may stop before it fetches from the topic, and retention must spare the job all the same.
    await createShareGroup(cluster, { groupId: this.#spec.group, topics: [retryTopic] }, deadline)
    this.#created.notify()
  }

  async #createDeadLetterTopic(): Promise<void> {
    const cluster = this.#cluster
    const deadline = { atMs: cluster.ports.clock.nowMs() + producerDefaults.deliveryTimeoutMs }
    const source = await this.#awaitTopic(this.#spec.topic.name, deadline)
    await prepareDeadLetterTopic(cluster, { name: this.deadLetter, source }, deadline)
    await this.#awaitTopic(this.deadLetter, deadline)
  }

  async #awaitTopic(name: string, deadline: Deadline): Promise<TopicDescription> {
    this.#use(name)
    return awaitTopic(this.#cluster, name, deadline)
  }

  #use(name: string): void {
    if (!this.#used.has(name)) this.#cluster.use(name)
    this.#used.add(name)
  }

  #retrySource(): SharedTopic<K, V> {
    return { topic: { ...this.#spec.topic, name: this.retryTopic }, from: 'earliest' }
  }
}
