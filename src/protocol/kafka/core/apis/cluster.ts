/**
 * Metadata, DescribeCluster and DescribeTopicPartitions. The `metadata` operation serves all three, and also
 * DescribeCluster on a controller listener.
 */
import { type TopicNames } from '../../../core/api/topic-names.ts'
import { clusterName } from '../../../core/security/acl.ts'
import { type NodeId } from '../../../../base/id.ts'
import {
  type BrokerDescription,
  type MetadataResponse,
  type PartitionDescription,
  type TopicDescription,
} from '../../../core/api/metadata.ts'
import { isInternalTopic } from '../../../core/api/internal-topics.ts'
import { errorNumbers } from '../error-numbers.ts'
import { describeClusterApi, describeTopicPartitionsApi, metadataApi } from '../schemas/cluster.ts'
import { authorizedOperations } from './authorized-operations.ts'
import { errorFields, errorNumber, kafkaApi, noTopicId, topLevelErrorOf } from './plan.ts'

/** Versions 10 and 11 have the field for a topic ID, but Kafka rejects its use. */
const topicIdsFrom = 12

const endpointTypes = { broker: 1, controller: 2 } as const

const mismatchedEndpointType = 114
const unsupportedEndpointType = 115

export const metadata = kafkaApi(metadataApi, {
  needs: ['metadata'],
  versions: '0-12',
  plan(request, { version, topics, nodeId }) {
    const { topics: named } = request
    const wantsAll = named === null || (version === 0 && named.length === 0)
    if (version < topicIdsFrom && named?.some(({ topicId }) => topicId !== noTopicId) === true) {
      const errorCode = errorNumber('INVALID_REQUEST')
      const rejected = named.map(({ name, topicId }) => ({
        errorCode,
        name: name ?? '',
        topicId,
        partitions: [],
      }))
      return { response: { brokers: [], topics: rejected, errorCode: 0 } }
    }
    // An ID takes precedence over a name.
    const requested = (named ?? []).map(({ name, topicId }) => ({
      name: topicId === noTopicId ? name : null,
      topicId,
    }))
    const ids = requested.flatMap(({ name, topicId }) => (name === null ? [topicId] : []))
    const names = requested.flatMap(({ name, topicId }) => name ?? topics.nameOf(topicId) ?? [])
    return {
      operation: 'metadata',
      request: {
        topics: wantsAll ? 'all' : names.length === 0 ? 'none' : names,
        ...(!request.allowAutoTopicCreation && { createsNothing: true }),
      },
      next: (outcome) => {
        if (!outcome.ok) return { end: 'close' } // These versions have no top-level error field.
        const online = onlineOf(outcome.value)
        if (online.size === 0) return { end: 'close' } // librdkafka would forget every broker.
        const unknown = ids.filter((id) => topics.nameOf(id) === undefined)
        return {
          response: {
            brokers: outcome.value.brokers.filter(({ id }) => online.has(id)).map(brokerFields),
            clusterId: outcome.value.clusterId,
            controllerId: controllerOf(outcome.value, nodeId),
            topics: [
              ...outcome.value.topics.map((topic) => ({
                ...topicFields(topic, online),
                ...(request.includeTopicAuthorizedOperations && operationsOn(topics, topic)),
              })),
              ...unknown.map((topicId) => ({
                errorCode: errorNumbers.UNKNOWN_TOPIC_ID,
                name: null,
                topicId,
                partitions: [],
              })),
            ],
            ...(request.includeClusterAuthorizedOperations && operationsOnCluster(topics)),
            errorCode: 0,
          },
        }
      },
    }
  },
})

