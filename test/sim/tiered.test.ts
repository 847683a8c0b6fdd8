/** Runs fixed seeds of the `tiered` scenario. */
import { test } from 'vitest'
import { expectSeeds } from './expect-seeds.ts'
import { runTieredSeed } from './scenarios/tiered/run-tiered-seed.ts'

test('under store and cluster faults, tiered storage keeps every record and no orphaned object', async () => {
  await expectSeeds(
    runTieredSeed,
    { firstSeed: 1, seedCount: 3 },
    { objects: 20, 'ranges read': 20, restores: 0, 'store faults': 5 },
  )
})
