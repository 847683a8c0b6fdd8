/**
 * The producer's record accumulator, like Kafka's `RecordAccumulator`: one queue per partition, and one outbox per broker
 * with the partitions that it leads. It decides what goes into the next produce request (a frame). An idle producer
 * sends immediately. A busy one waits until half a frame is ready or the oldest record has lingered for `lingerMs`.
 * Time is an argument, and `ProduceSender` performs the I/O.
 *
 * Invariants: an outbox has at most `framesInFlightMax` frames in flight. A queue is in its outbox's waiting set exactly
 * when it has data that may be sent.
 */
import { assert, present } from '../../base/assert.ts'
import { partitionIndex, type NodeId } from '../../base/id.ts'
import { ChunkPool } from './chunk-pool.ts'
import { PartitionQueue, type PendingBatch, type RecordInput, type Run } from './partition-queue.ts'
import { type ProducerIdentity } from '../../protocol/core/api/producer-ids.ts'
import { ProducerSequences, type SharedProducerId } from './producer-sequences.ts'

/** Limits of one producer. */
export interface AccumulatorOptions {
  readonly batchBytesMax: number
  readonly bufferBytesMax: number
  readonly lingerMs: number
  /** Maximum size of a request. Its first batch may exceed this. */
  readonly frameBytesMax: number
  readonly framesInFlightMax: number
  /** Batches carry sequence numbers so that brokers can deduplicate retries. Nothing is sent before `setProducerId`. */
  readonly isIdempotent: boolean
}

/** The content of one produce request: runs of several partitions that have the same leader. */
export interface Frame<T> {
  readonly brokerId: NodeId
  readonly runs: readonly Run<T>[]
  readonly bytes: number
}

/** A batch that was removed from its queue and must be failed. */
export interface RemovedBatch<T> {
  readonly queue: PartitionQueue<T>
  readonly batch: PendingBatch<T>
}

interface Outbox<T> {
  readonly waiting: Set<PartitionQueue<T>>
  frameCount: number
}

/** In a transaction, keyless records move to the next partition once the current one has this fraction of a frame. */
const stickyShare = 1 / 8
/**
 * A frame is closed at this fill ratio, because finding a batch that still fits would mean scanning every partition. A
 * busy producer gives one partition this much keyless data at a time, so that requests stay full for any number of
 * brokers.
 */
const fullShare = 7 / 8
/** Number of consecutive transactions that start in the same partition. */
const stickyTransactionCount = 16
/** A producer counts as busy while at least this fraction of its buffer is in use. */
const busyShare = 1 / 8
/** Number of partitions that the sticky partitioner compares to find the least loaded one. */
const stickyCandidateCount = 8

/** The partition queues of one topic, and its sticky partitioner (KIP-480). */
export class TopicQueues<T> {
  readonly name: string
  /** Queues by partition index. A recreated topic may have fewer partitions than queues. */
  readonly queues: PartitionQueue<T>[] = []
  #partitionCount = 0
  #sticky: PartitionQueue<T> | undefined
  #stickyBatch: PendingBatch<T> | undefined
  /** True if `#sticky` filled a batch before it was sent. The next partition is then likely to get a long run too. */
  #isRunLong = false
  #next = 0
  /** Bytes that the transaction may still write to `#sticky`. Undefined outside transactions. */
  #stickyBytesLeft: number | undefined
  /** Bytes that the previous transaction wrote consecutively to one partition: an estimate for the next transaction. */
  #lastStickyBytes = 0
  readonly #runBytesMax: number
  readonly #fullBytes: number
  readonly #isBusy: () => boolean

  constructor(
    name: string,
    options: { readonly frameBytesMax: number; readonly isBusy: () => boolean },
  ) {
    this.name = name
    this.#runBytesMax = options.frameBytesMax * stickyShare
    this.#fullBytes = options.frameBytesMax * fullShare
    this.#isBusy = options.isBusy
  }

  /** The topic's current partition count. */
  get partitionCount(): number {
    return this.#partitionCount
  }

