/** Tests the resigned role. */
import { expect, test } from 'vitest'
import { epoch } from '../../../../../../src/base/id.ts'
import { deliver, elect, fetchRequest, startNode, voteRequest } from '../raft-fixture.ts'

function resigned(): ReturnType<typeof startNode> {
  const node = startNode(1)
  elect(node)
  node.step({ type: 'resign' }, 200)
  return node
}

test('a resigned leader notifies every voter, and is done once each request completes or fails', () => {
  const node = resigned()
  expect(node.isResigning()).toBe(true)
  const response = { api: 'end-quorum-epoch' as const, leader: { epoch: epoch(1) } }
  node.step({ type: 'response', requestId: 7, response }, 201)
  expect(node.isResigning()).toBe(true)
  node.step({ type: 'no-answer', requestId: 8, isRejected: true }, 202)
  expect(node.isResigning()).toBe(false)
})

test('a resigned leader rejects fetches and appends nothing', () => {
  const node = resigned()
  expect(deliver(node, fetchRequest({ from: 2, at: 2, epoch: 1 }), 201)).toMatchObject({
    error: 'NOT_LEADER_OR_FOLLOWER',
    leader: { epoch: 1 },
  })
  expect(node.step({ type: 'propose', epoch: epoch(1), recordCount: 1 }, 202).log).toEqual([])
})

test('a resigned leader grants pre-votes, but votes only in a higher epoch', () => {
  const node = resigned()
  const requested = { from: 2, to: 1, last: [1, 2] } as const
  expect(
    deliver(node, voteRequest({ ...requested, epoch: 1, isPreVote: true }), 201),
  ).toMatchObject({
    isGranted: true,
  })
  expect(deliver(node, voteRequest({ ...requested, epoch: 1 }), 202)).toMatchObject({
    isGranted: false,
  })
  expect(deliver(node, voteRequest({ ...requested, epoch: 2 }), 203)).toMatchObject({
    isGranted: true,
  })
})

test('a resigned leader delays its own election so that the others go first', () => {
  const node = resigned()
  node.step({ type: 'tick' }, 1449)
  expect(node.status().role).toBe('resigned')
  node.step({ type: 'tick' }, 1450)
  expect(node.status().role).toBe('prospective')
})
