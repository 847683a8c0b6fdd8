/** Checks what erasure, evacuation and defragmentation read and write, and that erasure leaves no deleted byte. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { type KeyValueStore } from '../../../../../src/ports/key-value-store.ts'
import { type LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { rangeOfKind, type RowKind } from '../../../../../src/log/storage/table/keys.ts'
import { remove } from '../../../../../src/log/storage/table/log-table.ts'
import { eraseWholeBatches } from '../../../../sim/scenarios/storage/erasure-checks.ts'
import {
  appendTo,
  createLog,
  partition,
  readAll,
  type StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import {
  expectIntact,
  expectPrefix,
  segmentBytes,
  sleepOutside,
  withFixture,
  Writer,
} from '../../../../sim/crash-matrix.ts'

const kib = 1024

function isOnDisk(world: StorageFixture, text: string): boolean {
  const { journals, segments } = world.rawContents()
  return [...journals.values(), ...segments.values()].some((bytes) =>
    Buffer.from(bytes).includes(text),
  )
}

/** Counts the written bytes of segment files, and the rows that the table returns. */
async function openMetered(
  world: StorageFixture,
): Promise<{ directory: LogDirectory; meter: Record<'writtenBytes' | 'rowCount', number> }> {
  const meter = { writtenBytes: 0, rowCount: 0 }
  const counted = <T>(rows: readonly T[]): readonly T[] => {
    meter.rowCount += rows.length
    return rows
  }
  const metered = (store: KeyValueStore): KeyValueStore => ({
    get: async (key) => counted([await store.get(key)])[0],
    getNow: (key) => counted([store.getNow(key)])[0],
    batch: store.batch.bind(store),
    close: store.close.bind(store),
    scan: async (range, countMax) => counted(await store.scan(range, countMax)),
    cursor: (range) => {
      const cursor = store.cursor(range)
      return {
        next: async (count) => counted(await cursor.next(count)),
        close: async () => cursor.close(),
      }
    },
  })
  const directory = await world.open(undefined, ({ files, stores }) => ({
    stores: { open: async (path, options) => metered(await stores.open(path, options)) },
    files: {
      ...files,
      open: async (path, options) => {
        const file = await files.open(path, options)
        if (!path.endsWith('.segment')) return file
        return {
          sync: file.sync.bind(file),
          size: file.size.bind(file),
          allocate: file.allocate.bind(file),
          close: file.close.bind(file),
          read: file.read.bind(file),
          submit: (write, listener) => {
            for (const { length } of write.slices) meter.writtenBytes += length
            file.submit(write, listener)
          },
        }
      },
    },
  }))
  return { directory, meter }
}

/** Interleaves a kept log with a much smaller one, which is then dropped. */
async function dropBesideKept(world: StorageFixture): Promise<Writer> {
  const directory = await world.open()
  const kept = new Writer(await createLog(directory, 0, 'ack', 16 * kib))
  const dropped = await createLog(directory, 1)
  for (let left = 30; left > 0; left--) {
    await kept.append(3, kib)
    await appendTo(dropped, 'secret')
  }
  await directory.dropLog(topicOf(1), partition)
  await directory.close()
  world.kill()
  return kept
}

async function removeRows(world: StorageFixture, kind: RowKind, count: number): Promise<void> {
  const store = await world.machine
    .start()
    .ports.stores.open(`${world.path}/table`, { create: false })
  const rows = await store.scan(rangeOfKind(kind), count)
  expect(rows).not.toEqual([])
  await store.batch(rows.map(remove), { sync: true })
  await store.close()
  world.kill()
}

test.each(
  [200, 6 * kib].flatMap((bytes) => [0, 15, 30, 45, 60, 75, 90, 500].map((ms) => [bytes, ms])),
)(
  'batches of %i bytes below the log start are erased, although power is lost after %i ms',
  async (bytes, ms) => {
    await withFixture(ms, async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0, 'ack', 1e9)
      for (let at = 0; at < 30; at++) await appendTo(log, at < 10 ? 'secret' : 'kept', { bytes })
      await log.startAt(offset(10))
      const kept = Buffer.concat(await readAll(log))
      expect(isOnDisk(world, 'secret')).toBe(true)
      await Promise.race([eraseWholeBatches(directory), sleepOutside(world, ms)])
      world.powerOff()
      expect(await eraseWholeBatches(await world.open())).toEqual([])
      world.powerOff()
      expect(isOnDisk(world, 'secret')).toBe(false)
      expect(kept.equals(concatBytes(await readAll(await createLog(await world.open(), 0))))).toBe(
        true,
      )
    })
  },
)

