/** Runs fixed seeds of the `raft` scenario: a general sample, and regression seeds for specific histories. */
import { expect, test } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runRaftSeed } from './scenarios/raft/run-raft-seed.ts'
import { runSeeds } from './scenarios/run-seeds.ts'

test('60 seeds of the Raft core violate no quorum invariant', async () => {
  const verdict = await runSeeds(runRaftSeed, { firstSeed: 1, seedCount: 60 }, openSimHost())
  expect(verdict.failed).toBeUndefined()
  expect(verdict.counts['acknowledged']).toBeGreaterThan(1200)
  expect(verdict.counts['crashes']).toBeGreaterThan(60)
})

test('a snapshot is complete, although the disk lost the previous one while the node was running', async () => {
  expect((await runRaftSeed({ seed: 179822370538944 })).violations).toEqual([])
})

test('a node may truncate entries covered by a snapshot that arrived too late to be installed', async () => {
  expect((await runRaftSeed({ seed: 179826682168713 })).violations).toEqual([])
})

test('a node that missed the entire fault phase has time to catch up', async () => {
  expect((await runRaftSeed({ seed: 179827044982756 })).violations).toEqual([])
})

test("injected corruption leaves one of a node's two snapshots valid", async () => {
  expect((await runRaftSeed({ seed: 179831852046155 })).violations).toEqual([])
})

test('a node that was not counted for a commit may truncate those entries for a deposed leader', async () => {
  expect((await runRaftSeed({ seed: 179831875613983 })).violations).toEqual([])
})

test('injected corruption spares the only snapshot of a node that is installing it', async () => {
  expect((await runRaftSeed({ seed: 179831909323279 })).violations).toEqual([])
})

test('a node installs the snapshot that its core chose, although an older one arrives meanwhile', async () => {
  expect((await runRaftSeed({ seed: 179836591278268 })).violations).toEqual([])
})

test('injected corruption isolates no leader after the healing', async () => {
  expect((await runRaftSeed({ seed: 179910202878876 })).violations).toEqual([])
})
