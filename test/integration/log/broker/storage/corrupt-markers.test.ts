/** Tests leaders that cannot read a transaction marker, and so do not know the outcome of its transaction. */
import { expect, test, vi } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { stampBatch } from '../../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../../src/protocol/core/record/parsed-batches.ts'
import { encodeMarker } from '../../../../../src/protocol/core/record/transaction-marker.ts'
import { manifestAt, prefixOf } from '../../../../sim/scenarios/tiered/stored-batches.ts'
import { storeSettings } from '../../../features/tiered-storage/tiered/tiered-fixture.ts'
import { alter, batchOf, withBrokers, type BrokerFixture } from '../broker-fixture.ts'
import { SimObjectStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'

/** An eighth of this cache keeps aged batches. That is enough for the small batches, but not for a large one. */
const settings = { 'log.tail.cache.bytes': '4000000' }

function record(value: string, producerEpoch: number): Uint8Array {
  return encodeBatch({
    records: [{ value: utf8(value), timestampMs: 1 }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isTransactional: true,
    producer: { id: 7, epoch: producerEpoch, baseSequence: 0 },
  })
}

function marker(isCommit: boolean, producerEpoch: number): Uint8Array {
  return encodeMarker({ producerId: 7, producerEpoch, isCommit, coordinatorEpoch: 0 }, 1)
}

/** Appends each batch on broker 1 in a separate extent. */
async function appendEach(fixture: BrokerFixture, batches: readonly Uint8Array[]): Promise<void> {
  const hosted = present(fixture.replica(1, 't'), 'a replica')
  const { leaderEpoch } = present(hosted.state.leader(), 'a leader').registration()
  for (const bytes of batches) {
    stampBatch(bytes, 0, { baseOffset: hosted.log.endOffset(), leaderEpoch })
    await new Promise((resolve) => {
      hosted.appendAsLeader(parseBatches(bytes), fixture.nowMs(), resolve)
    })
    hosted.log.checkpointSoon()
    await fixture.sleep(500)
  }
}

/** Corrupts the header of a batch on the disk of broker 1, so much that it cannot be corrected. */
function corrupt(fixture: BrokerFixture, batch: Uint8Array): void {
  const { disk } = fixture.node(1).machine
  for (const path of disk.filePaths()) {
    const entry = disk.find(path)
    if (entry?.type !== 'file' || !path.endsWith('.segment')) continue
    const at = Buffer.from(entry.inode.read(0, entry.inode.size)).indexOf(batch)
    if (at >= 0) for (const position of [17, 18, 19, 20, 30]) disk.flipBit(path, at + position)
  }
}

/** Corrupts a marker on broker 1 and reloads the producer state, which skips it. */
async function skipMarker(
  fixture: BrokerFixture,
  abort: Uint8Array,
  beforeCorruption?: () => Promise<void>,
): Promise<void> {
  const { topicId } = present(fixture.replica(1, 't'), 'a replica')
  // The follower fetches the earlier batches from the cache. The large records then evict them.
  for (const length of [1, 600_000, 600_000]) {
    await fixture.produce(1, topicId, { values: ['x'.repeat(length)] })
    await fixture.sleep(1500)
  }
  await beforeCorruption?.()
  corrupt(fixture, abort)
  // Simulates a restart without a snapshot after the marker.
  const { log, producers } = present(fixture.replica(1, 't'), 'a replica')
  const snapshots = vi.spyOn(log, 'producersSnapshot').mockReturnValue(undefined)
  producers.invalidate()
  await producers.load()
  snapshots.mockRestore()
}

/**
 * Broker 1 leads a log with an aborted and a committed transaction of one producer, and has skipped the abort marker.
 */
async function skipAbort(
  fixture: BrokerFixture,
  replicas: number[],
  beforeCorruption?: () => Promise<void>,
) {
  const topicId = await fixture.topic('t', replicas, {
    'min.insync.replicas': `${replicas.length}`,
  })
  const abort = marker(false, 1)
  await appendEach(fixture, [record('aborted', 0), abort, record('committed', 1), marker(true, 2)])
  await skipMarker(fixture, abort, beforeCorruption)
  expect(fixture.replica(1, 't')?.log.corruptFrom()).toBe(1)
  return async (id: number, from = 0): Promise<string> => {
    const entry = { topicId, partition: partitionIndex(0), fetchOffset: offset(from), bytesMax: 1 }
    const options = { waitMsMax: 0, bytesMin: 1, bytesMax: 1000, isolation: 'committed' } as const
    const outcome = await fixture.request(id, 'fetch', { ...options, partitions: [entry] })
    const fetched = present(outcome.ok ? outcome.value.partitions[0] : undefined, 'a response')
    if (fetched.error !== undefined) return fetched.error.code
    return /aborted|committed/.exec(Buffer.concat(fetched.records).toString())?.[0] ?? 'hidden'
  }
}

test('a leader repairs a marker that it has skipped before it serves read_committed records or takes writes', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const read = await skipAbort(fixture, [1, 2])
      const { topicId } = present(fixture.replica(1, 't'), 'a replica')
      const [first, produced] = await Promise.all([read(1), fixture.produce(1, topicId)])
      expect([first, produced.error?.code]).toEqual(['KAFKA_STORAGE_ERROR', 'NOT_READY'])
      await fixture.sleep(1000)
      expect((await fixture.produce(1, topicId)).error).toBeUndefined()
      expect(await read(await fixture.leaderOf('t'))).toBe('hidden')
    },
    settings,
  )
})

