/**
 * `sluice produce` and `sluice dev` with unusual input, file errors and timeouts. Nothing is silently altered, lost or
 * deleted.
 */
// @module-tag release
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { command } from '../processes/bundled.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const tempDir = mkdtempSync(join(tmpdir(), 'sluice-produce-'))
let running: TemporaryCluster

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
}, 100_000)

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  rmSync(tempDir, { recursive: true, force: true })
})

async function cli(
  args: readonly string[],
  input: string | Uint8Array = '',
): Promise<CommandResult> {
  return sluice([...args, '--bootstrap', running.bootstrap], { input })
}

async function createTopic(name: string): Promise<void> {
  const created = await cli([
    'topic',
    'create',
    name,
    '--partitions',
    '1',
    '--replication-factor',
    '1',
  ])
  expect(created.status).toBe(0)
}

test('records contain exactly the bytes of the input', async () => {
  await createTopic('bytes')
  const odd = Buffer.concat([Buffer.from('k\r:a\u2028b\u2029c\r'), Buffer.of(0xff, 0xc3)])
  const input = Buffer.concat([odd, Buffer.from('\n:\n:last')])
  expect((await cli(['produce', 'bytes', '--key-separator', ':'], input)).status).toBe(0)
  await using client = new Client({ bootstrap: running.bootstrap })
  const key = serde.nullable(serde.bytes)
  await using consumer = client.consumer({ from: 'beginning' })
  const seen: (readonly [string | undefined, string])[] = []
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
  for await (const batch of consumer.batches(client.topic('bytes', { key, value: serde.bytes }))) {
    for (const record of batch)
      seen.push([record.key === undefined ? undefined : text(record.key), text(record.value)])
    if (seen.length >= 3) break
  }
  expect(seen).toEqual([
    ['k\r', text(odd.subarray(3))],
    ['', ''],
    ['', 'last'],
  ])
})

test('only a value that equals the null marker is a tombstone', async () => {
  await createTopic('tombstones')
  const args = ['produce', 'tombstones', '--key-separator', ':', '--null-marker', '-']
  expect((await cli(args, 'a:-\nb:--\nc:\n')).status).toBe(0)
  const { stdout } = await cli(['consume', 'tombstones', '--json'])
  const records = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { value: unknown })
  expect(records.map(({ value }) => value)).toEqual([null, '--', ''])
})

test('Ctrl-C stops waiting for input and still reports the acknowledged records', async () => {
  await createTopic('waiting')
  const acked = join(tempDir, 'waiting.acked')
  const args = ['produce', 'waiting', '--acked-log', acked, '--bootstrap', running.bootstrap]
  const child = spawn(process.execPath, [command, ...args], { stdio: ['pipe', 'pipe', 'pipe'] })
  let stderr = ''
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
  child.stdin.write('one\ntwo\n')
  await expect
    .poll(async () => (await cli(['consume', 'waiting'])).stdout, { timeout: 20_000, interval: 50 })
    .toBe('one\ntwo\n')
  child.kill('SIGINT')
  await once(child, 'close')
  expect(child.exitCode).toBe(130)
  expect(stderr).toMatch(/^2 acknowledged, 0 failed/)
}, 60_000)

test('an unreadable input file is reported before anything is sent', async () => {
  await createTopic('whole')
  const file = join(tempDir, 'good.txt')
  writeFileSync(file, 'a\n')
  for (const bad of [join(tempDir, 'missing'), tempDir]) {
    const rejected = await cli(['produce', 'whole', file, bad])
    expect(rejected).toMatchObject({ status: 2, stdout: '' })
    expect(rejected.stderr).toContain(bad)
  }
  expect((await cli(['consume', 'whole'])).stdout).toBe('')
})

test('a failure is one JSON error with --json, and is reported even with --quiet', async () => {
  const asJson = await cli(['produce', 'nowhere', '--json'], 'a\n')
  expect(asJson.status).toBe(1)
  expect(JSON.parse(asJson.stderr)).toMatchObject({
    error: {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: expect.stringMatching(/^1 failed with/) as unknown,
      isRetriable: expect.any(Boolean) as unknown,
    },
  })
  expect(JSON.parse(asJson.stdout)).toMatchObject({ acknowledged: 0, failed: 1 })
  const quiet = await cli(['produce', 'nowhere', '--quiet'], 'a\n')
  expect(quiet).toMatchObject({ status: 1, stdout: '' })
  expect(quiet.stderr).toMatch(/^sluice: 1 failed with UNKNOWN_TOPIC_OR_PARTITION.*\n$/)
}, 60_000)

test('produce exits with status 3 if records are not acknowledged within --timeout', async () => {
  await createTopic('slow')
  await sluice(['cluster', 'pause', '1', '--dir', running.dir])
  const late = await cli(['produce', 'slow', '--timeout', '1s', '--json'], 'a\n')
  await sluice(['cluster', 'resume', '1', '--dir', running.dir])
  expect(late.status).toBe(3)
  expect(JSON.parse(late.stderr)).toMatchObject({ error: { code: 'TIMED_OUT' } })
}, 60_000)

