/** Runs fixed seeds of the `later` scenario, which tests scheduled records. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runScheduledSeed } from './scenarios/scheduled/run-scheduled-seed.ts'
import { runSeeds } from './scenarios/run-seeds.ts'

test('under faults, scheduled records are delivered once and not early, unless they were cancelled', async () => {
  const verdict = await runSeeds(runScheduledSeed, { firstSeed: 1, seedCount: 4 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['scheduled delivered']).toBeGreaterThan(200)
  expect(verdict.counts['cancelled']).toBeGreaterThan(3)
  expect(verdict.counts['occurrences']).toBeGreaterThan(20)
  expect(verdict.counts['deduplicated']).toBeGreaterThan(10)
  expect(verdict.counts['duplicates reported']).toBeGreaterThan(10)
})

test('a record is on time, although the consumer leaves its partition out of the first fetch', async () => {
  const { violations } = await runScheduledSeed({ seed: 179912190562753, host: openSimHost() })
  expect(violations).toEqual([])
})