test('files whose contents an older release did not list are erased', async () => {
  await withFixture('unlisted', async (world) => {
    const kept = await dropBesideKept(world)
    await removeRows(world, 'contents', Infinity)
    const directory = await world.open()
    expect(directory.eraser().unerasedBytes()).toBeGreaterThan(0)
    expect(await eraseWholeBatches(directory)).toEqual([])
    expect([isOnDisk(world, 'secret'), directory.eraser().unerasedBytes()]).toEqual([false, 0])
    world.powerOff()
    await expectIntact(world, [kept])
  })
})

test('the bytes of a missing row are reported, and not erased', async () => {
  await withFixture('missing', async (world) => {
    await dropBesideKept(world)
    await removeRows(world, 'extent', 1)
    expect(await eraseWholeBatches(await world.open())).toEqual([
      expect.stringContaining('lacks rows'),
    ])
    expect(isOnDisk(world, ' 0 0 0 ')).toBe(true)
  })
})

test('the records of a lost table batch are not overwritten', async () => {
  await withFixture('lost rows', async (world) => {
    const first = await world.open()
    await appendTo(await createLog(first, 0), 'acknowledged')
    await appendTo(await createLog(first, 1), 'kept', { bytes: kib })
    await first.close()
    world.kill()
    for (const kind of ['extent', 'batch'] as const) await removeRows(world, kind, 1)
    const problems = await eraseWholeBatches(await world.open())
    expect(isOnDisk(world, 'acknowledged')).toBe(true)
    expect(problems).toEqual([expect.stringContaining('has lost rows')])
  })
})

test('a resumed file that was copied before its rows keeps its new records', async () => {
  await withFixture('short file', async (world) => {
    const first = await world.open()
    await new Writer(await createLog(first, 1)).append(6, kib)
    await first.close()
    world.kill()
    const { files } = world.machine.start().ports
    const [name] = await files.list(`${world.path}/segments`)
    await files.truncate(`${world.path}/segments/${name}`, 4 * kib)
    world.kill()
    const directory = await world.open()
    const writer = new Writer(await createLog(directory, 0))
    await writer.append(1, kib)
    expect(await eraseWholeBatches(directory)).toEqual([])
    world.powerOff()
    await expectIntact(world, [writer])
  })
})

test('a restart does not repeat the erasure of a prefix', async () => {
  await withFixture('restart', async (world) => {
    const directory = await world.open()
    const writer = new Writer(await createLog(directory, 0, 'ack', 1e9))
    await writer.append(4, 6 * kib)
    await writer.log.startAt(offset(2))
    expect(await eraseWholeBatches(directory)).toEqual([])
    world.powerOff()
    expect((await world.open()).copies().map(({ state }) => state.table.erasedTo)).toEqual([2])
  })
})

test('in a week of mixed retentions, erasure writes each deleted byte once', async () => {
  await withFixture(
    'week',
    async (world) => {
      const { directory, meter } = await openMetered(world)
      const keptPasses = [1, 2, 6, Infinity, Infinity, Infinity, Infinity, Infinity]
      const logs = await Promise.all(
        keptPasses.map(async (_, index) => createLog(directory, index, 'ack', 1e9)),
      )
      let erasureBytes = 0
      for (let pass = 1; pass <= 14; pass++) {
        for (let left = 8; left > 0; left--)
          await Promise.all(logs.map(async (log) => appendTo(log, 'x', { bytes: kib })))
        for (const [index, log] of logs.entries())
          await log.startAt(offset(Math.max(0, 8 * (pass - (keptPasses[index] ?? 0)))))
        await world.sleep(1000)
        meter.writtenBytes = 0
        expect(await eraseWholeBatches(directory)).toEqual([])
        erasureBytes += meter.writtenBytes
      }
      const deletedBytes = logs.reduce((sum, log) => sum + log.startOffset() * 1.1 * kib, 0)
      expect(erasureBytes / deletedBytes).toBeCloseTo(1, 1)
    },
    { settings: { checkpointBytes: kib, sharedFileBytes: 1024 * kib } },
  )
})