export const describeCluster = kafkaApi(describeClusterApi, {
  needs: ['metadata'],
  plan: (request, { nodeId, topics, version }) => ({
    operation: 'metadata',
    request: { topics: 'none' },
    next: (outcome) => {
      const mismatch = rejectEndpointType(request.endpointType, 'broker', version)
      if (mismatch !== undefined) return { response: { ...mismatch, clusterId: '', brokers: [] } }
      if (!outcome.ok) return { response: { ...errorFields(outcome), clusterId: '', brokers: [] } }
      const { brokers, clusterId } = outcome.value
      return {
        response: {
          errorCode: 0,
          clusterId,
          controllerId: controllerOf(outcome.value, nodeId),
          ...(request.includeClusterAuthorizedOperations && operationsOnCluster(topics)),
          brokers: brokers
            .filter(({ isFenced }) => !isFenced || request.includeFencedBrokers)
            .map((broker) => {
              const { nodeId: brokerId, ...fields } = brokerFields(broker)
              return { brokerId, ...fields, isFenced: broker.isFenced }
            }),
        },
      }
    },
  }),
})

export const describeTopicPartitions = kafkaApi(describeTopicPartitionsApi, {
  needs: ['metadata'],
  plan: ({ topics, cursor, responsePartitionLimit }, { topics: names }) => ({
    operation: 'metadata',
    request: {
      topics: topics.length === 0 ? 'all' : topics.map(({ name }) => name).sort(),
      createsNothing: true,
    },
    next: (outcome) => {
      const isCursorValid =
        cursor === null ||
        (cursor.partitionIndex >= 0 &&
          (topics.length === 0 || topics.some(({ name }) => name === cursor.topicName)))
      if (!outcome.ok || !isCursorValid) {
        const rejected = topics.map(({ name }) => ({
          errorCode: errorNumber(topLevelErrorOf(outcome)?.code ?? 'INVALID_REQUEST'),
          name,
          topicId: noTopicId,
          partitions: [],
        }))
        return { response: { topics: rejected } }
      }
      const online = onlineOf(outcome.value)
      let remainingCount = Math.max(1, Math.min(responsePartitionLimit, partitionCountMax))
      const described: ReturnType<typeof detailedFields>[] = []
      for (const topic of outcome.value.topics) {
        if (cursor !== null && topic.name < cursor.topicName) continue
        const from = topic.name === cursor?.topicName ? cursor.partitionIndex : 0
        if (remainingCount === 0) {
          return {
            response: {
              topics: described,
              nextCursor: { topicName: topic.name, partitionIndex: 0 },
            },
          }
        }
        const partitions = topic.partitions.slice(from, from + remainingCount)
        remainingCount -= partitions.length
        described.push({
          ...detailedFields({ ...topic, partitions }, online),
          ...operationsOn(names, topic),
        })
        const end = from + partitions.length
        if (end < topic.partitions.length) {
          return {
            response: {
              topics: described,
              nextCursor: { topicName: topic.name, partitionIndex: end },
            },
          }
        }
      }
      return { response: { topics: described } }
    },
  }),
})

/** Returns the caller's authorized operations on a topic, even if it does not exist, unless it may not describe it. */
function operationsOn(
  names: TopicNames,
  { name, error }: TopicDescription,
): { readonly topicAuthorizedOperations?: number } {
  if (error?.code === 'TOPIC_AUTHORIZATION_FAILED') return {}
  return { topicAuthorizedOperations: authorizedOperations(names, { type: 'topic', name }) }
}

function operationsOnCluster(names: TopicNames): { readonly clusterAuthorizedOperations: number } {
  const cluster = { type: 'cluster', name: clusterName } as const
  return { clusterAuthorizedOperations: authorizedOperations(names, cluster) }
}

/** The default of Kafka's `max.request.partition.size.limit`. */
const partitionCountMax = 2000

function onlineOf({ brokers }: MetadataResponse): ReadonlySet<NodeId> {
  return new Set(brokers.filter(({ isFenced }) => !isFenced).map(({ id }) => id))
}

/**
 * Clients send administrative requests to the controller, which must be one of the listed brokers. Any broker forwards
 * such requests, so this broker reports itself as the controller.
 */
function controllerOf({ brokers }: MetadataResponse, nodeId: NodeId): number {
  return brokers.some(({ id, isFenced }) => id === nodeId && !isFenced) ? nodeId : -1
}

