/**
 * The CLI against a real cluster: the JSON output, exit statuses and acknowledgement logs that scripts and users rely
 * on.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import {
  baseOffset,
  compression,
  forEachBatch,
  nextOffset,
} from '../../src/protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../src/protocol/core/record/verify-batch.ts'
import { waitForMetadata, waitForTopic } from '../processes/wait-for-metadata.ts'
import { type CommandResult, sluice, sluiceProcess } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

let running: TemporaryCluster
let client: Client
const tempDir = mkdtempSync(join(tmpdir(), 'sluice-cli-'))

beforeAll(async () => {
  running = await startTemporaryCluster({ set: [longFetchTimeout] })
  client = new Client({ bootstrap: running.bootstrap })
}, 100_000)

afterAll(async () => {
  await client.close()
  await running[Symbol.asyncDispose]()
  rmSync(tempDir, { recursive: true, force: true })
})

/** Runs a command. After a metadata change, waits until every broker has applied it. */
async function cli(...args: readonly string[]): Promise<CommandResult> {
  const result = await sluice([...args, '--bootstrap', running.bootstrap])
  const [, verb = ''] = args
  if (/^(create|alter|delete|set|unset|upgrade|downgrade)$/.test(verb))
    await waitForMetadata(client)
  return result
}

async function json(...args: readonly string[]): Promise<unknown> {
  const { status, stdout, stderr } = await cli(...args, '--json')
  expect(stderr).toBe('')
  expect(status).toBe(0)
  return JSON.parse(stdout) as unknown
}

test('a topic is created, listed, described, altered and deleted', async () => {
  await cli('topic', 'create', 'life', '--partitions', '2', '--config', 'segment.bytes=1048576')
  expect(await json('topic', 'list')).toContainEqual(
    expect.objectContaining({ name: 'life', partitions: 2, replicationFactor: 3 }),
  )
  await waitForTopic(client, 'life')
  const described = await json('topic', 'describe', 'life')
  expect(described).toEqual({
    name: 'life',
    id: expect.stringMatching(/^[\w-]{22}$/) as unknown,
    config: { 'segment.bytes': '1048576' },
    partitions: [0, 1].map((partition) => ({
      partition,
      leader: expect.any(Number) as unknown,
      leaderEpoch: expect.any(Number) as unknown,
      partitionEpoch: expect.any(Number) as unknown,
      replicas: expect.arrayContaining([1, 2, 3]) as unknown,
      isr: expect.arrayContaining([1, 2, 3]) as unknown,
      elr: [],
      highWatermark: 0,
    })),
  })
  const rejected = await cli(
    'topic',
    'alter',
    'life',
    '--partitions',
    '4',
    '--config',
    'flush=often',
  )
  expect(rejected.status).toBe(1)
  expect((await cli('topic', 'alter', 'life', '--partitions', '3')).status).toBe(0)
  expect(await json('topic', 'describe', 'life')).toMatchObject({
    partitions: { length: 3 },
  })
  expect((await cli('topic', 'delete', 'life')).status).toBe(0)
  expect((await cli('topic', 'describe', 'life')).status).toBe(1)
})

test('creating an existing topic fails, except with --if-not-exists', async () => {
  await cli('topic', 'create', 'twice')
  const again = await cli('topic', 'create', 'twice')
  expect(again).toMatchObject({ status: 1, stdout: '' })
  expect(again.stderr).toMatch(/twice/)
  expect((await cli('topic', 'create', 'twice', '--if-not-exists')).status).toBe(0)
})

