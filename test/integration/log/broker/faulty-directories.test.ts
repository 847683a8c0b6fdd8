/** Tests partitions with two brokers that are demoted because one of their log directories is full or hangs. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type TopicId } from '../../../../src/base/id.ts'
import { lowFreeBytes } from '../../../sim/scenarios/degraded/degradations.ts'
import { type BrokerFixture, withBrokers } from './broker-fixture.ts'

type Fault = 'hung' | 'full' | 'low'

const settings = { 'log.dirs': '/data,/more', 'broker.demotion.enable': 'true' }

/** Hits the directory that has the broker's replica of `t`, or its other one. */
function inject(fixture: BrokerFixture, id: number, fault: Fault, where: 'own' | 'other'): void {
  const own = present(fixture.replica(id, 't'), 'a replica').log.directory().path
  const path = (where === 'own') === (own === '/data') ? '/data' : '/more'
  const { disk } = fixture.node(id).machine
  if (fault === 'hung') disk.hang(path)
  else disk.volumeBytes.set(path, fault === 'low' ? disk.usedBytes(path) + lowFreeBytes : 0)
}

async function createTopic(fixture: BrokerFixture, replicas: readonly number[]): Promise<TopicId> {
  const topicId = await fixture.topic('t', replicas)
  await fixture.produce(replicas[0], topicId)
  return topicId
}

async function write(fixture: BrokerFixture, topicId: TopicId, acks: 'all' | 1 = 'all') {
  const { leader = 1 } = await fixture.describe('t')
  const { error } = await fixture.produce(leader, topicId, { acks, timeoutMs: 500 })
  await fixture.sleep(250)
  return error === undefined
}

async function load(fixture: BrokerFixture, leader: number, topicId: TopicId): Promise<void> {
  await fixture.produce(leader, topicId, { timeoutMs: 500 })
  await fixture.sleep(250)
}

/** Writes for `ms`, and returns the longest time without a successful write. */
async function longestStallMs(fixture: BrokerFixture, topicId: TopicId, ms: number) {
  let [lastMs, longestMs] = [fixture.nowMs(), 0]
  for (const endAtMs = lastMs + ms; fixture.nowMs() < endAtMs;) {
    const isWritten = await write(fixture, topicId)
    longestMs = Math.max(longestMs, fixture.nowMs() - lastMs)
    if (isWritten) lastMs = fixture.nowMs()
  }
  return longestMs
}

function causes(fixture: BrokerFixture): readonly (string | undefined)[] {
  const { brokers } = present(fixture.node(3).node, 'a node').internals().metadata.current()
  return [...brokers.values()].toSorted((a, b) => a.id - b.id).map((one) => one.demotion?.cause)
}

test.each([
  ['low', 'own', 'hung', 'other'],
  ['low', 'other', 'low', 'own'],
  ['hung', 'other', 'hung', 'own'],
  ['hung', 'other', 'low', 'own'],
] as const)(
  'the replica in an intact directory leads: %s in the %s directory, then %s in the %s one',
  async (first, firstWhere, second, secondWhere) => {
    const body = async (fixture: BrokerFixture): Promise<void> => {
      const topicId = await createTopic(fixture, [1, 2])
      inject(fixture, 1, first, firstWhere)
      while (causes(fixture)[0] === undefined) await write(fixture, topicId)
      await longestStallMs(fixture, topicId, 2000)
      inject(fixture, 2, second, secondWhere)
      expect(await longestStallMs(fixture, topicId, 18_000)).toBeLessThan(15_000)
      const settled = await fixture.describe('t')
      expect(settled.leader).toBe(firstWhere === 'other' ? 1 : 2)
      await fixture.sleep(3000)
      expect(await write(fixture, topicId, 1)).toBe(true)
      expect(await fixture.describe('t')).toEqual(settled)
    }
    await withBrokers(3, body, settings)
  },
)

test.each([
  ['low', 'own', 'full', 'full-disk'],
  ['hung', 'other', 'hung', 'hung-disk'],
] as const)(
  'a stuck follower makes way for one of the same rank: %s in the %s directory, then %s',
  async (first, where, second, cause) => {
    const body = async (fixture: BrokerFixture): Promise<void> => {
      const topicId = await createTopic(fixture, second === 'hung' ? [2, 3, 1] : [3, 2, 1])
      inject(fixture, 1, first, where)
      while (causes(fixture)[0] === undefined) await write(fixture, topicId)
      await longestStallMs(fixture, topicId, 2000)
      inject(fixture, 2, second, 'own')
      expect(await longestStallMs(fixture, topicId, 25_000)).toBeLessThan(10_000)
      expect((await fixture.describe('t')).isr.toSorted((a, b) => a - b)).toEqual([1, 3])
      // Neither broker counts as healthy because the other is as bad.
      expect(causes(fixture)).toEqual([cause, cause, undefined])
    }
    await withBrokers(3, body, settings)
  },
)

test.each(['hung', 'low'] as const)(
  'one of two replicas keeps its failover beside a %s directory, and leaves the ISR in one',
  async (fault) => {
    const body = async (fixture: BrokerFixture): Promise<void> => {
      const topicId = await createTopic(fixture, [1, 2])
      const other = await fixture.topic('other', [3, 2])
      inject(fixture, 2, fault, 'other')
      while (causes(fixture)[1] === undefined) await load(fixture, 3, other)
      await longestStallMs(fixture, topicId, 3000)
      const idle = await fixture.describe('other')
      expect(idle.isr).toEqual([3])
      await longestStallMs(fixture, topicId, 5000)
      expect(await fixture.describe('other')).toEqual(idle)
      fixture.cluster.stop(fixture.node(1), 'kill')
      await fixture.sleep(5000)
      expect(await write(fixture, topicId)).toBe(true)
    }
    await withBrokers(5, body, settings)
  },
)

test('a replica beside a hung directory leaves the ISR when its broker is cut off too', async () => {
  const body = async (fixture: BrokerFixture): Promise<void> => {
    const topicId = await createTopic(fixture, [4, 5])
    const other = await fixture.topic('other', [5])
    inject(fixture, 5, 'hung', 'other')
    while (causes(fixture)[4] === undefined) await load(fixture, 5, other)
    await longestStallMs(fixture, topicId, 3000)
    for (const { host, node } of fixture.cluster.nodes.slice(0, 4))
      if (node?.status().isActiveController !== true)
        fixture.cluster.network.links.cut(fixture.node(5).host, host)
    expect(await longestStallMs(fixture, topicId, 18_000)).toBeLessThan(15_000)
  }
  await withBrokers(5, body, { ...settings, 'replica.lag.time.max.ms': '30000' })
})
