/** Tests leadership transfer from a leader that can reach the controller but none of its followers. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offsetsOf, onBrokers, type BrokerStage } from './stage.ts'

const lagMsMax = 2000
const settings = {
  'replica.lag.time.max.ms': String(lagMsMax),
  'auto.leader.rebalance.enable': 'false',
}

/**
 * Creates a topic with one committed record on the three non-controller brokers, and partitions its leader from the
 * followers.
 */
async function isolateLeader(stage: BrokerStage) {
  const described = await stage.request(1, 'describe-quorum', {})
  const controller = described.ok ? described.value.leaderId : undefined
  const replicas = [1, 2, 3, 4].filter((id) => id !== controller)
  expect(replicas).toHaveLength(3)
  const leader = present(replicas[0], 'a leader')
  const id = await stage.topic('t', replicas, { 'min.insync.replicas': '2' })
  await stage.produce(leader, id)
  const { links } = stage.cluster.network
  for (const follower of replicas.slice(1)) {
    links.cut(stage.node(leader).host, stage.node(follower).host)
    links.cut(stage.node(follower).host, stage.node(leader).host)
  }
  return { id, leader, followers: replicas.slice(1) }
}

// Container seed 26122605.6.
test('an isolated leader transfers leadership, and the other replicas accept writes', async () => {
  const work = async (stage: BrokerStage): Promise<void> => {
    const { id, leader, followers } = await isolateLeader(stage)
    const lost = await stage.produce(leader, id, { timeoutMs: 3 * lagMsMax })
    expect(lost.error).toBeDefined()
    await stage.sleep(2 * lagMsMax)
    expect(await stage.describe('t')).toMatchObject({ leader: followers[0], isr: followers })
    const next = await stage.leaderOf('t')
    expect(await stage.produce(next, id)).toMatchObject({ baseOffset: 1 })
    expect(offsetsOf(await stage.fetch(next, id))).toEqual([0, 1])
  }
  await onBrokers(4, work, settings)
})

test.each([0, 1] as const)(
  'an isolated leader stays while only it has a record with acks=%i',
  async (acks) => {
    const work = async (stage: BrokerStage): Promise<void> => {
      const { id, leader } = await isolateLeader(stage)
      await stage.produce(leader, id, { acks })
      await stage.sleep(5 * lagMsMax)
      expect(await stage.describe('t')).toMatchObject({ leader, isr: [leader] })
      stage.cluster.network.links.healAll()
      await stage.until(() => stage.replica(leader, 't')?.state.highWatermark() === 2)
      expect(offsetsOf(await stage.fetch(leader, id))).toEqual([0, 1])
    }
    await onBrokers(4, work, settings)
  },
)

test('an isolated leader stays below metadata.version 4, where a controller may not support transfers', async () => {
  const work = async (stage: BrokerStage): Promise<void> => {
    const updates = [{ name: 'metadata.version', level: 3, mayLower: true }]
    const lowered = await stage.request(1, 'update-features', { updates, validateOnly: false })
    expect(lowered.ok).toBe(true)
    const { id, leader } = await isolateLeader(stage)
    await stage.produce(leader, id, { timeoutMs: 3 * lagMsMax })
    await stage.sleep(2 * lagMsMax)
    expect(await stage.describe('t')).toMatchObject({ leader, leaderEpoch: 0, isr: [leader] })
  }
  await onBrokers(4, work, settings)
})

test('a leader rejects acks=1 produces once it has requested a transfer', async () => {
  const work = async (stage: BrokerStage): Promise<void> => {
    const { id, leader } = await isolateLeader(stage)
    await stage.produce(leader, id, { timeoutMs: 500 })
    const leading = present(stage.replica(leader, 't')?.state.leader(), 'a leader')
    while (!leading.isHandingOver()) await stage.sleep(0.1)
    const { error } = await stage.produce(leader, id, { acks: 1 })
    expect(error).toMatchObject({ message: 't-0 is changing its leader' })
  }
  await onBrokers(4, work, settings)
})
