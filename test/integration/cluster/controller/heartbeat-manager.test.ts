/** Tests that broker sessions are tied to a broker epoch. */
import { expect, test } from 'vitest'
import { brokerEpoch, nodeId, offset } from '../../../../src/base/id.ts'
import { HeartbeatManager } from '../../../../src/cluster/controller/heartbeat-manager.ts'

const id = nodeId(1)
const old = { id, epoch: brokerEpoch(3) }
const now = { id, epoch: brokerEpoch(5) }

test('requests with a stale broker epoch do not affect the current session', () => {
  const heartbeats = new HeartbeatManager({ sessionMs: 3000 })
  heartbeats.touch(now, 0, offset(10))
  heartbeats.touch(old, 1000, offset(4))
  const release = heartbeats.hold(old, 1000)
  expect(heartbeats.msSinceContact(now, 2000)).toBe(2000)
  expect(heartbeats.msWithoutHeartbeat(now, 2000)).toBe(2000)
  expect(heartbeats.appliedOffsetOf(id)).toBe(10)
  release(2500)
  expect(heartbeats.msWithoutHeartbeat(now, 3000)).toBe(3000)
})

test('a new broker epoch starts a new session', () => {
  const heartbeats = new HeartbeatManager({ sessionMs: 3000 })
  heartbeats.touch(old, 0, offset(10))
  heartbeats.touch(now, 1000)
  expect(heartbeats.msSinceContact(now, 1500)).toBe(500)
  expect(heartbeats.appliedOffsetOf(id)).toBeUndefined()
})
