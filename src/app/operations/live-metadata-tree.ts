/**
 * Builds the metadata tree of a running cluster from admin requests. It has the same paths as the tree of a metadata
 * image (`cluster/metadata/core/describe.ts`), plus the quorum.
 */
import { isAuthorizationError } from '../../client/cluster/permissions.ts'
import { type ConfigEntry } from '../../protocol/core/api/cluster-admin.ts'
import { type FeatureDescription } from '../../protocol/core/api/features.ts'
import { type MetadataResponse, type TopicDescription } from '../../protocol/core/api/metadata.ts'
import { type DescribeQuorumResponse } from '../../protocol/core/api/quorum.ts'
import { type MetadataNode } from '../../cluster/metadata/core/describe.ts'
import { type Admin } from '../../client/admin/admin.ts'
import { mapBounded } from '../../runtime/semaphore.ts'
import { quotaResource } from '../../config/client-quotas.ts'
import { entityOf } from '../../client/admin/quota-admin.ts'
import { isUnreachable } from './failure.ts'

/** Maximum number of concurrent configuration requests. */
const concurrencyMax = 32

/** The responses from which the tree is built. */
export interface ClusterResponses {
  readonly metadata: MetadataResponse
  readonly quorum: DescribeQuorumResponse
  readonly features: readonly FeatureDescription[]
  /**
   * Configuration overrides, keyed by `topic/NAME`, `broker/ID` or `cluster`. Quotas use their keys in the metadata
   * image.
   */
  readonly configs: ReadonlyMap<string, readonly Pick<ConfigEntry, 'key' | 'value'>[]>
}

/**
 * Reads the tree from a cluster. Configurations cost one request per topic and broker, and are read only with
 * `hasConfigs`.
 */
export async function readLiveTree(
  admin: Admin,
  treeOptions: {
    readonly hasConfigs: boolean
    /**
     * The timeout of each broker's configuration request. `onUnresponsive` is called for a broker that does not
     * respond.
     */
    readonly timeoutMs: number
    readonly onUnresponsive: (broker: string) => void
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
  const configs = await mapBounded(
    concurrencyMax,
    treeOptions.hasConfigs ? resources : [],
    async (resource) => {
      const options = resource.type === 'broker' ? { timeoutMs: treeOptions.timeoutMs } : {}
      const entries = await admin.describeConfig(resource, options).catch((cause: unknown) => {
        // Only a broker itself can report its effective configuration, so an unreachable broker has none.
        if (resource.type !== 'broker' || !isUnreachable(cause)) throw cause
        treeOptions.onUnresponsive(resource.name)
        return []
      })
      const path = resource.name === '' ? resource.type : `${resource.type}/${resource.name}`
      return [path, entries.filter(({ source }) => source === resource.type)] as const
    },
  )
  const quotas = await admin.quotas.list().catch(noneIfDenied)
  const features = await admin.describeFeatures().catch(noneIfDenied)
  const quotaConfigs = quotas.map(({ quotas: set, ...owner }) => {
    const entries = Object.entries(set).map(([key, value]) => ({ key, value: String(value) }))
    return [quotaResource(entityOf(owner)), entries] as const
  })
  return liveTree({ metadata, quorum, features, configs: new Map([...configs, ...quotaConfigs]) })
}

/** The tree omits what the caller may not describe. */
function noneIfDenied(cause: unknown): readonly never[] {
  if (isAuthorizationError(cause)) return []
  throw cause
}

function liveTree({ metadata, quorum, features, configs }: ClusterResponses): MetadataNode {
  const { brokers, topics } = metadata
  const settings = (type: string): readonly MetadataNode[] =>
    [...configs]
      .filter(([resource]) => resource.startsWith(`${type}/`))
      .map(([resource, entries]) => leaf(resource.slice(type.length + 1), valuesOf(entries)))
  return directory('', [
    leaf('cluster', {
      clusterId: metadata.clusterId,
      controllerId: metadata.controllerId,
      metadataOffset: metadata.metadataOffset,
      brokerCount: brokers.length,
      topicCount: topics.length,
      partitionCount: topics.reduce((sum, topic) => sum + topic.partitions.length, 0),
    }),
    directory(
      'brokers',
      brokers.map((broker) => leaf(String(broker.id), { ...broker })),
    ),
    directory('topics', [...topics].sort((a, b) => (a.name < b.name ? -1 : 1)).map(topicNode)),
    directory('configs', [
      leaf('cluster', valuesOf(configs.get('cluster') ?? [])),
      directory('broker', settings('broker')),
      directory('client', settings('client')),
      directory('ip', settings('ip')),
      directory('topic', settings('topic')),
      directory('user', settings('user')),
    ]),
    leaf('features', Object.fromEntries(features.map(({ name, level }) => [name, level]))),
    {
      ...directory('quorum', [
        directory(
          'voters',
          quorum.voters.map((voter) => leaf(String(voter.nodeId), { ...voter })),
        ),
        directory(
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
  const below = directory(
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

function directory(name: string, children: readonly MetadataNode[]): MetadataNode {
  return { name, children: () => children }
}