test('delete-records advances the log start offset, and the remaining records can be consumed', async () => {
  await cli('topic', 'create', 'cut', '--partitions', '2')
  const file = join(tempDir, 'cut.txt')
  writeFileSync(file, Array.from({ length: 10 }, (_, index) => `value ${index}\n`).join(''))
  await cli('produce', 'cut', file, '--partition', '0')
  const deleteRecords = async (...args: readonly string[]): Promise<CommandResult> =>
    cli('topic', 'delete-records', 'cut', '--yes', ...args)
  const deletion = [
    'topic',
    'delete-records',
    'cut',
    '--yes',
    '--partition',
    '0',
    '--before',
  ] as const
  expect(await json(...deletion, '4')).toEqual({
    name: 'cut',
    partitions: [{ partition: 0, lowWatermark: 4 }],
  })
  const left = (await cli('consume', 'cut')).stdout.trimEnd().split('\n')
  const gone = await cli('consume', 'cut', '--partition', '0', '--from', '3')
  expect(gone).toMatchObject({ status: 1, stdout: '' })
  expect(gone.stderr).toContain('offset 3 has been deleted')
  expect(left).toEqual([4, 5, 6, 7, 8, 9].map((index) => `value ${index}`))
  expect(await json(...deletion, '2020-01-01T00:00:00Z')).toMatchObject({
    partitions: [{ lowWatermark: 4 }],
  })
  const beyond = await deleteRecords('--partition', '0', '--before', '11')
  expect(beyond).toMatchObject({ status: 1, stdout: '' })
  expect(beyond.stderr).toMatch(/high watermark 10: .* up to offset 11/)
  const partly = await deleteRecords('--before', '6') // the other partition is empty
  expect(partly.stderr).toMatch(/cut-1 ends at 0, .* requested offset 6: nothing was deleted/)
  expect((await cli('consume', 'cut')).stdout.trimEnd().split('\n')).toEqual(left)
  expect(await deleteRecords()).toMatchObject({ status: 2 })
  expect((await deleteRecords('--before', 'soon')).stderr).toMatch(/--before.*soon/)
  expect((await deleteRecords('--partition', '7', '--before', 'end')).stderr).toMatch(
    /0 to 1, not 7/,
  )
  expect(await json('topic', 'delete-records', 'cut', '--yes', '--before', 'end')).toMatchObject({
    partitions: [{ lowWatermark: 10 }, { lowWatermark: 0 }],
  })
  expect((await cli('consume', 'cut')).stdout).toBe('')
  await cli('topic', 'create', 'keyed', '--config', 'cleanup.policy=compact')
  const rejected = await cli('topic', 'delete-records', 'keyed', '--before', 'end')
  expect(rejected.stderr).toMatch(/cleanup.policy is compact/)
  expect(await json('topic', 'delete-records', 'keyed', '--lost')).toMatchObject({ name: 'keyed' })
  expect((await deleteRecords('--lost')).stderr).toMatch(/the topic is not compacted/)
  expect(await deleteRecords('--lost', '--before', '1')).toMatchObject({ status: 2 })
})

test('produced records are consumed with their keys and headers, and match --acked-log', async () => {
  await cli('topic', 'create', 'orders', '--partitions', '3')
  const lines = Array.from({ length: 500 }, (_, index) => `k${index % 7}:value ${index}`)
  const file = join(tempDir, 'orders.txt')
  const acked = join(tempDir, 'acked.txt')
  writeFileSync(file, `${lines.join('\n')}\n`)
  const args = ['--key-separator', ':', '--header', 'from=test', '--acked-log', acked]
  const produced = await cli('produce', 'orders', file, ...args)
  expect(produced).toMatchObject({ status: 0, stdout: '' })
  expect(produced.stderr).toMatch(/^500 acknowledged, 0 failed/)

  const consumed = await cli('consume', 'orders', '--json')
  expect(consumed.status).toBe(0)
  const records = consumed.stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
  expect(records).toHaveLength(500)
  expect(records[0]).toEqual({
    topic: 'orders',
    partition: expect.any(Number) as unknown,
    offset: 0,
    timestampMs: expect.any(Number) as unknown,
    key: expect.stringMatching(/^k\d$/) as unknown,
    value: expect.stringMatching(/^value \d+$/) as unknown,
    headers: { from: 'test' },
  })
  const linesByOffset = new Map(
    records.map((record) => [
      `${String(record['partition'])} ${String(record['offset'])}`,
      `${String(record['key'])}:${String(record['value'])}`,
    ]),
  )
  const audit = readFileSync(acked, 'utf8').trimEnd().split('\n')
  expect(audit).toHaveLength(500)
  for (const entry of audit) {
    const [partition = '', offset = '', number = ''] = entry.split(' ')
    expect(linesByOffset.get(`${partition} ${offset}`)).toBe(lines[Number(number) - 1])
  }
})

test('consume starts and stops at the requested offsets or times', async () => {
  await cli('topic', 'create', 'places', '--partitions', '1')
  await sluiceProcess(['produce', 'places', '--bootstrap', running.bootstrap], {
    input: 'a\nb\nc\nd\ne\n',
  })
  const values = async (...args: readonly string[]): Promise<string> =>
    (await cli('consume', 'places', ...args)).stdout.replaceAll('\n', '')
  expect(await values()).toBe('abcde')
  expect(await values('--from', '2')).toBe('cde')
  expect(await values('--from', '1', '--until', '3')).toBe('bc')
  expect(await values('--max', '2')).toBe('ab')
  expect(await values('--from', 'beginning', '--until', 'end', '--partition', '0')).toBe('abcde')
  expect(await values('--from', '2000-01-01T00:00:00Z')).toBe('abcde')
  expect(await values('--from', '2999-01-01T00:00:00Z', '--until', 'end')).toBe('')
  expect(await values('--from', 'end', '--until', 'end')).toBe('')
  const templated = await cli('consume', 'places', '--format', '{offset}={value}', '--max', '1')
  expect(templated.stdout).toBe('0=a\n')
})

