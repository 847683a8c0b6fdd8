/**
 * The mutation test runner. It runs each mutant in a child process, two at a time, until the first violation. A mutant
 * counts as found only if the unmodified source passes the seed or test that detected it.
 */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mapBounded } from '../../../src/runtime/semaphore.ts'
import { setup as bundle } from '../../processes/bundled.ts'
import { computingFlags, fastResolveFlag } from '../../tuning/node-flags.ts'
import { type Mutant } from './mutant.ts'

/**
 * The result for one mutant.
 *
 * - `found`: a seed or test detected the mutant.
 * - `missed`: nothing detected it.
 * - `unfounded`: the unmodified source fails the same seed or test.
 * - `stale`: the edit no longer matches the source, or its module was never loaded.
 */
export interface Finding {
  readonly mutant: Mutant
  readonly verdict: 'found' | 'missed' | 'stale' | 'unfounded'
  /** The summary line of the run's output. */
  readonly evidence: string
}

type Seeds = Pick<Mutant, 'scenario' | 'seedCountMax' | 'firstSeed'>

interface Run {
  readonly status: number
  readonly lastLine: string
}

const root = new URL('../../../', import.meta.url).pathname
const childrenMax = 2
const timeLimitMs = 1_800_000

/** Runs the mutants, and calls `onFinding` as each one finishes. */
export async function findMutants(
  mutants: readonly Mutant[],
  options: {
    readonly onFinding?: (finding: Finding) => void
    /** Whether to confirm each detection with a control run of the unmodified source. Default true. */
    readonly hasControl?: boolean
  } = {},
): Promise<readonly Finding[]> {
  const { onFinding, hasControl = true } = options
  if (mutants.some(({ stagedIn }) => stagedIn !== undefined)) await shareBundle()
  const controlRuns = new Map<string, Promise<Run>>()
  const runControl = async (args: readonly string[]): Promise<Run> => {
    const name = args.join(' ')
    const cached = controlRuns.get(name) ?? run(args)
    controlRuns.set(name, cached)
    return cached
  }
  return mapBounded(childrenMax, mutants, async (mutant) => {
    const { stagedIn, testNamePattern } = mutant
    const args = stagedIn === undefined ? seedsOf(mutant) : testsOf(stagedIn, testNamePattern)
    const { status, lastLine: evidence } = await run(args, mutant)
    const seed = /seed (\d+) violates/.exec(evidence)?.[1]
    const isFound = status === 1 && (seed !== undefined || /^Tests +\d+ failed/.test(evidence))
    const controlArgs =
      seed === undefined ? args : seedsOf({ ...mutant, firstSeed: Number(seed), seedCountMax: 1 })
    const control = isFound && hasControl ? await runControl(controlArgs) : undefined
    const finding: Finding =
      control !== undefined && control.status !== 0
        ? { mutant, verdict: 'unfounded', evidence: `unmodified source: ${control.lastLine}` }
        : { mutant, verdict: isFound ? 'found' : status === 3 ? 'stale' : 'missed', evidence }
    onFinding?.(finding)
    return finding
  })
}

/** Otherwise each test run would rebuild the bundle, and delete it while the other run starts nodes from it. */
async function shareBundle(): Promise<void> {
  process.env['CHECK_RUN_ID'] ??= randomUUID()
  await bundle()
}

function seedsOf({ scenario, seedCountMax, firstSeed = 1 }: Seeds): readonly string[] {
  const range = ['--seeds', String(seedCountMax), '--first-seed', String(firstSeed)]
  return [...computingFlags, fastResolveFlag, 'scripts/sim.ts', '--scenario', scenario, ...range]
}

function testsOf(file: string, namePattern = '.'): readonly string[] {
  const options = ['--config', 'test/vitest.config.ts', '--bail', '1', '-t', namePattern]
  return ['node_modules/vitest/vitest.mjs', 'run', ...options, file]
}

async function run(args: readonly string[], mutant?: Mutant): Promise<Run> {
  const child = spawn(process.execPath, args, {
    cwd: root,
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: timeLimitMs,
    env: {
      PATH: process.env['PATH'],
      NO_COLOR: '1',
      CHECK_RUN_ID: process.env['CHECK_RUN_ID'],
      INTEROP: 'all', // some guarantees are tested only against PostgreSQL
      NODE_OPTIONS: `--import ${new URL('inject.ts', import.meta.url).href}`,
      NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'),
      ...(mutant && { SLUICE_SIM_MUTANT: JSON.stringify(mutant) }),
    },
  })
  let output = ''
  const collect = (chunk: unknown): void => {
    output = (output + String(chunk)).slice(-20_000)
  }
  child.stdout.on('data', collect)
  child.stderr.on('data', collect)
  return new Promise((resolve) => {
    child.on('close', (status) => {
      const lines = output
        .trim()
        .split('\n')
        .map((line) => line.trim())
      const lastLine = lines.findLast((line) => line.startsWith('Tests ')) ?? lines.at(-1) ?? ''
      resolve({ status: status ?? -1, lastLine })
    })
  })
}
