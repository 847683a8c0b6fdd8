/** Tests a partition leader whose requests to the share coordinator are slow or fail. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { shareStateTopic } from '../../../../../src/protocol/core/api/internal-topics.ts'
import { type Acknowledgement } from '../../../../../src/features/queues/core/api/share-groups.ts'
import { Notifier } from '../../../../../src/runtime/notifier.ts'
import { type Interceptor, interceptedTransport } from '../../../client/start-cluster.ts'
import { type BrokerFixture, withBrokers } from '../../../log/broker/broker-fixture.ts'

const groupId = 'g'
const partition = partitionIndex(0)
const settings = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

// Simulator seed 179823146026302, scenario `queues`.
test('a claim that completes after its partition was reassigned does not redeliver accepted records', async () => {
  const network = { isSlow: false, holdsResponse: false, isBack: new Notifier() }
  const between: Interceptor = async (api, forward) => {
    const outcome = await forward()
    if (api !== 'claim-share-state' || !network.isSlow || !outcome.ok) return outcome
    network.isSlow = false
    network.holdsResponse = true
    await network.isBack.wait()
    return outcome
  }
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const reassign = async (topic: string, id: number): Promise<void> => {
      const partitions = [{ topic, partition, replicas: [fixture.node(id).planned.id] as never }]
      await fixture.request(1, 'alter-reassignments', { partitions })
      await fixture.sleep(500)
    }
    const topicId = await fixture.topic('jobs', [2])
    const otherId = await fixture.topic('other', [1])
    const fetch = async (
      id: number,
      acknowledgements: readonly Acknowledgement[] = [],
      of = topicId,
    ) => {
      const partitions = [{ topicId: of, partition, acknowledgements, from: 'earliest' as const }]
      const limits = { waitMsMax: 0, bytesMax: 1e6, recordCountMax: 10 }
      const request = { groupId, memberId: 'ann', partitions, ...limits }
      const outcome = await fixture.request(id, 'share-fetch', request)
      return outcome.ok ? outcome.value.partitions.flatMap(({ acquired }) => acquired) : outcome
    }
    await fixture.produce(2, topicId, { values: ['0', '1', '2'] })
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
    await fixture.sleep(200)
    for (const id of [1, 2])
      await fixture.request(id, 'alter-share-offsets', { groupId, partitions: [] })
    await fixture.sleep(200)
    await reassign(shareStateTopic, 2)
    expect(await fetch(2)).toMatchObject([{ first: 0, last: 2 }])
    await fetch(2, [{ type: 'accept', first: offset(0), last: offset(2) }])
    await reassign('jobs', 1)
    network.isSlow = true
    const late = fetch(1)
    await fixture.until(() => network.holdsResponse)
    await reassign('jobs', 2)
    expect(fixture.replica(1, 'jobs')).toBeUndefined()
    network.isBack.notify()
    await late
    await fetch(1, [], otherId) // Makes the former leader save all of the group's pending state.
    await fixture.sleep(500)
    await fixture.produce(2, topicId, { values: ['3'] })
    expect(await fetch(2)).toMatchObject([{ first: 3, last: 3 }])
  }
  await withBrokers(2, play, settings, (_, __, ports) => ({
    ...ports,
    transport: interceptedTransport(ports.transport, between),
  }))
})

test('a rejected job is reported as dead although the first save of its status failed', async () => {
  const network = { failsNextSave: false }
  const between: Interceptor = async (api, forward) => {
    if (api !== 'save-share-state' || !network.failsNextSave) return forward()
    network.failsNextSave = false
    return reject('UNKNOWN_SERVER_ERROR', 'the save failed')
  }
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const topicId = await fixture.topic('jobs', [1])
    const fetch = async (acknowledgements: readonly Acknowledgement[] = []) => {
      const partitions = [{ topicId, partition, acknowledgements, from: 'earliest' as const }]
      const limits = { waitMsMax: 0, bytesMax: 1e6, recordCountMax: 10 }
      await fixture.request(1, 'share-fetch', { groupId, memberId: 'ann', partitions, ...limits })
    }
    await fixture.produce(1, topicId, { values: ['0', '1'] })
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
    await fixture.sleep(200)
    await fixture.request(1, 'alter-share-offsets', { groupId, partitions: [] })
    await fixture.sleep(200)
    const replicas = [fixture.node(2).planned.id] as never
    await fixture.request(1, 'alter-reassignments', {
      partitions: [{ topic: shareStateTopic, partition, replicas }],
    })
    await fixture.sleep(500)
    await fetch()
    network.failsNextSave = true
    await fetch([{ type: 'reject', first: offset(0), last: offset(0) }])
    expect(network.failsNextSave).toBe(false)
    await fetch([{ type: 'accept', first: offset(1), last: offset(1) }])
    const jobs = [0, 1].map((at) => ({ partition, offset: offset(at) }))
    expect(await fixture.request(1, 'describe-jobs', { groupId, topicId, jobs })).toMatchObject({
      value: { jobs: [{ state: 'dead' }, { state: 'completed' }] },
    })
  }
  await withBrokers(2, play, settings, (_, __, ports) => ({
    ...ports,
    transport: interceptedTransport(ports.transport, between),
  }))
})

// Otherwise the worker aborts its handler, and the next leader has neither the cancellation nor the attempt.
test.each([
  ['cancellation', { report: {} }],
  ['purge', {}],
])('a worker learns of the %s of its job only after that is saved', async (_name, discard) => {
  const network = { failsSaves: false }
  const between: Interceptor = async (api, forward) =>
    api === 'save-share-state' && network.failsSaves
      ? reject('UNKNOWN_SERVER_ERROR', 'the save failed')
      : forward()
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const topicId = await fixture.topic('jobs', [1])
    const job = { first: offset(0), last: offset(0) }
    const send = async (memberId: string, ...acknowledgements: Acknowledgement[]) => {
      const partitions = [{ topicId, partition, acknowledgements, from: 'earliest' as const }]
      const limits = { waitMsMax: 0, bytesMax: 1e6, recordCountMax: 1 - acknowledgements.length }
      const worker = { lockMs: 30_000, isolation: 'uncommitted' as const }
      const request = { groupId, memberId, worker, partitions, ...limits }
      const outcome = await fixture.request(1, 'share-fetch', request)
      return outcome.ok ? outcome.value.partitions[0] : undefined
    }
    const renew = async () => send('ann', { ...job, type: 'renew' })
    await fixture.produce(1, topicId, { values: ['0'] })
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
    await fixture.sleep(200)
    for (const id of [1, 2])
      await fixture.request(id, 'alter-share-offsets', { groupId, partitions: [] })
    await fixture.sleep(200)
    const replicas = [fixture.node(2).planned.id] as never
    await fixture.request(1, 'alter-reassignments', {
      partitions: [{ topic: shareStateTopic, partition, replicas }],
    })
    await fixture.sleep(500)
    expect(await send('ann')).toMatchObject({ acquired: [job] })
    network.failsSaves = true
    expect(await renew()).not.toHaveProperty('acknowledgeError')
    expect(await send('admin', { ...job, type: 'discard', ...discard })).toHaveProperty(
      'acknowledgeError',
    )
    expect(await renew()).toHaveProperty('acknowledgeError')
    network.failsSaves = false
    const renewed = await renew()
    expect([renewed?.acknowledgeError, renewed?.discarded]).toEqual([undefined, [job]])
  }
  await withBrokers(2, play, settings, (_, __, ports) => ({
    ...ports,
    transport: interceptedTransport(ports.transport, between),
  }))
})
