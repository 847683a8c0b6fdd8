/**
 * Invalid input to commands and nodes produces one clear error message and the right exit status, and loses no data.
 * After every test, the shared cluster must still serve the records that it acknowledged.
 */
import { createConnection } from 'node:net'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { type CommandResult, sluice } from '../processes/command.ts'
import { freePort } from '../processes/free-port.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

let running: TemporaryCluster
const tempDir = mkdtempSync(join(tmpdir(), 'sluice-bad-'))
const kept = Array.from({ length: 50 }, (_, index) => `kept ${index}`)

beforeAll(async () => {
  running = await startTemporaryCluster({ set: [longFetchTimeout] })
  await cli(['topic', 'create', 'kept', '--partitions', '1'])
  await cli(['produce', 'kept'], kept.join('\n'))
}, 100_000)

afterEach(async () => {
  expect((await cli(['consume', 'kept'])).stdout).toBe(`${kept.join('\n')}\n`)
})

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  rmSync(tempDir, { recursive: true, force: true })
})

async function cli(args: readonly string[], input = ''): Promise<CommandResult> {
  return sluice([...args, '--bootstrap', running.bootstrap], { input })
}

/** Expects the exit status, an empty stdout, and one line on stderr that matches `what`. */
function expectRejection(result: CommandResult, status: number, what: RegExp): void {
  expect(result.stderr).toMatch(what)
  expect(result.stderr.trimEnd().split('\n')).toHaveLength(1)
  // A message ends with punctuation unless it ends with a command, which users must be able to copy without a period.
  expect(result.stderr).toMatch(
    /^sluice: ([A-Z0-9'"/.-]|[a-z]+[.]).*([.!?)]|\bsluice [a-z]+[^.]*[^.\s])\n$/,
  )
  expect(result).toMatchObject({ status, stdout: '' })
}

test('an unknown topic is named in the error', async () => {
  expectRejection(await cli(['topic', 'describe', 'ghost']), 1, /ghost/)
  expectRejection(await cli(['topic', 'delete', 'ghost']), 1, /ghost/)
  expectRejection(await cli(['consume', 'ghost']), 1, /ghost/)
  const produced = await cli(['produce', 'ghost'], 'lost?\n')
  expect(produced.status).toBe(1)
  expect(produced.stderr).toMatch(/1 failed with UNKNOWN_TOPIC_OR_PARTITION.*ghost/)
})

test('a failure with --json is one JSON error', async () => {
  const { stderr, status } = await cli(['topic', 'describe', 'ghost', '--json'])
  expect(status).toBe(1)
  expect(JSON.parse(stderr)).toEqual({
    error: {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: expect.stringContaining('ghost') as unknown,
      isRetriable: expect.any(Boolean) as unknown,
    },
  })
})

test('a topic name with illegal characters is rejected', async () => {
  for (const name of ['bad/name', 'ö', '..', 'a'.repeat(250)])
    expectRejection(await cli(['topic', 'create', name]), 1, /name/i)
})

test('zero or a billion partitions are rejected', async () => {
  expectRejection(await cli(['topic', 'create', 'none', '--partitions', '0']), 1, /partition/i)
  expectRejection(
    await cli(['topic', 'create', 'all', '--partitions', '1000000000']),
    1,
    /partition/i,
  )
  expectRejection(
    await cli(['topic', 'create', 'x', '--partitions', 'six']),
    2,
    /--partitions.*six/,
  )
})

test('a replication factor above the broker count is rejected', async () => {
  const rejected = await cli(['topic', 'create', 'wide', '--replication-factor', '4'])
  expectRejection(rejected, 1, /replica/i)
  expect((await cli(['topic', 'list'])).stdout).not.toMatch(/wide/)
})

test('a record over max.message.bytes fails without affecting other records', async () => {
  await cli(['topic', 'create', 'small', '--partitions', '1', '--config', 'max.message.bytes=2000'])
  const produced = await cli(['produce', 'small'], `one\n${'x'.repeat(5000)}\ntwo\n`)
  expect(produced.status).toBe(1)
  expect(produced.stderr).toMatch(/^2 acknowledged, 1 failed/)
  expect(produced.stderr).toMatch(/1 failed with MESSAGE_TOO_LARGE, the first in line 2/)
  expect((await cli(['consume', 'small'])).stdout).toBe('one\ntwo\n')
})

test('a topic may accept larger records than the broker default', async () => {
  await cli(['topic', 'create', 'big', '--config', 'max.message.bytes=3000000'])
  const line = 'x'.repeat(2_500_000)
  expect((await cli(['produce', 'big'], `${line}\n`)).stderr).toMatch(/^1 acknowledged/)
  expect((await cli(['consume', 'big'])).stdout).toBe(`${line}\n`)
  const rejected = await cli(['produce', 'big'], 'y'.repeat(3_500_000))
  expect(rejected.stderr).toMatch(/MESSAGE_TOO_LARGE.*max\.message\.bytes is 3000000/s)
})

test('min.insync.replicas is -1 or at least 1', async () => {
  const zero = 'min.insync.replicas=0'
  expectRejection(await cli(['config', 'set', 'topic', 'kept', zero]), 1, /from 1 to 1000, or -1/)
  expectRejection(await cli(['config', 'set', 'cluster', zero]), 1, /from 1 to 1000, or -1/)
  expect((await cli(['config', 'set', 'topic', 'kept', 'min.insync.replicas=-1'])).status).toBe(0)
})

test('an unreachable bootstrap server is named in the error', async () => {
  const closed = `127.0.0.1:${await freePort()}`
  const rejected = await sluice(['topic', 'list', '--bootstrap', closed, '--timeout', '1s'])
  expectRejection(rejected, 1, new RegExp(`no broker responded at ${closed}`, 'i'))
  expect(rejected.stderr).not.toMatch(/\.\)/)
  expectRejection(
    await sluice(['topic', 'list', '--bootstrap', 'no:such:thing']),
    2,
    /no:such:thing/,
  )
  expectRejection(await cli(['topic', 'list', '--timeout', '0']), 2, /--timeout/)
})

test('an unknown setting is reported with the closest known one', async () => {
  const file = join(tempDir, 'typo.properties')
  writeFileSync(file, 'log.segment.byte=100000\n')
  expectRejection(
    await sluice(['start', '--config', file]),
    2,
    /log\.segment\.byte .*log\.segment\.bytes\?/,
  )
  expectRejection(await sluice(['start', '--set', 'num.partitions=0']), 2, /num\.partitions/)
  expectRejection(await sluice(['start', '--config', join(tempDir, 'absent')]), 2, /absent/)
})

/** Returns the arguments for a broker that would join the running cluster with separate directories. */
function brokerArgs(name: string, set: Readonly<Record<string, string>> = {}): readonly string[] {
  const dir = join(tempDir, name)
  mkdirSync(dir, { recursive: true })
  const values = {
    'node.id': '9',
    'process.roles': 'broker',
    listeners: 'CLIENT://127.0.0.1:0',
    'http.listener': '',
    'controller.quorum.bootstrap.servers': running.status.nodes
      .map(({ quorum }) => quorum ?? '')
      .join(','),
    'log.dirs': join(dir, 'data'),
    'metadata.log.dir': join(dir, 'metadata'),
    ...set,
  }
  return Object.entries(values).flatMap(([key, value]) => ['--set', `${key}=${value}`])
}

/** Expects the node to exit with status 1 and exactly one error message on stderr, whatever else it logs. */
async function expectStartFails(args: readonly string[], what: RegExp): Promise<void> {
  const { status, stdout, stderr } = await sluice(['start', ...args], { limitMs: 30_000 })
  expect(stderr).toMatch(what)
  expect(stderr.split('\n').filter((line) => line.startsWith('sluice: '))).toHaveLength(1)
  expect({ status, stdout }).toEqual({ status: 1, stdout: '' })
}

test('an unformatted directory is rejected', async () => {
  await expectStartFails(brokerArgs('bare'), /not formatted.*sluice format/)
})

test('a directory with unrelated files is rejected and left unchanged', async () => {
  const args = brokerArgs('stray')
  mkdirSync(join(tempDir, 'stray', 'metadata'))
  writeFileSync(join(tempDir, 'stray', 'metadata', 'mine.txt'), 'mine')
  expectRejection(await sluice(['format', ...args]), 1, /metadata is not empty.*sluice format/)
  await expectStartFails(args, /not formatted/)
})

test(
  'an unreachable quorum is reported after waiting for --timeout',
  { tags: 'release' },
  async () => {
    const closed = `127.0.0.1:${await freePort()}`
    const args = brokerArgs('lonely', { 'controller.quorum.bootstrap.servers': closed })
    expect((await sluice(['format', ...args])).status).toBe(0)
    const { status, stderr } = await sluice(['start', ...args, '--timeout', '4s'])
    expect(stderr).toMatch(/quorum-without-leader/)
    expect(stderr).toMatch(new RegExp(`\nsluice: .*not ready within 4000 ms.*${closed}`))
    expect(status).toBe(3)
  },
)

test('a directory of another node is rejected, and so is formatting it again', async () => {
  const own = brokerArgs('foreign')
  const format = ['format', '--cluster-id', running.status.clusterId]
  expect((await sluice([...format, ...own])).status).toBe(0)
  await expectStartFails([...own, '--set', 'node.id=8'], /node 9/i)
  expectRejection(await sluice([...format, ...own]), 1, /formatted/)
})

test('a directory with a newer format is rejected', async () => {
  const args = brokerArgs('newer')
  const format = ['format', '--cluster-id', running.status.clusterId]
  expect((await sluice([...format, ...args])).status).toBe(0)
  const marker = join(tempDir, 'newer', 'data', 'sluice.properties')
  writeFileSync(marker, readFileSync(marker, 'utf8').replace(/^format=\d+/, 'format=99'))
  await expectStartFails(args, /newer\/data\/sluice\.properties has format 99, this version reads/)
})

test('a file in place of a directory is named in the error', async () => {
  const args = brokerArgs('file')
  writeFileSync(join(tempDir, 'file', 'data'), 'mine')
  expectRejection(await sluice(['format', ...args]), 1, /file\/data is a file/)
})

test('a directory that cannot be created is named in the error', async () => {
  const file = join(tempDir, 'not-a-directory')
  writeFileSync(file, '')
  const args = ['--set', `log.dirs=${file}/data`, '--set', `metadata.log.dir=${file}/metadata`]
  expectRejection(await sluice(['format', '--standalone', ...args]), 1, /not-a-directory/)
})

test('a node of another cluster is rejected', { tags: 'release' }, async () => {
  const args = brokerArgs('stranger')
  expect((await sluice(['format', ...args])).status).toBe(0)
  await expectStartFails(args, /cluster/)
})

test(
  'a second node with the same ID is rejected while the first is alive',
  { tags: 'release' },
  async () => {
    // The new node waits for one session timeout, in case the first node has died.
    const args = brokerArgs('double', { 'node.id': '2', 'broker.session.timeout.ms': '1000' })
    const format = ['format', '--cluster-id', running.status.clusterId]
    expect((await sluice([...format, ...args])).status).toBe(0)
    await expectStartFails(args, /node 2|id 2|broker 2/i)
  },
)

test('a port that is in use is named in the error', async () => {
  const [first] = running.status.nodes
  const args = brokerArgs('busy', { listeners: `CLIENT://${first?.grpc ?? ''}` })
  const format = ['format', '--cluster-id', running.status.clusterId]
  expect((await sluice([...format, ...args])).status).toBe(0)
  await expectStartFails(args, new RegExp(`${first?.grpc ?? ''}.*in use`))
  const up = await sluice([
    'cluster',
    'up',
    '--nodes',
    '1',
    '--dir',
    join(tempDir, 'x'),
    '--set',
    'x',
  ])
  expect(up.status).toBeGreaterThan(0)
})

test('a directory that another process has locked is rejected', async () => {
  const [first] = running.status.nodes
  const file = join(first?.dir ?? '', 'node.properties')
  const free = ['--set', 'listeners=CLIENT://127.0.0.1:0,CONTROLLER://127.0.0.1:0']
  await expectStartFails(
    ['--config', file, ...free, '--set', 'http.listener='],
    /in use|holds|locked/i,
  )
})

test(
  'garbage and oversized frames on any port do not affect other clients',
  { tags: 'release' },
  async () => {
    const garbage = Uint8Array.from({ length: 300_000 }, (_, index) => (index * 7919) % 256)
    const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
    const oversize = Buffer.concat([
      preface,
      Buffer.from([255, 255, 255, 0, 0, 0, 0, 0, 1]),
      garbage,
    ])
    const [node] = running.status.nodes
    const ports = [node?.grpc, node?.quorum, node?.http]
    await Promise.all(
      [garbage, oversize].flatMap((bytes) => ports.map(async (port) => send(port ?? '', bytes))),
    )
    expect((await cli(['broker', 'list'])).status).toBe(0)
    expect((await fetch(`http://${node?.http ?? ''}/readyz`)).status).toBe(200)
  },
)

/** Resolves when the peer closes the connection, or after the connection has been idle for a second. */
async function send(address: string, bytes: Uint8Array): Promise<void> {
  const [host = '', port = ''] = address.split(':')
  await new Promise<void>((resolve) => {
    const socket = createConnection({ host, port: Number(port) })
    socket.setTimeout(1000, () => socket.destroy())
    socket.on('error', () => undefined)
    socket.on('close', () => {
      resolve()
    })
    socket.write(bytes)
  })
}
