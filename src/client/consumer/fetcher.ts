/**
 * Fetches records for a consumer, like Kafka's `Fetcher`. It resolves start offsets, keeps long polls open to the
 * leaders or to the followers that they name, fills the partition readers and handles fetch errors. It does not deliver
 * records to the application.
 *
 * Invariants: a reader is in at most one request. A response is accepted only if its reader has not been repositioned
 * since the request. A non-retriable error is reported through `takeFailure`.
 */
import { type NodeId, type TopicId } from '../../base/id.ts'
import { concatBytes } from '../../base/bytes.ts'
import { isRetriable, type ErrorCode, type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type FetchResponse,
  type Isolation,
  type PartitionFetched,
} from '../../protocol/core/api/fetch.ts'
import { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
import { planFetches, type FetchGroup, type FetchInFlight } from '../core/fetch-planner.ts'
import { type PartitionReader, type StartSpec } from '../core/partition-reader.ts'
import { retryBackoffMs, needsMetadataRefresh } from '../core/retry-policy.ts'
import { TransportFault } from '../../ports/fault.ts'
import { backgroundOf } from '../../runtime/background.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import {
  type OutOfRangeOptions,
  resolveOutOfRange,
  startOfRecreated,
  unreadRecordsError,
} from './out-of-range.ts'
import { SluiceError } from '../errors.ts'
import { requestOffsets, type FoundOffset } from '../cluster/request-leaders.ts'

export interface FetcherOptions extends OutOfRangeOptions {
  readonly isolation: Isolation
  readonly fetchBytesMax: number
  readonly bufferBytesMax: number
  readonly fetchWaitMsMax: number
}

/** A request to a leader that is in flight. */
interface LeaderRequest {
  readonly broker: NodeId
  readonly readers: readonly PartitionReader[]
  readonly abort: AbortController
  /** If there is no response by this time, metadata is refreshed to check whether the broker is still the leader. */
  suspectAtMs: number
  /** When the response was due at the latest. */
  readonly sinceMs: number
}

/**
 * A leader becomes suspect when its response is this much later than the fetch wait time. The check repeats at this
 * interval.
 */
const suspectAfterMs = 1500
/** A new reader counts as behind. If its partition is empty, its request must not keep other readers waiting for a long poll. */
const hotWaitMsMax = 500
/** A partition fails after this many consecutive corrupt responses. The first may have been corrupted in transit. */
const corruptAttemptsMax = 3
/** How long an unknown topic is retried, since it may have just been created. */
const missingTopicMs = 3000

/** The error that stopped a partition. With a `generation`, it applies only while the reader has that one. */
interface ReaderFailure {
  readonly reader: PartitionReader
  readonly generation: number | undefined
  readonly error: SluiceError
}

export class Fetcher {
  /** Notified when there are new records to deliver, or a failure. */
  readonly arrived = new Notifier()
  readonly #cluster: ClusterView
  readonly #options: FetcherOptions
  readonly #lifecycle: Lifecycle
  readonly #changed = new Notifier()
  readonly #readers = new Set<PartitionReader>()
  /** Readers whose start offset is not yet resolved. */
  readonly #starting = new Map<PartitionReader, OffsetSpec>()
  readonly #inFlight = new Set<LeaderRequest & FetchInFlight>()
  /** In-flight lookups of start offsets. */
  readonly #offsetLookups = new Set<LeaderRequest>()
  #failure: ReaderFailure | undefined

  constructor(cluster: ClusterView, options: FetcherOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#lifecycle = new Lifecycle(cluster.ports.telemetry)
    this.#lifecycle.spawn('fetch', async (signal) => this.#run(signal))
  }

  /** Starts fetching a partition. */
  add(reader: PartitionReader, start: StartSpec): void {
    this.#readers.add(reader)
    this.start(reader, start)
  }

  /**
   * Stops fetching a partition. The reader keeps its position but drops its buffered records, so a caller that is
   * waiting to fill a batch finds nothing. The partition may belong to another member by then.
   */
  remove(reader: PartitionReader): void {
    this.#readers.delete(reader)
    this.#starting.delete(reader)
    reader.seek(reader.resumeOffset())
  }

