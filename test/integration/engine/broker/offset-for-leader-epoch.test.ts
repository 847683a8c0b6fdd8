/** Tests OffsetForLeaderEpoch. */
import { expect, test } from 'vitest'
import { epoch, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { type LeaderEpochEnd } from '../../../../src/core/api/offset-for-leader-epoch.ts'
import { withBrokers, type BrokerFixture } from './broker-fixture.ts'

async function endsOf(
  fixture: BrokerFixture,
  of: { readonly on: number; readonly topicId: TopicId; readonly epochs: readonly number[] },
): Promise<readonly (LeaderEpochEnd['end'] | string)[]> {
  const { topicId, epochs } = of
  const partitions = epochs.map((requested) => ({
    topicId,
    partition: partitionIndex(0),
    epoch: epoch(requested),
  }))
  const outcome = await fixture.request(of.on, 'offset-for-leader-epoch', { partitions })
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value.partitions.map(({ error, end }) => error?.code ?? end)
}

test('an epoch ends at the first record of a later epoch, and the last one at the log end offset', async () => {
  await withBrokers(3, async (fixture) => {
    const topicId = await fixture.topic('t', [1, 2, 3])
    const first = (await fixture.describe('t')).leaderEpoch
    for (let count = 0; count < 3; count++) await fixture.produce(1, topicId)
    fixture.cluster.stop(fixture.node(1), 'kill')
    await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
    const second = (await fixture.describe('t')).leaderEpoch
    expect(second).toBeGreaterThan(first)
    await fixture.produce(2, topicId)
    expect(await endsOf(fixture, { on: 2, topicId, epochs: [first, second, second + 1] })).toEqual([
      { epoch: first, endOffset: 3 },
      { epoch: second, endOffset: 4 },
      undefined,
    ])
    expect(await endsOf(fixture, { on: 3, topicId, epochs: [first] })).toEqual([
      'NOT_LEADER_OR_FOLLOWER',
    ])
  })
})
