/** Runs a fixed seed of the `backup` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runBackupSeed } from './scenarios/backup/run-backup-seed.ts'
import { runSeeds } from './scenarios/run-seeds.ts'

test('under faults, every restore point is consistent, and the applications resume from a restored one', async () => {
  const verdict = await runSeeds(runBackupSeed, { firstSeed: 1, seedCount: 1 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['restores']).toBe(1)
  expect(verdict.counts['partial restore points']).toBeGreaterThan(0)
  expect(verdict.counts['transfers']).toBeGreaterThan(0)
})