  /** Repositions a reader. Responses to its in-flight fetches are dropped. */
  start(reader: PartitionReader, start: StartSpec): void {
    if (start.type === 'offset') {
      this.#starting.delete(reader)
      reader.seek(start.offset)
    } else {
      reader.seek(undefined)
      this.#starting.set(reader, start)
    }
    this.#changed.notify()
  }

  /** Replans the fetches. Call this after records are delivered or a partition is paused or resumed. */
  replan(): void {
    this.#changed.notify()
  }

  /** Returns and clears the error that stopped a partition, if any. */
  takeFailure(): SluiceError | undefined {
    const failure = this.#failure
    this.#failure = undefined
    return isStale(failure) ? undefined : failure?.error
  }

  /** Whether enough data is buffered that prefetching has stopped until some of it is delivered. */
  isPrefetchFull(): boolean {
    let bytes = 0
    for (const { isPaused, bufferedBytes } of this.#readers) if (!isPaused) bytes += bufferedBytes
    return bytes >= this.#options.fetchBytesMax
  }

  /** Aborts all fetches. A second call also waits. */
  async close(): Promise<void> {
    for (const { abort } of [...this.#inFlight, ...this.#offsetLookups]) abort.abort()
    await this.#lifecycle.close()
    this.arrived.notify()
  }

  async #run(signal: AbortSignal): Promise<void> {
    const clock = backgroundOf(this.#cluster.ports.clock)
    this.#lifecycle.spawn('follow-metadata', async () => this.#followMetadata(signal))
    while (!signal.aborted) {
      const nowMs = clock.nowMs()
      // The check for slow requests comes last, so that it covers the requests that were just sent.
      const wakeAtMs = Math.min(
        this.#startReaders(nowMs),
        this.#fetch(nowMs),
        this.#checkSlowRequests(nowMs),
      )
      const timeout = { clock, ms: Math.max(1, wakeAtMs - nowMs) }
      await this.#changed.wait(Number.isFinite(wakeAtMs) ? { signal, timeout } : { signal })
    }
  }

  async #followMetadata(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#cluster.learned.wait({ signal })
      this.#changed.notify()
    }
  }

  #fetch(nowMs: number): number {
    const plan = planFetches({
      readers: this.#readers,
      leaderOf: (reader) =>
        this.#leaderOf(reader) === undefined ? undefined : this.#replicaOf(reader, nowMs),
      inFlight: this.#inFlight,
      limits: this.#options,
      nowMs,
    })
    for (const reader of plan.releases) reader.seek(reader.resumeOffset())
    for (const { broker, isHot, abort } of this.#inFlight) {
      if (!isHot && plan.cancels.includes(broker)) abort.abort()
    }
    for (const group of plan.groups) {
      for (const reader of group.readers) reader.isInFlight = true
      this.#lifecycle.spawn('fetch-group', async () => this.#fetchGroup(group))
    }
    return plan.wakeAtMs
  }

  /** Aborts overdue requests to brokers that no longer serve their partitions. Returns the time of the next check. */
  #checkSlowRequests(nowMs: number): number {
    let wakeAtMs = Infinity
    for (const request of [...this.#inFlight, ...this.#offsetLookups]) {
      if (request.suspectAtMs <= nowMs) {
        request.suspectAtMs = nowMs + suspectAfterMs
        if (!this.#cluster.isLinkSlow(request.broker)) this.#cluster.refreshSoon()
        const broker = `broker ${request.broker}`
        const why = this.#cluster.overdueError(request.broker)
        const { sinceMs } = request
        this.#cluster.waits.failed({ what: `reading from ${broker}`, why, sinceMs })
        if (request.readers.some((reader) => this.#hasMoved(reader, request, nowMs)))
          request.abort.abort()
      }
      wakeAtMs = Math.min(wakeAtMs, request.suspectAtMs)
    }
    return wakeAtMs
  }

  #hasMoved(reader: PartitionReader, request: LeaderRequest, nowMs: number): boolean {
    const broker = this.#offsetLookups.has(request)
      ? this.#cluster.cache.leaderOf(reader.topic, reader.partition)?.leader
      : this.#replicaOf(reader, nowMs)
    return broker !== undefined && broker !== request.broker
  }

  #replicaOf({ topic, partition, replica }: PartitionReader, nowMs: number): NodeId | undefined {
    const found = this.#cluster.cache.leaderOf(topic, partition)
    return found && replica.brokerFor(found, nowMs)
  }

  #leaderOf(reader: PartitionReader): NodeId | undefined {
    const { lost } = this.#cluster
    if (lost !== undefined) {
      this.#onError(reader, { code: 'INCONSISTENT_CLUSTER_ID', message: lost.message })
      return undefined
    }
    const found = this.#cluster.cache.leaderOf(reader.topic, reader.partition)
    if (found !== undefined && reader.topicId !== undefined && found.topicId !== reader.topicId) {
      this.#onRecreated(reader, found.topicId)
      return undefined
    }
    if (found !== undefined) reader.topicId = found.topicId
    if (found?.leader !== undefined) return found.leader
    const why = this.#cluster.cache.topic(reader.topic)?.error
    const message = `it has no leader: sluice topic describe ${reader.topic}`
    this.#onError(reader, why ?? { code: 'LEADER_NOT_AVAILABLE', message })
    return undefined
  }