/** Converts a broker to the fields of Kafka's responses. */
export function brokerFields({ id, endpoints, rack }: BrokerDescription): {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
} {
  const [endpoint] = endpoints // The listener that received the request comes first.
  return { nodeId: id, host: endpoint?.host ?? '', port: endpoint?.port ?? 0, rack: rack ?? null }
}

function topicFields(topic: TopicDescription, online: ReadonlySet<NodeId>) {
  return {
    errorCode: errorNumber(topic.error?.code),
    name: topic.name,
    topicId: topic.id ?? noTopicId,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map((partition) => partitionFields(partition, online)),
  }
}

function detailedFields(topic: TopicDescription, online: ReadonlySet<NodeId>) {
  return {
    ...topicFields(topic, online),
    partitions: topic.partitions.map((partition) => ({
      ...partitionFields(partition, online),
      eligibleLeaderReplicas: partition.elr,
      lastKnownElr: [],
    })),
  }
}

function partitionFields(
  { partition, leader, leaderEpoch, replicas, isr }: PartitionDescription,
  online: ReadonlySet<NodeId>,
) {
  return {
    errorCode: leader === undefined ? errorNumbers.LEADER_NOT_AVAILABLE : 0,
    partitionIndex: partition,
    leaderId: leader ?? -1,
    leaderEpoch,
    replicaNodes: replicas,
    isrNodes: isr,
    offlineReplicas: replicas.filter((id) => !online.has(id)),
  }
}

const cluster = { type: 'cluster', name: clusterName } as const

/**
 * DescribeCluster on a controller listener (KIP-919). Kafka's admin client sends it instead of Metadata when it is
 * given `bootstrap.controllers`, and then sends its requests to the active controller.
 */
export const describeControllers = kafkaApi(describeClusterApi, {
  needs: ['metadata'],
  plan: (request, { topics, version }) => ({
    operation: 'metadata',
    request: { topics: 'none' },
    next: (outcome) => {
      const none = { clusterId: '', brokers: [] }
      if (!outcome.ok) return { response: { ...errorFields(outcome), ...none } }
      // As in Kafka, only administrators may learn the controllers' addresses.
      const denial = topics.rejectionTo?.('alter', cluster)
      if (denial !== undefined) topics.onDenied?.(denial)
      const error =
        denial === undefined
          ? rejectEndpointType(request.endpointType, 'controller', version)
          : errorFields(denial)
      if (error !== undefined) return { response: { ...error, ...none } }
      const { clusterId, controllerId = -1, brokers } = outcome.value
      return {
        response: {
          errorCode: 0,
          endpointType: endpointTypes.controller,
          clusterId,
          controllerId,
          brokers: brokers.map((controller) => {
            const { nodeId: brokerId, ...fields } = brokerFields(controller)
            return { brokerId, ...fields, isFenced: false }
          }),
          ...(request.includeClusterAuthorizedOperations && {
            clusterAuthorizedOperations: authorizedOperations(topics, cluster),
          }),
        },
      }
    },
  }),
})

/**
 * Checks the endpoint type of DescribeCluster (KIP-919), by which a client learns that it was given the wrong kind of
 * address.
 *
 * Returns the error fields for a request that does not expect this kind of listener.
 */
function rejectEndpointType(
  requested: number,
  own: keyof typeof endpointTypes,
  version: number,
): ReturnType<typeof errorFields> | undefined {
  if (requested === endpointTypes[own]) return undefined
  if (requested !== endpointTypes.broker && requested !== endpointTypes.controller) {
    const errorMessage = `There is no endpoint type ${requested}: use 1 for brokers or 2 for controllers.`
    return { errorCode: unsupportedEndpointType, errorMessage }
  }
  const option = own === 'broker' ? '--bootstrap-server' : '--bootstrap-controller'
  return {
    // Version 0 predates the error code.
    errorCode: version === 0 ? errorNumbers.INVALID_REQUEST : mismatchedEndpointType,
    errorMessage: `This is the address of a ${own}: use it with ${option}.`,
  }
}
