/**
 * Checks that the TypeScript examples of the manual compile, and print what their comments say. `test/doc-pages.ts`
 * lists the pages.
 */
import { execFile } from 'node:child_process'
import { Channel, hasSubscribers } from 'node:diagnostics_channel'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { format, promisify } from 'node:util'
import { context, propagation, trace } from '@opentelemetry/api'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Client } from '../../../../src/app/sdk/index.ts'
import { TestCluster } from '../../../../src/testkit/index.ts'
import { programPages, typeCheckedPages, vitestPages } from '../../../doc-pages.ts'
import { shiftHostDate, tenYearsMs } from '../../../host-date.ts'
import { asFiles, snippetsOf } from '../../../snippets.ts'

const root = new URL('../../../../', import.meta.url).pathname
const run = promisify(execFile)

afterAll(() => {
  expect(
    ['sluice:producer:send', 'sluice:client:tracer', 'tracing:sluice:consumer:handle:start'].filter(
      hasSubscribers,
    ),
  ).toEqual([])
})

/** Returns the programs of a page: each later block with the first block prepended, or the only block. */
function programsOf(page: string): readonly string[] {
  const [preamble = '', ...blocks] = snippetsOf(page)
  expect(preamble, `${page} has no TypeScript block`).not.toBe('')
  return blocks.length === 0 ? [preamble] : blocks.map((block) => `${preamble}\n${block}`)
}

/** Returns the expected output of a program: the comments after a `console.log`, and those on the lines below it. */
function expectedOutput(program: string): readonly string[] {
  const lines = program.split('\n')
  return lines.flatMap((line, index) => {
    if (line.includes('console.log')) return /\) \/\/ (.*)$/.exec(line)?.[1] ?? []
    const isBelow = /console\.log|^ *\/\/ /.test(lines[index - 1] ?? '')
    return isBelow ? (/^ *\/\/ (.*)$/.exec(line)?.[1] ?? []) : []
  })
}

/**
 * An example may subscribe to the SDK's diagnostics channels permanently. Later tests in this process would then find
 * its headers in their records.
 */
function unsubscribeAfterTest(): void {
  const { mock } = vi.spyOn(Channel.prototype, 'subscribe')
  onTestFinished(() => {
    for (const api of [context, propagation, trace]) api.disable()
    for (const [index, [listener]] of mock.calls.entries()) {
      const channel = mock.contexts[index] as Channel
      if (String(channel.name).includes('sluice:')) channel.unsubscribe(listener)
    }
  })
}

describe.each(programPages)('%s', (page) => {
  let cluster: TestCluster

  // An example must not go out of date.
  beforeAll(() => shiftHostDate(tenYearsMs))

  beforeAll(async () => {
    cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
  })

  afterAll(async () => {
    await cluster.close()
  })

  test.each(programsOf(page))('example %$ prints what its comments say', async (program) => {
    const printed: string[] = []
    vi.spyOn(console, 'log').mockImplementation((...values: unknown[]) =>
      printed.push(format(...values)),
    )
    unsubscribeAfterTest()
    vi.stubEnv('SLUICE_BOOTSTRAP', cluster.bootstrap)
    onTestFinished(() => {
      vi.unstubAllEnvs()
    })
    const signals = process.listeners('SIGTERM')
    const source = program.replaceAll('127.0.0.1:7092', cluster.bootstrap)
    const running = asFiles([source], async ([path = '']) => import(path) as Promise<unknown>)
    if (program.includes('SIGTERM')) {
      await vi.waitFor(() => {
        expect(printed).toHaveLength(expectedOutput(program).length)
      }, 25_000)
      const own = process.listeners('SIGTERM').find((listener) => !signals.includes(listener))
      own?.('SIGTERM')
    }
    await running
    expect(printed).toEqual(expectedOutput(program))
  })
})

/** Tests are not type-checked, so their `expectTypeOf` assertions about the SDK only run here. */
const typeAssertionFiles = [
  'test/integration/features/schemas/sdk/schema-serdes.test.ts',
  'test/unit/features/streams/core/topology/test-driver.test.ts',
]

test('the TypeScript examples of the manual and the assertions about SDK types compile', async () => {
  const programs = [
    ...programPages.flatMap(programsOf),
    ...[...vitestPages, ...typeCheckedPages].flatMap(snippetsOf),
  ]
  await asFiles(programs, async ([path = '']) => {
    const directory = dirname(path)
    const files = typeAssertionFiles.map((file) => join(root, file))
    const config = { extends: '../../tsconfig.json', files, include: ['*.ts'], exclude: [] }
    const compilerOptions = {
      noEmit: true,
      noUnusedLocals: false,
      skipLibCheck: true,
      declaration: false,
    }
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify({ ...config, compilerOptions }))
    const compiler = join(root, 'node_modules/typescript/bin/tsc')
    const { stdout } = await run(process.execPath, [
      compiler,
      '--singleThreaded',
      '-p',
      directory,
    ]).catch((ended: unknown) => ended as { readonly stdout: string })
    expect(stdout).toBe('')
  })
}, 120_000)

test('a group keeps its offsets when its members switch from kafkajs to the Sluice client', async () => {
  await using cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: logLevel.NOTHING })
  const before = kafka.consumer({ groupId: 'moving' })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic('letters', { partitions: 1 })
  const producer = client.producer()
  await producer.send('letters', { value: 'read by kafkajs' })
  await before.subscribe({ topic: 'letters', fromBeginning: true })
  const committed = new Promise((resolve) => before.on(before.events.COMMIT_OFFSETS, resolve))
  await before.run({ eachMessage: async () => Promise.resolve() })
  await committed
  await before.disconnect()
  await producer.send('letters', { value: 'read by ours' })
  await using after = client.consumer({ group: 'moving', from: 'earliest' })
  for await (const { value } of after.subscribe('letters')) {
    expect(Buffer.from(value ?? []).toString()).toBe('read by ours')
    break
  }
})
