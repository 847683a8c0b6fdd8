/** Tests compacted topics on running brokers: key validation, scheduling, and what each replica retains. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset, partitionIndex, type TopicId } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  keyedBatch,
  keyedRecordsOf,
  valuesByKey,
  type KeyedRecord,
} from '../../../../sim/scenarios/storage/keyed-log.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { withBrokers, type BrokerFixture } from '../broker-fixture.ts'

/** For tests that start one controller as they stop another. */
const noQuorumWait = { 'controller.quorum.restart.wait.ms': '0' }
const compacted = {
  'cleanup.policy': 'compact',
  'message.timestamp.type': 'LogAppendTime',
  'segment.bytes': '16384',
  'min.cleanable.dirty.ratio': '0',
}

test('a compacted topic rejects records without a key and reports their indexes', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], compacted)
    const bytes = encodeBatch({
      records: ['a', 'b', undefined, 'd', undefined].map((key) => ({
        ...(key !== undefined && { key: utf8(key) }),
        value: utf8('v'),
        timestampMs: 1,
      })),
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
    })
    const rejected = await fixture.produce(1, id, { bytes })
    expect(rejected).toMatchObject({ error: { code: 'INVALID_RECORD' }, wrongRecords: [2, 4] })
    expect(JSON.stringify(rejected)).toContain('has no key in record 2')
    expect(await fixture.produce(1, id, { bytes: keyedBatch(0, [['a', 'v']]) })).toMatchObject({
      baseOffset: 0,
    })
    const other = await fixture.topic('other', [1])
    expect(await fixture.produce(1, other, { bytes })).toMatchObject({ baseOffset: 0 })
  })
})

test('a low-traffic topic is compacted within max.compaction.lag.ms', async () => {
  const quiet = { ...compacted, 'segment.ms': '1000', 'max.compaction.lag.ms': '2000' }
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1], quiet)
      for (let count = 1; count <= 6; count++) {
        await fixture.produce(1, id, { bytes: keyedBatch(0, [['secret', `${count}`]]) })
        await fixture.sleep(1200) // Spaces the records apart in virtual time.
      }
      await fixture.until(() => (fixture.replica(1, 't')?.log.cleanedTo() ?? 0) > 1)
      const values = (await readFrom(fixture, 1)).map(({ value }) => value)
      expect(values).not.toContain('1')
      expect(values).toContain('6')
    },
    { 'log.cleaner.backoff.ms': '500' },
  )
})

test.each([101, 500, 900, 1500])(
  'even a few records are compacted when the next one arrives %i ms later',
  async (pauseMs) => {
    const small = { ...compacted, 'segment.ms': '500', 'max.compaction.lag.ms': '100' }
    await withBrokers(
      1,
      async (fixture) => {
        const id = await fixture.topic('t', [1], small)
        const old = Array.from({ length: 40 }, (_, index) => [`${index % 4}`, `${index}`] as const)
        await fixture.produce(1, id, { bytes: keyedBatch(0, old) })
        await fixture.sleep(pauseMs) // Virtual time.
        await fixture.produce(1, id, { bytes: keyedBatch(0, [['last', '40']]) })
        await fixture.until(() => fixture.replica(1, 't')?.log.cleanedTo() === 40)
        const values = (await readFrom(fixture, 1)).map(({ value }) => value)
        expect(values).toEqual(['36', '37', '38', '39', '40'])
      },
      { 'log.cleaner.backoff.ms': '1000' },
    )
  },
)

test('a burst larger than segment.bytes rolls the segment, so that earlier records can be compacted', async () => {
  const segmentBytes = 1024 * 1024
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1], { ...compacted, 'segment.bytes': `${segmentBytes}` })
      const large = async (): Promise<unknown> =>
        fixture.produce(1, id, { bytes: keyedBatch(0, [['large', 'x'.repeat(57_000)]]) })
      await Promise.all(Array.from({ length: 20 }, large))
      await fixture.sleep(1800) // A checkpoint waits a second for more records.
      const segments = fixture.replica(1, 't')?.log.segments() ?? []
      expect(segments.map(({ bytes }) => bytes <= segmentBytes)).toEqual([true, true])
    },
    { 'log.cleaner.backoff.ms': '60000' },
  )
})

async function fill(fixture: BrokerFixture, topicId: TopicId, leader: number): Promise<void> {
  for (let count = 0; count < 40; count++) {
    const keys = Array.from({ length: 4 }, (_, index) => `${(count * 4 + index) % 9}`)
    const records = keys.map((key) => [key, `${count} `.repeat(1200)] as const)
    const response = await fixture.produce(leader, topicId, { bytes: keyedBatch(0, records) })
    expect(response).toMatchObject({ topicId })
  }
}

