/** Tests that no reassignment deletes the last intact copy of a record, and the deletion of records that have none. */
import { describe, expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { offset as toOffset, partitionIndex, type TopicId } from '../../../../../src/base/id.ts'
import { keyedBatch } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { withBrokers, type BrokerFixture } from '../broker-fixture.ts'
import { corruptRecord } from '../corrupt-segments.ts'
import {
  allOffsets,
  consume,
  fill,
  offsetsOn,
  problemsOn,
  recordCount,
  settings,
  stopAndShrink,
  without,
} from './corrupt-ranges-fixture.ts'

async function reassign(fixture: BrokerFixture, replicas: readonly number[]): Promise<void> {
  const partitions = [{ topic: 't', partition: partitionIndex(0), replicas: replicas as never }]
  expect(await fixture.request(1, 'alter-reassignments', { partitions })).toMatchObject({
    ok: true,
  })
}

/** Returns the error, if any. */
async function deleteLost(fixture: BrokerFixture, topicId: TopicId) {
  const deletion = { topicId, partition: partitionIndex(0), before: toOffset(0) }
  const request = { partitions: [{ ...deletion, onlyLost: true as const }], waitMsMax: 1000 }
  const outcome = await fixture.request(1, 'delete-records', request)
  return outcome.ok ? outcome.value.partitions[0]?.error : outcome
}

describe('lowering the replication factor', () => {
  test.each([
    { target: [1], corrupt: { 1: 14 } },
    { target: [2], corrupt: { 2: 14 } },
    { target: [2], corrupt: { 1: 15, 2: 14, 3: 16 } },
  ])('to $target first repairs the unnoticed corruption $corrupt', async ({ target, corrupt }) => {
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const id = await fixture.topic('t', [1, 2, 3])
      await fill(fixture, id)
      for (const [broker, at] of Object.entries(corrupt))
        corruptRecord(fixture, Number(broker), `record-${at}-`)
      await reassign(fixture, target)
      await fixture.sleep(10_000)
      expect(await fixture.describe('t')).toMatchObject({ replicas: target })
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
    }
    await withBrokers(3, play, settings)
  })

  /** Removes broker 2, which is down and has the only intact copy of offset 14. */
  async function whileWaiting(
    config: Record<string, string>,
    work: (fixture: BrokerFixture, id: TopicId) => Promise<void>,
  ): Promise<void> {
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const id = await fixture.topic('t', [1, 2], config)
      await fill(fixture, id)
      await stopAndShrink(fixture, 2)
      corruptRecord(fixture, 1, 'record-14-')
      await reassign(fixture, [1])
      await fixture.sleep(20_000)
      expect(await fixture.describe('t')).toMatchObject({ replicas: [1, 2] })
      await work(fixture, id)
      await fixture.sleep(15_000)
      expect(await fixture.describe('t')).toMatchObject({ replicas: [1] })
      expect(await problemsOn(fixture, 1)).toEqual([])
    }
    await withBrokers(3, play, settings)
  }

  test('waits for a replica that is down and may have the only intact copy', async () => {
    await whileWaiting({}, async (fixture, id) => {
      fixture.cluster.start(fixture.node(2))
      await fixture.sleep(15_000)
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
    })
  })

  test('completes without that replica once the records up to the range are deleted', async () => {
    await whileWaiting({}, async (fixture, topicId) => {
      expect(await deleteLost(fixture, topicId)).toMatchObject({ code: 'POLICY_VIOLATION' })
      const partitions = [{ topicId, partition: partitionIndex(0), before: toOffset(15) }]
      await fixture.request(1, 'delete-records', { partitions, waitMsMax: 1000 })
    })
  })

  test('completes without that replica once the range is deleted from a compacted log', async () => {
    await whileWaiting({ 'cleanup.policy': 'compact' }, async (fixture, id) => {
      expect(await deleteLost(fixture, id)).toBeUndefined()
      expect(await offsetsOn(fixture, 1)).toEqual(without(14))
    })
  })

  test('waits although a new replica is in sync, if that was sent a hole', async () => {
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const id = await fixture.topic('t', [1, 2])
      await fill(fixture, id)
      await stopAndShrink(fixture, 2)
      corruptRecord(fixture, 1, 'record-14-')
      fixture.cluster.stop(fixture.node(4), 'kill')
      await reassign(fixture, [1, 2, 3, 4])
      await fixture.sleep(20_000)
      expect(await fixture.describe('t')).toMatchObject({ isr: [1, 3] })
      await reassign(fixture, [1, 3])
      await fixture.sleep(10_000)
      fixture.cluster.start(fixture.node(2))
      await fixture.sleep(20_000)
      expect(await fixture.describe('t')).toMatchObject({ replicas: [1, 3] })
      expect(await consume(fixture, id)).toEqual({ read: allOffsets, lost: [] })
    }
    await withBrokers(5, play, settings)
  })
})

