/**
 * Injects violations of the static checks in `npm run check`, and verifies that the responsible tool reports each one.
 * All violations go into one copy of the tree, so that each tool runs only once.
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
const copy = mkdtempSync(join(tmpdir(), 'sluice-violations-'))

/** This is an error only under `noUncheckedIndexedAccess`, so it shows that the project's compiler options apply. */
const wrongType = '/** Injected. */\n/** Injected. */\nexport const injected: number = [1][0]\n'

const target = '/** Injected. */\nexport const target = 1\n'
const importOf = (path: string): string => `/** Injected. */\nexport { target } from '${path}'\n`

const violations: Readonly<Record<string, string>> = {
  'src/log/partitions/core/injected-host.ts':
    "/** Injected. */\nimport { readFileSync } from 'node:fs'\n/** Injected. */\nexport const injected = readFileSync\n",
  'src/features/queues/core/injected-clock.ts':
    '/** Injected. */\n/** Injected. */\nexport const startedAtMs = Date.now()\n',
  'src/features/queues/core/injected-impure.ts': importOf('../../../client/injected-target.ts'),
  'src/log/broker/injected-layer.ts': importOf('../../client/injected-target.ts'),
  'src/features/postgres/sdk/injected-internals.ts': `${importOf('../../../client/injected-target.ts')}export const injected = (client: { connection: () => number }): number => client.connection()\n`,
  'src/client/injected-target.ts': target,
  'src/features/queues/core/injected-target.ts': target,
  'src/cluster/controller/injected-feature.ts': importOf(
    '../../features/queues/core/injected-target.ts',
  ),
  'src/log/broker/injected-feature.ts': importOf('../../features/queues/core/injected-target.ts'),
  'src/client/injected-feature.ts': importOf('../features/queues/core/injected-target.ts'),
  'src/features/streams/core/injected-neighbour.ts': importOf(
    '../../queues/core/injected-target.ts',
  ),
  'src/log/broker/injected-promise.ts':
    '/** Injected. */\nconst work = async (): Promise<void> => Promise.resolve()\n/** Injected. */\nexport function start(): void {\n  work()\n}\n',
  'src/log/broker/injected-spread.ts':
    '/** Injected. */\n/** Injected. */\nexport const injected = { ...{ lingerMs: 1 }, ackMs: 2 }\n',
  'src/log/broker/injected-type.ts': wrongType,
  'src/console/injected-type.ts': wrongType,
  'scripts/injected-type.ts': wrongType,
}

/** Tests have their own lint configuration. The file has a type error and a floating promise. */
const testViolation = {
  path: 'test/unit/injected-test.ts',
  text: `${wrongType}Promise.resolve()\n`,
}

/** An unused export, appended to a file that is otherwise in use. */
const deadExport = {
  path: 'src/base/assert.ts',
  text: '\n/** Injected. */\nexport const injectedDead = 1\n',
}

const outputs = new Map<string, string>()

beforeAll(async () => {
  for (const name of ['src', 'scripts', 'test', 'proto', 'package.json', 'tsconfig.json'])
    cpSync(join(root, name), join(copy, name), { recursive: true })
  cpSync(join(root, '.gitignore'), join(copy, '.gitignore'))
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
  for (const [path, text] of Object.entries(violations)) {
    mkdirSync(dirname(join(copy, path)), { recursive: true })
    writeFileSync(join(copy, path), text)
  }
  writeFileSync(join(copy, testViolation.path), testViolation.text)
  appendFileSync(join(copy, deadExport.path), deadExport.text)
  // Use the project's compiler options, but only on the injected files. The static checks cover all other files.
  const pure = {
    extends: './tsconfig.pure.json',
    include: ['../../src/log/partitions/core/injected-*'],
  }
  writeFileSync(join(copy, 'scripts/lint/injected.json'), JSON.stringify(pure))
  const injected = Object.keys(violations)
  const lint = 'scripts/lint'
  await Promise.all([
    run('lint', ['oxlint/bin/oxlint', '-c', `${lint}/oxlint.json`, '-f', 'unix', ...injected]).then(
      async () => run('knip', ['knip/bin/knip.js', '--config', `${lint}/knip.json`]),
    ),
    run('tests', ['oxlint/bin/oxlint', '-c', `${lint}/oxlint-tests.json`, testViolation.path]),
    run('layers', [
      'dependency-cruiser/bin/dependency-cruiser.mjs',
      ...['--config', `${lint}/layers.cjs`, ...injected],
    ]).then(async () => run('pure', ['typescript/bin/tsc', '-p', `${lint}/injected.json`])),
  ])
})

afterAll(() => {
  rmSync(copy, { recursive: true, force: true })
})

test('the core cannot import node:fs', () => {
  expect(outputs.get('layers')).toMatch(/imports no Node\.js or npm modules: .*injected-host\.ts/)
  expect(outputs.get('pure')).toMatch(/injected-host\.ts.*error TS/)
})

test('the core cannot read the clock', () => {
  expect(linted('injected-clock.ts')).toContain('no-restricted-properties')
})

test('a connector cannot use the internals of the SDK', () => {
  expect(outputs.get('layers')).toMatch(/only through the public SDK: .*injected-internals\.ts/)
  expect(linted('injected-internals.ts')).toContain('no-restricted-properties')
})

test('the broker cannot import the client', () => {
  expect(outputs.get('layers')).toMatch(/error log imports only: .*injected-layer\.ts/)
})

test('the core of a feature cannot import code that is not pure', () => {
  expect(outputs.get('layers')).toMatch(/protocol logic is pure.*injected-impure\.ts/)
})

test.each(['cluster/controller', 'log/broker', 'client'])(
  '%s cannot import a feature',
  (directory) => {
    expect(outputs.get('layers')).toContain(
      `import a feature: src/${directory}/injected-feature.ts`,
    )
  },
)

test('a feature cannot import the internals of another', () => {
  expect(outputs.get('layers')).toMatch(/uses another only through.*injected-neighbour\.ts/)
})

test.each(['src/log/broker', 'src/console', 'scripts'])('types are checked in %s', (directory) => {
  expect(linted(`${directory}/injected-type.ts`)).toContain('TS2322')
})

test('tests are linted, but not type-checked', () => {
  expect(outputs.get('tests')).toContain('no-floating-promises')
  expect(outputs.get('tests')).not.toContain('TS2322')
})

test('a floating promise is reported', () => {
  expect(linted('injected-promise.ts')).toContain('no-floating-promises')
})

test('a spread object literal, which hides fields from the compiler, is reported', () => {
  expect(linted('injected-spread.ts')).toContain('no-spread-literal')
})

test('an unused export is reported', () => {
  expect(outputs.get('knip')).toMatch(/injectedDead .*src\/base\/assert\.ts/)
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
  if (code === 0) throw new Error(`${name} reported no violation`)
}
