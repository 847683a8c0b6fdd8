/** Tests both sides of an incremental fetch session. */
import { expect, test } from 'vitest'
import {
  partitionKey,
  brokerEpoch,
  nodeId,
  partitionIndex,
  topicId,
} from '../../../../../src/base/id.ts'
import { type ReplicaFetchRequest } from '../../../../../src/protocol/core/api/replica-fetch.ts'
import {
  FollowerSession,
  LeaderSession,
  type PartitionId,
  type PlannedFetch,
} from '../../../../../src/log/partitions/core/fetch-session.ts'
import { positionOf } from './partition-fixture.ts'

function idOf(index: number): PartitionId {
  return { topicId: topicId('T'.repeat(22)), partition: partitionIndex(index) }
}

function request(
  sequence: number,
  partitions: readonly number[],
  sessionEpoch = 0,
): ReplicaFetchRequest {
  return {
    replicaId: nodeId(2),
    brokerEpoch: brokerEpoch(102),
    sessionId: 1,
    sessionEpoch,
    sequence,
    waitMsMax: 500,
    bytesMax: 1000,
    copyAfterMs: 0,
    positions: partitions.map((partition) => positionOf({ partition })),
    forgotten: [],
  }
}

function keysOf(session: LeaderSession): readonly string[] {
  const positions = []
  for (let next = session.firstCandidate(); next !== undefined; next = session.firstCandidate()) {
    positions.push(next)
    session.unmark(next)
  }
  for (const position of positions) session.mark(position)
  return positions.map(partitionKey)
}

test('a follower sends every position once, then only the touched ones', () => {
  const session = new FollowerSession()
  for (const index of [0, 1, 2]) session.add(idOf(index))
  const plan = (): readonly number[] =>
    session.plan((id) => positionOf({ partition: id.partition })).positions.map((p) => p.partition)
  expect(plan()).toEqual([0, 1, 2])
  expect(plan()).toEqual([])
  session.touch(idOf(1))
  session.touch(idOf(7))
  expect(plan()).toEqual([1])
})

test('a removed partition is listed as forgotten once', () => {
  const session = new FollowerSession()
  session.add(idOf(0))
  session.plan(() => undefined)
  session.remove(idOf(0))
  expect(session.plan(() => undefined).forgotten).toEqual([idOf(0)])
  expect(session.plan(() => undefined).forgotten).toEqual([])
})

test('a restarted session sends all positions with sequence 0', () => {
  const session = new FollowerSession()
  session.add(idOf(0))
  session.plan(() => positionOf({}))
  session.plan(() => positionOf({}))
  session.restart()
  const planned = session.plan(() => positionOf({}))
  expect(planned.sequence).toBe(0)
  expect(planned.positions).toHaveLength(1)
})

test('a leader rejects requests that are out of order', () => {
  const session = new LeaderSession(request(0, []))
  expect(session.accept(request(1, [0]))).toBe(false)
  expect(session.accept(request(0, [0]))).toBe(true)
  expect(session.accept(request(1, []))).toBe(true)
  expect(session.accept(request(1, []))).toBe(false)
  expect(session.accept({ ...request(2, []), brokerEpoch: brokerEpoch(500) })).toBe(false)
  expect(session.accept({ ...request(0, []), brokerEpoch: brokerEpoch(500) })).toBe(true)
})

test('a delayed full fetch from an earlier session has no effect', () => {
  const session = new LeaderSession(request(0, [0], 3))
  expect(session.accept(request(0, [0, 1], 4))).toBe(true)
  expect(session.accept(request(0, [0], 3))).toBe(false)
  expect(session.accept(request(1, [], 3))).toBe(false)
  expect(keysOf(session)).toEqual([partitionKey(idOf(0)), partitionKey(idOf(1))])
  expect(session.accept(request(1, [], 4))).toBe(true)
})

test('new and marked positions are candidates until they are unmarked', () => {
  const session = new LeaderSession(request(0, []))
  session.accept(request(0, [0, 1]))
  expect(keysOf(session)).toEqual([partitionKey(idOf(0)), partitionKey(idOf(1))])
  session.unmark(idOf(0))
  session.unmark(idOf(1))
  expect(keysOf(session)).toEqual([])
  expect(session.mark(idOf(1))).toBe(true)
  expect(session.mark(idOf(9))).toBe(false)
  expect(keysOf(session)).toEqual([partitionKey(idOf(1))])
})

test('a deferred partition becomes a candidate only with the others, unless it was served meanwhile', () => {
  const session = new LeaderSession(request(0, []))
  session.accept(request(0, [0, 1, 2]))
  for (const index of [0, 1, 2]) session.unmark(idOf(index))
  for (const index of [0, 1]) expect(session.defer(idOf(index), 0)?.partition).toBe(index)
  expect(session.defer(idOf(9), 0)).toBeUndefined()
  expect(session.firstCandidate()).toBeUndefined()
  session.mark(idOf(2))
  session.unmark(idOf(1))
  session.markDeferred()
  expect(keysOf(session)).toEqual([partitionKey(idOf(2)), partitionKey(idOf(0))])
})

test('a served partition moves to the back of the queue', () => {
  const session = new LeaderSession(request(0, []))
  session.accept(request(0, [0, 1]))
  session.unmark(idOf(0))
  session.mark(idOf(0))
  expect(keysOf(session)).toEqual([partitionKey(idOf(1)), partitionKey(idOf(0))])
})

test('a forgotten partition is no longer a candidate', () => {
  const session = new LeaderSession(request(0, []))
  session.accept(request(0, [0, 1]))
  session.accept({ ...request(1, []), forgotten: [idOf(0)] })
  expect(keysOf(session)).toEqual([partitionKey(idOf(1))])
})

test('partitions that do not fit into one request are sent in the following ones', () => {
  const session = new FollowerSession()
  const indexes = Array.from({ length: 9000 }, (_, index) => index)
  const planAll = (): readonly PlannedFetch[] => {
    const plans = []
    while (session.hasMore()) plans.push(session.plan(({ partition }) => positionOf({ partition })))
    return plans
  }
  for (const index of indexes) session.add(idOf(index))
  const added = planAll()
  expect(added.map(({ positions }) => positions.length)).toEqual([4000, 4000, 1000])
  expect(added.flatMap(({ positions }) => positions.map((one) => one.partition))).toEqual(indexes)
  for (const index of indexes) session.remove(idOf(index))
  expect(planAll().map(({ forgotten }) => forgotten.length)).toEqual([4000, 4000, 1000])
})
