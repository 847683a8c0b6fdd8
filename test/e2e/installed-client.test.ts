/**
 * Tests `sluice-client` as users install it, in an empty project outside the repository. `npm run interop` also installs
 * it with pnpm.
 */
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import * as tracing from '../../src/app/opentelemetry/index.ts'
import * as sdk from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { createProject, packClient, runIn } from '../processes/client-package.ts'

const root = new URL('../..', import.meta.url).pathname
const tempDir = mkdtempSync(join(tmpdir(), 'sluice-installed-client-'))
const project = join(tempDir, 'project')
const installed = join(project, 'node_modules/sluice-client')
const node = process.execPath
let tarball: string
let cluster: TestCluster

/** Sends and reads a record in each schema format and with each codec. It prints the value, or the error's message. */
const program = `async function main() {
  const [bootstrap, prefix] = process.argv.slice(2)
  const client = new Client({ bootstrap })
  const cases = {
    avro: [serde.avro({ type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] })],
    protobuf: [serde.protobuf('syntax = "proto3"; message Order { string item = 1; }')],
    json: [serde.json({ type: 'object', required: ['item'] }, { registry: true })],
    ...Object.fromEntries(['gzip', 'zstd', 'snappy', 'lz4'].map((codec) => [codec, [serde.json(), codec]])),
  }
  const roundTrip = async (name, [value, compression]) => {
    const orders = topic(prefix + '-' + name, { value })
    await client.admin.createTopic(orders.name, { partitions: 1 })
    await client.producer({ compression }).send(orders, { value: { item: 'tea'.repeat(500) } })
    for await (const record of client.consumer({ from: 'earliest' }).subscribe(orders)) return record.value.item.slice(-3)
  }
  const results = Object.entries(cases).map(([name, one]) => roundTrip(name, one).catch((error) => error.message))
  console.log((await Promise.all(results)).join('\\n'))
  await client.close()
}`
const imported = `import { Client, serde, topic } from 'sluice-client'\n${program}\nmain()`
const required = `const { Client, serde, topic } = require('sluice-client')\n${program}\nmain()`
const traced = `import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
  import { Client, serde, topic } from 'sluice-client'
  import { instrument } from 'sluice-client/opentelemetry'
  const exporter = new InMemorySpanExporter()
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
  instrument()
  ${program}
  main().then(() => console.log(exporter.getFinishedSpans().map(({ name }) => name).join()))`

beforeAll(async () => {
  tarball = await packClient(tempDir)
  await createProject(project, [tarball])
  cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
})

afterAll(async () => {
  rmSync(tempDir, { recursive: true, force: true })
  await cluster.close()
})

function filesIn(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
}

/** The bundler precedes the code of each module with its path, as a comment. */
function bundledCode(): string {
  const files = filesIn(installed).filter((name) => name.endsWith('.js'))
  return files.map((name) => readFileSync(join(installed, name), 'utf8')).join('\n')
}

test('it takes less than 20 MB, and has no install script, broker, Streams, testkit, LevelDB or S3 client', () => {
  const modules = join(project, 'node_modules')
  const sizes = filesIn(modules).map((name) => statSync(join(modules, name)).blocks * 512)
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(20_000_000)
  const lock = readFileSync(join(project, 'package-lock.json'), 'utf8')
  expect(lock.match(/hasInstallScript|node_modules\/\S*(level|aws-sdk|opentelemetry)/g)).toBeNull()
  const sources = [...bundledCode().matchAll(/^\/\/ (src\/.*)/gm)].map(([, path = '']) => path)
  expect(sources).toContain('src/client/producer/producer.ts')
  const excluded =
    /(^|\/)(broker|storage|app\/server|streams\/(client|core)|topology|testkit|sim|leveldb|object-store)\//
  expect([...sources, ...filesIn(installed)].filter((path) => excluded.test(path))).toEqual([])
})

