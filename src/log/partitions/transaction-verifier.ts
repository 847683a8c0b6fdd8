/**
 * Holds a transaction's first write to a partition until the coordinator has added the partition to the transaction
 * (KIP-890). Otherwise no marker would ever end the transaction in that partition. Later writes of the same producer
 * queue behind it, and other producers are unaffected.
 *
 * A pipelined marker grants that permission in advance, until it is committed (`PipelineGrants`).
 *
 * ACLs authorize a transactional ID, but a client can put any producer ID in its batches. With authorization enabled,
 * records therefore join an open transaction only after the coordinator has confirmed that their producer ID belongs to
 * that transactional ID.
 *
 * Invariants: a producer's records are appended in call order, and never after the marker of their transaction.
 */
import { partitionIndex, type Epoch } from '../../base/id.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { reject, type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import {
  transactionalProducerIdMin,
  type ProducerIdentity,
} from '../../protocol/core/api/producer-ids.ts'
import {
  type TopicWithPartitions,
  type TransactionIdentity,
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
} from '../../protocol/core/api/transactions.ts'
import {
  isTransactional,
  producerEpoch,
  producerId,
  completeBatchBytes,
} from '../../protocol/core/record/batch-header.ts'
import { type Clock } from '../../ports/clock.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { Notifier } from '../../runtime/notifier.ts'

/** The transaction that a produce request belongs to. */
export interface TransactionalWrite {
  readonly transactionalId: string
  /** True if the producer adds partitions itself, so the coordinator only has to verify. */
  readonly addsPartitions: boolean
  readonly deadlineAtMs: number
}

interface WriteInFlight {
  readonly key: string
  readonly epoch: number
  readonly transactionalId: string
}

interface PendingAdd {
  readonly topics: TopicWithPartitions[]
  readonly outcome: Promise<Outcome<unknown>>
}

/** Evicting a producer only costs one more request to its coordinator. */
const ownerCountMax = 100_000

/** A marker matters only while a write that preceded it is waiting. */
const recentMarkerCountMax = 10_000

const transactionEnded = reject(
  'INVALID_TXN_STATE',
  'the transaction ended before these records could be appended',
)

const leaderChanged = reject(
  'NOT_LEADER_OR_FOLLOWER',
  'the leader epoch changed while these records were waiting',
)

/** Evicting a grant only costs one request to the coordinator. */
const grantCountMax = 10_000
/** How long records wait for a marker that they have overtaken. The coordinator then verifies them. */
const markerWaitMs = 50

export class TransactionVerifier {
  readonly grants: PipelineGrants
  readonly #addPartitions: AddPartitionsToTransaction
  readonly #queues = new Map<string, Promise<unknown>>()
  /** One entry for each write in progress. */
  readonly #inFlight = new Set<WriteInFlight>()

  /** Coordinator requests that collect more partitions until the end of this turn. */
  readonly #pendingAdds = new Map<string, PendingAdd>()

  /** Counts the markers that kept their producer's epoch, and holds the number of each producer's latest one. */
  #markerCount = 0
  readonly #recentMarkers = new RecentMap<string, number>(recentMarkerCountMax)

  /** The confirmed transactional ID of each producer ID. Undefined if authorization is disabled. */
  readonly #owners: RecentMap<number, string> | undefined

  constructor(
    addPartitions: AddPartitionsToTransaction,
    {
      clock,
      isAuthorizationEnabled,
    }: { readonly clock: Clock; readonly isAuthorizationEnabled: boolean },
  ) {
    this.grants = new PipelineGrants(clock)
    this.#addPartitions = addPartitions
    this.#owners = isAuthorizationEnabled ? new RecentMap(ownerCountMax) : undefined
  }

