/**
 * Runs the fast stages of `check-stages.ts`, those of CI with `--all`, or the named ones with `--stage A,B [PATH...]`.
 * They run a sample of the slow tests (`test/sample.ts`), or all with `--full`. With `REQUIRE_ALL=1`, a skipped test fails.
 * The last line is `N passed, N failed`, with each static check counted as one. Failures are repeated just above it.
 */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  mergeOutcomes,
  describeOutcome,
  type Outcome,
  outcomeOfReport,
  describeStages,
  noOutcome,
  requireAll,
  type StageResult,
} from './check-outcome.ts'
import { type Stage, stages } from './check-stages.ts'

interface Step {
  readonly name: string
  readonly command: readonly string[]
}

/** A background program runs at the lowest priority, and its output is buffered. */
type RunMode = 'foreground' | 'background'

const root = new URL('..', import.meta.url).pathname
const tool = (path: string): string => join(root, 'node_modules', path)
const lint = join(root, 'scripts/lint')
const isFull = process.argv.includes('--full')

/** With multiple threads, each thread would check the shared types again. */
const tsc = [tool('typescript/bin/tsc'), '--singleThreaded', '-p']

// The linter and the compiler are Go programs, which by default collect garbage whenever their heap doubles.
process.env['GOGC'] ??= '400'
process.env['CHECK_RUN_ID'] = randomUUID()

const steps: readonly Step[] = [
  {
    name: 'lint and types of the source',
    command: [tool('oxlint/bin/oxlint'), '-c', `${lint}/oxlint.json`, 'src', 'scripts'],
  },
  {
    name: 'lint of the tests',
    command: [tool('oxlint/bin/oxlint'), '-c', `${lint}/oxlint-tests.json`, 'test'],
  },
  {
    name: 'types of the pure and portable code without Node APIs',
    command: [...tsc, `${lint}/tsconfig.pure.json`],
  },
  { name: 'types without any feature', command: ['scripts/without-feature.ts', '--types', 'all'] },
  { name: 'format', command: [tool('oxfmt/bin/oxfmt'), '--check', '.'] },
  {
    name: 'layers, cycles and orphans',
    command: [tool('dependency-cruiser/bin/dependency-cruiser.mjs'), '--config'].concat([
      `${lint}/layers.cjs`,
      'src',
    ]),
  },
  { name: 'generated references and links', command: ['scripts/docs.ts', '--check'] },
  { name: 'dead code', command: [tool('knip/bin/knip.js'), '--config', `${lint}/knip.json`] },
]

async function main(): Promise<void> {
  const startedAtMs = performance.now()
  const selected = selectStages(process.argv.slice(2).filter((arg) => arg !== '--full'))
  const lanes = await Promise.all([
    runInTurn(
      selected.filter(({ isBackground }) => isBackground === true),
      'background',
    ),
    runInTurn(
      selected.filter(({ isBackground }) => isBackground !== true),
      'foreground',
    ),
  ])
  const results = lanes.flat()
  const total = results.reduce<Outcome>(mergeOutcomes, noOutcome)
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(0)
  process.stdout.write(`\n${describeStages(results)}\nThe checks took ${seconds} s.\n`)
  process.stdout.write(describeOutcome(total))
  process.exitCode = total.failures.length === 0 ? 0 : 1
}

function selectStages(args: readonly string[]): readonly Stage[] {
  if (args.includes('--static')) return selectStages(['--stage', 'static'])
  if (args.length === 0) return stages.filter(({ tier }) => tier === 'fast').map(fastPartOf)
  if (args.join() === '--all') return stages.filter(({ tier }) => tier !== 'release')
  const paths = args.filter((arg) => arg.startsWith('test/'))
  const names = new Set(
    args
      .slice(1, args.length - paths.length)
      .join()
      .split(','),
  )
  const named = stages.filter(({ name }) => names.has(name))
  if (args[0] === '--stage' && named.length === names.size)
    return named.map((stage) => (paths.length === 0 ? stage : { ...stage, select: paths }))
  const known = stages.map(({ name }) => name).join(', ')
  console.error(`Cannot run '${args.join(' ')}'. Pass --all, or --stage with any of: ${known}.`)
  return process.exit(2)
}

