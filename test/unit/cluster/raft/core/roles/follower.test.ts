/** Tests the follower role, for voters and observers. */
import { expect, test } from 'vitest'
import { epoch, nodeId, offset } from '../../../../../../src/base/id.ts'
import { type QuorumFetchResult } from '../../../../../../src/cluster/raft/core/event.ts'
import { deliver, beginRequest, rangeOf, startNode, votersUpTo } from '../raft-fixture.ts'

const endpoint = { listener: 'CONTROLLER', host: 'node1', port: 7093 }

function follower(id = 2): ReturnType<typeof startNode> {
  const node = startNode(id)
  deliver(node, beginRequest({ from: 1, to: id, epoch: epoch(1) }), 0)
  return node
}

function fetchResponse(
  changes: Partial<QuorumFetchResult> = {},
): QuorumFetchResult & { readonly api: 'quorum-fetch' } {
  return {
    api: 'quorum-fetch',
    leader: { epoch: epoch(1), leaderId: nodeId(1) },
    highWatermark: offset(0),
    logStartOffset: offset(0),
    ...changes,
  }
}

test('the high watermark is capped at the log end offset', () => {
  const node = follower()
  const response = fetchResponse({ run: rangeOf(1, 1, 5), highWatermark: offset(9) })
  expect(node.step({ type: 'response', requestId: 1, response }, 10).highWatermark).toBe(5)
})

test('a batch that does not continue the log is not appended', () => {
  const response = fetchResponse({ run: rangeOf(1, 3, 5) })
  expect(follower().step({ type: 'response', requestId: 1, response }, 10).log).toEqual([])
})

test('a response to a stale fetch is ignored', () => {
  const response = fetchResponse({ run: rangeOf(1, 1, 5) })
  expect(follower().step({ type: 'response', requestId: 77, response }, 10).log).toEqual([])
})

test('after the fetch timeout a voter starts a pre-vote and an observer rediscovers the leader', () => {
  const voter = follower()
  expect(voter.step({ type: 'tick' }, 1124).sends).toEqual([])
  voter.step({ type: 'tick' }, 1125)
  expect(voter.status().role).toBe('prospective')
  const observer = startNode(9)
  observer.step({ type: 'tick' }, 0)
  const hint = fetchResponse({ error: 'NOT_LEADER_OR_FOLLOWER' })
  observer.step({ type: 'response', requestId: 1, response: hint }, 1)
  expect(observer.status()).toMatchObject({ role: 'follower', leader: { leaderId: 1 } })
  const { sends } = observer.step({ type: 'tick' }, 1126)
  expect(sends.map((send) => send.to)).toEqual([{ type: 'bootstrap' }])
})

test('the fetch timeout doubles after a failed pre-vote', () => {
  const node = follower()
  node.step({ type: 'tick' }, 1125)
  expect(node.status().role).toBe('prospective')
  node.step({ type: 'tick' }, 1875) // No voter has responded, so it follows the leader again.
  expect(node.status().role).toBe('follower')
  node.step({ type: 'tick' }, 1875 + 2249)
  expect(node.status().role).toBe('follower')
  node.step({ type: 'tick' }, 1875 + 2250)
  expect(node.status().role).toBe('prospective')
})

test('each fetch response resets the fetch timeout', () => {
  const node = follower()
  node.step({ type: 'response', requestId: 1, response: fetchResponse() }, 1000)
  node.step({ type: 'tick' }, 2124)
  expect(node.status().role).toBe('follower')
})

test('a follower does not wait for the fetch timeout after NOT_LEADER_OR_FOLLOWER', () => {
  const node = follower()
  const response = fetchResponse({ error: 'NOT_LEADER_OR_FOLLOWER', leader: { epoch: epoch(1) } })
  node.step({ type: 'response', requestId: 1, response }, 10)
  expect(node.status().role).toBe('unattached')
  expect(node.nextDeadlineMs()).toBeLessThan(10 + 500)
})

test('a voter set takes effect when it is appended and is reverted by truncation', () => {
  const observer = startNode(2, { log: { endOffset: offset(0), epochs: [], voterSets: [] } })
  observer.step({ type: 'tick' }, 0)
  const leader = { epoch: epoch(1), leaderId: nodeId(1), leaderEndpoint: endpoint }
  observer.step({ type: 'response', requestId: 1, response: fetchResponse({ leader }) }, 1)
  const voterSets = [{ offset: offset(0), voters: votersUpTo(3) }]
  const run = { ...rangeOf(0, 0, 1), voterSets }
  observer.step({ type: 'response', requestId: 2, response: fetchResponse({ leader, run }) }, 2)
  expect(observer.status().isVoter).toBe(true)
  observer.step({ type: 'synced', number: 1 }, 3)
  const diverging = { epoch: epoch(0), endOffset: offset(0) }
  observer.step(
    { type: 'response', requestId: 3, response: fetchResponse({ leader, diverging }) },
    4,
  )
  expect(observer.status()).toMatchObject({ isVoter: false, logEndOffset: 0 })
})