test('bench reports how many records it produced and consumed', async () => {
  await cli('topic', 'create', 'measured', '--partitions', '2')
  const written = await json('bench', 'produce', 'measured', '--records', '2000')
  expect(written).toMatchObject({ acknowledged: 2000, failed: 0, latencyMs: {} })
  expect(await json('bench', 'consume', 'measured')).toMatchObject({ records: 2000 })
  expect(await json('bench', 'consume', 'measured', '--records', '7')).toMatchObject({ records: 7 })
  expect((await cli('bench', 'produce', 'nowhere')).stderr).toMatch(/There is no topic nowhere/)
})

test('consume exits with status 3 when it times out waiting for records', async () => {
  await cli('topic', 'create', 'silent', '--partitions', '1')
  const waiting = ['consume', 'silent', '--follow', '--timeout', '700ms']
  const waited = await sluiceProcess([...waiting, '--bootstrap', running.bootstrap])
  expect(waited.status).toBe(3)
  expect(waited.stderr).toMatch(/Timed out after 0 records/)
})

test('every codec survives the round trip', async () => {
  await cli('topic', 'create', 'codecs', '--partitions', '1')
  const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
  for (const codec of codecs) {
    const input = `${codec} `.repeat(2000).trimEnd()
    const args = ['produce', 'codecs', '--compression', codec, '--bootstrap', running.bootstrap]
    expect((await sluice(args, { input })).status).toBe(0)
  }
  const { stdout } = await cli('consume', 'codecs')
  expect(stdout.trimEnd().split('\n')).toEqual(
    codecs.map((codec) => `${codec} `.repeat(2000).trimEnd()),
  )
})

test('brokers and the quorum are described', async () => {
  expect(await json('broker', 'list')).toMatchObject([
    { id: 1, state: 'running' },
    { id: 2, state: 'running' },
    { id: 3, state: 'running' },
  ])
  expect(await json('broker', 'describe', '2')).toMatchObject({ id: 2, state: 'running' })
  const quorum = await json('quorum', 'status')
  expect(quorum).toMatchObject({
    leaderId: expect.any(Number) as unknown,
    epoch: expect.any(Number) as unknown,
    highWatermark: expect.any(Number) as unknown,
    voters: [1, 2, 3].map((id) => ({
      id,
      directoryId: expect.stringMatching(/^[\w-]{22}$/) as unknown,
      logEndOffset: expect.any(Number) as unknown,
      lagMs: expect.any(Number) as unknown,
    })),
    observers: [],
  })
  expect((await cli('quorum', 'replication')).stdout).toMatch(/leader/)
})

test('a feature is raised, and lowered only by a downgrade', async () => {
  const transactions = { name: 'transaction.version', min: 1, max: 2 }
  expect((await cli('features', 'downgrade', 'transaction.version=1')).status).toBe(0)
  expect(await json('features', 'upgrade')).toMatchObject({ 'transaction.version': 2 })
  const raised: unknown = expect.objectContaining({ ...transactions, level: 2 })
  expect(await json('features', 'describe')).toContainEqual(raised)
  const rejected = await cli('features', 'upgrade', 'transaction.version=1')
  expect(rejected).toMatchObject({ status: 1, stdout: '' })
})

test('settings can be set and unset, and report their source', async () => {
  await cli('topic', 'create', 'tuned')
  await cli('config', 'set', 'topic', 'tuned', 'max.message.bytes=2000')
  expect(await json('config', 'get', 'topic', 'tuned', 'max.message.bytes')).toMatchObject([
    { key: 'max.message.bytes', value: '2000', source: 'topic' },
  ])
  await cli('config', 'unset', 'topic', 'tuned', 'max.message.bytes')
  expect(await json('config', 'get', 'topic', 'tuned', 'max.message.bytes')).toMatchObject([
    { source: 'default' },
  ])
  const misspelt = await cli('config', 'set', 'topic', 'tuned', 'max.mesage.bytes=2000')
  expect(misspelt.status).toBe(1)
  expect(misspelt.stderr).toMatch(/max\.message\.bytes/)
})

