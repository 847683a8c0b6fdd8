/** A fixture for tests that send individual requests to a small simulated cluster, without the SDK. */
import { present } from '../../../../src/base/assert.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import {
  epoch,
  offset,
  partitionIndex,
  type Offset,
  type TopicId,
} from '../../../../src/base/id.ts'
import { type ApiName, type Apis } from '../../../../src/protocol/core/api/apis.ts'
import { type ErrorCode, type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type PartitionFetched } from '../../../../src/protocol/core/api/fetch.ts'
import { type Hello } from '../../../../src/protocol/core/api/hello.ts'
import { type PartitionDescription } from '../../../../src/protocol/core/api/metadata.ts'
import { type Acks, type PartitionProduced } from '../../../../src/protocol/core/api/produce.ts'
import { forEachBatch, baseOffset } from '../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Ports } from '../../../../src/ports/ports.ts'
import { type Channel } from '../../../../src/ports/transport.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import {
  SimCluster,
  type ClusterNode,
  type PortsHook,
} from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ServedRequest } from '../../../../src/testkit/sim/network/sim-connection.ts'
import { SimScheduler } from '../../../../src/testkit/sim/runtime/sim-scheduler.ts'

const host = openSimHost()
const clientHello: Hello = { protocolMin: 1, protocolMax: 1, clientId: 'test', features: [] }

interface ClusterSize {
  readonly brokerCount: number
  readonly voterCount: number
}

/** Runs a test once all brokers of a new cluster are unfenced. By default, every broker is also a voter. */
export async function withBrokers(
  size: number | ClusterSize,
  body: (fixture: BrokerFixture) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
  portsOf: PortsHook = (_, __, ports) => ports,
): Promise<void> {
  const counts = typeof size === 'number' ? { brokerCount: size, voterCount: size } : size
  const scheduler = new SimScheduler({ seed: `broker/${counts.brokerCount}`, host })
  const violations: Violation[] = []
  const served: ServedRequest[] = []
  const cluster = new SimCluster(scheduler, shapeOf(counts, settings), {
    violate: (violation) => violations.push(violation),
    onResponse: (response) => served.push(response),
    portsOf,
  })
  await scheduler.run(
    async () => {
      await cluster.format()
      for (const node of cluster.nodes) cluster.start(node)
      const fixture = new BrokerFixture(cluster, served)
      await fixture.until(() => cluster.nodes.every((node) => fixture.isRunning(node)))
      await body(fixture)
    },
    { virtualMsMax: 3_600_000, eventCountMax: 2_000_000 },
  )
  if (violations.length > 0) throw new Error(violations.map(({ message }) => message).join('\n'))
}

export class BrokerFixture {
  readonly cluster: SimCluster
  /** Every request that a broker has served, including those from other brokers. */
  readonly served: readonly ServedRequest[]
  readonly #ports: Ports
  readonly #channels = new Map<string, Channel>()

  constructor(cluster: SimCluster, served: readonly ServedRequest[]) {
    this.cluster = cluster
    this.served = served
    this.#ports = cluster.clientPorts()
  }

  nowMs(): number {
    return this.#ports.clock.nowMs()
  }

