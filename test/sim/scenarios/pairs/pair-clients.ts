/**
 * The clients of the `pairs` scenario, with default options. Each partition has one writer, which sends one record at a
 * time, so that every record is a batch of its own. The writer of the offsets topic commits offsets instead.
 */
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type ClusterMonitor } from '../cluster/cluster-monitor.ts'
import { partitionsOf } from '../cluster/final-state.ts'
import { orUndefined } from '../recovery/operator.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type Injections, type PlacedPartition } from './injections.ts'
import { type PairChecker, type SentRecord } from './pair-checker.ts'
import { compactedTopic, type PairShape } from './pair-shape.ts'

export interface PairContext {
  readonly cluster: SimCluster
  readonly shape: PairShape
  readonly monitor: ClusterMonitor
  readonly injections: Injections
  readonly checker: PairChecker
  readonly count: (name: string) => void
}

export interface Writer {
  readonly target: PlacedPartition
  /** Returns false if the attempt failed. */
  readonly write: () => Promise<boolean>
  /** When the first attempt of the current write began. Undefined between two writes. */
  waitingSinceMs: number | undefined
  /** When the latest successful attempt began. */
  succeededFromMs: number
}

/** The records of each partition that are written before the first fault. */
export const preloadCount = 9
const extentRecordCount = 3
const pauseMsMax = 2000
const offsetsTopic = '__consumer_offsets'

export class PairClients {
  readonly client: PortableClient
  readonly #context: PairContext
  readonly #random: Random
  #writers: readonly Writer[] = []
  #running: Promise<unknown> | undefined
  readonly #stop = new AbortController()

  constructor(context: PairContext) {
    const { cluster } = context
    this.#context = context
    this.#random = cluster.scheduler.random.fork('clients')
    const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
    this.client = new PortableClient(cluster.clientPorts(), { bootstrap })
  }

  admin(): PortableClient['admin'] {
    return this.client.admin
  }

  writers(): readonly Writer[] {
    return this.#writers
  }

  recordPartitions(): readonly PlacedPartition[] {
    return this.#writers.map(({ target }) => target).filter(({ topic }) => topic !== offsetsTopic)
  }

  async createTopics(): Promise<void> {
    for (const { name, assignments, config } of this.#context.shape.topics)
      await this.client.admin.createTopic(name, { assignments, config })
    await this.#committer()()
  }

  /** Puts the first records of each partition into segment files, in several extents. Then starts the writers. */
  async start(): Promise<void> {
    const { cluster, monitor } = this.#context
    this.#writers = partitionsOf(monitor.image()).map(({ topic, partition }) => {
      const replicas = hostedReplicas(cluster, { topic, partition }).map(({ node, hosted }) => ({
        node,
        directory: hosted.log.directory().path,
      }))
      const target = { topic, partition, name: `${topic}-${partition}`, replicas }
      const write = topic === offsetsTopic ? this.#committer() : this.#producer(target)
      return { target, write, waitingSinceMs: undefined, succeededFromMs: 0 }
    })
    const { first, second } = this.#context.shape
    if (first === 'corruption' || second === 'corruption')
      await Promise.all(this.#writers.map(async (writer) => this.#preload(writer)))
    this.#running = Promise.all(this.#writers.map(async (writer) => this.#run(writer)))
  }

  /** Resolves when the writes in flight have ended. */
  async stop(): Promise<void> {
    this.#stop.abort()
    await this.#running
  }

  async #preload({ target, write }: Writer): Promise<void> {
    const { cluster } = this.#context
    if (target.topic === offsetsTopic) return
    for (let count = 1; count <= preloadCount; count++) {
      while (!(await write()));
      if (count % extentRecordCount !== 0) continue
      for (const { hosted } of hostedReplicas(cluster, target)) hosted.log.checkpointSoon()
      await sleep(cluster.clock, 20)
    }
  }

  async #run(writer: Writer): Promise<void> {
    const { clock } = this.#context.cluster
    const { signal } = this.#stop
    while (!signal.aborted) {
      const startedAtMs = clock.nowMs()
      writer.waitingSinceMs ??= startedAtMs
      const isDone = await writer.write()
      if (isDone) {
        writer.waitingSinceMs = undefined
        writer.succeededFromMs = startedAtMs
      }
      await sleep(clock, isDone ? this.#random.below(pauseMsMax) : 100, signal)
    }
  }

  #producer(target: PlacedPartition): Writer['write'] {
    const { checker, count } = this.#context
    const producer = this.client.producer({ compression: 'none' })
    let sentCount = 0
    return async () => {
      sentCount += 1
      const id = `<${target.name}.${sentCount}>`
      const record: SentRecord = { id, ...(target.topic === compactedTopic && this.#drawKey()) }
      checker.sent(target, record)
      const content =
        record.isTombstone === true
          ? { value: undefined, headers: [{ name: 'value', value: utf8(id) }] }
          : { value: utf8(id.padEnd(200)) }
      const key = record.key === undefined ? {} : { key: utf8(record.key) }
      const { topic, partition } = target
      const sent = await orUndefined(async () =>
        producer.send(topic, { ...content, ...key, partition }),
      )
      if (sent === undefined) return false
      record.offset = sent.offset
      count('acknowledged')
      return true
    }
  }

  /** Half of the keys are rarely used again, so that old records outlast compaction. */
  #drawKey(): Pick<SentRecord, 'key' | 'isTombstone'> {
    const random = this.#random
    const number = random.below(random.chance(0.5) ? 3 : 30)
    return { key: `key ${number}`, isTombstone: random.chance(0.2) }
  }

  #committer(): Writer['write'] {
    const groupId = 'readers'
    const coordinator = new CoordinatorClient(this.client.connection(), {
      type: 'group',
      key: groupId,
    })
    const topicId = present(this.#context.monitor.image()?.topicIds.get('plain'), 'the topic')
    let committed = 0
    return async () => {
      const position = { topicId, partition: partitionIndex(0), offset: offset(committed++) }
      const request = { groupId, partitions: [{ ...position, metadata: '' }] }
      const outcome = await orUndefined(async () =>
        coordinator.request('commit-offsets', request, { atMs: Infinity }),
      )
      return outcome?.ok === true && outcome.value.partitions[0]?.error === undefined
    }
  }
}

/** The replicas of a partition on the nodes that are running. */
export function hostedReplicas(
  cluster: SimCluster,
  { topic, partition }: Pick<PlacedPartition, 'topic' | 'partition'>,
): readonly { readonly node: number; readonly hosted: HostedPartition }[] {
  return cluster.nodes.flatMap((node) =>
    [...(cluster.partsOf(node)?.hosted() ?? [])]
      .filter((hosted) => hosted.topicName === topic && hosted.partition === partition)
      .map((hosted) => ({ node: node.planned.id, hosted })),
  )
}