  #onRecreated(reader: PartitionReader, topicId: TopicId): void {
    if (reader.isTopicFixed) {
      const message = 'the topic was recreated, and the coordinator has yet to assign the new one'
      this.#onError(reader, { code: 'INCONSISTENT_TOPIC_ID', message })
      return
    }
    const error = unreadRecordsError(reader, this.#options)
    if (error !== undefined) {
      this.#failure = { reader, generation: undefined, error }
      this.arrived.notify()
    }
    reader.topicId = topicId
    reader.lastStableOffset = undefined
    this.start(reader, startOfRecreated(this.#cluster.ports.telemetry, reader.topic))
  }

  async #fetchGroup(group: FetchGroup): Promise<void> {
    const { broker, isHot, readers } = group
    const generations = readers.map((reader) => reader.generation)
    const suspectMs = this.#options.fetchWaitMsMax + suspectAfterMs
    const nowMs = this.#cluster.ports.clock.nowMs()
    const suspectAtMs = nowMs + suspectMs
    const sinceMs = nowMs + this.#options.fetchWaitMsMax
    const request = { broker, isHot, readers, abort: new AbortController(), suspectAtMs, sinceMs }
    this.#inFlight.add(request)
    if (this.#lifecycle.isClosing) request.abort.abort()
    try {
      const outcome = await this.#request(group, request.abort.signal)
      const current = readers.filter((reader, index) => reader.generation === generations[index])
      if (outcome.ok) this.#onResponse(current, outcome.value, nowMs)
      else for (const reader of current) this.#onError(reader, outcome)
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      if (cause.code !== 'cancelled' && !this.#lifecycle.isClosing) {
        const why = { code: 'BROKER_NOT_AVAILABLE', message: cause.message } as const
        for (const reader of readers) this.#onError(reader, why)
      }
    } finally {
      for (const reader of readers) reader.isInFlight = false
      this.#inFlight.delete(request)
      this.#changed.notify()
    }
  }

  async #request(group: FetchGroup, signal: AbortSignal): Promise<Outcome<FetchResponse>> {
    const { fetchWaitMsMax, isolation, requestTimeoutMs } = this.#options
    const { bytesMax } = group
    const { rack } = this.#cluster
    const nowMs = this.#cluster.ports.clock.nowMs()
    const partitions = group.readers.flatMap((reader) => {
      const { topic, partition, fetchOffset, isSuspect } = reader
      const leader = this.#cluster.cache.leaderOf(topic, partition)
      if (leader === undefined || fetchOffset === undefined) return []
      const { topicId, leaderEpoch } = leader
      const where = { topicId, partition, fetchOffset, leaderEpoch, bytesMax }
      const isLeaderOnly = reader.replica.isLeaderOnly(nowMs)
      return [{ ...where, ...(isSuspect && { isSuspect }), ...(isLeaderOnly && { isLeaderOnly }) }]
    })
    if (partitions.length === 0) throw new TransportFault('cancelled', 'nothing left to fetch')
    const waitMsMax = group.isHot ? Math.min(fetchWaitMsMax, hotWaitMsMax) : fetchWaitMsMax
    const request = { waitMsMax, bytesMin: 1, bytesMax, isolation, partitions }
    const limits = { timeoutMs: fetchWaitMsMax + requestTimeoutMs, signal }
    const body = rack === '' ? request : { ...request, rack }
    return this.#cluster.request(group.broker, 'fetch', body, limits)
  }

  #onResponse(readers: readonly PartitionReader[], fetched: FetchResponse, sentAtMs: number): void {
    for (const reader of readers) {
      const response = fetched.partitions.find(
        ({ topicId, partition }) => topicId === reader.topicId && partition === reader.partition,
      )
      if (response?.error === undefined) reader.confirmedAtMs = sentAtMs
      if (response === undefined) reader.isBehind = false
      else if (response.error !== undefined) this.#onError(reader, response.error)
      else this.#onRecords(reader, response)
    }
    this.arrived.notify()
  }

