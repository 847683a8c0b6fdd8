/** Runs fixed seeds of the `tables` scenario. */
import { test } from 'vitest'
import { runTablesSeed } from './scenarios/tables/run-tables-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

test('under store and cluster faults, a table has each committed record once and no orphaned file', async () => {
  await expectSeeds(
    runTablesSeed,
    { firstSeed: 1, seedCount: 4 },
    { rows: 20, commits: 10, 'files removed': 10 },
  )
})
