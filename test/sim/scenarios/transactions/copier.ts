/**
 * A consume-transform-produce loop: a group member that copies records in transactions, so that each copy commits
 * atomically with the offset of its record. One object is one incarnation of the member. Some incarnations use
 * `consumer.run` with a producer, and the others use their own loop over batches.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type ConsumedRecord } from '../../../../src/client/consumer/consumed-record.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { serde } from '../../../../src/client/serde.ts'
import { type Transaction } from '../../../../src/client/producer/transaction.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import {
  assertSdkError,
  type Incarnation,
  TransactionalClient,
  type WriterContext,
} from './writer.ts'

const handlerErrorShare = 0.02

export class Copier {
  readonly #context: WriterContext
  readonly #name: string
  readonly #random: Random
  readonly #client: TransactionalClient
  readonly #consumer: GroupConsumer
  /** The name of each transaction in the checker's events. */
  readonly #names = new WeakMap<Transaction, string>()
  readonly #stop = new AbortController()
  #count = 0

  constructor(context: WriterContext, identity: Incarnation) {
    this.#context = context
    this.#name = identity.name
    this.#random = identity.random
    this.#client = new TransactionalClient(context, identity)
    this.#consumer = this.#client.client.consumer({
      group: 'copiers',
      from: 'beginning',
      rebalanceTimeoutMs: 1000,
      requestTimeoutMs: 1000 + identity.random.below(2000),
    })
  }

  get machine(): SimMachine {
    return this.#client.machine
  }

  /** Copies records until `stop` is called. */
  async run(): Promise<void> {
    const { signal } = this.#stop
    const hasOwnLoop = this.#random.chance(0.5)
    while (!signal.aborted)
      try {
        await (hasOwnLoop ? this.#copyBatches(signal) : this.#copyAll(signal))
      } catch (cause) {
        if (!this.#client.shouldContinue(cause)) this.stop()
        await sleep(this.#client.clock, 50, signal)
      }
    await this.#consumer.close().catch(assertSdkError)
    await this.#client.close()
  }

  /** Stops after the current transaction. */
  stop(): void {
    this.#stop.abort()
  }

  async #copyAll(signal: AbortSignal): Promise<void> {
    await this.#consumer.run(
      this.#client.client.topic(this.#context.ledger.name, { value: serde.string }),
      async (record, { tx }) => {
        await this.#copy(record, tx)
        if (this.#random.chance(handlerErrorShare)) throw new Error('once')
      },
      {
        transaction: this.#client.producer,
        signal,
        recordCountMax: 1 + this.#random.below(10),
        retry: { attempts: 1000, backoff: { initialMs: 5, maxMs: 50 } },
      },
    )
  }

  async #copyBatches(signal: AbortSignal): Promise<void> {
    const texts = this.#client.client.topic(this.#context.ledger.name, { value: serde.string })
    const batching = {
      recordCountMax: 1 + this.#random.below(20),
      waitMsMax: this.#random.below(500),
    }
    for await (const batch of this.#consumer.batches(texts, { ...batching, signal }))
      await this.#client.producer.transaction(async (tx) => {
        tx.commitOffsets(this.#consumer)
        for (const record of batch) await this.#copy(record, tx)
      })
  }

  async #copy(
    {
      value,
      partition,
      offset,
    }: Pick<ConsumedRecord<Uint8Array, string>, 'value' | 'partition' | 'offset'>,
    tx: Transaction,
  ): Promise<void> {
    const { ledger, copies, record } = this.#context
    const transaction = this.#nameOf(tx)
    const copy = `${value} by ${transaction}`
    const records = [{ offset, value }]
    record({ type: 'got', partition: `${ledger.name}-${partition}`, records, transaction })
    record({ type: 'copied', value, copy })
    record({ type: 'wrote', transaction, value: copy })
    // The copier does not see the commit, which may be requested at any time from now on.
    record({ type: 'ending', transaction })
    await tx.send(copies.name, {
      value: copy,
      partition: this.#random.below(copies.partitionCount),
    })
    if (this.#random.chance(0.2)) await sleep(this.#client.clock, this.#random.next() * 30)
  }

  #nameOf(transaction: Transaction): string {
    return this.#names.getOrInsertComputed(transaction, () => `${this.#name}.${this.#count++}`)
  }
}
