/**
 * The clients of the base workload: producers that send unique values, and a consumer that reads all of them. They use
 * the real SDK, and record everything that they do and observe in the history.
 */
import { Defect } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { type Consumer } from '../../../../src/client/consumer/consumer.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type HistoryEvent } from '../../../../src/testkit/sim/history.ts'
import { KeyedValues, sentValueOf } from './keyed-values.ts'

export interface WorkloadTopic {
  readonly name: string
  readonly partitionCount: number
}

/** Dependencies shared by all clients of the workload. */
export interface WorkloadDeps {
  readonly topics: readonly WorkloadTopic[]
  readonly clock: Clock
  /** Whether the topics are compacted. If so, every record has a key. */
  readonly isCompacted: boolean
  /** Whether most values are large, so that segments fill up. */
  readonly hasLargeValues: boolean
  readonly record: (event: HistoryEvent) => void
  readonly highWatermarkOf: (topic: string, partition: number) => number
}

const encoder = new TextEncoder()
export const largeValueBytesMax = 10_000
const inFlightMax = 20
/** Fraction of rounds in which a producer floods one partition with records. */
const floodShare = 0.1
const floodCount = 12
const floodPauseMs = 2
/** Fraction of producers that are not idempotent. */
const nonIdempotentShare = 0.15

/** Sends unique values until it is stopped. */
export class WorkloadProducer {
  readonly #deps: WorkloadDeps
  readonly #name: string
  readonly #producer: Producer
  readonly #isIdempotent: boolean
  readonly #random: Random
  readonly #keys: KeyedValues | undefined
  readonly #orders = new Map<string, number>()
  readonly #inFlight = new Set<Promise<unknown>>()
  #count = 0
  #isStopped = false

