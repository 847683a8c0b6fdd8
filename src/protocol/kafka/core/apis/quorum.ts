/**
 * DescribeQuorum: returns the leader's view of the metadata quorum, as partition 0 of Kafka's `__cluster_metadata`
 * topic.
 */
import { type QuorumReplica } from '../../../core/api/quorum.ts'
import { type Read, type Written } from '../schema.ts'
import { describeQuorumApi } from '../schemas/cluster.ts'
import { errorFields, kafkaApi, type Step } from './plan.ts'

const metadataTopic = '__cluster_metadata'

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
