/**
 * No health check reports a hung broker process as healthy. `test/rolling/upgrade.ts` covers nodes that run an old
 * version. This file also tests shutdown by signal, and automatic ports that another program takes first.
 */
// @module-tag release
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, readFile } from 'node:fs/promises'
import { connect } from 'node:http2'
import { createServer } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { present } from '../../src/base/assert.ts'
import { configFileOf, logFileOf } from '../../src/app/local-cluster/node-process.ts'
import { LocalCluster, type LocalNodeStatus } from '../../src/app/local-cluster/local-cluster.ts'
import { openState } from '../../src/app/local-cluster/relocate.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

const polling = { timeout: 90_000, interval: 200 }
let running: TemporaryCluster
const paused = new Set<number>()

beforeAll(async () => {
  // Long timeouts keep a hung broker listed as healthy in the metadata for the whole test.
  const slow = ['broker.session.timeout.ms', 'replica.lag.time.max.ms', hangTimeout]
  const set = ['broker.processes=3', 'broker.processes.port.step=0', longFetchTimeout]
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [...set, ...slow.map((key) => `${key}=600000`)],
  })
  await using client = new Client({ bootstrap: running.bootstrap, requestTimeoutMs: 60_000 })
  const config = { 'min.insync.replicas': '1' }
  await client.admin.createTopic('orders', { assignments: [[1001, 2001]], config })
  await waitForTopic(client, 'orders')
})

afterAll(async () => {
  for (const pid of paused) if (children().includes(pid)) process.kill(pid, 'SIGKILL')
  await running[Symbol.asyncDispose]()
})

const hangTimeout = 'broker.processes.hang.timeout.ms'
let nodePid = 0

async function node(): Promise<LocalNodeStatus> {
  const found = present((await running.cluster.status()).nodes[0], 'the node')
  nodePid = found.pid ?? nodePid
  return found
}

/** Returns the PIDs of brokers 1001 and 2001, in start order. */
function children(): readonly number[] {
  const rows = execFileSync('ps', ['-A', '-o', 'pid=,ppid='], { encoding: 'utf8' }).trim()
  return rows
    .split('\n')
    .map((row) => row.trim().split(/ +/).map(Number))
    .flatMap(([pid = 0, parent]) => (parent === nodePid ? pid : []))
}

async function hangSecondBroker(): Promise<number> {
  await node()
  const pid = present(children().at(-1), 'the process of broker 2001')
  process.kill(pid, 'SIGSTOP')
  paused.add(pid)
  return pid
}

async function get(path: string): Promise<string> {
  return (await fetch(`http://${(await node()).http}${path}`)).text()
}

/** Calls `grpc.health.v1.Health/Check`. The response ends with its status, and SERVING is 1. */
async function isServing(): Promise<boolean> {
  const session = connect(`http://${running.bootstrap}`)
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' }
  const call = session.request({ ...headers, ':path': '/grpc.health.v1.Health/Check' })
  const response = await buffer(call.end(Buffer.alloc(5)))
  session.close()
  return response.at(-1) === 1
}

async function succeeds(...args: readonly string[]): Promise<boolean> {
  return (await sluice([...args, '--bootstrap', running.bootstrap])).status === 0
}

/** Each check resolves to true when it reports the node as healthy. */
const checks: Readonly<Record<string, () => Promise<boolean>>> = {
  '/readyz': async () => (await get('/readyz')) === 'ready\n',
  'gRPC health': isServing,
  '/metrics': async () => (await get('/metrics')).includes('_up{process="2001"} 1'),
  'cluster status': async () => {
    const { stdout } = await sluice(['cluster', 'status', '--json', '--dir', running.dir])
    return /"isReady": ?true/.test(stdout)
  },
  'safe-to-stop': async () => succeeds('broker', 'safe-to-stop', '1001'),
  doctor: async () => {
    const { stdout } = await sluice(['doctor', '--bootstrap', running.bootstrap])
    return stdout.includes('Every log directory is writable') || !stdout.includes('2001')
  },
}

async function passingChecks(): Promise<readonly string[]> {
  const results = Object.entries(checks).map(async ([name, check]) => ((await check()) ? name : []))
  return (await Promise.all(results)).flat()
}

test('every health check fails while an additional broker hangs, except for liveness', async () => {
  await expect.poll(passingChecks, polling).toEqual(Object.keys(checks))
  const pid = await hangSecondBroker()
  await expect.poll(async () => get('/readyz'), polling).toMatch(/Broker 2001 .* not respond/)
  expect(await passingChecks()).toEqual([])
  // Restarting the whole node would also interrupt the brokers that work.
  expect(await get('/livez')).toBe('live\n')
  process.kill(pid, 'SIGCONT')
  await expect.poll(async () => get('/readyz'), polling).toBe('ready\n')
  expect(children()).toContain(pid)
})

test('SIGHUP is logged and shuts the node down gracefully', async () => {
  const { pid, dir } = await node()
  process.kill(present(pid ?? undefined, 'a running node'), 'SIGHUP')
  await expect.poll(async () => (await node()).state, polling).toBe('stopped')
  const log = await readFile(logFileOf(dir), 'utf8')
  expect(log).toContain('"signal":"SIGHUP"')
  expect(log.match(/node-stopping/g)).toHaveLength(3)
})

test('a hung additional broker is replaced', async () => {
  const { dir } = await node()
  await appendFile(configFileOf(dir), `\n${hangTimeout}=5000\nbroker.session.timeout.ms=3000\n`)
  await running.cluster.start(1)
  const pid = await hangSecondBroker()
  await expect.poll(children, polling).not.toContain(pid)
  await expect.poll(async () => get('/readyz'), polling).toBe('ready\n')
  expect(await readFile(logFileOf(dir), 'utf8')).toContain('was killed because it was hung')
})

test('automatic ports are chosen again when another program takes one first', async () => {
  const dir = `${running.dir}-ports`
  const cluster = new LocalCluster(dir)
  const other = createServer()
  const up = cluster.up({ nodeCount: 1, isSplit: false, ports: 'auto', set: [] })
  try {
    const chosen = async (): Promise<number | undefined> =>
      (await openState(dir).catch(() => undefined))?.nodes[0]?.ports.grpc
    await expect.poll(chosen, { ...polling, interval: 5 }).toBeDefined()
    const port = await chosen()
    await once(other.listen(port, '127.0.0.1'), 'listening')
    expect((await up).bootstrap).not.toBe(`127.0.0.1:${port}`)
  } finally {
    await up.catch(() => undefined)
    await cluster.wipe()
    other.close()
  }
})