  /**
   * Whether these records must go through `run`. Transactional records without a transactional ID always must, because
   * authorization depends on that ID.
   */
  mustWait(
    hosted: HostedPartition,
    records: Uint8Array,
    transactionalId: string | undefined,
  ): boolean {
    if (!startsTransactional(records)) return false
    if (transactionalId === undefined) return true
    const [id, epoch] = [producerId(records, 0), producerEpoch(records, 0)]
    if (!hosted.producers.hasTransaction(id, epoch) || !this.#isOwner(transactionalId, id))
      return true
    return this.#queues.has(queueKey(hosted, id))
  }

  /**
   * Whether a producer ID belongs to a transactional ID. Older coordinators allocated IDs outside the transactional
   * range. Those are recognized only by an open transaction, or after the coordinator has confirmed them to this
   * broker.
   */
  isTransactionalProducer(hosted: HostedPartition, id: number): boolean {
    if (id >= transactionalProducerIdMin) return true
    return hosted.producers.hasTransaction(id) || this.#owners?.get(id) !== undefined
  }

  /**
   * Whether a write of this producer epoch is in progress here, so that its transaction is about to begin. With an
   * `owner`, only writes under that transactional ID count.
   */
  hasPendingWrite(hosted: HostedPartition, producer: ProducerIdentity, owner?: string): boolean {
    const key = queueKey(hosted, producer.producerId)
    return [...this.#inFlight].some(
      (write) =>
        write.key === key &&
        write.epoch === producer.producerEpoch &&
        (owner === undefined || write.transactionalId === owner),
    )
  }

  /** Records a marker that keeps the producer's epoch. Any other marker fences the late writes of its transaction. */
  markerAppended(hosted: HostedPartition, id: number): void {
    this.#markerCount += 1
    this.#recentMarkers.set(queueKey(hosted, id), this.#markerCount)
  }

  /** For `guard`, if the records first wait for this broker to lead their partition. */
  get markerCount(): number {
    return this.#markerCount
  }

  /**
   * For records that are about to wait, like Kafka's VerificationGuard. The result rejects them if their transaction has
   * ended since this call, or may have ended under another leader. They would otherwise begin a transaction that its
   * coordinator does not know.
   */
  guard(
    hosted: HostedPartition,
    records: Uint8Array,
    seenCount = this.#markerCount,
  ): () => Rejection | undefined {
    const seenEpoch = leaderEpochOf(hosted)
    return () => {
      if (!startsTransactional(records)) return undefined
      if (leaderEpochOf(hosted) !== seenEpoch) return leaderChanged
      const latest = this.#recentMarkers.get(queueKey(hosted, producerId(records, 0))) ?? 0
      return latest > seenCount ? transactionEnded : undefined
    }
  }

  /**
   * Calls `append` once, in order, after the coordinator has added the partition or rejected it. Returns the result of
   * `append`, but later writes do not wait for that result.
   */
  async run<T>(
    hosted: HostedPartition,
    write: TransactionalWrite & { readonly records: Uint8Array },
    append: (rejected: Rejection | undefined) => Promise<T>,
  ): Promise<T> {
    const key = queueKey(hosted, producerId(write.records, 0))
    const previous = this.#queues.get(key)
    const turn = (async (): Promise<{ readonly appended: Promise<T> }> => {
      await previous?.catch(() => undefined) // Its own caller handles that failure.
      return { appended: append(await this.#verify(hosted, write)) }
    })()
    this.#queues.set(key, turn)
    const { records, transactionalId } = write
    const token = { key, epoch: producerEpoch(records, 0), transactionalId }
    this.#inFlight.add(token)
    try {
      const { appended } = await turn
      this.#dequeue(key, turn)
      return await appended
    } finally {
      this.#dequeue(key, turn)
      this.#inFlight.delete(token)
    }
  }

  #dequeue(key: string, turn: Promise<unknown>): void {
    if (this.#queues.get(key) === turn) this.#queues.delete(key)
  }

  async #verify(
    hosted: HostedPartition,
    {
      records,
      transactionalId,
      addsPartitions,
      deadlineAtMs,
    }: TransactionalWrite & { readonly records: Uint8Array },
  ): Promise<Rejection | undefined> {
    const identity = {
      producerId: producerId(records, 0),
      producerEpoch: producerEpoch(records, 0),
    }
    const isOpen = hosted.producers.hasTransaction(identity.producerId, identity.producerEpoch)
    if (isOpen && this.#isOwner(transactionalId, identity.producerId)) return undefined
    const added = { topic: hosted.topicName, partitions: [partitionIndex(hosted.partition)] }
    const producer = { transactionalId, ...identity }
    const outcome =
      addsPartitions || isOpen
        ? await this.#addPartitions(
            { ...producer, topics: [added], verifyOnly: true },
            deadlineAtMs,
          )
        : await this.#add(hosted, producer, added, deadlineAtMs)
    if (outcome.ok) this.#owners?.set(identity.producerId, transactionalId)
    return outcome.ok ? undefined : outcome
  }

  #isOwner(transactionalId: string, id: number): boolean {
    return this.#owners === undefined || this.#owners.get(id) === transactionalId
  }

  /** Without a grant, the partitions of one produce request share one coordinator request. They arrive in the same turn. */
  async #add(
    hosted: HostedPartition,
    producer: TransactionIdentity,
    added: TopicWithPartitions,
    deadlineAtMs: number,
  ): Promise<Outcome<unknown>> {
    const marker = this.grants.waitForMarker(hosted, producer)
    if (marker !== undefined) await marker
    if (this.grants.use(hosted, producer)) return { ok: true, value: {} }
    const key = `${producer.producerId}/${producer.producerEpoch}/${deadlineAtMs}/${producer.transactionalId}`
    const pending = this.#pendingAdds.get(key)
    if (pending !== undefined) {
      pending.topics.push(added)
      return await pending.outcome
    }
    const topics = [added]
    const outcome = this.#addSoon(key, { ...producer, topics }, deadlineAtMs)
    this.#pendingAdds.set(key, { topics, outcome })
    return await outcome
  }

