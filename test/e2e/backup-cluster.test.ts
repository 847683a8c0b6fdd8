/**
 * Whole-cluster backup on real nodes with authentication, with a directory as the object store: `sluice backup status`,
 * `verify` and `restore --whole-cluster`. The tests run in order.
 */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { until } from '../chaos/until.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const key = 'dGhpcnR5LXR3byByYW5kb20gYnl0ZXMgb2Yga2V5ISE='

let directory: string
let store: readonly string[]
let running: TemporaryCluster | undefined
let pointId: string
let ordersId: string

async function start(adminPassword: string, ...more: readonly string[]): Promise<TemporaryCluster> {
  await running?.[Symbol.asyncDispose]()
  await writeFile(join(directory, 'password'), adminPassword)
  const set = [
    'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms=SCRAM-SHA-256',
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="${adminPassword}";`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:admin',
    'offsets.topic.num.partitions=1',
    `remote.log.storage.url=${store[1] ?? ''}`,
    'backup.topics=.*',
    'backup.interval.ms=300',
    'audit.log.topic=audit',
  ]
  running = await startTemporaryCluster({ nodeCount: 1, set: [...set, ...more] })
  return running
}

function clientOf(username: string, password: string): Client {
  const sasl = { mechanism: 'SCRAM-SHA-256', username, password } as const
  return new Client({ bootstrap: running?.bootstrap ?? '', sasl })
}

async function cli(...args: readonly string[]) {
  const login = ['--user', 'admin', '--password-file', 'password']
  return sluice([...args, '--bootstrap', running?.bootstrap ?? '', ...login], { cwd: directory })
}

async function statusOf(): Promise<readonly { id: string; atMs: number; credentials: string }[]> {
  return JSON.parse((await sluice(['backup', 'status', ...store, '--json'])).stdout) as []
}

async function fileEndingIn(suffix: string): Promise<string> {
  const names = await readdir(join(directory, 'store'), { recursive: true })
  const owner = ['.records', '.manifest'].includes(suffix) ? ordersId : pointId.split('/')[0]
  const name = names.find((one) => one.includes(owner ?? '') && one.endsWith(suffix))
  return join(directory, 'store', name ?? '')
}

/** Runs `check` while one byte of a file is changed. */
async function withFlippedByte(path: string, check: () => Promise<void>): Promise<void> {
  const bytes = await readFile(path)
  await writeFile(
    path,
    bytes.map((byte, at) => (at === 40 ? byte ^ 0x40 : byte)),
  )
  await check()
  await writeFile(path, bytes)
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'sluice-backup-'))
  store = ['--store', pathToFileURL(join(directory, 'store')).href]
  await writeFile(join(directory, 'key'), `${key}\n`)
  await writeFile(join(directory, 'wrong-key'), key.toLowerCase())
})

afterAll(async () => {
  await running?.[Symbol.asyncDispose]()
  await rm(directory, { recursive: true, force: true })
})

test('status and the metric show the age of the newest restore point', async () => {
  const { status } = await start('old password', `backup.encryption.key=${key}`)
  await using client = clientOf('admin', 'old password')
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.admin.users.set('ann', 'her password')
  await client.admin.users.set('bob', 'his old password')
  await client.admin.acls.add([
    { principal: 'User:ann', resourceType: 'topic', name: 'orders', operation: 'write' },
    { principal: 'User:ann', resourceType: 'topic', name: 'audit', operation: 'read' },
  ])
  await client.producer().send('orders', { value: 'first' })
  ordersId = (await client.admin.describeTopic('orders')).id
  await until('the audit log has a record', 60_000, async () => {
    const [end] = await client.admin.listOffsets('audit', { type: 'latest' }).catch(() => [])
    return (end?.offset ?? 0) > 0 || undefined
  })
  const writtenAtMs = Date.now()
  await until('a restore point has the record', 60_000, async () =>
    (await statusOf()).find(({ atMs }) => atMs > writtenAtMs),
  )
  const authorization = `Basic ${btoa('admin:old password')}`
  const metrics = await fetch(`http://${status.nodes[0]?.http}/metrics`, {
    headers: { authorization },
  })
  const scraped = await metrics.text()
  expect(scraped).toMatch(/^sluice_backup_restore_point_age_seconds(\{.*\})? \d/m)
  expect(scraped).toMatch(/^sluice_backup_interval_seconds(\{.*\})? \d/m)
  await running?.cluster.kill(1)
  pointId = (await statusOf())[0]?.id ?? ''
  expect(await sluice(['backup', 'status', ...store, '--max-age', '1ms'])).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(/RESTORE POINT.*\n.* 2 +[\d.]+ \w+ +encrypted/) as unknown,
    stderr: expect.stringContaining('The newest restore point is') as unknown,
  })
  const document = await readFile(await fileEndingIn('.point'), 'utf8')
  expect(document).not.toMatch(/storedKey|serverKey|salt/)
  expect(document).not.toContain(key)
})

