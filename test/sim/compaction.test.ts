/** Compacts logs on the simulated disk, with concurrent readers and with a crash or a fault at every write and sync. */
import { expect, test } from 'vitest'
import { offset } from '../../src/base/id.ts'
import { StorageFault } from '../../src/ports/fault.ts'
import { type CompactionTask } from '../../src/log/storage/maintenance/cleaner.ts'
import { type LogDirectory } from '../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../src/log/storage/partition-log.ts'
import {
  compactionTask,
  keyedBatch,
  keyedRecordsOf,
  readKeyed,
  valuesByKey,
  type KeyedRecord,
} from './scenarios/storage/keyed-log.ts'
import {
  createLog,
  partition,
  topicOf,
  type StorageFixture,
} from './scenarios/storage/storage-fixture.ts'
import { withFixture, sleepOutside, segmentBytes } from './crash-matrix.ts'

const kib = 1024
const settings = { tailCacheBytes: 0, checkpointBytes: kib, directBytesMin: 64 * kib }

interface LogFixture {
  readonly world: StorageFixture
  readonly directory: LogDirectory
  readonly log: PartitionLog
  readonly before: readonly KeyedRecord[]
}

/** Runs a test on a fully checkpointed log that has many versions of a few keys, in several segments and two epochs. */
async function withKeyedLog(
  seed: string,
  run: (setup: LogFixture) => Promise<void>,
  tailCacheBytes = 0,
): Promise<void> {
  await withFixture(
    seed,
    async (world) => {
      const directory = await world.open()
      const log = await createLog(directory, 0, 'ack', 4 * kib)
      for (let count = 0; count < 60; count++) await appendKeyed(log, count < 30 ? 1 : 2)
      await world.sleep(500)
      await run({ world, directory, log, before: await readKeyed(log) })
    },
    { settings: { ...settings, tailCacheBytes, sharedFileBytes: 2 * kib } },
  )
}

/** Appends five records, cycling through 13 keys. Key 7 only has tombstones. */
async function appendKeyed(log: PartitionLog, leaderEpoch: number): Promise<void> {
  const base = log.endOffset()
  const records = Array.from({ length: 5 }, (_, index) => {
    const number = (base + index) % 13
    return [`key ${number}`, number === 7 ? undefined : `${base + index} `.repeat(10)] as const
  })
  await log.append(keyedBatch(base, records, leaderEpoch))
}

async function compact(
  { world, log }: Pick<LogFixture, 'world' | 'log'>,
  task: Partial<CompactionTask> = {},
): Promise<void> {
  await log.compact(compactionTask(log, world.clock, task))
}

/** Reopens the directory, checks that the compaction left no stray files, and returns the log. */
async function reopened(world: StorageFixture): Promise<PartitionLog> {
  const directory = await world.open()
  expect(directory.report.uncleanLogs).toEqual([])
  await world.sleep(200)
  expect(await directory.removeStrays()).toBe(0)
  const log = directory.find(topicOf(0), partition)
  if (log === undefined) throw new Error('the log is gone')
  return log
}

/** Checks that the records are unchanged and in order, and that every key has the same final value. */
async function expectSame(log: PartitionLog, before: readonly KeyedRecord[]): Promise<void> {
  const after = await readKeyed(log)
  expect(valuesByKey(after)).toEqual(valuesByKey(before))
  let last = -1
  for (const record of after) {
    expect(record.offset).toBeGreaterThan(last)
    expect(record).toEqual(before[record.offset])
    last = record.offset
  }
  expect(log.endOffset()).toBe(before.length)
  expect(log.epochs().entries()).toEqual([
    { epoch: 1, startOffset: 0 },
    { epoch: 2, startOffset: 150 },
  ])
}

test('compaction keeps the final value of each key in less space, also after a restart', async () => {
  await withKeyedLog('same', async ({ world, log, before }) => {
    const bytesBefore = segmentBytes(world)
    await compact({ world, log })
    await world.sleep(100)
    await expectSame(log, before)
    expect((await readKeyed(log)).length).toBeLessThan(before.length / 4)
    expect(segmentBytes(world)).toBeLessThan(bytesBefore / 2)
    world.powerOff()
    const again = await reopened(world)
    expect(again.cleanedTo()).toBe(log.cleanedTo())
    await expectSame(again, before)
  })
})

test('readers see the compacted log even if the tail cache held all of it', async () => {
  const run = async ({ world, log, before }: LogFixture): Promise<void> => {
    await compact({ world, log })
    await expectSame(log, before)
    expect((await readKeyed(log)).length).toBeLessThan(before.length / 4)
  }
  await withKeyedLog('in memory', run, 1024 * kib)
})