test('--acked-log is rejected with --acks 0, and a failure to write it is reported', async () => {
  await createTopic('audited')
  const args = ['produce', 'audited', '--acked-log']
  expect(await cli([...args, join(tempDir, 'none'), '--acks', '0'], 'a\n')).toMatchObject({
    status: 2,
  })
  if (!existsSync('/dev/full')) return
  const full = await cli([...args, '/dev/full'], 'a\n')
  expect(full.status).toBe(1)
  expect(full.stderr).toMatch(/^1 acknowledged.*\nsluice: Cannot write the file \/dev\/full: .*\n$/)
})

test('sluice dev and cluster up do not touch directories that they did not create', async () => {
  const dir = mkdtempSync(join(tempDir, 'foreign-'))
  writeFileSync(join(dir, 'thesis.txt'), 'years of work')
  for (const args of [
    ['dev', '--fresh'],
    ['dev'],
    ['cluster', 'up'],
    ['cluster', 'wipe', '--yes'],
  ]) {
    const rejected = await sluice([...args, '--dir', dir])
    expect(rejected.status).toBeGreaterThan(0)
    expect(rejected.stderr).toContain(dir)
    expect(readdirSync(dir)).toEqual(['thesis.txt'])
  }
}, 60_000)

test('sluice dev exits without an error when it is interrupted during startup', async () => {
  const dir = join(tempDir, 'interrupted')
  const args = ['dev', '--brokers', '1', '--ports', 'auto', '--dir', dir]
  const child = spawn(process.execPath, [command, ...args], { stdio: ['ignore', 'ignore', 'pipe'] })
  onTestFinished(() => {
    child.kill('SIGKILL')
  })
  const stderr = text(child.stderr)
  const exited = once(child, 'exit')
  await vi.waitUntil(() => existsSync(join(dir, 'cluster.json')), { timeout: 50_000 })
  child.kill('SIGINT')
  expect(await exited).toEqual([0, null])
  expect(await stderr).toBe('')
}, 60_000)

test('nodes that would share a log directory are rejected, and nothing is created', async () => {
  const [dir, shared] = [join(tempDir, 'three'), join(tempDir, 'shared')]
  const rejected = await sluice(['cluster', 'up', '--dir', dir, '--set', `log.dirs=${shared}`])
  expect(rejected.status).toBe(2)
  expect(rejected.stderr).toMatch(/shared in log\.dirs, but nodes cannot share a directory: omit/)
  expect([dir, shared].filter((path) => existsSync(path))).toEqual([])
})

test('cluster up rejects a node count that differs from the existing cluster', async () => {
  const rejected = await sluice(['cluster', 'up', '--nodes', '5', '--dir', running.dir])
  expect(rejected.status).toBe(2)
  expect(rejected.stderr).toMatch(/has 1 brokers, not 5/)
  expect((await sluice(['cluster', 'up', '--dir', running.dir])).status).toBe(0)
})

test('on a compacted topic, only the line without a key fails', async () => {
  const args = [
    '--partitions',
    '1',
    '--replication-factor',
    '1',
    '--config',
    'cleanup.policy=compact',
  ]
  expect((await cli(['topic', 'create', 'users', ...args])).status).toBe(0)
  const produced = await cli(['produce', 'users', '--key-separator', ':'], 'a:1\nno key\nb:2\n')
  expect(produced.status).toBe(1)
  expect(produced.stderr).toMatch(/2 acknowledged, 1 failed/)
  expect(produced.stderr).toMatch(/first in line 2: .*has no key.*--key-separator/)
  const { stdout } = await cli(['consume', 'users'])
  expect(stdout).toBe('1\n2\n')
})

test('a header name may be repeated', async () => {
  await createTopic('headed')
  const headers = ['x=1', 'y=2', 'x=2'].flatMap((header) => ['--header', header])
  expect((await cli(['produce', 'headed', ...headers], 'a')).status).toBe(0)
  const { stdout } = await cli(['consume', 'headed', '--format', '{headers}'])
  expect(stdout.match(/[xy]\W+\d/g)).toHaveLength(3)
  const beyond = await cli(['consume', 'headed', '--from', '5'])
  expect(beyond).toMatchObject({ status: 0, stdout: '' })
  expect(beyond.stderr).toContain('There are no records between --from 5 and the end')
})

test('with a transactional ID, either all records are committed or none', async () => {
  await createTopic('together')
  const produce = ['produce', 'together', '--transactional-id', 'import']
  const input = `lost\n${'x'.repeat(1_100_000)}\n`
  const rejected = await cli(produce, input)
  expect(rejected.status).toBe(1)
  expect(rejected.stderr).toMatch(
    /The transaction was aborted, so none of its records are committed\.$/m,
  )
  expect((await cli(produce, 'a\nb\n')).status).toBe(0)
  // A commit is acknowledged before its transaction marker is written.
  await expect
    .poll(async () => (await cli(['consume', 'together'])).stdout, { timeout: 60_000 })
    .toBe('a\nb\n')
  expect((await cli([...produce, '--acks', '1'], 'a\n')).status).toBe(2)
})
