/**
 * Tests the package as users install it, in an empty project outside the repository. CI packs a copy of the checkout,
 * as publishing does. `npm run interop` has npm build it from a git URL instead, which installs the build tools and
 * runs the same script.
 */
import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { brokenLinks } from '../../scripts/docs/links.ts'
import { sample } from '../sample.ts'

const root = new URL('../..', import.meta.url).pathname
const tempDir = mkdtempSync(join(tmpdir(), 'sluice-installed-'))
const checkout = join(tempDir, 'checkout')
const isFromGit = process.env['INTEROP'] === 'all'
const bundler = 'esbuild@0.28.2'
const guide = readFileSync(join(root, 'docs/start/installation.md'), 'utf8')
const documentedBanner = /--banner:js="(.*)"/.exec(guide)?.[1] ?? ''
const env = { ...process.env, PATH: `${dirname(process.execPath)}:${process.env['PATH'] ?? ''}` }

/** Produces and consumes in each schema format. The library for a format must not be loaded before its first use. */
const schemaProgram = `const { Client, serde, topic } = require('sluice')
  const loaded = Object.keys(require.cache).filter((path) => /node_modules.(avsc|ajv|@bufbuild)/.test(path))
  console.log('loaded at the start: ' + loaded.length)
  const formats = {
    avro: serde.avro({ type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] }),
    protobuf: serde.protobuf('syntax = "proto3"; message Order { string item = 1; }'),
    json: serde.json({ type: 'object', required: ['item'] }, { registry: true }),
  }
  async function main() {
    const client = new Client({ bootstrap: process.argv[2] })
    for (const [name, value] of Object.entries(formats)) {
      await client.admin.createTopic(name, { ifNotExists: true })
      await client.producer().send(topic(name, { value }), { value: { item: 'tea' } })
      for await (const record of client.consumer({ from: 'earliest' }).subscribe(topic(name, { value }))) {
        console.log(record.value.item)
        break
      }
    }
    await client.close()
  }
  main()`

/** Runs a job in a thread of each kind of module. The first attempt waits, which needs the class of its error. */
const threadProgram = `const { Client } = require('sluice')
  async function main() {
    await using client = new Client({ bootstrap: process.argv[2] })
    for (const name of ['handler.mjs', 'handler.cjs']) {
      const queue = await client.jobs(name, { results: true, retry: { attempts: 1 } })
      await using worker = queue.work(require('node:url').pathToFileURL(name))
      console.log(await (await queue.add('tea')).result())
    }
  }
  main()`
const threadHandler = `({ value }) => {
  if (!globalThis.hasWaited && (globalThis.hasWaited = true)) throw new RetryAfterError(0, { usesAttempt: false })
  return value
}`

function run(cwd: string, command: string, args: readonly string[], more = {}): string {
  return execFileSync(command, args, {
    cwd,
    env: { ...env, ...more },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  })
}

beforeAll(() => {
  mkdirSync(checkout)
  const listed = run(root, 'git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'])
  const names = listed
    .split('\0')
    .filter((name) => /^(src|proto|cluster|docs|scripts|test\/(bench|examples)|[^/]+$)/.test(name))
  const archive = join(tempDir, 'files.tar')
  run(root, 'tar', ['--ignore-failed-read', '-cf', archive, ...names])
  run(checkout, 'tar', ['-xf', archive])
  if (isFromGit) commit()
  else linkPackages()
})

/**
 * Links the checkout's `node_modules` into the copy. Removes `postpack`, which would recreate the link to the `sluice`
 * command while other tests use it.
 */
function linkPackages(): void {
  const path = join(checkout, 'package.json')
  const fields = JSON.parse(readFileSync(path, 'utf8')) as { scripts: { postpack?: string } }
  delete fields.scripts.postpack
  writeFileSync(path, JSON.stringify(fields))
  symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'))
}

/**
 * Commits the copy to a new repository. Only the build tools stay as dev dependencies: the rest take minutes to
 * install.
 */
function commit(): void {
  const path = join(checkout, 'package.json')
  const fields = JSON.parse(readFileSync(path, 'utf8')) as {
    devDependencies: Record<string, string>
  }
  const tools = [
    'typescript',
    '@types/node',
    'rolldown',
    'preact',
    '@preact/signals',
    'uplot',
    '@opentelemetry/api',
  ].map((tool) => [tool, fields.devDependencies[tool]] as const)
  const devDependencies = Object.fromEntries<string | undefined>(tools)
  writeFileSync(path, JSON.stringify({ ...fields, devDependencies }))
  run(checkout, 'git', ['init', '--quiet'])
  run(checkout, 'git', ['add', '--all'])
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost']
  run(checkout, 'git', [...author, 'commit', '--quiet', '--no-verify', '--message', 'as it is'])
}

