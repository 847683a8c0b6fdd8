/**
 * `npm run crash`: repeatedly kills storage processes that use real files, and simulates power loss. The last line of
 * output is the result. The exit status is 1 if data was lost, in which case the seed and the command to reproduce it
 * are printed above. It is also 1 if a run of 100 or more cycles missed a row of the crash matrix
 * (`test/crash/README.md`).
 *
 *   npm run crash -- [--cycles 1000] [--seed X]
 *   npm run crash -- --mutants [--cycles 200]
 */
import { parseArgs } from 'node:util'
import { crashCycles, formatVerdict, matrix } from '../test/crash/crash-cycles.ts'
import { findCrashMutants } from '../test/crash/find-mutants.ts'
import { crashMutants } from '../test/crash/mutants.ts'

process.exitCode = await main()

async function main(): Promise<number> {
  let values: { readonly cycles?: string; readonly seed: string; readonly mutants: boolean }
  try {
    values = parseArgs({
      options: {
        cycles: { type: 'string' },
        mutants: { type: 'boolean', default: false },
        seed: { type: 'string', default: String(Date.now() % 1e9) },
      },
    }).values
  } catch (cause) {
    console.error(`crash: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 2
  }
  const { seed, mutants } = values
  const cycles = values.cycles ?? (mutants ? '200' : '1000')
  if (!/^[1-9]\d{0,8}$/.test(cycles)) {
    console.error(`crash: --cycles takes a positive integer, not '${cycles}'.`)
    return 2
  }
  if (mutants) return findMutants(Number(cycles))
  // A short run, such as the replay of a seed, need not cover the whole crash matrix.
  const mustCount = Number(cycles) < 100 ? [] : matrix
  const verdict = await crashCycles({ seed, cycleCount: Number(cycles), mustCount }, (line) => {
    console.log(line)
  })
  console.log(formatVerdict(verdict))
  return verdict.failed === undefined && verdict.missing.length === 0 ? 0 : 1
}

async function findMutants(cycleCount: number): Promise<number> {
  const findings = await findCrashMutants(
    crashMutants,
    cycleCount,
    ({ mutant, isFound, evidence }) => {
      console.log(`${isFound ? 'found ' : 'missed'} ${mutant.name} (${evidence})`)
    },
  )
  const found = findings.filter(({ isFound }) => isFound).length
  console.log(`crash mutants: ${found} of ${findings.length} found`)
  return found === findings.length ? 0 : 1
}
