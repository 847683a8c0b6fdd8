/** Starts a node as a container does: it formats its storage once, and has an internal and an external listener. */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { command } from '../processes/bundled.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { hasCachedReads } from '../unit/host/system/cached-reads.ts'
import { freePort } from '../processes/free-port.ts'

const dir = mkdtempSync(join(tmpdir(), 'sluice-first-start-'))
let running: ChildProcess | undefined

afterEach(async () => {
  await end('SIGKILL')
  rmSync(dir, { recursive: true, force: true })
})

test('a new node formats itself once, and advertises the listener that the client connected to', async () => {
  const [internal, external, quorum] = [await freePort(), await freePort(), await freePort()]
  const settings = {
    'log.dirs': join(dir, 'records'),
    'metadata.log.dir': join(dir, 'metadata'),
    'http.listener': '',
    'log.dir.reserve.bytes': '0',
    'controller.quorum.bootstrap.servers': `127.0.0.1:${quorum}`,
    listeners: `CLIENT://127.0.0.1:${internal},HOST://127.0.0.1:${external},CONTROLLER://127.0.0.1:${quorum}`,
    'advertised.listeners': `CLIENT://node-1.invalid:${internal},HOST://127.0.0.1:${external}`,
  }
  const set = Object.entries(settings).map(([key, value]) => `--set=${key}=${value}`)
  const start = async (): Promise<string> => startNode([...set, '--format-if-new', '--standalone'])
  const cli = async (args: readonly string[], input = ''): Promise<CommandResult> =>
    sluice([...args, '--bootstrap', `127.0.0.1:${external}`], { input })

  expect(await start()).toContain('Formatted. Node 0 of cluster')
  expect((await cli(['topic', 'create', 'kept'])).status).toBe(0)
  expect((await cli(['produce', 'kept'], 'before\n')).stderr).toContain('1 acknowledged')
  await end('SIGTERM')

  const log = await start()
  expect(log).not.toContain('Formatted')
  const selected = log.split('\n').filter((line) => line.includes('fast-paths-selected'))
  expect(selected.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    {
      sockets: true,
      grpc: true,
      v8Flags: true,
      directIo: process.platform === 'linux',
      ...(hasCachedReads && { cachedReads: true }),
    },
  ])
  expect((await cli(['consume', 'kept', '--from', 'beginning'])).stdout).toBe('before\n')

  // Simulate a second node in another container, which cannot see the process that holds the lock.
  for (const name of ['records', 'metadata']) rmSync(join(dir, name, 'LOCK'))
  const free = ['--set=listeners=CLIENT://127.0.0.1:0,CONTROLLER://127.0.0.1:0']
  const second = await sluice(['start', ...set, ...free])
  expect(second).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/in use by another process/) as string,
  })
  expect((await cli(['produce', 'kept'], 'after\n')).stderr).toContain('1 acknowledged')
}, 120_000)

test('a broker that waits for its controllers is live, and reports why it is not ready', async () => {
  const [http, closedPort] = [await freePort(), await freePort()]
  const set = Object.entries({
    'process.roles': 'broker',
    'log.dirs': join(dir, 'records'),
    'metadata.log.dir': join(dir, 'metadata'),
    'http.listener': `127.0.0.1:${http}`,
    'log.dir.reserve.bytes': '0',
    'controller.quorum.bootstrap.servers': `127.0.0.1:${closedPort}`,
    listeners: 'CLIENT://127.0.0.1:0',
  }).map(([key, value]) => `--set=${key}=${value}`)
  const formatting = ['--format-if-new', '--cluster-id', 'MkU3OEVBNTcwNTJENDM2Qg']
  running = spawn(process.execPath, [command, 'start', ...set, ...formatting], { stdio: 'ignore' })
  const get = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${http}${path}`)).text()

  await expect.poll(async () => get('/livez'), { timeout: 60_000 }).toBe('live\n')
  await expect
    .poll(async () => get('/readyz'), { timeout: 60_000 })
    .toMatch(/^not ready: .*(quorum|controller)/i)
}, 120_000)

/** Starts the node, and returns what it wrote to stderr before it became ready. */
async function startNode(args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, [command, 'start', ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  running = child
  let stderr = ''
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  await new Promise<void>((resolve, reject) => {
    child.stdout.on('data', (chunk: Buffer) => {
      if (chunk.toString().startsWith('sluice ready')) resolve()
    })
    child.once('exit', () => {
      reject(new Error(stderr))
    })
  })
  return stderr
}

async function end(signal: NodeJS.Signals): Promise<void> {
  const child = running
  running = undefined
  if (child === undefined || child.exitCode !== null) return
  const gone = new Promise((resolve) => child.once('exit', resolve))
  child.kill(signal)
  await gone
}
