/** Tests cordoning and unregistering brokers. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../src/base/id.ts'
import { Clerk } from '../../../golden/controller/clerk.ts'

const mark = 'cordoned.log.dirs'

test('a cordoned broker keeps its replicas and gets no new ones', () => {
  const clerk = new Clerk()
  clerk.bringUp(1, 2, 3, 4)
  clerk.create('old', { assignments: [[4, 1]] })
  clerk.configure({ type: 'broker', name: '4' }, mark, '*')
  expect(clerk.partition('old', 0)).toMatchObject({ replicas: [4, 1], leader: 4 })
  clerk.create('new', { partitions: 8, replication: 3 })
  for (let index = 0; index < 8; index++)
    expect(clerk.partition('new', index).replicas).not.toContain(4)
  const rejected = (code: string, message: RegExp): object => ({
    error: { code, message: expect.stringMatching(message) as unknown },
  })
  expect(clerk.create('four', { replication: 4 })).toMatchObject({
    value: { topics: [rejected('INVALID_REPLICATION_FACTOR', /not being drained/)] },
  })
  expect(clerk.create('there', { assignments: [[4]] })).toMatchObject({
    value: { topics: [rejected('INVALID_REPLICA_ASSIGNMENT', /is being drained/)] },
  })
  expect(clerk.move('new', 0, [4, 1, 2])).toMatchObject({
    value: { partitions: [rejected('INVALID_REPLICA_ASSIGNMENT', /sluice broker undrain 4/)] },
  })
  clerk.configure({ type: 'broker', name: '4' }, mark)
  expect(clerk.move('new', 0, [4, 1, 2])).toMatchObject({
    value: { partitions: [{ topic: 'new' }] },
  })
})

test('a stopped broker without replicas can be unregistered, which also removes its configs', () => {
  const clerk = new Clerk()
  clerk.bringUp(1, 2)
  clerk.create('t', { assignments: [[2]] })
  clerk.configure({ type: 'broker', name: '2' }, mark, '*')
  const leave = (id: number): unknown => {
    const outcome = clerk.request('unregister-broker', { brokerId: nodeId(id) })
    return outcome.ok ? 'gone' : outcome.message
  }
  expect(leave(9)).toMatch(/not registered/)
  expect(leave(2)).toMatch(/still has a replica of 1 partition\. .*: sluice broker drain 2$/)
  clerk.move('t', 0, [1])
  clerk.alter('t', 0, { isr: [2, 1] })
  expect(leave(2)).toMatch(/still running. Stop its process/)
  clerk.fence(2)
  expect(leave(2)).toBe('gone')
  expect([...clerk.image().brokers.keys()]).toEqual([1])
  expect(clerk.image().configs.has('broker/2')).toBe(false)
  clerk.bringUp(2)
  clerk.create('u', { assignments: [[2]] })
  expect(clerk.partition('u', 0).leader).toBe(2)
})