test('a read at a compacted offset returns the next batch', async () => {
  await withKeyedLog('inside', async ({ world, log }) => {
    await compact({ world, log })
    const kept = (await readKeyed(log)).map((record) => record.offset)
    for (let from = 0; from < log.endOffset(); from += 7) {
      const { slices } = await log.read({ from: offset(from), bytesMax: 1 })
      const first = keyedRecordsOf(slices).find((record) => record.offset >= from)
      if (first !== undefined) expect(first.offset).toBe(kept.find((each) => each >= from))
    }
  })
})

test('compaction skips the active segment, and a later run compacts newer records', async () => {
  await withKeyedLog('later', async ({ world, log, before }) => {
    // A segment with records that only the journal has would be skipped for that reason alone.
    log.checkpointSoon()
    await world.sleep(500)
    await compact({ world, log })
    const first = log.cleanedTo()
    expect(first).toBeGreaterThan(200)
    expect(first).toBeLessThan(log.endOffset())
    const active = (await readKeyed(log)).filter((record) => record.offset >= first)
    expect(active).toEqual(before.slice(first))
    for (let count = 0; count < 60; count++) await appendKeyed(log, 2)
    await world.sleep(500)
    const all = [
      ...before,
      ...(await readKeyed(log)).filter(({ offset: at }) => at >= before.length),
    ]
    await compact({ world, log })
    expect(log.cleanedTo()).toBeGreaterThan(before.length)
    await expectSame(log, all)
    const kept = (await readKeyed(log)).filter((record) => record.offset < log.cleanedTo())
    expect(kept.length).toBeLessThanOrEqual(13)
  })
})

test('tombstones stay for delete.retention.ms after the compaction that first kept them', async () => {
  await withKeyedLog('tombstones', async ({ world, log, before }) => {
    const count = async (): Promise<number> =>
      (await readKeyed(log)).filter(
        (record) => record.value === undefined && record.offset < log.cleanedTo(),
      ).length
    await compact({ world, log }, { nowMs: 5000, deleteRetentionMs: 1000 })
    expect(await count()).toBe(1)
    await compact({ world, log }, { nowMs: 5999, deleteRetentionMs: 1000, from: offset(0) })
    expect(await count()).toBe(1)
    await compact({ world, log }, { nowMs: 6000, deleteRetentionMs: 1000, from: offset(0) })
    expect(await count()).toBe(0)
    expect(valuesByKey(await readKeyed(log))).toEqual(valuesByKey(before))
  })
})

test('compaction stops when the key map is full, and resumes there', async () => {
  await withFixture(
    'few keys',
    async (world) => {
      const log = await createLog(await world.open(), 0, 'ack', 16 * kib)
      for (let count = 0; count < 150; count++) {
        const base = log.endOffset()
        const keys = Array.from({ length: 20 }, (_, index) => `${(base + index) % 1500}`)
        await log.append(
          keyedBatch(
            base,
            keys.map((key) => [key, `${base}`]),
          ),
        )
      }
      await world.sleep(500)
      const before = await readKeyed(log)
      const stops: number[] = []
      for (let from = -1; from < log.cleanedTo();) {
        from = log.cleanedTo()
        await compact({ world, log }, { keysBytesMax: 64 * kib })
        stops.push(log.cleanedTo())
      }
      expect(stops.length).toBeGreaterThan(2)
      expect(valuesByKey(await readKeyed(log))).toEqual(valuesByKey(before))
    },
    { settings },
  )
})

test('readers continue while compaction swaps their files', async () => {
  await withKeyedLog('readers', async ({ world, log, before }) => {
    const expected = valuesByKey(before)
    let isStopped = false
    let readCount = 0
    const reading = Array.from({ length: 4 }, async () => {
      while (!isStopped) {
        expect(valuesByKey(await readKeyed(log))).toEqual(expected)
        readCount += 1
        // Reads from disk so that virtual time advances. A recently read range would return immediately.
        await log.read({ from: log.startOffset(), bytesMax: 1, verifiesBodies: true })
      }
    })
    for (let count = 0; count < 4; count++) await compact({ world, log }, { from: offset(0) })
    await world.sleep(50)
    isStopped = true
    await Promise.all(reading)
    expect(readCount).toBeGreaterThan(10)
  })
})

