/**
 * Plants breaches of the rules that `npm run check` enforces, and checks that each is refused by the tool
 * that is there for it. They are planted together in one copy of the tree, so that every tool runs once.
 */
import { spawn } from 'node:child_process'
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'

const root = new URL('../..', import.meta.url).pathname
const copy = mkdtempSync(join(tmpdir(), 'sluice-bites-'))

/** Wrong only by `noUncheckedIndexedAccess`, so it shows that the project's options are in force. */
const wrongType = '/** Planted. */\n/** Planted. */\nexport const planted: number = [1][0]\n'

const breaches: Readonly<Record<string, string>> = {
  'src/core/replica/planted-host.ts':
    "/** Planted. */\nimport { readFileSync } from 'node:fs'\n/** Planted. */\nexport const planted = readFileSync\n",
  'src/core/replica/planted-clock.ts':
    '/** Planted. */\n/** Planted. */\nexport const startedAtMs = Date.now()\n',
  'src/engine/broker/planted-layer.ts':
    "/** Planted. */\nexport { target as planted } from '../client/planted-target.ts'\n",
  'src/engine/client/planted-target.ts': '/** Planted. */\nexport const target = 1\n',
  'src/engine/broker/planted-promise.ts':
    '/** Planted. */\nconst work = async (): Promise<void> => Promise.resolve()\n/** Planted. */\nexport function start(): void {\n  work()\n}\n',
  'src/engine/broker/planted-spread.ts':
    '/** Planted. */\n/** Planted. */\nexport const planted = { ...{ lingerMs: 1 }, ackMs: 2 }\n',
  'src/engine/broker/planted-type.ts': wrongType,
  'src/console/planted-type.ts': wrongType,
  'scripts/planted-type.ts': wrongType,
}

/** Tests have their own lint configuration. The file has a type error and a floating promise. */
const testBreach = {
  path: 'test/unit/planted-test.ts',
  text: `${wrongType}Promise.resolve()\n`,
}

/** Added to the end of a file that others use: nobody uses this part of it. */
const deadExport = {
  path: 'src/base/assert.ts',
  text: '\n/** Planted. */\nexport const plantedDead = 1\n',
}

const outputs = new Map<string, string>()

beforeAll(async () => {
  for (const name of ['src', 'scripts', 'test', 'proto', 'package.json', 'tsconfig.json'])
    cpSync(join(root, name), join(copy, name), { recursive: true })
  cpSync(join(root, '.gitignore'), join(copy, '.gitignore'))
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
  for (const [path, text] of Object.entries(breaches)) {
    mkdirSync(dirname(join(copy, path)), { recursive: true })
    writeFileSync(join(copy, path), text)
  }
  writeFileSync(join(copy, testBreach.path), testBreach.text)
  appendFileSync(join(copy, deadExport.path), deadExport.text)
  // The compiler's options are those of the gate; it has checked all other files there.
  const pure = { extends: './tsconfig.pure.json', include: ['../../src/core/replica/planted-*'] }
  writeFileSync(join(copy, 'scripts/lint/planted.json'), JSON.stringify(pure))
  const planted = Object.keys(breaches)
  const lint = 'scripts/lint'
  await Promise.all([
    run('lint', ['oxlint/bin/oxlint', '-c', `${lint}/oxlint.json`, '-f', 'unix', ...planted]).then(
      async () => run('knip', ['knip/bin/knip.js', '--config', `${lint}/knip.json`]),
    ),
    run('tests', ['oxlint/bin/oxlint', '-c', `${lint}/oxlint-tests.json`, testBreach.path]),
    run('layers', [
      'dependency-cruiser/bin/dependency-cruiser.mjs',
      ...['--config', `${lint}/layers.cjs`, ...planted],
    ]).then(async () => run('pure', ['typescript-7/bin/tsc', '-p', `${lint}/planted.json`])),
  ])
})

afterAll(() => {
  rmSync(copy, { recursive: true, force: true })
})

test('the core cannot import node:fs', () => {
  expect(outputs.get('layers')).toMatch(
    /base and core touch no host: src\/core\/replica\/planted-host\.ts/,
  )
  expect(outputs.get('pure')).toMatch(/planted-host\.ts.*error TS/)
})

test('the core cannot read the clock', () => {
  expect(linted('planted-clock.ts')).toContain('no-restricted-properties')
})

test('the broker cannot import the client', () => {
  expect(outputs.get('layers')).toMatch(/error engine\/broker imports only: .*planted-layer\.ts/)
})

test.each(['src/engine/broker', 'src/console', 'scripts'])('types are checked in %s', (folder) => {
  expect(linted(`${folder}/planted-type.ts`)).toContain('TS2322')
})

test('tests are linted, but not type-checked', () => {
  expect(outputs.get('tests')).toContain('no-floating-promises')
  expect(outputs.get('tests')).not.toContain('TS2322')
})

test('a promise cannot float', () => {
  expect(linted('planted-promise.ts')).toContain('no-floating-promises')
})

test('fields cannot hide from the compiler in a spread literal', () => {
  expect(linted('planted-spread.ts')).toContain('plain-fields')
})

test('an export that nobody uses is refused', () => {
  expect(outputs.get('knip')).toMatch(/plantedDead .*src\/base\/assert\.ts/)
})

function linted(name: string): string {
  const lines = (outputs.get('lint') ?? '').split('\n')
  return lines.filter((line) => line.includes(name)).join('\n')
}

async function run(name: string, command: readonly string[]): Promise<void> {
  const [script = '', ...rest] = command
  const child = spawn(process.execPath, [join(copy, 'node_modules', script), ...rest], {
    cwd: copy,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let output = ''
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const code = await new Promise<number | null>((resolve) => child.on('close', resolve))
  outputs.set(name, output)
  if (code === 0) throw new Error(`${name} found nothing wrong`)
}
