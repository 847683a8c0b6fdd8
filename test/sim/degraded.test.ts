/** Runs every degradation of the `degraded` scenario once, and fixed seeds of the `demotions` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { type Degradation, degradations } from './scenarios/degraded/degradations.ts'
import { degradedScenario, runDegradedSeed } from './scenarios/degraded/run-degraded-seed.ts'
import { runDemotionsSeed } from './scenarios/degraded/run-demotions-seed.ts'
import { expectSeeds } from './expect-seeds.ts'
import { sample } from '../sample.ts'

const nodes = [1, 2, 3].map((id) => ({ id, roles: ['broker', 'controller'] as const }))
const plans = (Object.keys(degradations) as Degradation[]).map((degradation, index) => ({
  degradation,
  isController: index % 2 === 0,
}))

test.each(sample(plans, 3))(
  'writes and commits keep their bounds with $degradation (controller: $isController)',
  async (plan) => {
    await expectSeeds(
      degradedScenario({ ...plan, nodes }),
      { firstSeed: 1, seedCount: 1 },
      { 'timed operations': 400 },
    )
  },
)

test(
  'a former controller is demoted in time, although its narrow link delays new connections and its reports',
  { tags: 'release' },
  async () => {
    const seed = 179910202877640
    expect((await runDegradedSeed({ seed, host: openSimHost() })).violations).toEqual([])
  },
)

test('without demotion, a hung disk violates the first bound, and a slow disk the second', async () => {
  const settings = { 'broker.demotion.enable': 'false', 'offsets.topic.num.partitions': '3' }
  const rules = async (degradation: Degradation): Promise<readonly string[]> => {
    const { violations } = await degradedScenario({
      degradation,
      isController: false,
      nodes,
      settings,
    })({ seed: 1, host: openSimHost() })
    return violations.map(({ rule }) => rule)
  }
  expect(await rules('hung-log-directory')).toContain('L1')
  expect(await rules('slow-disk')).toContain('L2')
})

test('demotions during other faults lose no record', async () => {
  await expectSeeds(runDemotionsSeed, { firstSeed: 1, seedCount: 2 }, { demotions: 1 })
})

test(
  'the degraded broker has replicas to serve, although another registered after the topics were created',
  { tags: 'release' },
  async () => {
    await expectSeeds(
      runDegradedSeed,
      { firstSeed: 179912121942702, seedCount: 1 },
      { demotions: 0 },
    )
  },
)
