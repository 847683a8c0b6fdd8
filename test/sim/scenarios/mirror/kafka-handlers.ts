/**
 * The request handlers of the simulated Kafka brokers. They decode and encode the real wire protocol, for the APIs that
 * a mirror uses.
 */
import { present } from '../../../../src/base/assert.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { type Address } from '../../../../src/client/core/address.ts'
import { coordinatorPartition } from '../../../../src/log/coordinators/core/coordinator-partition.ts'
import { type Acl } from '../../../../src/protocol/core/security/acl.ts'
import {
  operationNumbers,
  patternTypeNumbers,
  permissionNumbers,
  resourceTypeNumbers,
} from '../../../../src/protocol/core/security/wire-codes.ts'
import { noTopicId } from '../../../../src/protocol/kafka/core/apis/plan.ts'
import { codecOf, isFlexible } from '../../../../src/protocol/kafka/core/codecs.ts'
import { errorNumbers } from '../../../../src/protocol/kafka/core/error-numbers.ts'
import {
  readRequestHeader,
  writeResponseHeader,
} from '../../../../src/protocol/kafka/core/header.ts'
import { WireReader } from '../../../../src/protocol/kafka/core/reader.ts'
import { type Api, type Read, type Written } from '../../../../src/protocol/kafka/core/schema.ts'
import { apiVersionsApi, metadataApi } from '../../../../src/protocol/kafka/core/schemas/cluster.ts'
import { describeConfigsApi } from '../../../../src/protocol/kafka/core/schemas/configs.ts'
import { listGroupsApi } from '../../../../src/protocol/kafka/core/schemas/groups.ts'
import {
  fetchApi,
  listOffsetsApi,
  offsetForLeaderEpochApi,
} from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { offsetFetchApi } from '../../../../src/protocol/kafka/core/schemas/offsets.ts'
import {
  describeAclsApi,
  describeUserScramCredentialsApi,
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../../../src/protocol/kafka/core/schemas/security.ts'
import { WireWriter } from '../../../../src/protocol/kafka/core/writer.ts'
import { type SourceLog } from './source-log.ts'

export interface SimTopic {
  readonly id: string
  /** The topic's configuration overrides. */
  configs: Readonly<Record<string, string>>
  readonly logs: SourceLog[]
}

export interface KafkaState {
  readonly clusterId: string
  readonly isOld: boolean
  readonly brokerIds: readonly number[]
  readonly addressOf: (brokerId: number) => Address
  readonly topics: ReadonlyMap<string, SimTopic>
  /** Committed offsets by group, then by `TOPIC-PARTITION`. `unstable` means that a transactional commit is pending. */
  readonly groups: ReadonlyMap<string, ReadonlyMap<string, number | 'unstable'>>
  /** The names in `groups` that are share groups. */
  readonly shareGroups: ReadonlySet<string>
  /** The metadata of each group's commits. Default: `of GROUP`. */
  readonly commitMetadata: ReadonlyMap<string, string>
  /** Groups that ListGroups omits, because their coordinator is moving or the mirror may not describe them. */
  readonly unlistedGroups: ReadonlyMap<string, 'moving' | 'denied'>
  readonly acls: readonly Acl[]
  /** Whether the mirror lacks Describe on the cluster. */
  readonly isClusterDenied?: boolean
  readonly users: readonly string[]
  /** The latest SASL message. The brokers accept any. */
  lastAuthBytes: Uint8Array
  /** Topics whose configuration the mirror is not authorized to describe. */
  readonly deniedTopics: ReadonlySet<string>
  readonly partitionBytesMax: number
  /** The broker to which fetches are redirected (KIP-392), if any. */
  readonly preferredReadReplica?: number | undefined
  /** Returns the records as the client receives them, possibly corrupted. */
  readonly maybeCorrupt: (records: Uint8Array) => Uint8Array
}

interface RequestContext {
  readonly kafka: KafkaState
  readonly brokerId: number
  readonly mayWait: boolean
}

interface ApiHandler {
  readonly api: Api
  /** The highest version that Kafka 2.4 and Kafka 4.3 support, in that order. */
  readonly maxVersions: readonly [number, number]
  readonly handle: (request: never, context: RequestContext) => unknown
}

/** Returns the response to a request frame or, for a fetch that has to wait, the maximum wait in ms. */
export function handleFrame(
  kafka: KafkaState,
  { frame, ...context }: Omit<RequestContext, 'kafka'> & { readonly frame: Uint8Array },
): Uint8Array | number {
  const handlerOf = (key: number): ApiHandler =>
    present(
      handlers.find(({ api }) => api.key === key),
      `API ${key}`,
    )
  const from = new WireReader(frame)
  const header = readRequestHeader(from, (key, version) => isFlexible(handlerOf(key).api, version))
  const { api, handle } = handlerOf(header.apiKey)
  const request = codecOf(api, api.request, header.version).read(from)
  const response = handle(request as never, { ...context, kafka })
  if (typeof response === 'number') return response
  const to = new WireWriter()
  writeResponseHeader(to, header.correlationId, isFlexible(api, header.version))
  codecOf(api, api.response, header.version).write(to, response as never)
  return concatBytes(to.finish())
}

function serve<A extends Api>(
  api: A,
  maxVersions: ApiHandler['maxVersions'],
  handle: (request: Read<A['request']>, context: RequestContext) => Written<A['response']> | number,
): ApiHandler {
  return { api, maxVersions, handle }
}

const defaults = {
  'cleanup.policy': 'delete',
  'retention.ms': '604800000',
  'segment.ms': '604800000',
}

const handlers: readonly ApiHandler[] = [
  serve(apiVersionsApi, [3, 4], (_, { kafka }) => ({
    errorCode: 0,
    apiKeys: handlers
      .map(({ api, maxVersions }) => ({
        apiKey: api.key,
        minVersion: 0,
        maxVersion: maxVersions[kafka.isOld ? 0 : 1],
      }))
      .filter(({ maxVersion }) => maxVersion >= 0),
  })),
  serve(saslHandshakeApi, [1, 1], ({ mechanism }) => ({ errorCode: 0, mechanisms: [mechanism] })),
  serve(saslAuthenticateApi, [1, 2], ({ authBytes }, { kafka }) => {
    kafka.lastAuthBytes = authBytes
    return { errorCode: 0, errorMessage: null, authBytes: new Uint8Array(0) }
  }),
  serve(metadataApi, [9, 13], ({ topics }, { kafka }) => ({
    errorCode: 0,
    clusterId: kafka.clusterId,
    brokers: kafka.brokerIds.map((nodeId) => ({ nodeId, ...kafka.addressOf(nodeId) })),
    topics: (topics?.map(({ name }) => name ?? '') ?? [...kafka.topics.keys()]).map((name) => {
      const { id: topicId = noTopicId, logs = [] } = kafka.topics.get(name) ?? {}
      const partitions = logs.map(({ leaderId, leaderEpoch }, partitionIndex) => {
        const replicas = {
          replicaNodes: kafka.brokerIds,
          isrNodes: kafka.brokerIds,
          offlineReplicas: [],
        }
        return { errorCode: 0, partitionIndex, leaderId, leaderEpoch, ...replicas }
      })
      const errorCode = logs.length === 0 ? errorNumbers.UNKNOWN_TOPIC_OR_PARTITION : 0
      return { errorCode, name, topicId, partitions }
    }),
  })),
  serve(fetchApi, [11, 18], fetch),
  serve(listOffsetsApi, [5, 11], ({ topics }, context) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex, currentLeaderEpoch, timestamp }) => {
        const log = leaderLogOf(
          context,
          context.kafka.topics.get(name),
          partitionIndex,
          currentLeaderEpoch,
        )
        if (typeof log === 'number') return { partitionIndex, errorCode: log }
        return {
          partitionIndex,
          errorCode: 0,
          offset: timestamp === -2 ? log.startOffset : log.endOffset,
        }
      }),
    })),
  })),
  serve(offsetForLeaderEpochApi, [3, 4], ({ topics }, context) => ({
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition, currentLeaderEpoch, leaderEpoch }) => {
        const log = leaderLogOf(
          context,
          context.kafka.topics.get(topic),
          partition,
          currentLeaderEpoch,
        )
        if (typeof log === 'number') return { partition, errorCode: log }
        return { partition, errorCode: 0, ...log.epochEnd(leaderEpoch) }
      }),
    })),
  })),
  serve(describeConfigsApi, [2, 4], ({ resources }, { kafka }) => ({
    results: resources.map(({ resourceType, resourceName }) => {
      const own = kafka.topics.get(resourceName)?.configs ?? {}
      const configs = Object.entries({ ...defaults, ...own }).map(([name, value]) => {
        const plain = { readOnly: false, isSensitive: false, synonyms: [], documentation: null }
        return { name, value, configSource: name in own ? 1 : 5, ...plain }
      })
      const errorCode = kafka.deniedTopics.has(resourceName)
        ? errorNumbers.TOPIC_AUTHORIZATION_FAILED
        : 0
      return {
        errorCode,
        errorMessage: null,
        resourceType,
        resourceName,
        configs: errorCode === 0 ? configs : [],
      }
    }),
  })),
  serve(listGroupsApi, [3, 5], (_, { kafka, brokerId }) => ({
    errorCode: 0,
    groups: [...kafka.groups.keys()]
      .filter((group) => coordinatorOf(kafka, group) === brokerId)
      .filter((group) => !kafka.unlistedGroups.has(group))
      .map((groupId) => ({
        groupId,
        protocolType: kafka.shareGroups.has(groupId) ? 'share' : 'consumer',
        groupState: 'Empty',
        groupType: 'classic',
      })),
  })),
  serve(offsetFetchApi, [6, 10], ({ groupId, groups }, context) => ({
    ...fetchOffsets(context, groupId),
    groups: groups.map((one) => ({ groupId: one.groupId, ...fetchOffsets(context, one.groupId) })),
  })),
  serve(describeAclsApi, [1, 3], (_, { kafka }) => ({
    errorCode: kafka.isClusterDenied === true ? errorNumbers.CLUSTER_AUTHORIZATION_FAILED : 0,
    errorMessage: null,
    resources: kafka.acls.map(({ name, principal, host, ...acl }) => ({
      resourceType: resourceTypeNumbers[acl.resourceType],
      resourceName: name,
      patternType: patternTypeNumbers[acl.patternType],
      acls: [
        {
          principal,
          host,
          operation: operationNumbers[acl.operation],
          permissionType: permissionNumbers[acl.permission],
        },
      ],
    })),
  })),
  serve(describeUserScramCredentialsApi, [-1, 0], (_, { kafka }) => ({
    errorCode: 0,
    errorMessage: null,
    results: kafka.users.map((user) => ({
      user,
      errorCode: 0,
      errorMessage: null,
      credentialInfos: [],
    })),
  })),
]

