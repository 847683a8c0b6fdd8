/** Tests the prospective role (pre-vote, KIP-996). */
import { expect, test } from 'vitest'
import { epoch } from '../../../../../../src/base/id.ts'
import { deliver, startNode, voteRequest } from '../raft-fixture.ts'

function rejection(of: number): {
  api: 'vote'
  leader: { epoch: ReturnType<typeof epoch> }
  isGranted: false
} {
  return { api: 'vote', leader: { epoch: epoch(of) }, isGranted: false }
}

test('a lost pre-vote keeps the epoch and is retried after a backoff', () => {
  const node = startNode(1)
  node.step({ type: 'tick' }, 125)
  node.step({ type: 'response', requestId: 1, response: rejection(0) }, 130)
  expect(node.status().role).toBe('prospective')
  node.step({ type: 'response', requestId: 2, response: rejection(0) }, 131)
  expect(node.status()).toMatchObject({ role: 'unattached', leader: { epoch: 0 } })
  expect(node.nextDeadlineMs()).toBe(131 + 50 + 125)
})

test('a prospective node can vote for another candidate', () => {
  const node = startNode(1)
  node.step({ type: 'tick' }, 125)
  const response = deliver(node, voteRequest({ from: 3, to: 1, epoch: 1, last: [0, 1] }), 126)
  expect(response).toMatchObject({ isGranted: true })
  expect(node.status().role).toBe('unattached')
})

test('a failed pre-vote request is retried after a backoff', () => {
  const node = startNode(1)
  node.step({ type: 'tick' }, 125)
  node.step({ type: 'no-answer', requestId: 2, isRejected: true }, 130)
  expect(node.step({ type: 'tick' }, 179).sends).toEqual([])
  expect(node.step({ type: 'tick' }, 180).sends).toHaveLength(1)
})
