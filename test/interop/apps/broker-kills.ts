/**
 * Feeds a running application while each of the three nodes in turn is killed with SIGKILL and restarted, and compares
 * its committed output. Killing every node takes down the active controller and every leader and coordinator.
 */
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { serde } from '../../../src/app/sdk/index.ts'
import { until } from '../../chaos/until.ts'
import { type TemporaryCluster } from '../../processes/temporary-cluster.ts'
import { type Application, customerCount, type Environment, type Feed } from './application.ts'
import { OutputCheck } from './output-check.ts'

/** Generous for a busy host, on which a JVM can take minutes to start. */
const stepLimitMs = 300_000
const feedIntervalMs = 100
/** The feed stays at most this far ahead of the output, so a slow application gets no long backlog. */
const backlogOrdersMax = 50
/** The new orders that must be processed before each kill, and again while the node is down. */
const ordersPerStep = 30

export interface RunContext extends Environment {
  readonly cluster: TemporaryCluster
  /** Aborted with the first failure, or when the run is over. */
  readonly failure: AbortController
  readonly report: (line: string) => void
}

export class BrokerKills {
  readonly #application: Application
  readonly #context: RunContext
  readonly #check = new OutputCheck()
  #orderCount = 0
  #isFeeding = true

  constructor(application: Application, context: RunContext) {
    this.#application = application
    this.#context = context
  }

  /** Returns a summary, or throws at the first difference. */
  async run(): Promise<string> {
    const context = this.#context
    const feed = await this.#application.prepare(context)
    await this.#send(feed, customerCount)
    await this.#application.start(context)
    for (const topic of this.#application.outputTopics)
      await this.#until(`${topic} exists`, async () => {
        await context.client.admin.describeTopic(topic)
        return true
      })
    const reading = this.#inBackground(this.#compare(this.#check))
    await this.#untilProcessed(customerCount)

    const feeding = this.#inBackground(this.#keepFeeding(feed))
    for (const { id } of context.cluster.status.nodes) await this.#killAndRestart(id)
    this.#isFeeding = false
    await feeding
    // A repeated record would come before the last record of its key.
    await this.#send(feed, customerCount)
    await this.#untilProcessed(this.#orderCount)

    const recordCount = await this.#compareAgain()
    await this.#application.verify?.(context)
    context.failure.signal.throwIfAborted()
    context.failure.abort()
    await reading
    return `${this.#orderCount} orders, ${recordCount} output records, each once and in order`
  }

  async #killAndRestart(id: number): Promise<void> {
    const { cluster, client, report } = this.#context
    await this.#untilProcessed(this.#orderCount + ordersPerStep)
    await this.#until('records are in flight', () => this.#backlog() > 0)
    report(`killing node ${id} with ${this.#backlog()} orders in flight`)
    await cluster.cluster.kill(id)
    await this.#untilProcessed(this.#orderCount + ordersPerStep)
    report(`restarting node ${id}`)
    await cluster.cluster.start(id)
    await this.#until(`node ${id} is in every ISR`, async () => {
      const topics = await client.admin.listTopics({ internal: true })
      const details = await Promise.all(
        topics.map(async ({ name }) => client.admin.describeTopic(name)),
      )
      const partitions = details.flatMap((detail) => detail.partitions)
      return partitions.every(({ isr, replicas }) => isr.length === replicas.length)
    })
  }

  #backlog(): number {
    return Math.max(0, this.#orderCount - this.#check.firstIncompleteOrder)
  }

  async #keepFeeding(feed: Feed): Promise<void> {
    while (this.#isFeeding) {
      if (this.#backlog() < backlogOrdersMax) await this.#send(feed, customerCount / 2)
      await pause(feedIntervalMs, undefined, { signal: this.#context.failure.signal })
    }
  }

  async #send(feed: Feed, count: number): Promise<void> {
    const orders = Array.from({ length: count }, (_, index) => this.#orderCount + index)
    for (const order of orders) this.#check.expect(order, this.#application.expected(order))
    this.#orderCount += count
    await feed(orders)
  }

  /** Reads the output from its start once more, to show that no failover removed a record after it was read. */
  async #compareAgain(): Promise<number> {
    const check = new OutputCheck()
    for (let order = 0; order < this.#orderCount; order++)
      check.expect(order, this.#application.expected(order))
    await this.#compare(check, { until: 'end' })
    const order = check.firstIncompleteOrder
    assert.equal(order, Infinity, `the output of order ${order} is missing when it is read again`)
    return check.matchedCount
  }

  async #compare(check: OutputCheck, options: { readonly until?: 'end' } = {}): Promise<void> {
    const { client, failure } = this.#context
    const { outputTopics, normalize = (value) => value } = this.#application
    const serdes = { key: serde.string, value: serde.nullable(serde.string) }
    const topics = outputTopics.map((name) => client.topic(name, serdes))
    await using consumer = client.consumer({ from: 'earliest', isolation: 'committed' })
    const records = consumer.subscribe(topics, { ...options, signal: failure.signal })
    for await (const { topic, key = '', value } of records)
      check.receive({ topic, key, value: value === undefined ? undefined : normalize(value) })
  }

  async #untilProcessed(count: number): Promise<void> {
    await this.#until(
      `the output of the first ${count} orders is committed`,
      () => Math.min(this.#orderCount, this.#check.firstIncompleteOrder) >= count,
    )
  }

  async #until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const { signal } = this.#context.failure
    await until(what, stepLimitMs, async () => signal.aborted || (await holds()) || undefined)
    signal.throwIfAborted()
  }

  async #inBackground(work: Promise<void>): Promise<void> {
    await work.catch((cause: unknown) => {
      this.#context.failure.abort(cause)
    })
  }
}