function fetch(
  request: Read<typeof fetchApi.request>,
  context: RequestContext,
): Written<typeof fetchApi.response> | number {
  const { kafka } = context
  let leftBytes = request.maxBytes
  const responses = request.topics.map(({ topic, topicId, partitions }) => {
    const found = kafka.topics.get(topic) ?? kafka.topics.values().find(({ id }) => id === topicId)
    const results = partitions.map(({ partition: partitionIndex, fetchOffset, ...requested }) => {
      const log = leaderLogOf(context, found, partitionIndex, requested.currentLeaderEpoch)
      const none = {
        partitionIndex,
        highWatermark: -1,
        abortedTransactions: null,
        records: new Uint8Array(0),
      }
      if (typeof log === 'number') return { ...none, errorCode: log }
      const { startOffset: logStartOffset, endOffset: highWatermark } = log
      if (fetchOffset < logStartOffset || fetchOffset > highWatermark)
        return { ...none, errorCode: errorNumbers.OFFSET_OUT_OF_RANGE }
      const { preferredReadReplica } = kafka
      if (preferredReadReplica !== undefined)
        return { ...none, errorCode: 0, highWatermark, logStartOffset, preferredReadReplica }
      const bytesMax = Math.min(requested.partitionMaxBytes, kafka.partitionBytesMax, leftBytes)
      const records =
        bytesMax > 0 ? kafka.maybeCorrupt(log.read(fetchOffset, bytesMax)) : none.records
      leftBytes -= records.length
      return { ...none, errorCode: 0, highWatermark, logStartOffset, records }
    })
    return { topic, topicId, partitions: results }
  })
  const hasErrors = responses.some(({ partitions }) =>
    partitions.some(({ errorCode }) => errorCode !== 0),
  )
  const hasResult = hasErrors || leftBytes < request.maxBytes
  return context.mayWait && !hasResult ? request.maxWaitMs : { errorCode: 0, responses }
}

