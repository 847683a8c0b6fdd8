/** Runs fixed seeds of the `addresses` scenario. */
import { test } from 'vitest'
import { runAddressesSeed } from './scenarios/network/run-addresses-seed.ts'
import { expectSeeds } from './expect-seeds.ts'

test('a cluster whose nodes change their addresses loses no record and converges', async () => {
  await expectSeeds(runAddressesSeed, { firstSeed: 1, seedCount: 2 }, { 'address changes': 0 })
})

test('a leader with a corrupt range is repaired after its only other replica rejoins the ISR', async () => {
  await expectSeeds(runAddressesSeed, { firstSeed: 179910490387688, seedCount: 1 }, { rebuilds: 0 })
})
