/** Runs fixed seeds of the `queues` scenario. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runLimitsSeed } from './scenarios/queues/run-limits-seed.ts'
import { runJobsSeed } from './scenarios/queues/run-jobs-seed.ts'
import { runQueuesSeed } from './scenarios/queues/run-queues-seed.ts'
import { runRetriesSeed } from './scenarios/queues/run-retries-seed.ts'
import { runSeeds } from './scenarios/run-seeds.ts'

test('a share group loses no record and redelivers no finished one, despite worker churn and faults', async () => {
  const verdict = await runSeeds(runQueuesSeed, { firstSeed: 1, seedCount: 3 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['accepts']).toBeGreaterThan(200)
  expect(verdict.counts['redeliveries']).toBeGreaterThan(20)
  expect(verdict.counts['dead letters']).toBeGreaterThan(5)
})

test(
  'a fencing write that completes after its partition was reassigned leaves the share state unchanged',
  { tags: 'release' },
  async () => {
    const { violations } = await runQueuesSeed({ seed: 179823146026302, host: openSimHost() })
    expect(violations).toEqual([])
  },
)

test('order per key and the limits of a group hold despite worker churn and faults', async () => {
  const verdict = await runSeeds(runLimitsSeed, { firstSeed: 1, seedCount: 3 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['accepts']).toBeGreaterThan(30)
  expect(verdict.counts['redeliveries']).toBeGreaterThan(5)
})

test('jobs in a long backoff follow their queue through purges, resets and recreated topics', async () => {
  const verdict = await runSeeds(runRetriesSeed, { firstSeed: 1, seedCount: 2 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  const inBackoff = Object.keys(verdict.counts).filter((name) => name.includes('long backoff'))
  expect(inBackoff).not.toEqual([])
})

test(
  'a round whose jobs all fail during an outage sends new ones',
  { tags: 'release' },
  async () => {
    const { violations } = await runRetriesSeed({ seed: 179894500525102, host: openSimHost() })
    expect(violations).toEqual([])
  },
)

test('a cancelled job gets no further attempt, and every job reports what happened to it', async () => {
  const verdict = await runSeeds(runJobsSeed, { firstSeed: 1, seedCount: 2 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['cancelled jobs']).toBeGreaterThan(2)
  expect(verdict.counts['completed jobs']).toBeGreaterThan(2)
})

test(
  'two workers with one handler each finish a large backlog after the faults',
  { tags: 'release' },
  async () => {
    const { violations } = await runQueuesSeed({ seed: 179912121942756, host: openSimHost() })
    expect(violations).toEqual([])
  },
)
