/** Runs named shell commands, and records each result with its commit, so that `release-check.ts` can resume. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

type Results = Record<
  string,
  { readonly commit: string; readonly hasPassed: boolean; readonly seconds: number }
>

/** Runs the checks in `args`, or all, unless they have passed on this commit. `--status` runs none. */
export function runResumable(
  checks: Readonly<Record<string, string>>,
  root: string,
  args: readonly string[],
): { readonly status: number; readonly summary: string } {
  const names = Object.keys(checks)
  const unknown = args.find((arg) => arg !== '--status' && !names.includes(arg))
  if (unknown !== undefined)
    return {
      status: 2,
      summary: `There is no check ${unknown}. Pass --status, or any of: ${names.join(', ')}.`,
    }
  const git = (...words: string[]): string =>
    execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim()
  const head = (): string => git('rev-parse', '--short=8', 'HEAD')
  const commit = head()
  const path = join(root, '.cache/release-check.json')
  const results = (existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}) as Results
  const isDone = (name: string): boolean =>
    results[name]?.commit === commit && results[name].hasPassed
  for (const [name, command] of Object.entries(checks)) {
    if (isDone(name) || args.includes('--status') || (args.length > 0 && !args.includes(name)))
      continue
    if (git('status', '--porcelain') !== '' || head() !== commit)
      return {
        status: 2,
        summary: `The checkout differs from ${commit}. Commit or discard the changes, then run this again.`,
      }
    console.log(`\n=== ${name}: ${command}`)
    const startedAtMs = performance.now()
    const { status } = spawnSync('bash', ['-c', command], { cwd: root, stdio: 'inherit' })
    results[name] = {
      commit,
      hasPassed: status === 0,
      seconds: Math.round((performance.now() - startedAtMs) / 1000),
    }
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(`${path}.new`, JSON.stringify(results))
    renameSync(`${path}.new`, path)
  }
  const rows = names.map((name) => `${name.padEnd(18)}${describeResult(results[name], commit)}`)
  const total = `${names.filter(isDone).length} of ${names.length} checks have passed on ${commit}.`
  return { status: names.every(isDone) ? 0 : 1, summary: [...rows, total].join('\n') }
}

function describeResult(result: Results[string] | undefined, commit: string): string {
  if (result === undefined) return 'not run'
  const text = `${result.hasPassed ? 'passed' : 'FAILED'} on ${result.commit} in ${result.seconds} s`
  return result.commit === commit ? text : `not run (${text})`
}