async function readFrom(fixture: BrokerFixture, id: number): Promise<readonly KeyedRecord[]> {
  const log = fixture.replica(id, 't')?.log
  const slices: Uint8Array[] = []
  for (let from = log?.startOffset(); log !== undefined && from !== undefined;) {
    const read = await log.read({ from, bytesMax: 65_536 })
    if (read.nextOffset <= from) break
    slices.push(...read.slices)
    from = read.nextOffset
  }
  return keyedRecordsOf(slices)
}

test('replicas compact independently, and a returning follower fetches the compacted log', async () => {
  const settings = { 'log.cleaner.backoff.ms': '100', 'log.tail.cache.bytes': '0' }
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3], { ...compacted, 'min.insync.replicas': '1' })
      await fixture.until(() => fixture.isRunning(fixture.node(3)))
      fixture.cluster.stop(fixture.node(3), 'kill')
      await fixture.until(() => !fixture.isRunning(fixture.node(3)))
      await fixture.sleep(4000)
      const leader = await fixture.leaderOf('t')
      await fill(fixture, id, leader)
      const log = (broker: number): PartitionLog | undefined => fixture.replica(broker, 't')?.log
      await fixture.until(() => [1, 2].every((broker) => (log(broker)?.cleanedTo() ?? 0) > 60))
      fixture.cluster.start(fixture.node(3))
      await fixture.until(() => log(3)?.endOffset() === log(leader)?.endOffset())
      const values = valuesByKey(await readFrom(fixture, leader))
      expect(values.size).toBe(9)
      for (const broker of [1, 2, 3]) {
        const records = await readFrom(fixture, broker)
        expect(valuesByKey(records)).toEqual(values)
        expect(records.length).toBeLessThan(120)
      }
      const fetched = await fixture.fetch(leader, id, { from: 20 })
      expect(fetched?.records).not.toHaveLength(0)
    },
    settings,
  )
})

test('with compact,delete old values are compacted and expired segments are deleted', async () => {
  const settings = { 'log.cleaner.backoff.ms': '100', 'log.retention.check.interval.ms': '200' }
  await withBrokers(
    1,
    async (fixture) => {
      const both = { ...compacted, 'cleanup.policy': 'compact,delete', 'retention.ms': '60000' }
      const id = await fixture.topic('t', [1], both)
      await fill(fixture, id, 1)
      const log = fixture.replica(1, 't')?.log
      await fixture.until(() => (log?.cleanedTo() ?? 0) > 60)
      expect(log?.startOffset()).toBe(0)
      const records = await readFrom(fixture, 1)
      expect(records.length).toBeLessThan(120)
      expect(valuesByKey(records).size).toBe(9)
      await fixture.sleep(70_000) // Now the latest value of each key has expired too.
      await fixture.until(() => log?.startOffset() === log?.endOffset())
      expect(await readFrom(fixture, 1)).toEqual([])
    },
    settings,
  )
})

test('compaction respects log.cleaner.io.max.bytes.per.second', async () => {
  const secondsOf = async (bytesPerSecond: number): Promise<number> => {
    let seconds = 0
    const settings = {
      'log.cleaner.backoff.ms': '100',
      'log.tail.cache.bytes': '0',
      'log.cleaner.io.max.bytes.per.second': String(bytesPerSecond),
    }
    await withBrokers(
      1,
      async (fixture) => {
        const id = await fixture.topic('t', [1], compacted)
        const startedAtMs = fixture.nowMs()
        await fill(fixture, id, 1)
        await fixture.until(() => (fixture.replica(1, 't')?.log.cleanedTo() ?? 0) > 60)
        seconds = (fixture.nowMs() - startedAtMs) / 1000
      },
      settings,
    )
    return seconds
  }
  // More than 300 kB are read: once for the offset map and once to be rewritten.
  expect(await secondsOf(20_000)).toBeGreaterThan(15)
  expect(await secondsOf(20_000_000)).toBeLessThan(5)
})

test('a compaction that ran out of disk space is retried', async () => {
  const settings = { 'log.cleaner.backoff.ms': '3000', 'log.tail.cache.bytes': '0' }
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1], compacted)
      await fill(fixture, id, 1)
      const { faults } = fixture.node(1).machine.disk
      const pathPrefix = '/data/segments'
      faults.inject({ on: 'write', code: 'no-space', afterCount: 0, pathPrefix })
      const log = (): PartitionLog | undefined => fixture.replica(1, 't')?.log
      await fixture.until(() => log()?.directory().state() === 'full')
      await fixture.until(() => (log()?.cleanedTo() ?? 0) > 60)
      expect(valuesByKey(await readFrom(fixture, 1)).size).toBe(9)
    },
    settings,
  )
})

