/** Tests leadership transfer from a leader that can reach the controller but none of its followers. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offsetsOf, withBrokers, type BrokerFixture } from '../broker/broker-fixture.ts'

const lagMsMax = 2000
const settings = {
  'broker.demotion.enable': 'true',
  'replica.lag.time.max.ms': String(lagMsMax),
  'auto.leader.rebalance.enable': 'false',
}

/**
 * Creates a topic with one committed record on the three non-controller brokers, and partitions its leader from the
 * followers.
 */
async function isolateLeader(fixture: BrokerFixture) {
  const described = await fixture.request(1, 'describe-quorum', {})
  const controller = described.ok ? described.value.leaderId : undefined
  const replicas = [1, 2, 3, 4].filter((id) => id !== controller)
  expect(replicas).toHaveLength(3)
  const leader = present(replicas[0], 'a leader')
  const id = await fixture.topic('t', replicas, { 'min.insync.replicas': '2' })
  await fixture.produce(leader, id)
  await fixture.sleep(2500) // Every link has been probed.
  const { links } = fixture.cluster.network
  for (const follower of replicas.slice(1)) {
    links.cut(fixture.node(leader).host, fixture.node(follower).host)
    links.cut(fixture.node(follower).host, fixture.node(leader).host)
  }
  return { id, leader, followers: replicas.slice(1) }
}

// Container seed 26122605.6.
test('an isolated leader transfers leadership, and the other replicas accept writes', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { id, leader, followers } = await isolateLeader(fixture)
    const lost = await fixture.produce(leader, id, { timeoutMs: 3 * lagMsMax })
    expect(lost.error).toBeDefined()
    await fixture.sleep(2 * lagMsMax)
    expect(await fixture.describe('t')).toMatchObject({ leader: followers[0], isr: followers })
    const next = await fixture.leaderOf('t')
    expect(await fixture.produce(next, id)).toMatchObject({ baseOffset: 1 })
    expect(offsetsOf(await fixture.fetch(next, id))).toEqual([0, 1])
  }
  await withBrokers(4, work, settings)
})

test.each([0, 1] as const)(
  'an isolated leader stays while only it has a record with acks=%i',
  async (acks) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const { id, leader } = await isolateLeader(fixture)
      await fixture.produce(leader, id, { acks })
      await fixture.sleep(5 * lagMsMax)
      expect(await fixture.describe('t')).toMatchObject({ leader, isr: [leader] })
      fixture.cluster.network.links.healAll()
      await fixture.until(() => fixture.replica(leader, 't')?.state.highWatermark() === 2)
      expect(offsetsOf(await fixture.fetch(leader, id))).toEqual([0, 1])
    }
    await withBrokers(4, work, settings)
  },
)

test('a leader rejects acks=1 produces once it has requested a transfer', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { id, leader } = await isolateLeader(fixture)
    await fixture.produce(leader, id, { timeoutMs: 500 })
    const leading = present(fixture.replica(leader, 't')?.state.leader(), 'a leader')
    while (!leading.isTransferringLeadership()) await fixture.sleep(0.1)
    const { error } = await fixture.produce(leader, id, { acks: 1 })
    expect(error).toMatchObject({ message: 't-0 is changing its leader' })
  }
  await withBrokers(4, work, settings)
})

test.each(['/data', '/'])(
  'an acks=1 record is not acknowledged if its sync under %s ends after the transfer',
  async (prefix) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const { id, leader, followers } = await isolateLeader(fixture)
      const endAtMs = fixture.nowMs() + 10_000
      fixture.node(leader).machine.disk.extraLatencyMs = (_, path) =>
        path.startsWith(prefix) ? Math.max(0, endAtMs - fixture.nowMs()) : 0
      const { error } = await fixture.produce(leader, id, { acks: 1, timeoutMs: 20_000 })
      const next = fixture.replica(present(followers[0], 'a follower'), 't')
      expect(next?.state.leader()?.epochStartOffset).toBe(1)
      expect(error).toBeDefined()
    }
    await withBrokers(4, work, settings)
  },
)

test('an acks=1 record whose sync ends during a transfer waits for the followers', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { id, leader } = await isolateLeader(fixture)
    await fixture.produce(leader, id, { acks: 1 }) // Keeps the transfer from completing.
    const endAtMs = fixture.nowMs() + 8000
    fixture.node(leader).machine.disk.extraLatencyMs = (_, path) =>
      path.startsWith('/data') ? Math.max(0, endAtMs - fixture.nowMs()) : 0
    const produced = fixture.produce(leader, id, { acks: 1, timeoutMs: 11_000 })
    expect(await Promise.race([produced, fixture.sleep(10_000)])).toBeUndefined()
    expect(fixture.replica(leader, 't')?.log.durableOffset()).toBe(3)
    expect((await produced).error).toBeDefined()
  }
  await withBrokers(4, work, settings)
})