test('evacuation reads no row of other files', async () => {
  await withFixture(
    'rows',
    async (world) => {
      const { directory, meter } = await openMetered(world)
      const kept = new Writer(await createLog(directory, 0, 'ack', 1e9))
      const dropped = new Writer(await createLog(directory, 1, 'ack', 1e9))
      await kept.append(1000, kib)
      for (let left = 10; left > 0; left--)
        await Promise.all([kept.append(1, kib), dropped.append(1, 8 * kib)])
      await world.sleep(1000)
      const before = segmentBytes(world)
      meter.rowCount = 0
      await directory.dropLog(topicOf(1), partition)
      await world.sleep(5000)
      expect(segmentBytes(world)).toBeLessThan(before - 50 * kib)
      expect(meter.rowCount).toBeLessThan(150)
    },
    { settings: { directBytesMin: kib, ownFileBytesMin: 1e9, topicWriterCount: 1 } },
  )
})

test('a slowly written log is read in spans of the target size', async () => {
  const extentBytesMin = 8 * kib
  await withFixture(
    'slow',
    async (world) => {
      const { directory, meter } = await openMetered(world)
      const writers = await Promise.all(
        [0, 1, 2].map(async (index) => new Writer(await createLog(directory, index, 'ack', 1e9))),
      )
      for (let left = 400; left > 0; left--)
        for (const writer of writers) await writer.append(1, 200)
      await world.sleep(5000)
      for (const { log, batches } of writers) {
        const extents =
          (await directory
            .copyOf(log)
            ?.deps.table.extentsAt(directory.copyOf(log)?.state.logId ?? 0, offset(0), 1000)) ?? []
        const seeks = extents.filter(({ fileId, position }, at) => {
          const before = extents[at - 1]
          return before?.fileId !== fileId || before.position + before.length !== position
        })
        const spanCount = concatBytes(batches).length / extentBytesMin
        expect(extents.length).toBeGreaterThan(2 * spanCount)
        expect(seeks.length).toBeLessThan(spanCount)
        expect(await expectPrefix(log, batches)).toBe(400)
      }
      expect(meter.writtenBytes).toBeLessThan(
        2.1 * concatBytes(writers.flatMap(({ batches }) => batches)).length,
      )
    },
    { settings: { extentBytesMin, sharedFileBytes: 1024 * kib } },
  )
})

test('a truncation inside the extent that erasure is trimming keeps the records before it', async () => {
  await withFixture('overtaken', async (world) => {
    const directory = await world.open()
    const log = await createLog(directory, 0, 'ack', 1e9)
    await Promise.all(
      Array.from({ length: 8 }, async () => appendTo(log, 'kept', { count: 2, bytes: 20 })),
    )
    await log.startAt(offset(3))
    const before = Buffer.concat(await readAll(log))
    const { store } = present(directory.copyOf(log), 'the log').deps.table
    const [scan, cursor] = [store.scan.bind(store), store.cursor.bind(store)]
    // The rewrite is queued while the truncation reads its row, and is planned after the truncation has returned.
    const delaysMs = [200, 1000]
    const delayed = async <T>(reading: Promise<T>) => {
      await sleepOutside(world, delaysMs.shift() ?? 0)
      return reading
    }
    const slow: Partial<KeyValueStore> = {
      scan: async (range, count) => delayed(scan(range, count)),
      cursor: (range) => {
        const rows = cursor(range)
        return { next: async (count) => delayed(rows.next(count)), close: async () => rows.close() }
      },
    }
    let truncating: Promise<void> | undefined
    const trimBatch = async (batch: Uint8Array) => {
      Object.assign(store, slow)
      truncating ??= log.truncateTo(offset(10))
      return Promise.resolve(batch)
    }
    expect(await directory.eraser().erase({ trimBatch })).toEqual([])
    await truncating
    world.powerOff()
    const after = Buffer.concat(await readAll(await createLog(await world.open(), 0)))
    expect(after).toEqual(before.subarray(0, (before.length / 7) * 4))
  })
})

test('zeros whose sync failed are written again, although the page cache has them', async () => {
  await withFixture('failed sync', async (world) => {
    const kept = await dropBesideKept(world)
    const directory = await world.open()
    world.machine.disk.faults.inject({
      on: 'sync',
      code: 'io',
      afterCount: 0,
      pathPrefix: `${world.path}/segments/`,
    })
    expect(await eraseWholeBatches(directory)).not.toEqual([])
    world.kill()
    expect(await eraseWholeBatches(await world.open())).toEqual([])
    world.powerOff()
    expect(isOnDisk(world, 'secret')).toBe(false)
    await expectIntact(world, [kept])
  })
})