test('a follower that truncates the records that compaction kept refetches the older values', async () => {
  const settings = { 'log.cleaner.backoff.ms': '100', 'log.tail.cache.bytes': '0', ...noQuorumWait }
  await withBrokers(
    3,
    async (fixture) => {
      const configs = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' }
      const id = await fixture.topic('t', [1, 2], { ...compacted, ...configs })
      const log = (broker: number): PartitionLog | undefined => fixture.replica(broker, 't')?.log
      await fixture.produce(1, id, { bytes: keyedBatch(0, [['only once', 'early']]) })
      await fill(fixture, id, 1)
      await fixture.until(() => log(2)?.endOffset() === log(1)?.endOffset())
      const shortEnd = log(2)?.endOffset() ?? 0
      fixture.cluster.stop(fixture.node(2), 'kill')
      while ((await fixture.describe('t')).isr.length > 1) await fixture.sleep(10)
      await fill(fixture, id, 1)
      await fixture.until(() => (log(1)?.cleanedTo() ?? 0) > shortEnd + 60)
      fixture.cluster.stop(fixture.node(1), 'kill')
      fixture.cluster.start(fixture.node(2))
      while ((await fixture.describe('t')).leader !== 2) await fixture.sleep(10)
      fixture.cluster.start(fixture.node(1))
      while ((await fixture.describe('t')).isr.length < 2) await fixture.sleep(10)
      const values = valuesByKey(await readFrom(fixture, 2))
      expect(values.size).toBe(10)
      expect(valuesByKey(await readFrom(fixture, 1))).toEqual(values)
    },
    settings,
  )
})

for (const how of [
  'was moved to another directory',
  'came from a leader that had compacted it',
  'came half from a leader that had compacted it',
])
  test(`a log that ${how} refetches compacted records when the newer ones are truncated`, async () => {
    const isHalf = how.startsWith('came half')
    // Records that survive compaction. Without them one fetch would return the whole log.
    const keptCount = isHalf ? 100 : 0
    const settings = {
      ...noQuorumWait,
      'log.cleaner.backoff.ms': '4000',
      'log.dirs': '/data,/more',
      'log.tail.cache.bytes': '0',
      ...(isHalf && { 'replica.fetch.response.max.bytes': '1024' }),
    }
    await withBrokers(
      5,
      async (fixture) => {
        const configs = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' }
        const id = await fixture.topic('t', [1, 2, 3], { ...compacted, ...configs })
        const log = (broker: number): PartitionLog | undefined => fixture.replica(broker, 't')?.log
        const stop = async (broker: number): Promise<void> => {
          fixture.cluster.stop(fixture.node(broker), 'kill')
          while ((await fixture.describe('t')).isr.some((id) => id === broker))
            await fixture.sleep(10)
        }
        const once = async (value: string): Promise<unknown> =>
          fixture.produce(1, id, { bytes: keyedBatch(0, [['once', value]]) })
        await stop(3)
        await once('early')
        for (let n = 0; n < keptCount; n++)
          await fixture.produce(1, id, { bytes: keyedBatch(0, [[`kept ${n}`, 'x'.repeat(1000)]]) })
        await fill(fixture, id, 1)
        await fixture.until(() => log(2)?.endOffset() === log(1)?.endOffset())
        const shortEnd = log(2)?.endOffset() ?? 0
        await stop(2)
        await once('late')
        await fill(fixture, id, 1)
        await fixture.until(() => (log(1)?.cleanedTo() ?? 0) > shortEnd + 60)
        const isMoved = how.startsWith('was moved')
        if (isMoved) {
          const home = log(1)?.directory().path
          const path = home === '/data' ? '/more' : '/data'
          const moves = [{ topic: 't', partition: partitionIndex(0), path }]
          await fixture.request(1, 'alter-replica-log-dirs', { moves })
          await fixture.until(() => log(1)?.directory().path === path)
        } else {
          fixture.cluster.start(fixture.node(3))
          const end = isHalf ? 20 : (log(1)?.endOffset() ?? 0)
          await fixture.until(() => (log(3)?.endOffset() ?? 0) >= end)
          expect((log(3)?.endOffset() ?? 0) < shortEnd).toBe(isHalf)
          if (!isHalf) await fixture.sleep(100) // Writes to the segment table are batched for 50 ms.
          if (!isHalf) await stop(3)
        }
        fixture.cluster.stop(fixture.node(1), 'kill')
        fixture.cluster.start(fixture.node(2))
        while ((await fixture.describe('t')).leader !== 2) await fixture.sleep(10)
        const truncatedId = isMoved ? 1 : 3
        if (!fixture.isRunning(fixture.node(truncatedId)))
          fixture.cluster.start(fixture.node(truncatedId))
        while ((await fixture.describe('t')).isr.length < 2) await fixture.sleep(10)
        const values = valuesByKey(await readFrom(fixture, 2))
        expect(values.size).toBe(10 + keptCount)
        const keys = [...valuesByKey(await readFrom(fixture, truncatedId)).keys()].sort()
        expect(keys).toEqual([...values.keys()].sort())
      },
      settings,
    )
  })

