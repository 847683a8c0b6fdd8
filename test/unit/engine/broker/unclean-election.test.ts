/** Tests replicas that return after an unclean election with a log that has diverged from the new leader's. */
import { expect, test } from 'vitest'
import { offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { BatchWriter } from '../../../../src/core/record/batch-writer.ts'
import { keyedBatch } from '../../../../src/sim/storage/keyed-log.ts'
import { offsetsOf, onBrokers, type BrokerStage } from './stage.ts'

async function led(stage: BrokerStage, by: number): Promise<void> {
  while ((await stage.describe('t')).leader !== by) await stage.sleep(10)
  await stage.until(() => stage.replica(by, 't')?.state.leader() !== undefined)
}

/** Creates a topic with five records on brokers 1 and 2, then kills broker 2 and waits for the ISR to shrink. */
async function ledAlone(stage: BrokerStage): Promise<TopicId> {
  const id = await stage.topic('t', [1, 2], {
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  for (let count = 0; count < 5; count++) await stage.produce(1, id)
  stage.cluster.stop(stage.node(2), 'kill')
  while ((await stage.describe('t')).isr.length !== 1) await stage.sleep(10)
  return id
}

test.each([8, 10])(
  'a diverged replica whose log starts at %i fetches all committed records before it joins the ISR',
  async (start) => {
    await onBrokers(3, async (stage) => {
      const id = await ledAlone(stage)
      for (let count = 0; count < 5; count++) await stage.produce(1, id)
      const all = { topicId: id, partition: partitionIndex(0), before: offset(start) }
      await stage.request(1, 'delete-records', { waitMsMax: 100, partitions: [all] }) // Retention would have the same effect.
      expect(stage.replica(1, 't')?.log.startOffset()).toBe(start)
      stage.cluster.stop(stage.node(1), 'kill')
      stage.cluster.start(stage.node(2))
      await led(stage, 2)
      for (let at = 5; at < 15; at++)
        expect(await stage.produce(2, id)).toMatchObject({ baseOffset: at })
      stage.cluster.start(stage.node(1))
      while ((await stage.describe('t')).isr.length !== 2) await stage.sleep(10)
      expect(stage.replica(2, 't')?.log.startOffset()).toBe(0)
      stage.cluster.stop(stage.node(2), 'kill') // All later elections are clean.
      await led(stage, 1)
      expect(offsetsOf(await stage.fetch(1, id, { from: 5 }))).toEqual([
        5, 6, 7, 8, 9, 10, 11, 12, 13, 14,
      ])
    })
  },
)

test('a diverged follower catches up when its log ends at the leader’s log start offset', async () => {
  await onBrokers(3, async (stage) => {
    const id = await ledAlone(stage)
    for (let count = 0; count < 15; count++) await stage.produce(1, id)
    expect(stage.replica(1, 't')?.log.endOffset()).toBe(20)
    stage.cluster.stop(stage.node(1), 'kill')
    stage.cluster.start(stage.node(2))
    await led(stage, 2)
    for (let count = 0; count < 5; count++) await stage.produce(2, id, { values: ['other'] })
    expect(stage.replica(2, 't')?.log.endOffset()).toBe(10)
    stage.cluster.stop(stage.node(2), 'kill')
    stage.cluster.start(stage.node(1))
    await led(stage, 1)
    const deleted = await stage.request(1, 'delete-records', {
      waitMsMax: 100,
      partitions: [{ topicId: id, partition: partitionIndex(0), before: offset(10) }],
    })
    expect(deleted).toMatchObject({ ok: true })
    expect(stage.replica(1, 't')?.log.startOffset()).toBe(10)
    stage.cluster.start(stage.node(2))
    for (let left = 300; left > 0 && stage.replica(2, 't')?.log.endOffset() !== 20; left--)
      await stage.sleep(10)
    expect(stage.replica(2, 't')?.log.endOffset()).toBe(20)
  })
})

test('an empty log with the leader’s start offset drops the producer state of a diverged history', async () => {
  await onBrokers(3, async (stage) => {
    const id = await ledAlone(stage)
    const writer = new BatchWriter(new Uint8Array(1000), 0, 1000)
    writer.append(undefined, undefined, 1)
    const length = writer.seal({ producer: { id: 5, epoch: 0, baseSequence: 0 } })
    const send = async (): Promise<unknown> =>
      stage.produce(1, id, { bytes: writer.bytes.slice(0, length) })
    const partitions = [{ topicId: id, partition: partitionIndex(0), before: offset(6) }]
    expect(await send()).toMatchObject({ baseOffset: 5 })
    await stage.request(1, 'delete-records', { waitMsMax: 100, partitions })
    await stage.sleep(500)
    stage.cluster.stop(stage.node(1), 'kill')
    stage.cluster.start(stage.node(2))
    await led(stage, 2)
    expect(await stage.produce(2, id)).toMatchObject({ baseOffset: 5 })
    await stage.request(2, 'delete-records', { waitMsMax: 100, partitions })
    stage.cluster.start(stage.node(1))
    while ((await stage.describe('t')).isr.length !== 2) await stage.sleep(10)
    stage.cluster.stop(stage.node(2), 'kill')
    await led(stage, 1)
    expect(await send()).toMatchObject({ baseOffset: 6 })
  })
})

/** Kills broker 1 after brokers 2 and 3 have fetched the same part of a compacted log. */
async function halfFetched(stage: BrokerStage): Promise<CompactedStage> {
  const id = await stage.topic('t', [1, 2, 3], {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'LogAppendTime',
    'unclean.leader.election.enable': 'true',
    'min.insync.replicas': '1',
  })
  const put = async (on: number) =>
    stage.produce(on, id, { bytes: keyedBatch(0, [['key', 'x'.repeat(5000)]]) })
  const endOf = (on: number) => stage.replica(on, 't')?.log.endOffset() ?? 0
  const isDurable = (on: number) => stage.replica(on, 't')?.log.durableOffset() === endOf(on)
  for (const other of [2, 3]) stage.cluster.stop(stage.node(other), 'kill')
  for (let count = 0; count < 60; count++) await put(1)
  const ends = new Map<number, number>()
  stage.cluster.scheduler.afterEachEvent(() => {
    for (const other of [2, 3])
      if (!ends.has(other) && endOf(other) >= 20 && isDurable(other)) {
        ends.set(other, endOf(other))
        stage.cluster.stop(stage.node(other), 'kill')
        if (ends.size === 2) stage.cluster.stop(stage.node(1), 'kill')
      }
  })
  for (const other of [2, 3]) stage.cluster.start(stage.node(other))
  await stage.until(() => ends.size === 2)
  const end = ends.get(2) ?? 0
  expect(ends.get(3)).toBe(end)
  expect(end).toBeLessThan(60)
  for (const other of [2, 3]) stage.cluster.start(stage.node(other))
  while ((await stage.describe('t')).isr.length !== 2) await stage.sleep(10)
  return { end, put, endOf }
}

interface CompactedStage {
  readonly end: number
  readonly put: (on: number) => ReturnType<BrokerStage['produce']>
  readonly endOf: (on: number) => number
}

const slowFetches = { 'replica.fetch.response.max.bytes': '20000' }

test('a follower that must refetch a compacted log does so before it joins the ISR', async () => {
  await onBrokers(
    5,
    async (stage) => {
      const { end, put, endOf } = await halfFetched(stage)
      let least = end
      stage.cluster.scheduler.afterEachEvent(() => {
        least = Math.min(least, endOf(2), endOf(3))
      })
      expect(await put(await stage.leaderOf('t'))).toMatchObject({ baseOffset: end })
      expect(least).toBe(end)
    },
    slowFetches,
  )
})

test('the winner of an unclean election keeps its compacted log when it becomes a follower', async () => {
  await onBrokers(
    5,
    async (stage) => {
      const { end, put, endOf } = await halfFetched(stage)
      const leader = await stage.leaderOf('t')
      stage.cluster.start(stage.node(1))
      while ((await stage.describe('t')).isr.length !== 3) await stage.sleep(10)
      let least = end
      stage.cluster.scheduler.afterEachEvent(() => {
        least = Math.min(least, endOf(leader))
      })
      await stage.request(leader, 'elect-leaders', {})
      await led(stage, 1)
      expect(await put(1)).toMatchObject({ baseOffset: end })
      expect(least).toBe(end)
    },
    slowFetches,
  )
})
