/**
 * The fixture for tiered storage tests: a simulated cluster with an object store, which deletes local records as early
 * as possible.
 */
import { present } from '../../../../../src/base/assert.ts'
import { restoreKey } from '../../../../../src/config/record-origins.ts'
import { type Manifest } from '../../../../../src/features/tiered-storage/core/tiered/manifest.ts'
import {
  BackupReader,
  type TopicBackup,
} from '../../../../../src/features/tiered-storage/restore/backup-reader.ts'
import { type PortableClient } from '../../../../portable-client.ts'
import { serde } from '../../../../../src/client/serde.ts'
import { type HostedPartition } from '../../../../../src/log/partitions/hosted-partition.ts'
import { Bucket } from '../../../../../src/features/tiered-storage/broker/tiered/bucket.ts'
import { type ClusterNode } from '../../../../../src/testkit/sim/sim-cluster.ts'
import { SimObjectStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { manifestAt, prefixOf } from '../../../../sim/scenarios/tiered/stored-batches.ts'
import { onCluster, type ClusterFixture } from '../../../client/cluster-fixture.ts'

export const storeSettings = {
  'remote.log.storage.url': 's3://bucket',
  'remote.log.manager.task.interval.ms': '200',
  'remote.log.upload.interval.ms': '200',
  'remote.log.object.bytes': '4096',
  'remote.log.request.timeout.ms': '4000',
  'log.retention.check.interval.ms': '200',
  'file.delete.delay.ms': '1000',
  'transaction.state.log.num.partitions': '1',
  'auto.leader.rebalance.enable': 'false',
}

export const tiered = { 'remote.storage.enable': 'true', 'local.retention.bytes': '0' }

/** Runs a test on `nodeCount` nodes. */
export async function withTieredCluster(
  nodeCount: number,
  work: (fixture: TieredFixture) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  const options = { settings: { ...storeSettings, ...settings } }
  await onCluster(nodeCount, async (fixture) => work(new TieredFixture(fixture)), options)
}

/** Returns the values that `send` writes at offsets `from` up to `to`. */
export function numbers(from: number, to: number): readonly string[] {
  return Array.from({ length: to - from }, (_, index) => String(from + index))
}

/** Its methods refer to partition 0 of topic `t`, unless another topic is given. */
export class TieredFixture {
  readonly on: ClusterFixture
  readonly client: PortableClient
  readonly admin: PortableClient['admin']
  readonly store: SimObjectStore

  constructor(fixture: ClusterFixture) {
    this.on = fixture
    this.client = fixture.newClient()
    this.admin = this.client.admin
    this.store = fixture.cluster.find(SimObjectStore)
  }

  async create(
    replicas: readonly number[],
    config: Readonly<Record<string, string>> = {},
    name = 't',
  ): Promise<void> {
    await this.admin.createTopic(name, {
      assignments: [replicas],
      config: { ...tiered, ...config },
    })
  }

  async alter(changes: Readonly<Record<string, string | undefined>>, name = 't'): Promise<void> {
    await this.admin.alterConfig({ type: 'topic', name }, changes)
  }

  /** Sends a batch of 300 bytes for each number. */
  async send(from: number, to: number, topic = 't'): Promise<void> {
    await using producer = this.client.producer({ lingerMs: 0 })
    for (const value of numbers(from, to))
      await producer.send(topic, { value: value.padEnd(240), partition: 0 })
  }

  /** Reads all values up to the current end offset. */
  async values(
    isolation: 'committed' | 'uncommitted' = 'committed',
    topic = 't',
  ): Promise<readonly string[]> {
    await using consumer = this.client.consumer({ from: 'earliest', isolation, outOfRange: 'fail' })
    const values: string[] = []
    const handle = this.client.topic(topic, { value: serde.string })
    for await (const { value } of consumer.subscribe(handle, { until: 'end' }))
      values.push(value.trim())
    return values
  }

  async offsetOf(
    query: Parameters<TieredFixture['admin']['listOffsets']>[1],
    topic = 't',
  ): Promise<number | undefined> {
    return (await this.admin.listOffsets(topic, query))[0]?.offset
  }

  node(id: number): ClusterNode {
    return present(this.on.cluster.nodes[id - 1], `node ${id}`)
  }

  replica(id: number, topic = 't'): HostedPartition | undefined {
    const hosted = [...(this.on.cluster.partsOf(this.node(id))?.hosted() ?? [])]
    return hosted.find(({ topicName, partition }) => topicName === topic && partition === 0)
  }

  /** Waits until these brokers have none of the records below `end`. */
  async awaitLocalStart(ids: readonly number[], end: number, topic = 't'): Promise<void> {
    await this.on.until(() =>
      ids.every((id) => (this.replica(id, topic)?.log.startOffset() ?? 0) >= end),
    )
  }

  /** Kills a broker, and waits until another one leads. */
  async failOver(from: number, to: number): Promise<void> {
    this.on.cluster.stop(this.node(from), 'kill')
    await this.on.until(() => this.replica(to)?.state.leader() !== undefined)
  }

  /** Kills these nodes and starts them again, with `changes` to their settings. */
  restart(ids: readonly number[], changes: Partial<ClusterNode['settings']> = {}): void {
    for (const node of ids.map((id) => this.node(id))) {
      this.on.cluster.stop(node, 'kill')
      Object.assign(node, { settings: { ...node.settings, ...changes } })
      this.on.cluster.start(node)
    }
  }

  manifest(topic = 't'): Manifest | undefined {
    const [hosted] = this.on.cluster.nodes.flatMap(
      ({ planned }) => this.replica(planned.id, topic) ?? [],
    )
    const prefix = hosted && prefixOf(this.store, hosted)
    return prefix === undefined ? undefined : manifestAt(this.store, prefix)
  }

  /** Opens the store as a backup, and returns the first topic in it. */
  async openBackup(): Promise<{ backups: BackupReader; backup: TopicBackup }> {
    const { clock, entropy, openObjectStore } = this.on.cluster.clientPorts()
    const store = present(await openObjectStore?.(this.node(1).settings), 'a store')
    const { signal } = new AbortController()
    const backups = new BackupReader(new Bucket({ store, clock, entropy, signal, timeoutMs: 1000 }))
    // The target of an interrupted restore is uploaded too. The restore command skips it in the same way.
    const backup = (await backups.list()).topics.find(({ spec }) => !(restoreKey in spec.configs))
    return { backups, backup: present(backup, 'a backup') }
  }

  /** Returns the keys with this suffix. */
  keys(end: string): readonly string[] {
    return [...this.store.objects.keys()].filter((key) => key.endsWith(end))
  }
}
