/**
 * Tests that ListGroups and ListTransactions allow stale reads, and so do not wait for followers to confirm leadership.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { withBrokers } from '../broker/broker-fixture.ts'

const settings = {
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
}

test.each([
  { api: 'list-groups', type: 'group', topic: '__consumer_offsets' },
  { api: 'list-transactions', type: 'transaction', topic: '__transaction_state' },
] as const)('$api responds immediately while a follower hangs', async ({ api, type, topic }) => {
  await withBrokers(
    3,
    async (fixture) => {
      await fixture.request(1, 'find-coordinator', { type, keys: ['any'] })
      await fixture.sleep(2000)
      const leader = await fixture.leaderOf(topic)
      const { isr } = await fixture.describe(topic)
      expect(await fixture.request(leader, api, {})).toMatchObject({ ok: true })
      const follower = present(
        isr.find((id) => id !== leader),
        'a follower in sync',
      )
      present(fixture.node(follower).machine.process(), 'its process').pause()
      const fromMs = fixture.nowMs()
      const outcome = await fixture.request(leader, api, {})
      expect(fixture.nowMs() - fromMs).toBeLessThan(100)
      expect(outcome).toMatchObject({ ok: true })
    },
    settings,
  )
})
