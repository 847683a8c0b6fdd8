/** Runs fixed seeds of the `pairs` scenario, and a few of each pair that once cost records or writes. */
import { test } from 'vitest'
import { pairsScenario } from '../../src/sim/pairs/run-pairs-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

test.each([{ first: 'demotion', second: 'hung-directory' }] as const)(
  'a hung disk fails over after $first',
  async (pair) => {
    await expectSeeds(
      pairsScenario(pair),
      { firstSeed: 1, seedCount: 3 },
      { 'partitions that outlast a pair': 3 },
    )
  },
)
