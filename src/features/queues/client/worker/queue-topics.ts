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
import { SluiceError, errorOfRejection, isCancelledOrClosed } from '../../../../client/errors.ts'
import { nameOf } from '../../../../client/topic-handle.ts'
import { createShareGroup } from '../jobs/create-share-group.ts'
import { needsRetryTopic } from './job-processor.ts'
import { type QueueRunOptions } from './queue-options.ts'
import { awaitRetryTopic, prepareDeadLetterTopic, prepareRetryTopic } from './retry-topic.ts'
import { type SharedTopic } from './share-fetcher.ts'
import { offset, partitionIndex } from '../../../../base/id.ts'
import { counted } from '../../../../base/counted.ts'
import { scheduleIdOf } from '../../core/api/scheduled.ts'
import { Admin } from '../../../../client/admin/admin.ts'
import { alterShareOffsets } from '../admin/alter-share-offsets.ts'
import { ScheduledClient } from '../schedules/scheduled-admin.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'

interface QueueSpec<K, V> extends SharedTopic<K, V> {
  readonly group: string
  readonly options: QueueRunOptions<K, V>
}

/** Time limit for creating the retry topic while a failed job waits for it. */
const creationMsMax = 10_000

interface QueueStart {
  readonly group: string
  readonly topic: TopicDescription
  readonly retryTopic: TopicDescription
  readonly signal: AbortSignal
}

const requestMsMax = 10_000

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

/**
 * Discards the retries that a deleted group has left behind, when a new group of the same name starts at `'latest'`. A
 * worker does this and not the deletion, because any Kafka tool can delete a group. Call it before the worker joins its
 * group. After a failure the retries are delivered, which loses nothing.
 */
async function discardFormerRetries(cluster: ClusterView, start: QueueStart): Promise<void> {
  const { group, retryTopic } = start
  const { telemetry } = cluster.ports
  try {
    const count = await discard(cluster, start)
    const reason = `Group ${group} is new and starts at the latest offsets. It cancelled ${counted(count ?? 0, 'pending retry record')} of an earlier group with that name, and skips the records in ${retryTopic.name}.`
    if (count !== undefined) telemetry.log('info', 'former-retries-discarded', { group, reason })
  } catch (cause) {
    if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
    const reason = `If group ${group} is new, it may receive the retries of an earlier group with that name from ${retryTopic.name}: ${cause.message}`
    telemetry.log('warn', 'former-retries-kept', { group, reason })
  }
}

/**
 * Returns the number of cancelled records, or undefined if there was nothing to discard. A retry is written only after
 * the group has state. So whatever was seen before a check that finds no state is not of this group, even if another
 * worker starts at the same time.
 */
async function discard(cluster: ClusterView, start: QueueStart): Promise<number | undefined> {
  const { group, topic, retryTopic, signal } = start
  const calls = new CoordinatorClient(cluster, { type: 'group', key: group })
  const deadline = (): Deadline => ({ atMs: cluster.ports.clock.nowMs() + requestMsMax, signal })
  const isNew = async (): Promise<boolean> => {
    const outcome = await calls.request('describe-share-offsets', { groupId: group }, deadline())
    if (!outcome.ok && outcome.code !== 'GROUP_ID_NOT_FOUND') throw errorOfRejection(outcome)
    const states = outcome.ok ? outcome.value.partitions : []
    return !states.some(({ topicId }) => topicId === topic.id || topicId === retryTopic.id)
  }
  const { id: topicId } = retryTopic
  if (topicId === undefined || !(await isNew())) return undefined
  const scheduled = new ScheduledClient(cluster, requestMsMax)
  const ids = await pendingRetries(scheduled, start)
  if (ids.length > 0 && !(await isNew())) return undefined
  const call = { signal, topic: retryTopic.name }
  const { doneCount } = await scheduled.change({ action: 'cancel' }, ids, call)
  // A retry that became due before it could be cancelled is in the retry topic by now.
  const admin = new Admin(cluster, requestMsMax)
  const ends = await admin.listOffsets(retryTopic.name, { type: 'latest' }, { signal })
  const partitions = ends.map(({ partition, offset: end }) => ({
    topicId,
    partition: partitionIndex(partition),
    startOffset: end ?? offset(0),
  }))
  const hasRecords = partitions.some(({ startOffset }) => startOffset > 0)
  if (!hasRecords || !(await isNew())) return doneCount > 0 ? doneCount : undefined
  const outcome = await alterShareOffsets(calls, { groupId: group, partitions }, deadline())
  // A worker that has joined meanwhile has done the same before.
  if (!outcome.ok && outcome.code !== 'NON_EMPTY_GROUP') throw errorOfRejection(outcome)
  const error = outcome.ok ? outcome.value.partitions.find((one) => one.error)?.error : undefined
  if (error !== undefined) throw errorOfRejection({ ok: false, ...error })
  return doneCount
}

/** Other queues may use the same retry topic, so only records that name this queue count. */
async function pendingRetries(
  scheduled: ScheduledClient,
  { group, topic, retryTopic, signal }: QueueStart,
): Promise<readonly string[]> {
  const ids: string[] = []
  const selector = { topic: retryTopic.name, isDead: false }
  const partitionCount = await scheduled.partitionCount({ signal })
  for (let partition = 0; partition < partitionCount; partition++)
    for await (const page of scheduled.pages(selector, partition, { signal })) {
      const own = page.filter(({ retryQueue }) => retryQueue === `${topic.name} ${group}`)
      ids.push(...own.map(({ id }) => scheduleIdOf(partition, id)))
    }
  return ids
}
