/**
 * The producer's I/O loop, like Kafka's `Sender`. It sends the accumulator's frames to the partition leaders, and
 * completes or retries their runs according to the responses. A record is retried until its delivery timeout. After an
 * attempt without a response, its outcome is unknown unless a later attempt succeeds.
 *
 *   pump ─▶ drain outboxes ─▶ deliver (one request per frame) ─▶ complete | retry later ─▶ pump
 */
import { present } from '../../base/assert.ts'
import { type NodeId } from '../../base/id.ts'
import { InFlight } from '../../base/in-flight.ts'
import { isRetriable, type ErrorCode, type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type PartitionProduce,
  type PartitionProduced,
  type ProduceResponse,
} from '../../protocol/core/api/produce.ts'
import { Accumulator, type Frame } from '../core/accumulator.ts'
import {
  type PartitionQueue,
  type PendingBatch,
  type Run,
  producerOf,
} from '../core/partition-queue.ts'
import { retryBackoffMs, retryBackoff } from '../core/retry-policy.ts'
import { type Timer } from '../../ports/clock.ts'
import { TransportFault } from '../../ports/fault.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { SluiceError, sluiceErrorOf } from '../errors.ts'
import { type Delivery, resolveRun } from './deliveries.ts'
import {
  closedFailure,
  errorOf,
  withDateAdvice,
  type SendFailure,
  failureOf,
  failureOfCode,
  sequenceGapFailure,
  mayBeRecordError,
  nameOf,
  sequenceCodes,
  timeoutErrorOf,
} from './produce-failure.ts'
import { type FullProducerOptions } from '../records.ts'
import { type TransactionIdentity } from './transactional-identity.ts'
import { concatBytes } from '../../base/bytes.ts'
import { batchHeaderBytes, writeBatchHeader } from '../../protocol/core/record/batch-header.ts'
import { type CompressionName } from '../../protocol/core/record/compression.ts'
import { type Compressor } from '../../ports/compressor.ts'
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { type Address } from '../core/address.ts'
import { sleep } from '../../runtime/sleep.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { withMissingPermissions } from '../cluster/permissions.ts'

const frameBytesMax = 1_048_576
/** Consecutive failures before a batch counts as corrupt. The first may have been corrupted in transit. */
const corruptAttemptsMax = 3
const framesInFlightMax = 5
const sweepMs = 500
const leaderlessPauseMs = 100
/** Maximum backoff while the leader is unknown. Each retry refreshes metadata, and a failover takes about 500 ms. */
const stalePauseMsMax = 200
/** If a frame gets no response for this long, metadata is refreshed to check whether the broker is still the leader. */
const suspectAfterMs = 1500
/** How long a topic may be missing from the metadata before its records fail. */
const missingTopicMs = 5000

/** An in-flight frame. */
interface ProduceRequest {
  readonly frame: Frame<Delivery>
  readonly abort: AbortController
  readonly sentAtMs: number
}

/**
 * Tells whether the sender is still entitled to write its records. While that is uncertain, and after any request that
 * got no response, the sender may have been partitioned for a long time. It then sends and retries nothing until
 * `confirm` resolves.
 */
export interface WriteGuard {
  readonly isConfirmed: () => boolean
  readonly confirm: (signal: AbortSignal) => Promise<void>
}

/** Sends the records of one producer. */
export class ProduceSender {
  readonly accumulator: Accumulator<Delivery>
  /** Notified when records complete, which may free buffer space or finish a flush. */
  readonly progressed = new Notifier()
  readonly #cluster: ClusterView
  readonly #options: FullProducerOptions
  readonly #lifecycle: Lifecycle
  readonly #guard: WriteGuard | undefined
  #isConfirming = false
  #transaction: TransactionIdentity | undefined
  #hasSent = false
  /** The latest error message for a record of the current transaction. */
  #rejection: string | undefined
  readonly #requests = new InFlight<ProduceRequest>()
  readonly #missingSinceMs = new Map<string, number>()
  readonly #topicNames = new Set<string>()
  readonly #lastFailure = new WeakMap<PartitionQueue<Delivery>, SluiceError>()
  readonly #failingSinceMs = new WeakMap<PartitionQueue<Delivery>, number>()
  /** Since when each topic has had records for a leaderless partition. */
  #leaderlessSinceMs = new Map<string, number>()
  #isStopped = false
  /** The queues that were not failing when their transaction was aborted. Their records are discarded on purpose. */
  #abortedQueues: ReadonlySet<PartitionQueue<Delivery>> | undefined
  #flushCount = 0
  #isPumpDue = false
  #isRequestingId = false
  readonly #compressor: FrameCompressor
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined
  #sweptAtMs = 0
  #unawaitedFailureCount = 0
  #firstUnawaitedFailure: SluiceError | undefined

