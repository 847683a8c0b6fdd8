/** Runs fixed seeds of the `storage` scenario, and checks that they hit every crash point. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'
import { harnessCrashPoints, fileCrashPoints } from '../../src/sim/storage/crash-points.ts'
import { runStorageSeed } from '../../src/sim/storage/run-storage-seed.ts'

test('15 storage seeds lose no acknowledged record and return no wrong byte', async () => {
  const verdict = await runSeeds(runStorageSeed, { firstSeed: 17, seedCount: 15 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['acknowledged']).toBeGreaterThan(10_000)
  expect(verdict.counts['power']).toBeGreaterThan(20)
  expect(verdict.counts['offline']).toBeGreaterThan(3)
  expect(verdict.counts['full']).toBeGreaterThan(3)
  const points = [...fileCrashPoints, ...harnessCrashPoints]
  expect(points.filter((point) => !(point in verdict.counts))).toEqual([])
})