  constructor(
    deps: WorkloadDeps,
    name: string,
    client: Pick<PortableClient, 'producer'>,
    random: Random,
  ) {
    this.#deps = deps
    this.#name = name
    this.#random = random
    if (deps.isCompacted) this.#keys = new KeyedValues(random.fork('keys'))
    this.#isIdempotent = !random.chance(nonIdempotentShare)
    this.#producer = client.producer({
      acks: 'all',
      deliveryTimeoutMs: 1000 + random.below(8000),
      requestTimeoutMs: 300 + random.below(2000),
      lingerMs: random.below(3) * 5,
      compression: random.chance(0.2) ? 'lz4' : 'none',
      idempotent: this.#isIdempotent,
    })
  }

  /** Sends bursts of records, with pauses, until `stop` is called. */
  async run(pauseMs: number): Promise<void> {
    while (!this.#isStopped) {
      if (this.#random.chance(floodShare)) await this.#flood()
      const burst = 1 + this.#random.below(4)
      for (let count = 0; count < burst && this.#inFlight.size < inFlightMax; count++)
        this.#sendAny()
      await sleep(this.#deps.clock, pauseMs * 2 * this.#random.next())
    }
  }

  /** Ends `run`. Sends in flight still complete. */
  stop(): void {
    this.#isStopped = true
  }

  /** Resolves when every send has completed. */
  async settled(): Promise<void> {
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight)
  }

  /** Sends one value to each partition. Returns true if all were acknowledged. */
  async sendToAll(): Promise<boolean> {
    const sends: Promise<boolean>[] = []
    for (const { name, partitionCount } of this.#deps.topics)
      for (let partition = 0; partition < partitionCount; partition++)
        sends.push(this.#send(name, partition))
    return (await Promise.all(sends)).every((isOk) => isOk)
  }

  async close(): Promise<void> {
    await this.#producer.close({ timeoutMs: 1000 }).catch(assertSdkError)
  }

  /** Sends values to one partition faster than they are acknowledged, so that many requests are in flight. */
  async #flood(): Promise<void> {
    const { topics, clock } = this.#deps
    const topic = topics[this.#random.below(topics.length)]
    if (topic === undefined) return
    const partition = this.#random.below(topic.partitionCount)
    for (let count = 0; count < floodCount && !this.#isStopped; count++) {
      if (this.#inFlight.size < inFlightMax) this.#start(topic.name, partition)
      await sleep(clock, floodPauseMs * this.#random.next())
    }
  }

  #sendAny(): void {
    const { topics } = this.#deps
    const topic = topics[this.#random.below(topics.length)]
    if (topic !== undefined) this.#start(topic.name, this.#random.below(topic.partitionCount))
  }

  #start(topic: string, partition: number): void {
    const work: Promise<unknown> = this.#send(topic, partition).finally(() =>
      this.#inFlight.delete(work),
    )
    this.#inFlight.add(work)
  }

  /** Sends one value. Returns true if it was acknowledged. */
  async #send(topic: string, partition: number): Promise<boolean> {
    const name = `${topic}-${partition}`
    const order = this.#orders.get(name) ?? 0
    this.#orders.set(name, order + 1)
    const value = `${this.#name}.${this.#count++}`
    const { record, hasLargeValues } = this.#deps
    const fillerBytesMax = hasLargeValues ? largeValueBytesMax : 3000
    const isLong = this.#random.chance(hasLargeValues ? 0.9 : 0.1)
    const filler = ' '.repeat(isLong ? this.#random.below(fillerBytesMax) : 0)
    const isIdempotent = this.#isIdempotent
    const keyed = this.#keys?.next()
    record({
      type: 'send-invoked',
      value,
      order,
      isIdempotent,
      ...(keyed && { keyed }),
      producer: this.#name,
      partition: name,
    })
    try {
      const content = (keyed && this.#keys?.record(keyed, value)) ?? {
        value: encoder.encode(value + filler),
      }
      const sent = await this.#producer.send(topic, { ...content, partition })
      record({ type: 'send-ok', value, offset: sent.offset })
      return true
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      record({ type: cause.outcome === 'refused' ? 'send-fail' : 'send-info', value })
      return false
    }
  }
}

/** Reads every partition from the beginning. */
export class WorkloadConsumer {
  readonly #deps: WorkloadDeps
  readonly #name: string
  readonly #client: Pick<PortableClient, 'consumer'>
  readonly #consumers: Consumer[] = []
  readonly #positions = new Map<string, number>()
  readonly #abort = new AbortController()

  constructor(deps: WorkloadDeps, name: string, client: Pick<PortableClient, 'consumer'>) {
    this.#deps = deps
    this.#name = name
    this.#client = client
  }

  /** Returns the offset after the last record that the consumer received from a partition. */
  position(partition: string): number {
    return this.#positions.get(partition) ?? 0
  }

  /** Reads one topic until `close` is called. */
  async run(topic: string): Promise<void> {
    const { signal } = this.#abort
    const consumer = this.#client.consumer({
      from: 'beginning',
      outOfRange: 'earliest',
      requestTimeoutMs: 1000,
    })
    this.#consumers.push(consumer)
    while (!signal.aborted) {
      try {
        for await (const batch of consumer.batches(topic, { signal })) {
          const records = [...batch].map((record) => ({
            offset: record.offset,
            value: sentValueOf(record),
          }))
          this.#recordPoll(topic, batch.partition, records)
        }
      } catch (cause) {
        assertSdkError(cause)
        await sleep(this.#deps.clock, 50, signal)
      }
    }
  }

  async close(): Promise<void> {
    this.#abort.abort()
    await Promise.all(this.#consumers.map(async (consumer) => consumer.close()))
  }

  #recordPoll(
    topic: string,
    partition: number,
    records: readonly { readonly offset: number; readonly value: string }[],
  ): void {
    const name = `${topic}-${partition}`
    if (!this.#positions.has(name))
      this.#deps.record({ type: 'assigned', consumer: this.#name, partition: name, offset: 0 })
    this.#positions.set(name, (records.at(-1)?.offset ?? this.position(name) - 1) + 1)
    this.#deps.record({
      type: 'polled',
      consumer: this.#name,
      partition: name,
      records,
      highWatermark: this.#deps.highWatermarkOf(topic, partition),
    })
  }
}

/** SDK errors are expected while faults are injected. Any other error is a defect. */
function assertSdkError(cause: unknown): void {
  if (!(cause instanceof SluiceError)) throw new Defect(`a client failed: ${String(cause)}`)
}
