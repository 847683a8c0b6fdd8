/**
 * A real node with several log directories (JBOD): listing them, moving a log, adding a directory, and rejecting an
 * invalid one.
 */
// @module-tag release
import {
  cpSync,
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
import { setTimeout as pause } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { configFileOf } from '../../src/app/local-cluster/node-process.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

interface BrokerLogDirs {
  readonly broker: number
  readonly directories: readonly {
    readonly path: string
    readonly state: string
    readonly scrub?: { readonly share: number; readonly corruptCount: number }
    readonly logs: readonly { readonly topic: string; readonly isFuture: boolean }[]
  }[]
}

const disks = mkdtempSync(join(tmpdir(), 'sluice-disks-'))
const [first = '', second = '', third = ''] = ['one', 'two', 'three'].map((name) =>
  join(disks, name),
)
const lines = `${Array.from({ length: 2000 }, (_, index) => `record ${index}`).join('\n')}\n`
let running: TemporaryCluster

beforeAll(async () => {
  const set = [`log.dirs=${first},${second}`, 'log.dir.reserve.bytes=1048576']
  running = await startTemporaryCluster({ nodeCount: 1, set })
  expect((await cli(['topic', 'create', 'orders', '--partitions', '1'])).status).toBe(0)
}, 100_000)

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  rmSync(disks, { recursive: true, force: true })
})

async function cli(args: readonly string[], input = ''): Promise<CommandResult> {
  return sluice([...args, '--bootstrap', running.bootstrap], { input })
}

async function describeLogDirs(...args: readonly string[]): Promise<BrokerLogDirs['directories']> {
  const { stdout } = await cli(['logdirs', '--json', ...args])
  return (JSON.parse(stdout) as readonly BrokerLogDirs[]).flatMap(({ directories }) => directories)
}

/** Returns the directory that holds the log of `orders`, or undefined while the log is being moved. */
async function currentDirectory(): Promise<string | undefined> {
  const holders = (await describeLogDirs('--topic', 'orders')).filter(({ logs }) => logs.length > 0)
  return holders.length === 1 ? holders[0]?.path : undefined
}

async function move(to: string, ...args: readonly string[]): Promise<CommandResult> {
  return cli(['logdirs', 'move', 'orders-0', '--broker', '1', '--to', to, ...args])
}

async function waitForMove(to: string): Promise<void> {
  const limitAtMs = performance.now() + 20_000
  while ((await currentDirectory()) !== to) {
    expect(performance.now()).toBeLessThan(limitAtMs)
    await pause(50)
  }
}

/** Starts the node in the foreground with log directories that it is expected to reject. */
async function startWith(...paths: readonly string[]): Promise<CommandResult> {
  const config = configFileOf(nodeDirOf(running.dir, 1))
  return sluice(['start', '--config', config, '--set', `log.dirs=${paths.join(',')}`], {
    limitMs: 20_000,
  })
}

test('a log moves to another directory and back, and keeps its records', async () => {
  expect((await cli(['produce', 'orders'], lines)).status).toBe(0)
  expect((await describeLogDirs()).map(({ path, state }) => [path, state])).toEqual([
    [first, 'online'],
    [second, 'online'],
  ])
  const from = await currentDirectory()
  const to = from === first ? second : first
  const result = await move(to)
  expect(result).toMatchObject({ status: 0, stderr: '' })
  expect(result.stdout).toMatch(`Moving orders-0 of broker 1 to ${to}.`)
  await waitForMove(to)
  expect((await cli(['consume', 'orders'])).stdout).toBe(lines)

  const back = await move(from ?? '', '--json')
  expect(JSON.parse(back.stdout)).toEqual({ broker: 1, topic: 'orders', partition: 0, path: from })
  await waitForMove(from ?? '')
  expect((await cli(['produce', 'orders'], 'after\n')).status).toBe(0)
  expect((await cli(['consume', 'orders'])).stdout).toBe(`${lines}after\n`)

  const table = (await cli(['logdirs', '--broker', '1', '--topic', 'orders'])).stdout
  expect(table).toMatch(
    /^BROKER +PATH +STATE +FREE MB +TOTAL MB +SCRUBBED +LAST SCRUB +CORRUPT +LOG +MB +LAG\n/,
  )
  expect(table).toMatch(/ online +\d+\.\d +\d+\.\d +\d+ % +- +[-0]/)
  for (const { scrub } of await describeLogDirs()) expect(scrub).toMatchObject({ corruptCount: 0 })
  expect(table).toMatch(/orders-0 +0\.\d +0 *\n/)
}, 60_000)

