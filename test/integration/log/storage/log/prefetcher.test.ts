/**
 * Tests prefetching for sequential readers. A read that completes without simulated time passing was served from
 * memory.
 */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { crc32c } from '../../../../../src/base/crc32c.ts'
import { offset } from '../../../../../src/base/id.ts'
import { seededRandom } from '../../../../../src/base/random.ts'
import { releaseSlice } from '../../../../../src/base/buffer-refcount.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type File } from '../../../../../src/ports/file-store.ts'
import { type LogQuery, type LogRead } from '../../../../../src/log/storage/log-query.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  appendTo,
  createBatch,
  createLog,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { openWithSegments } from '../open-with-segments.ts'
import { sample } from '../../../../sample.ts'

const host = openSimHost()
/** Two batches exceed one extent, so each disk read returns one batch. */
const batches = [0, 1, 2].map((base) => createBatch({ base, tag: `${base} `, bytes: 600_000 }))

/** Runs `work` with a log on disk whose first batch was read, and whose second has since been prefetched. */
async function afterFirstRead(
  work: (log: PartitionLog, world: StorageFixture) => Promise<void>,
): Promise<void> {
  const world = new StorageFixture({ seed: 'ahead', host, settings: { tailCacheBytes: 0 } })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    for (const batch of batches) await log.append(batch.slice())
    await world.sleep(300)
    expect(await read(log, 0)).toEqual(digestOf(batches[0]))
    await world.sleep(10)
    await work(log, world)
    await directory.close()
  })
}

async function read(log: PartitionLog, at: number, more?: Partial<LogQuery>): Promise<string> {
  const query = { from: offset(at), bytesMax: 1_000_000, readsAhead: true, ...more }
  const { slices } = await log.read(query)
  const digest = digestOf(concatBytes(slices))
  slices.forEach(releaseSlice)
  return digest
}

/** Keeps the output of a failed comparison short. */
function digestOf(bytes: Uint8Array = new Uint8Array(0)): string {
  return bytes.length === 0 ? '' : `${bytes.length} bytes with CRC ${crc32c(bytes)}`
}

test('a sequential reader does not wait for the disk', async () => {
  await afterFirstRead(async (log, world) => {
    for (const at of [1, 2]) {
      const requestedAtMs = world.clock.nowMs()
      expect(await read(log, at)).toBe(digestOf(batches[at]))
      expect(world.clock.nowMs()).toBe(requestedAtMs)
      await world.sleep(10)
    }
  })
})

test('prefetched records that were since truncated are not returned', async () => {
  await afterFirstRead(async (log, world) => {
    await log.truncateTo(offset(1))
    const other = createBatch({ base: 1, tag: 'other', bytes: 600_000 })
    await log.append(other)
    await log.append(createBatch({ base: 2, tag: 'last', bytes: 600_000 }))
    await world.sleep(300)
    expect(await read(log, 1)).toBe(digestOf(other))
  })
})

test("prefetched records beyond a reader's upper limit are not returned", async () => {
  await afterFirstRead(async (log) => {
    await log.append(createBatch({ base: 3, count: 2, tag: 'two', bytes: 600_000 }))
    await log.append(createBatch({ base: 5, tag: 'last', bytes: 600_000 }))
    await read(log, 2)
    expect(await read(log, 3, { upTo: offset(4) })).toBe('')
  })
})

interface Backlog {
  readonly logs: readonly PartitionLog[]
  /** The bytes read from segment files, as a multiple of the size of the logs. */
  readonly readFactor: () => number
}

