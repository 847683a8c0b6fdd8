/** Tests Produce: acknowledgements, validation and error codes. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { partitionIndex, topicId } from '../../../../src/base/id.ts'
import {
  maxTimestampMs,
  hasLogAppendTime,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../../src/protocol/core/record/verify-batch.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { epoch, offset } from '../../../../src/base/id.ts'
import { batchOf, offsetsOf, withBrokers } from './broker-fixture.ts'

test('an acks=all produce completes after one round trip and one fsync, and is then readable', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id)
    const before = fixture.nowMs()
    expect(await fixture.produce(1, id, { values: ['a', 'b'] })).toMatchObject({ baseOffset: 1 })
    expect(fixture.nowMs() - before).toBeLessThan(10)
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0, 1])
    expect((await fixture.fetch(1, id))?.highWatermark).toBe(3)
  })
})

test('the entries and batches of one request get consecutive offsets', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    const entry = (records: Uint8Array): object => ({
      topicId: id,
      partition: partitionIndex(0),
      records,
    })
    const outcome = await fixture.request(1, 'produce', {
      acks: 1,
      partitions: [
        entry(concatBytes([batchOf(['a', 'b']), batchOf(['c'])])),
        entry(batchOf(['d'])),
      ] as never,
    })
    expect(outcome.ok && outcome.value.partitions.map(({ baseOffset }) => baseOffset)).toEqual([
      0, 3,
    ])
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0, 2, 3])
  })
})

test('an acks=0 produce is appended', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    await fixture.produce(1, id, { acks: 0 })
    await fixture.sleep(50)
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0])
  })
})

test('below min.insync.replicas, acks=all is rejected and acks=1 is appended but not committed', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
    fixture.cluster.stop(fixture.node(2), 'kill')
    await fixture.until(() => fixture.replica(1, 't')?.state.leader()?.hasEnoughInSync() === false)
    expect(await fixture.produce(1, id)).toMatchObject({ error: { code: 'NOT_ENOUGH_REPLICAS' } })
    expect(await fixture.produce(1, id, { acks: 1 })).toMatchObject({ baseOffset: 0 })
    expect(await fixture.fetch(1, id)).toBeUndefined()
    fixture.cluster.start(fixture.node(2))
    await fixture.until(() => fixture.replica(1, 't')?.state.highWatermark() === 1)
    expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0])
  })
})

test('an append that is not committed in time has an unknown outcome', async () => {
  await withBrokers(2, async (fixture) => {
    const id = await fixture.topic('t', [1, 2], { 'min.insync.replicas': '2' })
    fixture.cluster.stop(fixture.node(2), 'kill')
    const outcome = await fixture.produce(1, id, { timeoutMs: 300 })
    expect(['REQUEST_TIMED_OUT', 'BROKER_NOT_AVAILABLE']).toContain(outcome.error?.code)
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(1)
  })
})

test('each invalid batch is rejected with its error code and is not appended', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'max.message.bytes': '2000' })
    const broken = batchOf(['a'])
    broken[30] = 77
    const control = encodeBatch({
      records: [{ value: new Uint8Array(4), key: new Uint8Array(4), timestampMs: 1 }],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
      isControl: true,
    })
    const codes = []
    for (const bytes of [broken, control, batchOf(['x'.repeat(3000)]), new Uint8Array(0)]) {
      codes.push((await fixture.produce(1, id, { bytes })).error?.code)
    }
    expect(codes).toEqual([
      'CORRUPT_MESSAGE',
      'INVALID_RECORD',
      'MESSAGE_TOO_LARGE',
      'INVALID_RECORD',
    ])
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(0)
  })
})

test('a produce to a follower or an unknown topic is rejected with the matching code', async () => {
  await withBrokers(2, async (fixture) => {
    const id = await fixture.topic('t', [1, 2])
    expect(await fixture.produce(2, id)).toMatchObject({
      error: { code: 'NOT_LEADER_OR_FOLLOWER' },
    })
    expect(await fixture.produce(1, topicId('X'.repeat(22)))).toMatchObject({
      error: { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
    })
  })
})

test('a produce to a missing partition of an existing topic names that topic', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    const partitions = [{ topicId: id, partition: partitionIndex(5), records: batchOf(['a']) }]
    const options = { timeoutMs: 30_000 }
    expect(await fixture.request(1, 'produce', { acks: 'all', partitions }, options)).toMatchObject(
      {
        value: { partitions: [{ error: { message: 'there is no partition t-5' } }] },
      },
    )
  })
})

test('with LogAppendTime a batch gets the broker’s timestamp and a valid CRC', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'message.timestamp.type': 'LogAppendTime' })
    const { logAppendTimeMs } = (await fixture.produce(1, id)) as {
      readonly logAppendTimeMs: number
    }
    const [slice = new Uint8Array(0)] = (await fixture.fetch(1, id))?.records ?? []
    expect(hasLogAppendTime(slice, 0)).toBe(true)
    expect(maxTimestampMs(slice, 0)).toBe(logAppendTimeMs)
    expect(verifyBatch(slice, 0)).toBeUndefined()
  })
})

test('a full disk rejects produces, serves reads, and recovers when space is freed', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1])
    await fixture.produce(1, id)
    const { disk } = fixture.node(1).machine
    disk.faults.inject({
      on: 'write',
      code: 'no-space',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/data',
    })
    await fixture.produce(1, id, { timeoutMs: 2000 })
    await fixture.until(
      () => fixture.node(1).node?.status().broker?.directories[0]?.state === 'full',
    )
    await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
    expect(await fixture.produce(1, id)).toMatchObject({ error: { code: 'STORAGE_FULL' } })
    expect(offsetsOf(await fixture.fetch(1, id))[0]).toBe(0)
    disk.faults.clear()
    await fixture.until(
      () => fixture.node(1).node?.status().broker?.directories[0]?.state === 'online',
    )
    await fixture.until(() => fixture.replica(1, 't')?.producers.isCurrent() === true)
    expect((await fixture.produce(1, id)).error).toBeUndefined()
  })
})

test('a delayed produce completes when its topic is deleted', async () => {
  await withBrokers(3, async (fixture) => {
    const other = fixture.node(2).node?.status().isActiveController === true ? 3 : 2
    const id = await fixture.topic('t', [1, other])
    fixture.cluster.network.links.cut(fixture.node(other).host, fixture.node(1).host)
    const producing = fixture.produce(1, id)
    await fixture.sleep(100)
    await fixture.request(1, 'delete-topics', { names: ['t'] })
    const startMs = fixture.nowMs()
    expect(await producing).toMatchObject({ error: { code: 'UNKNOWN_OUTCOME' } })
    expect(fixture.nowMs() - startMs).toBeLessThan(100)
  })
})
