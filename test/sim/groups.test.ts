import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runGroupsSeed } from '../../src/sim/groups/run-groups-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('groups whose members come and go, on a cluster that fails, read everything and own nothing twice', async () => {
  const verdict = await runSeeds(runGroupsSeed, { firstSeed: 1, seedCount: 4 }, openSimHost())
  expect(verdict.broken).toBeUndefined()
  expect(verdict.counts['commits']).toBeGreaterThan(40)
  expect(verdict.counts['member kill']).toBeGreaterThan(3)
})

test('an older join counts for nothing while the newer one waits for its commit', async () => {
  const { violations } = await runGroupsSeed({ seed: 179827842279230, host: openSimHost() })
  expect(violations).toEqual([])
})