/** Runs `work` with logs of 100 batches of 100 KB, which are only on disk. */
async function withBacklog(
  work: (log: PartitionLog, world: StorageFixture, backlog: Backlog) => Promise<void>,
  logCount = 1,
): Promise<void> {
  const world = new StorageFixture({ seed: 'backlog', host, settings: { tailCacheBytes: 0 } })
  let readBytes = 0
  const counted = (file: File): File => {
    const readFile = file.read.bind(file)
    return Object.assign(file, {
      read: async (position: number, length: number) => {
        readBytes += length
        return readFile(position, length)
      },
    })
  }
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await openWithSegments(world, counted)
    const logs: PartitionLog[] = []
    for (let index = 0; index < logCount; index++) {
      const log = await createLog(directory, index, 'ack', 1e9)
      for (let count = 0; count < 100; count++) await appendTo(log, 'a', { bytes: 100_000 })
      logs.push(log)
    }
    await world.sleep(300)
    await work(logs[0], world, { logs, readFactor: () => readBytes / logCount / 1e7 })
    await directory.close()
  })
}

/** Reads five batches, and returns the next offset. */
async function fetchFrom(log: PartitionLog, at: number): Promise<number> {
  const query = { from: offset(at), bytesMax: 520_000, readsAhead: true }
  const { slices, nextOffset } = await log.read(query)
  slices.forEach(releaseSlice)
  return nextOffset
}

test('after two reads, a sequential reader gets full responses synchronously', async () => {
  await withBacklog(async (log, world) => {
    let from = offset(await fetchFrom(log, await fetchFrom(log, 0)))
    while (from < 100) {
      await world.sleep(50)
      const result = log.read({ from, bytesMax: 520_000, readsAhead: true })
      expect(result).toMatchObject({ nextOffset: Math.min(100, from + 5) })
      from = (await result).nextOffset
    }
  })
})

test('a slow reader of several logs has each batch read from disk once', async () => {
  await withBacklog(async (_, world, { logs, readFactor }) => {
    let positions = logs.map(() => 0)
    while (positions.some((at) => at < 100)) {
      positions = await Promise.all(
        logs.map(async (log, index) => fetchFrom(log, positions[index])),
      )
      await world.sleep(3000)
    }
    expect(readFactor()).toBeCloseTo(1, 1)
  }, 6)
})

test('readers that follow each other closely share their disk reads', async () => {
  await withBacklog(async (log, world, { readFactor }) => {
    const positions = [0, 0, 0, 0]
    for (let round = 0; positions.some((at) => at < 100); round++)
      for (let reader = 0; reader <= Math.min(round, 3); reader++) {
        positions[reader] = await fetchFrom(log, positions[reader])
        await world.sleep(20)
      }
    expect(readFactor()).toBeLessThan(1.2)
  })
})

test('the window of a reader that has stopped is freed', async () => {
  await withBacklog(async (log, world) => {
    const from = offset(await fetchFrom(log, await fetchFrom(log, 0)))
    await world.sleep(61_000)
    const result = log.read({ from, bytesMax: 520_000 })
    expect(result).toBeInstanceOf(Promise)
    await result
  })
})

test('a reader gets the records before an unreadable range, and then the error', async () => {
  await withBacklog(async (log, world) => {
    const query = { bytesMax: 120_000, readsAhead: true }
    let from = offset(0)
    const readOn = async (end: number): Promise<void> => {
      while (from < end) {
        from = (await log.read({ ...query, from })).nextOffset
        await world.sleep(50)
      }
    }
    await readOn(20)
    const pathPrefix = `${world.path}/segments`
    const { faults } = world.machine.disk
    faults.inject({ on: 'read', code: 'io', afterCount: 0, isPersistent: true, pathPrefix })
    await expect(readOn(100)).rejects.toMatchObject({ code: 'corrupt' })
    expect(from).toBeGreaterThan(20)
    expect(from).toBe(log.corruptRanges()[0]?.first)
    faults.clear()
  })
})

test('an abandoned window gives its slot to a new reader', async () => {
  await withBacklog(async (log, world) => {
    const batchBytes = createBatch({ base: 0, tag: 'a', bytes: 100_000 }).length
    const isPrefetchedAfter = async (at: number): Promise<boolean> => {
      const query = { bytesMax: batchBytes, readsAhead: true }
      const { nextOffset } = await log.read({ ...query, from: offset(at) })
      await world.sleep(20)
      const next = log.read({ ...query, from: nextOffset })
      await next
      return !(next instanceof Promise)
    }
    for (let reader = 0; reader < 16; reader++)
      expect(await isPrefetchedAfter(5 * reader)).toBe(true)
    expect(await isPrefetchedAfter(90)).toBe(false)
    await world.sleep(2000)
    expect(await isPrefetchedAfter(83)).toBe(true)
  })
})

