/** Runs fixed seeds of the `transactions` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { expectSeeds } from './expect-seeds.ts'
import { runTransactionsSeed } from './scenarios/transactions/run-transactions-seed.ts'

test('under faults, transactions are atomic and a group copies each record exactly once', async () => {
  await expectSeeds(
    runTransactionsSeed,
    { firstSeed: 1, seedCount: 3 },
    { committed: 30, aborted: 5, copies: 30 },
  )
})

test('a replica that returns while a rejected fetch for its old log awaits a retry is replicated', async () => {
  const { violations } = await runTransactionsSeed({ seed: 12, host: openSimHost() })
  expect(violations).toEqual([])
})
