/** Tests reads and timestamp lookups of a log, from memory and from disk, and how many table scans they cost. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { baseOffset } from '../../../../../src/protocol/core/record/batch-header.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { type StorageSettings } from '../../../../../src/log/storage/storage-settings.ts'
import {
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { openCounting } from '../open-counting.ts'

const host = openSimHost()

/** Runs `work` with a log of ten three-record batches with timestamps 100, 200, …, either in memory or only on disk. */
async function withLog(
  where: 'memory' | 'disk',
  work: (log: PartitionLog, batches: readonly Uint8Array[]) => Promise<void>,
): Promise<void> {
  const settings: Partial<StorageSettings> =
    where === 'disk' ? { tailCacheBytes: 0, checkpointBytes: 1 } : {}
  const world = new StorageFixture({ seed: where, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    const batches: Uint8Array[] = []
    for (let index = 0; index < 10; index++) {
      const batch = createBatch({
        base: index * 3,
        count: 3,
        tag: `${index} `,
        bytes: 600,
        timestampMs: 100 * (index + 1),
      })
      batches.push(batch)
      await log.append(batch)
    }
    await world.sleep(300)
    await work(log, batches)
  })
}

for (const where of ['memory', 'disk'] as const) {
  test(`a read from ${where} starts with the batch that holds the offset`, async () => {
    await withLog(where, async (log, batches) => {
      const read = await log.read({ from: offset(7), bytesMax: 1 })
      expect(concatBytes(read.slices)).toEqual(batches[2])
      expect(read.nextOffset).toBe(9)
      expect(read.bytes).toBe(batches[2]?.length)
    })
  })

  test(`a read from ${where} respects its limits, but bytesMax never excludes the first batch`, async () => {
    await withLog(where, async (log, batches) => {
      const size = batches[0]?.length ?? 0
      const two = await log.read({ from: offset(0), bytesMax: size * 2.5 })
      expect(two.nextOffset).toBe(6)
      const below = await log.read({ from: offset(0), upTo: offset(8), bytesMax: 1e6 })
      expect(below.nextOffset).toBeLessThanOrEqual(6)
      const none = await log.read({ from: offset(6), upTo: offset(8), bytesMax: 1e6 })
      expect(none).toEqual({ slices: [], nextOffset: 6, bytes: 0 })
    })
  })

  test.for([0, -1])(
    `a read from ${where} with a limit of %i bytes returns the first batch`,
    async (bytesMax) => {
      await withLog(where, async (log, batches) => {
        for (const [index, batch] of batches.entries()) {
          const read = await log.read({ from: offset(index * 3), bytesMax, readsAhead: true })
          expect(concatBytes(read.slices)).toEqual(batch)
        }
      })
    },
  )

  test(`a read from ${where} outside the log fails with not-found`, async () => {
    await withLog(where, async (log) => {
      const outside = async (): Promise<unknown> => log.read({ from: offset(31), bytesMax: 1 })
      await expect(outside()).rejects.toMatchObject({ code: 'not-found' })
      expect(await log.read({ from: offset(30), bytesMax: 1 })).toMatchObject({ nextOffset: 30 })
    })
  })

  test(`a timestamp lookup in ${where} finds the first batch whose maximum timestamp is at least the target`, async () => {
    await withLog(where, async (log) => {
      const at = async (timestampMs: number, from = 0, upTo = 30): Promise<number | undefined> => {
        const query = { timestampMs, from: offset(from), upTo: offset(upTo) }
        const batch = await log.batchAtTime(query)
        return batch && baseOffset(batch, 0)
      }
      expect(await at(0)).toBe(0)
      expect(await at(401)).toBe(12)
      expect(await at(401, 16)).toBe(15)
      expect(await at(1001)).toBeUndefined()
      expect(await at(1000, 0, 29)).toBeUndefined()
    })
  })

  test(`the maximum timestamp in ${where} respects the limits of the query`, async () => {
    await withLog(where, async (log) => {
      const below = async (upTo: number, limit = Infinity): Promise<number> =>
        log.greatestTimestampMs({ upTo: offset(upTo), below: limit })
      expect(await below(30)).toBe(1000)
      expect(await below(29)).toBe(900)
      expect(await below(30, 1000)).toBe(900)
      expect(await below(2)).toBe(-1)
    })
  })
}

