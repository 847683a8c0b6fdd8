/**
 * Writes the markers of a prepared transaction to all its partitions through their leaders, like Kafka's
 * `TransactionMarkerChannelManager`. A marker that fails is resent to the partition's current leader. Partitions of
 * deleted topics need no marker. A partition that the image lacks may also be new, so the broker first catches up.
 */
import { type NodeId, type PartitionIndex } from '../../base/id.ts'
import { type Writable } from '../../base/writable.ts'
import { type ItemError, type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type WriteTransactionMarkersRequest,
  type WriteTransactionMarkersResponse,
} from '../../protocol/core/api/transactions.ts'
import { type EndingTransaction } from './core/transaction/transaction-state-machine.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../cluster/metadata/core/image/image.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { type LeaderCalls, type LeaderLookup } from '../state-machine/leader-calls.ts'

const timeoutMs = 10_000

export interface MarkerWriterDeps {
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly image: () => MetadataImage
  /** Waits until the image has every change that was committed before the call. Returns an error if it does not. */
  readonly catchUp: (signal: AbortSignal) => Promise<ItemError | undefined>
  readonly leaderCalls: LeaderCalls
}

type MarkerToWrite = WriteTransactionMarkersRequest['markers'][number]

/** A request that collects further markers until it is sent in the next microtask. */
interface PendingRequest {
  readonly markers: MarkerToWrite[]
  readonly outcome: Promise<Outcome<WriteTransactionMarkersResponse> | undefined>
}

interface MarkerSender {
  readonly coordinatorEpoch: number
  readonly signal: AbortSignal
  /** Lets the next transaction begin behind the marker. The result is `followed` if it did. */
  readonly isPipelined?: boolean
  /** Gives the result `failed` instead of resending a marker. */
  readonly isSingleAttempt?: boolean
}

interface MarkedPartition {
  readonly topic: string
  readonly partition: PartitionIndex
  readonly error?: ItemError
}

interface RetriedWrite {
  readonly isCommit: boolean
  readonly partitions: readonly MarkedPartition[]
}

/**
 * The result of writing markers. `followed` means that all markers are written, and that the producer's next
 * transaction has begun or is about to begin in one of the partitions.
 */
export type MarkerWriteResult = 'written' | 'followed' | 'failed' | 'stopped'

export class MarkerWriter {
  readonly #deps: MarkerWriterDeps
  readonly #pending = new Map<string, PendingRequest>()
  /** The partitions that still lack a marker, for each write in progress. */
  readonly #remaining = new Map<string, RetriedWrite>()
  readonly #rejections: RejectionMonitor

  constructor(deps: MarkerWriterDeps) {
    this.#deps = deps
    this.#rejections = new RejectionMonitor(deps, 'write-transaction-markers')
  }