test('a key that was deleted while a replica was offline is deleted there too', async () => {
  const config = { ...compacted, 'delete.retention.ms': '1000', 'min.insync.replicas': '1' }
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 3], config)
      const put = async (key: string, value?: string): Promise<void> => {
        await fixture.produce(1, id, { bytes: keyedBatch(0, [[key, value]]) })
      }
      const fill = async (): Promise<void> => {
        for (let count = 0; count < 8; count++) await put(`k${count % 5}`, 'x'.repeat(5000))
      }
      const keysOf = async (broker: number): Promise<readonly string[]> =>
        (await readFrom(fixture, broker)).map(({ key }) => key)
      await put('secret', 'old')
      await fill()
      await fixture.until(() => fixture.replica(3, 't')?.log.endOffset() === 9)
      fixture.cluster.stop(fixture.node(3), 'kill')
      await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.isr.length === 1)
      await put('secret')
      for (let round = 0; round < 6; round++) {
        await fill()
        await fixture.sleep(1500) // Long enough for compaction to remove the value and then the tombstone.
      }
      expect((await keysOf(1)).filter((key) => key === 'secret')).toHaveLength(1) // The tombstone.
      fixture.cluster.start(fixture.node(3))
      await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.isr.length === 2)
      for (let round = 0; round < 6; round++) {
        await fill()
        await fixture.sleep(1500)
      }
      expect(await keysOf(1)).not.toContain('secret') // The tombstone may be removed now.
      expect(valuesByKey(await readFrom(fixture, 3)).get('secret')).toBeUndefined()
    },
    { 'log.tail.cache.bytes': '0', 'log.cleaner.backoff.ms': '200' },
  )
})

test('a tombstone is kept until the partition’s state machine has replayed it', async () => {
  const config = { ...compacted, 'delete.retention.ms': '1000' }
  await withBrokers(
    1,
    async (fixture) => {
      const id = await fixture.topic('t', [1], config)
      const put = async (key: string, value?: string): Promise<void> => {
        await fixture.produce(1, id, { bytes: keyedBatch(0, [[key, value]]) })
      }
      const hosted = present(fixture.replica(1, 't'), 'the partition')
      let replayedTo = offset(1)
      hosted.replayedTo = () => replayedTo
      const secretsAfterCompaction = async (): Promise<number> => {
        for (let count = 0; count < 48; count++) {
          await put(`k${count % 5}`, 'x'.repeat(5000))
          await fixture.sleep(count % 8 === 7 ? 1500 : 0)
        }
        return (await readFrom(fixture, 1)).filter(({ key }) => key === 'secret').length
      }
      await put('secret', 'old')
      await put('secret')
      expect(await secretsAfterCompaction()).toBe(1)
      // A state machine that is always a little behind must not keep the older tombstones.
      replayedTo = offset(2)
      expect(await secretsAfterCompaction()).toBe(0)
    },
    { 'log.tail.cache.bytes': '0', 'log.cleaner.backoff.ms': '200' },
  )
})

test('compaction waits until the last batch of each producer is committed', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 3], { 'min.insync.replicas': '1' })
    await fixture.produce(1, id, {})
    const hosted = fixture.replica(1, 't')
    if (hosted === undefined) throw new Error('no replica')
    const { signal } = new AbortController()
    expect(await hosted.committedEnds(signal)).toBeDefined()
    fixture.cluster.stop(fixture.node(3), 'kill')
    await fixture.produce(1, id, { acks: 1 })
    expect(hosted.state.highWatermark()).toBe(1)
    expect(await hosted.committedEnds(signal)).toBeDefined()
    expect(hosted.state.highWatermark()).toBe(2)
  })
})
