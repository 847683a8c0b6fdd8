/** Runs a fixed sample of `cluster` seeds, and checks that they exercise every major fault and are deterministic. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runClusterSeed } from '../../src/sim/cluster/run-cluster-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('8 cluster seeds lose no record, preserve order and converge after healing', async () => {
  const verdict = await runSeeds(runClusterSeed, { firstSeed: 7, seedCount: 8 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['acknowledged']).toBeGreaterThan(1000)
  for (const fault of ['kill', 'power-loss', 'power-loss-all', 'isolate', 'pause', 'disk-full'])
    expect(verdict.counts[fault]).toBeGreaterThan(0)
  expect(verdict.counts['compactions']).toBeGreaterThan(20)
  for (const rare of ['retentions', 'deletions', 'log moves', 'rebuilds', 'reassignments'])
    expect(verdict.counts[rare]).toBeGreaterThan(0)
  for (const change of [
    'reassignments cancelled',
    'coordinator growths rejected',
    'voter changes',
    'clock jumps',
  ])
    expect(verdict.counts[change]).toBeGreaterThan(0)
  expect(verdict.counts['snapshots']).toBeGreaterThan(0)
  expect(verdict.counts['follower reads']).toBeGreaterThan(0)
})

test('replicas are compared only after the node with bit rot has had time to scrub', async () => {
  const seeds = { firstSeed: 179830814270720, seedCount: 1 }
  const verdict = await runSeeds(runClusterSeed, seeds, openSimHost())
  expect(verdict.failed).toBeUndefined()
})

test('a seed replays identically, with or without the fast microtask checkpoint', async () => {
  const fast = await runClusterSeed({ seed: 1, host: openSimHost() })
  const slow = await runClusterSeed({ seed: 1, host: openSimHost({ isFast: false }) })
  expect(slow.traceHash).toBe(fast.traceHash)
  expect(slow.eventCount).toBe(fast.eventCount)
})
