/** Collects the input of `check-no-loss.ts` from a cluster. */
import { offsetsTopic } from '../../protocol/core/api/internal-topics.ts'
import { type Admin } from '../../client/admin/admin.ts'
import { brokersOutOfSync } from './check-cluster.ts'
import { standbyIds } from './check-demotions.ts'
import { type NoLossInfo, type PartitionProgress } from './check-no-loss.ts'

/** Describes a topic and, optionally, a group that consumes it. Rejects if either does not exist. */
export async function gatherNoLoss(
  admin: Admin,
  topic: string,
  groupName: string | undefined,
): Promise<NoLossInfo> {
  const { partitions } = await admin.describeTopic(topic)
  const entries = await admin.describeConfig({ type: 'topic', name: topic })
  const config = new Map(entries.map(({ key, value }) => [key, value]))
  const { brokers, controllerId } = await admin.describeCluster()
  const standbys = standbyIds(brokers)
  const expected = partitions.map((one) => ({
    ...one,
    replicas: one.replicas.filter((id) => one.isr.includes(id) || !standbys.includes(id)),
  }))
  const info = {
    topic,
    isStale: controllerId === undefined,
    config,
    replicaCount: fewestReplicas(partitions),
    outOfSync: expected
      .filter(({ isr, replicas }) => isr.length < replicas.length)
      .map(({ partition }) => partition),
    brokersOutOfSync: brokersOutOfSync(expected),
    standbys: brokersOutOfSync(partitions).filter((id) => standbys.includes(id)),
  }
  if (groupName === undefined) return info
  const read = await readPartitions(admin, { topic, groupName, config })
  const broker = brokers.find(({ isFenced }) => !isFenced)
  const settings = await admin.describeConfig({ type: 'broker', name: String(broker?.id) })
  const minutes = settings.find(({ key }) => key === 'offsets.retention.minutes')?.value
  const offsets = await admin.describeTopic(offsetsTopic)
  const group = {
    name: groupName,
    partitions: read,
    offsetsReplicaCount: fewestReplicas(offsets.partitions),
    offsetsRetentionMs: minutes === '-1' ? Infinity : Number(minutes) * 60_000,
  }
  return { ...info, group }
}

function fewestReplicas(partitions: readonly { readonly replicas: readonly number[] }[]): number {
  return Math.min(...partitions.map(({ replicas }) => replicas.length))
}

async function readPartitions(
  admin: Admin,
  of: {
    readonly topic: string
    readonly groupName: string
    readonly config: NoLossInfo['config']
  },
): Promise<readonly PartitionProgress[]> {
  const { topic, groupName, config } = of
  const group = await admin.groups.describe(groupName)
  const committed = new Map(
    group.partitions.flatMap((one) =>
      one.topic === topic && one.committed !== undefined ? [[one.partition, one.committed]] : [],
    ),
  )
  const halfMs = Number(config.get('retention.ms')) / 2
  const timestampMs = Math.max(0, Math.floor(Date.now() - Math.max(0, halfMs)))
  const [starts, ends, recent] = await Promise.all([
    admin.listOffsets(topic, { type: 'earliest' }),
    admin.listOffsets(topic, { type: 'latest' }),
    admin.listOffsets(topic, { type: 'at-time', timestampMs }),
  ])
  return ends.map(({ partition, offset: end = 0 }, index) => {
    const own = committed.get(partition)
    return {
      partition,
      start: starts[index]?.offset ?? 0,
      end,
      recentOffset: recent[index]?.offset ?? end,
      ...(own !== undefined && { committed: own }),
    }
  })
}
