/**
 * What an operator can learn before a restore: `sluice backup describe`, `--at` and `restore --dry-run`. Clusters in
 * this process write the store and receive the restores.
 */
// @module-tag release
import { cp, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { RetryAfterError } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'
import { DirectoryStore } from '../../src/features/tiered-storage/host/directory-store.ts'

let directory: string
/** Newest first. */
let points: readonly { readonly id: string; readonly atMs: number; readonly topics: string[] }[]

const small = Object.fromEntries(
  ['offsets', 'scheduled', 'share.coordinator.state'].map((of) => [
    `${of}.topic.num.partitions`,
    1,
  ]),
)
const urlOf = (store: string): string => pathToFileURL(join(directory, store)).href
const backup = async (args: readonly string[], store = 'store') =>
  sluice(['backup', ...args, '--store', urlOf(store)])

async function jsonOf(args: readonly string[], store?: string): Promise<unknown> {
  const { status, stdout, stderr } = await backup([...args, '--json'], store)
  if (status !== 0) throw new Error(stderr)
  return JSON.parse(stdout)
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'sluice-backup-preview-'))
  const settings = {
    ...small,
    'remote.log.storage.url': urlOf('store'),
    'backup.topics': 'orders|jobs|late',
    'message.max.bytes': 2_000_000,
  }
  {
    await using cluster = await TestCluster.start({ brokers: 1, settings })
    const client = cluster.client()
    const { admin } = client
    await admin.alterConfig({ type: 'cluster', name: '' }, { 'log.segment.bytes': '50000000' })
    await admin.createTopic('orders', { partitions: 3 })
    for (const name of ['jobs', 'unselected']) await admin.createTopic(name, { partitions: 1 })
    const producer = client.producer()
    for (const partition of [0, 0, 1]) await producer.send('orders', { value: 'x', partition })
    await admin.groups.resetOffsets('slow', 'earliest', { topic: 'orders' })
    await admin.deleteRecords('orders', [{ partition: 1, before: 1 }])
    await admin.groups.resetOffsets('quick', 'latest', { topic: 'orders' })
    await admin.schemas.register('orders-value', { text: '"string"' })
    await admin.schedules.upsert('jobs', 'yearly', { everyMs: 365 * 86_400_000, value: 'x' })
    await admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 1000 })
    await producer.send('jobs', { value: 'x' })
    const stop = new AbortController()
    const fail = (): never => {
      throw new RetryAfterError(3_600_000)
    }
    const worker = client.queue('jobs', { group: 'work' }).run(fail, { signal: stop.signal })
    await cluster.waitUntil(async () =>
      (await admin.scheduled.counts()).some((one) => one.waitingCount > 0),
    )
    stop.abort()
    await worker
    await cluster.backup()
    await admin.createTopic('late', { partitions: 1 })
    await cluster.backup()
  }
  points = (await jsonOf(['status', '--all'])) as typeof points
})

afterAll(async () => rm(directory, { recursive: true, force: true, maxRetries: 5 }))

test('describe lists what a restore point has and lacks', async () => {
  expect(await jsonOf(['describe'])).toMatchObject({
    point: points[0]?.id,
    topics: [
      { name: 'jobs', owner: null, schedules: ['yearly'], scheduledCount: 0 },
      {
        name: 'jobs.work.retry',
        owner: expect.stringContaining('retry') as unknown,
        scheduledCount: 1,
      },
      { name: 'late' },
      { name: 'orders', partitions: [{ end: 2 }, { start: 1, end: 1 }, { end: 0 }] },
    ],
    groups: [
      { group: 'quick', type: 'consumer', lag: 0 },
      { group: 'slow', topics: ['orders'], lag: 2 },
      { group: 'work', type: 'queue', lag: 0 },
    ],
    subjects: ['orders-value'],
    quotas: [{ resource: { name: 'ann' } }],
    notIncluded: [{ kind: 'topics', names: ['unselected'] }],
  })
  expect((await backup(['describe'])).stdout).toMatch(
    /\norders +3 +2 [^]*\nslow +consumer +2 +orders[^]*subjects: orders-value[^]*Not included:\n.*unselected/,
  )
})

test('list points to the restore points in the store', async () => {
  expect((await backup(['list'])).stderr).toContain(`has ${points.length} restore points`)
})

