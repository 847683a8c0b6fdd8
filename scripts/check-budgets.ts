/**
 * Runs shell commands within time budgets, for `release-check.ts`. No command outlives the deadline of the whole run.
 * Results are kept in `.cache`, so that a second run on the same commit continues where the first one stopped.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** What a check draws its commands from. */
export interface Sample {
  readonly seed: number
  /** The time that the commands should take together. */
  readonly minutes: number
}

export interface Check {
  readonly name: string
  /** Its share of the run, on two cores. */
  readonly minutes: number
  /** The first command always runs. Each further one runs only if it is likely to end within the sample's time. */
  readonly commands: (sample: Sample) => readonly string[]
}

export interface RunOptions {
  readonly root: string
  readonly seed: number
  /** The checks to run, even if they have passed. If empty, all that have not passed on this commit. */
  readonly names: readonly string[]
  /** The deadline of the whole run. */
  readonly minutesMax: number
  /** Replaces the time of each sample. */
  readonly sampleMinutes?: number | undefined
  readonly print: (line: string) => void
}

interface Result {
  readonly seed: number
  readonly seconds: number
  readonly ranCount: number
  readonly commandCount: number
  readonly failures: readonly string[]
}

type Results = Readonly<Record<string, Result | undefined>>

/** A command that is stopped has this long to remove its containers and files. */
const cleanupMsMax = 30_000
/** Beyond twice its budget, a check gets this long for downloads and builds. Then it counts as hung. */
const setupMinutes = 5
const timeoutStatus = 124

/** Returns the exit status: 0 if the selected checks have passed, 1 if not, and 2 if the checkout has changes. */
export async function runChecks(checks: readonly Check[], options: RunOptions): Promise<number> {
  const { root, names, seed, print } = options
  const deadlineMs = performance.now() + options.minutesMax * 60_000
  const commit = commitOf(root)
  const hasChanged = (): boolean =>
    git(root, 'status', '--porcelain') !== '' || commitOf(root) !== commit
  const selected = checks.filter(({ name }) => names.length === 0 || names.includes(name))
  let results = readResults(root)
  const pending = selected.filter(({ name }) => names.length > 0 || !hasPassed(results[name]))
  for (const [index, check] of pending.entries()) {
    const leftMinutes = (deadlineMs - performance.now()) / 60_000
    if (leftMinutes <= 0 || hasChanged()) break
    // When the run is behind schedule, all remaining samples shrink by the same factor.
    const pace = Math.min(1, leftMinutes / totalMinutes(pending.slice(index)))
    const minutes = options.sampleMinutes ?? check.minutes * pace
    const limitMinutes = Math.min(leftMinutes, 2 * Math.max(minutes, check.minutes) + setupMinutes)
    const result = await runCheck(check, { seed, minutes }, limitMinutes, options)
    if (hasChanged()) break
    results = { ...results, [check.name]: result }
    writeResults(root, results)
  }
  if (hasChanged()) {
    print(
      `The checkout differs from ${commit}. Commit or discard the changes, then run this again.`,
    )
    return 2
  }
  printResults(checks, root, print)
  return selected.every(({ name }) => hasPassed(results[name])) ? 0 : 1
}

export function totalMinutes(checks: readonly Check[]): number {
  return checks.reduce((sum, { minutes }) => sum + minutes, 0)
}

/** Prints the results on the current commit, and returns whether every check has passed. */
export function printResults(
  checks: readonly Check[],
  root: string,
  print: RunOptions['print'],
): boolean {
  const results = readResults(root)
  for (const { name, minutes } of checks) {
    print(name.padEnd(18) + describe(results[name], minutes))
    for (const failure of results[name]?.failures ?? []) print(`  ${failure}`)
  }
  const passedCount = checks.filter(({ name }) => hasPassed(results[name])).length
  print(`${passedCount} of ${checks.length} checks have passed for ${commitOf(root)}.`)
  return passedCount === checks.length
}

async function runCheck(
  check: Check,
  sample: Sample,
  limitMinutes: number,
  { root, print }: RunOptions,
): Promise<Result> {
  const startedAtMs = performance.now()
  const elapsedMs = (): number => performance.now() - startedAtMs
  const commands = check.commands(sample)
  const failures: string[] = []
  let ranCount = 0
  let longestMs = 0
  for (const command of commands) {
    const beforeMs = elapsedMs()
    const fits = beforeMs + longestMs < Math.min(sample.minutes, limitMinutes) * 60_000
    if (ranCount > 0 && !fits) break
    print(`\n=== ${check.name}, seed ${sample.seed}: ${command}`)
    const status = await runCommand(command, root, limitMinutes * 60_000 - beforeMs)
    if (status !== 0)
      failures.push(`${status === timeoutStatus ? 'timed out' : 'failed'}: ${command}`)
    ranCount += 1
    longestMs = Math.max(longestMs, elapsedMs() - beforeMs)
  }
  const seconds = Math.round(elapsedMs() / 1000)
  return { seed: sample.seed, seconds, ranCount, commandCount: commands.length, failures }
}

/** `timeout` gives the command its own process group, and signals the whole group. */
async function runCommand(command: string, cwd: string, limitMs: number): Promise<number> {
  const cleanupMs = Math.min(cleanupMsMax, limitMs / 2)
  // A limit of 0 would disable the timeout.
  const seconds = (ms: number): string => (Math.max(1, ms) / 1000).toFixed(3)
  const limits = [`--kill-after=${seconds(cleanupMs)}`, seconds(limitMs - cleanupMs)]
  const child = spawn('timeout', [...limits, 'bash', '-c', command], {
    cwd,
    stdio: ['ignore', 'inherit', 'inherit'],
  })
  // Ctrl-C does not reach that group.
  const interrupt = (signal: NodeJS.Signals): void => {
    child.kill(signal)
    child.once('exit', () => process.exit(1))
  }
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  await once(child, 'close')
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
  return child.exitCode ?? timeoutStatus
}

function hasPassed(result: Result | undefined): boolean {
  return result?.failures.length === 0
}

function describe(result: Result | undefined, budgetMinutes: number): string {
  if (result === undefined) return 'not run'
  const { seconds, seed, ranCount, commandCount } = result
  const verdict = hasPassed(result) ? 'passed' : 'FAILED'
  const parts = commandCount > 1 ? `, ${ranCount} of ${commandCount} parts` : ''
  return `${verdict} in ${seconds} s of ${budgetMinutes * 60} s, seed ${seed}${parts}`
}

function readResults(root: string): Results {
  const path = resultsPath(root)
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Results) : {}
}

function writeResults(root: string, results: Results): void {
  const path = resultsPath(root)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, `${JSON.stringify(results, undefined, 2)}\n`)
}

function resultsPath(root: string): string {
  return join(root, '.cache/release-check', `${commitOf(root)}.json`)
}

function commitOf(root: string): string {
  return git(root, 'rev-parse', '--short=8', 'HEAD')
}

function git(cwd: string, ...args: readonly string[]): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8' }).trim()
}
