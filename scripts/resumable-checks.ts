/** Runs named shell commands, and records each result with its commit, so that `release-check.ts` can resume. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Check {
  readonly command: string
  /** Git pathspecs. A result holds on every commit that has the same such files. Default: only on its own commit. */
  readonly inputs?: readonly string[]
}

interface Result {
  readonly command: string
  readonly commit: string
  readonly hasPassed: boolean
  readonly seconds: number
}

/** The version in a manifest or a chart, which changes last. A dependency's new version also changes its checksum. */
const versionLine = '^ *("version"|version|appVersion): "?[0-9]+[.][0-9]+[.][0-9]+'

/** Runs the checks in `args`, or all, unless they have a pass that holds on this commit. `--status` runs none. */
export function runResumable(
  checks: Readonly<Record<string, Check>>,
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
  const hasChanged = (): boolean => git('status', '--porcelain') !== '' || head() !== commit
  const rejection = {
    status: 2,
    summary: `The checkout differs from ${commit}. Commit or discard the changes, then run this again.`,
  }
  if (!args.includes('--status') && hasChanged()) return rejection
  const directory = join(root, '.cache/release-check')
  const pathOf = (name: string): string => join(directory, `${name}.json`)
  const stateOf = (name: string, check: Check): { isDone: boolean; text: string } => {
    if (!existsSync(pathOf(name))) return { isDone: false, text: 'not run' }
    const result = JSON.parse(readFileSync(pathOf(name), 'utf8')) as Result
    const text = `${result.hasPassed ? 'passed' : 'FAILED'} on ${result.commit} in ${result.seconds} s`
    return holdsOn(commit, root, check, result)
      ? { isDone: result.hasPassed, text }
      : { isDone: false, text: `not run (${text})` }
  }
  for (const [name, check] of Object.entries(checks)) {
    const isSelected = args.length === 0 || (args.includes(name) && !args.includes('--status'))
    if (!isSelected || stateOf(name, check).isDone) continue
    console.log(`\n=== ${name}: ${check.command}`)
    const result = runCheck(check, root, commit)
    if (hasChanged()) return rejection
    mkdirSync(directory, { recursive: true })
    writeFileSync(`${pathOf(name)}.new`, JSON.stringify(result))
    renameSync(`${pathOf(name)}.new`, pathOf(name))
  }
  const states = Object.entries(checks).map(([name, check]) => ({ name, ...stateOf(name, check) }))
  const rows = states.map(({ name, text }) => `${name.padEnd(26)}${text}`)
  const doneCount = states.filter(({ isDone }) => isDone).length
  const total = `${doneCount} of ${names.length} checks have passed for ${commit}.`
  return { status: doneCount === names.length ? 0 : 1, summary: [...rows, total].join('\n') }
}

function runCheck({ command }: Check, cwd: string, commit: string): Result {
  const startedAtMs = performance.now()
  const { status } = spawnSync('bash', ['-c', command], { cwd, stdio: 'inherit' })
  const seconds = Math.round((performance.now() - startedAtMs) / 1000)
  return { command, commit, hasPassed: status === 0, seconds }
}

function holdsOn(commit: string, cwd: string, { command, inputs }: Check, result: Result): boolean {
  if (result.command !== command) return false
  if (inputs === undefined) return result.commit === commit
  const diff = ['diff', '--no-ext-diff', '-I', versionLine, result.commit, commit, '--', ...inputs]
  const { status, stdout } = spawnSync('git', diff, { cwd, encoding: 'utf8' })
  return status === 0 && stdout === ''
}
