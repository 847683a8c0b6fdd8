/** Tests the watermarks in Fetch responses, which Kafka consumers rely on. */
import { expect, test } from 'vitest'
import { type Outcome } from '../../../../../src/protocol/core/api/error-code.ts'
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