test('a compaction does not write stale data to a log that was truncated, emptied or dropped meanwhile', async () => {
  for (const [name, change] of [
    ['truncated', async ({ log }: LogFixture) => log.truncateTo(offset(40))],
    ['restarted', async ({ log }: LogFixture) => log.restartAt(offset(1000))],
    ['dropped', async ({ directory }: LogFixture) => directory.dropLog(topicOf(0), partition)],
  ] as const)
    for (const delayMs of [0, 0.3, 0.8, 1.5, 2.5, 4, 6])
      await withKeyedLog(`${name} ${delayMs}`, async (setup) => {
        const { world, log } = setup
        const compacting = compact(setup).catch((cause: unknown) => {
          expect(cause).toMatchObject({ name: 'StorageFault', code: 'closed' })
        })
        await world.sleep(delayMs)
        await change(setup)
        await compacting
        await world.sleep(100)
        world.powerOff()
        if (name === 'dropped') {
          expect((await world.open()).logs()).toEqual([])
          return
        }
        const again = await reopened(world)
        expect(again.endOffset()).toBe(log.endOffset())
        // In a compacted range, a truncation ends the log at the preceding batch.
        if (name === 'truncated') expect(again.endOffset()).toBeLessThanOrEqual(40)
        else expect(again.endOffset()).toBe(1000)
        expect(again.cleanedTo()).toBeLessThanOrEqual(again.endOffset())
      })
})

function operationCount({ machine }: StorageFixture): number {
  return machine.disk.faults.count('write') + machine.disk.faults.count('sync')
}

/** Returns true if the compaction finishes within `limit` writes and syncs. */
async function finishesWithin(setup: LogFixture, limit: number): Promise<boolean> {
  const { world } = setup
  const last = operationCount(world) + limit
  const state = new Set<'over'>()
  const done = compact(setup).then(() => {
    state.add('over')
  })
  const reached = async (): Promise<void> => {
    while (!state.has('over') && operationCount(world) < last) await sleepOutside(world, 0.02)
  }
  await Promise.race([done, reached()])
  return state.has('over')
}

test('a crash at any write or sync of a compaction leaves the log intact and no stray files', async () => {
  const ended: boolean[] = []
  while (ended.at(-1) !== true)
    await withKeyedLog(`crash ${ended.length}`, async (setup) => {
      const { world, before } = setup
      ended.push(await finishesWithin(setup, ended.length))
      if (ended.length % 2 === 0) world.powerOff()
      else world.kill()
      const log = await reopened(world)
      await expectSame(log, before)
      await compact({ world, log })
      await expectSame(log, before)
      const kept = (await readKeyed(log)).filter((record) => record.offset < log.cleanedTo())
      expect(kept).toHaveLength(13)
    })
  expect(ended.length).toBeGreaterThan(10)
})

test('a fault at any write or sync of a compaction loses nothing', async () => {
  for (const fault of [
    { on: 'write', code: 'no-space' },
    { on: 'write', code: 'io' },
    { on: 'sync', code: 'io' },
  ] as const) {
    const ended: boolean[] = []
    while (ended.at(-1) !== true)
      await withKeyedLog(`${fault.on} ${fault.code} ${ended.length}`, async (setup) => {
        const { world, directory, log, before } = setup
        world.machine.disk.faults.inject({ ...fault, afterCount: ended.length })
        const failed = await compact(setup).catch((cause: unknown) => cause)
        if (failed !== undefined) expect(failed).toBeInstanceOf(StorageFault)
        ended.push(failed === undefined && directory.state() === 'online')
        world.machine.disk.faults.clear()
        await expectSame(log, before)
        world.powerOff()
        const found = (await world.open()).find(topicOf(0), partition)
        if (found === undefined) throw new Error('the log is gone')
        await expectSame(found, before)
      })
    expect(ended.length).toBeGreaterThan(4)
  }
})

test('with flush=interval, a power loss during compaction loses only a suffix, never the newest surviving value of a key', async () => {
  const shortened = new Set<boolean>()
  for (let step = 0; step < 40; step++)
    await withFixture(
      `interval ${step}`,
      async (world) => {
        const log = await createLog(await world.open(), 0, 'interval', 4 * kib)
        for (let count = 0; count < 60; count++) await appendKeyed(log, 1)
        await world.sleep((step % 5) * 8)
        const appending = (async () => {
          for (let count = 0; count < 60; count++) await appendKeyed(log, 1)
        })()
        const working = Promise.all([compact({ world, log }), appending])
        await Promise.race([working, sleepOutside(world, step * 0.5)])
        const end: number = log.endOffset()
        world.powerOff()
        const again = (await world.open()).find(topicOf(0), partition)
        if (again === undefined) throw new Error('the log is gone')
        shortened.add(again.endOffset() < end)
        const kept = Array.from({ length: again.endOffset() }, (_, at) => at)
        const newest = new Map(kept.map((at) => [`key ${at % 13}`, `${at} `.repeat(10)]))
        newest.delete('key 7')
        expect(new Map(valuesByKey(await readKeyed(again)))).toEqual(newest)
      },
      { settings },
    )
  expect(shortened).toContain(true)
})
