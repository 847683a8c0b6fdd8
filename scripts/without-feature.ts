/**
 * Proves that features can be deleted: `node scripts/without-feature.ts [--types] NAME...`. For each name, it copies
 * the checkout, and deletes that feature, the features that use it, and their lines in the lists. The rest must pass the
 * type check and, without `--types`, build and pass the quickstart. The name `all` deletes all features together, and
 * `each` stands for the names of all features.
 */
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  globSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const root = fileURLToPath(new URL('..', import.meta.url))
const copied = ['src', 'proto', 'cluster', 'scripts', 'package.json', 'tsconfig.json']
/** The lists of features, and the build's lists of entry points and thread programs. */
const lists = ['src/features/*.{ts,tsx}', 'scripts/entry/*.js']
const features = readdirSync(join(root, 'src/features'), { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name)

const tsc = ['node_modules/typescript/bin/tsc', '--singleThreaded', '--skipLibCheck', '--noEmit']
const typeChecks = [
  [...tsc, '-p', '.'],
  [...tsc, '-p', 'src'],
]
const build = ['--eval', "await (await import('./scripts/entry/build.js')).build()"]

const { values, positionals } = parseArgs({
  options: { types: { type: 'boolean', default: false } },
  allowPositionals: true,
})
const names = positionals.flatMap((name) => (name === 'each' ? features : [name]))
if (names.length === 0 || names.some((name) => name !== 'all' && !features.includes(name))) {
  console.error(`Name the features to delete: all, each, or any of ${features.join(', ')}.`)
  process.exit(2)
}
for (const name of names) {
  const deleted = name === 'all' ? features : withUsers(name)
  const works = worksWithout(deleted)
  console.log(`${works ? '✓' : '✗'} without ${deleted.join(', ')}`)
  if (!works) process.exitCode = 1
}

/** Returns the feature and all that use it, directly or through another. */
function withUsers(feature: string): readonly string[] {
  const found = new Set([feature])
  for (const used of found) for (const user of features) if (uses(user, used)) found.add(user)
  return [...found]
}

function uses(user: string, used: string): boolean {
  return globSync(`src/features/${user}/**/*.{ts,tsx}`, { cwd: root }).some((file) =>
    readFileSync(join(root, file), 'utf8')
      .matchAll(/'(\.\.\/[^']+)'/g)
      .some(([, path = '']) => join(dirname(file), path).startsWith(`src/features/${used}/`)),
  )
}

function worksWithout(deleted: readonly string[]): boolean {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'sluice-without-'))
  for (const path of copied) cpSync(join(root, path), join(copy.path, path), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(copy.path, 'node_modules'))
  for (const name of deleted) rmSync(join(copy.path, 'src/features', name), { recursive: true })
  for (const list of globSync(lists, { cwd: copy.path })) {
    const path = join(copy.path, list)
    writeFileSync(path, withoutLinesOf(deleted, readFileSync(path, 'utf8')))
  }
  const commands = values.types ? typeChecks : [...typeChecks, build, ['scripts/quickstart.ts']]
  return commands.every(
    (args) => spawnSync(process.execPath, args, { cwd: copy.path, stdio: 'inherit' }).status === 0,
  )
}

/** Removes the lines that contain a path into one of the features, and those that use a name imported from there. */
function withoutLinesOf(deleted: readonly string[], list: string): string {
  const path = new RegExp(`(\\./|features/)(${deleted.join('|')})/`)
  const lines = list.split('\n')
  const imported = new Set(
    lines
      .filter((line) => line.startsWith('import ') && path.test(line))
      .flatMap((line) => [...line.matchAll(/(\w+)(?=,| \}| from)/g)].map(([name]) => name)),
  )
  const isComment = (line: string): boolean => /^\s*(\/[/*]|\*)/.test(line)
  const usesImported = (line: string): boolean =>
    line
      .replaceAll(/'[^']*'/g, '')
      .split(/\W+/)
      .some((word) => imported.has(word))
  return lines
    .filter((line) => isComment(line) || !(path.test(line) || usesImported(line)))
    .join('\n')
}
