/** Runs fixed seeds of the `groups` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runGroupsSeed } from './scenarios/groups/run-groups-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

test('consumer groups read every record and never share a partition, despite member churn and faults', async () => {
  await expectSeeds(
    runGroupsSeed,
    { firstSeed: 1, seedCount: 4 },
    { commits: 40, 'member kill': 3 },
  )
})

test('an older join is ignored while a newer one is waiting for its commit', async () => {
  const { violations } = await runGroupsSeed({ seed: 179827842279230, host: openSimHost() })
  expect(violations).toEqual([])
})

test('a partition gets a leader after one leader fails a write and its successor restarts with a corrupt range', async () => {
  const { violations } = await runGroupsSeed({ seed: 179905282109536, host: openSimHost() })
  expect(violations).toEqual([])
})
