/**
 * Makes the first write of a transaction to a partition wait until the transaction's coordinator knows that
 * the partition takes part: otherwise nobody would ever end the transaction here. What follows of the same
 * producer waits behind it; everybody else goes on. Source: KIP-890.
 *
 * Under access control a caller has shown its right to one transactional id, but names any producer id that it likes. So records
 * join a running transaction only once the coordinator has said that their producer id belongs to that transactional id.
 *
 * Invariant: records of a producer are placed in the order of the calls.
 */
import { partitionIndex } from '../../base/id.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type Outcome, type Refusal } from '../../core/api/error-code.ts'
import { transactionalProducerIdMin } from '../../core/api/producer-ids.ts'
import { type TopicWithPartitions, type TransactionOf } from '../../core/api/transactions.ts'
import {
  isTransactional,
  producerEpoch,
  producerId,
  wholeBatchBytes,
} from '../../core/record/batch-header.ts'
import { type Enlist } from '../term/enlist.ts'
import { type HostedPartition } from './hosted-partition.ts'

/** The transaction that a request writes in. */
export interface WritingTransaction {
  readonly transactionalId: string
  /** The producer put the partitions in itself: the coordinator only checks that. */
  readonly addsPartitions: boolean
  readonly deadlineAtMs: number
}

interface Gathered {
  readonly topics: TopicWithPartitions[]
  readonly outcome: Promise<Outcome<unknown>>
}

/** A producer that is forgotten costs one more question to its coordinator. */
const ownerCountMax = 100_000

/** Lets transactions into the partitions of one broker. */
export class TransactionEntrance {
  readonly #enlist: Enlist
  readonly #turns = new Map<string, Promise<unknown>>()
  /** A key for each write that is under way. */
  readonly #entering = new Set<{ readonly key: string }>()

  /** Requests to coordinators that take more partitions until this turn ends. */
  readonly #gathered = new Map<string, Gathered>()

  /** The transactional id of each producer id, as coordinators confirmed it; undefined where everybody may do everything. */
  readonly #owners: RecentMap<number, string> | undefined

  constructor(enlist: Enlist, { isGuarded }: { readonly isGuarded: boolean }) {
    this.#enlist = enlist
    this.#owners = isGuarded ? new RecentMap(ownerCountMax) : undefined
  }

  /**
   * Whether these records cannot be placed now: use `run`. Records of a transaction never can without its transactional
   * id, since access control asks for a right on that.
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
   * Whether a producer id belongs to a transactional id. Coordinators of earlier versions gave out small ids: such an
   * id is recognised only by its open transaction, or once its coordinator has confirmed it to this broker.
   */
  isOfTransactions(hosted: HostedPartition, id: number): boolean {
    if (id >= transactionalProducerIdMin) return true
    return hosted.producers.hasTransaction(id) || this.#owners?.get(id) !== undefined
  }

  /** Whether a producer's transaction is about to begin in a partition. */
  isEntering(hosted: HostedPartition, id: number): boolean {
    const key = turnKey(hosted, id)
    return [...this.#entering].some((entering) => entering.key === key)
  }

  /**
   * Calls `place` once, in order, as soon as the coordinator knows of the partition, or with its refusal. Resolves to
   * what `place` gives; others get their turn before that.
   */
  async run<T>(
    hosted: HostedPartition,
    writing: WritingTransaction & { readonly records: Uint8Array },
    place: (refused: Refusal | undefined) => Promise<T>,
  ): Promise<T> {
    const key = turnKey(hosted, producerId(writing.records, 0))
    const before = this.#turns.get(key)
    const turn = (async (): Promise<{ readonly placed: Promise<T> }> => {
      await before?.catch(() => undefined) // it was its own caller's to hear of
      return { placed: place(await this.#admit(hosted, writing)) }
    })()
    this.#turns.set(key, turn)
    const entering = { key }
    this.#entering.add(entering)
    try {
      const { placed } = await turn.finally(() => {
        if (this.#turns.get(key) === turn) this.#turns.delete(key)
      })
      return await placed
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
  ): Promise<Refusal | undefined> {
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

  /** Partitions of one produce request get here in the same turn: the coordinator is asked once for all of them. */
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
