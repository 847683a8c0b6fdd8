/** Tests that the group coordinator decides pipelined DescribeGroups and OffsetCommit requests in arrival order. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { anonymous } from '../../../../src/protocol/core/api/request-context.ts'
import { withBrokers } from '../broker/broker-fixture.ts'

test('DescribeGroups sees an earlier offset commit, but not a later one', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    const broker = present(fixture.node(1).node?.internals().broker(), 'a broker')
    const context = { principal: anonymous, listener: '', clientId: '', peer: '' }
    const caller = { ...context, deadlineAtMs: Infinity }
    const partitions = [{ topicId, partition: partitionIndex(0), offset: offset(0), metadata: '' }]
    const commit = async (groupId: string) =>
      broker.handle('commit-offsets', { groupId, partitions }, caller)
    const isKnown = async (groupId: string): Promise<boolean> => {
      const outcome = await broker.handle('describe-groups', { groupIds: [groupId] }, caller)
      return outcome.ok && outcome.value.groups[0]?.state === 'Empty'
    }
    await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
    await fixture.sleep(3000)
    const [isKnownBefore, committed, isKnownAfter] = await Promise.all([
      isKnown('g'),
      commit('g'),
      isKnown('g'),
    ])
    expect(committed).toMatchObject({ ok: true })
    expect([isKnownBefore, isKnownAfter]).toEqual([false, true])
  })
})