function fastPartOf(stage: Stage): Stage {
  const { name, fastPaths } = stage
  return fastPaths === undefined ? stage : { ...stage, select: [`--project=${name}`, ...fastPaths] }
}

async function runInTurn(lane: readonly Stage[], mode: RunMode): Promise<StageResult[]> {
  const results = []
  for (const stage of lane) {
    const startedAtMs = performance.now()
    const outcome = stage.name === 'static' ? await runAll(steps) : await runTests(stage, mode)
    results.push({
      ...(process.env['REQUIRE_ALL'] === '1' ? requireAll(outcome, stage) : outcome),
      name: stage.name,
      durationMs: performance.now() - startedAtMs,
    })
  }
  return results
}

/** Runs two steps at a time, because a CI host may have only two cores. */
async function runAll(all: readonly Step[]): Promise<Outcome> {
  let next = 0
  let total = noOutcome
  const worker = async (): Promise<void> => {
    for (let step = all[next++]; step !== undefined; step = all[next++]) {
      const outcome = await runStep(step)
      total = mergeOutcomes(total, outcome)
    }
  }
  await Promise.all([worker(), worker()])
  return total
}

async function runStep(step: Step): Promise<Outcome> {
  const startedAtMs = performance.now()
  // Like the compiler, the linter would check the shared types again on each thread.
  const { status, output } = await run(step.command, 'background', { GOMAXPROCS: '1' })
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(1)
  process.stdout.write(`${status === 0 ? '✓' : '✗'} ${step.name} (${seconds} s)\n`)
  if (status === 0) return { ...noOutcome, passed: 1 }
  process.stdout.write(`${output.trimEnd()}\n`)
  return { ...noOutcome, failures: [{ name: step.name, reason: output }] }
}

async function runTests(stage: Stage, mode: RunMode): Promise<Outcome> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-gate-'))
  const report = join(directory, 'report.json')
  const isSample = !isFull && stage.tier !== 'release'
  try {
    const { status, output } = await run(
      [
        tool('vitest/vitest.mjs'),
        ...['run', '--config', 'test/vitest.config.ts', '--reporter=default', '--reporter=json'],
        `--outputFile.json=${report}`,
        ...(isSample ? ['--tagsFilter=!release'] : []),
        ...(stage.select ?? [`--project=${stage.name}`]),
      ],
      mode,
      { ...stage.env, TEST_SAMPLE: isSample ? '1' : '0' },
    )
    process.stdout.write(output)
    const outcome = existsSync(report)
      ? outcomeOfReport(readFileSync(report, 'utf8'), root, isSample)
      : noOutcome
    if (status === 0 || outcome.failures.length > 0) return outcome
    const reason = `Vitest exited with status ${status} although no test failed: see "Unhandled Errors" above.`
    return { ...outcome, failures: [{ name: `the stage ${stage.name}`, reason }] }
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

async function run(
  command: readonly string[],
  mode: RunMode,
  env: Stage['env'] = {},
): Promise<{ readonly status: number; readonly output: string }> {
  return new Promise((resolve, reject) => {
    let output = ''
    const niceness = mode === 'background' ? '19' : '0'
    const stdio = mode === 'background' ? 'pipe' : 'inherit'
    const child = spawn('nice', ['-n', niceness, process.execPath, ...command], {
      cwd: root,
      env: { ...process.env, ...env },
      stdio: ['ignore', stdio, stdio],
    })
    const capture = (chunk: Buffer): void => {
      output += chunk.toString()
    }
    child.stdout?.on('data', capture)
    child.stderr?.on('data', capture)
    child.on('error', reject)
    child.on('close', (code) => {
      resolve({ status: code ?? 1, output })
    })
  })
}

await main()