test('it has the routes of operations, but not their guards, limits or audit events', () => {
  const code = bundledCode()
  expect(code).toContain('handledBy: "partition-leader"')
  expect(
    code.match(
      /access\.denial|denialByTopicId|rejectCount|onCluster\(|protocol\/kafka\/core\/apis/g,
    ),
  ).toBeNull()
})

test('every bundled package has its license notice', () => {
  const bundled = new Set(bundledCode().match(/(?<=^\/\/ \S*node_modules\/)(@[^/]+\/)?[^/]+/gm))
  const notices = readFileSync(join(installed, 'THIRD-PARTY-NOTICES'), 'utf8')
  expect(bundled).toContain('protobufjs')
  expect(new Set(notices.match(/(?<=^===== )\S+/gm))).toEqual(bundled)
  expect(notices).toContain(
    readFileSync(join(root, 'node_modules/protobufjs/LICENSE'), 'utf8').trim(),
  )
})

test('import and require give one library with the exports of sluice, and load neither gRPC nor a schema library', async () => {
  const script = `import * as imported from 'sluice-client'; import { createRequire } from 'node:module'
    const require = createRequire(import.meta.url)
    const same = Object.keys(require('sluice-client')).filter((name) => imported[name] === require('sluice-client')[name])
    const loaded = Object.keys(require.cache).filter((path) => /ajv|@bufbuild|transport/.test(path))
    console.log(JSON.stringify([Object.keys(imported), same.sort(), loaded]))`
  const printed = await runIn(project, node, ['--input-type=module', '--eval', script])
  expect(JSON.parse(printed)).toEqual([Object.keys(sdk), Object.keys(sdk), []])
  const names = Object.keys(tracing).map((name): unknown => expect.stringContaining(name))
  const entry = readFileSync(join(installed, 'dist/opentelemetry.js'), 'utf8')
  expect(entry.split(',')).toEqual(names)
})

test('TypeScript finds every type of sluice, imported and required, and checks the declarations', async () => {
  const index = readFileSync(join(root, 'src/app/sdk/index.ts'), 'utf8')
  const names = index.match(/\w+(?=,|\s*\})/g) ?? []
  const source = `export type { ${names.join(', ')} } from 'sluice-client'
    import { Client, serde } from 'sluice-client'
    export const name: string = new Client().topic('t', { key: serde.string }).name`
  for (const file of ['typed.mts', 'typed.cts']) writeFileSync(join(project, file), source)
  const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')]
  const flags = ['--noEmit', '--strict', '--module', 'node16', '--lib', 'es2023', ...types]
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  expect(await runIn(project, node, [tsc, ...flags, 'typed.mts', 'typed.cts'])).toBe('')
})

test('every schema format and codec works with require alone, as in Jest', async () => {
  writeFileSync(join(project, 'required.cjs'), required)
  const args = ['--no-experimental-require-module', 'required.cjs', cluster.bootstrap, 'required']
  expect(await runIn(project, node, args)).toBe('tea\n'.repeat(7))
})

async function bundle(source: string, format: string, outfile: string): Promise<void> {
  writeFileSync(join(project, 'app.mjs'), source)
  const flags = ['--bundle', '--platform=node', `--format=${format}`, `--outfile=${outfile}`]
  const esbuild = join(root, 'node_modules/.bin/esbuild')
  await runIn(project, esbuild, ['app.mjs', ...flags], { NODE_PATH: join(root, 'node_modules') })
}

test(
  'an ES module bundle needs no banner, and finds the native codecs next to it',
  { tags: 'release' },
  async () => {
    await bundle(imported, 'esm', join(project, 'bundle.mjs'))
    expect(await runIn(project, node, ['bundle.mjs', cluster.bootstrap, 'esm'])).toBe(
      'tea\n'.repeat(7),
    )
  },
)

test(
  'a CommonJS bundle runs alone, with tracing, and names the missing native codecs',
  { tags: 'release' },
  async () => {
    const alone = join(tempDir, 'alone')
    mkdirSync(alone)
    await bundle(traced, 'cjs', join(alone, 'bundle.cjs'))
    const args = ['bundle.cjs', cluster.bootstrap, 'cjs']
    const printed = await runIn(alone, node, args, { NODE_PATH: undefined })
    expect(printed).toMatch(/^(tea\n){5}.*npm install snappy.*\n.*npm install lz4-napi/)
    expect(printed).toMatch(/send cjs-avro.*receive cjs-avro/)
  },
)

test.runIf(process.env['INTEROP'] === 'all')('pnpm installs it without any flag', async () => {
  const tools = await createProject(join(tempDir, 'tools'), ['pnpm@12'])
  const withPnpm = await createProject(join(tempDir, 'with-pnpm'), [])
  await runIn(withPnpm, join(tools, 'node_modules/.bin/pnpm'), ['add', tarball])
  writeFileSync(join(withPnpm, 'app.mjs'), imported)
  expect(await runIn(withPnpm, node, ['app.mjs', cluster.bootstrap, 'pnpm'])).toBe(
    'tea\n'.repeat(7),
  )
})
