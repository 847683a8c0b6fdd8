/** Sets up and tears down the base workload of a cluster seed: its topics, producers, consumer and operator jobs. */
import { type MetadataImage } from '../../../../src/cluster/metadata/core/image/image.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type HistoryChecker } from '../checker/history-checker.ts'
import { type RetentionChecker } from '../checker/retention-checker.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ClusterShape, topicConfigOf } from '../../../../src/testkit/sim/cluster-shape.ts'
import { type ClusterMonitor } from './cluster-monitor.ts'
import { partitionsOf, type ImagePartition } from './final-state.ts'
import { operatorJobs } from './operators.ts'
import { type DeletionContext, RecordDeletions } from './record-deletions.ts'
import { JobRunner } from './job-runner.ts'
import {
  WorkloadConsumer,
  WorkloadProducer,
  type WorkloadDeps,
  type WorkloadTopic,
} from './workload.ts'

const retryPauseMs = 200

/** What a workload needs: the cluster, its configuration, and the checkers that receive the clients' observations. */
export interface WorkloadContext {
  readonly cluster: SimCluster
  readonly shape: ClusterShape
  readonly monitor: ClusterMonitor
  readonly history: HistoryChecker
  readonly retention: RetentionChecker
  /** Increments the counter of a rare event. */
  readonly count: (name: string) => void
  /** True while a node is in controlled shutdown. Its logs may then close while a checker is reading them. */
  readonly isStopping: () => boolean
}

/** The base workload of one seed. */
export class Workload {
  readonly #producers: readonly WorkloadProducer[]
  readonly #consumer: WorkloadConsumer
  readonly #clients: readonly PortableClient[]
  readonly #topics: readonly WorkloadTopic[]
  readonly #jobs: readonly JobRunner[]
  readonly #stopDeleting: () => Promise<void>
  readonly #running: Promise<unknown>
  #isFinished = false
  #failure: { readonly cause: unknown } | undefined