  async sleep(ms: number): Promise<void> {
    await sleep(this.#ports.clock, ms)
  }

  /** Polls a condition. The scheduler's time limit fails the test if it never holds. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.sleep(5)
  }

  isRunning(node: ClusterNode): boolean {
    return node.node?.status().broker?.state === 'running'
  }

  node(id: number): ClusterNode {
    return present(
      this.cluster.nodes.find(({ planned }) => planned.id === id),
      `node ${id}`,
    )
  }

  /** A broker's replica of a partition. */
  replica(id: number, topicName: string, partition = 0): HostedPartition | undefined {
    const hosted = [...(this.node(id).node?.internals().hosted() ?? [])]
    return hosted.find((one) => one.topicName === topicName && one.partition === partition)
  }

  /** Sends a request to one broker. A transport failure is returned as `BROKER_NOT_AVAILABLE`. */
  async request<A extends ApiName>(
    id: number,
    api: A,
    request: Apis[A]['request'],
    options: { readonly timeoutMs?: number; readonly hello?: Hello } = {},
  ): Promise<Outcome<Apis[A]['response']>> {
    try {
      const channel = this.#channel(id, options.hello ?? clientHello)
      return await channel.request(api, request, { timeoutMs: options.timeoutMs ?? 30_000 })
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return { ok: false, code: 'BROKER_NOT_AVAILABLE', message: cause.code }
    }
  }

  /** Creates a topic with one partition on these replicas, and waits until all of them host it. */
  async topic(
    name: string,
    replicas: readonly number[],
    configs: Readonly<Record<string, string>> = {},
  ): Promise<TopicId> {
    const assignments = [replicas.map((id) => this.node(id).planned.id)] as never
    const outcome = await this.request(this.anyRunning(), 'create-topics', {
      topics: [{ name, assignments, configs }],
      validateOnly: false,
    })
    const created = outcome.ok ? outcome.value.topics[0] : undefined
    const topicId = present(created?.topicId, `a topic ${JSON.stringify(outcome)}`)
    await this.until(() => replicas.every((id) => this.replica(id, name)?.state.registration()))
    return topicId
  }

  /** Returns the latest state of partition 0 across all brokers, because a partitioned broker has stale metadata. */
  async describe(name: string): Promise<PartitionDescription> {
    const running = this.cluster.nodes.filter((node) => this.isRunning(node))
    const requests = running.map(async ({ planned }) =>
      this.request(planned.id, 'metadata', { topics: [name] }),
    )
    const responses = (await Promise.all(requests)).flatMap((outcome) =>
      outcome.ok ? [outcome.value] : [],
    )
    const newest = responses.sort((left, right) => right.metadataOffset - left.metadataOffset)[0]
    return present(newest?.topics[0]?.partitions[0], `partition 0 of ${name}`)
  }

  async leaderOf(name: string): Promise<number> {
    return present((await this.describe(name)).leader, `a leader of ${name}`)
  }

  /** Produces one batch to partition 0. */
  async produce(
    id: number,
    topicId: TopicId,
    options: {
      readonly values?: readonly string[]
      readonly bytes?: Uint8Array
      readonly acks?: Acks
      readonly timeoutMs?: number
      readonly partition?: number
    } = {},
  ): Promise<PartitionProduced | { readonly error: { readonly code: ErrorCode } }> {
    const records = options.bytes ?? batchOf(options.values ?? ['value'])
    const request = {
      acks: options.acks ?? ('all' as const),
      partitions: [{ topicId, partition: partitionIndex(options.partition ?? 0), records }],
    }
    const outcome = await this.request(id, 'produce', request, {
      timeoutMs: options.timeoutMs ?? 30_000,
    })
    if (!outcome.ok) return { error: { code: outcome.code } }
    return present(outcome.value.partitions[0], 'a partition response')
  }

  /** Fetches partition 0. Returns undefined if the request fails or the response omits the partition. */
  async fetch(
    id: number,
    topicId: TopicId,
    options: {
      readonly from?: number
      readonly waitMs?: number
      readonly leaderEpoch?: number
      readonly bytesMin?: number
      readonly isSuspect?: true
    } = {},
  ): Promise<PartitionFetched | undefined> {
    const { leaderEpoch, isSuspect } = options
    const outcome = await this.request(id, 'fetch', {
      waitMsMax: options.waitMs ?? 0,
      bytesMin: options.bytesMin ?? 1,
      bytesMax: 1_000_000,
      isolation: 'uncommitted',
      partitions: [
        {
          topicId,
          partition: partitionIndex(0),
          fetchOffset: offset(options.from ?? 0),
          bytesMax: 1_000_000,
          ...(leaderEpoch !== undefined && { leaderEpoch: epoch(leaderEpoch) }),
          ...(isSuspect && { isSuspect }),
        },
      ],
    })
    return outcome.ok ? outcome.value.partitions[0] : undefined
  }

  anyRunning(): number {
    const node = this.cluster.nodes.find((one) => this.isRunning(one))
    return present(node, 'a running broker').planned.id
  }

  #channel(id: number, hello: Hello): Channel {
    const node = this.node(id)
    const key = `${id}/${node.incarnation}/${hello.broker?.brokerId ?? hello.clientId}`
    const known = this.#channels.get(key)
    if (known !== undefined) return known
    const options = { host: node.host, port: 7092, hello, role: 'client' as const }
    const channel = this.#ports.transport.connect(options)
    this.#channels.set(key, channel)
    return channel
  }
}

export function batchOf(values: readonly string[], timestampMs = 1): Uint8Array {
  return encodeBatch({
    records: values.map((value) => ({ value: utf8(value), timestampMs })),
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
}

/** The base offsets of the fetched batches. */
export function offsetsOf(fetched: PartitionFetched | undefined): readonly Offset[] {
  const offsets: Offset[] = []
  for (const slice of fetched?.records ?? []) {
    forEachBatch(slice, (at) => offsets.push(baseOffset(slice, at)))
  }
  return offsets
}

function shapeOf(
  { brokerCount, voterCount }: ClusterSize,
  settings: Readonly<Record<string, string>>,
): ConstructorParameters<typeof SimCluster>[1] {
  return {
    nodes: Array.from({ length: brokerCount }, (_, index) => ({
      id: index + 1,
      roles: index < voterCount ? ['broker', 'controller'] : ['broker'],
    })),
    settings: { 'broker.session.timeout.ms': '3000', 'log.level': 'debug', ...settings },
    directories: settings['log.dirs']?.split(',') ?? ['/data'],
    delays: { usualMs: 0.2, slowChance: 0, slowMsMax: 0 },
  }
}

/** Changes a setting of a topic or a broker. */
export async function alter(
  fixture: BrokerFixture,
  on: number,
  name: string,
  change: { readonly key: string; readonly value: string; readonly type?: 'broker' },
): Promise<void> {
  const { key, value, type = 'topic' } = change
  const resources = [{ resource: { type, name } as const, changes: [{ key, value }] }]
  const outcome = await fixture.request(on, 'alter-configs', { resources, validateOnly: false })
  if (!outcome.ok) throw new Error(outcome.message)
}
