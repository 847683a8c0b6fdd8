/**
 * Holds a transaction's first write to a partition until the coordinator has added the partition to the transaction
 * (KIP-890). Otherwise no marker would ever end the transaction in that partition. Later writes of the same producer
 * queue behind it, and other producers are unaffected.
 *
 * ACLs authorize a transactional ID, but a client can put any producer ID in its batches. With authorization enabled,
 * records therefore join an open transaction only after the coordinator has confirmed that their producer ID belongs to
 * that transactional ID.
 *
 * Invariant: a producer's records are appended in call order.
 */
import { partitionIndex } from '../../base/id.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type Outcome, type Rejection } from '../../core/api/error-code.ts'
import { transactionalProducerIdMin } from '../../core/api/producer-ids.ts'
import { type TopicWithPartitions, type TransactionOf } from '../../core/api/transactions.ts'
import {
  isTransactional,
  producerEpoch,
  producerId,
  wholeBatchBytes,
} from '../../core/record/batch-header.ts'
import { type AddPartitionsToTransaction } from '../term/enlist.ts'
import { type HostedPartition } from './hosted-partition.ts'

/** The transaction that a produce request belongs to. */
export interface WritingTransaction {
  readonly transactionalId: string
  /** True if the producer adds partitions itself, so the coordinator only has to verify. */
  readonly addsPartitions: boolean
  readonly deadlineAtMs: number
}

interface Gathered {
  readonly topics: TopicWithPartitions[]
  readonly outcome: Promise<Outcome<unknown>>
}

/** Evicting a producer only costs one more request to its coordinator. */
const ownerCountMax = 100_000

export class TransactionVerifier {
  readonly #enlist: AddPartitionsToTransaction
  readonly #turns = new Map<string, Promise<unknown>>()
  /** One entry for each write in progress. */
  readonly #entering = new Set<{ readonly key: string }>()

  /** Coordinator requests that collect more partitions until the end of this turn. */
  readonly #gathered = new Map<string, Gathered>()

  /** The confirmed transactional ID of each producer ID. Undefined if authorization is disabled. */
  readonly #owners: RecentMap<number, string> | undefined

  constructor(enlist: AddPartitionsToTransaction, { isGuarded }: { readonly isGuarded: boolean }) {
    this.#enlist = enlist
    this.#owners = isGuarded ? new RecentMap(ownerCountMax) : undefined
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
    if (wholeBatchBytes(records, 0) === undefined || !isTransactional(records, 0)) return false
    if (transactionalId === undefined) return true
    const [id, epoch] = [producerId(records, 0), producerEpoch(records, 0)]
    if (this.#turns.has(turnKey(hosted, id))) return true
    return !hosted.producers.hasTransaction(id, epoch) || !this.#isOwner(transactionalId, id)
  }

  /**
   * Whether a producer ID belongs to a transactional ID. Older coordinators allocated IDs outside the transactional
   * range. Those are recognized only by an open transaction, or after the coordinator has confirmed them to this
   * broker.
   */
  isOfTransactions(hosted: HostedPartition, id: number): boolean {
    if (id >= transactionalProducerIdMin) return true
    return hosted.producers.hasTransaction(id) || this.#owners?.get(id) !== undefined
  }

  /** Whether the producer has a write in progress here, so that its transaction is about to begin. */
  isEntering(hosted: HostedPartition, id: number): boolean {
    const key = turnKey(hosted, id)
    return [...this.#entering].some((entering) => entering.key === key)
  }

  /**
   * Calls `append` once, in order, after the coordinator has added the partition or rejected it. Returns the result of
   * `append`, but later writes do not wait for that result.
   */
  async run<T>(
    hosted: HostedPartition,
    writing: WritingTransaction & { readonly records: Uint8Array },
    append: (rejected: Rejection | undefined) => Promise<T>,
  ): Promise<T> {
    const key = turnKey(hosted, producerId(writing.records, 0))
    const before = this.#turns.get(key)
    const turn = (async (): Promise<{ readonly placed: Promise<T> }> => {
      await before?.catch(() => undefined) // Its own caller handles that failure.
      return { placed: append(await this.#admit(hosted, writing)) }
    })()
    this.#turns.set(key, turn)
    const entering = { key }
    this.#entering.add(entering)
    try {
      const { placed: appended } = await turn.finally(() => {
        if (this.#turns.get(key) === turn) this.#turns.delete(key)
      })
      return await appended
    } finally {
      this.#entering.delete(entering)
    }
  }

  async #admit(
    hosted: HostedPartition,
    {
      records,
      transactionalId,
      addsPartitions,
      deadlineAtMs,
    }: WritingTransaction & { readonly records: Uint8Array },
  ): Promise<Rejection | undefined> {
    const of = { producerId: producerId(records, 0), producerEpoch: producerEpoch(records, 0) }
    const isRunning = hosted.producers.hasTransaction(of.producerId, of.producerEpoch)
    if (isRunning && this.#isOwner(transactionalId, of.producerId)) return undefined
    const added = { topic: hosted.topicName, partitions: [partitionIndex(hosted.partition)] }
    const producer = { transactionalId, ...of }
    const outcome =
      addsPartitions || isRunning
        ? await this.#enlist({ ...producer, topics: [added], verifyOnly: true }, deadlineAtMs)
        : await this.#enlistTogether(producer, added, deadlineAtMs)
    if (outcome.ok) this.#owners?.set(of.producerId, transactionalId)
    return outcome.ok ? undefined : outcome
  }

  #isOwner(transactionalId: string, id: number): boolean {
    return this.#owners === undefined || this.#owners.get(id) === transactionalId
  }

  /** The partitions of one produce request arrive in the same turn, so they share one coordinator request. */
  async #enlistTogether(
    producer: TransactionOf,
    added: TopicWithPartitions,
    deadlineAtMs: number,
  ): Promise<Outcome<unknown>> {
    const key = `${producer.producerId}/${producer.producerEpoch}/${deadlineAtMs}/${producer.transactionalId}`
    const gathered = this.#gathered.get(key)
    if (gathered !== undefined) {
      gathered.topics.push(added)
      return gathered.outcome
    }
    const topics = [added]
    const outcome = Promise.resolve().then(async () => {
      this.#gathered.delete(key)
      return this.#enlist({ ...producer, topics }, deadlineAtMs)
    })
    this.#gathered.set(key, { topics, outcome })
    return outcome
  }
}

function turnKey(hosted: HostedPartition, id: number): string {
  return `${hosted.key}/${id}`
}
