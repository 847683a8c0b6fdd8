/** A node that runs several brokers, each in a separate process (`broker.processes`). */
// @module-tag release
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { nodeDirOf } from '../../src/app/local-cluster/cluster-dir.ts'
import { type LocalClusterStatus } from '../../src/app/local-cluster/local-cluster.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const polling = { timeout: 60_000, interval: 100 }
const recordCount = 40

let running: TemporaryCluster
let client: Client

beforeAll(async () => {
  const set = ['broker.processes=2', 'broker.processes.port.step=0']
  running = await startTemporaryCluster({ nodeCount: 1, set })
  client = new Client({ bootstrap: running.bootstrap, requestTimeoutMs: 60_000 })
  await client.admin.createTopic('orders', { partitions: 4 })
  await using producer = client.producer()
  const records = Array.from({ length: recordCount }, (_, index) => ({
    partition: index % 4,
    value: Buffer.from(`${index}`),
  }))
  await producer.sendMany('orders', records)
})

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
})

async function cli(...args: readonly string[]): Promise<CommandResult> {
  return sluice(['--bootstrap', running.bootstrap, '--timeout', '60s', ...args])
}

async function node(): Promise<LocalClusterStatus['nodes'][number] | undefined> {
  return (await running.cluster.status()).nodes[0]
}

async function get(path: string): Promise<string> {
  return (await fetch(`http://${(await node())?.http}${path}`)).text()
}

/** Returns the PID of broker 1001. */
async function childPid(): Promise<number> {
  const parent = (await node())?.pid
  const rows = execFileSync('ps', ['-A', '-o', 'pid=,ppid='], { encoding: 'utf8' })
    .trim()
    .split('\n')
  const [pid] =
    rows.map((row) => row.trim().split(/ +/).map(Number)).find(([, of]) => of === parent) ?? []
  if (pid === undefined) throw new Error('the node has no additional broker process')
  return pid
}

/** A zombie process does not count as running. */
function isRunning(pid: number): boolean {
  const rows = execFileSync('ps', ['-A', '-o', 'pid=,stat='], { encoding: 'utf8' })
  return new RegExp(`^ *${pid} +[^Z ]`, 'm').test(rows)
}

async function countRecords(): Promise<number> {
  return (await cli('consume', 'orders')).stdout.trim().split('\n').length
}

test('both brokers lead partitions, and count as one host', async () => {
  const listed = JSON.parse((await cli('broker', 'list', '--json')).stdout) as unknown
  const two = [expect.any(String), expect.any(String)] as unknown
  expect(listed).toMatchObject([
    { id: 1, hostId: 1, leads: two, holds: two },
    { id: 1001, hostId: 1, leads: two, holds: two },
  ])
  const stop = await cli('broker', 'safe-to-stop', '1')
  expect(stop.stdout).toContain('orders-0, orders-1, orders-2, orders-3 would go offline')
  expect((await cli('broker', 'drain', '1')).status).toBe(1)
})

test('the Helm chart finds the brokers with replicas that a scale-down would remove', async () => {
  const script = new URL('../../cluster/helm/sluice/scripts/scale-down.mjs', import.meta.url)
  const { undrainedBrokers } = (await import(script.href)) as {
    readonly undrainedBrokers: (brokers: unknown, kept: object) => { readonly id: number }[]
  }
  const listed = JSON.parse((await cli('broker', 'list', '--json')).stdout) as unknown
  const idsFor = (kept: object) => undrainedBrokers(listed, kept).map(({ id }) => id)
  expect(idsFor({ replicas: 2, processes: 2 })).toEqual([])
  expect(idsFor({ replicas: 2, processes: 1 })).toEqual([1001])
  expect(idsFor({ replicas: 1, processes: 2 })).toEqual([1, 1001])
})

test('log verify reads the directories of both brokers', async () => {
  const path = join(nodeDirOf(running.dir, 1), 'data')
  const { status, stdout } = await sluice(['log', 'verify', path])
  expect(status).toBe(0)
  expect(stdout).toMatch(/^4 logs, .*, with broker-1001: no problems found$/m)
})

test('the node’s metrics include both brokers', async () => {
  const text = await get('/metrics')
  const counts = [...text.matchAll(/messagesin_total\{topic="orders"(,process="1001")?\} (\d+)/g)]
  expect(counts.map(([, , count]) => Number(count))).toEqual([recordCount / 2, recordCount / 2])
  expect(text.match(/^# TYPE process_cpu_seconds_total/gm)).toHaveLength(1)
  expect(text.match(/^process_cpu_seconds_total/gm)).toHaveLength(2)
})

test('each broker writes its tables to the node’s warehouse, and the node’s catalog and metrics have them all', async () => {
  const config = { 'sluice.iceberg.mode': 'string' }
  for (const writer of [1, 1001]) {
    const name = `table-${writer}`
    await client.admin.createTopic(name, { assignments: [[writer], [1002 - writer]], config })
    await using producer = client.producer()
    for (const partition of [0, 1]) await producer.send(name, { partition, value: 'x' })
    await client.admin.tables.flush(name, { timeoutMs: 60_000 })
    const { contents } = await client.admin.tables.describe(name)
    expect(contents).toMatchObject({
      rowCount: 2,
      location: expect.stringContaining(join(running.dir, 'warehouse')) as unknown,
    })
    expect(await get(`/iceberg/v1/namespaces/topics/tables/${name}`)).toContain(contents?.location)
    await expect
      .poll(async () => get('/metrics'), polling)
      .toMatch(new RegExp(`^sluice_table_rows\\{topic="${name}".*\\} 2$`, 'm'))
    await client.admin.deleteTopic(name)
  }
})

test('a killed additional broker makes its node unready, and restarts with its records', async () => {
  process.kill(await childPid(), 'SIGKILL')
  await expect.poll(async () => get('/readyz'), polling).toContain('Broker 1001 of this node')
  await expect.poll(async () => get('/readyz'), polling).toBe('ready\n')
  expect(await countRecords()).toBe(recordCount)
})

test('no broker outlives its node, whether the node is killed or stopped', async () => {
  const first = await childPid()
  await running.cluster.kill(1)
  await expect.poll(() => isRunning(first), polling).toBe(false)
  await running.cluster.start(1)
  expect(await countRecords()).toBe(recordCount)

  expect((await cli('broker', 'drain', '1001')).stdout).toContain(
    'Broker 1001 is drained: it has no replicas',
  )
  expect(await countRecords()).toBe(recordCount)
  const second = await childPid()
  await running.cluster.stop(1)
  expect(isRunning(second)).toBe(false)
})
