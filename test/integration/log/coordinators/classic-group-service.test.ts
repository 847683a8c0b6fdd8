/** Tests the session expiry of classic groups on a simulated broker. */
import { expect, test } from 'vitest'
import { withBrokers } from '../broker/broker-fixture.ts'

const sessionTimeoutMs = 6000

test('a classic group can be deleted as soon as its last session has expired', async () => {
  await withBrokers(1, async (fixture) => {
    for (const groupId of ['a', 'b', 'c', 'd', 'e']) {
      const joining = {
        groupId,
        memberId: '',
        sessionTimeoutMs,
        rebalanceTimeoutMs: 60_000,
        protocolType: 'connect',
        protocols: [{ name: 'any', metadata: new Uint8Array() }],
        isMemberIdRequired: false,
        canSkipAssignment: false,
      }
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: [groupId] })
      let joined = await fixture.request(1, 'join-group', joining)
      while (!joined.ok) {
        await fixture.sleep(50)
        joined = await fixture.request(1, 'join-group', joining)
      }
      const { memberId, generation } = joined.value
      await fixture.request(1, 'sync-group', { groupId, memberId, generation, assignments: [] })
      const deletion = async (): Promise<unknown> => {
        const outcome = await fixture.request(1, 'delete-groups', { groupIds: [groupId] })
        return outcome.ok ? outcome.value.groups[0]?.error?.code : outcome.code
      }
      const endsAtMs = fixture.nowMs() + sessionTimeoutMs
      expect(await deletion()).toBe('NON_EMPTY_GROUP')
      await fixture.sleep(endsAtMs - fixture.nowMs())
      expect(await deletion()).toBeUndefined()
      await fixture.sleep(100)
      expect(await deletion()).toBe('GROUP_ID_NOT_FOUND')
    }
  })
})
