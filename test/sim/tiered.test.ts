/** Runs fixed seeds of the `tiered` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'
import { runTieredSeed } from '../../src/sim/tiered/run-tiered-seed.ts'

test('under store and cluster faults, tiered storage keeps every record and no orphaned object', async () => {
  const verdict = await runSeeds(runTieredSeed, { firstSeed: 1, seedCount: 3 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['objects']).toBeGreaterThan(20)
  expect(verdict.counts['ranges read']).toBeGreaterThan(20)
  expect(verdict.counts['restores']).toBeGreaterThan(0)
  expect(verdict.counts['store faults']).toBeGreaterThan(5)
})
