/**
 * The workload of the `tables` scenario. A plain and a transactional producer write one topic, and an operator flushes
 * its table often enough for merges to happen, while the object store fails.
 */
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { deadlineOf } from '../../../../src/client/cluster/deadline.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { isFencedPermanently } from '../../../../src/client/producer/transactional-identity.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type WorkloadTopic } from '../cluster/workload.ts'
import {
  SimObjectStore,
  type StoreFaultKind,
} from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { simTableEncoder } from '../../../../src/features/tables/sim/sim-table-encoder.ts'
import { assertSdkError } from '../transactions/writer.ts'
import { TableChecker, type Write } from './table-checker.ts'

export interface TablePlan {
  readonly topic: WorkloadTopic
  readonly faultKinds: readonly StoreFaultKind[]
  /** Fraction of the store's requests that fail. Writes of the pointer fail three times as often. */
  readonly faultChance: number
  /** Maximum pause between two flushes, in ms. */
  readonly flushPauseMs: number
  readonly hasTransactions: boolean
}

class PlannedAbort extends Error {}

const producerOptions = { requestTimeoutMs: 1000, deliveryTimeoutMs: 3000, lingerMs: 0 }
const transactionOptions = { ...producerOptions, transactionalId: 'tx', transactionTimeoutMs: 2000 }
const sendPauseMsMax = 250
const keyCount = 3

export class TableWorkload implements ScenarioWorkload {
  readonly topics: readonly WorkloadTopic[]
  readonly #context: WorkloadContext
  readonly #plan: TablePlan
  readonly #checker: TableChecker
  readonly #random: Random
  readonly #client: PortableClient
  #running: Promise<unknown> | undefined
  #phase: 'faults' | 'finishing' | 'flushed' | 'closed' = 'faults'
  #sendCount = 0

  constructor(context: WorkloadContext, plan: TablePlan) {
    const { cluster, count } = context
    this.#context = context
    this.#plan = plan
    this.topics = [plan.topic]
    this.#random = cluster.scheduler.random.fork('tables')
    this.#checker = new TableChecker(cluster.find(SimObjectStore), count)
    cluster.find(SimObjectStore).onChange = (key, bytes) => {
      this.#checker.changed(key, bytes === undefined)
    }
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
  }

  start(): void {
    const { cluster, count } = this.#context
    const { faultKinds, faultChance } = this.#plan
    const random = this.#random.fork('store-faults')
    cluster.find(SimObjectStore).faults = ({ operation }) => {
      if (this.#phase !== 'faults' || !random.chance(faultChance * (operation === 'swap' ? 3 : 1)))
        return undefined
      count('store faults')
      return faultKinds[random.below(faultKinds.length)]
    }
    this.#running = this.#run()
  }

  finish(): void {
    this.#phase = 'finishing'
  }

  pendingWork(): string | undefined {
    if (this.#checker.violations.length > 0) return undefined
    if (this.#phase !== 'flushed') return 'the table is not flushed'
    const [garbage] = this.#checker.table()?.unreferenced() ?? []
    return garbage === undefined ? undefined : `nothing references ${garbage}`
  }

  async close(): Promise<readonly Violation[]> {
    this.#phase = 'closed'
    await this.#running
    if (this.#checker.violations.length === 0)
      this.#checker.checkRows(
        (await this.#checker.table()?.rows(simTableEncoder(simCompressor()))) ?? [],
      )
    await this.#client.close({ timeoutMs: 1000 }).catch(assertSdkError)
    return this.#checker.violations
  }

  counts(): Readonly<Record<string, number>> {
    return { rows: this.#checker.table()?.metadata.snapshots.at(-1)?.total.rowCount ?? 0 }
  }

  async #run(): Promise<void> {
    const plain = this.#client.producer(producerOptions)
    let transactional = this.#client.producer(transactionOptions)
    const transact = async (): Promise<void> => {
      if (!(await this.#transact(transactional)))
        transactional = this.#client.producer(transactionOptions)
    }
    await Promise.all([
      this.#repeat(sendPauseMsMax, async () => this.#sendOne(plain)),
      this.#plan.hasTransactions && this.#repeat(2 * sendPauseMsMax, transact),
      this.#repeat(this.#plan.flushPauseMs, async () => this.#flush()),
    ])
    while (this.#phase === 'finishing')
      if (await this.#flush()) this.#phase = 'flushed'
      else await sleep(this.#context.cluster.clock, sendPauseMsMax)
  }

  async #repeat(pauseMsMax: number, work: () => Promise<unknown>): Promise<void> {
    while (this.#phase === 'faults') {
      await work()
      await sleep(this.#context.cluster.clock, this.#random.next() * pauseMsMax)
    }
  }

  async #sendOne(producer: Producer): Promise<void> {
    const write = this.#begin('unknown')
    try {
      await this.#send(producer, write)
      write.outcome = 'committed'
    } catch (cause) {
      assertSdkError(cause)
    }
  }

  /** Returns false if the producer is fenced. */
  async #transact(producer: Producer): Promise<boolean> {
    const write = this.#begin('aborted')
    try {
      await producer.transaction(async (tx) => {
        for (let left = this.#random.below(3); left >= 0; left--) await this.#send(tx, write)
        await sleep(this.#context.cluster.clock, this.#random.next() * sendPauseMsMax)
        if (this.#random.chance(0.4)) throw new PlannedAbort()
        write.outcome = 'unknown'
      })
      write.outcome = 'committed'
    } catch (cause) {
      if (!(cause instanceof PlannedAbort)) assertSdkError(cause)
      if (write.outcome === 'aborted') this.#context.count('aborts')
      return !isFencedPermanently(cause)
    }
    return true
  }

  #begin(outcome: Write['outcome']): Write {
    const write: Write = { records: new Map(), outcome }
    this.#checker.writes.push(write)
    return write
  }

  async #send(sender: Pick<Producer, 'send'>, { records }: Write): Promise<void> {
    const { name, partitionCount } = this.#plan.topic
    const [key, value] = [`k${this.#random.below(keyCount)}`, `v${this.#sendCount++}`]
    records.set(value, undefined)
    const { partition, offset } = await sender.send(name, {
      key,
      value,
      partition: this.#random.below(partitionCount),
    })
    records.set(value, `${partition}@${offset}`)
  }

  async #flush(): Promise<boolean> {
    const request = { name: this.#plan.topic.name, action: 'flush' } as const
    const deadline = deadlineOf(this.#context.cluster.clock, {}, 2000)
    try {
      await requestAnyBroker(this.#client.connection(), 'alter-table', request, { deadline })
      return true
    } catch (cause) {
      assertSdkError(cause)
      return false
    }
  }
}
