import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runMirrorSeed } from '../../src/sim/mirror/run-mirror-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('copies of a source that misbehaves, on a cluster that fails, have its records once or have stopped', async () => {
  const verdict = await runSeeds(runMirrorSeed, { firstSeed: 1, seedCount: 3 }, openSimHost())
  expect(verdict.broken).toBeUndefined()
  expect(verdict.counts['copied']).toBeGreaterThan(300)
})
