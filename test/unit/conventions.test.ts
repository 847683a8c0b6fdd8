/** Checks the repository conventions that no other tool enforces. A failing test lists the offending files. */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { expect, test } from 'vitest'

const root = new URL('../..', import.meta.url).pathname
const self = 'test/unit/conventions.test.ts'

/** The files that git would commit: tracked files and new ones that are not ignored. */
const files = spawnSync('git', ['ls-files', '-co', '--exclude-standard'], { cwd: root })
  .stdout.toString()
  .split('\n')
  .filter((file) => file !== '' && existsSync(join(root, file)))
const textFiles = files.filter((file) =>
  /\.(tsx?|js|cjs|sh|md|proto|properties|yaml|json)$/.test(file),
)
const generated = 'src/protocol/grpc/messages.ts'
const sources = textFiles.filter((file) => /\.tsx?$/.test(file) && file !== generated)

function textOf(file: string): string {
  return readFileSync(join(root, file), 'utf8')
}

function filesMatching(pattern: RegExp, candidates: readonly string[]): readonly string[] {
  return candidates.filter((file) => file !== self && pattern.test(textOf(file)))
}

test('the source files are found', () => {
  expect(sources.length).toBeGreaterThan(50)
})

test('no file or directory has a generic name such as utils', () => {
  const banned = /(^|\/)(utils?|helpers?|common|misc|shared|stuff)(\.[a-z]+|\/|$)/
  expect(files.filter((file) => banned.test(file))).toEqual([])
})

test('file names are kebab-case', () => {
  const names = sources.filter(
    (file) => !/^[a-z0-9]+(-[a-z0-9]+)*(\.[a-z]+)*\.tsx?$/.test(basename(file)),
  )
  expect(names).toEqual([])
})

test('every directory at the top of the source and of its main parts has a README of at most 90 lines', () => {
  const parents = ['src', 'src/cluster', 'src/log', 'src/protocol', 'src/features']
  const directories = parents.flatMap((parent) =>
    readdirSync(join(root, parent))
      .map((name) => `${parent}/${name}`)
      .filter((path) => sources.some((file) => file.startsWith(`${path}/`))),
  )
  const readmes = [...directories, 'src', 'cluster', 'test']
  expect(readmes.filter((directory) => !existsSync(join(root, directory, 'README.md')))).toEqual([])
  const long = files.filter(
    (file) => /^src\/.*README\.md$/.test(file) && textOf(file).split('\n').length > 90,
  )
  expect(long).toEqual([])
})

test('no source file has a to-do marker or disables type checking', () => {
  expect(filesMatching(/\b(TODO|FIXME|XXX|HACK)\b|@ts-(ignore|nocheck)/, sources)).toEqual([])
})

test('no test is skipped or focused', () => {
  const tests = sources.filter((file) => file.startsWith('test/'))
  expect(filesMatching(/\b(it|test|describe)\.(skip|only|todo|fails)\b/, tests)).toEqual([])
})

test('every source file opens with a header comment', () => {
  const offending = sources.filter(
    (file) => file.startsWith('src/') && !textOf(file).startsWith('/**'),
  )
  expect(offending).toEqual([])
})

test('a lint rule is disabled only with a reason on the same line', () => {
  const offending = /eslint-disable(?!.* -- \S)/
  expect(filesMatching(offending, sources)).toEqual([])
})

test('no file contains a host-specific path or a registry host name', () => {
  const paths = new RegExp(['/wo', 'rk/|/ro', 'ot/|/ho', 'me/[a-z]|\\.lib', 'rary'].join(''))
  const lock = files.filter((file) => basename(file) === 'package-lock.json')
  expect(filesMatching(paths, textFiles)).toEqual([])
  expect(filesMatching(/"resolved": "http/, lock)).toEqual([])
  expect(filesMatching(/registry\.[a-z]+\.[a-z]+/, [...textFiles, ...lock, '.npmrc'])).toEqual([])
})

test('every dependency is pinned to one exact version', () => {
  const packageJson = JSON.parse(textOf('package.json')) as Record<string, Record<string, string>>
  const versions = Object.entries({
    ...packageJson['dependencies'],
    ...packageJson['devDependencies'],
  })
  expect(versions.filter(([, version]) => !/^(npm:\w+@)?\d+\.\d+\.\d+$/.test(version))).toEqual([])
})

test('every script that package.json names exists', () => {
  const packageJson = JSON.parse(textOf('package.json')) as { scripts: Record<string, string> }
  const named = Object.values(packageJson.scripts).flatMap(
    (line) => line.match(/\S+\.(ts|js)\b/g) ?? [],
  )
  expect(named.filter((file) => !existsSync(join(root, file)))).toEqual([])
})

test('unit and integration test directories mirror the directories that they test', () => {
  const units = sources.filter((file) => /^test\/(unit|integration)\//.test(file) && file !== self)
  const orphans = units.filter((file) => {
    // Integration tests span a component, such as `log/broker`, and are grouped by feature below it.
    const depth = file.startsWith('test/integration/') ? 2 : Infinity
    const directory = dirname(file)
      .split('/')
      .slice(2, 2 + depth)
      .join('/')
    const subject = { deployment: 'cluster', scripts: 'scripts' }[directory] ?? `src/${directory}`
    const paths = [subject, directory.replace(/^sim/, 'test/sim/scenarios')]
    return !paths.some((path) => existsSync(join(root, path)))
  })
  expect(orphans).toEqual([])
})