test('verify reads the store, and names a corrupt object and a wrong key', async () => {
  const verify = async (...args: readonly string[]) =>
    sluice(['backup', 'verify', ...store, ...args], { cwd: directory })
  const failure = (text: string) => ({
    status: 1,
    stderr: expect.stringContaining(text) as unknown,
  })
  expect(await verify('--key-file', 'key')).toMatchObject({ status: 0, stderr: '' })
  expect(await verify('--key-file', 'wrong-key')).toMatchObject(failure('with another key'))
  expect(await verify('--point', 'nothing/1')).toMatchObject(failure('sluice backup status --all'))
  await withFlippedByte(await fileEndingIn('.records'), async () => {
    expect(await verify()).toMatchObject(failure('orders has lost offsets 0 to 0 of partition 0'))
  })
  await withFlippedByte(await fileEndingIn('.manifest'), async () => {
    expect(await verify()).toMatchObject(failure('The backup of orders has lost'))
  })
  const head = await fileEndingIn('head.json')
  const bytes = await readFile(head)
  await rm(head)
  expect(await verify()).toMatchObject({
    ...failure('head.json is missing'),
    stdout: expect.stringContaining(' ok') as unknown,
  })
  await writeFile(head, bytes)
})

test('one command restores users, ACLs and records into a new cluster that already takes its own restore points', async () => {
  await start('new password')
  await using admin = clientOf('admin', 'new password')
  await admin.admin.users.set('bob', 'his new password')
  await until('the new cluster has a restore point', 60_000, async () => (await statusOf())[1])
  const restore = ['backup', 'restore', '--whole-cluster', ...store]
  expect(await cli(...restore)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/--key-file.*--no-users. Nothing was restored/) as unknown,
  })
  await withFlippedByte(await fileEndingIn('.records'), async () => {
    expect((await cli(...restore, '--key-file', 'key')).stderr).toMatch(
      /already existed in this cluster, and keep their credentials: bob\.[^]*orders has lost[^]*--skip-corrupt/,
    )
  })
  const restored = await cli(...restore, '--key-file', 'key', '--json')
  expect(JSON.parse(restored.stdout)).toMatchObject({
    point: pointId,
    topics: ['audit', 'orders'],
    aclCount: 2,
  })
  // The first run has created ann.
  expect(restored.stdout).not.toContain('already existed')
  await admin.admin.users.remove('ann')
  const users = await cli(
    'backup',
    'restore',
    '--users-only',
    ...store,
    '--key-file',
    'key',
    '--json',
  )
  expect(JSON.parse(users.stdout)).toEqual({ point: pointId, users: ['ann'], keptUsers: ['bob'] })
  await using ann = clientOf('ann', 'her password')
  // The new cluster writes its own audit log, so the old one has another name, with the same ACLs.
  const oldAudit = /restored as (audit-until-\w+)/.exec(restored.stdout)?.[1] ?? ''
  const [auditEnd] = await ann.admin.listOffsets(oldAudit, { type: 'latest' })
  expect(auditEnd?.offset).toBeGreaterThan(0)
  await ann.producer().send('orders', { value: 'second' })
  await expect(ann.admin.deleteTopic('orders')).rejects.toMatchObject({
    code: 'TOPIC_AUTHORIZATION_FAILED',
  })
  const consume = async (name: string) =>
    (await cli('consume', name, '--from', 'earliest', '--until', 'end')).stdout
  expect(await consume('orders')).toBe('first\nsecond\n')
  expect(
    (await cli('backup', 'restore', 'orders', ...store, '--point', pointId, '--as', 'again'))
      .status,
  ).toBe(0)
  expect(await consume('again')).toBe('first\n')
  // The new cluster has no key.
  await until('its restore points omit the users', 60_000, async () =>
    (await statusOf()).find(({ credentials }) => credentials === 'omitted'),
  )
})
