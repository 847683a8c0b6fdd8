/** Tests of incremental fetch sessions (KIP-227). */
import { expect, test } from 'vitest'
import {
  FetchSessions,
  type FetchContext,
} from '../../../../../src/protocol/kafka/core/apis/fetch-sessions.ts'

const noTopicId = 'A'.repeat(22)

function requestOf(
  sessionId: number,
  sessionEpoch: number,
  change: { readonly named?: readonly number[]; readonly forgotten?: readonly number[] } = {},
): Parameters<FetchSessions['open']>[0] {
  const { named = [], forgotten = [] } = change
  const common = { topic: 'orders', topicId: noTopicId }
  return {
    sessionId,
    sessionEpoch,
    clusterId: null,
    replicaId: -1,
    rackId: '',
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: 500,
    minBytes: 1,
    maxBytes: 1000,
    isolationLevel: 0,
    topics: named.length === 0 ? [] : [{ ...common, partitions: named.map(partitionOf) }],
    forgottenTopicsData: forgotten.length === 0 ? [] : [{ ...common, partitions: forgotten }],
  }
}

function partitionOf(partition: number) {
  return {
    partition,
    fetchOffset: 0,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    partitionMaxBytes: 1000,
    replicaDirectoryId: noTopicId,
    highWatermark: 0,
  }
}

function partitionsOf(opened: FetchContext | number): readonly number[] {
  return typeof opened === 'number' ? [] : opened.partitions.map(({ request }) => request.partition)
}

test('a session keeps its partitions, and applies added and forgotten ones', () => {
  const sessions = new FetchSessions()
  const first = sessions.open(requestOf(0, 0, { named: [0, 1] }))
  expect(first).toMatchObject({ sessionId: 1, isIncremental: false })
  expect(partitionsOf(sessions.open(requestOf(1, 1)))).toEqual([0, 1])
  const next = sessions.open(requestOf(1, 2, { named: [2], forgotten: [0] }))
  expect(next).toMatchObject({ sessionId: 1, isIncremental: true })
  expect(partitionsOf(next)).toEqual([1, 2])
})

test('a partition whose records were sent comes last in the next fetch', () => {
  const sessions = new FetchSessions()
  const opened = sessions.open(requestOf(0, 0, { named: [0, 1, 2] }))
  if (typeof opened !== 'number' && opened.partitions[0]) sessions.markSent(opened.partitions[0])
  expect(partitionsOf(sessions.open(requestOf(1, 1)))).toEqual([1, 2, 0])
})

test('an unknown session ID or a wrong session epoch returns an error', () => {
  const sessions = new FetchSessions()
  expect(sessions.open(requestOf(1, 5))).toBe(70)
  sessions.open(requestOf(0, 0, { named: [0] }))
  expect(sessions.open(requestOf(1, 7))).toBe(71)
})

test('a sessionless fetch creates no session', () => {
  const sessions = new FetchSessions()
  const opened = sessions.open(requestOf(0, -1, { named: [4] }))
  expect(opened).toMatchObject({ sessionId: 0, isIncremental: false })
  expect(sessions.open(requestOf(1, 1))).toBe(70)
})

test.each([0, -1])('with epoch %d, a duplicated partition is read once', (epoch) => {
  const opened = new FetchSessions().open(requestOf(0, epoch, { named: [0, 1, 0, 0] }))
  expect(partitionsOf(opened)).toEqual([0, 1])
})

test('a session that exceeds its partition limit is closed', () => {
  const sessions = new FetchSessions()
  const named = Array.from({ length: 10_000 }, (_, partition) => partition)
  expect(sessions.open(requestOf(0, 0, { named }))).toMatchObject({ sessionId: 1 })
  const sessionNotFound = 70
  expect(sessions.open(requestOf(1, 1, { named: [10_000] }))).toBe(sessionNotFound)
  expect(sessions.open(requestOf(1, 2, { forgotten: [10_000] }))).toBe(sessionNotFound)
})
