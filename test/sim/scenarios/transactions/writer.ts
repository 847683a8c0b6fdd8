/**
 * A transactional producer. Each transaction writes to several partitions. Some are aborted, and some outlast the
 * transaction timeout. One object is one incarnation: its machine may be killed or paused, and the next incarnation may
 * start before it has ended.
 */
import { Defect } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { type Transaction } from '../../../../src/client/producer/transaction.ts'
import { isFencedPermanently } from '../../../../src/client/producer/transactional-identity.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type WorkloadTopic } from '../cluster/workload.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { withTransactionRecorder, type TransactionRecorder } from './transaction-recorder.ts'

/** Shared by all writers and copiers. */
export interface WriterContext extends TransactionRecorder {
  readonly cluster: SimCluster
  /** The topic that writers write to. */
  readonly ledger: WorkloadTopic
  /** The topic that copiers copy the ledger to. */
  readonly copies: WorkloadTopic
  readonly transactionTimeoutMs: number
}

/** One incarnation of a transactional ID. */
export interface Incarnation {
  readonly name: string
  readonly transactionalId: string
  readonly random: Random
  /** False once the next incarnation has started. */
  readonly isNewest: () => boolean
}

/** Thrown to abort a transaction. */
class PlannedAbort extends Error {}

const abortShare = 0.2
const slowShare = 0.05
const recordCountMax = 5
/** Number of times that an outdated incarnation may be fenced before it stops. */
const fencedCountMax = 5

/** A client with a transactional producer, on its own machine. */
export class TransactionalClient {
  readonly machine: SimMachine
  readonly clock: Clock
  readonly client: PortableClient
  producer: Producer
  readonly #newProducer: () => Producer
  readonly #isNewest: () => boolean
  #fencedCount = 0

  constructor(context: WriterContext, identity: Incarnation) {
    const { name, transactionalId, random } = identity
    const { machine, ports } = context.cluster.clientMachine()
    this.machine = machine
    this.clock = ports.clock
    const transport = withTransactionRecorder(ports.transport, ports.clock, context)
    const bootstrap = context.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const options = { bootstrap, clientId: name, requestTimeoutMs: 3000 }
    this.client = new PortableClient({ ...ports, transport }, options)
    const producerOptions = {
      transactionalId,
      transactionTimeoutMs: context.transactionTimeoutMs,
      requestTimeoutMs: 300 + random.below(2000),
      deliveryTimeoutMs: 1000 + random.below(5000),
      lingerMs: random.below(3) * 5,
    }
    this.#newProducer = () => this.client.producer(producerOptions)
    this.#isNewest = identity.isNewest
    this.producer = this.#newProducer()
  }

  /**
   * Handles a transaction's error, and returns whether this incarnation continues. An older incarnation whose first
   * request arrives late can fence the newest one, which then creates a new producer, as a restarted program would.
   */
  shouldContinue(cause: unknown): boolean {
    assertSdkError(cause)
    if (!isFencedPermanently(cause)) return true
    if (!this.#isNewest()) return ++this.#fencedCount < fencedCountMax
    this.producer = this.#newProducer()
    return true
  }

  /** Closes the client, and kills its process. */
  async close(): Promise<void> {
    await this.client.close({ timeoutMs: 1000 }).catch(assertSdkError)
    this.machine.kill()
  }
}

export class Writer {
  readonly #context: WriterContext
  readonly #name: string
  readonly #random: Random
  readonly #client: TransactionalClient
  #count = 0
  #isStopped = false

  constructor(context: WriterContext, identity: Incarnation) {
    this.#context = context
    this.#name = identity.name
    this.#random = identity.random
    this.#client = new TransactionalClient(context, identity)
  }

  get machine(): SimMachine {
    return this.#client.machine
  }

  /** Runs one transaction after another until `stop` is called. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#transact()
      // Half of the transactions follow at once, while the previous one's markers are being written.
      await sleep(this.#client.clock, Math.max(0, this.#random.next() * 600 - 300))
    }
    await this.#client.close()
  }

  /** Stops after the current transaction. */
  stop(): void {
    this.#isStopped = true
  }

  async #transact(): Promise<void> {
    const transaction = `${this.#name}.${this.#count++}`
    const { record } = this.#context
    let isCommitRequested = false as boolean
    try {
      await this.#client.producer.transaction(async (tx) => {
        await this.#write(transaction, tx)
        isCommitRequested = true
        record({ type: 'ending', transaction })
      })
      record({ type: 'ended', transaction, outcome: 'committed' })
    } catch (cause) {
      if (!(cause instanceof PlannedAbort) && !this.#client.shouldContinue(cause)) this.stop()
      if (!isCommitRequested) record({ type: 'ended', transaction, outcome: 'aborted' })
    }
  }

  async #write(transaction: string, tx: Transaction): Promise<void> {
    const { ledger, record, transactionTimeoutMs } = this.#context
    const count = 1 + this.#random.below(recordCountMax)
    for (let index = 0; index < count; index++) {
      const value = `${transaction}:${index}`
      record({ type: 'wrote', transaction, value })
      const partition = this.#random.below(ledger.partitionCount)
      const sent = tx.send(ledger.name, { value, partition })
      // A failed send aborts the transaction even if it is not awaited.
      if (this.#random.chance(0.5)) await sent
      else sent.catch(() => undefined)
      await sleep(this.#client.clock, this.#random.next() * 20)
    }
    if (this.#random.chance(slowShare))
      await sleep(this.#client.clock, 2 * this.#random.next() * transactionTimeoutMs)
    if (this.#random.chance(abortShare)) throw new PlannedAbort()
  }
}

/** SDK errors are expected while faults are injected. Any other error is a defect. */
export function assertSdkError(cause: unknown): void {
  if (!(cause instanceof SluiceError))
    throw new Defect(`a producer failed: ${String(cause)}`, { cause })
}
