/** Tests the share coordinator when the first attempt of a request arrives long after its retry. */
import { expect, test, vi } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import {
  offsetsTopic,
  shareStateTopic,
} from '../../../../../src/protocol/core/api/internal-topics.ts'
import { ShareCoordinator } from '../../../../../src/features/queues/broker/share/share-coordinator.ts'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { type Interceptor, interceptedTransport } from '../../../client/start-cluster.ts'
import { type BrokerFixture, withBrokers } from '../../../log/broker/broker-fixture.ts'

const groupId = 'g'
const partition = partitionIndex(0)

test.each(['its retry', 'a timeout'])(
  'a delayed reset that arrives after %s and a later reset has no effect',
  async (after) => {
    const network: { isReset: boolean; late?: Parameters<Interceptor>[1] } = { isReset: false }
    const between: Interceptor = async (api, forward, request) => {
      if (api !== 'reset-share-state' || !network.isReset || !('changeId' in (request as object)))
        return forward()
      network.isReset = after === 'a timeout'
      network.late = forward
      throw new TransportFault('disconnected', 'the connection is reset')
    }
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const topicId = await fixture.topic('jobs', [1])
      await fixture.produce(1, topicId, { values: ['0', '1', '2'] })
      const setTo = async (start: number) => {
        const partitions = [{ topicId, partition, startOffset: offset(start) }]
        while (!(await fixture.request(1, 'alter-share-offsets', { groupId, partitions })).ok)
          await fixture.sleep(50)
      }
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
      await fixture.request(1, 'alter-share-offsets', { groupId, partitions: [] })
      await fixture.sleep(200)
      const partitions = [offsetsTopic, shareStateTopic].map((topic, index) => ({
        topic,
        partition,
        replicas: [fixture.node(index + 1).planned.id] as never,
      }))
      await fixture.request(1, 'alter-reassignments', { partitions })
      await fixture.sleep(500)
      network.isReset = true
      await fixture.request(1, 'alter-share-offsets', {
        groupId,
        partitions: [{ topicId, partition, startOffset: offset(3) }],
      })
      network.isReset = false
      await setTo(1)
      expect(await network.late?.()).toMatchObject({ ok: true })
      expect(await fixture.request(1, 'describe-share-offsets', { groupId })).toMatchObject({
        value: { partitions: [{ startOffset: 1 }] },
      })
    }
    const settings = {
      'offsets.topic.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
    }
    await withBrokers(2, play, settings, (_, __, ports) => ({
      ...ports,
      transport: interceptedTransport(ports.transport, between),
    }))
  },
)

test('a reset without a token has no effect if its client has disconnected', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('jobs', [1])
    await fixture.produce(1, topicId, { values: ['0', '1', '2'] })
    const resetTo = (start: number) => ({
      groupId,
      partitions: [{ topicId, partition, startOffset: offset(start) }],
    })
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
    while (!(await fixture.request(1, 'alter-share-offsets', resetTo(1))).ok)
      await fixture.sleep(50)
    const hello = { protocolMin: 1, protocolMax: 1, clientId: 'late', features: [] }
    const address = { host: fixture.node(1).host, port: 7092, hello, role: 'client' } as const
    const channel = fixture.cluster.clientPorts().transport.connect(address)
    await channel.request('metadata', { topics: 'all' }, { timeoutMs: 1000 })
    // The connection closes while the broker works on the first step of the request.
    const prepare = vi.spyOn(ShareCoordinator.prototype, 'reset')
    prepare.mockImplementationOnce(async function (this: ShareCoordinator, ...call) {
      prepare.mockRestore()
      await channel.close()
      await fixture.sleep(100)
      return this.reset(...call)
    })
    await expect(
      channel.request('alter-share-offsets', resetTo(3), { timeoutMs: 1000 }),
    ).rejects.toThrow()
    await fixture.sleep(500)
    expect(await fixture.request(1, 'describe-share-offsets', { groupId })).toMatchObject({
      value: { partitions: [{ startOffset: 1 }] },
    })
  })
})

// The token is optional, and without it only the change ID identifies a repeated reset.
test('a repeated reset without a token does not undo a later reset', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('jobs', [1])
    await fixture.produce(1, topicId, { values: ['0', '1', '2'] })
    const resetTo = (start: number) => ({
      groupId,
      partitions: [{ topicId, partition, startOffset: offset(start) }],
    })
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
    while (!(await fixture.request(1, 'alter-share-offsets', resetTo(0))).ok)
      await fixture.sleep(50)
    const first = { ...resetTo(3), changeId: 'first' }
    for (const request of [first, { ...resetTo(1), changeId: 'second' }, first])
      expect(await fixture.request(1, 'reset-share-state', request)).toMatchObject({ ok: true })
    expect(await fixture.request(1, 'describe-share-offsets', { groupId })).toMatchObject({
      value: { partitions: [{ startOffset: 1 }] },
    })
  })
})
