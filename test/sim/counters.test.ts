import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runCountersSeed } from '../../src/sim/counters/run-counters-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('a machine on a compacted partition answers one history, whatever fails', async () => {
  const verdict = await runSeeds(runCountersSeed, { firstSeed: 1, seedCount: 4 }, openSimHost())
  expect(verdict.broken).toBeUndefined()
  expect(verdict.counts['answered']).toBeGreaterThan(800)
  expect(verdict.counts['compactions']).toBeGreaterThan(16)
})

test('a leader that was replaced and moved away without hearing of it answers no old read', async () => {
  expect((await runCountersSeed({ seed: 1084, host: openSimHost() })).violations).toEqual([])
})