test('--at selects the last restore point that began at or before a time', async () => {
  const index = points.findIndex(({ topics }) => !topics.includes('late'))
  const at = `--at=@${(points[index - 1]?.atMs ?? 0) - 1}`
  const id = points[index]?.id
  const exact = `--at=${new Date(points[index]?.atMs ?? 0).toISOString()}`
  for (const flag of [at, exact])
    expect(await jsonOf(['describe', flag])).toMatchObject({ point: id })
  expect(await jsonOf(['verify', at])).toMatchObject([{ name: id }])
  for (const [status, message, ...flags] of [
    [1, 'The oldest is from', '--at=2020-01-01'],
    [2, 'in the future', '--at=9999-01-01'],
    [2, 'is not a time', '--at=2026-02-30'],
    [2, 'either --at or --point', at, `--point=${id}`],
  ] as const)
    expect(await backup(['describe', ...flags])).toMatchObject({
      status,
      stderr: expect.stringContaining(message) as unknown,
    })
  await using target = await TestCluster.start({ brokers: 1, ports: 'auto', settings: small })
  const restore = ['restore', '--bootstrap', target.bootstrap, at, '--dry-run']
  expect(await jsonOf([...restore, '--whole-cluster'])).toMatchObject({ point: id })
  expect((await backup([...restore, 'late'])).stderr).toContain('has no topic late')
  const tiered = await backup(['restore', '--bootstrap', target.bootstrap, '--all', '--dry-run'])
  expect(tiered.stderr).toContain('For the restore points in the store, add --whole-cluster')
})

test.each([
  ['a cluster', ['--whole-cluster'], ['topics', 'topic-config']],
  ['a queue', ['jobs', 'orders'], ['scheduled-records', 'schedules', 'topic-config']],
  ['a renamed topic', ['jobs', '--as', 'old', '--config', 'max.message.bytes=5000'], ['schedules']],
])(
  'a dry run for %s changes nothing, and reports what the restore then does',
  async (_, what, kinds) => {
    await using target = await TestCluster.start({ brokers: 1, ports: 'auto', settings: small })
    const { admin } = target.client()
    const restore = [
      'restore',
      ...what,
      '--bootstrap',
      target.bootstrap,
      `--point=${points[0]?.id}`,
    ]
    const planned = JSON.stringify(await jsonOf([...restore, '--dry-run']))
    expect(await admin.listTopics({ internal: true })).toEqual([])
    for (const kind of kinds) expect(planned).toContain(`"kind":"${kind}"`)
    expect(JSON.parse(planned.replaceAll(',"dryRun":true', ''))).toEqual(await jsonOf(restore))
    expect(await backup([...restore, '--dry-run'])).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('never overwrites') as unknown,
    })
    if (what[0] !== '--whole-cluster') return
    // Partition 1 has only deleted records, and partition 2 has never had any.
    const lagsOf = async (group: string) =>
      (await admin.groups.describe(group)).partitions.map(({ lag }) => lag)
    expect(await lagsOf('quick')).toEqual([0, 0, 0])
    expect((await lagsOf('slow')).slice(1)).toEqual([0, 0])
    expect(new Set(await lagsOf('work'))).toEqual(new Set([0]))
    expect((await admin.listOffsets('orders', { type: 'latest' }))[2]?.offset).toBe(0)
  },
)

test('a dry run fails on a corrupt object and on an active group, as the restore would', async () => {
  await cp(join(directory, 'store'), join(directory, 'corrupt'), { recursive: true })
  for (const name of await readdir(join(directory, 'corrupt'), { recursive: true }))
    if (name.endsWith('.records')) await writeFile(join(directory, 'corrupt', name), 'x')
  await using target = await TestCluster.start({ brokers: 1, ports: 'auto', settings: small })
  const restore = ['restore', '--whole-cluster', '--dry-run', '--bootstrap', target.bootstrap]
  expect(await backup(restore, 'corrupt')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/has lost[^]*would stop.*--skip-corrupt/) as unknown,
  })
  expect(JSON.stringify(await jsonOf([...restore, '--skip-corrupt'], 'corrupt'))).toContain(
    'orders has lost',
  )
  expect(await backup(['describe'], 'corrupt')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('Schema subjects: unknown') as unknown,
  })
  const client = target.client()
  await client.admin.createTopic('other', { partitions: 1 })
  await client.producer().send('other', { value: 'x' })
  await using queue = client.queue('other', { group: 'work' })
  await new Promise((resolve, reject) => void queue.run(resolve).catch(reject))
  expect(await backup(restore)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('Group work has members') as unknown,
  })
})

test('a closed test cluster has no write to its store in flight', async () => {
  const put = vi.spyOn(DirectoryStore.prototype, 'put')
  const isWriting = () => put.mock.settledResults.some(({ type }) => type === 'incomplete')
  const settings = { ...small, 'remote.log.storage.url': urlOf('closed'), 'backup.topics': '.*' }
  await using cluster = await TestCluster.start({ brokers: 1, settings })
  const earlierCount = put.mock.calls.length
  while (put.mock.calls.length === earlierCount) await new Promise(setImmediate)
  expect(isWriting()).toBe(true)
  await cluster.close()
  expect(isWriting()).toBe(false)
})
