/** Tests the leader role: the commit rule, fetch handling and check quorum. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../../src/base/id.ts'
import { deliver, elect, fetchRequest, key, startNode, voteRequest } from '../raft-fixture.ts'

function leader(voterCount = 3): ReturnType<typeof startNode> {
  const node = startNode(1, { voterCount })
  elect(node)
  expect(node.status().role).toBe('leader')
  return node
}

test('nothing commits until a majority has an entry of the leader’s epoch', () => {
  const node = leader()
  deliver(node, fetchRequest({ from: 2, at: 1, epoch: 1, lastEpoch: 0 }), 200)
  expect(node.status().highWatermark).toBe(0)
  expect(node.activeSince()).toBeUndefined()
  deliver(node, fetchRequest({ from: 2, at: 2, epoch: 1 }), 201)
  expect(node.status().highWatermark).toBe(2)
  expect(node.activeSince()).toEqual({ epoch: 1, offset: 2 })
})

test('the leader counts its own entries only once they are synced', () => {
  const node = leader()
  node.step({ type: 'propose', epoch: epoch(1), recordCount: 3 }, 200)
  deliver(node, fetchRequest({ from: 2, at: 5, epoch: 1 }), 201)
  expect(node.status().highWatermark).toBe(2)
  node.step({ type: 'synced', number: 2 }, 202)
  expect(node.status().highWatermark).toBe(5)
})

test('a proposal for another epoch is not appended', () => {
  expect(leader().step({ type: 'propose', epoch: epoch(2), recordCount: 1 }, 200).log).toEqual([])
})

test('an observer’s fetch offset does not count toward a commit', () => {
  const node = leader()
  deliver(node, fetchRequest({ from: 9, at: 2, epoch: 1 }), 200)
  expect(node.status().highWatermark).toBe(0)
  expect(node.describe(210)?.observers).toEqual([
    { ...key(9), logEndOffset: 2, lagMs: 10, lastFetchMs: 10 },
  ])
  // The observer expires after a minute.
  expect(node.describe(60_201)?.observers).toEqual([])
})

test('a delayed fetch completes when the high watermark passes the one that it knows', () => {
  const node = leader()
  deliver(node, fetchRequest({ from: 9, at: 2, epoch: 1 }), 200)
  const request = fetchRequest({ from: 2, at: 2, epoch: 1, highWatermark: 2 })
  const { responses } = node.step({ type: 'request', requestId: 5, request }, 201)
  expect(responses).toMatchObject([{ requestId: 1, highWatermark: 2 }])
})

test('a fetch with an older or newer epoch is rejected', () => {
  const node = leader()
  expect(deliver(node, fetchRequest({ from: 2, at: 1, epoch: 0 }), 200)).toMatchObject({
    error: 'FENCED_LEADER_EPOCH',
    leader: { epoch: 1, leaderId: 1 },
  })
  expect(deliver(node, fetchRequest({ from: 2, at: 1, epoch: 2 }), 200)?.error).toBe(
    'UNKNOWN_LEADER_EPOCH',
  )
})

test('a diverging fetch gets the last common epoch and its end offset', () => {
  const response = deliver(leader(), fetchRequest({ from: 2, at: 9, epoch: 1 }), 200)
  expect(response).toMatchObject({ diverging: { epoch: 1, endOffset: 2 } })
})

test('with five voters, check quorum needs fetches from two others', () => {
  const node = leader(5)
  const second = fetchRequest({ from: 2, at: 1, epoch: 1, lastEpoch: 0 })
  node.step({ type: 'request', requestId: 1, request: second }, 1000)
  node.step({ type: 'tick' }, 1626)
  expect(node.status().role).toBe('leader')
  node.step({ type: 'tick' }, 1627)
  expect(node.status().role).toBe('resigned')
})

test('the leader resends BeginQuorumEpoch to a voter that does not fetch', () => {
  const node = leader()
  node.step({ type: 'no-answer', requestId: 5, isRejected: true }, 200)
  deliver(node, fetchRequest({ from: 3, at: 2, epoch: 1 }), 200)
  expect(node.step({ type: 'tick' }, 450).sends.map((send) => send.to)).toMatchObject([
    { nodeId: 2 },
  ])
})

test('a voter whose fetch is delayed for half of the fetch timeout gets no BeginQuorumEpoch', () => {
  const times = { fetchTimeoutMs: 1000, electionTimeoutMs: 500, retryMs: 50, fetchBytesMax: 1000 }
  const node = startNode(1, { times: { ...times, fetchWaitMsMax: 500 } })
  elect(node)
  for (const requestId of [5, 6]) node.step({ type: 'no-answer', requestId, isRejected: true }, 200)
  const poll = (from: number, nowMs: number): unknown =>
    deliver(node, fetchRequest({ from, at: 2, epoch: 1, highWatermark: 2, waitMsMax: 500 }), nowMs)
  const announcedAt = (nowMs: number) =>
    node.step({ type: 'tick' }, nowMs).sends.map((send) => send.to)
  for (const from of [2, 3]) poll(from, 200)
  expect(announcedAt(700)).toEqual([])
  poll(3, 705)
  expect(announcedAt(750)).toMatchObject([{ nodeId: 2 }])
})

test('a vote request for a higher epoch ends the leadership and fails delayed fetches', () => {
  const node = leader()
  deliver(node, fetchRequest({ from: 3, at: 2, epoch: 1 }), 200)
  node.step(
    {
      type: 'request',
      requestId: 7,
      request: fetchRequest({ from: 2, at: 2, epoch: 1, highWatermark: 2 }),
    },
    201,
  )
  const request = voteRequest({ from: 3, to: 1, epoch: 2, last: [1, 2] })
  const { responses, save } = node.step({ type: 'request', requestId: 8, request }, 202)
  expect(save).toEqual({ epoch: 2, votedFor: key(3) })
  expect(responses).toMatchObject([
    { requestId: 8, isGranted: true },
    { requestId: 7, error: 'NOT_LEADER_OR_FOLLOWER' },
  ])
})

test('snapshot requests count toward check quorum like fetches', () => {
  const node = leader()
  const { clusterId } = fetchRequest({ from: 2, at: 2, epoch: 1 })
  for (let nowMs = 500; nowMs <= 5000; nowMs += 500) {
    const snapshot = { endOffset: offset(1), epoch: epoch(0) }
    const request = { api: 'fetch-snapshot' as const, snapshot, position: 0, bytesMax: 1000 }
    deliver(node, { ...request, clusterId, replica: key(2), currentEpoch: epoch(1) }, nowMs)
    node.step({ type: 'tick' }, nowMs)
  }
  expect(node.status().role).toBe('leader')
  node.step({ type: 'tick' }, 6500)
  expect(node.status().role).toBe('resigned')
})
