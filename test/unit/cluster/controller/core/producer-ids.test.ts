/** Tests producer ID block allocation. */
import { expect, test } from 'vitest'
import { brokerEpoch, nodeId } from '../../../../../src/base/id.ts'
import { present } from '../../../../../src/base/assert.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

test('each block of producer IDs is allocated once', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1, 2)
  const firsts = [1, 2, 1].map((id) => {
    const broker = present(harness.image().brokers.get(nodeId(id)), 'a broker')
    const request = { brokerId: broker.id, brokerEpoch: broker.epoch }
    const outcome = harness.request('allocate-producer-ids', request)
    return outcome.ok ? outcome.value : outcome.code
  })
  expect(firsts).toEqual([
    { firstProducerId: 0, producerIdCount: 1000 },
    { firstProducerId: 1000, producerIdCount: 1000 },
    { firstProducerId: 2000, producerIdCount: 1000 },
  ])
  expect(harness.image().nextProducerId).toBe(3000)
})

test('an unregistered broker or a stale broker epoch gets no producer IDs', () => {
  const harness = new ControllerHarness()
  harness.startBrokers(1)
  const list = (id: number): unknown =>
    harness.request('allocate-producer-ids', {
      brokerId: nodeId(id),
      brokerEpoch: brokerEpoch(9999),
    })
  expect(list(1)).toMatchObject({ code: 'STALE_BROKER_EPOCH' })
  expect(list(7)).toMatchObject({ code: 'BROKER_ID_NOT_REGISTERED' })
})
