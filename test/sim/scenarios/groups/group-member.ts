/**
 * One member of a consumer group, on its own machine, which may be killed, paused or partitioned. It consumes through a
 * randomly chosen API of the SDK, and reports when it received and when it finished each record.
 */
import { Defect } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { type TopicPartition } from '../../../../src/client/consumer/consumer.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type GroupEvent } from '../checker/group-checker.ts'
import { type HistoryEvent, type SeenRecord } from '../../../../src/testkit/sim/history.ts'
import { type MarkedRecord, sentValueOf } from '../cluster/keyed-values.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { withGroupRecorder, type RecorderOptions } from './group-recorder.ts'
import { flakyTransport } from './flaky-transport.ts'

/** State shared by all members of a group. */
export interface MemberContext {
  readonly cluster: SimCluster
  readonly group: string
  readonly topics: readonly string[]
  readonly recorder: Omit<RecorderOptions, 'member'>
  readonly record: (event: GroupEvent) => void
  readonly observe: (event: HistoryEvent) => void
  readonly highWatermarkOf: (topic: string, partition: number) => number
  readonly rebalanceTimeoutMs: number
  /** Fraction of the critical requests that fail (`flaky-transport.ts`). */
  readonly transportFaultChance: number
}

/** A record that the SDK delivered to the member. */
interface DeliveredRecord extends MarkedRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

const handlerErrorShare = 0.02
const fetchAttemptsMax = 5

/** One incarnation of a member. */
export class GroupMember {
  readonly name: string
  readonly machine: SimMachine
  readonly #context: MemberContext
  readonly #random: Random
  readonly #clock: Clock
  readonly #client: PortableClient
  readonly #consumer: GroupConsumer
  /** Maximum processing time per record, in ms. */
  readonly #workMsMax: number
  readonly #commitIntervalMs: number
  /** Partitions from which the member has received no record since they were assigned. */
  readonly #newlyAssigned = new Set<string>()
  #isClosed = false
  #isHanging = false

  /** With an `instanceId`, the member is static and takes over the assignment of its predecessor (KIP-345). */
  constructor(
    context: MemberContext,
    identity: { readonly name: string; readonly random: Random; readonly instanceId?: string },
  ) {
    const { name, random, instanceId } = identity
    const { machine, ports } = context.cluster.clientMachine()
    this.name = name
    this.machine = machine
    this.#context = context
    this.#random = random
    this.#clock = ports.clock
    this.#workMsMax = random.chance(0.3) ? 40 : 4
    const flaky = flakyTransport(ports.transport, {
      clock: ports.clock,
      random: random.fork('line'),
      faultChance: context.transportFaultChance,
    })
    const requestTimeoutMs = 1000 + random.below(2000)
    this.#commitIntervalMs = 50 + random.below(600)
    const transport = withGroupRecorder(flaky, { ...context.recorder, member: name })
    const bootstrap = context.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const options = { bootstrap, clientId: name, requestTimeoutMs: 3000 }
    this.#client = new PortableClient({ ...ports, transport }, options)
    this.#consumer = this.#client.consumer({
      group: context.group,
      from: 'beginning',
      requestTimeoutMs,
      commitIntervalMs: this.#commitIntervalMs,
      rebalanceTimeoutMs: context.rebalanceTimeoutMs,
      assignor: random.chance(0.3) ? 'range' : 'uniform',
      ...(instanceId !== undefined && { instanceId }),
      onEvent: ({ type, partitions }) => {
        if (type === 'assigned')
          for (const each of partitions) this.#newlyAssigned.add(nameOf(each))
      },
    })
  }

  /** Consumes until the member leaves. */
  async run(): Promise<void> {
    const read = this.#drawConsumeLoop()
    while (!this.#isClosed) {
      try {
        await read()
      } catch (cause) {
        if (!(cause instanceof SluiceError))
          throw new Defect(`a member failed: ${String(cause)}`, { cause })
        await sleep(this.#clock, 50)
      }
    }
  }

  /** Simulates a deadlocked application: it finishes no more records, but heartbeats and commits continue. */
  async hang(): Promise<void> {
    this.#isHanging = true
    await sleep(this.#clock, 3 * this.#commitIntervalMs)
  }

  /**
   * Fetches the group's offsets, so that the checker sees the response. It retries, because a broken connection may
   * stay silent for longer than one call's timeout.
   */
  async fetchOffsets(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#client.admin.groups.describe(this.#context.group)
        return
      } catch (cause) {
        const isRetriable = cause instanceof SluiceError && cause.isRetriable
        if (!isRetriable || attempt === fetchAttemptsMax) throw cause
      }
    }
  }

  /** Leaves the group gracefully. */
  async leave(): Promise<void> {
    this.#isClosed = true
    await this.#consumer.close()
    await this.#client.close()
    this.machine.kill()
  }

  #drawConsumeLoop(): () => Promise<void> {
    const draw = this.#random.below(4)
    if (draw === 0) return async () => this.#readRecords()
    if (draw === 1) return async () => this.#readBatches()
    return async () => this.#runHandler(draw === 2 ? 'key' : 'partition')
  }

  async #readRecords(): Promise<void> {
    for await (const record of this.#consumer.subscribe(this.#context.topics)) {
      this.#recordPoll([record])
      await this.#process()
      this.#recordProcessed(record)
      record.done()
    }
  }

  async #readBatches(): Promise<void> {
    for await (const batch of this.#consumer.batches(this.#context.topics)) {
      const records = [...batch]
      this.#recordPoll(records)
      await this.#process()
      for (const record of records) this.#recordProcessed(record)
      await batch.commit()
    }
  }

  async #runHandler(by: 'key' | 'partition'): Promise<void> {
    await this.#consumer.run(
      this.#context.topics,
      async (record, { attempt }) => {
        if (attempt === 1) this.#recordPoll([record])
        await this.#process()
        if (attempt === 1 && this.#random.chance(handlerErrorShare)) throw new Error('once')
        this.#recordProcessed(record)
      },
      {
        concurrency: { by, max: 1 + this.#random.below(8) },
        retry: { attempts: 3, backoff: { initialMs: 5, maxMs: 20 } },
      },
    )
  }

  async #process(): Promise<void> {
    if (this.#random.chance(0.5)) await sleep(this.#clock, this.#random.next() * this.#workMsMax)
    if (this.#isHanging) await new Promise(() => undefined)
  }

  /** Records a poll. The records are from one partition and in order. */
  #recordPoll(records: readonly DeliveredRecord[]): void {
    const [first] = records
    if (first === undefined) return
    const partition = nameOf(first)
    const { observe, record, highWatermarkOf } = this.#context
    if (this.#newlyAssigned.delete(partition)) {
      const { offset } = first
      record({ type: 'began', member: this.name, partition, offset })
      observe({ type: 'assigned', consumer: this.name, partition, offset })
    }
    observe({
      type: 'polled',
      consumer: this.name,
      partition,
      records: records.map(toSeenRecord),
      highWatermark: highWatermarkOf(first.topic, first.partition),
    })
  }

  #recordProcessed(record: DeliveredRecord): void {
    this.#context.record({ type: 'done', partition: nameOf(record), offset: record.offset })
  }
}

function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

function toSeenRecord(record: DeliveredRecord): SeenRecord {
  return { offset: record.offset, value: sentValueOf(record) }
}
