import { expect, test } from 'vitest'
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runRaftSeed } from '../../src/sim/raft/run-raft-seed.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'

test('60 seeds of the raft core keep every rule of the quorum', async () => {
  const verdict = await runSeeds(runRaftSeed, { firstSeed: 1, seedCount: 60 }, openSimHost())
  expect(verdict.broken).toBeUndefined()
  expect(verdict.counts['acknowledged']).toBeGreaterThan(1200)
  expect(verdict.counts['crashes']).toBeGreaterThan(60)
})

test('a snapshot is whole, though the disk had lost the one before it while the node ran', async () => {
  expect((await runRaftSeed({ seed: 179822370538944 })).violations).toEqual([])
})

test('a node may cut its own entries beside a snapshot that came too late to be installed', async () => {
  expect((await runRaftSeed({ seed: 179826682168713 })).violations).toEqual([])
})

test('a node that was away for all faults has the time to catch up', async () => {
  expect((await runRaftSeed({ seed: 179827044982756 })).violations).toEqual([])
})

test('faults leave one of the two snapshots that a node keeps sound', async () => {
  expect((await runRaftSeed({ seed: 179831852046155 })).violations).toEqual([])
})

test('a node that a commit did not count may cut those entries for a leader that is deposed', async () => {
  expect((await runRaftSeed({ seed: 179831875613983 })).violations).toEqual([])
})

test('faults spare the only snapshot of a node that is installing it', async () => {
  expect((await runRaftSeed({ seed: 179831909323279 })).violations).toEqual([])
})

test('a node installs the snapshot that its core chose, although an older one arrives meanwhile', async () => {
  expect((await runRaftSeed({ seed: 179836591278268 })).violations).toEqual([])
})
