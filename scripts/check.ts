/**
 * Runs the static checks and the fast tests. `--all` adds the tests of real processes, containers and browsers, and those that
 * inject bugs; `--static` runs no tests. Tests that depend on real time run in the foreground, and everything else runs beside them at the
 * lowest priority. The last line is `N passed, N failed`, with each static check counted as one. Failures are repeated just above it.
 */
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mergeOutcomes, describeOutcome, type Outcome, outcomeOfReport } from './check-outcome.ts'

interface Step {
  readonly name: string
  readonly command: readonly string[]
}

/** A background program runs at the lowest priority, and its output is buffered. */
type RunMode = 'foreground' | 'background'

const root = new URL('..', import.meta.url).pathname
const tool = (path: string): string => join(root, 'node_modules', path)
const lint = join(root, 'scripts/lint')

/** With multiple threads, each thread would check the shared types again. */
const tsc = [tool('typescript-7/bin/tsc'), '--singleThreaded', '-p']

// The linter and the compiler are Go programs, which by default collect garbage whenever their heap doubles.
process.env['GOGC'] ??= '400'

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
    name: 'types of base, core, engine and sim without Node APIs',
    command: [...tsc, `${lint}/tsconfig.pure.json`],
  },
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
  const total = process.argv.includes('--static') ? await runAll(steps) : await runWithTests()
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(0)
  process.stdout.write(`\nThe checks took ${seconds} s.\n`)
  process.stdout.write(describeOutcome(total))
  process.exitCode = total.failures.length === 0 ? 0 : 1
}

/** The vitest projects of each tier. `--all` selects by exclusion, so that it runs every new project. */
const tiers = {
  fast: { foreground: ['quick', 'alone'], background: ['computing'] },
  all: {
    foreground: ['!checks', '!computing'],
    background: ['checks', 'computing'],
  },
}

async function runWithTests(): Promise<Outcome> {
  const tier = process.argv.includes('--all') ? tiers.all : tiers.fast
  const foregroundRun = runTests(tier.foreground, 'foreground')
  const staticOutcome = await runAll(steps)
  const backgroundOutcome = await runTests(tier.background, 'background')
  const foregroundOutcome = await foregroundRun
  process.stdout.write(backgroundOutcome.output)
  return [foregroundOutcome, backgroundOutcome].reduce(mergeOutcomes, staticOutcome)
}

/** Runs two steps at a time, because a CI host may have only two cores. */
async function runAll(all: readonly Step[]): Promise<Outcome> {
  let next = 0
  let total: Outcome = { passed: 0, failures: [] }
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
  const { status, output } = await run(step.command, 'background')
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(1)
  process.stdout.write(`${status === 0 ? '✓' : '✗'} ${step.name} (${seconds} s)\n`)
  if (status === 0) return { passed: 1, failures: [] }
  process.stdout.write(`${output.trimEnd()}\n`)
  return { passed: 0, failures: [{ name: step.name, reason: output }] }
}

async function runTests(
  projects: readonly string[],
  mode: RunMode,
): Promise<Outcome & { readonly output: string }> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-gate-'))
  const report = join(directory, 'report.json')
  try {
    const { status, output } = await run(
      [
        tool('vitest/vitest.mjs'),
        ...['run', '--config', 'test/vitest.config.ts', '--reporter=default', '--reporter=json'],
        `--outputFile.json=${report}`,
        ...projects.map((project) => `--project=${project}`),
      ],
      mode,
    )
    const { passed, failures } = outcomeOfReport(readFileSync(report, 'utf8'), root)
    if (status === 0 || failures.length > 0) return { passed, failures, output }
    const reason = `Vitest exited with status ${status} although no test failed: see "Unhandled Errors" above.`
    return { passed, failures: [{ name: `the projects ${projects.join(', ')}`, reason }], output }
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

async function run(
  command: readonly string[],
  mode: RunMode,
): Promise<{ readonly status: number; readonly output: string }> {
  return new Promise((resolve, reject) => {
    let output = ''
    const niceness = mode === 'background' ? '19' : '0'
    const stdio = mode === 'background' ? 'pipe' : 'inherit'
    const child = spawn('nice', ['-n', niceness, process.execPath, ...command], {
      cwd: root,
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
