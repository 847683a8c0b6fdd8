/** Checks that the crash cycles detect injected durability bugs. */
import { expect, test } from 'vitest'
import { compiler } from './power-loss/compile.ts'
import { findCrashMutants } from './find-mutants.ts'
import { crashMutants } from './mutants.ts'
import { sample } from '../sample.ts'

/** One mutant loses bytes and one loses a directory entry. `npm run crash -- --mutants` runs all of them. */
const sampleNames = sample([
  'appends are acknowledged before they are durable',
  'the directory of a new journal file is not synced',
])

test.skipIf(compiler === undefined)(
  'the crash cycles detect mutants that lose data (needs a C compiler)',
  async () => {
    const mutants = crashMutants.filter(({ name }) => sampleNames.includes(name))
    expect(mutants).toHaveLength(sampleNames.length)
    const findings = await findCrashMutants(mutants, 100)
    const missed = findings.filter(({ isFound }) => !isFound)
    expect(missed.map(({ mutant, evidence }) => `${mutant.name}: ${evidence}`)).toEqual([])
  },
)