  set partitionCount(count: number) {
    this.#partitionCount = count
    if (this.#sticky !== undefined && this.#sticky.partition >= count) this.#sticky = undefined
  }

  /**
   * Starts a new transaction. Its first sticky partition is derived from the producer ID and epoch, which spreads
   * producers that start together. Several consecutive transactions start in the same partition, because a transaction
   * starts faster in a partition that the previous one used.
   */
  beginTransaction({ producerId, producerEpoch }: ProducerIdentity): void {
    this.#next = producerId + Math.floor(producerEpoch / stickyTransactionCount)
    if (this.#sticky !== undefined)
      this.#lastStickyBytes = this.#runBytesMax - (this.#stickyBytesLeft ?? 0)
    this.#stickyBytesLeft = 0
  }

  /** Chooses the partition for a keyless record: the current sticky partition, or else a lightly loaded one. */
  choose(bytesMax: number): PartitionQueue<T> {
    if (this.#stickyBytesLeft !== undefined)
      return this.#chooseInTransaction(this.#stickyBytesLeft - bytesMax, bytesMax)
    const sticky = this.#sticky
    const open = sticky?.open
    const isWaiting = open !== undefined && open === this.#stickyBatch // otherwise the sticky batch was already sent
    if (isWaiting && sticky !== undefined) {
      const { writer } = open
      if (writer.fits(bytesMax)) return sticky
      const runBytes = sticky.sealedBytes + writer.length + bytesMax
      this.#isRunLong = true
      if (runBytes <= this.#fullBytes && this.#isBusy()) return sticky
    }
    const chosen = this.#leastLoaded()
    if (this.#isRunLong && this.#isBusy()) chosen.expect(this.#fullBytes)
    this.#isRunLong = false
    this.#sticky = chosen
    return chosen
  }

  /** Records the batch to which the keyless record was appended. */
  noteStickyBatch(queue: PartitionQueue<T>): void {
    this.#stickyBatch = queue.open
  }

  /** Each partition costs a transaction one marker, so it fills a run before it switches partitions. */
  #chooseInTransaction(bytesLeft: number, bytesMax: number): PartitionQueue<T> {
    const stays = bytesLeft >= 0 && this.#sticky?.leader !== undefined
    this.#stickyBytesLeft = stays ? bytesLeft : Math.max(0, this.#runBytesMax - bytesMax)
    if (stays && this.#sticky !== undefined) return this.#sticky
    this.#sticky = this.#leastLoaded()
    this.#sticky.expect(this.#lastStickyBytes)
    return this.#sticky
  }

  #leastLoaded(): PartitionQueue<T> {
    const count = this.partitionCount
    let best: PartitionQueue<T> | undefined
    for (let step = 0; step < Math.min(count, stickyCandidateCount); step++) {
      const queue = present(this.queues[(this.#next + step) % count], 'a partition of the topic')
      if (best === undefined || isLessLoaded(queue, best)) best = queue
    }
    this.#next = (this.#next + 1) % count
    return present(best, 'a topic with partitions')
  }
}

function isLessLoaded<T>(left: PartitionQueue<T>, right: PartitionQueue<T>): boolean {
  const leftHasLeader = left.leader !== undefined
  if (leftHasLeader !== (right.leader !== undefined)) return leftHasLeader
  return left.sealedBytes < right.sealedBytes
}

/** Buffers the records of one producer. A batch is incomplete until it is acknowledged or has failed. */
export class Accumulator<T> {
  readonly #options: AccumulatorOptions
  readonly #pool: ChunkPool
  readonly #topics = new Map<string, TopicQueues<T>>()
  readonly #outboxes = new Map<NodeId, Outbox<T>>()
  /** Queues that have data to send but no known leader. */
  readonly #leaderless = new Set<PartitionQueue<T>>()
  /** Number of incomplete batches by creation time. */
  readonly #incomplete = new Map<number, number>()
  readonly #producer: SharedProducerId = { producerId: undefined }
  #transaction: ProducerIdentity | undefined
  #lost: RemovedBatch<T>[] = []
  #incompleteCount = 0
  #wakeAtMs = Infinity
  /**
   * True if no request was in flight at the last `beginDrain`. The flag covers all brokers: with one flag per outbox,
   * consecutive records would go to one idle broker after another, in tiny requests.
   */
  #isIdle = true

  constructor(options: AccumulatorOptions) {
    this.#options = options
    this.#pool = new ChunkPool(options.bufferBytesMax)
  }

  /** Bytes of memory in use for records. */
  get usedBytes(): number {
    return this.#pool.usedBytes
  }

  /** Number of records that are appended but neither acknowledged nor failed. */
  get unsettledCount(): number {
    return this.#incompleteCount
  }

  /** Whether any batch created at or before `atMs` is still incomplete. */
  hasIncompleteUntil(atMs: number): boolean {
    for (const createdAtMs of this.#incomplete.keys()) if (createdAtMs <= atMs) return true
    return false
  }

  /** The earliest time at which `drain` may send data that it held back, or Infinity if there is none. */
  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  /** Whether sending is blocked until a producer ID is set. */
  get wantsProducerId(): boolean {
    return this.#options.isIdempotent && this.#producer.producerId === undefined
  }

  /** Sets the producer ID for partitions that have none. Partitions that already have an ID keep it. */
  setProducerId(producerId: number): void {
    this.#producer.producerId = producerId
  }

  /** Notes that the producer was idle for long, which the monotonic clock misses if the host was suspended. */
  resumed(wallMs: number): void {
    this.#producer.resumedAtMs = wallMs
  }

  /** Writes all further records under this transaction's ID and epoch. All earlier batches must be complete. */
  beginTransaction(transaction: ProducerIdentity): void {
    assert(this.#incompleteCount === 0, 'a transaction began with incomplete batches')
    this.#transaction = transaction
    this.#producer.producerId = transaction.producerId
    this.#producer.producerEpoch = transaction.producerEpoch
    this.#producer.isTransactional = true
    for (const topic of this.#topics.values()) topic.beginTransaction(transaction)
  }

  /** Brokers that lead a partition with data to send. */
  brokers(): readonly NodeId[] {
    const ids: NodeId[] = []
    for (const [id, outbox] of this.#outboxes) if (outbox.waiting.size > 0) ids.push(id)
    return ids
  }

  /** Topics with records for a partition whose leader is unknown. */
  leaderlessTopics(): ReadonlySet<string> {
    return new Set(Array.from(this.#leaderless, (queue) => queue.topic))
  }

  /** The topic's queues, or undefined before `setTopic`. */
  topic(name: string): TopicQueues<T> | undefined {
    return this.#topics.get(name)
  }

  /** Sets the leaders of a topic's partitions, and creates any missing queues. */
  setTopic(name: string, leaders: readonly (NodeId | undefined)[]): TopicQueues<T> {
    let topic = this.#topics.get(name)
    if (topic === undefined) {
      const { frameBytesMax, bufferBytesMax } = this.#options
      const isBusy = (): boolean => this.usedBytes >= bufferBytesMax * busyShare
      topic = new TopicQueues(name, { frameBytesMax, isBusy })
      if (this.#transaction !== undefined) topic.beginTransaction(this.#transaction)
      this.#topics.set(name, topic)
    }
    while (topic.queues.length < leaders.length) {
      const topicPartition = { topic: name, partition: partitionIndex(topic.queues.length) }
      topic.queues.push(new PartitionQueue(topicPartition, this.#pool, this.#queueOptions()))
    }
    topic.partitionCount = leaders.length
    for (const queue of topic.queues) this.#setLeader(queue, leaders[queue.partition])
    return topic
  }

  /**
   * Appends a record to the given partition, or to the sticky partition if none is given. Returns `opened` if a new
   * batch was started, so that an outbox may have data to send, and `full` if the buffer is exhausted and nothing was
   * appended. The clock is read only when a batch is started.
   */
  append(
    to: { readonly topic: TopicQueues<T>; readonly partition: number | undefined },
    record: RecordInput,
    nowMs: () => number,
    token?: T,
  ): 'joined' | 'opened' | 'full' {
    const isSticky = to.partition === undefined
    const queue =
      to.partition === undefined
        ? to.topic.choose(record.bytesMax)
        : present(to.topic.queues[to.partition], 'a partition of the topic')
    const openBefore = queue.open
    const isAppended = queue.append(record, nowMs, token)
    const open = queue.open
    if (isAppended) this.#incompleteCount += 1
    if (isAppended && open === openBefore) return 'joined'
    if (queue.canSend) this.#markReady(queue)
    if (!isAppended) return 'full'
    if (open !== undefined) this.#count(open, 1)
    if (isSticky) to.topic.noteStickyBatch(queue)
    return 'opened'
  }

  /**
   * Builds the next request for a broker, or returns undefined if it should wait (until `wakeAtMs`). With
   * `isFlushing`, a caller is waiting for everything to be sent, so nothing lingers.
   */
  drain(brokerId: NodeId, nowMs: number, isFlushing: boolean): Frame<T> | undefined {
    const outbox = this.#outboxes.get(brokerId)
    if (outbox === undefined || outbox.frameCount >= this.#options.framesInFlightMax)
      return undefined
    if (this.wantsProducerId) return undefined
    const sendsAll = isFlushing || (this.#isIdle && outbox.frameCount === 0)
    const sendsSealed = sendsAll || this.#hasHalfFrame(outbox)
    const runs: Run<T>[] = []
    let bytes = 0
    for (const queue of outbox.waiting) {
      if (bytes >= this.#options.frameBytesMax * fullShare) break
      if (queue.retryAtMs > nowMs) {
        this.#wakeBy(queue.retryAtMs)
        continue
      }
      const lingersUntilMs = (queue.oldestAtMs ?? nowMs) + this.#options.lingerMs
      // The open batch joins a long run, since it would otherwise need a separate request.
      const isLong = queue.sealedBytes >= this.#options.frameBytesMax / 2
      const sealsOpen = sendsAll || isLong || lingersUntilMs <= nowMs
      if (!sealsOpen) this.#wakeBy(lingersUntilMs)
      if (!sealsOpen && !sendsSealed) continue
      const run = queue.take(this.#options.frameBytesMax - bytes, {
        sealsOpen,
        takesOne: bytes === 0,
      })
      if (run === undefined) continue
      runs.push(run)
      bytes += run.bytes.length
    }
    if (runs.length === 0) return undefined
    outbox.frameCount += 1
    for (const { queue } of runs) {
      outbox.waiting.delete(queue) // moves the queue to the back of the outbox if it has more data
      if (queue.canSend) outbox.waiting.add(queue)
    }
    return { brokerId, runs, bytes }
  }

  /** Starts a round of `drain` calls, which recompute `wakeAtMs`. */
  beginDrain(): void {
    this.#wakeAtMs = Infinity
    this.#isIdle = this.#outboxes.values().every(({ frameCount }) => frameCount === 0)
  }

  /** Called when the frame's request has ended. Its runs are then completed or re-enqueued individually. */
  finishFrame(frame: Frame<T>): void {
    const outbox = present(this.#outboxes.get(frame.brokerId), 'the outbox of a frame in flight')
    outbox.frameCount -= 1
    assert(outbox.frameCount >= 0, 'a frame finished twice')
  }

  /** Completes a run that was acknowledged or has failed permanently. The caller settles its promises. */
  complete(run: Run<T>, options: 'taken' | 'given-up'): void {
    for (const batch of run.batches) this.#forget(batch)
    run.queue.failureCount = 0
    if (options === 'taken') run.queue.acknowledged()
    run.queue.complete(run)
    this.#afterRequest(run.queue)
  }

  /** Re-enqueues a run for a retry no earlier than `retry.atMs`. */
  reenqueue(
    run: Run<T>,
    retry: { readonly atMs: number; readonly mayHaveHappened: boolean },
  ): void {
    if (retry.mayHaveHappened) {
      for (const batch of run.batches) batch.mayHaveHappened = true
    }
    if (run.queue.isOldest(run)) run.queue.failureCount += 1
    run.queue.retryAtMs = Math.max(run.queue.retryAtMs, retry.atMs)
    run.queue.reenqueue(run)
    this.#afterRequest(run.queue)
  }

  /**
   * Handles an out-of-order sequence error. There are three cases:
   * - An earlier run is still incomplete. That run is sent first.
   * - The run may already have been written. A new leader may have only its first batches, so they are resent one by
   *   one.
   * - Otherwise, earlier batches are lost. The epoch is bumped and sequence numbers restart at this run.
   */
  outOfOrder(run: Run<T>, retryAtMs: number): void {
    const { queue, batches } = run
    const isNext = queue.isOldest(run)
    if (isNext && batches.length > 1 && batches.some((batch) => batch.mayHaveHappened)) {
      queue.retryAtMs = Math.max(queue.retryAtMs, retryAtMs)
      queue.split(run)
      this.#afterRequest(queue)
      return
    }
    if (isNext) queue.requestEpochBump()
    this.reenqueue(run, { atMs: retryAtMs, mayHaveHappened: false })
  }

  /** Takes the batches that epoch bumps have dropped: they may have been written, so cannot be renumbered. */
  takeLost(): readonly RemovedBatch<T>[] {
    const lost = this.#lost
    this.#lost = []
    return lost
  }

  /** Retries a rejected run in pieces, since one record may be at fault. Returns false for a single record. */
  splitRejected(run: Run<T>, why: Parameters<PartitionQueue<T>['splitRejected']>[1]): boolean {
    const halves = run.queue.splitRejected(run, why)
    if (halves === undefined) return false
    const [first] = run.batches
    if (first !== undefined && halves.length > 0) this.#count(first, -1)
    for (const half of halves) this.#count(half, 1)
    this.#afterRequest(run.queue)
    return true
  }

  /** Prevents reuse of the run's chunks. Call this if the transport may still read them after the run is complete. */
  taint(run: Run<T>): void {
    for (const batch of run.batches) batch.chunk.isTainted = true
  }

  /** Removes the waiting batches created at or before `createdAtMs`, from one topic or from all. */
  removeOlder(createdAtMs: number, topic?: string): readonly RemovedBatch<T>[] {
    const removed: RemovedBatch<T>[] = []
    for (const { name, queues } of this.#topics.values()) {
      if (topic !== undefined && name !== topic) continue
      for (const queue of queues) {
        for (const batch of queue.removeOlder(createdAtMs)) {
          this.#forget(batch)
          removed.push({ queue, batch })
        }
        if (!queue.canSend) this.#waitingOf(queue).delete(queue)
      }
    }
    return removed
  }

  #queueOptions(): ConstructorParameters<typeof PartitionQueue>[2] {
    const { batchBytesMax, isIdempotent } = this.#options
    const sequences = isIdempotent ? new ProducerSequences(this.#producer) : undefined
    return { batchBytesMax, sequences }
  }

  /** Updates the queue's place in its outbox after a run's request has ended, and performs a pending epoch bump. */
  #afterRequest(queue: PartitionQueue<T>): void {
    if (queue.isEpochBumpDue) {
      for (const batch of queue.bumpEpoch()) {
        this.#forget(batch)
        this.#lost.push({ queue, batch })
      }
    }
    if (queue.canSend) this.#markReady(queue)
    else this.#waitingOf(queue).delete(queue)
  }

  #count({ createdAtMs }: PendingBatch<T>, change: 1 | -1): void {
    const count = (this.#incomplete.get(createdAtMs) ?? 0) + change
    if (count === 0) this.#incomplete.delete(createdAtMs)
    else this.#incomplete.set(createdAtMs, count)
  }

  #forget(batch: PendingBatch<T>): void {
    this.#count(batch, -1)
    this.#incompleteCount -= batch.writer.recordCount
  }

  /** Whether half a frame is sealed. This runs for every batch, so it must not scan thousands of partitions. */
  #hasHalfFrame(outbox: Outbox<T>): boolean {
    let bytes = 0
    for (const queue of outbox.waiting) {
      bytes += queue.sealedBytes
      if (bytes >= this.#options.frameBytesMax / 2) return true
    }
    return false
  }

  #setLeader(queue: PartitionQueue<T>, leader: NodeId | undefined): void {
    if (queue.leader === leader) return
    this.#waitingOf(queue).delete(queue)
    queue.leader = leader
    queue.retryAtMs = 0 // the backoff applied to the previous leader
    if (queue.canSend) this.#markReady(queue)
  }

  #markReady(queue: PartitionQueue<T>): void {
    this.#waitingOf(queue).add(queue)
  }

  #waitingOf(queue: PartitionQueue<T>): Set<PartitionQueue<T>> {
    if (queue.leader === undefined) return this.#leaderless
    let outbox = this.#outboxes.get(queue.leader)
    if (outbox === undefined) {
      outbox = { waiting: new Set(), frameCount: 0 }
      this.#outboxes.set(queue.leader, outbox)
    }
    return outbox.waiting
  }

  #wakeBy(atMs: number): void {
    if (atMs < this.#wakeAtMs) this.#wakeAtMs = atMs
  }
}
