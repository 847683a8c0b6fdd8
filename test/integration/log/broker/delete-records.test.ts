/** Tests DeleteRecords. */
import { expect, test } from 'vitest'
import { offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import {
  type DeletedRecords,
  type DeletionBound,
} from '../../../../src/protocol/core/api/delete-records.ts'
import { ServerRequestContext } from '../../../../src/protocol/listener/request-context.ts'
import { offsetsOf, withBrokers, type BrokerFixture } from './broker-fixture.ts'

async function deleted(
  fixture: BrokerFixture,
  topicId: TopicId,
  options: { readonly before: DeletionBound; readonly on?: number; readonly waitMsMax?: number },
): Promise<DeletedRecords | undefined> {
  const { before, on = 1, waitMsMax = 5000 } = options
  const partitions = [{ topicId, partition: partitionIndex(0), before }]
  const outcome = await fixture.request(on, 'delete-records', { partitions, waitMsMax })
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value.partitions[0]
}

test('DeleteRecords responds once every in-sync replica has deleted the records', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    for (let count = 0; count < 5; count++) await fixture.produce(1, id)
    expect(await deleted(fixture, id, { before: offset(3) })).toMatchObject({ lowWatermark: 3 })
    const starts = [1, 2, 3].map((on) => fixture.replica(on, 't')?.log.startOffset())
    expect(starts).toEqual([3, 3, 3])
    expect(offsetsOf(await fixture.fetch(1, id, { from: 3 }))).toEqual([3, 4])
    expect(await fixture.fetch(1, id, { from: 2 })).toMatchObject({
      error: { code: 'OFFSET_OUT_OF_RANGE' },
    })
    // An offset below the log start offset has no effect.
    expect(await deleted(fixture, id, { before: offset(1) })).toMatchObject({ lowWatermark: 3 })
    expect(await deleted(fixture, id, { before: 'high-watermark' })).toMatchObject({
      lowWatermark: 5,
    })
    expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: 5 })
  })
})

test('DeleteRecords is rejected above the high watermark, on a follower and on a compacted topic', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id)
    const codeOf = async (options: Parameters<typeof deleted>[2], topic = id) =>
      (await deleted(fixture, topic, options))?.error?.code
    expect(await codeOf({ before: offset(2) })).toBe('OFFSET_OUT_OF_RANGE')
    expect(await codeOf({ before: offset(1), on: 2 })).toBe('NOT_LEADER_OR_FOLLOWER')
    const compacted = await fixture.topic('c', [1, 2, 3], { 'cleanup.policy': 'compact' })
    expect(await codeOf({ before: offset(0) }, compacted)).toBe('POLICY_VIOLATION')
    expect(fixture.replica(1, 't')?.log.startOffset()).toBe(0)
  })
})

test('a follower fetches the whole batch that contains the log start offset, then adopts that offset', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    fixture.cluster.stop(fixture.node(3), 'kill')
    await fixture.produce(1, id, { values: ['a', 'b', 'c', 'd'] })
    expect(await deleted(fixture, id, { before: offset(2) })).toMatchObject({ lowWatermark: 2 })
    fixture.cluster.start(fixture.node(3))
    await fixture.until(() => fixture.replica(3, 't')?.log.endOffset() === 4)
    await fixture.until(() => fixture.replica(3, 't')?.log.startOffset() === 2)
    while ((await fixture.describe('t')).isr.length < 3) await fixture.sleep(50)
  })
})

test('DeleteRecords does not complete while an ELR member still has the records', async () => {
  await withBrokers(5, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    for (let count = 0; count < 5; count++) await fixture.produce(1, id)
    for (const stoppedId of [3, 2]) {
      fixture.cluster.stop(fixture.node(stoppedId), 'kill')
      while (
        (await fixture.describe('t')).isr.includes(fixture.node(stoppedId).planned.id as never)
      )
        await fixture.sleep(50)
    }
    const before = offset(3)
    expect(await deleted(fixture, id, { before, waitMsMax: 500 })).toMatchObject({
      lowWatermark: 0,
      error: { code: 'REQUEST_TIMED_OUT' },
    })
    for (const restartedId of [2, 3]) fixture.cluster.start(fixture.node(restartedId))
    expect(await deleted(fixture, id, { before, waitMsMax: 20_000 })).toMatchObject({
      lowWatermark: 3,
    })
  })
})

test('a cancelled DeleteRecords stops waiting for the followers', async () => {
  await withBrokers(3, async (fixture) => {
    const topicId = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, topicId)
    fixture.cluster.stop(fixture.node(3), 'kill')
    const context = new ServerRequestContext({ listener: '', peer: '', hello: undefined }, Infinity)
    const request = {
      partitions: [{ topicId, partition: partitionIndex(0), before: offset(1) }],
      waitMsMax: 60_000,
    }
    const deleting = fixture
      .node(1)
      .node?.internals()
      .broker()
      ?.handle('delete-records', request, context)
    context.abort()
    expect(await deleting).toMatchObject({
      value: { partitions: [{ error: { code: 'REQUEST_TIMED_OUT' } }] },
    })
  })
})
