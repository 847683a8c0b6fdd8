/** Tests the unattached role, and the validation of requests for the wrong cluster or voter. */
import { expect, test } from 'vitest'
import { clusterId, directoryId, epoch, nodeId, offset } from '../../../../../../src/base/id.ts'
import { deliver, startNode, voteRequest } from '../raft-fixture.ts'

test('an observer never starts an election, and retries leader discovery after a backoff', () => {
  const observer = startNode(9)
  const first = observer.step({ type: 'tick' }, 0).sends
  expect(first.map((send) => send.to)).toEqual([{ type: 'bootstrap' }])
  observer.step({ type: 'no-answer', requestId: 1, isRejected: true }, 5)
  expect(observer.step({ type: 'tick' }, 49).sends).toEqual([])
  expect(observer.step({ type: 'tick' }, 50).sends).toHaveLength(1)
  observer.step({ type: 'tick' }, 60_000)
  expect(observer.status().role).toBe('unattached')
})

test('a request for another cluster or voter changes nothing', () => {
  const node = startNode(1)
  const requested = voteRequest({ from: 2, to: 1, epoch: 7, last: [0, 1] })
  const foreign = { ...requested, clusterId: clusterId('otherotherotherotherot') }
  expect(deliver(node, foreign, 1)?.error).toBe('INCONSISTENT_CLUSTER_ID')
  const misdirected = voteRequest({ from: 2, to: 3, epoch: 7, last: [0, 1] })
  expect(deliver(node, misdirected, 1)?.error).toBe('INCONSISTENT_VOTER_SET')
  expect(node.status().leader.epoch).toBe(0)
})

test('a node with a wiped disk is a different replica and cannot cast the old vote', () => {
  const wiped = startNode(1, {
    local: { nodeId: nodeId(1), directoryId: directoryId('BBBBBBBBBBBBBBBBBBBBBB') },
  })
  const response = deliver(wiped, voteRequest({ from: 2, to: 1, epoch: 1, last: [0, 1] }), 1)
  expect(response?.error).toBe('INCONSISTENT_VOTER_SET')
  expect(wiped.status().isVoter).toBe(false)
})

test('an observer does not adopt an epoch that has no leader', () => {
  const observer = startNode(9)
  observer.step({ type: 'tick' }, 0)
  const response = {
    api: 'quorum-fetch' as const,
    error: 'NOT_LEADER_OR_FOLLOWER' as const,
    leader: { epoch: epoch(6) },
    highWatermark: offset(0),
    logStartOffset: offset(0),
  }
  observer.step({ type: 'response', requestId: 1, response }, 5)
  expect(observer.status().leader.epoch).toBe(0)
})
