/** Tests the watermarks in Fetch responses, which Kafka consumers rely on. */
import { expect, test } from 'vitest'
import { type Outcome } from '../../../../../src/protocol/core/api/error-code.ts'
import { type TopicId } from '../../../../../src/base/id.ts'
import { type FetchRequest } from '../../../../../src/protocol/core/api/fetch.ts'
import { FetchSessions } from '../../../../../src/protocol/kafka/core/apis/fetch-sessions.ts'
import { fetch } from '../../../../../src/protocol/kafka/core/apis/fetch.ts'
import { topicIdOf } from '../../../log/coordinators/core/coordinator-fixture.ts'
import { runPlan } from './run-plan.ts'

test('an empty fetch returns the log start offset, the high watermark and the last stable offset', () => {
  const partitions = [
    {
      partition: 0,
      fetchOffset: 7,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
      logStartOffset: -1,
      partitionMaxBytes: 1000,
      highWatermark: 0,
    },
  ]
  const request = {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1000,
    isolationLevel: 0,
    rackId: '',
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: [],
    topics: [{ topic: 'a', topicId: 'A'.repeat(22), partitions }],
  }
  const topics = { idOf: topicIdOf, nameOf: () => 'a' }
  const emptyOutcome = { ok: true, value: { partitions: [] } } as const
  const [, step] = runPlan(fetch, request, emptyOutcome, { topics })
  const offsets = [3, 5].map((offset) => ({ offset, highWatermark: 7 }))
  const { next } = step as { readonly next: (outcome: Outcome<unknown>) => unknown }
  expect(next({ ok: true, value: { partitions: offsets } })).toMatchObject({
    response: {
      responses: [
        {
          partitions: [{ highWatermark: 7, lastStableOffset: 5, logStartOffset: 3, errorCode: 0 }],
        },
      ],
    },
  })
})

test('a redirect is part of an incremental response, although it has no records', () => {
  const partitions = [
    { partition: 0, fetchOffset: 7, currentLeaderEpoch: -1, partitionMaxBytes: 1000 },
  ]
  const topics = [{ topic: 'a', topicId: 'A'.repeat(22), partitions }]
  const common = { maxWaitMs: 0, minBytes: 1, maxBytes: 1000, rackId: 'b', forgottenTopicsData: [] }
  const redirect = { topicId: topicIdOf('a'), partition: 0, preferredReadReplica: 2, records: [] }
  const outcome = { ok: true, value: { partitions: [redirect] } } as const
  const context = { topics: { idOf: topicIdOf, nameOf: () => 'a' }, sessions: new FetchSessions() }
  const [full] = runPlan(
    fetch,
    { ...common, sessionId: 0, sessionEpoch: 0, topics },
    outcome,
    context,
  )
  expect(full).toMatchObject({ rack: 'b', needsAllOffsets: true })
  const next = { ...common, sessionId: 1, sessionEpoch: 1, topics: [] }
  const [incremental, step] = runPlan(fetch, next, outcome, context)
  expect(incremental).not.toHaveProperty('needsAllOffsets')
  expect(step).toMatchObject({
    response: { responses: [{ partitions: [{ errorCode: 0, preferredReadReplica: 2 }] }] },
  })
})

/** Opens a session of three partitions. Its function fetches, and returns the entries that the broker gets. */
function sessionOf(idOf: (name: string) => TopicId) {
  const topics = { idOf, nameOf: () => 'a' }
  const context = { topics, sessions: new FetchSessions(), responseBytesMax: () => 1000 }
  let sessionEpoch = 0
  const send = (offsets: Record<number, number>, sizes: Record<number, number> = {}) => {
    const partitions = Object.entries(offsets).map(([partition, fetchOffset]) => ({
      partition: Number(partition),
      fetchOffset,
      partitionMaxBytes: 1000,
    }))
    const request = {
      maxBytes: 1000,
      rackId: '',
      sessionId: 1,
      sessionEpoch: sessionEpoch++,
      forgottenTopicsData: [],
      topics: [{ topic: 'a', topicId: 'A'.repeat(22), partitions }],
    }
    const updates = Object.entries(sizes).map(([partition, bytes]) => ({
      topicId: idOf('a'),
      partition: Number(partition),
      highWatermark: 9,
      logStartOffset: 2,
      records: bytes === 0 ? [] : [new Uint8Array(bytes)],
    }))
    const [sent] = runPlan(fetch, request, { ok: true, value: { partitions: updates } }, context)
    return (sent as FetchRequest).partitions
  }
  send({ 0: 0, 1: 0, 2: 0 })
  return send
}

test('the entries of a session follow its offsets, the reported log start and a re-created topic', () => {
  let id = topicIdOf('a')
  const send = sessionOf(() => id)
  expect(send({}, { 2: 10 }).map((one) => one.knownStartOffset)).toEqual([-1, -1, -1])
  expect(send({ 1: 5 }).map((one) => [one.fetchOffset, one.knownStartOffset])).toEqual([
    [0, -1],
    [5, -1],
    [0, 2],
  ])
  id = topicIdOf('b')
  expect(send({}).map(({ topicId }) => topicId)).toEqual([id, id, id])
})

test.each([
  ['had space left', { 0: 10 }, [0, 1, 2]],
  ['was nearly full', { 0: 900 }, [1, 2, 0]],
  ['left a partition out', { 0: 10, 1: 0 }, [1, 2, 0]],
])('the order of a session after a response that %s', (_, sizes, order) => {
  const send = sessionOf(topicIdOf)
  send({}, sizes)
  expect(send({}).map(({ partition }) => partition)).toEqual(order)
})
