/**
 * DescribeQuorum: returns the leader's view of the metadata quorum, as partition 0 of Kafka's `__cluster_metadata`
 * topic.
 */
import { type QuorumReplica } from '../../api/quorum.ts'
import { describeQuorumApi } from '../schemas/cluster.ts'
import { errorFields, kafkaApi } from './plan.ts'

const metadataTopic = '__cluster_metadata'

export const describeQuorum = kafkaApi(describeQuorumApi, {
  needs: ['describe-quorum'],
  versions: '0-2',
  plan: (_request, { wallMs }) => ({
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
  }),
})
