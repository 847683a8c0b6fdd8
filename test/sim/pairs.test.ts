/** Runs fixed seeds of the `pairs` scenario, and a few of each pair that once cost records or writes. */
import { test } from 'vitest'
import { pairsScenario, runPairsSeed } from './scenarios/pairs/run-pairs-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

const outlasting = 'partitions that outlast a pair'

test('a second fault costs only the writes and records that the two faults make unavailable', async () => {
  const floors = { [outlasting]: 10, demotions: 2, compactions: 5 }
  await expectSeeds(runPairsSeed, { firstSeed: 1, seedCount: 8 }, floors)
})

test(
  'replicas that are corrupt in different records repair each other',
  { tags: 'release' },
  async () => {
    const scenario = pairsScenario({ first: 'corruption', second: 'rolling-restart' })
    await expectSeeds(scenario, { firstSeed: 51, seedCount: 3 }, { 'flipped bits': 8 })
  },
)

test.each(['demotion', 'demoted-and-off'] as const)(
  'a hung disk fails over after the fault %s',
  async (first) => {
    const scenario = pairsScenario({ first, second: 'hung-directory' })
    await expectSeeds(scenario, { firstSeed: 1, seedCount: 3 }, { [outlasting]: 3 })
  },
)

test(
  'a partition fails over if its leader is cut off from its followers, also as the active controller',
  { tags: 'release' },
  async () => {
    const scenario = pairsScenario({ first: 'low-directory', second: 'cut-off-leader' })
    await expectSeeds(scenario, { firstSeed: 7017, seedCount: 2 }, { 'cut-off controllers': 1 })
  },
)

test('offset commits resume in time, although the lookup of their coordinator picks a dead host', async () => {
  const scenario = pairsScenario({ first: 'corruption', second: 'dead-host' })
  await expectSeeds(scenario, { firstSeed: 14, seedCount: 1 }, { [outlasting]: 0 })
})

test('a client finds the new leader, although only an isolated broker is neither demoted nor suspect', async () => {
  const scenario = pairsScenario({ first: 'demotion', second: 'cut-off-leader' })
  await expectSeeds(scenario, { firstSeed: 7028, seedCount: 1 }, { [outlasting]: 1 })
})
