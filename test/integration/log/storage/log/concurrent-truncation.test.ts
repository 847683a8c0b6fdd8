/** Tests truncations and flush mode changes that race with appends, including appends under backpressure. */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { type StorageSettings } from '../../../../../src/log/storage/storage-settings.ts'
import {
  appendTo,
  createBatch,
  createLog,
  readAll,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()

/** Runs `work` in a new, formatted `StorageFixture`. */
async function inWorld(
  seed: number,
  work: (world: StorageFixture) => Promise<void>,
  settings: Partial<StorageSettings> = {},
): Promise<void> {
  const world = new StorageFixture({ seed, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    await work(world)
  })
}

/** Returns the state of a promise after at most `ms` of virtual time. */
async function stateAfter(
  world: StorageFixture,
  work: Promise<unknown>,
  ms = 10_000,
): Promise<'resolved' | 'rejected' | 'pending'> {
  const states: ('resolved' | 'rejected')[] = []
  work.then(
    () => states.push('resolved'),
    () => states.push('rejected'),
  )
  for (let passed = 0; passed < ms && states.length === 0; passed += 10) await world.sleep(10)
  return states[0] ?? 'pending'
}

/** Appends this many bytes, so that further appends are held back. */
async function fill(log: PartitionLog, bytes: number): Promise<void> {
  const { length } = createBatch({ base: 0, tag: 'a', bytes: 300 })
  for (let written = 0; written < bytes; written += length) await appendTo(log, 'a', { bytes: 300 })
}

test('the log end offset advances immediately for appends during a flush mode change', async () => {
  await inWorld(1, async (world) => {
    const directory = await world.open()
    const log = await createLog(directory, 1)
    const batches: Uint8Array[] = []
    const appends: Promise<unknown>[] = []
    const append = (): void => {
      const batch = createBatch({ base: log.endOffset(), tag: `v${batches.length}`, bytes: 300 })
      batches.push(batch)
      appends.push(log.append(batch))
    }
    for (const mode of ['interval', 'ack', 'interval'] as const) {
      append()
      const changed = stateAfter(world, log.configure(sizeOnlyPolicy(mode, 65_536)))
      for (let count = 0; count < 40; count++) {
        const end = log.endOffset()
        append()
        expect(log.endOffset()).toBe(end + 1)
        await world.sleep(count % 3)
      }
      expect(await changed).toBe('resolved')
    }
    await Promise.all(appends)
    expect(log.durableOffset()).toBe(batches.length)
    expect(concatBytes(await readAll(log))).toEqual(concatBytes(batches))
    await directory.close()
    world.kill()
    const again = await createLog(await world.open(), 1)
    expect(concatBytes(await readAll(again))).toEqual(concatBytes(batches))
  })
})

test('appends during a flush mode change stay ordered before a later truncation', async () => {
  await inWorld(2, async (world) => {
    const directory = await world.open()
    const log = await createLog(directory, 1)
    for (let count = 0; count < 5; count++) await appendTo(log, 'a')
    const changed = log.configure(sizeOnlyPolicy('interval', 65_536))
    const appended = [appendTo(log, 'b'), appendTo(log, 'c')]
    const truncation = log.truncateTo(offset(6))
    expect(await stateAfter(world, Promise.all([changed, ...appended, truncation]))).toBe(
      'resolved',
    )
    expect(log.endOffset()).toBe(6)
    await appendTo(log, 'd', { epoch: 2 })
    await directory.close()
    world.kill()
    const again = await createLog(await world.open(), 1)
    expect(again.endOffset()).toBe(7)
    expect(await readAll(again)).not.toHaveLength(0)
  })
})

for (const [name, act] of [
  ['truncation', async (log: PartitionLog) => log.truncateTo(offset(3))],
  [
    'flush mode change',
    async (log: PartitionLog) => log.configure(sizeOnlyPolicy('interval', 65_536)),
  ],
] as const)
  test(`a ${name} of a log under backpressure does not block the directory`, async () => {
    await inWorld(
      3,
      async (world) => {
        const directory = await world.open()
        const log = await createLog(directory, 1)
        const other = await createLog(directory, 2)
        await fill(log, 3000)
        const held = appendTo(log, 'x', { bytes: 300 })
        const acted = act(log)
        expect(await stateAfter(world, Promise.all([held, acted]))).toBe('resolved')
        expect(await stateAfter(world, appendTo(other, 'o'))).toBe('resolved')
        expect(await stateAfter(world, directory.close())).toBe('resolved')
      },
      { checkpointBytes: 1e9, uncheckpointedBytesMax: 3000 },
    )
  })

test('an append too large for the journal does not block a second truncation', async () => {
  await inWorld(
    4,
    async (world) => {
      const directory = await world.open()
      const logs = await Promise.all(
        [1, 2, 3, 4, 5, 6, 7, 8].map(async (index) => createLog(directory, index)),
      )
      for (const log of logs)
        for (let count = 0; count < 6; count++) await appendTo(log, 'a', { bytes: 200 })
      const truncations = logs.map(async (log) => {
        await log.truncateTo(offset(4))
        const large = appendTo(log, 'large', { bytes: 30 * 1024, epoch: 2 })
        await Promise.all([large, log.truncateTo(offset(3))])
      })
      expect(await stateAfter(world, Promise.all(truncations))).toBe('resolved')
      for (const log of logs) expect(log.endOffset()).toBe(3)
      expect(await stateAfter(world, directory.close())).toBe('resolved')
    },
    { checkpointBytes: 1e9, uncheckpointedBytesMax: 1e9 },
  )
})

test('advancing the log start to an offset that is truncated meanwhile is rejected, with no other effect', async () => {
  await inWorld(5, async (world) => {
    const log = await createLog(await world.open(), 1)
    for (let count = 0; count < 20; count++) await appendTo(log, 'a', { bytes: 200 })
    const truncating = log.truncateTo(offset(10))
    await expect(log.startAt(offset(15))).rejects.toMatchObject({ code: 'closed' })
    await truncating
    expect([log.startOffset(), log.endOffset()]).toEqual([0, 10])
    await log.startAt(offset(10))
    expect(await appendTo(log, 'b')).toBe(11)
  })
})
