/**
 * The documents of a restore point, and the cluster metadata that goes into them. Credentials are a separate document,
 * which a restore point contains only in encrypted form.
 */
import { present } from '../../../../base/assert.ts'
import { partitionIndex, partitionKey } from '../../../../base/id.ts'
import { type PartitionCopy, partitionCopy } from '../api/backup.ts'
import { type ConfigResource, configResource } from '../../../../protocol/core/api/cluster-admin.ts'
import { isInternalTopic, schemasTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { acl, alterUsers } from '../../../../protocol/core/api/security.ts'
import * as kinds from '../../../../protocol/core/api/shape.ts'
import { quotaEntityOf } from '../../../../config/client-quotas.ts'
import {
  clusterResource,
  type NodeConfigContext,
  topicResource,
} from '../../../../config/effective-config.ts'
import { groupResourcePrefix } from '../../../../config/settings/group-settings.ts'
import {
  type MetadataImage,
  type TopicImage,
} from '../../../../cluster/metadata/core/image/image.ts'
import { originalReplicas } from '../../../../cluster/metadata/core/image/reassignment.ts'
import { scramMechanisms } from '../../../../protocol/core/security/scram.ts'
import { inventoryOf } from '../tiered/inventory.ts'
import { type TopicSpec } from '../tiered/manifest.ts'
import { takeoverKey, takeoverOf } from '../../../schemas/core/index.ts'

const { bytes, count, dictionary, flag, list, optional, partition, shape, text, topicId } = kinds

const pointTopic = shape({
  id: topicId,
  name: text,
  replicationFactor: count,
  configs: dictionary(text),
  /** By partition index. */
  partitions: list(partitionCopy),
})
export type PointTopic = kinds.Value<typeof pointTopic>

/** What a partial restore point lacks, because partitions were unavailable (`partial-point.ts`). */
const pointGaps = shape({
  /** `lastPoint` is the name of the newest restore point that has the topic. */
  topics: list(shape({ id: topicId, name: text, reason: text, lastPoint: optional(text) })),
  /** Partitions of the coordinators' topics. `groups` are the groups that the last complete restore point had in them. */
  coordinators: list(
    shape({ topic: text, partition, partitionCount: count, reason: text, groups: list(text) }),
  ),
})
export type PointGaps = kinds.Value<typeof pointGaps>

export const pointDocument = shape({
  topics: list(pointTopic),
  /** The names of the documents with committed offsets and share states. */
  groups: list(text),
  /** The configuration of a topic without overrides. */
  topicDefaults: dictionary(text),
  /** The dynamic configs of the cluster and of groups, and the quotas. */
  configs: list(shape({ resource: configResource, values: dictionary(text) })),
  acls: list(acl),
  userNames: list(text),
  /** An encrypted `credentialsDocument`. Absent if there was no user or no key. */
  credentials: optional(bytes),
  /** Whether the schema registry was enabled. */
  hasRegistry: flag,
  /** What the cluster had and the restore point lacks. */
  omitted: shape({ topics: list(text), mirrorCount: count, brokerConfigs: list(text) }),
  /** Present only in a document of the kind `partial`. `omitted` lists these topics too. */
  partial: optional(pointGaps),
})
export type PointDocument = kinds.Value<typeof pointDocument>

export const groupsDocument = shape({
  offsets: list(
    shape({
      group: text,
      topicId,
      partition,
      committed: kinds.integer,
      metadata: text,
      isFromStart: optional(kinds.trueOrAbsent),
    }),
  ),
  /** `state` is encoded by `features/queues/core/partition/saved-share.ts`, and `jobs` by `features/queues/core/coordinator/job-backup.ts`. */
  shares: list(shape({ group: text, topicId, partition, state: bytes, jobs: optional(bytes) })),
})
export type GroupsDocument = kinds.Value<typeof groupsDocument>

export const credentialsDocument = alterUsers.request
export type CredentialsDocument = kinds.Value<typeof credentialsDocument>

/** What the brokers have uploaded for a cut of `topics`. */
export interface UploadedCut {
  readonly topics: readonly TopicImage[]
  readonly partitions: readonly PartitionCopy[]
  readonly groups: readonly string[]
  readonly gaps: PointGaps | undefined
}

/** Builds a restore point without credentials. The cut must cover all partitions of its topics. */
export function pointDocumentOf(
  image: MetadataImage,
  nodeConfig: NodeConfigContext,
  cut: UploadedCut,
): PointDocument {
  const inventory = inventoryOf(image, nodeConfig)
  const copies = new Map(cut.partitions.map((copy) => [partitionKey(copy), copy]))
  const topics = cut.topics.map((topic): PointTopic => {
    const { name, replicationFactor, configs } = topicSpecOf(image, topic)
    const partitions = topic.partitions.map((_, index) => {
      const key = partitionKey({ topicId: topic.id, partition: partitionIndex(index) })
      return present(copies.get(key), 'the copy of a partition in the cut')
    })
    return { id: topic.id, name, replicationFactor, configs, partitions }
  })
  const included = new Set(topics.map(({ name }) => name))
  return {
    topics: topics.toSorted((one, other) => (one.name < other.name ? -1 : 1)),
    groups: cut.groups,
    topicDefaults: inventory.topicDefaults,
    configs: configsOf(image, inventory.clusterConfigKeys),
    acls: [...image.acls.values()],
    userNames: [...image.users.keys()].toSorted(),
    // An empty registry would assign the schema IDs of the restored records to other schemas.
    hasRegistry: takeoverOf(image) !== undefined && included.has(schemasTopic),
    omitted: {
      topics: inventory.topics
        .map(({ name }) => name)
        .filter((name) => !included.has(name) && !isInternalTopic(name)),
      mirrorCount: inventory.counts.mirrors,
      brokerConfigs: [...image.configs.keys()].flatMap(
        (key) => /^broker\/(.+)/.exec(key)?.[1] ?? [],
      ),
    },
    ...(cut.gaps && { partial: cut.gaps }),
  }
}

/** Whether a restore point has any topic but those that are always included. Otherwise it is no backup. */
export function hasUserTopics({
  topics,
}: {
  readonly topics: readonly { readonly name: string }[]
}): boolean {
  return topics.some(({ name }) => !isInternalTopic(name) && name !== schemasTopic)
}

export function topicSpecOf(image: MetadataImage, { name, partitions }: TopicImage): TopicSpec {
  const overrides = Object.entries(image.configs.get(topicResource(name)) ?? {})
  return {
    name,
    partitionCount: partitions.length,
    replicationFactor: originalReplicas(present(partitions[0], 'a partition')).length,
    configs: Object.fromEntries(overrides.filter(([key]) => key !== takeoverKey)),
    asOf: image.offset,
  }
}

export function credentialsOf(image: MetadataImage): CredentialsDocument {
  const changes = [...image.users.entries()].flatMap(([name, credentials]) =>
    scramMechanisms.flatMap((mechanism) => {
      const credential = credentials[mechanism]
      return credential === undefined ? [] : [{ name, mechanism, credential }]
    }),
  )
  return { changes }
}

function configsOf(image: MetadataImage, clusterKeys: readonly string[]): PointDocument['configs'] {
  const ofCluster = Object.entries(image.configs.get(clusterResource) ?? {})
  const cluster: ConfigResource = { type: 'cluster', name: '' }
  const groups = [...image.configs.entries()].flatMap(([key, values]) => {
    const resource = { type: 'group', name: key.slice(groupResourcePrefix.length) } as const
    return key.startsWith(groupResourcePrefix) ? [{ resource, values }] : []
  })
  const quotas = [...image.quotas.entries()].flatMap(([key, values]) => {
    const resource = quotaEntityOf(key)
    return resource === undefined ? [] : [{ resource, values }]
  })
  const values = Object.fromEntries(ofCluster.filter(([key]) => clusterKeys.includes(key)))
  return [{ resource: cluster, values }, ...groups, ...quotas]
}
