/**
 * Sends a queue worker's ShareFetch requests to the partition leaders (KIP-932). Each leader has at most one request
 * that waits for records and one that acknowledges, so an acknowledgement never waits behind an empty partition.
 * Acknowledgements that accumulate while a request is in flight go with the next one.
 */
import { type NodeId, partitionKey } from '../../../../base/id.ts'
import {
  isRetriable,
  type ItemError,
  type Outcome,
  reject,
} from '../../../../protocol/core/api/error-code.ts'
import { packAccepts, unpackAcquired } from '../../core/api/packed-shares.ts'
import {
  type Acknowledgement,
  type SharePartitionFetch,
  type SharePartitionFetched,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from '../../core/api/share-groups.ts'
import { type Timer } from '../../../../ports/clock.ts'
import { TransportFault } from '../../../../ports/fault.ts'
import { type LockHolder } from '../../ports.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type TopicHandle } from '../../../../client/topic-handle.ts'
import { type AckDecision, type Job, openDelivery } from './job.ts'
import { returnUncounted } from './job-processor.ts'
import { WorkerPartition } from './worker-partition.ts'
import { type Operation, type Span, type Tracer } from '../../../../ports/tracer.ts'
import { traceReceive } from '../../../../client/consumer/fetch-collector.ts'

/** A topic that the worker consumes, and the start position of a new group. */
export interface SharedTopic<K, V> {
  readonly topic: TopicHandle<K, V>
  readonly from: 'earliest' | 'latest'
}

export interface ShareFetcherDeps<K, V> {
  readonly cluster: ClusterView
  readonly topics: readonly SharedTopic<K, V>[]
  readonly member: Pick<ShareFetchRequest, 'groupId' | 'memberId' | 'worker'>
  /** The index of the priority level that these topics belong to. */
  readonly level: number
  /** How long a leader may hold back completions. */
  readonly lingerMs: number
  /** Set if the run has other levels. Called after each fetch, which may have ended this level's turn. */
  readonly onFetched: (() => void) | undefined
  /** How many more records the worker can take now. */
  readonly capacity: () => number
  readonly arrived: (jobs: readonly Job<K, V>[]) => void
  readonly lost: (jobs: readonly Job<K, V>[]) => void
  /** Called for a non-retriable error. */
  readonly fail: (cause: unknown) => void
}

type FetchSpec = Pick<
  ShareFetchRequest,
  'partitions' | 'recordCountMax' | 'waitMsMax' | 'isLeaving'
>

const waitMsMax = 1000
const bytesMax = 1_048_576
/**
 * A compressed 1 MiB response can expand to gigabytes. Batches are decompressed up to this size, and the rest are
 * returned.
 */
const inflatedBytesMax = 16 * bytesMax
/** Time for the leader to take ownership of the share state and persist it, in addition to its wait for records. */
const responseTimeoutMs = 9000
const leaveMs = 2000
/** The job reports in one request. Further acknowledgements wait for the next. */
const reportBytesMax = 262_144
/**
 * A worker with capacity for one record requests one from every leader, starts the first to arrive and returns the
 * others. Partitions skipped in this way are fetched this much earlier next time, or the nearest leader would always
 * win.
 */
const headStartMs = 100

/** A leader that takes longer than this to respond no longer holds up the other levels. */
const turnMsMax = 400

interface Source {
  readonly topic: { readonly name: string }
  readonly partition: number
}

export class ShareFetcher<K, V> {
  /** Notified when a request has ended. */
  readonly changed = new Notifier()
  readonly #deps: ShareFetcherDeps<K, V>
  readonly #topics: SharedTopic<K, V>[]
  readonly #tracing: ShareTracing
  readonly #fetches: Lifecycle
  readonly #acknowledgements: Lifecycle
  readonly #partitions = new Map<string, WorkerPartition<K, V>>()
  /** Topics whose partitions the worker has seen. */
  readonly #seenTopics = new Set<TopicHandle<K, V>>()
  readonly #fetching = new Set<NodeId>()
  readonly #acknowledging = new Set<NodeId>()
  readonly #probe: BacklogProbe | undefined
  #next: { readonly atMs: number; readonly timer: Timer } | undefined
  #missingSinceMs: number | undefined
  #headStartUntilMs = 0
  /** `deps.member`, with the current epoch. */
  #member: ShareFetcherDeps<K, V>['member']

  constructor(deps: ShareFetcherDeps<K, V>) {
    this.#deps = deps
    this.#member = deps.member
    this.#topics = [...deps.topics]
    this.#tracing = new ShareTracing(deps.cluster, deps.member.groupId)
    this.#fetches = lifecycleOf(deps.fail)
    this.#acknowledgements = lifecycleOf(deps.fail)
    this.#probe = deps.onFetched && new BacklogProbe()
    this.#probe?.setLeaders([...this.#byLeader().keys()])
  }

  /** Whether a fetch would probably return records. Always false without priorities. */
  hasBacklog(): boolean {
    return this.#probe?.hasBacklog(this.#deps.cluster.ports.clock.nowMs()) ?? false
  }

  lockHolder(): LockHolder {
    return { member: this.#member, topics: this.#topics.map(({ topic }) => topic.name) }
  }

  /** Starts to fetch from another topic. */
  subscribe(topic: SharedTopic<K, V>): void {
    this.#topics.push(topic)
    this.pollSoon()
  }

  /** True if no request is in flight and no acknowledgement is pending. */
  isIdle(): boolean {
    if (this.#fetching.size + this.#acknowledging.size > 0) return false
    return this.#partitions.values().every(({ hasPendingAcks }) => !hasPendingAcks)
  }

  /** Queues the acknowledgement of a record. The worker no longer holds the record afterwards. */
  acknowledge(job: Job<K, V>, { type, waitMs, report }: AckDecision): void {
    const partition = this.#partitions.get(job.source.key)
    const { offset } = job.record
    if (partition === undefined) return
    if (partition.held.get(offset) === job) partition.held.delete(offset)
    if (type === 'return' && waitMs === undefined) partition.isSkipped = true
    const ack = { first: offset, last: offset, deliveryCount: job.deliveryCount, type }
    // A job that fails without a start, such as an expired one, must not count toward the group's rate limit.
    if (type === 'reject' && job.reportsStart) partition.addAck({ ...ack, type: 'return' })
    const timed = waitMs === undefined ? ack : { ...ack, waitMs }
    partition.addAck(report === undefined ? timed : { ...timed, report })
    this.pollSoon()
  }

  /** Reports to the leader that a record has started, so that it counts toward the group's rate limit from now on. */
  reportStart(job: Job<K, V>): void {
    const { source, deliveryCount } = job
    const { offset } = job.record
    job.reportsStart = false
    this.#partitions
      .get(source.key)
      ?.addAck({ first: offset, last: offset, deliveryCount, type: 'start' })
    this.pollSoon()
  }

  /** Resolves once the leader has stored `job.report`, or once the job should no longer start. */
  async announce(job: Job<K, V>, signal: AbortSignal): Promise<void> {
    const { key } = job.source
    this.#partitions.get(key)?.renew(job.acquiredAtMs)
    this.pollSoon()
    const isDone = (): boolean => job.isReported || job.isAborted() || !this.#partitions.has(key)
    await this.changed.until(isDone, { signal })
  }

  /** Renews the locks of the records that were acquired at or before `acquiredAtMs`. */
  renew(acquiredAtMs: number): void {
    for (const partition of this.#partitions.values()) partition.renew(acquiredAtMs)
    this.pollSoon()
  }

  /** Sends the requests that are due, after this event loop turn or after `ms`. */
  pollSoon(ms = 0): void {
    if (this.#next?.atMs === 0 || this.#acknowledgements.isClosing) return
    const { clock } = this.#deps.cluster.ports
    const atMs = ms === 0 ? 0 : clock.nowMs() + ms
    if (this.#next !== undefined && this.#next.atMs <= atMs) return
    this.#next?.timer.cancel()
    const timer = clock.after(ms, () => {
      this.#next = undefined
      this.#poll()
    })
    this.#next = { atMs, timer }
  }

  /** Aborts the requests that are waiting for records. */
  async stopFetching(): Promise<void> {
    await this.#fetches.close()
  }

  /** Aborts all requests, and makes the leaders release any acquired records that the worker never received. */
  async leave(): Promise<void> {
    this.#next?.timer.cancel()
    await Promise.all([this.#fetches.close(), this.#acknowledgements.close()])
    const spec = { partitions: [], recordCountMax: 0, waitMsMax: 0, isLeaving: true } as const
    const leaving = Array.from(this.#byLeader().keys(), async (leader) =>
      this.#request(leader, spec, { timeoutMs: leaveMs }),
    )
    await Promise.all(leaving)
  }

  #poll(): void {
    const nowMs = this.#deps.cluster.ports.clock.nowMs()
    const byLeader = this.#byLeader()
    this.#probe?.setLeaders(
      [...byLeader].flatMap(([leader, all]) =>
        all.some(({ retryAtMs }) => retryAtMs <= nowMs) ? leader : [],
      ),
    )
    const recordCountMax = Math.ceil(this.#deps.capacity() / byLeader.size)
    const idleLeaders = new Map<NodeId, readonly WorkerPartition<K, V>[]>()
    for (const [leader, all] of byLeader) {
      for (const { retryAtMs } of all) if (retryAtMs > nowMs) this.pollSoon(retryAtMs - nowMs)
      const ready = all.filter(({ retryAtMs }) => retryAtMs <= nowMs)
      const toAcknowledge = ready.filter(
        ({ hasPendingAcks, isAcknowledging }) => hasPendingAcks && !isAcknowledging,
      )
      if (toAcknowledge.length > 0 && !this.#acknowledging.has(leader))
        this.#acknowledgements.spawn('tell', async (signal) =>
          this.#sendAcknowledgements(leader, toAcknowledge, signal),
        )
      if (this.#fetching.has(leader)) continue
      const toFetch = ready.filter(({ isResendingReturns }) => !isResendingReturns)
      if (toFetch.length > 0) idleLeaders.set(leader, toFetch)
    }
    if (recordCountMax > 0) this.#fetchFrom(idleLeaders, { recordCountMax, nowMs })
    this.changed.notify()
  }

  /** Fetches records from the leaders. Skipped partitions are fetched first, without waiting. */
  #fetchFrom(
    leaders: ReadonlyMap<NodeId, readonly WorkerPartition<K, V>[]>,
    { recordCountMax, nowMs }: { readonly recordCountMax: number; readonly nowMs: number },
  ): void {
    const startFetch = (
      leader: NodeId,
      targets: readonly WorkerPartition<K, V>[],
      ms: number,
    ): void => {
      this.#fetches.spawn('fetch', async (signal) =>
        this.#fetch(leader, targets, { recordCountMax, waitMsMax: ms, signal }),
      )
    }
    for (const [leader, ready] of leaders) {
      const skipped = ready.filter(({ isSkipped }) => isSkipped)
      if (skipped.length === 0) continue
      for (const partition of skipped) partition.isSkipped = false
      this.#headStartUntilMs = nowMs + headStartMs
      startFetch(leader, skipped, 0)
    }
    if (nowMs < this.#headStartUntilMs) this.pollSoon(this.#headStartUntilMs - nowMs)
    else
      for (const [leader, ready] of leaders)
        startFetch(leader, ready, this.#probe?.isDrained(leader) === false ? 0 : waitMsMax)
  }

  /** Groups the topics' current partitions by leader. Partitions of a deleted topic are dropped. */
  #byLeader(): ReadonlyMap<NodeId, readonly WorkerPartition<K, V>[]> {
    const { cluster, level } = this.#deps
    const { groupId: group } = this.#deps.member
    const byLeader = new Map<NodeId, WorkerPartition<K, V>[]>()
    let missing: ItemError | undefined
    for (const { topic, from } of this.#topics) {
      const { id: topicId, partitions = [], error } = cluster.cache.topic(topic.name) ?? {}
      missing ??= error
      if (topicId === undefined) continue
      // All records of a recreated topic or an added partition were sent after the worker started.
      const start = this.#seenTopics.has(topic) ? 'earliest' : from
      this.#seenTopics.add(topic)
      for (const { partition, leader } of partitions) {
        const key = partitionKey({ topicId, partition })
        const known =
          this.#partitions.get(key) ??
          this.#add({ key, topic, topicId, partition, level, group }, start)
        if (leader === undefined) missing ??= noLeader(`${topic.name}-${partition}`)
        else byLeader.getOrInsert(leader, []).push(known)
      }
    }
    this.#noteMissing(missing)
    return byLeader
  }

  #add(source: Job<K, V>['source'], from: SharedTopic<K, V>['from']): WorkerPartition<K, V> {
    for (const [key, { source: old }] of this.#partitions)
      if (old.topic === source.topic && old.topicId !== source.topicId) this.#partitions.delete(key)
    const partition = new WorkerPartition(source, from)
    this.#partitions.set(source.key, partition)
    return partition
  }

  #noteMissing(error: ItemError | undefined): void {
    const { clock } = this.#deps.cluster.ports
    this.#missingSinceMs = error && (this.#missingSinceMs ?? clock.nowMs())
    if (error !== undefined) this.#reportOrFail(error, this.#missingSinceMs ?? 0)
  }

  /** Reports why the worker is waiting, or stops it if the error is not retriable. */
  #reportOrFail({ code, message }: ItemError, sinceMs: number): void {
    const { cluster, member, fail } = this.#deps
    const why = new SluiceError(code, message)
    if (!isRetriable(code) && code !== 'UNKNOWN_SERVER_ERROR') fail(why)
    else cluster.waits.failed({ what: `the queue of group ${member.groupId}`, why, sinceMs })
  }

  async #fetch(
    leader: NodeId,
    targets: readonly WorkerPartition<K, V>[],
    {
      signal,
      ...limits
    }: Pick<FetchSpec, 'recordCountMax' | 'waitMsMax'> & { readonly signal: AbortSignal },
  ): Promise<void> {
    this.#fetching.add(leader)
    this.#probe?.onSent(leader, this.#deps.cluster.ports.clock.nowMs())
    const failureCounts = targets.map(({ returnFailureCount }) => returnFailureCount)
    const mayStart = (partition: WorkerPartition<K, V>): boolean =>
      partition.returnFailureCount === failureCounts[targets.indexOf(partition)]
    try {
      const spec = { partitions: targets.map((one) => entryOf(one, [])), ...limits }
      const outcome = await this.#request(leader, spec, {
        timeoutMs: waitMsMax + responseTimeoutMs,
        signal,
      })
      if (signal.aborted) return
      const responses = byKey(outcome)
      const unopened = new Map<WorkerPartition<K, V>, SharePartitionFetched>()
      for (const partition of targets) {
        const response = responses.get(partition.source.key)
        const error = outcome.ok ? response?.error : outcome
        if (error === undefined) partition.onResponse()
        else {
          this.#tracing.receiveFailed(partition.source, error)
          this.#failed(partition, [], error)
        }
        partition.isOrdered ||= response?.isOrdered === true
        if (response !== undefined && response.acquired.length > 0)
          unopened.set(partition, response)
      }
      this.#probe?.onResponse(
        leader,
        unopened.size > 0 || (outcome.ok && outcome.value.isLimited === true),
      )
      await this.#open(unopened, mayStart, signal)
    } finally {
      this.#fetching.delete(leader)
      this.pollSoon()
      this.#deps.onFetched?.()
    }
  }

  /**
   * Passes the records of a response to the worker. Their locks are not renewed until then, so all are returned if the
   * schema registry stalls. Otherwise the worker could start, minutes later, records that other workers have finished.
   */
  async #open(
    unopened: Map<WorkerPartition<K, V>, SharePartitionFetched>,
    mayStart: (partition: WorkerPartition<K, V>) => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { cluster, arrived } = this.#deps
    const stalled = (): void => {
      for (const [partition, { acquired }] of unopened)
        for (const range of acquired) partition.addAck({ ...range, type: 'return' })
      unopened.clear()
      this.pollSoon()
    }
    let budgetBytes = inflatedBytesMax
    for (const [partition, response] of unopened) {
      const opening = { signal, stalled, budgetBytes }
      const delivery = await openDelivery(cluster, partition.source, response, opening)
      if (!unopened.delete(partition)) return
      // Otherwise an earlier partition in the response could use up the budget every time.
      if (budgetBytes <= 0) partition.isSkipped = true
      budgetBytes -= delivery.inflatedBytes
      for (const range of delivery.unopened) partition.addAck({ ...range, type: 'return' })
      for (const gap of delivery.gaps) partition.addAck({ ...gap, type: 'accept' })
      const jobs = this.#hold(partition, delivery.jobs)
      if (!mayStart(partition)) {
        // A resent return may have unlocked these records already, so their returns are as ambiguous as that one.
        for (const job of jobs) this.acknowledge(job, returnUncounted)
        partition.isResendingReturns ||= jobs.length > 0
        continue
      }
      this.#tracing.received(partition.source, jobs)
      arrived(jobs)
    }
  }

  /** Returns the records that are new to the worker. A record that it already holds continues under its new lock. */
  #hold({ held }: WorkerPartition<K, V>, jobs: readonly Job<K, V>[]): readonly Job<K, V>[] {
    const nowMs = this.#deps.cluster.ports.clock.nowMs()
    return jobs.filter((job) => {
      const known = held.get(job.record.offset)
      job.acquiredAtMs = nowMs
      if (known === undefined) held.set(job.record.offset, job)
      else known.deliveryCount = job.deliveryCount
      return known === undefined
    })
  }

  async #sendAcknowledgements(
    leader: NodeId,
    targets: readonly WorkerPartition<K, V>[],
    signal: AbortSignal,
  ): Promise<void> {
    this.#acknowledging.add(leader)
    for (const partition of targets) partition.isAcknowledging = true
    const sent = targets.map((partition) => {
      const acks = partition.takeAcks(reportBytesMax / targets.length)
      return { partition, acks, span: this.#tracing.acknowledging(partition.source, acks) }
    })
    const partitions = sent.map(({ partition, acks }) => entryOf(partition, acks))
    const spec = { partitions, recordCountMax: 0, waitMsMax: this.#deps.lingerMs }
    const outcome = await this.#request(leader, spec, { timeoutMs: responseTimeoutMs, signal })
    const responses = byKey(outcome)
    for (const { partition, span } of sent)
      complete(span, outcome.ok ? responses.get(partition.source.key)?.acknowledgeError : outcome)
    if (signal.aborted) return
    for (const { partition, acks } of sent) {
      const response = responses.get(partition.source.key)
      const error = outcome.ok ? response?.acknowledgeError : outcome
      partition.isAcknowledging = false
      if (error === undefined) this.#deps.lost(partition.onAcknowledged(acks, response ?? {}))
      else this.#failed(partition, acks, error)
    }
    this.#acknowledging.delete(leader)
    this.pollSoon()
  }

  #failed(
    partition: WorkerPartition<K, V>,
    acks: readonly Acknowledgement[],
    error: ItemError,
  ): void {
    const { cluster } = this.#deps
    const { clock, entropy } = cluster.ports
    const { worker } = this.#member
    if (worker !== undefined && acks.some(({ type }) => type === 'return'))
      this.#member = { ...this.#member, worker: { ...worker, epoch: (worker.epoch ?? 0) + 1 } }
    partition.failed(acks, { nowMs: clock.nowMs(), chance: entropy.random() })
    cluster.refreshSoon()
    this.#reportOrFail(error, partition.failingSinceMs)
  }

  async #request(
    leader: NodeId,
    spec: FetchSpec,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<Outcome<ShareFetchResponse>> {
    const { cluster } = this.#deps
    // The broker reserves this much memory for the response.
    const request = { ...this.#member, ...spec, bytesMax: spec.recordCountMax > 0 ? bytesMax : 0 }
    try {
      return await cluster.request(leader, 'share-fetch', request, options)
    } catch (cause) {
      if (cause instanceof TransportFault) return reject('BROKER_NOT_AVAILABLE', cause.message)
      throw cause
    }
  }
}

/** Background work whose failure is not logged: `run` rejects with it. */
export function lifecycleOf(fail: (cause: unknown) => void): Lifecycle {
  return new Lifecycle({ log: () => undefined }, (_name, cause) => {
    fail(cause)
  })
}

function entryOf<K, V>(
  { source: { topicId, partition }, from, isOrdered }: WorkerPartition<K, V>,
  acknowledgements: readonly Acknowledgement[],
): SharePartitionFetch {
  const entry = { topicId, partition, from, acknowledgements }
  return isOrdered ? packAccepts(entry) : entry
}

function byKey(outcome: Outcome<ShareFetchResponse>): ReadonlyMap<string, SharePartitionFetched> {
  return new Map(
    outcome.ok
      ? outcome.value.partitions.map((one) => [partitionKey(one), unpackAcquired(one)])
      : [],
  )
}

function noLeader(name: string): ItemError {
  return { code: 'LEADER_NOT_AVAILABLE', message: `${name} has no leader` }
}

/**
 * Tracks whether the leaders of one priority level have records. A level with a backlog keeps its turn while its fetch
 * is in flight, or the level with the fastest response would get every free slot.
 */
class BacklogProbe {
  /** The leaders that can be queried now. */
  #leaders: readonly NodeId[] = []
  /** Leaders whose last response had no records. */
  readonly #drained = new Set<NodeId>()
  readonly #sentAtMs = new Map<NodeId, number>()

  setLeaders(leaders: readonly NodeId[]): void {
    this.#leaders = leaders
  }

  /** Whether a fetch may wait for records. Otherwise it must return at once, because other levels wait for it. */
  isDrained(leader: NodeId): boolean {
    return this.#drained.has(leader)
  }

  onSent(leader: NodeId, nowMs: number): void {
    this.#sentAtMs.set(leader, nowMs)
  }

  onResponse(leader: NodeId, hasRecords: boolean): void {
    this.#sentAtMs.delete(leader)
    if (hasRecords) this.#drained.delete(leader)
    else this.#drained.add(leader)
  }

  hasBacklog(nowMs: number): boolean {
    return this.#leaders.some(
      (leader) =>
        !this.#drained.has(leader) && nowMs - (this.#sentAtMs.get(leader) ?? nowMs) < turnMsMax,
    )
  }
}

