/**
 * The workload of the `transactions` scenario. Writers write to a ledger topic, members of a group copy it, and a
 * read_committed consumer observes both topics. Each writer and copier is a succession of incarnations with one
 * transactional ID. Some are killed, some are paused, and some keep running as zombies beside their successor. When the
 * faults have ended, the older incarnations stop, no open transaction may block consumers, and both topics are read
 * once more.
 */
import { PortableClient } from '../../../portable-client.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import {
  type HistoryEvent,
  type SeenRecord,
  type Violation,
} from '../../../../src/testkit/sim/history.ts'
import { TransactionChecker } from '../checker/transaction-checker.ts'
import { checkFinalState, partitionsOf } from '../cluster/final-state.ts'
import { type ScenarioWorkload } from '../cluster/scenario-workload.ts'
import { type WorkloadContext } from '../cluster/start-workload.ts'
import { WorkloadConsumer, type WorkloadTopic } from '../cluster/workload.ts'
import { type SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { Copier } from './copier.ts'
import { assertSdkError, type Incarnation, Writer, type WriterContext } from './writer.ts'

/** The configuration of a seed's transactions. */
export interface TransactionPlan {
  readonly ledger: WorkloadTopic
  readonly copies: WorkloadTopic
  readonly writerCount: number
  readonly copierCount: number
  readonly transactionTimeoutMs: number
  /** Maximum time until an incarnation is replaced, in ms. */
  readonly lifetimeMsMax: number
}

/** A writer or a copier. */
interface SimWorker {
  readonly machine: SimMachine
  readonly run: () => Promise<void>
  readonly stop: () => void
}

interface RunningWorker {
  readonly worker: SimWorker
  readonly ended: Promise<void>
}

type WorkerFactory = (identity: Incarnation) => SimWorker

const pollMs = 50
const faults = ['leave', 'kill', 'kill', 'stall', 'zombie'] as const
/** Separates a copied value from the name of the transaction that copied it. */
const copySeparator = ' by '

export class TransactionWorkload implements ScenarioWorkload {
  readonly topics: readonly WorkloadTopic[]
  readonly #context: WorkloadContext
  readonly #plan: TransactionPlan
  readonly #writerContext: WriterContext
  readonly #checker = new TransactionChecker()
  readonly #counts = new Map<string, number>()
  readonly #client: PortableClient
  readonly #reader: WorkloadConsumer
  readonly #finalReader: WorkloadConsumer
  /** The records of the final read, by partition. */
  readonly #finalRecords = new Map<string, SeenRecord[]>()
  readonly #seen = new Set<string>()
  readonly #copied = new Set<string>()
  readonly #running: Promise<unknown>[] = []
  #isFinishing = false
  #pendingWork: string | undefined = 'transactions are still running'
  #failure: { readonly cause: unknown } | undefined

  constructor(context: WorkloadContext, plan: TransactionPlan) {
    const { cluster, monitor } = context
    this.#context = context
    this.#plan = plan
    this.topics = [plan.ledger, plan.copies]
    const record: WriterContext['record'] = (event) => {
      if (event.type === 'ended') this.#count(event.outcome)
      this.#checker.observe(event)
    }
    const { ledger, copies, transactionTimeoutMs } = plan
    this.#writerContext = { cluster, ledger, copies, transactionTimeoutMs, record, monitor }
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const options = { bootstrap, rack: context.shape.clientRack ?? '', requestTimeoutMs: 3000 }
    this.#client = new PortableClient(cluster.clientPorts(), options)
    this.#reader = this.#newReader((partition, records) => {
      this.#checker.observe({ type: 'got', partition, records })
      for (const { value } of records) {
        this.#seen.add(value)
        const at = value.indexOf(copySeparator)
        if (at > 0) this.#copied.add(value.slice(0, at))
      }
    })
    this.#finalReader = this.#newReader((partition, records) => {
      this.#finalRecords.set(partition, [...(this.#finalRecords.get(partition) ?? []), ...records])
    })
  }

  start(): void {
    const { writerCount, copierCount } = this.#plan
    this.#startReader(this.#reader)
    const writers = this.#runSlots('writer', writerCount, (identity) => {
      return new Writer(this.#writerContext, identity)
    })
    const copiers = this.#runSlots('copier', copierCount, (identity) => {
      return new Copier(this.#writerContext, identity)
    })
    this.#spawn(this.#drain(writers, copiers))
  }

  finish(): void {
    this.#isFinishing = true
  }

  pendingWork(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#pendingWork
  }

  async close(): Promise<readonly Violation[]> {
    const { cluster, monitor } = this.#context
    await Promise.all([this.#reader.close(), this.#finalReader.close()])
    await Promise.all(this.#running)
    await this.#client.close()
    for (const [partition, records] of this.#finalRecords)
      this.#checker.observe({ type: 'read-at-last', partition, records })
    const partitions = partitionsOf(monitor.image()).filter(({ topic }) =>
      this.topics.some(({ name }) => name === topic),
    )
    const context = { cluster, partitions, compaction: undefined }
    const differences = await checkFinalState(context, () => undefined)
    return [...differences, ...this.#checker.finish(new Set(namesOf(this.#plan.ledger)))]
  }

  counts(): Readonly<Record<string, number>> {
    return { ...Object.fromEntries(this.#counts), copies: this.#copied.size }
  }

  /** Runs a succession of incarnations in each slot. Resolves with those that remain when the faults have ended. */
  async #runSlots(
    kind: string,
    count: number,
    createWorker: WorkerFactory,
  ): Promise<readonly RunningWorker[]> {
    const slots = Array.from({ length: count }, async (_, index) => {
      const transactionalId = `${kind}-${index}`
      return this.#runSlot(transactionalId, createWorker)
    })
    return (await Promise.all(slots)).flat()
  }

  async #runSlot(
    transactionalId: string,
    createWorker: WorkerFactory,
  ): Promise<readonly RunningWorker[]> {
    const { clock, scheduler } = this.#context.cluster
    const random = scheduler.random.fork(transactionalId)
    const { lifetimeMsMax, transactionTimeoutMs } = this.#plan
    const older: RunningWorker[] = []
    let newest = 0
    for (let count = 0; ; count++) {
      newest = count
      const isNewest = (): boolean => newest === count
      const name = `${transactionalId}/${count}`
      const worker = createWorker({ name, transactionalId, random: random.fork(name), isNewest })
      const ended = worker.run()
      this.#spawn(ended)
      const running = { worker, ended }
      await sleep(clock, random.next() * lifetimeMsMax)
      if (this.#isFinishing) {
        for (const { worker: old } of older) old.stop()
        return [...older, running]
      }
      const fault = faults[random.below(faults.length)] ?? 'leave'
      this.#count(`${fault} in transactions`)
      if (fault === 'kill') worker.machine.kill()
      else if (fault === 'zombie') older.push(running)
      else if (fault === 'leave') {
        worker.stop()
        older.push(running)
      } else {
        const process = worker.machine.process()
        process?.pause()
        await sleep(clock, random.next() * 2 * transactionTimeoutMs)
        process?.resume()
        older.push(running)
      }
    }
  }

  async #drain(
    writers: Promise<readonly RunningWorker[]>,
    copiers: Promise<readonly RunningWorker[]>,
  ): Promise<void> {
    const { ledger, copies } = this.#plan
    this.#pendingWork = 'writers have not ended'
    await ended(await writers)
    const producer = this.#client.producer({ deliveryTimeoutMs: 3000, requestTimeoutMs: 1000 })
    this.#pendingWork = `${ledger.name} has not been read to its end`
    await this.#allSeen(await writeEndRecords(ledger, producer))
    this.#pendingWork = `${ledger.name} has not been copied to its end`
    await this.#until(() => this.#isCopied())
    this.#pendingWork = 'copiers have not ended'
    await ended(await copiers)
    this.#pendingWork = `${copies.name} has not been read to its end`
    const ends = await writeEndRecords(copies, producer)
    await this.#allSeen(ends)
    this.#pendingWork = 'the final read is incomplete'
    this.#startReader(this.#finalReader)
    await this.#until(() => {
      const lastValues = new Set(
        [...this.#finalRecords.values()].map((records) => records.at(-1)?.value),
      )
      return ends.every((value) => lastValues.has(value)) && this.#isLedgerRead()
    })
    this.#pendingWork = undefined
  }

  #isCopied(): boolean {
    return [...this.#seen].every(
      (value) => value.includes(copySeparator) || this.#copied.has(value),
    )
  }

  #isLedgerRead(): boolean {
    return namesOf(this.#plan.ledger).every((partition) => {
      return this.#reader.position(partition) === this.#finalReader.position(partition)
    })
  }

  async #allSeen(values: readonly string[]): Promise<void> {
    await this.#until(() => values.every((value) => this.#seen.has(value)))
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await sleep(this.#context.cluster.clock, pollMs)
  }

  #newReader(
    onRecords: (partition: string, records: readonly SeenRecord[]) => void,
  ): WorkloadConsumer {
    const { cluster, monitor } = this.#context
    const parts = {
      topics: this.topics,
      clock: cluster.clock,
      isCompacted: false,
      hasLargeValues: false,
      record: (event: HistoryEvent) => {
        if (event.type === 'polled') onRecords(event.partition, event.records)
      },
      highWatermarkOf: (topic: string, partition: number) =>
        monitor.highWatermarkOf(topic, partition),
    }
    return new WorkloadConsumer(parts, 'committed', this.#client)
  }

  #startReader(reader: WorkloadConsumer): void {
    for (const { name } of this.topics) this.#spawn(reader.run(name))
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

async function ended(running: readonly RunningWorker[]): Promise<void> {
  for (const { worker } of running) worker.stop()
  await Promise.all(running.map(async (one) => one.ended))
}

/** Appends a sentinel record to each partition, and returns their values. */
async function writeEndRecords(
  { name, partitionCount }: WorkloadTopic,
  producer: Producer,
): Promise<readonly string[]> {
  const partitions = Array.from({ length: partitionCount }, (_, partition) => partition)
  return Promise.all(
    partitions.map(async (partition) => {
      for (let attempt = 0; ; attempt++)
        try {
          const value = `the end of ${name}-${partition}, ${attempt}`
          await producer.send(name, { value, partition })
          return value
        } catch (cause) {
          assertSdkError(cause)
        }
    }),
  )
}

function namesOf({ name, partitionCount }: WorkloadTopic): readonly string[] {
  return Array.from({ length: partitionCount }, (_, index) => `${name}-${index}`)
}
