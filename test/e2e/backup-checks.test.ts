/**
 * `sluice backup status`, `verify` and `restore` on stores that are not healthy: stale, empty, corrupt and partial
 * restore points. Clusters in this process write the stores.
 */
// @module-tag release
import { cp, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestCluster } from '../../src/testkit/index.ts'
import { sluice } from '../processes/command.ts'

interface Row {
  readonly id: string
  readonly clusterId: string
  readonly ageMs: number
  readonly isPartial: boolean
  readonly topics: readonly string[]
}

let directory: string

const urlOf = (store: string): string => pathToFileURL(join(directory, store)).href
const backup = async (store: string, ...args: readonly string[]) =>
  sluice(['backup', ...args, '--store', urlOf(store)])
const failure = (pattern: RegExp) => ({
  status: 1,
  stderr: expect.stringMatching(pattern) as unknown,
})

async function rowsOf(store: string, ...args: readonly string[]): Promise<readonly Row[]> {
  return JSON.parse((await backup(store, 'status', '--json', ...args)).stdout) as Row[]
}

async function start(store: string, topics: string, brokers = 1): Promise<TestCluster> {
  const settings = {
    'remote.log.storage.url': urlOf(store),
    'backup.topics': topics,
    'broker.session.timeout.ms': 2000,
  }
  const cluster = await TestCluster.start({ brokers, settings })
  await cluster.client().admin.createTopic('orders', { assignments: [[1]] })
  await cluster.client().producer().send('orders', { value: 'first' })
  await cluster.backup()
  return cluster
}

/** Copies the store `healthy`, and corrupts the documents of one kind in its newest `count` restore points. */
async function corrupted(kind: string, count: number): Promise<string> {
  const store = `corrupt-${kind}-${count}`
  await cp(join(directory, 'healthy'), join(directory, store), { recursive: true })
  const [newest] = await rowsOf(store)
  const sequence = Number(newest?.id.split('/')[1])
  for (const name of await readdir(join(directory, store), { recursive: true })) {
    const own = Number(new RegExp(`points/(\\d+)-.*\\.${kind}$`).exec(name)?.[1])
    if (own > sequence - count) await writeFile(join(directory, store, name), '{}')
  }
  return store
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'sluice-backup-checks-'))
  await using cluster = await start('healthy', '.*')
  await cluster.backup()
  await cluster.backup()
})

afterAll(async () => rm(directory, { recursive: true, force: true, maxRetries: 5 }))

test('--max-age fails if any cluster in the store is stale', async () => {
  await cp(join(directory, 'healthy'), join(directory, 'shared'), { recursive: true })
  const [stale] = await rowsOf('shared')
  await using live = await start('shared', '.*')
  await live.waitUntil(
    async () =>
      ((await rowsOf('shared', '--cluster', stale?.clusterId ?? ''))[0]?.ageMs ?? 0) > 3000,
  )
  const { clusterId } = await live.client().admin.describeCluster()
  const checked = await backup('shared', 'status', '--max-age', '3s')
  expect(checked).toMatchObject(
    failure(new RegExp(`Cluster ${stale?.clusterId}: The newest .* old.*--cluster`)),
  )
  expect(
    await backup('shared', 'status', '--max-age', '1m', `--cluster=${clusterId}`),
  ).toMatchObject({ status: 0 })
  expect(await backup('shared', 'status', '--cluster', 'other')).toMatchObject(
    failure(/of cluster other/),
  )
})

test('a restore point without any selected topic is no backup', async () => {
  await (await start('empty', 'orders.vd+')).close()
  for (const args of [['status', '--max-age', '1h'], ['verify']])
    expect(await backup('empty', ...args)).toMatchObject(failure(/has no topics.*backup.topics/))
  expect(await backup('empty', 'status')).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('has no topics') as unknown,
  })
})

test.each([
  ['point', 1],
  ['groups', 2],
])(
  'with a corrupt .%s in the newest %i, every command names the newest intact restore point',
  async (kind, count) => {
    const intact = (await rowsOf('healthy', '--all'))[count]?.id ?? ''
    const store = await corrupted(kind, count)
    await using target = await TestCluster.start({ brokers: 1, ports: 'auto' })
    const restore = ['restore', '--bootstrap', target.bootstrap]
    for (const args of [
      ['status'],
      ['verify'],
      [...restore, '--whole-cluster'],
      [...restore, 'orders', `--point=${intact.split('/')[0]}`],
    ]) {
      const result = await backup(store, ...args)
      expect(result, args[0]).toMatchObject(
        failure(new RegExp(`is corrupt[^]*--point ${intact}\\b`)),
      )
      expect(result.stderr).not.toContain('has no restore point')
    }
    expect(await backup(store, ...restore, '--whole-cluster', `--point=${intact}`)).toMatchObject({
      status: 0,
    })
  },
)

test('a store whose restore points are all corrupt is not reported as empty', async () => {
  expect(await backup(await corrupted('point', 1000), 'status')).toMatchObject(
    failure(/No restore point is intact/),
  )
})

test('a partial restore point is shown as such, and is restored only on request', async () => {
  {
    await using cluster = await start('partial', '.*', 3)
    await cluster.client().admin.createTopic('payments', { assignments: [[3]] })
    await cluster.backup()
    await cluster.kill(3)
    await cluster.waitUntil(async () => (await rowsOf('partial'))[0]?.isPartial === true, {
      timeoutMs: 60_000,
    })
  }
  const [newest] = await rowsOf('partial')
  const [complete] = await rowsOf('partial', '--topic', 'payments')
  expect([newest?.topics, complete?.topics]).toEqual([['orders'], ['orders', 'payments']])
  expect((await backup('partial', 'status', '--all')).stdout).toMatch(
    /1 of 2 \(partial\).* orders\n[^]* orders, payments/,
  )
  const gap = new RegExp(
    `payments is missing, because payments-0 was unavailable.* ${complete?.id}`,
  )
  for (const args of [['status', '--max-age', '1h'], ['verify']])
    expect(await backup('partial', ...args)).toMatchObject({
      status: 0,
      stderr: expect.stringMatching(gap) as unknown,
    })
  const ageMsMax = (await rowsOf('partial', '--topic', 'payments'))[0]?.ageMs
  expect(await backup('partial', 'status', '--max-age', `${ageMsMax}ms`)).toMatchObject(
    failure(/The newest (complete )?restore point is .* old/),
  )
  await using target = await TestCluster.start({ brokers: 1, ports: 'auto' })
  const restore = ['restore', '--whole-cluster', '--bootstrap', target.bootstrap]
  expect(await backup('partial', ...restore)).toMatchObject(
    failure(new RegExp(`Nothing was restored[^]*--point ${newest?.id}[^]*--point ${complete?.id}`)),
  )
  expect(await backup('partial', ...restore, `--point=${newest?.id}`)).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(gap) as unknown,
  })
  expect(await target.client().admin.listTopics()).toMatchObject([{ name: 'orders' }])
})
