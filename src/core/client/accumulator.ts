/**
 * Everything a producer holds and has not settled: a queue per partition, and for each broker the
 * lane of partitions it leads. Decides what goes into the next request: an idle producer sends what
 * there is, a busy one waits until a good part of a frame is full or the oldest record has lingered
 * long enough. The clock is an argument; `engine/client/producer.ts` performs what this decides.
 *
 * Invariants: a lane has at most `framesInFlightMax` frames in flight; a queue is in its lane's
 * waiting set exactly when it has something that may be sent.
 */
import { assert, present } from '../../base/assert.ts'
import { partitionIndex, type NodeId } from '../../base/id.ts'
import { ChunkPool } from './chunk-pool.ts'
import { PartitionQueue, type PendingBatch, type RecordInput, type Run } from './partition-queue.ts'
import { type ProducerIdentity } from '../api/producer-ids.ts'
import { ProducerSequences, type SharedProducerId } from './producer-sequences.ts'

/** Bounds of one producer. */
export interface AccumulatorOptions {
  readonly batchBytesMax: number
  readonly bufferBytesMax: number
  readonly lingerMs: number
  /** Most bytes of a request, its first batch excepted. */
  readonly frameBytesMax: number
  readonly framesInFlightMax: number
  /** Batches are numbered, so that brokers recognise retries; nothing is sent before `setProducerId`. */
  readonly isIdempotent: boolean
}

/** Runs of several partitions, for one request to their leader. */
export interface Frame<T> {
  readonly brokerId: NodeId
  readonly runs: readonly Run<T>[]
  readonly bytes: number
}

/** A batch that was given up. */
export interface RemovedBatch<T> {
  readonly queue: PartitionQueue<T>
  readonly batch: PendingBatch<T>
}

interface BrokerLane<T> {
  readonly waiting: Set<PartitionQueue<T>>
  frameCount: number
}

/** When a transaction has this share of a request for one partition, its records without a key go to the next partition. */
const stickyShare = 1 / 8
/**
 * A request that is so full takes no more: to look for a batch that still fits would be to look at every partition. A busy producer
 * gives one partition this much of its records without a key, so that requests are full however many brokers there are.
 */
const fullShare = 7 / 8
/** A producer begins this many transactions in a row in the same partition. */
const stayCount = 16
/** A producer is busy while so much of its memory is in use. */
const busyShare = 1 / 8
/** Partitions looked at to find the one with the least waiting, for records without a key. */
const stickyLookCount = 8

/** The partitions of one topic. */
export class TopicQueues<T> {
  readonly name: string
  /** Queues by partition. A topic that was deleted and made again may have fewer partitions than it has queues. */
  readonly queues: PartitionQueue<T>[] = []
  #partitionCount = 0
  #sticky: PartitionQueue<T> | undefined
  #stickyBatch: PendingBatch<T> | undefined
  /** `#sticky` has filled a batch before it was sent: the next partition is likely to get a long run, too. */
  #isRunLong = false
  #next = 0
  /** Bytes that the transaction may still write to `#sticky`; undefined outside of transactions. */
  #stayBytes: number | undefined
  /** Bytes that the last transaction wrote to a partition in a row: the next is likely to write as many. */
  #stayedBytes = 0
  readonly #runBytesMax: number
  readonly #fullBytes: number
  readonly #isBusy: () => boolean

  constructor(
    name: string,
    how: { readonly frameBytesMax: number; readonly isBusy: () => boolean },
  ) {
    this.name = name
    this.#runBytesMax = how.frameBytesMax * stickyShare
    this.#fullBytes = how.frameBytesMax * fullShare
    this.#isBusy = how.isBusy
  }

  /** How many partitions the topic has now. */
  get partitionCount(): number {
    return this.#partitionCount
  }

