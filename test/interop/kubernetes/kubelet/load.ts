/** Writes to each partition of a topic with the SDK and with kafkajs, and accounts for every acknowledged record. */
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { Client } from '../../../../src/app/sdk/index.ts'

export interface Access {
  readonly bootstrap: string
  readonly tls?: { readonly ca: string }
  readonly sasl?: { readonly username: string; readonly password: string }
}

type Send = (partition: number, value: string) => Promise<unknown>

const topic = 'orders'
const partitionCount = 3
const pauseMs = 200

export class Load implements Disposable {
  readonly #acknowledged = new Set<string>()
  /** The longest wait for an acknowledgement since the last call of `measure`. */
  readonly #stallsMs = { sdk: 0, kafkajs: 0 }
  #sentCount = 0
  #stopping = new AbortController()
  #stop: () => Promise<void> = async () => Promise.resolve()

  /** Starts the writers, or moves them to another listener. */
  async start(access: Access): Promise<void> {
    await this.#stop()
    const client = new Client(access)
    if (this.#sentCount === 0) await client.admin.createTopic(topic, { partitions: partitionCount })
    const producer = client.producer()
    const kafka = new kafkajs.Kafka({
      brokers: [access.bootstrap],
      logLevel: kafkajs.logLevel.NOTHING,
      requestTimeout: 10_000,
      retry: { retries: 1000, initialRetryTime: 100, maxRetryTime: 500 },
      ...(access.tls && { ssl: access.tls }),
      ...(access.sasl && { sasl: { mechanism: 'scram-sha-256', ...access.sasl } }),
    }).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    await kafka.connect()
    const senders: Record<'sdk' | 'kafkajs', Send> = {
      sdk: async (partition, value) => producer.send(topic, { partition, value }),
      kafkajs: async (partition, value) => kafka.send({ topic, messages: [{ partition, value }] }),
    }
    const stopping = (this.#stopping = new AbortController())
    const writers = (['sdk', 'kafkajs'] as const).flatMap((name) =>
      Array.from({ length: partitionCount }, async (_, partition) =>
        this.#write(name, async (value) => senders[name](partition, value), stopping.signal),
      ),
    )
    this.#stop = async () => {
      this.#stop = async () => Promise.resolve()
      stopping.abort()
      await Promise.all(writers)
      await Promise.all([kafka.disconnect(), client.close()])
    }
  }

  /** Runs a step, and prints the longest stall of each client during it. Returns the longer one. */
  async measure(step: string, work: () => Promise<unknown>): Promise<number> {
    Object.assign(this.#stallsMs, { sdk: 0, kafkajs: 0 })
    const startMs = performance.now()
    await work()
    const [took, sdk, kafka] = [
      performance.now() - startMs,
      this.#stallsMs.sdk,
      this.#stallsMs.kafkajs,
    ].map((ms) => (ms / 1000).toFixed(1))
    console.log(
      `  ${step}: ${took} s. Longest write: ${sdk} s with the SDK, ${kafka} s with kafkajs.`,
    )
    return Math.max(this.#stallsMs.sdk, this.#stallsMs.kafkajs)
  }

  /**
   * Writes until `backUp` resolves. The backup must have what was acknowledged before the call, so `verify` does not
   * expect later records.
   */
  async stopAfterBackup(backUp: () => Promise<unknown>): Promise<void> {
    const earlier = new Set(this.#acknowledged)
    assert(earlier.size > 0, 'no record was acknowledged before the backup')
    await backUp()
    await this.#stop()
    for (const value of this.#acknowledged)
      if (!earlier.has(value)) this.#acknowledged.delete(value)
  }

  /** Stops the writers. Every acknowledged record must be in the topic, and those of the idempotent SDK only once. */
  async verify(access: Access): Promise<void> {
    await this.#stop()
    await using client = new Client(access)
    for (let partition = 0; partition < partitionCount; partition++)
      await client.producer().send(topic, { partition, value: 'end' })
    await using consumer = client.consumer({ from: 'earliest' })
    const seen = new Set<string>()
    let endCount = 0
    for await (const record of consumer.subscribe(topic)) {
      const value = Buffer.from(record.value ?? '').toString()
      assert(!value.startsWith('sdk') || !seen.has(value), `${value} is duplicated`)
      seen.add(value)
      if (value === 'end' && ++endCount === partitionCount) break
    }
    assert.deepEqual(
      [...this.#acknowledged].filter((value) => !seen.has(value)),
      [],
      'acknowledged records are lost',
    )
    console.log(
      `  All ${this.#acknowledged.size} acknowledged records of ${this.#sentCount} sent were read.`,
    )
  }

  /** Stops the writers of a failed scenario, without waiting for their last records. */
  [Symbol.dispose](): void {
    this.#stopping.abort()
  }

  async #write(
    name: 'sdk' | 'kafkajs',
    send: (value: string) => Promise<unknown>,
    signal: AbortSignal,
  ): Promise<void> {
    // A failed send does not end a stall.
    for (let sinceMs = performance.now() + pauseMs; !signal.aborted;) {
      await pause(pauseMs)
      const value = `${name} ${this.#sentCount++}`
      if (
        !(await send(value).then(
          () => true,
          () => false,
        ))
      )
        continue
      this.#acknowledged.add(value)
      this.#stallsMs[name] = Math.max(this.#stallsMs[name], performance.now() - sinceMs)
      sinceMs = performance.now() + pauseMs
    }
  }
}