  #onRecords(reader: PartitionReader, response: PartitionFetched): void {
    const { records, highWatermark, lastStableOffset, preferredReadReplica: to } = response
    const nowMs = this.#cluster.ports.clock.nowMs()
    // The watermarks of a follower that sends the consumer back may be stale.
    if (to !== undefined && !reader.replica.redirected(to, nowMs)) return
    const [first] = records
    const run = records.length === 1 && first !== undefined ? first : concatBytes(records)
    const problem = reader.accept(run)
    reader.highWatermark = highWatermark
    reader.lastStableOffset = lastStableOffset
    reader.failure = undefined
    reader.isSuspect = problem !== undefined
    if (problem !== undefined) {
      this.#onError(reader, {
        code: 'CORRUPT_MESSAGE',
        message: `a fetched batch is invalid: ${problem}`,
      })
      return
    }
    if (run.length > 0) {
      reader.lastFetchedAtMs = nowMs
      reader.lastFetchedBytes = run.length
      reader.replica.succeeded()
    }
    const end = this.#options.isolation === 'committed' ? lastStableOffset : highWatermark
    reader.isBehind = (reader.fetchOffset ?? end) < end
    // An empty response from a newly elected leader does not show that the corruption is gone, so it does not reset the
    // count.
    if (run.length > 0 || (reader.fetchOffset ?? 0) >= highWatermark) reader.failureCount = 0
  }

  /** Schedules a retry with backoff for a retriable error. Any other error is reported to the application. */
  #onError(
    reader: PartitionReader,
    why: { readonly code: ErrorCode; readonly message: string },
  ): void {
    const { clock, entropy } = this.#cluster.ports
    const nowMs = clock.nowMs()
    // Corruption on a follower never fails the partition, because the leader has the records too.
    if (reader.replica.failed(why.code, nowMs) && why.code === 'CORRUPT_MESSAGE')
      reader.failureCount = 0
    if (reader.failureCount === 0) reader.failingSinceMs = nowMs
    reader.retryAtMs = nowMs + retryBackoffMs(reader.failureCount, entropy.random())
    reader.failureCount += 1
    reader.failure = why.message
    if (needsMetadataRefresh(why.code)) this.#cluster.refreshSoon()
    if (why.code === 'OFFSET_OUT_OF_RANGE') {
      // Buffered records are delivered first, because an offset reset would drop them.
      if (reader.bufferedBytes > 0) return
      this.#reportWait(reader, why)
      this.#lifecycle.spawn('out-of-range', async (signal) => this.#outOfRange(reader, signal))
      return
    }
    const isMissing = why.code === 'UNKNOWN_TOPIC_OR_PARTITION'
    const isCorrupt = why.code === 'CORRUPT_MESSAGE'
    const isRetriableError = isCorrupt
      ? reader.failureCount < corruptAttemptsMax
      : isRetriable(why.code)
    const shouldRetry = isMissing
      ? nowMs - reader.failingSinceMs < missingTopicMs
      : isRetriableError
    if (!shouldRetry) {
      this.#fail(reader, why.code, `reading ${reader.topic}-${reader.partition}: ${why.message}`)
      return
    }
    this.#reportWait(reader, why)
  }

  #reportWait(
    { topic, partition, failingSinceMs: sinceMs }: PartitionReader,
    { code, message }: { readonly code: ErrorCode; readonly message: string },
  ): void {
    const why = new SluiceError(code, message)
    this.#cluster.waits.failed({ what: `reading ${topic}-${partition}`, why, sinceMs })
  }

  #fail(reader: PartitionReader, code: ErrorCode, message: string): void {
    const error = new SluiceError(code, message)
    if (isStale(this.#failure)) this.#failure = undefined
    this.#failure ??= { reader, generation: reader.generation, error }
    this.arrived.notify()
  }

  /** Handles an offset outside the leader's log: either retention has deleted it, or it does not exist yet. */
  async #outOfRange(reader: PartitionReader, signal: AbortSignal): Promise<void> {
    const { topic, partition, generation, fetchOffset } = reader
    const plan = await resolveOutOfRange(this.#cluster, reader, this.#options, signal)
    if (reader.generation !== generation) return
    if (plan.type === 'fail') this.#fail(reader, 'OFFSET_OUT_OF_RANGE', plan.message)
    if (plan.type !== 'reset') return
    const { to, reason } = plan
    const fields = { topic, partition, from: fetchOffset, to, reason }
    this.#cluster.ports.telemetry.log('warn', 'offset-out-of-range', fields)
    this.start(reader, { type: 'offset', offset: to })
  }

  /**
   * Looks up start offsets with a separate request per leader, so that an unresponsive leader delays only its own
   * partitions. Returns the time of the next retry.
   */
  #startReaders(nowMs: number): number {
    const due = new Map<NodeId, PartitionReader[]>()
    let wakeAtMs = Infinity
    for (const reader of this.#starting.keys()) {
      if (reader.isInFlight) continue
      const leader = reader.retryAtMs > nowMs ? undefined : this.#leaderOf(reader)
      const group = leader === undefined ? undefined : due.get(leader)
      if (leader === undefined) wakeAtMs = Math.min(wakeAtMs, reader.retryAtMs)
      else if (group === undefined) due.set(leader, [reader])
      else group.push(reader)
    }
    for (const [leader, readers] of due) {
      for (const reader of readers) reader.isInFlight = true
      this.#lifecycle.spawn('find-start', async () => this.#lookUpStarts(leader, readers))
    }
    return wakeAtMs
  }

  async #lookUpStarts(broker: NodeId, readers: readonly PartitionReader[]): Promise<void> {
    const lookups = readers.map((reader) => ({
      reader,
      generation: reader.generation,
      question: this.#starting.get(reader) ?? ({ type: 'latest' } as const),
    }))
    const sinceMs = this.#cluster.ports.clock.nowMs()
    const suspectAtMs = sinceMs + suspectAfterMs
    const request = { broker, readers, abort: new AbortController(), suspectAtMs, sinceMs }
    this.#offsetLookups.add(request)
    try {
      const results = await requestOffsets(
        this.#cluster,
        lookups.map(({ reader: { topic, partition }, question }) => ({
          topic,
          partition,
          question,
        })),
        { timeoutMs: this.#options.requestTimeoutMs, signal: request.abort.signal },
      )
      for (const [index, { reader, generation }] of lookups.entries()) {
        if (reader.generation === generation) this.#onStartOffset(reader, results[index])
      }
    } catch (cause) {
      // The request was cancelled, because the consumer is closing or the leader has changed.
      if (!(cause instanceof TransportFault)) throw cause
    } finally {
      for (const reader of readers) reader.isInFlight = false
      this.#offsetLookups.delete(request)
      this.#changed.notify()
    }
  }

  #onStartOffset(reader: PartitionReader, result: Outcome<FoundOffset> | undefined): void {
    if (result === undefined) return
    if (!result.ok) this.#onError(reader, result)
    else if (result.value.offset !== undefined) {
      reader.failureCount = 0
      this.start(reader, { type: 'offset', offset: result.value.offset })
    } else {
      // No record is at or after the timestamp yet, so the reader starts at the high watermark as of the lookup.
      reader.failureCount = 0
      this.start(reader, { type: 'offset', offset: result.value.highWatermark })
    }
  }
}

/** Whether the reader was repositioned or removed after the failure. */
function isStale(failure: ReaderFailure | undefined): boolean {
  return failure?.generation !== undefined && failure.reader.generation !== failure.generation
}