/** Creates an empty project, runs `npm install` in it, and returns its path. */
function projectWith(name: string, args: readonly string[]): string {
  const path = join(tempDir, name)
  mkdirSync(path)
  writeFileSync(join(path, 'package.json'), '{ "private": true }')
  run(path, 'npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', ...args])
  return path
}

afterAll(() => {
  rmSync(tempDir, { recursive: true, force: true })
})

test('without optional packages, the README’s program runs when imported, required and bundled', async () => {
  const origin = isFromGit ? `git+file://${checkout}` : checkout
  const tarball = run(tempDir, 'npm', ['pack', '--silent', '--prefer-offline', origin]).trim()
  const project = projectWith('project', ['--omit=optional', join(tempDir, tarball)])
  const command = join(project, 'node_modules/.bin/sluice')
  const sluice = (...args: string[]): string => run(project, command, args)
  expect(run(project, 'npx', ['--no-install', 'sluice', '--version'])).toMatch(/^sluice \d/)
  const up = ['cluster', 'up', '--nodes', '1', '--ports', 'auto', '--json']
  const { bootstrap, nodes } = JSON.parse(sluice(...up)) as {
    bootstrap: string
    nodes: { http: string }[]
  }
  try {
    const [, program = ''] =
      /```ts\n([\s\S]*?)```/.exec(readFileSync(`${root}/README.md`, 'utf8')) ?? []
    const imported = program.replace('127.0.0.1:7092', bootstrap)
    const required = imported.replace(/^import (.*) from '(.*)'$/m, "const $1 = require('$2')")
    writeFileSync(join(project, 'imports.mts'), imported)
    writeFileSync(
      join(project, 'requires.cts'),
      `async function main() {\n${required}\n}\nmain()\n`,
    )
    const expected = /^written to partition \d at offset \d\nread tea\n$/
    expect(run(project, process.execPath, ['imports.mts'])).toMatch(expected)
    const oneLibrary = `import * as one from 'sluice'; import { createRequire } from 'node:module'
      console.log(one.SluiceError === createRequire(import.meta.url)('sluice').SluiceError)`
    const evaluated = run(project, process.execPath, ['--input-type=module', '--eval', oneLibrary])
    expect(evaluated).toBe('true\n')
    // As in Jest, whose `require` cannot load ES modules.
    const onlyCommonJs = '--no-experimental-require-module'
    expect(run(project, process.execPath, [onlyCommonJs, 'requires.cts'])).toMatch(expected)
    const threadFiles = {
      'threads.cjs': threadProgram,
      'handler.mjs': `import { RetryAfterError } from 'sluice'\nexport default ${threadHandler}`,
      'handler.cjs': `const { RetryAfterError } = require('sluice')\nmodule.exports = ${threadHandler}`,
    }
    for (const [name, text] of Object.entries(threadFiles)) writeFileSync(join(project, name), text)
    expect(run(project, process.execPath, ['threads.cjs', bootstrap])).toBe('tea\ntea\n')
    // Installing the bundler into the project would also install all optional packages.
    const esbuild = join(projectWith('tools', [bundler]), 'node_modules/.bin/esbuild')
    const bundle = join(tempDir, 'bundle.cjs')
    const flags = ['--bundle', '--platform=node', `--outfile=${bundle}`]
    // NODE_PATH exposes the checkout's optional packages, so bundling fails if it reaches a native package.
    run(project, esbuild, ['requires.cts', ...flags], { NODE_PATH: join(root, 'node_modules') })
    expect(run(tempDir, process.execPath, [bundle])).toMatch(expected)
    expect(sluice('consume', 'orders', '--bootstrap', bootstrap)).toBe('{"item":"tea"}\n'.repeat(3))
    writeFileSync(join(project, 'schemas.cjs'), schemaProgram)
    expect(run(project, process.execPath, [onlyCommonJs, 'schemas.cjs', bootstrap])).toBe(
      'loaded at the start: 0\ntea\ntea\ntea\n',
    )
    const asModule = ['--format=esm', '--outfile=../bundle.mjs', `--banner:js=${documentedBanner}`]
    run(project, esbuild, ['schemas.cjs', '--bundle', '--platform=node', ...asModule])
    expect(run(tempDir, process.execPath, ['bundle.mjs', bootstrap])).toMatch(/\n(tea\n){3}$/)
    for (const format of ['avro', 'protobuf', 'json'])
      expect(sluice('consume', format, '--format', 'json', '--bootstrap', bootstrap)).toContain(
        '"value":{"item":"tea"}',
      )
    const get = async (path = ''): Promise<string> =>
      (await fetch(`http://${nodes[0]?.http ?? ''}/${path}`)).text()
    expect(await get(/assets\/\S+\.js/.exec(await get())?.[0])).toContain('api/v1')
    expect((await get('api/v1/topics/orders/records?where=tea')).match(/"offset"/g)).toHaveLength(3)
  } finally {
    sluice('cluster', 'wipe', '--yes')
  }
})

