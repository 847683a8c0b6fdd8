/**
 * The workload of the `streams` scenario. A producer writes the input. Each slot runs a succession of application
 * processes, which shut down, are killed, lose power or are paused. When the faults have ended, every task must be
 * running and must reach the end of its input, and the results are compared with a batch computation. The application
 * is only stopped after that, because input that a task has not read appears in no result.
 */
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { type Consumer } from '../../../../src/client/consumer/consumer.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { type TopicHandle } from '../../../../src/client/topic-handle.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { type WorkloadTopic } from '../cluster/workload.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { assertSdkError } from '../transactions/writer.ts'
import { Application, type ApplicationPlan } from './application.ts'
import { addResult, batchResults, differenceOf } from './batch-result.ts'
import { type InputRecords, type TextRecord } from './results.ts'
import {
  endKeyPrefix,
  lefts,
  type ResultTopic,
  resultTopics,
  rights,
  topologyOf,
} from './planned-topology.ts'

/** The configuration of a seed's application and input. */
export interface StreamsPlan extends ApplicationPlan {
  /** The number of partitions of each topic. */
  readonly partitionCount: number
  readonly processCount: number
  /** Maximum time until a process's next fault, in ms. */
  readonly lifetimeMsMax: number
  /** Mean pause between two records, in ms. */
  readonly sendPauseMs: number
}

interface RunningApplication {
  readonly application: Application
  readonly ended: Promise<void>
}

type TextTopic = TopicHandle<string, string>

const keyCount = 4
const lateShare = 0.2
const lateMsMax = 2000
const pollMs = 100
/** How long results may differ from the batch after every task has reached the end of its input. */
const convergeMsMax = 20_000
const stallMsMax = 5000
const faults = ['leave', 'kill', 'kill', 'power-loss', 'stall'] as const

