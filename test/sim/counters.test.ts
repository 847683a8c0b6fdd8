/** Runs fixed seeds of the `counters` scenario, which checks that a replicated state machine is linearizable. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runCountersSeed } from './scenarios/counters/run-counters-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

test('a state machine on a compacted partition stays linearizable under faults', async () => {
  await expectSeeds(
    runCountersSeed,
    { firstSeed: 1, seedCount: 4 },
    { answered: 800, compactions: 16 },
  )
})

test('a leader that is unaware of its replacement and reassignment serves no stale read', async () => {
  expect((await runCountersSeed({ seed: 1084, host: openSimHost() })).violations).toEqual([])
})