test.each([
  { who: 'is the only replica', replicas: [1], code: 'CORRUPT_MESSAGE' },
  { who: 'has a follower that is down', replicas: [1, 2], code: 'KAFKA_STORAGE_ERROR' },
])(
  'a corrupt leader that $who serves the records after the corruption, but no aborted ones',
  async ({ replicas, code }) => {
    await withBrokers(
      3,
      async (fixture) => {
        const read = await skipAbort(fixture, replicas, async () => {
          if (replicas.length === 1) return
          fixture.cluster.stop(fixture.node(2), 'kill')
          await fixture.sleep(20_000)
        })
        await read(1)
        await fixture.sleep(3000)
        expect(await read(1)).toBe(code)
        expect(await read(1, 2)).toBe('committed')
        expect(
          fixture.replica(1, 't')?.lastDecidedOffset(),
          'the limit for compaction and uploads',
        ).toBe(0)
      },
      settings,
    )
  },
)

// An uploaded object's index of aborted transactions can never be corrected.
test('uploads stop before a transaction whose marker may be corrupt', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      await fixture.topic('t', [1])
      const abort = marker(false, 1)
      // This record fills a whole object, so uploading it would not read the corrupt range.
      const aborted = record('aborted'.padEnd(5000), 0)
      await appendEach(fixture, [
        batchOf(['plain']),
        aborted,
        abort,
        record('committed', 1),
        marker(true, 2),
      ])
      await skipMarker(fixture, abort)
      expect(fixture.replica(1, 't')?.log.corruptFrom()).toBe(2)
      await alter(fixture, 1, 't', { key: 'retention.ms', value: '-1' })
      await alter(fixture, 1, 't', { key: 'remote.storage.enable', value: 'true' })
      await fixture.sleep(10_000)
      const objectStore = fixture.cluster.find(SimObjectStore)
      const prefix = prefixOf(objectStore, present(fixture.replica(1, 't'), 'a replica'))
      const manifest = manifestAt(objectStore, present(prefix, 'a manifest'))
      expect(manifest?.objects.at(-1)?.next).toBe(1)
    },
    { ...settings, ...storeSettings, 'log.retention.check.interval.ms': '300000' },
  )
})

test('a transaction with a corrupt marker does not block read_committed consumers after it', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      const abort = marker(false, 1)
      await appendEach(fixture, [record('aborted', 0), abort, batchOf(['plain'])])
      await skipMarker(fixture, abort)
      const read = async (from: number): Promise<string | undefined> => {
        const entry = {
          topicId,
          partition: partitionIndex(0),
          fetchOffset: offset(from),
          bytesMax: 1,
        }
        const options = {
          waitMsMax: 0,
          bytesMin: 1,
          bytesMax: 1000,
          isolation: 'committed',
        } as const
        const outcome = await fixture.request(1, 'fetch', { ...options, partitions: [entry] })
        const fetched = outcome.ok ? outcome.value.partitions[0] : undefined
        const text = Buffer.concat(fetched?.records ?? []).toString()
        return fetched?.error?.code ?? /aborted|plain/.exec(text)?.[0]
      }
      await read(0) // Starts the repair.
      await fixture.sleep(3000)
      expect([await read(0), await read(2)]).toEqual(['CORRUPT_MESSAGE', 'plain'])
      fixture.replica(1, 't')?.producers.save()
      await fixture.produce(1, topicId, { values: ['last'] })
      await fixture.sleep(3000)
      fixture.cluster.stop(fixture.node(1), 'kill')
      fixture.cluster.start(fixture.node(1))
      await fixture.sleep(10_000)
      await read(0)
      await fixture.sleep(3000)
      expect([await read(0), await read(2)], 'after a restart').toEqual([
        'CORRUPT_MESSAGE',
        'plain',
      ])
    },
    settings,
  )
})
