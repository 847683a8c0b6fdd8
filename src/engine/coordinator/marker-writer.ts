/**
 * Writes the markers of a prepared transaction to all its partitions through their leaders, like Kafka's
 * `TransactionMarkerChannelManager`. A marker that fails is resent to the partition's current leader. Partitions of
 * deleted topics need no marker.
 */
import { type NodeId, type PartitionIndex } from '../../base/id.ts'
import { type ItemError, type Outcome } from '../../core/api/error-code.ts'
import {
  type WriteTransactionMarkersRequest,
  type WriteTransactionMarkersResponse,
} from '../../core/api/transactions.ts'
import { type EndingTransaction } from '../../core/coordinator/transaction/transaction-state-machine.ts'
import { type MetadataImage } from '../../core/metadata/image/image.ts'
import { type Clock } from '../ports/clock.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { RejectionMonitor } from '../runtime/rejection-monitor.ts'
import { type LeaderCalls, type LeaderLookup } from '../state-machine/leader-calls.ts'

const timeoutMs = 10_000

export interface MarkerWriterDeps {
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly image: () => MetadataImage
  readonly leaderCalls: LeaderCalls
}

type MarkerToWrite = WriteTransactionMarkersRequest['markers'][number]

/** A request that collects further markers until it is sent in the next microtask. */
interface PendingRequest {
  readonly markers: MarkerToWrite[]
  readonly outcome: Promise<Outcome<WriteTransactionMarkersResponse> | undefined>
}

interface MarkedPartition {
  readonly topic: string
  readonly partition: PartitionIndex
  readonly error?: ItemError
}

/**
 * The result of writing markers. `followed` means that all markers are written, and that the producer's next
 * transaction has begun or is about to begin in one of the partitions.
 */
export type MarkerWriteResult = 'written' | 'followed' | 'stopped'

export class MarkerWriter {
  readonly #deps: MarkerWriterDeps
  readonly #pending = new Map<NodeId, PendingRequest>()
  /** The partitions that still lack a marker, for each write in progress. */
  readonly #remaining = new Map<string, readonly MarkedPartition[]>()
  readonly #rejections: RejectionMonitor

  constructor(deps: MarkerWriterDeps) {
    this.#deps = deps
    this.#rejections = new RejectionMonitor(deps, 'write-transaction-markers')
  }

  /** Resolves once every partition has its marker, or with `stopped` if `signal` aborts first. */
  async write(
    ending: EndingTransaction,
    coordinator: { readonly coordinatorEpoch: number; readonly signal: AbortSignal },
  ): Promise<MarkerWriteResult> {
    try {
      return await this.#write(ending, coordinator)
    } finally {
      this.#remaining.delete(keyOf(ending, coordinator.coordinatorEpoch))
    }
  }

  /** The partitions in which a write has failed so far. Undefined unless it is being retried. */
  remaining(
    ending: EndingTransaction,
    coordinatorEpoch: number,
  ): readonly MarkedPartition[] | undefined {
    return this.#remaining.get(keyOf(ending, coordinatorEpoch))
  }

  async #write(
    ending: EndingTransaction,
    coordinator: Parameters<MarkerWriter['write']>[1],
  ): Promise<MarkerWriteResult> {
    let result: MarkerWriteResult = 'written'
    let remaining: readonly MarkedPartition[] = ending.topics.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    )
    const leaders = (): string => [...this.#byLeader(remaining).keys()].join()
    const retries = this.#deps.leaderCalls.retries(leaders, coordinator)
    while (!coordinator.signal.aborted) {
      const byLeader = this.#byLeader(remaining)
      const failed = [...byLeader].map(async ([leader, partitions]) =>
        leader === undefined
          ? partitions
          : this.#writeAt(leader, partitions, { ending, ...coordinator }),
      )
      const results = (await Promise.all(failed)).flat()
      remaining = results.filter(({ error }) => error?.code !== 'CONCURRENT_TRANSACTIONS')
      if (remaining.length < results.length) result = 'followed'
      if (remaining.length === 0) {
        this.#rejections.recordSuccess(ending.producerId)
        return result
      }
      this.#remaining.set(keyOf(ending, coordinator.coordinatorEpoch), remaining)
      const error = remaining.find((marked) => marked.error !== undefined)?.error
      if (error !== undefined) this.#rejections.recordRejection(error, ending.producerId)
      if (!(await retries.backOff())) break
    }
    return 'stopped'
  }

  /** Returns the partitions that still need a marker, and those where the next transaction has begun. */
  async #writeAt(
    leader: NodeId,
    partitions: readonly MarkedPartition[],
    context: {
      readonly ending: EndingTransaction
      readonly coordinatorEpoch: number
    },
  ): Promise<readonly MarkedPartition[]> {
    const { producerId, producerEpoch, isCommit, hasNewEpoch } = context.ending
    const topics = partitions.map(({ topic, partition }) => ({ topic, partitions: [partition] }))
    const { coordinatorEpoch } = context
    const outcome = await this.#send(leader, {
      producerId,
      producerEpoch,
      isCommit,
      coordinatorEpoch,
      topics,
      ...(hasNewEpoch && { hasNewEpoch }),
    })
    if (outcome?.ok === false) this.#rejections.recordRejection(outcome, producerId)
    if (outcome?.ok !== true) return partitions
    return outcome.value.failed.filter((failed) => failed.producerId === producerId)
  }

  /** Markers for the same leader that are submitted in the same turn of the event loop share one request. */
  async #send(to: NodeId, marker: MarkerToWrite): Promise<Awaited<PendingRequest['outcome']>> {
    const pending = this.#pending.get(to)
    if (pending !== undefined) {
      pending.markers.push(marker)
      return pending.outcome
    }
    const markers = [marker]
    const outcome = Promise.resolve().then(async () => {
      this.#pending.delete(to)
      // A broker that still leads one of the partitions is alive, and reports the others in its response.
      const leader: LeaderLookup = () => (this.#leadsAny(to, markers) ? to : undefined)
      const call = { api: 'write-transaction-markers', request: { markers } } as const
      return this.#deps.leaderCalls.attempt(leader, call, { timeoutMs })
    })
    this.#pending.set(to, { markers, outcome })
    return outcome
  }

  #leadsAny(broker: NodeId, markers: readonly MarkerToWrite[]): boolean {
    return markers.some(({ topics }) =>
      topics.some(({ topic, partitions }) =>
        this.#byLeader(partitions.map((partition) => ({ topic, partition }))).has(broker),
      ),
    )
  }

  #byLeader(
    partitions: readonly MarkedPartition[],
  ): ReadonlyMap<NodeId | undefined, readonly MarkedPartition[]> {
    const { topicIds, topics } = this.#deps.image()
    const byLeader = new Map<NodeId | undefined, MarkedPartition[]>()
    for (const marked of partitions) {
      const topicId = topicIds.get(marked.topic)
      const partition =
        topicId === undefined ? undefined : topics.get(topicId)?.partitions[marked.partition]
      if (partition === undefined) continue // The topic was deleted.
      const known = byLeader.get(partition.leader)
      if (known === undefined) byLeader.set(partition.leader, [marked])
      else known.push(marked)
    }
    return byLeader
  }
}

function keyOf({ producerId, producerEpoch }: EndingTransaction, coordinatorEpoch: number): string {
  return `${producerId}/${producerEpoch}/${coordinatorEpoch}`
}
