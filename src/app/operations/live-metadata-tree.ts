/**
 * The metadata tree of a running cluster, made from the answers of its brokers. It has the paths of an
 * image's tree (`core/metadata/describe`), and the quorum.
 */
import { type ConfigEntry } from '../../core/api/cluster-admin.ts'
import { type FeatureDescription } from '../../core/api/features.ts'
import { type MetadataResponse, type TopicDescription } from '../../core/api/metadata.ts'
import { type DescribeQuorumResponse } from '../../core/api/quorum.ts'
import { type MetadataNode } from '../../core/metadata/describe.ts'
import { type Admin } from '../../engine/client/admin.ts'
import { mapBounded } from '../../engine/runtime/gate.ts'
import { quotaResource } from '../../core/config/client-quotas.ts'
import { entityOf } from '../../engine/client/quota-admin.ts'
import { isUnreachable } from './failure.ts'

/** Requests for settings that are in flight at once. */
const atOnceMax = 32

/** The answers of brokers from which the tree is made. */
export interface ClusterAnswers {
  readonly metadata: MetadataResponse
  readonly quorum: DescribeQuorumResponse
  readonly features: readonly FeatureDescription[]
  /** Settings that were changed from their defaults, by `topic/NAME`, `broker/ID`, `cluster`, and quotas by their keys in the image. */
  readonly configs: ReadonlyMap<string, readonly Pick<ConfigEntry, 'key' | 'value'>[]>
}

/** Asks a cluster for its tree. Settings take a request for each topic and broker: without `hasConfigs` they are left out. */
export async function readLiveTree(
  admin: Admin,
  how: {
    readonly hasConfigs: boolean
    /** How long one broker may take to tell its settings; `onSilent` hears of those that do not. */
    readonly timeoutMs: number
    readonly onSilent: (broker: string) => void
  },
): Promise<MetadataNode> {
  const [metadata, quorum] = await Promise.all([
    admin.describeCluster({ topics: 'all' }),
    admin.describeQuorum(),
  ])
  const resources = [
    { type: 'cluster', name: '' } as const,
    ...metadata.brokers.map(({ id }) => ({ type: 'broker', name: String(id) }) as const),
    ...metadata.topics.map(({ name }) => ({ type: 'topic', name }) as const),
  ]
  const configs = await mapBounded(atOnceMax, how.hasConfigs ? resources : [], async (resource) => {
    const options = resource.type === 'broker' ? { timeoutMs: how.timeoutMs } : {}
    const entries = await admin.describeConfig(resource, options).catch((cause: unknown) => {
      // Only a broker itself knows its settings, and those of a broker that is down are not in force.
      if (resource.type !== 'broker' || !isUnreachable(cause)) throw cause
      how.onSilent(resource.name)
      return []
    })
    const path = resource.name === '' ? resource.type : `${resource.type}/${resource.name}`
    return [path, entries.filter(({ source }) => source === resource.type)] as const
  })
  // Brokers of an earlier version know neither quotas nor features.
  const quotas = await admin.quotas.list().catch(() => [])
  const features = await admin.describeFeatures().catch(() => [])
  const owned = quotas.map(({ quotas: set, ...owner }) => {
    const entries = Object.entries(set).map(([key, value]) => ({ key, value: String(value) }))
    return [quotaResource(entityOf(owner)), entries] as const
  })
  return liveTree({ metadata, quorum, features, configs: new Map([...configs, ...owned]) })
}

function liveTree({ metadata, quorum, features, configs }: ClusterAnswers): MetadataNode {
  const { brokers, topics } = metadata
  const settings = (type: string): readonly MetadataNode[] =>
    [...configs]
      .filter(([resource]) => resource.startsWith(`${type}/`))
      .map(([resource, entries]) => leaf(resource.slice(type.length + 1), valuesOf(entries)))
  return folder('', [
    leaf('cluster', {
      clusterId: metadata.clusterId,
      controllerId: metadata.controllerId,
      metadataOffset: metadata.metadataOffset,
      brokerCount: brokers.length,
      topicCount: topics.length,
      partitionCount: topics.reduce((sum, topic) => sum + topic.partitions.length, 0),
    }),
    folder(
      'brokers',
      brokers.map((broker) => leaf(String(broker.id), { ...broker })),
    ),
    folder('topics', [...topics].sort((a, b) => (a.name < b.name ? -1 : 1)).map(topicNode)),
    folder('configs', [
      leaf('cluster', valuesOf(configs.get('cluster') ?? [])),
      folder('broker', settings('broker')),
      folder('client', settings('client')),
      folder('ip', settings('ip')),
      folder('topic', settings('topic')),
      folder('user', settings('user')),
    ]),
    leaf('features', Object.fromEntries(features.map(({ name, level }) => [name, level]))),
    {
      ...folder('quorum', [
        folder(
          'voters',
          quorum.voters.map((voter) => leaf(String(voter.nodeId), { ...voter })),
        ),
        folder(
          'observers',
          quorum.observers.map((observer) => leaf(String(observer.nodeId), { ...observer })),
        ),
      ]),
      value: {
        leaderId: quorum.leaderId,
        epoch: quorum.epoch,
        highWatermark: quorum.highWatermark,
      },
    },
  ])
}

function topicNode({ name, id, partitions }: TopicDescription): MetadataNode {
  const below = folder(
    'partitions',
    partitions.map((partition) => leaf(String(partition.partition), { ...partition })),
  )
  return { name, value: { id, partitionCount: partitions.length }, children: () => [below] }
}

function valuesOf(
  entries: readonly Pick<ConfigEntry, 'key' | 'value'>[],
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]))
}

function leaf(name: string, value: Readonly<Record<string, unknown>>): MetadataNode {
  return { name, value, children: () => [] }
}

function folder(name: string, children: readonly MetadataNode[]): MetadataNode {
  return { name, children: () => children }
}