/** Strings compare much faster than arrays. */
function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}

interface StoredBatch {
  readonly next: number
  readonly text: string
}

/** The longest result that a query may have: its batches from `from`, within the limits. */
function expectedText(model: readonly StoredBatch[], query: LogQuery): string {
  let text = ''
  for (const batch of model.filter(({ next }) => next > query.from)) {
    const isTooLarge = text !== '' && text.length + batch.text.length > query.bytesMax
    if (isTooLarge || batch.next > (query.upTo ?? Infinity)) break
    text += batch.text
  }
  return text
}

test.each(
  sample(
    Array.from({ length: 12 }, (_, seed) => seed),
    3,
  ),
)(
  'concurrent readers get what the log holds, across gaps, seeks and truncations (seed %i)',
  async (seed) => {
    const random = seededRandom(seed)
    const settings = { tailCacheBytes: random.chance(0.5) ? 0 : 24_576 }
    const world = new StorageFixture({ seed, host, settings })
    world.machine.disk.cachedFraction = (seed % 3) / 2
    await world.scheduler.run(async () => {
      await world.format()
      const directory = await world.open()
      const log = await createLog(directory, 0)
      let model: StoredBatch[] = []
      let epoch = 1
      const append = async (count: number): Promise<void> => {
        for (let index = 0; index < count; index++) {
          const base = log.endOffset() + (random.chance(0.2) ? random.below(5) : 0)
          const spec = { base, epoch, count: 1 + random.below(3), bytes: 50 + random.below(6000) }
          const batch = createBatch({ ...spec, tag: `${epoch}/${base} ` })
          model.push({ next: base + spec.count, text: textOf(batch) })
          await log.appendFetched(batch)
        }
      }
      const anyOffset = () =>
        log.startOffset() + random.below(1 + log.endOffset() - log.startOffset())
      const change = async (): Promise<void> => {
        if (random.chance(0.3)) await log.startAt(offset(Math.min(anyOffset(), anyOffset())))
        else {
          await log.truncateTo(offset(Math.max(anyOffset(), anyOffset())))
          model = model.filter(({ next }) => next <= log.endOffset())
          epoch += 1
        }
        await append(40)
      }
      let prefetchedCount = 0
      const readFrom = async (at: number): Promise<number> => {
        const isKept = at >= log.startOffset() && at < log.endOffset() && random.chance(0.97)
        const query = {
          from: offset(isKept ? at : anyOffset()),
          bytesMax: random.chance(0.1) ? 1 : 12_000,
          readsAhead: true,
          ...(random.chance(0.1) && { upTo: offset(anyOffset()) }),
        }
        const isInTail = (log.read({ ...query, isMemoryOnly: true }) as LogRead).bytes > 0
        const pending = log.read(query)
        const { slices, bytes, nextOffset } = await pending
        const [text, expected] = [textOf(concatBytes(slices)), expectedText(model, query)]
        slices.forEach(releaseSlice)
        expect([text.length, text === '', expected.startsWith(text)]).toEqual([
          bytes,
          expected === '',
          true,
        ])
        if (bytes > 0) expect(model.some(({ next }) => next === nextOffset)).toBe(true)
        if (bytes > 0 && !isInTail && !(pending instanceof Promise)) prefetchedCount += 1
        return nextOffset
      }
      await append(100)
      let positions = [0, 0, 0]
      for (let round = 0; round < 120; round++) {
        positions = await Promise.all(positions.map(readFrom))
        if (random.chance(0.1)) await change()
        else if (random.chance(0.7)) await world.sleep(random.next() * 10)
      }
      expect(prefetchedCount).toBeGreaterThan(10)
      expect(log.corruptRanges()).toEqual([])
      await directory.close()
    })
  },
)
