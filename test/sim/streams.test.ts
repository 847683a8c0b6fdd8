/** Runs fixed seeds of the `streams` scenario. */
import { test } from 'vitest'
import { expectSeeds } from './expect-seeds.ts'
import { runStreamsSeed } from './scenarios/streams/run-streams-seed.ts'

test('under faults, windows and joins equal a batch computation over the same input', async () => {
  await expectSeeds(
    runStreamsSeed,
    { firstSeed: 1, seedCount: 4 },
    { 'streams records read': 500, 'kill in streams': 2 },
  )
})
