/**
 * The client workload of a chaos run. It runs the simulator's workloads with the real SDK against a real cluster, and
 * passes every event to the history checker.
 */
import { seededRandom } from '../../src/base/random.ts'
import { type Client, type ClientOptions, type ProducerOptions } from '../../src/app/sdk/index.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { JobRunner } from '../sim/scenarios/cluster/job-runner.ts'
import { TopicChurn } from '../sim/scenarios/cluster/topic-churn.ts'
import {
  WorkloadConsumer,
  WorkloadProducer,
  type WorkloadDeps,
} from '../sim/scenarios/cluster/workload.ts'
import { type HistoryEvent, type Violation } from '../../src/testkit/sim/history.ts'
import { HistoryChecker } from '../sim/scenarios/checker/history-checker.ts'
import { AuxiliaryClients } from './clients/auxiliary-clients.ts'
import { type ChaosPlan } from './plan.ts'
import { workTopic } from './roles.ts'
import { type Until } from './until.ts'
import { quietClient } from './clients/quiet-client.ts'
import { readToEnds } from './clients/read-to-ends.ts'

/** Slow enough for a small host. The run tests faults, not throughput. */
const sendPauseMs = 100
const churnPauseMsMax = 3000
const replicationFactor = 3
const finishMsMax = 90_000

/** Producers, a consumer, the auxiliary clients, and topics that are repeatedly created and deleted. */
export class Workload {
  readonly history: HistoryEvent[] = []
  readonly checker = new HistoryChecker()
  readonly #plan: ChaosPlan
  readonly #client: Client
  readonly #clients: readonly Client[]
  readonly #producers: readonly WorkloadProducer[]
  /** Sends only on request, with the SDK's default timeouts. */
  readonly #probe: WorkloadProducer
  readonly #consumer: WorkloadConsumer
  readonly #churn: JobRunner
  readonly #auxiliary: AuxiliaryClients
  readonly #running: Promise<unknown>
  /** The start time of each pending send, and per partition the latest start time of an acknowledged send. */
  readonly #pendingSends = new Map<string, { readonly partition: string; readonly atMs: number }>()
  readonly #acknowledged = new Map<string, number>()