  constructor(
    cluster: ClusterView,
    options: FullProducerOptions,
    { lifecycle, guard }: { readonly lifecycle: Lifecycle; readonly guard?: WriteGuard },
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#lifecycle = lifecycle
    this.#guard = guard
    this.#compressor = new FrameCompressor(options.compression, cluster.ports.compressor)
    this.accumulator = new Accumulator({
      batchBytesMax: options.batchBytesMax,
      bufferBytesMax: options.bufferBytesMax,
      lingerMs: options.lingerMs,
      frameBytesMax,
      framesInFlightMax,
      isIdempotent: options.idempotent,
    })
  }

  /** Assigns all further records to this transaction. All earlier records must be complete. */
  beginTransaction(transaction: TransactionIdentity): void {
    this.#transaction = transaction
    this.#hasSent = false
    this.#rejection = undefined
    this.accumulator.beginTransaction(transaction)
  }

  /** Whether records were sent since the transaction began. */
  hasSent(): boolean {
    return this.#hasSent
  }

  /** Whether a request is crossing a slow link. `progressed` is notified meanwhile. */
  isTransferring(): boolean {
    return [...this.#requests].some(({ frame }) => this.#cluster.isLinkSlow(frame.brokerId))
  }

  /** Disables lingering until the matching `endFlush`, because a caller is waiting for all records to be sent. */
  beginFlush(): void {
    this.#flushCount += 1
    this.pump()
  }

  /** Undoes one `beginFlush`. */
  endFlush(): void {
    this.#flushCount -= 1
  }

  /** Sends everything that is ready. */
  pump(): void {
    const { accumulator } = this
    const nowMs = this.#cluster.ports.clock.nowMs()
    accumulator.beginDrain()
    if (accumulator.wantsProducerId && accumulator.unsettledCount > 0) this.#requestProducerId()
    for (const broker of accumulator.brokers()) this.#pumpBroker(broker, nowMs)
    this.#armTimer(nowMs)
  }

  /** Like `pump`, but deferred to a microtask, so that records sent in the same turn share a batch. */
  pumpSoon(): void {
    if (this.#isPumpDue) return
    this.#isPumpDue = true
    this.#lifecycle.spawn('pump', async () => {
      await Promise.resolve()
      this.#isPumpDue = false
      this.pump()
    })
  }

  /** Applies a topic's leaders from the metadata cache. Returns true if the topic can be written to. */
  applyMetadata(name: string): boolean {
    const topic = this.#cluster.cache.topic(name)
    if (topic?.id !== undefined && topic.partitions.length > 0) {
      this.#missingSinceMs.delete(name)
      this.#topicNames.add(name)
      const leaders = topic.partitions.map((partition) => partition.leader)
      this.accumulator.setTopic(name, leaders)
      return true
    }
    const known = this.accumulator.topic(name)
    if (topic?.error === undefined || known === undefined) return false
    this.accumulator.setTopic(
      name,
      known.queues.map(() => undefined),
    )
    this.#failMissing(name, topic.error)
    return false
  }

  /** Returns and clears the failure of records that have no promise of their own, if there was one. */
  takeUnawaitedFailure(): SluiceError | undefined {
    const first = this.#firstUnawaitedFailure
    if (first === undefined) return undefined
    const message = `${this.#unawaitedFailureCount} records were not acknowledged; the first: ${first.message}`
    const error = new SluiceError(first.code, message, {
      outcome: first.outcome,
      isRetriable: first.isRetriable,
      cause: first,
    })
    this.#firstUnawaitedFailure = undefined
    this.#unawaitedFailureCount = 0
    return error
  }

