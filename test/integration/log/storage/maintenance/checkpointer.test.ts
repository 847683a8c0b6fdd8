/** A checkpoint round handles its appends in one turn of the event loop, so their number is limited. */
import { expect, test } from 'vitest'
import { createLog } from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { expectPrefix, withFixture, Writer } from '../../../../sim/crash-matrix.ts'
import { openWithSegments } from '../open-with-segments.ts'

const mib = 1024 * 1024
const settings = {
  checkpointBytes: 64 * 1024,
  checkpointRoundFactor: 48,
  checkpointLingerMs: 60_000,
  journalFirstBytes: 16 * mib,
  journalBytes: 16 * mib,
  sharedFileBytes: 16 * mib,
  uncheckpointedBytesMax: 16 * mib,
  directBytesMin: 1e9,
  directSyncBytesMin: 1e9,
}

test.each([1, 4])('12,000 tiny appends to %i logs take several rounds', async (logCount) => {
  await withFixture(
    'rounds',
    async (world) => {
      const writtenBytes: number[] = []
      const directory = await openWithSegments(world, (file) => {
        const submit = file.submit.bind(file)
        const recording: typeof submit = (write, listener) => {
          writtenBytes.push(Buffer.concat(write.slices).length)
          submit(write, listener)
        }
        return Object.assign(file, { submit: recording })
      })
      const writers: Writer[] = []
      for (let index = 0; index < logCount; index++)
        writers.push(new Writer(await createLog(directory, index, 'ack', 1e9)))
      for (let group = 0; group < 60; group++)
        await Promise.all(
          Array.from({ length: 200 }, async (_, at) => writers[at % logCount].append(1, 20)),
        )
      await world.sleep(2 * settings.checkpointLingerMs)
      const largestCount = Math.max(...writtenBytes) / writers[0].batches[0].length
      expect(largestCount).toBeGreaterThan(2000)
      expect(largestCount).toBeLessThan(9000)
      for (const { log, batches } of writers)
        expect(await expectPrefix(log, batches)).toBe(batches.length)
    },
    { settings },
  )
})
