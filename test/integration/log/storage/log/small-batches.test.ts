/** Compares reads of many small batches, from the tail and from the read cache, with a list of those batches. */
import { expect, test } from 'vitest'
import * as fc from 'fast-check'
import { offset } from '../../../../../src/base/id.ts'
import { createLog } from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { withFixture, Writer } from '../../../../sim/crash-matrix.ts'

const mib = 1024 * 1024
const settings = {
  checkpointBytes: mib,
  journalFirstBytes: 4 * mib,
  journalBytes: 4 * mib,
  uncheckpointedBytesMax: mib,
}

test.each([0, mib])(
  'with a tail cache of %i bytes, any range is read correctly around truncations',
  async (tailCacheBytes) => {
    await withFixture(
      'small',
      async (world) => {
        const writer = new Writer(await createLog(await world.open(), 0, 'ack', 1e9))
        const { log, batches } = writer
        const expectReads = async (seed: number): Promise<void> => {
          expect(log.segments().reduce((sum, { bytes }) => sum + bytes, 0)).toBe(
            Buffer.concat(batches).length,
          )
          const ranges = fc.noBias(
            fc.tuple(fc.nat(batches.length - 1), fc.nat(100), fc.nat(20_000)),
          )
          for (const [from, count, bytesMax] of await fc.sample(ranges, { seed, numRuns: 100 })) {
            const upTo = offset(from + count + 1)
            const read = await log.read({ from: offset(from), upTo, bytesMax })
            expect(read.nextOffset).toBeGreaterThan(from)
            expect(read.nextOffset).toBeLessThanOrEqual(read.bytes > bytesMax ? from + 1 : upTo)
            expect(
              Buffer.concat(read.slices).equals(
                Buffer.concat(batches.slice(from, read.nextOffset)),
              ),
            ).toBe(true)
          }
        }
        for (const [round, removedCount] of [1, 20, 50, 110].entries()) {
          for (const count of [30, 70]) {
            await writer.append(count, 100 + round, round + 1)
            await expectReads(round + count)
          }
          batches.length -= removedCount
          await log.truncateTo(offset(batches.length))
          await world.sleep(500) // The sizes of segments follow the table.
          await expectReads(round)
        }
      },
      { settings: { ...settings, tailCacheBytes } },
    )
  },
)

test('the tail serves the small batches of interleaved logs in few slices, without a copy', async () => {
  await withFixture(
    'gathered',
    async (world) => {
      const directory = await world.open()
      const writers = [
        new Writer(await createLog(directory, 0, 'ack', 1e9)),
        new Writer(await createLog(directory, 1, 'ack', 1e9)),
      ]
      await Promise.all(writers.map(async (writer) => writer.append(64, 100)))
      const read = async () =>
        (await writers[0].log.read({ from: offset(5), bytesMax: mib })).slices
      const [first, second] = [await read(), await read()]
      expect(first.map(({ buffer }, at) => buffer === second[at].buffer)).toEqual([true, true])
    },
    { settings },
  )
})
