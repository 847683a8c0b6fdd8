/** Tests that every API with a `nodeEndpoints` field names the current leader after a leader error (KIP-951). */
import { describe, expect, test } from 'vitest'
import { type TopicNames } from '../../../../../src/protocol/core/api/topic-names.ts'
import { kafkaApis } from '../../../../../src/protocol/kafka/core/apis/table.ts'
import { topicIdOf } from '../../../log/coordinators/core/coordinator-fixture.ts'
import { ShareSessions } from '../../../../../src/features/queues/core/kafka/share-fetch.ts'
import { runPlan } from './run-plan.ts'
import { ConnectionState } from '../../../../../src/protocol/kafka/core/apis/plan.ts'

const topicId = topicIdOf('a')
const accept = { firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }
const share = { groupId: 'g', memberId: 'm', shareSessionEpoch: 1 }
const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 1000, maxRecords: 1, forgottenTopicsData: [] }
const shareTopics = [
  { topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [accept] }] },
]
const requests: Record<string, object> = {
  Produce: {
    acks: -1,
    transactionalId: null,
    topicData: [{ name: '', topicId, partitionData: [{ index: 0, records: [] }] }],
  },
  Fetch: {
    ...limits,
    rackId: '',
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic: '', topicId, partitions: [{ partition: 0, fetchOffset: 0 }] }],
  },
  ShareFetch: { ...share, ...limits, topics: shareTopics },
  ShareAcknowledge: { ...share, topics: shareTopics },
}

function leadership(nodeId: number) {
  return { leaderEpoch: 7, endpoint: { nodeId, host: 'b', port: 9092, rack: 'r' } }
}

type Partitions = readonly { readonly currentLeader?: { leaderId: number; leaderEpoch: number } }[]

interface FinalStep {
  readonly response: {
    readonly responses: readonly { partitions?: Partitions; partitionResponses: Partitions }[]
    readonly nodeEndpoints: unknown
  }
}

const apis = kafkaApis.filter(({ schema }) => 'nodeEndpoints' in schema.response)

describe.each(apis.map((api) => [api.schema.name, api] as const))('%s', (name, api) => {
  /** Returns the hint and the addresses that node 1 sends after an error. */
  function respond(code: string, overrides: object = {}): readonly unknown[] {
    const topics = { nameOf: () => 'a', leaderOf: () => leadership(2), ...overrides } as TopicNames
    const connectionState = new ConnectionState()
    connectionState
      .of(ShareSessions)
      .advance({ ...share, shareSessionEpoch: 0 }, { added: [], forgotten: [] })
    const error = { code, message: '' }
    const partitions = [{ topicId, partition: 0, error, acknowledgeError: error, records: [] }]
    const context = { version: 17, topics, connectionState }
    const [, step] = runPlan(api, requests[name], { ok: true, value: { partitions } }, context)
    const { responses, nodeEndpoints } = (step as FinalStep).response
    const [topic] = responses
    const currentLeader = (topic?.partitions ?? topic?.partitionResponses)?.[0]?.currentLeader
    return [currentLeader?.leaderId ?? -1, currentLeader?.leaderEpoch ?? -1, nodeEndpoints]
  }
  const none = [-1, -1, []]

  test.each(['NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH'])('%s names the leader', (code) => {
    expect(respond(code)).toEqual([2, 7, [leadership(2).endpoint]])
  })

  test('another error names no leader', () => {
    expect(respond('KAFKA_STORAGE_ERROR')).toEqual(none)
  })

  test.each([
    ['is unknown', { leaderOf: () => undefined }],
    ['is the broker that rejects the request', { leaderOf: () => leadership(1) }],
    ['is that of a topic that the caller may not describe', { rejectionTo: () => ({}) }],
  ])('there is no hint if the leader %s', (_, overrides) => {
    expect(respond('NOT_LEADER_OR_FOLLOWER', overrides)).toEqual(none)
  })
})
