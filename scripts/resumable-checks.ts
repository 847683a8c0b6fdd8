/** Runs named shell commands, and records each result with its commit, so that `release-check.ts` can resume. */
import { execFileSync, spawnSync } from 'node:child_process'
import { holdsOn, recordResult, type Result, resultsOf, saveResults } from './check-results.ts'

export interface Check {
  readonly command: string
  /** The command runs once with each of these as its last argument, and each run has its own result. */
  readonly parts?: readonly string[]
  /** Git pathspecs. A result holds on every commit that has the same such files. Default: all files. */
  readonly inputs?: readonly string[]
}

interface Run extends Check {
  readonly name: string
  /** `NAME` or `NAME:PART`. */
  readonly id: string
}

/**
 * Runs the checks or parts in `args`, or all, unless they have a pass that holds on this commit. `--status` runs none.
 * Nor does `--save`, which writes the results that hold to a tracked file.
 */
export function runResumable(
  checks: Readonly<Record<string, Check>>,
  root: string,
  args: readonly string[],
): { readonly status: number; readonly summary: string } {
  const names = Object.keys(checks)
  const runs = Object.entries(checks).flatMap(([name, check]) => runsOf(name, check))
  const known = ['--status', '--save', ...names, ...runs.map(({ id }) => id)]
  const unknown = args.find((arg) => !known.includes(arg))
  if (unknown !== undefined) return { status: 2, summary: usage(unknown, names, runs) }
  const git = (...words: string[]): string =>
    execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim()
  const head = (): string => git('rev-parse', '--short=8', 'HEAD')
  const commit = head()
  const hasChanged = (): boolean => git('status', '--porcelain') !== '' || head() !== commit
  const rejection = {
    status: 2,
    summary: `The checkout differs from ${commit}. Commit or discard the changes, then run this again.`,
  }
  const runsNone = args.includes('--status') || args.includes('--save')
  if (!runsNone && hasChanged()) return rejection
  const resultOf = ({ command, inputs }: Run): Result | undefined =>
    resultsOf(root, command).find((result) => holdsOn(commit, root, inputs, result))
  for (const run of runsNone ? [] : runs) {
    const isSelected = args.length === 0 || args.includes(run.name) || args.includes(run.id)
    if (!isSelected || resultOf(run)?.hasPassed === true) continue
    const result = execute(run, root, commit)
    if (hasChanged()) return rejection
    recordResult(root, result)
  }
  if (args.includes('--save'))
    saveResults(
      root,
      runs.flatMap((run) => resultOf(run) ?? []),
    )
  const states = names.map((name) => {
    const own = runs.filter((run) => run.name === name)
    const results = own.flatMap((run) => resultOf(run) ?? [])
    const earlier = own.flatMap(({ command }) => resultsOf(root, command).slice(0, 1))
    const isOutdated = results.length === 0 && earlier.length > 0
    const text = isOutdated
      ? `not run (${describe(earlier, own.length)})`
      : describe(results, own.length)
    return { row: name.padEnd(26) + text, isDone: passCountOf(results) === own.length }
  })
  const doneCount = states.filter(({ isDone }) => isDone).length
  const total = `${doneCount} of ${names.length} checks have passed for ${commit}.`
  const summary = [...states.map(({ row }) => row), total].join('\n')
  return { status: doneCount === names.length ? 0 : 1, summary }
}

function runsOf(name: string, check: Check): readonly Run[] {
  const { command, parts } = check
  if (parts === undefined) return [{ ...check, name, id: name }]
  return parts.map((part) => ({
    ...check,
    name,
    id: `${name}:${part}`,
    command: `${command} ${part}`,
  }))
}

function usage(unknown: string, names: readonly string[], runs: readonly Run[]): string {
  const parts = runs.filter(({ name }) => unknown.startsWith(`${name}:`)).map(({ id }) => id)
  const choices = parts.length > 0 ? parts : names
  return `There is no check ${unknown}. Pass --status, --save, or any of: ${choices.join(', ')}.`
}

function execute({ id, command }: Run, cwd: string, commit: string): Result {
  console.log(`\n=== ${id}: ${command}`)
  const startedAtMs = performance.now()
  const { status } = spawnSync('bash', ['-c', command], { cwd, stdio: 'inherit' })
  const seconds = Math.round((performance.now() - startedAtMs) / 1000)
  return { command, commit, hasPassed: status === 0, seconds }
}

function passCountOf(results: readonly Result[]): number {
  return results.filter(({ hasPassed }) => hasPassed).length
}

function describe(results: readonly Result[], runCount: number): string {
  if (results.length === 0) return 'not run'
  const passCount = passCountOf(results)
  const progress = passCount === runCount ? 'passed' : 'incomplete'
  const verdict = passCount < results.length ? 'FAILED' : progress
  const commits = [...new Set(results.map(({ commit }) => commit))].join(', ')
  const seconds = results.reduce((sum, result) => sum + result.seconds, 0)
  const parts = runCount > 1 ? `, ${passCount} of ${runCount} parts passed` : ''
  return `${verdict} on ${commits} in ${seconds} s${parts}`
}