export class StreamsWorkload implements ScenarioWorkload {
  readonly topics: readonly WorkloadTopic[]
  readonly #context: WorkloadContext
  readonly #plan: StreamsPlan
  readonly #client: PortableClient
  readonly #consumers: Consumer[] = []
  readonly #stopReading = new AbortController()
  readonly #reading: Promise<unknown>[] = []
  /** The input as the workload's consumers received it, by topic and partition. */
  readonly #input = new Map(
    [lefts, rights].map((topic) => [topic, new Map<number, TextRecord[]>()]),
  )
  /** The value of the last record in each input partition. */
  readonly #lastValues = new Set<string>()
  readonly #results = new Map<ResultTopic, Map<string, string[]>>()
  readonly #applications = new Set<Application>()
  readonly #counts = new Map<string, number>()
  #readCount = 0
  #newestMs = 0
  #isFinishing = false
  #pendingWork: string | undefined = 'the application is still running'
  #failure: { readonly cause: unknown } | undefined
  #violation: Violation | undefined

  constructor(context: WorkloadContext, plan: StreamsPlan) {
    const { cluster } = context
    this.#context = context
    this.#plan = plan
    const { partitionCount } = plan
    const results = plan.operators.results.map((name) => resultTopics[name])
    this.topics = [lefts, rights, ...results].map(({ name }) => ({ name, partitionCount }))
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.#client = new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
  }

  start(): void {
    const { random } = this.#context.cluster.scheduler
    for (const [topic, partitions] of this.#input)
      this.#read(topic, (partition, record) => {
        partitions.getOrInsert(partition, []).push(record)
      })
    for (const name of this.#plan.operators.results)
      this.#read(resultTopics[name], (_, record) => {
        addResult(this.#results, name, record)
      })
    const writing = this.#write(random.fork('writer'))
    const slots = Array.from({ length: this.#plan.processCount }, async (_, index) =>
      this.#runSlot(random.fork(`process/${index}`)),
    )
    // `#drain` awaits the slots only after the input has ended, and a slot can fail before that.
    for (const slot of slots) this.#spawn(slot)
    this.#spawn(this.#drain(writing, slots))
  }

  finish(): void {
    this.#isFinishing = true
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#pendingWork
  }

  async close(): Promise<readonly Violation[]> {
    this.#stopReading.abort()
    await Promise.all(this.#consumers.map(async (consumer) => consumer.close()))
    await Promise.all(this.#reading)
    await this.#client.close()
    return this.#violation === undefined ? [] : [this.#violation]
  }

  counts(): Readonly<Record<string, number>> {
    return { ...Object.fromEntries(this.#counts), 'streams records read': this.#readCount }
  }

  /** Writes records with few distinct keys until the faults have ended. Some timestamps are out of order. */
  async #write(random: Random): Promise<void> {
    const { clock } = this.#context.cluster
    const producer = this.#client.producer({ deliveryTimeoutMs: 8000, requestTimeoutMs: 1000 })
    const sends = new Set<Promise<unknown>>()
    let count = 0
    for (; !this.#isFinishing; count++) {
      const isLeft = random.chance(0.6)
      const lateMs = random.below(random.chance(lateShare) ? lateMsMax : 20)
      const record = {
        key: `k${random.below(keyCount)}`,
        value: `${isLeft ? 'l' : 'r'}${count}`,
        timestampMs: clock.wallMs() - lateMs,
      }
      this.#newestMs = Math.max(this.#newestMs, record.timestampMs)
      const sent: Promise<unknown> = producer
        .send(isLeft ? lefts : rights, record)
        .catch(assertSdkError)
        .finally(() => sends.delete(sent))
      sends.add(sent)
      await sleep(clock, random.next() * 2 * this.#plan.sendPauseMs)
    }
    await Promise.all(sends)
    for (const topic of [lefts, rights])
      for (let partition = 0; partition < this.#plan.partitionCount; partition++)
        await this.#writeLast(producer, topic, {
          partition,
          value: `${topic === lefts ? 'l' : 'r'}${count++}`,
        })
    await producer.close().catch(assertSdkError)
  }

  /**
   * Ends an input partition with an acknowledged record. Until then, requests that timed out may still reach the
   * partition. After a later record from the same producer, the partition rejects them.
   */
  async #writeLast(
    producer: Producer,
    topic: TextTopic,
    { partition, value }: { readonly partition: number; readonly value: string },
  ): Promise<void> {
    const { clock } = this.#context.cluster
    for (let isWritten = false; !isWritten;) {
      const timestampMs = Math.max(clock.wallMs(), this.#newestMs + 1)
      const record = { key: `${endKeyPrefix}${partition}`, partition, value, timestampMs }
      try {
        await producer.send(topic, record)
        isWritten = true
      } catch (cause) {
        assertSdkError(cause)
        await sleep(clock, pollMs)
      }
    }
    this.#lastValues.add(value)
  }

  /** Runs a succession of processes in one slot. Resolves with the last one when the faults have ended. */
  async #runSlot(random: Random): Promise<RunningApplication> {
    const { cluster } = this.#context
    let machine: SimMachine | undefined
    for (;;) {
      const application = new Application(cluster, this.#plan, machine)
      this.#applications.add(application)
      const ended = application.run()
      this.#spawn(ended)
      let fault: (typeof faults)[number] = 'stall'
      while (fault === 'stall') {
        await sleep(cluster.clock, random.next() * this.#plan.lifetimeMsMax)
        if (this.#isFinishing) return { application, ended }
        fault = faults[random.below(faults.length)] ?? 'leave'
        // Without transactions, nothing fences a process that resumes after its tasks were reassigned.
        if (fault === 'stall' && !this.#plan.isExactlyOnce) fault = 'kill'
        this.#count(`${fault} in streams`)
        if (fault === 'stall') await this.#stall(application.machine, random)
      }
      if (fault === 'leave') {
        application.stop()
        await ended
      } else if (fault === 'kill') application.machine.kill()
      else application.machine.powerOff()
      this.#applications.delete(application)
      machine = this.#plan.hasDisk ? application.machine : undefined
    }
  }

  async #stall(machine: SimMachine, random: Random): Promise<void> {
    const process = machine.process()
    process?.pause()
    await sleep(this.#context.cluster.clock, random.next() * stallMsMax)
    process?.resume()
  }

  async #drain(
    writing: Promise<void>,
    slots: readonly Promise<RunningApplication>[],
  ): Promise<void> {
    const { clock } = this.#context.cluster
    this.#pendingWork = 'the input has not ended'
    await writing
    const running = await Promise.all(slots)
    for (;;) {
      this.#pendingWork = this.#laggingTask()
      if (this.#pendingWork === undefined) break
      await sleep(clock, pollMs)
    }
    this.#pendingWork = 'the results have not been compared yet'
    let mismatch = await this.#difference()
    for (const { application } of running) application.stop()
    await Promise.all(running.map(async ({ ended }) => ended))
    mismatch ??= await this.#difference()
    if (mismatch !== undefined) this.#violation = { rule: 'batch', message: mismatch }
    this.#pendingWork = undefined
  }

  /** Describes a task that is not running or is lagging. Returns undefined if there is none. */
  #laggingTask(): string | undefined {
    const tasks = [...this.#applications].flatMap((application) => application.tasks())
    const running = new Map(
      tasks.filter(({ state }) => state === 'running').map((task) => [task.task, task]),
    )
    for (const { id } of topologyOf(this.#plan.operators).subtopologies)
      for (let partition = 0; partition < this.#plan.partitionCount; partition++) {
        const task = running.get(`${id}_${partition}`)
        if (task === undefined) return `task ${id}_${partition} is not running`
        if (task.lag > 0) return `task ${task.task} is ${task.lag} records behind`
      }
    return undefined
  }

  /** Waits until the results equal those of the batch. On timeout, describes the difference. */
  async #difference(): Promise<string | undefined> {
    const { clock } = this.#context.cluster
    const { operators, isExactlyOnce } = this.#plan
    const endAtMs = clock.nowMs() + convergeMsMax
    for (;;) {
      const readCount = this.#readCount
      const input = {
        lefts: this.#input.get(lefts) ?? new Map(),
        rights: this.#input.get(rights) ?? new Map(),
      }
      const mismatch =
        this.#unread(input) ??
        differenceOf(this.#results, batchResults(operators, input), {
          isExactlyOnce,
          operators,
          ...input,
        })
      if (mismatch === undefined || clock.nowMs() > endAtMs) return mismatch
      while (this.#readCount === readCount && clock.nowMs() <= endAtMs) await sleep(clock, pollMs)
    }
  }

  /** Describes input that the workload's consumers have not received yet. Returns undefined if they have all of it. */
  #unread(input: Readonly<Record<'lefts' | 'rights', InputRecords>>): string | undefined {
    const read = [...input.lefts.values(), ...input.rights.values()].map((all) => all.at(-1)?.value)
    const missing = [...this.#lastValues].find((value) => !read.includes(value))
    return missing === undefined ? undefined : `the input has not been read up to ${missing}`
  }

  /** Consumes a topic from the beginning, in the background. */
  #read(topic: TextTopic, onRecord: (partition: number, record: TextRecord) => void): void {
    const { signal } = this.#stopReading
    const consumer = this.#client.consumer({ from: 'beginning', requestTimeoutMs: 1000 })
    this.#consumers.push(consumer)
    const consume = async (): Promise<void> => {
      for await (const batch of consumer.batches(topic, { signal }))
        for (const { key = '', value, timestampMs } of batch) {
          this.#readCount++
          onRecord(batch.partition, { key, value, timestampMs })
        }
    }
    const read = async (): Promise<void> => {
      while (!signal.aborted) {
        await consume().catch(assertSdkError)
        await sleep(this.#context.cluster.clock, pollMs, signal)
      }
    }
    this.#reading.push(read())
  }

  /** Runs `work` without awaiting it, because the promises of a killed process never settle. */
  #spawn(work: Promise<unknown>): void {
    work.catch((cause: unknown) => {
      this.#failure ??= { cause }
    })
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1)
  }
}
