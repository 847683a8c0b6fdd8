/** Tests the validation of add-voter and remove-voter (KIP-853). */
import { expect, test } from 'vitest'
import { directoryId } from '../../../../../src/base/id.ts'
import { type VoterChange } from '../../../../../src/cluster/raft/core/event.ts'
import {
  planVoterChange,
  type ReplicaView,
} from '../../../../../src/cluster/raft/core/voter-change.ts'
import { key, votersUpTo } from './raft-fixture.ts'

const newDisk = directoryId('newnewnewnewnewnewnewA')
const endpoint = { listener: 'CONTROLLER', host: 'here', port: 1 }
const three: readonly ReplicaView[] = [1, 2, 3].map((id) => ({ key: key(id), isCaughtUp: true }))
const replaced = { key: { ...key(3), directoryId: newDisk }, endpoint, isCaughtUp: true }

function plan(change: VoterChange, replicas: readonly ReplicaView[], count = 3): string {
  const outcome = planVoterChange(change, { voters: votersUpTo(count), replicas })
  if (!outcome.ok) return outcome.message
  return outcome.value.voters.map((one) => `${one.nodeId}/${one.directoryId.slice(-3)}`).join(' ')
}

test('a node’s old directory must be removed before its new one is added', () => {
  const { nodeId } = key(3)
  const replicas = [...three.slice(0, 2), replaced]
  expect(plan({ api: 'add-voter', nodeId }, replicas)).toMatch('sluice quorum remove-voter 3')
  expect(plan({ api: 'remove-voter', nodeId }, replicas)).toBe('1/001 2/002')
  expect(plan({ api: 'add-voter', nodeId }, replicas, 2)).toBe('1/001 2/002 3/ewA')
})

test('add-voter picks the live directory of a node, and needs a directory ID if two are live', () => {
  const add = { api: 'add-voter', nodeId: key(3).nodeId } as const
  const old = { key: key(3), endpoint, isCaughtUp: false }
  expect(plan(add, [...three.slice(0, 2), old, replaced], 2)).toBe('1/001 2/002 3/ewA')
  const both = [...three.slice(0, 2), { ...old, isCaughtUp: true }, replaced]
  expect(plan(add, both, 2)).toMatch(`${old.key.directoryId} and ${newDisk}`)
  expect(plan({ ...add, directoryId: newDisk }, both, 2)).toBe('1/001 2/002 3/ewA')
})

test('remove-voter is rejected if the directory ID does not match', () => {
  const change = { api: 'remove-voter', nodeId: key(3).nodeId, directoryId: newDisk } as const
  expect(plan(change, three)).toMatch(`not ${newDisk}`)
})

test('the only voter cannot be removed', () => {
  expect(plan({ api: 'remove-voter', nodeId: key(1).nodeId }, three, 1)).toMatch('the only voter')
})
