/**
 * A producer that writes in transactions: each to several partitions, some aborted, some slower than their
 * time-out. One object is one life of it: its machine may be killed or held up, and the next life may begin
 * before it has ended.
 */
import { Defect } from '../../base/assert.ts'
import { type Random } from '../../base/random.ts'
import { ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type Producer } from '../../engine/client/producer.ts'
import { type Transaction } from '../../engine/client/transaction.ts'
import { isFencedPermanently } from '../../engine/client/transactional-identity.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { sleep } from '../../engine/runtime/sleep.ts'
import { type WorkTopic } from '../cluster/workload.ts'
import { type SimCluster } from '../sim-cluster.ts'
import { type SimMachine } from '../sim-machine.ts'
import { tapped, type TransactionTap } from './transaction-tap.ts'

/** Shared by all writers and copiers. */
export interface WriterPlace extends TransactionTap {
  readonly cluster: SimCluster
  /** Transactions write here. */
  readonly ledger: WorkTopic
  /** Records of the ledger are copied to it. */
  readonly copies: WorkTopic
  readonly transactionTimeoutMs: number
}

/** One life under a transactional ID. */
export interface Life {
  readonly name: string
  readonly transactionalId: string
  readonly random: Random
  /** False once the next life has begun. */
  readonly isNewest: () => boolean
}

/** Thrown to abort a transaction. */
class PlannedAbort extends Error {}

const abortShare = 0.2
const slowShare = 0.05
const recordCountMax = 5
/** How often a fenced producer retries before its life ends. */
const fencedCountMax = 5

/** A client on a machine of its own, with a producer that has a transactional id. */
export class TransactionalClient {
  readonly machine: SimMachine
  readonly clock: Clock
  readonly client: ClusterClient
  producer: Producer
  readonly #newProducer: () => Producer
  readonly #isNewest: () => boolean
  #fencedCount = 0

  constructor(place: WriterPlace, who: Life) {
    const { name, transactionalId, random } = who
    const { machine, ports } = place.cluster.clientMachine()
    this.machine = machine
    this.clock = ports.clock
    const transport = tapped(ports.transport, ports.clock, place)
    const bootstrap = place.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const options = { bootstrap, clientId: name, requestTimeoutMs: 3000 }
    this.client = new ClusterClient({ ...ports, transport }, options)
    const producerOptions = {
      transactionalId,
      transactionTimeoutMs: place.transactionTimeoutMs,
      requestTimeoutMs: 300 + random.below(2000),
      deliveryTimeoutMs: 1000 + random.below(5000),
      lingerMs: random.below(3) * 5,
    }
    this.#newProducer = () => this.client.producer(producerOptions)
    this.#isNewest = who.isNewest
    this.producer = this.#newProducer()
  }

  /**
   * Takes the error of a transaction, and returns whether the life continues. An older life whose first request came
   * late can fence the newest, which then starts a new instance, as a restarted program does.
   */
  survives(cause: unknown): boolean {
    expected(cause)
    if (!isFencedPermanently(cause)) return true
    if (!this.#isNewest()) return ++this.#fencedCount < fencedCountMax
    this.producer = this.#newProducer()
    return true
  }

  /** Ends the client and its machine. */
  async close(): Promise<void> {
    await this.client.close({ timeoutMs: 1000 }).catch(expected)
    this.machine.kill()
  }
}

/** One life. */
export class Writer {
  readonly #place: WriterPlace
  readonly #name: string
  readonly #random: Random
  readonly #client: TransactionalClient
  #count = 0
  #isStopped = false

  constructor(place: WriterPlace, who: Life) {
    this.#place = place
    this.#name = who.name
    this.#random = who.random
    this.#client = new TransactionalClient(place, who)
  }

  /** Where it runs. */
  get machine(): SimMachine {
    return this.#client.machine
  }

  /** One transaction after the other, until `stop`. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#transact()
      await sleep(this.#client.clock, this.#random.next() * 200)
    }
    await this.#client.close()
  }

  /** Ends after the transaction under way. */
  stop(): void {
    this.#isStopped = true
  }

  async #transact(): Promise<void> {
    const transaction = `${this.#name}.${this.#count++}`
    const { record } = this.#place
    let hasAsked = false as boolean
    try {
      await this.#client.producer.transaction(async (tx) => {
        await this.#write(transaction, tx)
        hasAsked = true
        record({ type: 'ending', transaction })
      })
      record({ type: 'ended', transaction, outcome: 'committed' })
    } catch (cause) {
      if (!(cause instanceof PlannedAbort) && !this.#client.survives(cause)) this.stop()
      if (!hasAsked) record({ type: 'ended', transaction, outcome: 'aborted' })
    }
  }

  async #write(transaction: string, tx: Transaction): Promise<void> {
    const { ledger, record, transactionTimeoutMs } = this.#place
    const count = 1 + this.#random.below(recordCountMax)
    for (let index = 0; index < count; index++) {
      const value = `${transaction}:${index}`
      record({ type: 'wrote', transaction, value })
      const partition = this.#random.below(ledger.partitionCount)
      const sent = tx.send(ledger.name, { value, partition })
      // A send that nobody awaits still ends the transaction when it fails.
      if (this.#random.chance(0.5)) await sent
      else sent.catch(() => undefined)
      await sleep(this.#client.clock, this.#random.next() * 20)
    }
    if (this.#random.chance(slowShare))
      await sleep(this.#client.clock, 2 * this.#random.next() * transactionTimeoutMs)
    if (this.#random.chance(abortShare)) throw new PlannedAbort()
  }
}

/** Errors of the SDK are expected while the cluster is being broken; anything else is a defect. */
export function expected(cause: unknown): void {
  if (!(cause instanceof SluiceError))
    throw new Defect(`a producer failed: ${String(cause)}`, { cause })
}
