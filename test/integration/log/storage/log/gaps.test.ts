/**
 * Tests logs with offset gaps, as replicated from a compacted leader. No component may mistake a gap for corruption.
 */
import { expect, test } from 'vitest'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  createBatch,
  createLog,
  partition,
  readAll,
  StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const bases = [0, 7, 8, 30, 31, 90]

async function appendGapped(log: PartitionLog, bytes: number): Promise<Uint8Array> {
  const batches = bases.map((base, index) =>
    createBatch({ base, tag: `${base} `, bytes, epoch: index < 3 ? 1 : 2 }),
  )
  for (const batch of batches) await log.appendFetched(batch)
  return concatBytes(batches)
}

for (const [how, bytes] of [
  ['small batches, held by the journal', 100],
  ['large ones, straight to a segment file', 6000],
] as const)
  test(`a replica accepts ${how}, with offset gaps, and keeps them after a crash`, async () => {
    const world = new StorageFixture({ seed: how, host, settings: { tailCacheBytes: 0 } })
    await world.scheduler.run(async () => {
      await world.format()
      const directory = await world.open()
      const log = await createLog(directory, 0)
      const expected = await appendGapped(log, bytes)
      const check = async (reopened: PartitionLog): Promise<void> => {
        expect(concatBytes(await readAll(reopened))).toEqual(expected)
        expect(reopened.endOffset()).toBe(91)
        const { slices } = await reopened.read({ from: offset(40), bytesMax: 1 })
        expect(slices).toEqual([createBatch({ base: 90, tag: '90 ', bytes, epoch: 2 })])
        expect(reopened.epochs().entries()).toEqual([
          { epoch: 1, startOffset: 0 },
          { epoch: 2, startOffset: 9 },
        ])
      }
      await check(log)
      for (const wait of [0, 500]) {
        await world.sleep(wait)
        world.powerOff()
        const again = await world.open()
        expect(again.report.uncleanLogs).toEqual([])
        const reopened = again.find(topicOf(0), partition)
        expect(reopened).toBeDefined()
        if (reopened !== undefined) await check(reopened)
      }
    })
  })

test('a truncation inside a gap ends the log at the end of the preceding batch', async () => {
  const world = new StorageFixture({ seed: 'cut', host, settings: { tailCacheBytes: 0 } })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    await appendGapped(log, 100)
    await log.truncateTo(offset(40))
    expect(log.endOffset()).toBe(32)
    await log.appendFetched(createBatch({ base: 50, tag: 'x', epoch: 3 }))
    expect(log.endOffset()).toBe(51)
    await log.truncateTo(offset(31))
    expect(log.endOffset()).toBe(31)
  })
})

test('a leader append must not leave an offset gap', async () => {
  const world = new StorageFixture({ seed: 'leader', host })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    await expect(log.append(createBatch({ base: 3, tag: 'x' }))).rejects.toThrow('appended at 3')
  })
})