test('the package has no script that npm runs or warns about at installation', () => {
  const path = join(tempDir, 'project/node_modules/sluice/package.json')
  const { scripts } = JSON.parse(readFileSync(path, 'utf8')) as { scripts: object }
  expect(Object.keys(scripts).filter((name) => /install$|prepare$/.test(name))).toEqual([])
})

test.runIf(isFromGit)('pnpm installs the package with the documented flags', () => {
  const pnpm = join(projectWith('pnpm-tool', ['pnpm@12']), 'node_modules/.bin/pnpm')
  const project = projectWith('with-pnpm', [])
  const tarball = readdirSync(tempDir).find((name) => name.endsWith('.tgz')) ?? ''
  run(project, pnpm, ['add', ...(guide.match(/--allow-build=\S+/g) ?? []), join(tempDir, tarball)])
  expect(run(project, pnpm, ['exec', 'sluice', '--version'])).toMatch(/^sluice \d/)
})

test('the package includes the docs, and all their links resolve', () => {
  const installed = join(tempDir, 'project/node_modules/sluice')
  expect(existsSync(join(installed, 'docs/reference/configuration.md'))).toBe(true)
  expect(brokenLinks(installed)).toEqual([])
})

test('the testkit runs in node:test and vitest, imported and required', { tags: 'release' }, () => {
  const project = join(tempDir, 'project')
  const body = `test('a record is sent', async () => {
    const cluster = await TestCluster.start()
    const client = cluster.client()
    await client.admin.createTopic('orders')
    await client.producer().send('orders', { value: 'tea' })
    await cluster.close()
  }, 60_000)`
  const imported = `import { TestCluster } from 'sluice/testkit'\n${body}`
  writeFileSync(join(project, 'imported.test.mjs'), `import { test } from 'node:test'\n${imported}`)
  const required = `const { TestCluster } = require('sluice/testkit')\n${body}`
  writeFileSync(
    join(project, 'required.test.cjs'),
    `const { test } = require('node:test')\n${required}`,
  )
  const onlyCommonJs = '--no-experimental-require-module' // as in Jest
  run(project, process.execPath, ['--test', 'imported.test.mjs'])
  run(project, process.execPath, [onlyCommonJs, '--test', 'required.test.cjs'])
  writeFileSync(join(project, 'imported.spec.mjs'), imported)
  const vitest = join(root, 'node_modules/vitest/vitest.mjs')
  run(project, process.execPath, [vitest, 'run', '--globals', 'imported.spec.mjs'])
})

// TypeScript 7 is much faster, but does not support node10 resolution.
test.each(
  sample([
    ['node10', 'typescript-6'],
    ['node16', 'typescript'],
    ['bundler', 'typescript'],
  ] as const),
)('TypeScript finds its types with moduleResolution %s', (resolution, compiler) => {
  const project = join(tempDir, 'project')
  const program = `import { Client, serde } from 'sluice'
    import { StreamsBuilder } from 'sluice/streams'
    import { TestCluster } from 'sluice/testkit'
    export const client = async (): Promise<Client> => (await TestCluster.start({ brokers: 3 })).client()
    export const made: Client = new Client({ clientId: 'typed' })
    export const table = new StreamsBuilder().table(made.topic('t', { key: serde.string }))`
  writeFileSync(join(project, 'shell-line.ts'), program)
  const module = { node10: 'commonjs', node16: 'node16', bundler: 'esnext' }[resolution]
  const old = resolution === 'node10' ? ['--ignoreDeprecations', '6.0'] : []
  const tsc = join(root, 'node_modules', compiler, 'bin/tsc')
  const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')]
  const flags = [
    '--module',
    module,
    '--moduleResolution',
    resolution,
    '--target',
    'es2022',
    '--skipLibCheck',
  ]
  run(project, process.execPath, [
    tsc,
    '--noEmit',
    '--strict',
    ...flags,
    ...types,
    ...old,
    'shell-line.ts',
  ])
})

test('a program that imports only the testkit has the types of the features’ members', () => {
  const project = join(tempDir, 'project')
  const program = `import { TestCluster } from 'sluice/testkit'
    await using cluster = await TestCluster.start()
    await using client = cluster.client()
    await client.jobs<string>('mails')
    await client.admin.mirrors.list()`
  writeFileSync(join(project, 'only-testkit.mts'), program)
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')]
  const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'esnext', ...types]
  expect(run(project, process.execPath, [tsc, ...flags, 'only-testkit.mts'])).toBe('')
})
