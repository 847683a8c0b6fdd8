/** Stores the results of `release-check.ts`, and decides whether a result holds on another commit. */
import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export interface Result {
  readonly command: string
  readonly commit: string
  readonly hasPassed: boolean
  readonly seconds: number
}

/** This file is committed, so that another clone can resume. */
const savedFile = 'scripts/release-results.json'
/** The version in a manifest or a chart, which changes last. A dependency's new version also changes its checksum. */
const versionLine = '^ *("version"|version|appVersion): "?[0-9]+[.][0-9]+[.][0-9]+'

/** Returns this clone's last result of the command, followed by the saved one. */
export function resultsOf(root: string, command: string): readonly Result[] {
  return [localPath(root, command), join(root, savedFile)]
    .filter((path) => existsSync(path))
    .flatMap((path) => JSON.parse(readFileSync(path, 'utf8')) as readonly Result[])
    .filter((result) => result.command === command)
}

export function recordResult(root: string, result: Result): void {
  write(localPath(root, result.command), [result])
}

export function saveResults(root: string, results: readonly Result[]): void {
  write(join(root, savedFile), results)
}

/** Without `inputs`, a result depends on every file except the saved results, and also on the version. */
export function holdsOn(
  commit: string,
  cwd: string,
  inputs: readonly string[] | undefined,
  result: Result,
): boolean {
  const scope = inputs ? ['-I', versionLine, '--', ...inputs] : ['--', `:!${savedFile}`]
  const diff = ['diff', '--no-ext-diff', result.commit, commit, ...scope]
  const { status, stdout } = spawnSync('git', diff, { cwd, encoding: 'utf8' })
  return status === 0 && stdout === ''
}

function localPath(root: string, command: string): string {
  return join(root, '.cache/release-check', `${hash('sha256', command)}.json`)
}

function write(path: string, results: readonly Result[]): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(`${path}.new`, `${JSON.stringify(results, undefined, 2)}\n`)
  renameSync(`${path}.new`, path)
}