  /** Resolves once every partition has its marker, or with `stopped` if `signal` aborts first. */
  async write(ending: EndingTransaction, coordinator: MarkerSender): Promise<MarkerWriteResult> {
    try {
      return await this.#write(ending, coordinator)
    } finally {
      if (this.#remaining.size > 0)
        this.#remaining.delete(keyOf(ending, coordinator.coordinatorEpoch))
    }
  }

  /** The partitions in which a write has failed so far. Undefined unless it is being retried. */
  remaining(
    ending: EndingTransaction,
    coordinatorEpoch: number,
  ): readonly MarkedPartition[] | undefined {
    return this.#remaining.get(keyOf(ending, coordinatorEpoch))?.partitions
  }

  /** The partitions whose commit markers are being retried. */
  blockingCommits(): readonly MarkedPartition[] {
    return [...this.#remaining.values()].flatMap((write) =>
      write.isCommit ? write.partitions : [],
    )
  }

  async #write(ending: EndingTransaction, coordinator: MarkerSender): Promise<MarkerWriteResult> {
    let result: MarkerWriteResult = 'written'
    let remaining: MarkedPartition[] = []
    for (const { topic, partitions } of ending.topics)
      for (const partition of partitions) remaining.push({ topic, partition })
    const leaders = (): string => [...this.#byLeader(remaining).keys()].join()
    const retries = this.#deps.leaderCalls.retries(leaders, coordinator)
    while (!coordinator.signal.aborted) {
      const results: MarkedPartition[] = []
      const writes: Promise<void>[] = []
      for (const [leader, partitions] of this.#byLeader(remaining))
        writes.push(this.#writeAt(leader, partitions, { ending, coordinator }, results))
      await (writes.length === 1 ? writes[0] : Promise.all(writes))
      remaining = results.filter(({ error }) => error?.code !== 'CONCURRENT_TRANSACTIONS')
      if (remaining.length < results.length) result = 'followed'
      if (remaining.length === 0) {
        this.#rejections.recordSuccess(ending.producerId)
        return result
      }
      if (coordinator.isSingleAttempt === true) return 'failed'
      this.#remaining.set(keyOf(ending, coordinator.coordinatorEpoch), {
        isCommit: ending.isCommit,
        partitions: remaining,
      })
      const error = remaining.find((marked) => marked.error !== undefined)?.error
      if (error !== undefined) this.#rejections.recordRejection(error, ending.producerId)
      const existing = await this.#withoutDeleted(remaining, coordinator.signal)
      if (existing !== undefined) remaining = existing
      else if (!(await retries.backOff())) break
    }
    return 'stopped'
  }

  /** Undefined if the image already has all partitions, or if the broker could not catch up. */
  async #withoutDeleted(
    partitions: readonly MarkedPartition[],
    signal: AbortSignal,
  ): Promise<MarkedPartition[] | undefined> {
    const isKnown = (marked: MarkedPartition): boolean => this.#registrationOf(marked) !== undefined
    if (partitions.every(isKnown) || (await this.#deps.catchUp(signal)) !== undefined)
      return undefined
    return partitions.filter(isKnown)
  }

  /** Adds to `results` the partitions that still need a marker, and those where the next transaction has begun. */
  async #writeAt(
    leader: NodeId | undefined,
    partitions: readonly MarkedPartition[],
    context: {
      readonly ending: EndingTransaction
      readonly coordinator: MarkerSender
    },
    results: MarkedPartition[],
  ): Promise<void> {
    const { producerId, producerEpoch, isCommit, hasNewEpoch } = context.ending
    const topics = partitions.map(({ topic, partition }) => ({ topic, partitions: [partition] }))
    const { coordinatorEpoch, isPipelined = false } = context.coordinator
    const marker: Writable<MarkerToWrite> = {
      producerId,
      producerEpoch,
      isCommit,
      coordinatorEpoch,
      topics,
    }
    if (hasNewEpoch) marker.hasNewEpoch = true
    if (isPipelined) marker.pipelinedTransactionalId = context.ending.transactionalId
    const outcome =
      leader === undefined
        ? undefined
        : await this.#enqueue(leader, marker, context.coordinator).outcome
    if (outcome?.ok === false) this.#rejections.recordRejection(outcome, producerId)
    const failed =
      outcome?.ok === true
        ? outcome.value.failed.filter((each) => each.producerId === producerId)
        : partitions
    for (const each of failed) results.push(each)
  }

  /** Markers with the same `requestKeyOf` that are submitted before the next microtask share one request. */
  #enqueue(to: NodeId, marker: MarkerToWrite, sender: MarkerSender): PendingRequest {
    const key = requestKeyOf(to, marker, sender)
    let pending = this.#pending.get(key)
    if (pending === undefined) {
      const markers: MarkerToWrite[] = []
      pending = { markers, outcome: this.#sendSoon(key, to, markers) }
      this.#pending.set(key, pending)
    }
    pending.markers.push(marker)
    return pending
  }

  async #sendSoon(
    key: string,
    to: NodeId,
    markers: readonly MarkerToWrite[],
  ): PendingRequest['outcome'] {
    await Promise.resolve()
    this.#pending.delete(key)
    // A broker that still leads one of the partitions is alive, and reports the others in its response.
    const leader: LeaderLookup = () => (this.#leadsAny(to, markers) ? to : undefined)
    const call = { api: 'write-transaction-markers', request: { markers } } as const
    return await this.#deps.leaderCalls.attempt(leader, call, { timeoutMs })
  }

  #leadsAny(broker: NodeId, markers: readonly MarkerToWrite[]): boolean {
    return markers.some(({ topics }) =>
      topics.some(({ topic, partitions }) =>
        partitions.some(
          (partition) => this.#registrationOf({ topic, partition })?.leader === broker,
        ),
      ),
    )
  }

  #registrationOf({ topic, partition }: MarkedPartition): PartitionRegistration | undefined {
    const { topicIds, topics } = this.#deps.image()
    const topicId = topicIds.get(topic)
    return topicId === undefined ? undefined : topics.get(topicId)?.partitions[partition]
  }

  #byLeader(
    partitions: readonly MarkedPartition[],
  ): ReadonlyMap<NodeId | undefined, readonly MarkedPartition[]> {
    const byLeader = new Map<NodeId | undefined, MarkedPartition[]>()
    for (const marked of partitions) {
      const leader = this.#registrationOf(marked)?.leader
      byLeader.getOrInsert(leader, []).push(marked)
    }
    return byLeader
  }
}

/**
 * A response waits for all partitions of its request. The single attempt of a pipelined marker must not wait for another
 * partition, because the transaction behind it holds back the last stable offset until then.
 */
function requestKeyOf(to: NodeId, { topics }: MarkerToWrite, sender: MarkerSender): string {
  const only = sender.isSingleAttempt === true ? topics[0] : undefined
  return only === undefined ? String(to) : `${to}/${only.topic}/${only.partitions.join()}`
}

function keyOf({ producerId, producerEpoch }: EndingTransaction, coordinatorEpoch: number): string {
  return `${producerId}/${producerEpoch}/${coordinatorEpoch}`
}