  /** Fails all buffered records and aborts in-flight requests. Nothing is retried afterwards. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.timer.cancel()
    if (this.#transaction !== undefined) {
      const topics = Array.from(this.#topicNames, (name) => this.accumulator.topic(name))
      const queues = topics.flatMap((topic) => topic?.queues ?? [])
      this.#abortedQueues = new Set(queues.filter(({ failureCount }) => failureCount === 0))
    }
    for (const { queue, batch } of this.accumulator.removeOlder(Infinity)) {
      this.#fail(queue, batch, errorOf(queue, batch, closedFailure))
    }
    for (const { abort } of this.#requests) abort.abort()
  }

  #requestProducerId(): void {
    if (this.#transaction !== undefined) {
      this.#failTransaction()
      return
    }
    if (this.#isRequestingId) return
    this.#isRequestingId = true
    this.#lifecycle.spawn('producer-id', async (signal) => {
      const producerId = await requestProducerId(this.#cluster, this.#topicNames, signal)
      this.#isRequestingId = false
      if (typeof producerId === 'number') {
        this.accumulator.setProducerId(producerId)
        this.pump()
      } else if (producerId !== undefined) this.#failAll(producerId)
    })
  }

  /** Fails all buffered records, because a record of the transaction was lost or the transaction has already ended. */
  #failTransaction(): void {
    const why = this.#rejection === undefined ? '' : `: ${this.#rejection}`
    const message = `a record of the transaction was not written, so it cannot be committed${why}`
    this.#failAll(new SluiceError('TRANSACTION_ABORTABLE', message))
  }

  #failAll(error: SluiceError): void {
    for (const { queue, batch } of this.accumulator.removeOlder(Infinity))
      this.#fail(queue, batch, error)
    this.progressed.notify()
  }

  #pumpBroker(broker: NodeId, nowMs: number): void {
    if (this.#guard?.isConfirmed() === false) this.#holdUntilConfirmed()
    if (this.#isConfirming) return
    for (;;) {
      const frame = this.accumulator.drain(broker, nowMs, this.#flushCount > 0)
      if (frame === undefined) return
      this.#hasSent = true
      this.#lifecycle.spawn('deliver', async () => this.#deliver(frame))
    }
  }

  async #deliver(frame: Frame<Delivery>): Promise<void> {
    const { clock } = this.#cluster.ports
    const abort = new AbortController()
    const id = this.#requests.add({ frame, abort, sentAtMs: clock.nowMs() })
    let outcome: Outcome<ProduceResponse> | SendFailure
    try {
      outcome = await this.#request(frame, abort.signal)
    } catch (cause) {
      outcome = failureOf(cause)
      for (const run of frame.runs) this.accumulator.taint(run)
      if (outcome.outcome === 'unknown') this.#holdUntilConfirmed()
    }
    this.#requests.take(id)
    this.accumulator.finishFrame(frame)
    for (const [index, run] of frame.runs.entries()) {
      if ('isStale' in outcome) this.#onFailure(run, outcome)
      else if (!outcome.ok) this.#onFailure(run, failureOfCode(outcome.code, outcome.message))
      else this.#onResponse(run, outcome.value.partitions[index])
    }
    for (const { queue, batch } of this.accumulator.takeLost())
      this.#fail(queue, batch, errorOf(queue, batch, sequenceGapFailure))
    this.pump()
    this.progressed.notify()
  }

  #holdUntilConfirmed(): void {
    const guard = this.#guard
    if (guard === undefined || this.#isConfirming || this.#isStopped) return
    this.#isConfirming = true
    this.#lifecycle.spawn('confirm', async (signal) => {
      await guard.confirm(signal)
      this.#isConfirming = false
      this.pump()
    })
  }

  async #request(frame: Frame<Delivery>, signal: AbortSignal): Promise<Outcome<ProduceResponse>> {
    const partitions =
      this.#options.compression === 'none'
        ? frame.runs.map((run) => this.#entryOf(run, run.bytes))
        : await this.#compressor.compress(frame, (run, records) => this.#entryOf(run, records))
    const timeoutMs = Math.min(this.#options.requestTimeoutMs, this.#options.deliveryTimeoutMs)
    const transactionalId = this.#transaction?.transactionalId
    const request = {
      acks: this.#options.acks,
      partitions,
      ...(transactionalId !== undefined && { transactionalId }),
    }
    return this.#cluster.request(frame.brokerId, 'produce', request, { timeoutMs, signal })
  }

  #entryOf({ queue }: Run<Delivery>, records: Uint8Array): PartitionProduce {
    const { topic, partition } = queue
    const leader = this.#cluster.cache.leaderOf(topic, partition)
    if (leader === undefined)
      throw new TransportFault('unresolved', `${topic} is not in the metadata`)
    return { topicId: leader.topicId, partition, records }
  }

  #onResponse(run: Run<Delivery>, response: PartitionProduced | undefined): void {
    if (response === undefined) {
      this.#onFailure(
        run,
        failureOfCode('UNKNOWN_SERVER_ERROR', 'the broker omitted a partition from its response'),
      )
    } else if (response.error !== undefined) {
      this.#onFailure(run, failureOfCode(response.error.code, response.error.message))
    } else {
      this.accumulator.complete(run, 'taken')
      resolveRun(run, this.#options.acks === 0 ? undefined : response)
    }
  }

  #onFailure(run: Run<Delivery>, failure: SendFailure): void {
    const { clock, entropy } = this.#cluster.ports
    const nowMs = clock.nowMs()
    const first = present(run.batches[0], 'a run with a batch')
    this.#rejection = failure.message
    const isProven =
      failure.code !== 'CORRUPT_MESSAGE' || run.queue.failureCount >= corruptAttemptsMax
    const isRecordError = mayBeRecordError(run.queue, failure) && isProven
    if (isRecordError && !this.#isStopped) {
      const isTooLarge = failure.code.endsWith('_TOO_LARGE')
      if (this.accumulator.splitRejected(run, { isTooLarge, nowMs })) return
    }
    if (failure.isStale) this.#cluster.refreshSoon()
    const isExpired = nowMs - first.createdAtMs >= this.#options.deliveryTimeoutMs
    const isOutOfOrder = this.#options.idempotent && sequenceCodes.has(failure.code)
    const canRetry = (failure.isRetriable && !isRecordError) || isOutOfOrder
    if (canRetry && !isExpired && !this.#isStopped) {
      this.#noteFailure(run.queue, failure, nowMs)
      const pauseMs = Math.min(
        retryBackoffMs(run.queue.failureCount, entropy.random()),
        failure.isStale ? stalePauseMsMax : Infinity,
      )
      const mayHaveHappened = failure.outcome === 'unknown'
      const atMs = nowMs + pauseMs
      if (isOutOfOrder) this.accumulator.outOfOrder(run, atMs)
      else this.accumulator.reenqueue(run, { atMs, mayHaveHappened })
      return
    }
    this.accumulator.complete(run, 'given-up')
    if (canRetry) this.#noteFailure(run.queue, failure, nowMs)
    for (const batch of run.batches) {
      const isOutOfTime = canRetry && isExpired
      const error = isOutOfTime
        ? this.#timeoutError(run.queue, batch, failure.outcome)
        : errorOf(run.queue, batch, withDateAdvice(failure, batch, this.#cluster.ports.clock))
      this.#fail(run.queue, batch, error)
    }
  }

  #noteFailure(queue: PartitionQueue<Delivery>, failure: SendFailure, nowMs: number): void {
    const { code, message, outcome } = failure
    const why = new SluiceError(code, message, { outcome })
    if (queue.failureCount === 0) this.#failingSinceMs.set(queue, nowMs)
    this.#lastFailure.set(queue, why)
    const sinceMs = this.#failingSinceMs.get(queue) ?? nowMs
    this.#cluster.waits.failed({ what: `sending to ${nameOf(queue)}`, why, sinceMs })
  }

  #fail(queue: PartitionQueue<Delivery>, batch: PendingBatch<Delivery>, error: SluiceError): void {
    let awaitedCount = 0
    for (const token of batch.tokens ?? []) {
      if (token === undefined) continue
      if (token.shared?.failsFlush !== true) awaitedCount += 1
      token.reject(error)
    }
    const lostCount = batch.writer.recordCount - awaitedCount
    if (lostCount === 0) return
    this.#unawaitedFailureCount += lostCount
    this.#firstUnawaitedFailure ??= error
    if (this.#abortedQueues?.has(queue) === true) return
    const { topic, partition } = queue
    const fields = { topic, partition, count: lostCount, code: error.code, reason: error.message }
    this.#cluster.ports.telemetry.log('warn', 'records-not-acknowledged', fields)
  }

  #failMissing(name: string, why: { readonly code: ErrorCode; readonly message: string }): void {
    const nowMs = this.#cluster.ports.clock.nowMs()
    const sinceMs = this.#missingSinceMs.getOrInsert(name, nowMs)
    if (nowMs - sinceMs < missingTopicMs && isRetriable(why.code)) return
    for (const { queue, batch } of this.accumulator.removeOlder(Infinity, name)) {
      this.#fail(queue, batch, errorOf(queue, batch, failureOfCode(why.code, why.message)))
    }
    this.progressed.notify()
  }

  /** Arms the only timer, which covers lingering, retry backoff, leaderless partitions and the timeout sweep. */
  #armTimer(nowMs: number): void {
    const { accumulator } = this
    let atMs = accumulator.wakeAtMs
    if (accumulator.unsettledCount > 0) atMs = Math.min(atMs, this.#sweptAtMs + sweepMs)
    if (accumulator.leaderlessTopics().size > 0) atMs = Math.min(atMs, nowMs + leaderlessPauseMs)
    if (this.#timer !== undefined && this.#timer.atMs <= atMs) return
    this.#timer?.timer.cancel()
    this.#timer = undefined
    if (!Number.isFinite(atMs)) return
    const timer = this.#cluster.ports.clock.after(Math.max(0, atMs - nowMs), () => {
      this.#timer = undefined
      this.#sweep()
      this.pump()
    })
    this.#timer = { atMs, timer }
  }

  #sweep(): void {
    const nowMs = this.#cluster.ports.clock.nowMs()
    if (this.accumulator.leaderlessTopics().size > 0) this.#cluster.refreshSoon()
    if (nowMs - this.#sweptAtMs < sweepMs) return
    this.#sweptAtMs = nowMs
    this.#noteLeaderless(nowMs)
    this.#failIfClusterLost()
    const expired = this.accumulator.removeOlder(nowMs - this.#options.deliveryTimeoutMs)
    for (const { queue, batch } of expired)
      this.#fail(queue, batch, this.#timeoutError(queue, batch))
    if (expired.length > 0) this.progressed.notify()
    for (const { frame, abort, sentAtMs: sinceMs } of this.#requests) {
      if (nowMs - sinceMs < suspectAfterMs) continue
      if (this.#cluster.isLinkSlow(frame.brokerId)) this.progressed.notify()
      else this.#cluster.refreshSoon()
      const why = this.#cluster.overdueError(frame.brokerId)
      this.#cluster.waits.failed({ what: `sending to broker ${frame.brokerId}`, why, sinceMs })
      // The leader has changed and the old one is unresponsive, so its response would no longer count.
      if (frame.runs.some((run) => this.#hasLeaderChanged(run.queue, frame.brokerId))) abort.abort()
    }
  }

  #noteLeaderless(nowMs: number): void {
    const before = this.#leaderlessSinceMs
    this.#leaderlessSinceMs = new Map()
    for (const topic of this.accumulator.leaderlessTopics()) {
      const sinceMs = before.get(topic) ?? nowMs
      this.#leaderlessSinceMs.set(topic, sinceMs)
      const message = `a partition of ${topic} has no leader: sluice topic describe ${topic}`
      const why = new SluiceError('LEADER_NOT_AVAILABLE', message)
      this.#cluster.waits.failed({ what: `sending to ${topic}`, why, sinceMs })
    }
  }

  /** Fails all buffered records if the cluster is permanently gone. */
  #failIfClusterLost(): void {
    const { lost } = this.#cluster
    if (lost === undefined) return
    const failure = failureOfCode('INCONSISTENT_CLUSTER_ID', lost.message)
    for (const { queue, batch } of this.accumulator.removeOlder(Infinity))
      this.#fail(queue, batch, errorOf(queue, batch, failure))
    this.progressed.notify()
  }

  #hasLeaderChanged(queue: PartitionQueue<Delivery>, from: NodeId): boolean {
    const leader = this.#cluster.cache.leaderOf(queue.topic, queue.partition)?.leader
    return leader !== undefined && leader !== from
  }

  /** The error for an expired delivery timeout. `lastOutcome` is the outcome of an attempt that just ended. */
  #timeoutError(
    queue: PartitionQueue<Delivery>,
    batch: PendingBatch<Delivery>,
    lastOutcome: SendFailure['outcome'] = 'refused',
  ): SluiceError {
    const last = this.#lastFailure.get(queue) ?? this.#cluster.waits.reason()
    const limitMs = this.#options.deliveryTimeoutMs
    return timeoutErrorOf(queue, batch, { last, lastOutcome, limitMs })
  }
}

