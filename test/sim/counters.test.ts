/** Runs fixed seeds of the `counters` scenario, which checks that a replicated state machine is linearizable. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runCountersSeed } from '../../src/sim/counters/run-counters-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('a state machine on a compacted partition stays linearizable under faults', async () => {
  const verdict = await runSeeds(runCountersSeed, { firstSeed: 1, seedCount: 4 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['answered']).toBeGreaterThan(800)
  expect(verdict.counts['compactions']).toBeGreaterThan(16)
})

test('a leader that is unaware of its replacement and reassignment serves no stale read', async () => {
  expect((await runCountersSeed({ seed: 1084, host: openSimHost() })).violations).toEqual([])
})