  async #addSoon(
    key: string,
    request: AddPartitionsToTransactionRequest,
    deadlineAtMs: number,
  ): Promise<Outcome<unknown>> {
    await Promise.resolve()
    this.#pendingAdds.delete(key)
    return await this.#addPartitions(request, deadlineAtMs)
  }
}

function startsTransactional(records: Uint8Array): boolean {
  return completeBatchBytes(records, 0) !== undefined && isTransactional(records, 0)
}

function leaderEpochOf(hosted: HostedPartition): Epoch | undefined {
  return hosted.state.registration()?.leaderEpoch
}

function queueKey(hosted: HostedPartition, id: number): string {
  return `${hosted.key}/${id}`
}

/** A coordinator's permission for a producer's next transaction to begin in one partition. */
export interface PipelineGrant extends TransactionIdentity {
  /** A later leader may report that no transaction has begun, so the grant ends with this epoch. */
  readonly leaderEpoch: Epoch
  isUsed: boolean
}

interface LastGrant {
  readonly grant: PipelineGrant
  isRevoked: boolean
  /** Notified by the producer's next marker. */
  nextMarker: Notifier | undefined
}

/**
 * Holds the grants of pipelined markers on a partition leader. With a grant, a producer's next transaction begins
 * without a request to its coordinator. `log/coordinators/core/README.md` has the protocol.
 */
class PipelineGrants {
  readonly #clock: Clock
  /** By partition and producer ID. */
  readonly #last = new RecentMap<string, LastGrant>(grantCountMax)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Replaces the producer's earlier grant, because a marker was appended. */
  replace(hosted: HostedPartition, producerId: number, grant: PipelineGrant | undefined): void {
    const key = keyOf(hosted, producerId)
    this.#last.get(key)?.nextMarker?.notify()
    if (grant === undefined) this.#last.delete(key)
    else this.#last.set(key, { grant, isRevoked: false, nextMarker: undefined })
  }

  revoke(hosted: HostedPartition, producerId: number): void {
    const last = this.#last.get(keyOf(hosted, producerId))
    if (last !== undefined) last.isRevoked = true
  }

  /**
   * Waits for the marker of the producer's open transaction, if the producer's last marker had a grant. The coordinator
   * responds to the producer and sends the marker at the same time, so the next records often arrive first.
   */
  waitForMarker(hosted: HostedPartition, writer: TransactionIdentity): Promise<void> | undefined {
    const last = this.#last.get(keyOf(hosted, writer.producerId))
    if (last?.grant.producerEpoch !== writer.producerEpoch - 1) return undefined
    if (!hosted.producers.hasTransaction(writer.producerId, last.grant.producerEpoch))
      return undefined
    last.nextMarker ??= new Notifier()
    return last.nextMarker.wait({ timeout: { clock: this.#clock, ms: markerWaitMs } })
  }

  /** Returns true if a grant admits the writer's transaction. The marker's response then reports that. */
  use(hosted: HostedPartition, writer: TransactionIdentity): boolean {
    const last = this.#last.get(keyOf(hosted, writer.producerId))
    const grant = last?.isRevoked === false ? last.grant : undefined
    if (grant?.transactionalId !== writer.transactionalId) return false
    if (grant.producerEpoch !== writer.producerEpoch) return false
    if (grant.leaderEpoch !== hosted.state.registration()?.leaderEpoch) return false
    // If the log rejected the marker, the records would join the previous transaction.
    if (!hosted.producers.hasEnded(writer.producerId, writer.producerEpoch)) return false
    grant.isUsed = true
    return true
  }
}

function keyOf(hosted: HostedPartition, producerId: number): string {
  return `${hosted.key}/${producerId}`
}

/** Sends AddPartitionsToTransaction to the coordinator of the transactional ID. */
export type AddPartitionsToTransaction = (
  request: AddPartitionsToTransactionRequest,
  deadlineAtMs: number,
) => Promise<Outcome<AddPartitionsToTransactionResponse>>
