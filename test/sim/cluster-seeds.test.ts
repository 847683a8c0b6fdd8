/** Runs a fixed sample of `cluster` seeds, and checks that they exercise every major fault and are deterministic. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runClusterSeed } from './scenarios/cluster/run-cluster-seed.ts'
import { runSeeds } from './scenarios/run-seeds.ts'
import { expectSeeds } from './expect-seeds.ts'

test('cluster seeds lose no record, preserve order and converge after healing', async () => {
  const faults = [
    'kill',
    'power-loss',
    'power-loss-all',
    'isolate',
    'pause',
    'disk-full',
    'sync-error',
    'no-descriptors',
    'clock jumps',
  ]
  const rare = ['retentions', 'deletions', 'log moves', 'rebuilds', 'snapshots', 'follower reads']
  const changes = [
    'reassignments',
    'reassignments cancelled',
    'coordinator growths rejected',
    'voter changes',
  ]
  const atLeastOnce = Object.fromEntries([...faults, ...rare, ...changes].map((name) => [name, 0]))
  await expectSeeds(
    runClusterSeed,
    { firstSeed: 7, seedCount: 8 },
    { acknowledged: 1000, compactions: 20, ...atLeastOnce },
  )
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
