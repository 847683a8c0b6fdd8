/** Tests replicas that return after an unclean election with a log that has diverged from the new leader's. */
import { expect, test } from 'vitest'
import { offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { BatchWriter } from '../../../../src/protocol/core/record/batch-writer.ts'
import { keyedBatch } from '../../../sim/scenarios/storage/keyed-log.ts'
import { offsetsOf, withBrokers, type BrokerFixture } from '../broker/broker-fixture.ts'

async function awaitLeader(fixture: BrokerFixture, by: number): Promise<void> {
  while ((await fixture.describe('t')).leader !== by) await fixture.sleep(10)
  await fixture.until(() => fixture.replica(by, 't')?.state.leader() !== undefined)
}

/** One node starts as another stops, so the quorum would wait for the third. */
async function withThreeNodes(work: (fixture: BrokerFixture) => Promise<void>): Promise<void> {
  await withBrokers(3, work, { 'controller.quorum.restart.wait.ms': '0' })
}

/** Creates a topic with five records on brokers 1 and 2, then kills broker 2 and waits for the ISR to shrink. */
async function withSoleLeader(fixture: BrokerFixture): Promise<TopicId> {
  const id = await fixture.topic('t', [1, 2], {
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  for (let count = 0; count < 5; count++) await fixture.produce(1, id)
  fixture.cluster.stop(fixture.node(2), 'kill')
  while ((await fixture.describe('t')).isr.length !== 1) await fixture.sleep(10)
  return id
}

test.each([8, 10])(
  'a diverged replica whose log starts at %i fetches all committed records before it joins the ISR',
  async (start) => {
    await withThreeNodes(async (fixture) => {
      const id = await withSoleLeader(fixture)
      for (let count = 0; count < 5; count++) await fixture.produce(1, id)
      const all = { topicId: id, partition: partitionIndex(0), before: offset(start) }
      await fixture.request(1, 'delete-records', { waitMsMax: 100, partitions: [all] }) // Retention would have the same effect.
      expect(fixture.replica(1, 't')?.log.startOffset()).toBe(start)
      fixture.cluster.stop(fixture.node(1), 'kill')
      fixture.cluster.start(fixture.node(2))
      await awaitLeader(fixture, 2)
      for (let at = 5; at < 15; at++)
        expect(await fixture.produce(2, id)).toMatchObject({ baseOffset: at })
      fixture.cluster.start(fixture.node(1))
      while ((await fixture.describe('t')).isr.length !== 2) await fixture.sleep(10)
      expect(fixture.replica(2, 't')?.log.startOffset()).toBe(0)
      fixture.cluster.stop(fixture.node(2), 'kill') // All later elections are clean.
      await awaitLeader(fixture, 1)
      expect(offsetsOf(await fixture.fetch(1, id, { from: 5 }))).toEqual([
        5, 6, 7, 8, 9, 10, 11, 12, 13, 14,
      ])
    })
  },
)

test('a diverged follower catches up when its log ends at the leader’s log start offset', async () => {
  await withThreeNodes(async (fixture) => {
    const id = await withSoleLeader(fixture)
    for (let count = 0; count < 15; count++) await fixture.produce(1, id)
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(20)
    fixture.cluster.stop(fixture.node(1), 'kill')
    fixture.cluster.start(fixture.node(2))
    await awaitLeader(fixture, 2)
    for (let count = 0; count < 5; count++) await fixture.produce(2, id, { values: ['other'] })
    expect(fixture.replica(2, 't')?.log.endOffset()).toBe(10)
    fixture.cluster.stop(fixture.node(2), 'kill')
    fixture.cluster.start(fixture.node(1))
    await awaitLeader(fixture, 1)
    const deleted = await fixture.request(1, 'delete-records', {
      waitMsMax: 100,
      partitions: [{ topicId: id, partition: partitionIndex(0), before: offset(10) }],
    })
    expect(deleted).toMatchObject({ ok: true })
    expect(fixture.replica(1, 't')?.log.startOffset()).toBe(10)
    fixture.cluster.start(fixture.node(2))
    for (let left = 300; left > 0 && fixture.replica(2, 't')?.log.endOffset() !== 20; left--)
      await fixture.sleep(10)
    expect(fixture.replica(2, 't')?.log.endOffset()).toBe(20)
  })
})

test('an empty log with the leader’s start offset drops the producer state of a diverged history', async () => {
  await withThreeNodes(async (fixture) => {
    const id = await withSoleLeader(fixture)
    const writer = new BatchWriter(new Uint8Array(1000), 0, 1000)
    writer.append(undefined, undefined, 1)
    const length = writer.seal({ producer: { id: 5, epoch: 0, baseSequence: 0 } })
    const send = async (): Promise<unknown> =>
      fixture.produce(1, id, { bytes: writer.bytes.slice(0, length) })
    const partitions = [{ topicId: id, partition: partitionIndex(0), before: offset(6) }]
    expect(await send()).toMatchObject({ baseOffset: 5 })
    await fixture.request(1, 'delete-records', { waitMsMax: 100, partitions })
    await fixture.sleep(500)
    fixture.cluster.stop(fixture.node(1), 'kill')
    fixture.cluster.start(fixture.node(2))
    await awaitLeader(fixture, 2)
    expect(await fixture.produce(2, id)).toMatchObject({ baseOffset: 5 })
    await fixture.request(2, 'delete-records', { waitMsMax: 100, partitions })
    fixture.cluster.start(fixture.node(1))
    while ((await fixture.describe('t')).isr.length !== 2) await fixture.sleep(10)
    fixture.cluster.stop(fixture.node(2), 'kill')
    await awaitLeader(fixture, 1)
    expect(await send()).toMatchObject({ baseOffset: 6 })
  })
})

/** Kills broker 1 after brokers 2 and 3 have fetched the same part of a compacted log. */
async function halfFetched(fixture: BrokerFixture): Promise<CompactedFixture> {
  const id = await fixture.topic('t', [1, 2, 3], {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'LogAppendTime',
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  const put = async (on: number) =>
    fixture.produce(on, id, { bytes: keyedBatch(0, [['key', 'x'.repeat(5000)]]) })
  const endOf = (on: number) => fixture.replica(on, 't')?.log.endOffset() ?? 0
  const isDurable = (on: number) => fixture.replica(on, 't')?.log.durableOffset() === endOf(on)
  for (const other of [2, 3]) fixture.cluster.stop(fixture.node(other), 'kill')
  for (let count = 0; count < 60; count++) await put(1)
  const ends = new Map<number, number>()
  fixture.cluster.scheduler.afterEachEvent(() => {
    for (const other of [2, 3])
      if (!ends.has(other) && endOf(other) >= 20 && isDurable(other)) {
        ends.set(other, endOf(other))
        fixture.cluster.stop(fixture.node(other), 'kill')
        if (ends.size === 2) fixture.cluster.stop(fixture.node(1), 'kill')
      }
  })
  for (const other of [2, 3]) fixture.cluster.start(fixture.node(other))
  await fixture.until(() => ends.size === 2)
  const end = ends.get(2) ?? 0
  expect(ends.get(3)).toBe(end)
  expect(end).toBeLessThan(60)
  for (const other of [2, 3]) fixture.cluster.start(fixture.node(other))
  while ((await fixture.describe('t')).isr.length !== 2) await fixture.sleep(10)
  return { end, put, endOf }
}

interface CompactedFixture {
  readonly end: number
  readonly put: (on: number) => ReturnType<BrokerFixture['produce']>
  readonly endOf: (on: number) => number
}

const slowFetches = { 'replica.fetch.response.max.bytes': '20000' }

test('a follower that must refetch a compacted log does so before it joins the ISR', async () => {
  await withBrokers(
    5,
    async (fixture) => {
      const { end, put, endOf } = await halfFetched(fixture)
      let minEnd = end
      fixture.cluster.scheduler.afterEachEvent(() => {
        minEnd = Math.min(minEnd, endOf(2), endOf(3))
      })
      expect(await put(await fixture.leaderOf('t'))).toMatchObject({ baseOffset: end })
      expect(minEnd).toBe(end)
    },
    slowFetches,
  )
})

test('the winner of an unclean election keeps its compacted log when it becomes a follower', async () => {
  await withBrokers(
    5,
    async (fixture) => {
      const { end, put, endOf } = await halfFetched(fixture)
      const leader = await fixture.leaderOf('t')
      fixture.cluster.start(fixture.node(1))
      while ((await fixture.describe('t')).isr.length !== 3) await fixture.sleep(10)
      let minEnd = end
      fixture.cluster.scheduler.afterEachEvent(() => {
        minEnd = Math.min(minEnd, endOf(leader))
      })
      await fixture.request(leader, 'elect-leaders', {})
      await awaitLeader(fixture, 1)
      expect(await put(1)).toMatchObject({ baseOffset: end })
      expect(minEnd).toBe(end)
    },
    slowFetches,
  )
})