/** Reports the fetches and acknowledgements of a queue worker to the tracer, if there is one. */
class ShareTracing {
  readonly #cluster: ClusterView
  readonly #group: string

  constructor(cluster: ClusterView, group: string) {
    this.#cluster = cluster
    this.#group = group
  }

  received<K, V>(source: Source, jobs: readonly Job<K, V>[]): void {
    const tracer = this.#tracer()
    if (tracer === undefined || jobs.length === 0) return
    const records = jobs.map(({ record }) => record)
    traceReceive(tracer, this.#targetOf(source), records)
  }

  receiveFailed(source: Source, error: ItemError): void {
    complete(this.#tracer()?.start({ name: 'receive', ...this.#targetOf(source) }), error)
  }

  /** Starts the span of a request that settles records. One that only renews locks gets none. */
  acknowledging(source: Source, acks: readonly { readonly type: string }[]): Span | undefined {
    const tracer = this.#tracer()
    if (tracer === undefined || acks.every(({ type }) => type === 'renew' || type === 'start'))
      return undefined
    return tracer.start({ name: 'acknowledge', ...this.#targetOf(source) })
  }

  #tracer(): Tracer | undefined {
    return this.#cluster.ports.diagnostics?.tracer()
  }

  #targetOf({ topic, partition }: Source): Pick<Operation, 'topic' | 'partition' | 'group'> {
    return { topic: topic.name, partition, group: this.#group }
  }
}

/** Completes the span of a request with the partition's result. */
function complete(span: Span | undefined, error: ItemError | undefined): void {
  if (error === undefined) span?.end()
  else span?.fail(new SluiceError(error.code, error.message))
}