describe('deleting lost records', () => {
  test('waits for every replica, then removes only them from each', async () => {
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const id = await fixture.topic('t', [1, 2], { 'cleanup.policy': 'compact' })
      await fill(fixture, id)
      await stopAndShrink(fixture, 2)
      for (const broker of [1, 2])
        for (const at of [14, 29]) corruptRecord(fixture, broker, `record-${at}-`)
      await offsetsOn(fixture, 1)
      await fixture.sleep(3000)
      expect(await deleteLost(fixture, id)).toMatchObject({ code: 'POLICY_VIOLATION' })
      fixture.cluster.start(fixture.node(2))
      await fixture.sleep(15_000)
      expect(await deleteLost(fixture, id)).toBeUndefined()
      await reassign(fixture, [1, 2, 3])
      await fixture.sleep(35_000)
      for (const broker of [1, 2, 3]) {
        expect(await offsetsOn(fixture, broker)).toEqual(without(14, 29))
        expect(await problemsOn(fixture, broker)).toEqual([])
      }
      expect(await fixture.produce(1, id, { bytes: keyedBatch(0, [['k', 'v']]) })).toMatchObject({
        baseOffset: recordCount,
      })
    }
    await withBrokers(3, play, settings)
  })

  test('lets a group coordinator load the commits before and after them', async () => {
    const play = async (fixture: BrokerFixture): Promise<void> => {
      const partition = { topicId: await fixture.topic('t', [1]), partition: partitionIndex(0) }
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['a'] })
      await fixture.sleep(2000)
      for (const [index, groupId] of ['a', 'b', 'b', 'c'].entries()) {
        const metadata = `commit-${index}-`.padEnd(300, 'x')
        const partitions = [{ ...partition, offset: toOffset(index + 10), metadata }]
        await fixture.request(1, 'commit-offsets', { groupId, partitions })
      }
      await fixture.sleep(30_000)
      await fixture.node(1).node.shutdown()
      fixture.cluster.stop(fixture.node(1), 'kill')
      corruptRecord(fixture, 1, 'commit-2-')
      fixture.cluster.start(fixture.node(1))
      await fixture.sleep(15_000)
      const committed = async (groupId: string) =>
        fixture.request(1, 'fetch-offsets', { groupId, partitions: [partition] } as never)
      expect(await committed('a')).toMatchObject({ code: 'COORDINATOR_LOAD_IN_PROGRESS' })
      const { topicId } = present(fixture.replica(1, '__consumer_offsets'), 'a replica')
      expect(await deleteLost(fixture, topicId)).toBeUndefined()
      await fixture.sleep(1000)
      for (const [groupId, offset] of Object.entries({ a: 10, b: 11, c: 13 }))
        expect(await committed(groupId)).toMatchObject({
          value: { partitions: [{ committed: { offset } }] },
        })
      expect(await problemsOn(fixture, 1)).toEqual([])
    }
    await withBrokers(1, play, { ...settings, 'offsets.topic.num.partitions': '1' })
  })
})