test('metadata can be browsed as a tree, both online and from a log directory', async () => {
  await cli('topic', 'create', 'leafy', '--partitions', '1')
  expect((await cli('metadata', 'ls', '/topics')).stdout).toMatch(/^leafy\/$/m)
  expect(await json('metadata', 'cat', '/topics/leafy/partitions/0')).toMatchObject({
    replicas: expect.arrayContaining([1, 2, 3]) as unknown,
  })
  expect(await json('metadata', 'find', '/topics/leafy')).toContain('/topics/leafy/partitions/0')
  const drawn = await cli('metadata', 'tree')
  expect(drawn.stdout).toMatch(/brokers\/[\s\S]*topics\/[\s\S]*leafy/)
  const missing = await cli('metadata', 'cat', '/topics/none')
  expect(missing).toMatchObject({ status: 1, stdout: '' })

  const directory = join(running.dir, 'node-1', 'metadata')
  const offline = await sluice([
    'metadata',
    'cat',
    '/topics/leafy',
    '--offline',
    directory,
    '--json',
  ])
  expect(offline).toMatchObject({ status: 0, stderr: '' })
  expect(JSON.parse(offline.stdout)).toMatchObject({ partitionCount: 1 })
})

test('a log directory can be dumped while its node is running', async () => {
  const { status, stdout } = await sluice([
    ...['log', 'dump', join(running.dir, 'node-1', 'data'), '--json'],
  ])
  expect(status).toBe(0)
  const rows = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { row: string })
  expect(rows[0]).toMatchObject({ row: 'directory', nodeId: 1 })
  expect(rows.filter(({ row }) => row === 'log')).toContainEqual(
    expect.objectContaining({ topic: expect.any(String) as unknown }),
  )
  expect(rows.filter(({ row }) => row === 'broken')).toEqual([])
  const data = join(running.dir, 'node-1', 'data')
  const unknown = await sluice(['log', 'dump', data, '--topic', 'nobodys'])
  expect(unknown).toMatchObject({
    status: 1,
    stdout: '',
    stderr: expect.stringContaining('nobodys') as unknown,
  })
  const logs = rows as readonly { row: string; topic?: string; partition?: number }[]
  const one = logs.find(({ row, topic }) => row === 'log' && topic !== undefined)
  const words = ['--topic', String(one?.topic), '--partition', String(one?.partition), '--json']
  const chosen = await sluice(['log', 'dump', data, ...words])
  expect(chosen.stdout.match(/"row":"log"/g)).toHaveLength(1)
  const elsewhere = join(tempDir, 'metadata-elsewhere')
  const lost = await sluice(['log', 'dump', data, ...words, '--metadata', elsewhere])
  expect(lost).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/pass its directory .* with --metadata/) as unknown,
  })
  symlinkSync(join(running.dir, 'node-1', 'metadata'), elsewhere)
  const found = await sluice(['log', 'dump', data, ...words, '--metadata', elsewhere])
  expect(found.stdout).toBe(chosen.stdout)
})

test('a log can be dumped as a Kafka segment while its node is running', async () => {
  await cli('topic', 'create', 'for-kafka', '--partitions', '1', '--replication-factor', '3')
  const lines = Array.from({ length: 500 }, (_, index) => `line ${index}`)
  await sluice(['produce', 'for-kafka', '--compression', 'lz4', '--bootstrap', running.bootstrap], {
    input: lines.join('\n'),
  })
  const dump = async (...args: readonly string[]): Promise<CommandResult> =>
    sluice(['log', 'dump', join(running.dir, 'node-1', 'data'), ...args])
  const target = join(tempDir, 'segments')
  mkdirSync(target)
  const dumped = await dump('--topic', 'for-kafka', '--kafka-segment', target, '--json')
  expect(dumped).toMatchObject({ status: 0, stderr: '' })
  expect(JSON.parse(dumped.stdout)).toMatchObject({ startOffset: 0, endOffset: 500 })
  const segment = new Uint8Array(readFileSync(join(target, '00000000000000000000.log')))
  let next = 0
  forEachBatch(segment, (clusterCommand) => {
    expect(verifyBatch(segment, clusterCommand)).toBeUndefined()
    expect([baseOffset(segment, clusterCommand), compression(segment, clusterCommand)]).toEqual([
      next,
      'lz4',
    ])
    next = nextOffset(segment, clusterCommand)
  })
  expect(next).toBe(500)
  const again = await dump('--topic', 'for-kafka', '--kafka-segment', target)
  expect(again).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/it already exists; specify another/) as unknown,
  })
  const created = await dump('--topic', 'for-kafka', '--kafka-segment', join(target, 'new/'))
  expect(created).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('new/0000') as unknown,
  })
  const unknown = await dump('--topic', 'nobodys', '--kafka-segment', join(target, 'x'))
  expect(unknown).toMatchObject({ status: 1, stderr: expect.stringMatching(/nobodys/) as unknown })
  const withoutTopic = await dump('--kafka-segment', join(target, 'x'))
  expect(withoutTopic).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/--topic/) as unknown,
  })
})

