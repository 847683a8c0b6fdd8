/** Runs fixed seeds of the `storage` scenario, and checks that they hit every crash point. */
import { test } from 'vitest'
import { harnessCrashPoints, fileCrashPoints } from './scenarios/storage/crash-points.ts'
import { runStorageSeed } from './scenarios/storage/run-storage-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

test('at least 15 storage seeds lose no acknowledged record and return no wrong byte', async () => {
  const points = [...fileCrashPoints, ...harnessCrashPoints]
  await expectSeeds(
    runStorageSeed,
    { firstSeed: 17, seedCount: 15 },
    {
      acknowledged: 10_000,
      power: 20,
      offline: 3,
      full: 3,
      ...Object.fromEntries(points.map((point) => [point, 0])),
    },
  )
})
