/** A client that keeps creating groups or transactional IDs runs out of its own share, and no other. */
import { expect, test } from 'vitest'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import { withBrokers } from './broker-fixture.ts'

const member = { memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 1000, topicNames: ['t'] }
const creations: Partial<Record<ApiName, (id: string, topicId: string) => object>> = {
  'init-producer-id': (transactionalId) => ({ transactionalId }),
  'commit-offsets': (groupId, topicId) => ({
    groupId,
    partitions: [{ topicId, partition: 0, offset: 0, metadata: '' }],
  }),
  'consumer-group-heartbeat': (groupId) => ({ groupId, ...member, owned: [] }),
  'share-group-heartbeat': (groupId) => ({ groupId, ...member }),
}

test.each(Object.entries(creations))('%s', async (api, requestOf) => {
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      const type = api === 'init-producer-id' ? 'transaction' : 'group'
      await fixture.request(1, 'find-coordinator', { type, keys: ['a'] })
      await fixture.sleep(1000)
      const create = async (clientId: string, index: number): Promise<string> => {
        const hello = { clientId, protocolMin: 1, protocolMax: 1, features: [] }
        const request = requestOf(String(index).padEnd(20_000, 'x'), topicId) as never
        const outcome = await fixture.request(1, api as ApiName, request, { hello })
        return outcome.ok ? 'ok' : outcome.message
      }
      let count = 0
      while (count < 100 && (await create(`faulty-${count}`, count)) === 'ok') count += 1
      expect(await create('faulty-0', count)).toContain('coordinator.state.max.bytes')
      expect(count).toBeGreaterThan(20)
      expect(count).toBeLessThan(28)
      expect(await create('faulty-0', 0)).toBe('ok')
      expect(await create('billing', count)).toBe('ok')
    },
    { 'coordinator.state.max.bytes': '1048576' },
  )
})

test('share state counts toward the budget, and a group keeps the partitions that it has', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['a'] })
      await fixture.sleep(1000)
      // The first change of a share group creates the topic of the share coordinator.
      await fixture.request(1, 'alter-share-offsets', { groupId: 'a', partitions: [] })
      await fixture.sleep(1000)
      const claim = async (groupId: string): Promise<string> => {
        const offsets = { startOffset: 0, logStartOffset: 0, partitionCount: 100, leaderEpoch: 0 }
        const partitions = Array.from({ length: 100 }, (_, partition) => ({
          topicId,
          partition,
          ...offsets,
        }))
        const outcome = await fixture.request(1, 'claim-share-state', {
          groupId,
          claimId: 'c',
          partitions,
        })
        return outcome.ok ? (outcome.value.partitions[0].error?.message ?? 'ok') : outcome.message
      }
      let count = 0
      while (count < 100 && (await claim(`faulty-${count}`)) === 'ok') count += 1
      expect(await claim(`faulty-${count}`)).toContain('coordinator.state.max.bytes')
      expect(count).toBeLessThan(10)
      expect(await claim('faulty-0')).toBe('ok')
      expect(await claim('billing')).toBe('ok')
    },
    { 'coordinator.state.max.bytes': '1048576' },
  )
})