  set partitionCount(count: number) {
    this.#partitionCount = count
    if (this.#sticky !== undefined && this.#sticky.partition >= count) this.#sticky = undefined
  }

  /**
   * From now on records belong to another transaction. Those without a key begin in the partition that its id
   * and epoch give, so producers that begin together spread. Some transactions in a row begin in the same one:
   * where the last was, the next begins sooner.
   */
  beginTransaction({ producerId, producerEpoch }: ProducerIdentity): void {
    this.#next = producerId + Math.floor(producerEpoch / stayCount)
    if (this.#sticky !== undefined) this.#stayedBytes = this.#runBytesMax - (this.#stayBytes ?? 0)
    this.#stayBytes = 0
  }

  /**
   * Picks the partition of a record without a key: the one that the last such record went to, or one with
   * little waiting.
   */
  choose(bytesMax: number): PartitionQueue<T> {
    if (this.#stayBytes !== undefined) return this.#stay(this.#stayBytes - bytesMax, bytesMax)
    const sticky = this.#sticky
    const open = sticky?.open
    const isWaiting = open !== undefined && open === this.#stickyBatch // else what it had was sent
    if (isWaiting && sticky !== undefined) {
      const { writer } = open
      if (writer.fits(bytesMax)) return sticky
      const runBytes = sticky.sealedBytes + writer.length + bytesMax
      this.#isRunLong = true
      if (runBytes <= this.#fullBytes && this.#isBusy()) return sticky
    }
    const chosen = this.#leastWaiting()
    if (this.#isRunLong && this.#isBusy()) chosen.expect(this.#fullBytes)
    this.#isRunLong = false
    this.#sticky = chosen
    return chosen
  }

  /** Notes into which batch the record without a key went. */
  remember(queue: PartitionQueue<T>): void {
    this.#stickyBatch = queue.open
  }

  /** A transaction costs a marker in each partition that it writes to, so it fills a run before it moves on. */
  #stay(bytesLeft: number, bytesMax: number): PartitionQueue<T> {
    const stays = bytesLeft >= 0 && this.#sticky?.leader !== undefined
    this.#stayBytes = stays ? bytesLeft : Math.max(0, this.#runBytesMax - bytesMax)
    if (stays && this.#sticky !== undefined) return this.#sticky
    this.#sticky = this.#leastWaiting()
    this.#sticky.expect(this.#stayedBytes)
    return this.#sticky
  }

  #leastWaiting(): PartitionQueue<T> {
    const count = this.partitionCount
    let best: PartitionQueue<T> | undefined
    for (let look = 0; look < Math.min(count, stickyLookCount); look++) {
      const queue = present(this.queues[(this.#next + look) % count], 'a partition of the topic')
      if (best === undefined || waitsLess(queue, best)) best = queue
    }
    this.#next = (this.#next + 1) % count
    return present(best, 'a topic with partitions')
  }
}

function waitsLess<T>(left: PartitionQueue<T>, right: PartitionQueue<T>): boolean {
  const leftHasLeader = left.leader !== undefined
  if (leftHasLeader !== (right.leader !== undefined)) return leftHasLeader
  return left.sealedBytes < right.sealedBytes
}

/** The records of one producer. */
export class Accumulator<T> {
  readonly #options: AccumulatorOptions
  readonly #pool: ChunkPool
  readonly #topics = new Map<string, TopicQueues<T>>()
  readonly #lanes = new Map<NodeId, BrokerLane<T>>()
  /** Queues with something to send whose partition has no known leader. */
  readonly #leaderless = new Set<PartitionQueue<T>>()
  /** How many batches are not settled, by the time at which they were opened. */
  readonly #unsettled = new Map<number, number>()
  readonly #producer: SharedProducerId = { producerId: undefined }
  #transaction: ProducerIdentity | undefined
  #lost: RemovedBatch<T>[] = []
  #unsettledCount = 0
  #wakeAtMs = Infinity
  /**
   * No request was in flight when `beginLook` was last called. One value for all brokers: were each lane idle
   * by itself, records that come in a row would go to one idle broker after the other, in requests of a few
   * each.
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

  /** Records that are appended and not settled. */
  get unsettledCount(): number {
    return this.#unsettledCount
  }

  /** Whether a record that was appended at or before `atMs` is not settled yet. */
  hasUnsettledUntil(atMs: number): boolean {
    for (const createdAtMs of this.#unsettled.keys()) if (createdAtMs <= atMs) return true
    return false
  }

  /** When `drain` may send what it held back; Infinity when nothing is held back. */
  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  /** Whether nothing can be sent until there is a producer id. */
  get wantsProducerId(): boolean {
    return this.#options.isIdempotent && this.#producer.producerId === undefined
  }

  /** The id that partitions take from now on; those that have one keep it. */
  setProducerId(producerId: number): void {
    this.#producer.producerId = producerId
  }

  /** Everything is written in one transaction, under this id and epoch alone. The last one is settled. */
  beginTransaction(transaction: ProducerIdentity): void {
    assert(this.#unsettledCount === 0, 'a transaction began before the last one was settled')
    this.#transaction = transaction
    this.#producer.producerId = transaction.producerId
    this.#producer.producerEpoch = transaction.producerEpoch
    this.#producer.isTransactional = true
    for (const topic of this.#topics.values()) topic.beginTransaction(transaction)
  }

  /** Brokers that lead partitions with something to send. */
  brokers(): readonly NodeId[] {
    const ids: NodeId[] = []
    for (const [id, lane] of this.#lanes) if (lane.waiting.size > 0) ids.push(id)
    return ids
  }

  /** Topics with records that wait for a leader to be known. */
  leaderlessTopics(): ReadonlySet<string> {
    return new Set(Array.from(this.#leaderless, (queue) => queue.topic))
  }

  /** The topic's queues, or undefined before `setTopic`. */
  topic(name: string): TopicQueues<T> | undefined {
    return this.#topics.get(name)
  }

  /** Takes over the leaders of a topic, by partition. */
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
      const place = { topic: name, partition: partitionIndex(topic.queues.length) }
      topic.queues.push(new PartitionQueue(place, this.#pool, this.#queueOptions()))
    }
    topic.partitionCount = leaders.length
    for (const queue of topic.queues) this.#setLeader(queue, leaders[queue.partition])
    return topic
  }

  /**
   * Appends a record to a partition, or without one to a partition of its choice. `opened`: a batch
   * was begun, so a lane may have something to send; `full`: there is no memory, nothing happened.
   * The clock is asked only when a batch is begun.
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
    if (isAppended) this.#unsettledCount += 1
    if (isAppended && open === openBefore) return 'joined'
    if (queue.canSend) this.#await(queue)
    if (!isAppended) return 'full'
    if (open !== undefined) this.#count(open, 1)
    if (isSticky) to.topic.remember(queue)
    return 'opened'
  }

  /**
   * The next request for a broker, or undefined when it should wait (`wakeAtMs` says until when).
   * `isPressed`: somebody waits for memory or for everything to be sent, so nothing is held back.
   */
  drain(brokerId: NodeId, nowMs: number, isPressed: boolean): Frame<T> | undefined {
    const lane = this.#lanes.get(brokerId)
    if (lane === undefined || lane.frameCount >= this.#options.framesInFlightMax) return undefined
    if (this.wantsProducerId) return undefined
    const sendsAll = isPressed || (this.#isIdle && lane.frameCount === 0)
    const sendsSealed = sendsAll || this.#hasGoodFrame(lane)
    const runs: Run<T>[] = []
    let bytes = 0
    for (const queue of lane.waiting) {
      if (bytes >= this.#options.frameBytesMax * fullShare) break
      if (queue.retryAtMs > nowMs) {
        this.#wakeBy(queue.retryAtMs)
        continue
      }
      const lingersUntilMs = (queue.oldestAtMs ?? nowMs) + this.#options.lingerMs
      // The last batch of a long run goes along: left behind, it would need a request of its own.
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
    lane.frameCount += 1
    for (const { queue } of runs) {
      lane.waiting.delete(queue) // to the end of the line, if it has more
      if (queue.canSend) lane.waiting.add(queue)
    }
    return { brokerId, runs, bytes }
  }

  /** A new look at everything begins: `wakeAtMs` is found again by the drains that follow. */
  beginLook(): void {
    this.#wakeAtMs = Infinity
    this.#isIdle = [...this.#lanes.values()].every(({ frameCount }) => frameCount === 0)
  }

  /** The frame's request is over; its runs are settled or restored one by one. */
  finishFrame(frame: Frame<T>): void {
    const lane = present(this.#lanes.get(frame.brokerId), 'the lane of a frame in flight')
    lane.frameCount -= 1
    assert(lane.frameCount >= 0, 'a frame finished twice')
  }

  /** Ends a run that was answered or given up. The caller tells those who wait for its records. */
  settle(run: Run<T>, how: 'taken' | 'given-up'): void {
    for (const batch of run.batches) this.#forget(batch)
    run.queue.failureCount = 0
    if (how === 'taken') run.queue.acknowledged()
    run.queue.settle(run)
    this.#cameHome(run.queue)
  }

  /** Puts a run back, to be sent again, not before `retry.atMs`. */
  restore(run: Run<T>, retry: { readonly atMs: number; readonly mayHaveHappened: boolean }): void {
    if (retry.mayHaveHappened) {
      for (const batch of run.batches) batch.mayHaveHappened = true
    }
    if (run.queue.isNext(run)) run.queue.failureCount += 1
    run.queue.retryAtMs = Math.max(run.queue.retryAtMs, retry.atMs)
    run.queue.restore(run)
    this.#cameHome(run.queue)
  }

  /**
   * The broker says that the run does not follow the batches that it has. If an earlier run is still open,
   * that one is sent first. If the run may have been written before, a new leader may have its first batches
   * only, so they are sent one by one. Otherwise earlier batches are lost, and numbers start anew with this
   * run.
   */
  outOfOrder(run: Run<T>, retryAtMs: number): void {
    const { queue, batches } = run
    const isNext = queue.isNext(run)
    if (isNext && batches.length > 1 && batches.some((batch) => batch.mayHaveHappened)) {
      queue.retryAtMs = Math.max(queue.retryAtMs, retryAtMs)
      queue.split(run)
      this.#cameHome(queue)
      return
    }
    if (isNext) queue.endEpoch()
    this.restore(run, { atMs: retryAtMs, mayHaveHappened: false })
  }

  /** Batches that were given up since the last call, because their numbers were lost and they may have happened. */
  takeLost(): readonly RemovedBatch<T>[] {
    const lost = this.#lost
    this.#lost = []
    return lost
  }

  /**
   * The broker refused the run, perhaps because of one record in it: sends it again in smaller pieces. False
   * when it is one record.
   */
  cut(run: Run<T>, why: Parameters<PartitionQueue<T>['cut']>[1]): boolean {
    const halves = run.queue.cut(run, why)
    if (halves === undefined) return false
    const [first] = run.batches
    if (first !== undefined && halves.length > 0) this.#count(first, -1)
    for (const half of halves) this.#count(half, 1)
    this.#cameHome(run.queue)
    return true
  }

  /** To be called when a request may still read the run's bytes after the run is settled: its chunks are not used again. */
  taint(run: Run<T>): void {
    for (const batch of run.batches) batch.chunk.isTainted = true
  }

  /** Takes out, of all partitions or one topic's, the waiting batches opened at or before the instant. */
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

  /** Queues the run's partition again once a run has come back from its request. */
  #cameHome(queue: PartitionQueue<T>): void {
    if (queue.isStartDue) {
      for (const batch of queue.startAnew()) {
        this.#forget(batch)
        this.#lost.push({ queue, batch })
      }
    }
    if (queue.canSend) this.#await(queue)
    else this.#waitingOf(queue).delete(queue)
  }

  #count({ createdAtMs }: PendingBatch<T>, change: 1 | -1): void {
    const count = (this.#unsettled.get(createdAtMs) ?? 0) + change
    if (count === 0) this.#unsettled.delete(createdAtMs)
    else this.#unsettled.set(createdAtMs, count)
  }

  #forget(batch: PendingBatch<T>): void {
    this.#count(batch, -1)
    this.#unsettledCount -= batch.writer.recordCount
  }

  /** Whether half a frame is sealed. It is called for each batch, so it must not look at thousands of partitions. */
  #hasGoodFrame(lane: BrokerLane<T>): boolean {
    let bytes = 0
    for (const queue of lane.waiting) {
      bytes += queue.sealedBytes
      if (bytes >= this.#options.frameBytesMax / 2) return true
    }
    return false
  }

  #setLeader(queue: PartitionQueue<T>, leader: NodeId | undefined): void {
    if (queue.leader === leader) return
    this.#waitingOf(queue).delete(queue)
    queue.leader = leader
    queue.retryAtMs = 0 // the new leader has not refused anything yet
    if (queue.canSend) this.#await(queue)
  }

  #await(queue: PartitionQueue<T>): void {
    this.#waitingOf(queue).add(queue)
  }

  #waitingOf(queue: PartitionQueue<T>): Set<PartitionQueue<T>> {
    if (queue.leader === undefined) return this.#leaderless
    let lane = this.#lanes.get(queue.leader)
    if (lane === undefined) {
      lane = { waiting: new Set(), frameCount: 0 }
      this.#lanes.set(queue.leader, lane)
    }
    return lane.waiting
  }

  #wakeBy(atMs: number): void {
    if (atMs < this.#wakeAtMs) this.#wakeAtMs = atMs
  }
}
