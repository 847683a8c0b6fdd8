/** Tests cordoning and unregistering brokers. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../../src/base/id.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

const cordonKey = 'cordoned.log.dirs'

test('a cordoned broker keeps its replicas and gets no new ones', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2, 3, 4)
  harness.create('old', { assignments: [[4, 1]] })
  harness.configure({ type: 'broker', name: '4' }, cordonKey, '*')
  expect(harness.partition('old', 0)).toMatchObject({ replicas: [4, 1], leader: 4 })
  harness.create('new', { partitions: 8, replication: 3 })
  for (let index = 0; index < 8; index++)
    expect(harness.partition('new', index).replicas).not.toContain(4)
  const rejected = (code: string, message: RegExp): object => ({
    error: { code, message: expect.stringMatching(message) as unknown },
  })
  expect(harness.create('four', { replication: 4 })).toMatchObject({
    value: { topics: [rejected('INVALID_REPLICATION_FACTOR', /not being drained/)] },
  })
  expect(harness.create('there', { assignments: [[4]] })).toMatchObject({
    value: { topics: [rejected('INVALID_REPLICA_ASSIGNMENT', /is being drained/)] },
  })
  expect(harness.reassign('new', 0, [4, 1, 2])).toMatchObject({
    value: { partitions: [rejected('INVALID_REPLICA_ASSIGNMENT', /sluice broker undrain 4/)] },
  })
  harness.configure({ type: 'broker', name: '4' }, cordonKey)
  expect(harness.reassign('new', 0, [4, 1, 2])).toMatchObject({
    value: { partitions: [{ topic: 'new' }] },
  })
})

test('a stopped broker without replicas can be unregistered, which also removes its configs', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2)
  harness.create('t', { assignments: [[2]] })
  harness.configure({ type: 'broker', name: '2' }, cordonKey, '*')
  const unregister = (id: number): unknown => {
    const outcome = harness.request('unregister-broker', { brokerId: nodeId(id) })
    return outcome.ok ? 'gone' : outcome.message
  }
  expect(unregister(9)).toMatch(/not registered/)
  expect(unregister(2)).toMatch(/still has a replica of 1 partition\. .*: sluice broker drain 2$/)
  harness.reassign('t', 0, [1])
  harness.alterIsr('t', 0, { isr: [2, 1] })
  expect(unregister(2)).toMatch(/still running. Stop its process/)
  harness.fence(2)
  expect(unregister(2)).toBe('gone')
  expect([...harness.image().brokers.keys()]).toEqual([1])
  expect(harness.image().configs.has('broker/2')).toBe(false)
  harness.startBrokers(2)
  harness.create('u', { assignments: [[2]] })
  expect(harness.partition('u', 0).leader).toBe(2)
})
