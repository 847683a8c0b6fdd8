/** Runs fixed seeds of the `recovery` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runRecoverySeed } from './scenarios/recovery/run-recovery-seed.ts'
import { runSeeds } from './scenarios/run-seeds.ts'
import { expectSeeds } from './expect-seeds.ts'

test('after disk loss and the documented recovery, every record on a surviving disk is readable', async () => {
  await expectSeeds(
    runRecoverySeed,
    { firstSeed: 1, seedCount: 4 },
    { 'quorum recoveries': 0, 'surviving records': 50 },
  )
})

test('resetOffsets waits for a new topic that the queried broker does not know yet', async () => {
  const seeds = { firstSeed: 179_836_967_162_005, seedCount: 1 }
  expect((await runSeeds(runRecoverySeed, seeds, openSimHost())).failed).toBeUndefined()
})

test('a running broker that lost only its metadata disk keeps its records when the recovered node starts', async () => {
  const seeds = { firstSeed: 179_836_967_163_001, seedCount: 1 }
  expect((await runSeeds(runRecoverySeed, seeds, openSimHost())).failed).toBeUndefined()
})
