/** Runs fixed seeds of the `streams` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'
import { runStreamsSeed } from '../../src/sim/streams/run-streams-seed.ts'

test('under faults, windows and joins equal a batch computation over the same input', async () => {
  const verdict = await runSeeds(runStreamsSeed, { firstSeed: 1, seedCount: 4 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['streams records read']).toBeGreaterThan(500)
  expect(verdict.counts['kill in streams']).toBeGreaterThan(2)
})