test('a timestamp lookup in a log of many segments scans only one of them', async () => {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1 }
  const world = new StorageFixture({ seed: 'many', host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const { directory, calls } = await openCounting(world)
    const log = await createLog(directory, 0, 'ack', 4096)
    for (let base = 0; base < 300; base++) {
      // Every tenth batch has a much older timestamp.
      const timestampMs = base % 10 === 9 ? 1 : 1000 + base
      await log.append(createBatch({ base, tag: 'x', bytes: 2000, timestampMs }))
    }
    await world.sleep(300)
    expect(log.segments().length).toBeGreaterThan(80)
    for (const base of [5, 150, 298]) {
      calls.scanCount = 0
      const query = { timestampMs: 1000 + base, from: offset(0), upTo: log.endOffset() }
      const batch = await log.batchAtTime(query)
      expect(batch && baseOffset(batch, 0)).toBe(base)
      expect(calls.scanCount).toBeLessThanOrEqual(2) // one scan to find the extent, and one to read it
    }
    calls.scanCount = 0
    expect(await log.greatestTimestampMs({ upTo: log.endOffset(), below: Infinity })).toBe(1298)
    expect(calls.scanCount).toBe(0)
  })
})

test('sequential small reads scan the table only once', async () => {
  const settings = { tailCacheBytes: 0 }
  const world = new StorageFixture({ seed: 'on', host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const { directory, calls } = await openCounting(world)
    const log = await createLog(directory, 0)
    const run = Array.from({ length: 40 }, (_, base) =>
      createBatch({ base, tag: 'on', bytes: 4000 }),
    )
    await log.append(concatBytes(run))
    await world.sleep(300)
    calls.scanCount = 0
    for (let at = 0; at < 40; at += 4) {
      const read = await log.read({ from: offset(at), bytesMax: 4 * (run[0]?.length ?? 0) })
      expect(concatBytes(read.slices)).toEqual(concatBytes(run.slice(at, at + 4)))
    }
    expect(calls.scanCount).toBe(1)
    // Records that were cached before a truncation must not be returned after it.
    await log.truncateTo(offset(30))
    const other = createBatch({ base: 30, count: 10, tag: 'other', bytes: 4000 })
    await log.append(other)
    await world.sleep(300)
    const read = await log.read({ from: offset(30), bytesMax: 1 })
    expect(concatBytes(read.slices)).toEqual(other)
  })
})

test('of many small reads, only the most recent stay cached', async () => {
  const settings = { tailCacheBytes: 0, checkpointBytes: 1 }
  const world = new StorageFixture({ seed: 'small', host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const { directory, calls } = await openCounting(world)
    const log = await createLog(directory, 0)
    for (let base = 0; base < 400; base++) await log.append(createBatch({ base, tag: 'small' }))
    await world.sleep(300)
    const scansOf = async (at: number): Promise<number> => {
      const before = calls.scanCount
      await log.read({ from: offset(at), bytesMax: 1 })
      return calls.scanCount - before
    }
    for (let at = 390; at >= 0; at--) await scansOf(at)
    expect([await scansOf(0), await scansOf(390)]).toEqual([0, 1])
  })
})

test('a read before a truncation reaches the table caches none of the truncated records', async () => {
  const world = new StorageFixture({ seed: 'cut', host, settings: { tailCacheBytes: 0 } })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    const run = Array.from({ length: 40 }, (_, base) =>
      createBatch({ base, tag: 'old', bytes: 4000 }),
    )
    await log.append(concatBytes(run))
    await world.sleep(300)
    await log.truncateTo(offset(30))
    const left = await log.read({ from: offset(20), bytesMax: 1e6 })
    expect(concatBytes(left.slices)).toEqual(concatBytes(run.slice(20, 30)))
    const other = createBatch({ base: 30, count: 10, tag: 'other', bytes: 4000 })
    await log.append(other)
    await log.append(createBatch({ base: 40, tag: 'last', bytes: 4000 }))
    await world.sleep(300)
    const read = await log.read({ from: offset(30), bytesMax: 1 })
    expect(concatBytes(read.slices)).toEqual(other)
  })
})

test('an append is readable from memory at once, even before it is durable', async () => {
  const world = new StorageFixture({ seed: 'now', host })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    const batch = createBatch({ base: 0, tag: 'now', bytes: 6000 })
    const durable = log.append(batch)
    expect([log.endOffset(), log.durableOffset()]).toEqual([1, 0])
    const read = log.read({ from: offset(0), bytesMax: 1 })
    expect(read).not.toBeInstanceOf(Promise)
    expect((await read).slices).toEqual([batch])
    expect(await durable).toBe(1)
    expect(log.read({ from: offset(0), bytesMax: 1 })).not.toBeInstanceOf(Promise)
  })
})

test('an append that does not start at the log end offset fails an assertion', async () => {
  const world = new StorageFixture({ seed: 'gap', host })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    await expect(log.append(createBatch({ base: 1, tag: 'gap' }))).rejects.toThrow(
      'the log ends at 0',
    )
  })
})
