/**
 * Tests the mutation testing itself: every mutant still matches the source, and the simulator detects a sample of them.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { sample } from '../sample.ts'
import { mutants } from './mutants/all.ts'
import { findMutants } from './mutants/find-mutants.ts'
import { type Mutant } from './mutants/mutant.ts'

const harmless: Mutant = {
  name: 'a comment changes',
  file: 'test/sim/scenarios/raft/run-raft-seed.ts',
  find: 'export async function runRaftSeed',
  replacement: '/* nothing */ export async function runRaftSeed',
  scenario: 'raft',
  seedCountMax: 2,
}

test('every mutant matches its source file exactly once', () => {
  const root = new URL('../../', import.meta.url)
  const stale = mutants.filter(
    ({ file, find }) => readFileSync(new URL(file, root), 'utf8').split(find).length !== 2,
  )
  expect(stale.map(({ name }) => name)).toEqual([])
})

test('a mutant that does not match, or that edits an unused module, is reported as stale', async () => {
  const findings = await findMutants([
    harmless,
    { ...harmless, find: 'text that stands nowhere' },
    { ...harmless, find: 'import' },
    { ...harmless, file: 'src/host/system/system-clock.ts' },
  ])
  expect(findings.map(({ verdict }) => verdict)).toEqual(['missed', 'stale', 'stale', 'stale'])
})

test('eleven scenarios each detect one mutant; npm run sim -- --mutants runs them all', async () => {
  const gated = mutants.filter(({ inGate }) => inGate)
  expect(new Set(gated.map(({ scenario }) => scenario)).size).toBe(11)
  const findings = await findMutants(
    sample(gated, 2).map((mutant) => ({
      ...mutant,
      seedCountMax: Math.min(10, mutant.seedCountMax),
    })),
    { hasControl: false }, // Other tests run the first seeds of each scenario without mutants.
  )
  const undetected = findings.filter(({ verdict }) => verdict !== 'found')
  expect(
    undetected.map(({ mutant, verdict, evidence }) => [mutant.name, verdict, evidence]),
  ).toEqual([])
})
