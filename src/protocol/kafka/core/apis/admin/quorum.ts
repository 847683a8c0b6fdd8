/**
 * DescribeQuorum, AddRaftVoter and RemoveRaftVoter. DescribeQuorum returns the leader's view of the metadata quorum, as
 * partition 0 of Kafka's `__cluster_metadata` topic.
 */
import { type QuorumReplica, type DescribeQuorumResponse } from '../../../../core/api/quorum.ts'
import { type Read, type Written } from '../../schema.ts'
import { describeQuorumApi, addRaftVoterApi, removeRaftVoterApi } from '../../schemas/cluster.ts'
import { errorFields, kafkaApi, type Step, adminTimeout } from '../plan.ts'
import { directoryId, nodeId } from '../../../../../base/id.ts'
import { type ItemError } from '../../../../core/api/error-code.ts'

const metadataTopic = '__cluster_metadata'

/** Kafka's DUPLICATE_VOTER and VOTER_NOT_FOUND. Sluice's own clients get INVALID_REQUEST for both. */
const duplicateVoter = 126
const voterNotFound = 127

export const describeQuorum = kafkaApi(describeQuorumApi, {
  needs: ['describe-quorum'],
  versions: '0-2',
  plan: (request, { wallMs }) =>
    rejectOtherPartitions(request) ?? {
      operation: 'describe-quorum',
      request: {},
      next: (outcome) => {
        if (!outcome.ok) return { response: { ...errorFields(outcome), topics: [], nodes: [] } }
        const { leaderId, epoch, highWatermark, voters, observers } = outcome.value
        const nowMs = wallMs()
        const replicaFields = ({
          nodeId,
          directoryId,
          logEndOffset,
          lagMs,
          lastFetchMs,
        }: QuorumReplica) => ({
          replicaId: nodeId,
          replicaDirectoryId: directoryId,
          logEndOffset,
          lastFetchTimestamp: Math.round(nowMs - lastFetchMs),
          lastCaughtUpTimestamp: Math.round(nowMs - lagMs),
        })
        const partition = {
          partitionIndex: 0,
          ...errorFields(undefined),
          leaderId,
          leaderEpoch: epoch,
          highWatermark,
          currentVoters: voters.map(replicaFields),
          observers: observers.map(replicaFields),
        }
        const topics = [{ topicName: metadataTopic, partitions: [partition] }]
        const nodes = voters.flatMap(({ nodeId, endpoint }) => {
          if (endpoint === undefined) return []
          const { listener: name, host, port } = endpoint
          return [{ nodeId, listeners: [{ name, host, port }] }]
        })
        return { response: { ...errorFields(undefined), topics, nodes } }
      },
    },
})

/** Unless the request names exactly the metadata partition, each partition that it names is unknown. */
function rejectOtherPartitions({
  topics,
}: Read<typeof describeQuorumApi.request>):
  | Step<Written<typeof describeQuorumApi.response>>
  | undefined {
  const [topic, ...others] = topics
  const indexes = topic?.partitions.map(({ partitionIndex }) => partitionIndex)
  if (others.length === 0 && topic?.topicName === metadataTopic && indexes?.join() === '0')
    return undefined
  const message = `Request only partition 0 of ${metadataTopic}.`
  const error = errorFields({ code: 'UNKNOWN_TOPIC_OR_PARTITION', message })
  const unknown = {
    ...error,
    leaderId: 0,
    leaderEpoch: 0,
    highWatermark: 0,
    currentVoters: [],
    observers: [],
  }
  const rejected = topics.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...unknown })),
  }))
  return { response: { ...errorFields(undefined), topics: rejected, nodes: [] } }
}

type Response = ReturnType<typeof errorFields>
type Request = Read<typeof removeRaftVoterApi.request> & { readonly timeoutMs?: number }
type Operation = 'add-voter' | 'remove-voter'

/**
 * AddRaftVoter and RemoveRaftVoter (KIP-853), with which `kafka-metadata-quorum` changes the controllers. The listeners
 * in AddRaftVoter are not used, because the leader knows the advertised address of every controller that replicates its
 * log. The response is always sent after the change has committed.
 */
export const addRaftVoter = kafkaApi(addRaftVoterApi, {
  needs: ['add-voter', 'describe-quorum', 'metadata'],
  plan: (request) =>
    request.listeners.length === 0
      ? failure({ code: 'INVALID_REQUEST', message: 'The new voter must have a listener.' })
      : checkCluster('add-voter', request),
})

export const removeRaftVoter = kafkaApi(removeRaftVoterApi, {
  needs: ['remove-voter', 'describe-quorum', 'metadata'],
  plan: (request) => checkCluster('remove-voter', request),
})

function checkCluster(operation: Operation, request: Request): Step<Response> {
  const { clusterId, voterId } = request
  if (voterId < 0)
    return failure({ code: 'INVALID_REQUEST', message: `${voterId} is not a valid node ID.` })
  if (clusterId === null) return change(operation, request)
  return {
    operation: 'metadata',
    request: { topics: 'none' },
    next: (outcome) => {
      if (!outcome.ok) return failure(outcome)
      if (outcome.value.clusterId === clusterId) return change(operation, request)
      const message = `This is cluster ${outcome.value.clusterId}, not ${clusterId.slice(0, 100)}.`
      return failure({ code: 'INCONSISTENT_CLUSTER_ID', message })
    },
  }
}

function change(operation: Operation, request: Request): Step<Response> {
  const { voterId, voterDirectoryId, timeoutMs = 0 } = request
  return {
    operation,
    request: { nodeId: nodeId(voterId), directoryId: directoryId(voterDirectoryId) },
    ...adminTimeout(timeoutMs),
    next: (outcome) => {
      if (outcome.ok) return { response: errorFields(undefined) }
      // Kafka reports a controller that has not caught up, or another change in progress, with this retriable error.
      if (outcome.code === 'OPERATION_NOT_ATTEMPTED')
        return failure({ code: 'REQUEST_TIMED_OUT', message: outcome.message })
      if (outcome.code !== 'INVALID_REQUEST') return failure(outcome)
      return {
        operation: 'describe-quorum',
        request: {},
        next: (quorum) => {
          const errorCode = quorum.ok ? voterErrorOf(operation, request, quorum.value) : undefined
          return {
            response: { ...errorFields(outcome), ...(errorCode !== undefined && { errorCode }) },
          }
        },
      }
    },
  }
}

/** Returns the error by which Kafka's clients recognize a change that is already in effect. */
function voterErrorOf(
  operation: Operation,
  { voterId, voterDirectoryId }: Request,
  { voters }: DescribeQuorumResponse,
): typeof duplicateVoter | typeof voterNotFound | undefined {
  const voter = voters.find((each) => each.nodeId === voterId)
  if (operation === 'add-voter') return voter === undefined ? undefined : duplicateVoter
  return voter?.directoryId === voterDirectoryId ? undefined : voterNotFound
}

function failure(error: ItemError): Step<Response> {
  return { response: errorFields(error) }
}