test('a preferred leader election succeeds', async () => {
  await cli('topic', 'create', 'elected', '--partitions', '3')
  expect((await cli('elect', 'preferred', '--topic', 'elected')).status).toBe(0)
})

test('the cluster command lists, kills, pauses and restarts its nodes', async () => {
  const clusterCommand = async (...args: readonly string[]): Promise<CommandResult> =>
    sluice(['cluster', ...args, '--dir', running.dir, '--json'])
  const status = JSON.parse((await clusterCommand('status')).stdout) as {
    nodes: { id: number; pid: number }[]
  }
  expect(status).toMatchObject({
    bootstrap: running.bootstrap,
    clusterId: expect.stringMatching(/^[\w-]{22}$/) as unknown,
  })
  expect(status.nodes[1]).toEqual({
    id: 2,
    roles: ['broker', 'controller'],
    pid: expect.any(Number) as unknown,
    state: 'running',
    grpc: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as unknown,
    quorum: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as unknown,
    kafka: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as unknown,
    http: expect.stringMatching(/^127\.0\.0\.1:\d+$/) as unknown,
    dir: join(running.dir, 'node-2'),
    isReady: true,
    whyNotReady: null,
  })
  expect(JSON.parse((await clusterCommand('pause', '2')).stdout)).toMatchObject({ state: 'paused' })
  expect(JSON.parse((await clusterCommand('resume', '2')).stdout)).toMatchObject({
    state: 'running',
  })
  expect(JSON.parse((await clusterCommand('kill', '2')).stdout)).toMatchObject({
    state: 'stopped',
    pid: null,
  })
  const [tree, logdirs, groups] = await Promise.all([
    cli('metadata', 'tree'),
    cli('logdirs'),
    cli('group', 'list'),
  ])
  expect(tree).toMatchObject({ status: 0, stdout: expect.stringMatching(/topics\//) as unknown })
  expect(tree.stderr).toMatch(
    /^(Still waiting: .*\n)*Broker 2 is not responding, so its settings are omitted\.\n$/,
  )
  expect(logdirs.status).toBe(1)
  expect(logdirs.stdout).toMatch(/^1 .*online[\s\S]*^3 .*online/m)
  expect(logdirs.stderr).toMatch(
    /^(Still waiting: .*\n)*Broker 2 is not responding: .*ECONNREFUSED.*\n$/,
  )
  expect(groups).toMatchObject({ status: 0 })
  const again = await clusterCommand('kill', '2')
  expect(again.status).toBe(1)
  expect(JSON.parse(again.stderr)).toMatchObject({ error: { isRetriable: false } })
  expect(JSON.parse((await clusterCommand('start', '2')).stdout)).toMatchObject({
    state: 'running',
  })
  expect(JSON.parse((await clusterCommand('restart', '2')).stdout)).toMatchObject({
    state: 'running',
  })
  expect((await clusterCommand('logs', '2')).stdout).toMatch(
    /sluice ready node=2 roles=broker,controller grpc=/,
  )
}, 120_000)

test('why lists the events of a topic in order, also as JSON', async () => {
  await cli('topic', 'create', 'known')
  expect(await json('why', 'topic', 'known')).toEqual([
    { at: expect.stringMatching(/^20.*Z$/) as unknown, what: 'topic known was created', why: null },
    expect.objectContaining({ what: expect.stringMatching(/^known-0 was created on/) as unknown }),
  ])
  const unknown = await cli('why', 'group', 'nobody')
  expect(unknown.status).toBe(1)
  expect(unknown.stderr).toContain('sluice: There is no group nobody.\n')
})

test('the HTTP port reports liveness and readiness', async () => {
  const [node] = running.status.nodes
  const responses = await Promise.all(
    ['livez', 'readyz', 'nothing'].map(async (path) => fetch(`http://${node?.http ?? ''}/${path}`)),
  )
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 404])
})