  constructor(parts: {
    readonly producers: readonly WorkloadProducer[]
    readonly consumer: WorkloadConsumer
    readonly clients: readonly PortableClient[]
    readonly topics: readonly WorkloadTopic[]
    readonly jobs: readonly JobRunner[]
    readonly stopDeleting: () => Promise<void>
    readonly clock: Clock
    readonly sendPauseMs: number
  }) {
    this.#producers = parts.producers
    this.#consumer = parts.consumer
    this.#clients = parts.clients
    this.#topics = parts.topics
    this.#jobs = parts.jobs
    this.#stopDeleting = parts.stopDeleting
    this.#running = Promise.all([
      ...parts.producers.map(async (producer) => producer.run(parts.sendPauseMs)),
      ...parts.topics.map(async ({ name }) => parts.consumer.run(name)),
      ...parts.jobs.map(async (runner) => runner.run(parts.clock)),
    ]).catch((cause: unknown) => {
      this.#failure = { cause }
    })
  }

  /** Returns the partitions of the workload's topics in an image. */
  partitions(image: MetadataImage | undefined): readonly ImagePartition[] {
    return partitionsOf(image).filter(({ topic }) =>
      this.#topics.some(({ name }) => name === topic),
    )
  }

  /** Returns the offset after the last record that the consumer received. */
  consumedTo(partition: string): number {
    return this.#consumer.position(partition)
  }

  /** True once every send has completed and every partition has accepted a new record afterwards. */
  isFinished(): boolean {
    if (this.#failure !== undefined) throw this.#failure.cause
    return this.#isFinished
  }

  /** Stops sends and deletions. Then sends one more record to every partition, repeating until all are acknowledged. */
  async finish(): Promise<void> {
    for (const producer of this.#producers) producer.stop()
    for (const runner of this.#jobs) runner.stop()
    await Promise.all(this.#producers.map(async (producer) => producer.settled()))
    await this.#stopDeleting()
    const [first] = this.#producers
    while (first !== undefined && !(await first.sendToAll()));
    this.#isFinished = true
  }

  async close(): Promise<void> {
    await Promise.all(this.#producers.map(async (producer) => producer.close()))
    await this.#consumer.close()
    await this.#running
    if (this.#failure !== undefined) throw this.#failure.cause
    await Promise.all(this.#clients.map(async (client) => client.close()))
  }
}

/** Returns the topics of the base workload. */
export function topicsOf({ partitionCounts }: ClusterShape): readonly WorkloadTopic[] {
  return partitionCounts.map((partitionCount, index) => ({
    name: `topic-${index}`,
    partitionCount,
  }))
}

/**
 * Creates the workload's topics and `extraTopics`, and starts the clients. Returns undefined if the cluster does not
 * come up in time.
 */
export async function startWorkload(
  context: WorkloadContext,
  {
    msMax,
    extraTopics,
  }: { readonly msMax: number; readonly extraTopics: readonly WorkloadTopic[] },
): Promise<Workload | undefined> {
  const { cluster, shape, monitor, history } = context
  const newClient = (clientId: string): PortableClient =>
    new PortableClient(cluster.clientPorts(), {
      bootstrap: cluster.bootstrap().map(({ host, port }) => `${host}:${port}`),
      clientId,
      rack: shape.clientRack ?? '',
      requestTimeoutMs: 3000,
    })
  const topics = topicsOf(shape)
  const admin = newClient('admin')
  if (!(await createTopics(admin, [...topics, ...extraTopics], { context, msMax })))
    return undefined
  const parts = {
    topics,
    clock: cluster.clock,
    isCompacted: shape.compaction !== undefined,
    hasLargeValues: shape.deletion !== undefined,
    record: (event: Parameters<HistoryChecker['observe']>[0]) => {
      history.observe(event)
      context.retention.observe(event, cluster.scheduler.nowMs())
    },
    highWatermarkOf: (topic: string, partition: number) =>
      monitor.highWatermarkOf(topic, partition),
  }
  const clients = Array.from({ length: shape.producerCount + 1 }, (_, index) =>
    newClient(`client-${index}`),
  )
  const [consumerClient, ...producerClients] = clients
  const producers = producerClients.map(
    (client, index) =>
      new WorkloadProducer(parts, `p${index}`, client, cluster.scheduler.random.fork(`p${index}`)),
  )
  return new Workload({
    producers,
    consumer: new WorkloadConsumer(parts, 'c', consumerClient ?? admin),
    clients: [admin, ...clients],
    topics,
    jobs: backgroundJobs(context, admin, parts, [...topics, ...extraTopics]),
    stopDeleting: async () => {
      if (shape.deletion === undefined) return
      if (shape.deletion.awaitsRetention) await awaitRetention(admin, topics, cluster.clock)
      for (const { name } of topics) await disableRetention(admin, name)
    },
    clock: cluster.clock,
    sendPauseMs: shape.sendPauseMs,
  })
}

/** Returns the seed's operator jobs, plus the job that deletes records. */
function backgroundJobs(
  { cluster, shape, monitor, count }: WorkloadContext,
  client: PortableClient,
  deps: WorkloadDeps,
  movable: readonly WorkloadTopic[],
): readonly JobRunner[] {
  const runners = operatorJobs(
    { cluster, shape, movable, count, image: () => monitor.image() },
    client,
  )
  if (shape.deletion === undefined) return runners
  const deleted: DeletionContext['deleted'] = (topic, partition, before) => {
    monitor.deleted(topic, partition, before)
  }
  const random = cluster.scheduler.random.fork('deletions')
  const job = new RecordDeletions(client, random, { deps, deleted })
  return [...runners, new JobRunner(job, { random, pauseMsMax: 1500 })]
}

/** Waits until retention has deleted every record. */
async function awaitRetention(
  { admin }: PortableClient,
  topics: readonly WorkloadTopic[],
  clock: Clock,
): Promise<void> {
  const isEmpty = async (topic: string): Promise<boolean> => {
    const starts = await admin.listOffsets(topic, { type: 'earliest' })
    const ends = await admin.listOffsets(topic, { type: 'latest' })
    return starts.every(({ offset }, index) => offset === ends[index]?.offset)
  }
  const onError = (cause: unknown): boolean => {
    if (cause instanceof SluiceError) return false
    throw cause
  }
  for (const { name } of topics)
    while (!(await isEmpty(name).catch(onError))) await sleep(clock, retryPauseMs)
}

/** Disables a topic's retention, retrying until it succeeds. */
async function disableRetention(client: PortableClient, topic: string): Promise<void> {
  for (;;)
    try {
      const changes = { 'retention.ms': '-1', 'retention.bytes': '-1' }
      await client.admin.alterConfig({ type: 'topic', name: topic }, changes)
      return
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
    }
}

async function createTopics(
  admin: PortableClient,
  topics: readonly WorkloadTopic[],
  limits: { readonly context: WorkloadContext; readonly msMax: number },
): Promise<boolean> {
  const { cluster, shape, monitor } = limits.context
  const endAtMs = cluster.scheduler.nowMs() + limits.msMax
  for (const topic of topics)
    while (!(await tryCreateTopic(admin, topic, shape))) {
      if (cluster.scheduler.nowMs() > endAtMs) return false
      await sleep(cluster.clock, retryPauseMs)
    }
  const hasLeaders = (): boolean =>
    partitionsOf(monitor.image()).every(({ registration }) => registration.leader !== undefined)
  while (!hasLeaders() && cluster.scheduler.nowMs() < endAtMs)
    await sleep(cluster.clock, retryPauseMs)
  return hasLeaders()
}

async function tryCreateTopic(
  admin: PortableClient,
  topic: WorkloadTopic,
  shape: ClusterShape,
): Promise<boolean> {
  const { name, partitionCount } = topic
  try {
    const [{ replicationFactor }, config] = [shape, topicConfigOf(shape)]
    await admin.admin.createTopic(name, { partitions: partitionCount, replicationFactor, config })
    return true
  } catch (cause) {
    if (!(cause instanceof SluiceError)) throw cause
    return cause.code === 'TOPIC_ALREADY_EXISTS'
  }
}