/** Compresses a producer's frames concurrently, and completes them in their original order for each broker. */
class FrameCompressor {
  readonly #codec: CompressionName
  readonly #compressor: Compressor
  /** Resolves when the latest frame for a broker is compressed. */
  readonly #lastByBroker = new Map<NodeId, Promise<void>>()

  constructor(codec: CompressionName, compressor: Compressor) {
    this.#codec = codec
    this.#compressor = compressor
  }

  /**
   * Compresses each run of the frame and builds its request entry. Resolves only after earlier frames for the same
   * broker.
   */
  async compress<Entry>(
    { brokerId, runs }: Frame<Delivery>,
    entryOf: (run: Run<Delivery>, records: Uint8Array) => Entry,
  ): Promise<readonly Entry[]> {
    const compressed = runs.map(async (run) =>
      entryOf(run, await compressRun(run, this.#codec, this.#compressor)),
    )
    const pending = Promise.all([Promise.all(compressed), this.#lastByBroker.get(brokerId)])
    const finished = pending.then(
      () => undefined,
      () => undefined,
    )
    this.#lastByBroker.set(brokerId, finished)
    try {
      const [entries] = await pending
      return entries
    } finally {
      if (this.#lastByBroker.get(brokerId) === finished) this.#lastByBroker.delete(brokerId)
    }
  }
}

/** Compresses the batches of a run. A batch that would not shrink is left uncompressed. */
async function compressRun(
  run: Run<Delivery>,
  codec: CompressionName,
  compressor: Compressor,
): Promise<Uint8Array> {
  const compressed = run.batches.map(async (batch) => {
    const { writer } = batch
    const records = await compressor.compress(codec, writer.records())
    const uncompressed = writer.bytes.subarray(writer.start, writer.start + writer.length)
    return records.length + batchHeaderBytes < uncompressed.length
      ? compressedBatch({ ...writer.header(), ...producerOf(batch) }, codec, records)
      : uncompressed
  })
  return concatBytes(await Promise.all(compressed))
}

function compressedBatch(
  header: Parameters<typeof writeBatchHeader>[2],
  codec: CompressionName,
  records: Uint8Array,
): Uint8Array {
  const batchBytes = batchHeaderBytes + records.length
  const bytes = new Uint8Array(batchBytes)
  bytes.set(records, batchHeaderBytes)
  writeBatchHeader(bytes, 0, { ...header, batchBytes, compression: codec })
  return bytes
}

const requestTimeoutMs = 3000

/**
 * Obtains an idempotent producer's ID with InitProducerId. Tries every broker, and retries until one responds. Returns
 * a unique producer ID, a non-retriable error, or undefined if `signal` aborted first. Write permission on any topic
 * also allows getting an ID, so an authorization error lists the missing permissions on the producer's `topics`.
 */
async function requestProducerId(
  cluster: ClusterView,
  topics: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<number | SluiceError | undefined> {
  const { clock, entropy } = cluster.ports
  const backoff = new Backoff(retryBackoff, entropy)
  const sinceMs = clock.nowMs()
  while (!signal.aborted) {
    let canRetry = false
    let last: SluiceError | undefined
    for (const address of cluster.candidates()) {
      const result = await sendOne(cluster, address, signal)
      if (typeof result === 'number') return result
      last = result
      canRetry ||= result.isRetriable || result.outcome === 'unknown' || result.code === 'CANCELLED'
      if (result.code !== 'CANCELLED')
        cluster.waits.failed({ what: 'requesting a producer ID', why: result, sinceMs })
    }
    if (last !== undefined && !canRetry) {
      const sinks = [...topics].filter((name) => name !== scheduledTopic)
      return withMissingPermissions(cluster, last, { sinks }, signal)
    }
    cluster.refreshSoon()
    await sleep(clock, backoff.nextMs(), signal)
  }
  return undefined
}

async function sendOne(
  cluster: ClusterView,
  address: Address,
  signal: AbortSignal,
): Promise<number | SluiceError> {
  try {
    const options = { timeoutMs: requestTimeoutMs, signal }
    const outcome = await cluster.requestAt(address, 'init-producer-id', {}, options)
    if (outcome.ok) return outcome.value.producerId
    return new SluiceError(outcome.code, outcome.message)
  } catch (cause) {
    if (!(cause instanceof TransportFault)) throw cause
    return sluiceErrorOf(cause, 'requesting a producer ID')
  }
}