  /** Starts the clients immediately. The work topic must exist. */
  constructor(plan: ChaosPlan, clientOptions: ClientOptions) {
    this.#plan = plan
    const random = seededRandom(`workload/${plan.seed}`)
    const clock = systemClock()
    const deps: WorkloadDeps = {
      topics: [{ name: workTopic, partitionCount: plan.partitionCount }],
      clock,
      isCompacted: false,
      hasLargeValues: false,
      record: (event) => {
        this.#record(event)
      },
      highWatermarkOf: () => Infinity,
    }
    const newClient = (clientId: string): Client => quietClient(clientOptions, clientId)
    const [consumerClient, churnClient] = [newClient('consumer'), newClient('churn')]
    const producerClients = Array.from({ length: plan.producerCount }, (_, index) =>
      newClient(`producer-${index}`),
    )
    this.#client = consumerClient
    this.#clients = [consumerClient, churnClient, ...producerClients]
    this.#producers = producerClients.map(
      (client, index) => new WorkloadProducer(deps, `p${index}`, client, random.fork(`p${index}`)),
    )
    const probeClient = {
      producer: (options?: ProducerOptions) =>
        churnClient.producer({ acks: 'all', idempotent: options?.idempotent ?? true }),
    }
    this.#probe = new WorkloadProducer(deps, 'probe', probeClient, random.fork('probe'))
    this.#consumer = new WorkloadConsumer(deps, 'c', consumerClient)
    this.#churn = new JobRunner(
      new TopicChurn(churnClient, random.fork('churn'), replicationFactor),
      {
        random: random.fork('churn-pauses'),
        pauseMsMax: churnPauseMsMax,
      },
    )
    this.#auxiliary = new AuxiliaryClients(plan, clientOptions, {
      random: random.fork('guests'),
      clock,
    })
    this.#running = Promise.all([
      this.#auxiliary.run(),
      ...this.#producers.map(async (producer) => producer.run(sendPauseMs)),
      this.#consumer.run(workTopic),
      this.#churn.run(clock),
    ])
    this.#running.catch(() => undefined) // `close` rethrows the error.
  }

  /** Sends a record to every partition with the default timeouts, and resolves when all sends have ended. */
  async probe(): Promise<void> {
    await this.#probe.sendToAll()
  }

  /** Returns the partitions that have not acknowledged any record sent after `atMs`. */
  stalledSince(atMs: number): readonly number[] {
    return Array.from({ length: this.#plan.partitionCount }, (_, partition) => partition).filter(
      (partition) => (this.#acknowledged.get(`${workTopic}-${partition}`) ?? -1) < atMs,
    )
  }

  /**
   * Stops the producers, writes a last record to every partition and waits for the consumer to reach the end. Then adds
   * the final reads to the history and returns all violations.
   */
  async finish(until: Until): Promise<readonly Violation[]> {
    const { admin } = this.#client
    for (const producer of this.#producers) producer.stop()
    this.#churn.stop()
    await Promise.all(this.#producers.map(async (producer) => producer.settled()))
    await until('every partition accepts a last record', finishMsMax, async () =>
      (await this.#producers[0]?.sendToAll()) === true ? true : undefined,
    )
    const ends = await until(
      'the end offsets of all partitions are known',
      finishMsMax,
      async () => {
        const found = await admin.listOffsets(workTopic, { type: 'latest' })
        return found.every(({ offset }) => offset !== undefined) ? found : undefined
      },
    )
    await until('the consumer reaches the end', finishMsMax, async () =>
      Promise.resolve(
        ends.every(
          ({ partition, offset = 0 }) =>
            this.#consumer.position(`${workTopic}-${partition}`) >= offset,
        ) || undefined,
      ),
    )
    const endOf = new Map(ends.map((end) => [end.partition, end.offset ?? 0]))
    const finalRead = await readToEnds(this.#client, workTopic, endOf)
    for (const [partition, records] of finalRead)
      this.#record({
        type: 'final-read',
        partition: `${workTopic}-${partition}`,
        logStartOffset: 0,
        records,
      })
    return [...(await this.#auxiliary.finish(endOf, until)), ...this.checker.finish()]
  }

  /** Checks the account balances and returns the violations. */
  async audit(until: Until): Promise<readonly Violation[]> {
    return this.#auxiliary.audit(until)
  }

  /** Summarizes the work of the auxiliary clients in one line. */
  summary(): string {
    return this.#auxiliary.summary()
  }

  /** Describes the current state of groups and transactions, as evidence of a failure. */
  async describeState(): Promise<unknown> {
    return this.#auxiliary.describeState()
  }

  /** Closes all clients. Rejects if one failed with an error that no cluster fault can explain. */
  async close(): Promise<void> {
    for (const producer of this.#producers) producer.stop()
    this.#churn.stop()
    await this.#consumer.close()
    await this.#auxiliary.close()
    await Promise.all([...this.#producers, this.#probe].map(async (producer) => producer.close()))
    await this.#running
    await Promise.all(this.#clients.map(async (client) => client.close()))
  }

  #record(event: HistoryEvent): void {
    this.history.push(event)
    this.checker.observe(event)
    if (event.type === 'send-invoked') {
      this.#pendingSends.set(event.value, { partition: event.partition, atMs: performance.now() })
    } else if (event.type === 'send-ok') {
      const sent = this.#pendingSends.get(event.value)
      this.#pendingSends.delete(event.value)
      if (sent !== undefined)
        this.#acknowledged.set(
          sent.partition,
          Math.max(sent.atMs, this.#acknowledged.get(sent.partition) ?? -1),
        )
    }
  }
}