/** Returns the partition's log if this broker leads it in the given epoch, and otherwise a Kafka error code. */
function leaderLogOf(
  { brokerId }: RequestContext,
  topic: SimTopic | undefined,
  partition: number,
  knownEpoch: number,
): SourceLog | number {
  const log = topic?.logs[partition]
  if (log === undefined) return errorNumbers.UNKNOWN_TOPIC_OR_PARTITION
  if (knownEpoch > log.leaderEpoch) return errorNumbers.UNKNOWN_LEADER_EPOCH
  if (knownEpoch >= 0 && knownEpoch < log.leaderEpoch) return errorNumbers.FENCED_LEADER_EPOCH
  return log.leaderId === brokerId ? log : errorNumbers.NOT_LEADER_OR_FOLLOWER
}

type CommittedTopics = Written<typeof offsetFetchApi.response>['groups'][number]['topics']

function coordinatorOf({ brokerIds }: KafkaState, group: string): number | undefined {
  return brokerIds[coordinatorPartition(group, brokerIds.length)]
}

function fetchOffsets(
  { kafka, brokerId }: RequestContext,
  group: string,
): { readonly errorCode: number; readonly topics: ReturnType<typeof committed> } {
  if (kafka.unlistedGroups.get(group) === 'denied')
    return { errorCode: errorNumbers.GROUP_AUTHORIZATION_FAILED, topics: [] }
  if (coordinatorOf(kafka, group) !== brokerId)
    return { errorCode: errorNumbers.NOT_COORDINATOR, topics: [] }
  return { errorCode: 0, topics: committed(kafka, group) }
}

/** Each offset carries a leader epoch of the source, as it does when a Kafka consumer commits it. */
function committed(
  kafka: KafkaState,
  group: string,
): readonly (CommittedTopics[number] & { name: string })[] {
  return [...(kafka.groups.get(group) ?? [])].map(([partitionName, offset]) => {
    const [, name = '', partition = ''] = /^(.*)-(\d+)$/.exec(partitionName) ?? []
    const isStable = offset !== 'unstable'
    const one = {
      partitionIndex: Number(partition),
      committedOffset: isStable ? offset : -1,
      committedLeaderEpoch: 77,
      metadata: kafka.commitMetadata.get(group) ?? `of ${group}`,
      errorCode: isStable ? 0 : errorNumbers.UNSTABLE_OFFSET_COMMIT,
    }
    return { name, topicId: noTopicId, partitions: [one] }
  })
}
