/** Tests that the coordinator detects reordered heartbeats even before the member has a session. */
import { expect, test } from 'vitest'
import { offsetsTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

/** Creates the topic `shared`, and returns the coordinator of group `g`. */
async function findCoordinator(fixture: BrokerFixture): Promise<number> {
  await fixture.request(1, 'create-topics', {
    topics: [{ name: 'shared', partitionCount: 2, replicationFactor: 1, configs: {} }],
    validateOnly: false,
  })
  await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
  await fixture.sleep(500)
  return fixture.leaderOf(offsetsTopic)
}

/** Returns the member's assigned partitions, or the error code. */
async function join(
  fixture: BrokerFixture,
  coordinator: number,
  memberId: string,
  reportNumber: number,
): Promise<unknown> {
  const subscription = { topicNames: ['shared'], owned: [], rebalanceTimeoutMs: 60_000 }
  const request = { groupId: 'g', memberId, memberEpoch: 0, reportNumber, ...subscription }
  const outcome = await fixture.request(coordinator, 'consumer-group-heartbeat', request)
  if (!outcome.ok) return outcome.code
  return outcome.value.assignment?.flatMap(({ partitions }) => partitions)
}

// Found by seed 179827842279230 of the `groups` scenario.
test('a stale join releases no partition while the newer join is waiting for its commit', async () => {
  const run = async (fixture: BrokerFixture): Promise<void> => {
    const coordinator = await findCoordinator(fixture)
    const { links } = fixture.cluster.network
    for (const { host } of fixture.cluster.nodes.filter(
      ({ planned }) => planned.id !== coordinator,
    ))
      links.cut(host, fixture.node(coordinator).host)
    // Ann's first join arrives after her second. It claims that she owns nothing, so Bob's second join would get one of
    // her partitions.
    const arrivals = [['ann', 2], ['bob', 1], ['ann', 1], ['bob', 2]] as const // prettier-ignore
    const responses = []
    for (const [memberId, reportNumber] of arrivals) {
      responses.push(join(fixture, coordinator, memberId, reportNumber))
      await fixture.sleep(10)
    }
    links.healAll()
    expect(await Promise.all(responses)).toEqual([[0, 1], [], 'STALE_MEMBER_EPOCH', []])
  }
  await withBrokers(3, run, { 'offsets.topic.num.partitions': '1' })
})

test('a stale join is rejected even before the member’s next heartbeat', async () => {
  const run = async (fixture: BrokerFixture): Promise<void> => {
    const coordinator = await findCoordinator(fixture)
    expect(await join(fixture, coordinator, 'ann', 2)).toEqual([0, 1])
    expect(await join(fixture, coordinator, 'ann', 1)).toBe('STALE_MEMBER_EPOCH')
  }
  await withBrokers(3, run, { 'offsets.topic.num.partitions': '1' })
})