test.each([
  { args: ['--broker', '9'], status: 1, says: /Broker 9 does not exist/ },
  { args: ['--broker', 'one'], status: 2, says: /--broker.*'one'/ },
  { args: ['--topic', 'nobody'], status: 1, says: /Topic nobody does not exist/ },
  { args: ['move', 'orders-0', '--broker', '9', '--to', first], status: 1, says: /broker 9/i },
  { args: ['move', 'orders-0', '--broker', '1', '--to', '/none'], status: 1, says: /\/none is not an open log directory of broker 1: it has \S+one, \S+two/ }, // prettier-ignore
  { args: ['move', 'nobody-0', '--broker', '1', '--to', first], status: 1, says: /no replica of nobody-0/ }, // prettier-ignore
  { args: ['move', 'orders-7', '--broker', '1', '--to', first], status: 1, says: /no replica of orders-7/ }, // prettier-ignore
  { args: ['move', 'orders-99999999999', '--broker', '1', '--to', first], status: 2, says: /99999999999/ }, // prettier-ignore
  { args: ['move', 'orders', '--broker', '1', '--to', first], status: 2, says: /TOPIC-PARTITION, such as orders-0, not 'orders'/ }, // prettier-ignore
])('logdirs $args is rejected with a one-line error', async ({ args, status, says }) => {
  const rejected = await cli(['logdirs', ...args])
  expect(rejected).toMatchObject({ status, stdout: '' })
  expect(rejected.stderr).toMatch(says)
  expect(rejected.stderr.trimEnd().split('\n')).toHaveLength(1)
})

test('a directory can be added, a copied one is rejected by name, and a missing one stays offline and untouched', async () => {
  await running.cluster.stop(1)
  const unformatted = await startWith(third)
  expect(unformatted.status).toBe(1)
  expect(unformatted.stderr).toContain(`${third} is not formatted. If its disk is not mounted`)

  const config = configFileOf(nodeDirOf(running.dir, 1))
  const both = `${first},${second}`
  writeFileSync(config, readFileSync(config, 'utf8').replace(both, `${both},${third}`))
  const plain = await sluice(['format', '--config', config, '--standalone'])
  expect(plain.status).toBe(1)
  expect(plain.stderr).toMatch(/is already formatted; nothing was changed/)
  const [, named = ''] = /: sluice (format .*) --set KEY=VALUE\n$/.exec(unformatted.stderr) ?? []
  const added = await sluice([...named.split(' '), '--json'])
  expect(added).toMatchObject({ status: 0, stderr: '' })
  expect(JSON.parse(added.stdout)).toMatchObject({ data: { length: 3, 2: { path: third } } })

  const copy = join(disks, 'copy')
  cpSync(first, copy, { recursive: true })
  const copied = await startWith(first, second, third, copy)
  expect(copied.status).toBe(1)
  expect(copied.stderr).toContain(`${copy} is a copy of ${first}`)

  await running.cluster.start(1)
  expect((await describeLogDirs()).map(({ path, state }) => [path, state])).toEqual([
    [first, 'online'],
    [second, 'online'],
    [third, 'online'],
  ])
  expect((await move(third)).status).toBe(0)
  await waitForMove(third)
  expect((await cli(['consume', 'orders'])).stdout).toBe(`${lines}after\n`)

  await running.cluster.stop(1)
  rmSync(second, { recursive: true })
  mkdirSync(second, { mode: 0o755 })
  // An additional broker formats its own directories, inside those of the node.
  writeFileSync(
    config,
    `${readFileSync(config, 'utf8')}\nbroker.processes=2\nbroker.processes.port.step=0\n`,
  )
  await running.cluster.start(1)
  expect((await cli(['consume', 'orders'])).stdout).toBe(`${lines}after\n`)
  expect((await cli(['doctor'])).stdout).toContain(`${second} of broker 1 is offline`)
  expect(readdirSync(first)).toContainEqual(expect.stringMatching(/^broker-/))
  expect([readdirSync(second), statSync(second).mode & 0o777]).toEqual([[], 0o755])
}, 60_000)
