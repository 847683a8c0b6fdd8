import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runQueuesSeed } from '../../src/sim/queues/run-queues-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('workers that come and go, on a cluster that fails, lose no record and get none back that is done', async () => {
  const verdict = await runSeeds(runQueuesSeed, { firstSeed: 1, seedCount: 3 }, openSimHost())
  expect(verdict.broken).toBeUndefined()
  expect(verdict.counts['accepts']).toBeGreaterThan(200)
  expect(verdict.counts['redeliveries']).toBeGreaterThan(20)
  expect(verdict.counts['dead letters']).toBeGreaterThan(5)
})

test('a claim that is answered after its partition has moved away leaves the state as it is', async () => {
  const { violations } = await runQueuesSeed({ seed: 179823146026302, host: openSimHost() })
  expect(violations).toEqual([])
})
