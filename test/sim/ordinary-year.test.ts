/** Runs fixed seeds of the `ordinary-year` scenario. */
import { test } from 'vitest'
import { runOrdinaryYearSeed } from './scenarios/ordinary-year/run-ordinary-year-seed.ts'
import { expectSeeds } from './expect-seeds.ts'
import { runCount } from '../sample.ts'

test('in a year without hardware faults, the default settings lose no record and no job', async () => {
  await expectSeeds(
    runOrdinaryYearSeed,
    { firstSeed: 1, seedCount: runCount({ ci: 2, full: 3 }) },
    {
      acknowledged: 300,
      'failed attempts': 30,
      'cluster stops': 0,
      deployments: 0,
      imports: 0,
      flows: 0,
      'added partitions': 0,
      'retried dead letters': 0,
      'offset resets': 0,
    },
  )
})
