/** Tests that a restore reproduces everything in the backup, and lists whatever it cannot restore. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { endOf } from '../../../../../src/features/tiered-storage/core/tiered/manifest.ts'
import { chooseBackups } from '../../../../../src/features/tiered-storage/restore/choose-backups.ts'
import {
  clusterDifferences,
  topicDifferences,
} from '../../../../../src/features/tiered-storage/restore/not-restored.ts'
import { restoreTopic } from '../../../../../src/features/tiered-storage/restore/restore.ts'
import { CoordinatorClient } from '../../../../../src/client/cluster/coordinator-client.ts'
import { withTieredCluster, tiered, type TieredFixture } from '../tiered/tiered-fixture.ts'
import { afterDisaster } from './after-disaster.ts'

const partitionCount = 3
const groups = ['billing', 'audit']
const topic = { type: 'topic', name: 't' } as const
const cluster = { type: 'cluster', name: '' } as const

const aRecord = fc.record(
  {
    partition: fc.nat(partitionCount - 1),
    key: fc.uint8Array({ maxLength: 8 }),
    value: fc.uint8Array({ maxLength: 2000, size: 'medium' }),
    headers: fc.dictionary(fc.constantFrom('a', 'b', 'ü'), fc.string()),
    timestampMs: fc.nat(1_000_000),
  },
  { requiredKeys: ['partition'] },
)
const aTopic = fc.record({
  config: fc.record(
    {
      'max.message.bytes': fc.constantFrom('50000', '2000000'),
      'message.timestamp.type': fc.constantFrom('CreateTime', 'LogAppendTime'),
      'compression.type': fc.constantFrom('gzip', 'uncompressed'),
    },
    { requiredKeys: [] },
  ),
  writes: fc.array(
    fc.record({
      end: fc.constantFrom('none', 'commit', 'abort'),
      records: fc.array(aRecord, { minLength: 1, maxLength: 5 }),
    }),
    { minLength: 2, maxLength: 8 },
  ),
  deletedCount: fc.nat(2),
  commits: fc.array(
    fc.record({
      group: fc.constantFrom(...groups),
      partition: fc.nat(partitionCount - 1),
      behind: fc.nat(3),
      metadata: fc.string({ unit: 'grapheme', minLength: 1 }),
    }),
    { minLength: 1 },
  ),
})

function coordinatorOf(fixture: TieredFixture, group: string) {
  const calls = new CoordinatorClient(fixture.client.connection(), { type: 'group', key: group })
  return { calls, deadline: { atMs: fixture.on.nowMs() + 30_000 } }
}

async function commit(
  fixture: TieredFixture,
  groupId: string,
  committed: { partition: number; at: number; metadata: string; isFromStart?: true },
): Promise<void> {
  const { partition, at, ...rest } = committed
  const topicId = (await fixture.admin.describeTopic('t')).id
  const partitions = [
    { topicId, partition: partitionIndex(partition), offset: offset(at), ...rest },
  ]
  const { calls, deadline } = coordinatorOf(fixture, groupId)
  expect((await calls.request('commit-offsets', { groupId, partitions }, deadline)).ok).toBe(true)
}

async function commitsOf(fixture: TieredFixture, groupId: string) {
  const { calls, deadline } = coordinatorOf(fixture, groupId)
  const request = { groupId, partitions: 'all', isStableRequired: false } as const
  const fetched = await calls.request('fetch-offsets', request, deadline)
  if (!fetched.ok) throw new Error(fetched.message)
  const ends = await fixture.admin.listOffsets('t', { type: 'latest' })
  const starts = await fixture.admin.listOffsets('t', { type: 'earliest' })
  // A restore appends a control batch, which a group without lag skips.
  return fetched.value.partitions.map(({ partition, committed }) => ({
    partition,
    ...committed,
    ...(Math.max(committed?.offset ?? 0, starts[partition]?.offset ?? 0) ===
      ends[partition]?.offset && { offset: 'end' }),
  }))
}

/** Returns everything that a client can observe of the topic. */
async function observe(fixture: TieredFixture) {
  const records = []
  for (const isolation of ['committed', 'uncommitted'] as const) {
    await using consumer = fixture.client.consumer({ from: 'earliest', isolation })
    const read = []
    for await (const record of consumer.subscribe('t', { until: 'end' })) {
      const { partition, offset: at, timestampMs, key, value, headers } = record
      read.push({
        partition,
        at,
        timestampMs,
        key: key && [...key],
        value: value && [...value],
        headers: JSON.stringify([...headers]),
      })
    }
    records.push(read.toSorted((one, other) => one.partition - other.partition))
  }
  return {
    records,
    starts: (await fixture.admin.listOffsets('t', { type: 'earliest' })).map((one) => one.offset),
    config: (await fixture.admin.describeConfig(topic))
      .filter(({ isReadOnly }) => !isReadOnly)
      .map(({ key, value }) => [key, value]),
    commits: await Promise.all(groups.map(async (group) => commitsOf(fixture, group))),
  }
}

async function restoreAndReport(fixture: TieredFixture) {
  const { backups, backup } = await fixture.openBackup()
  const restored = await restoreTopic(fixture.client, { backups, backup }, { timeoutMs: 30_000 })
  const deps = { admin: fixture.admin, backups }
  const source = { clusterId: backup.clusterId, done: [{ backup, restored }], hasSchemas: true }
  return [
    ...(await topicDifferences(deps, { backup, restored })),
    ...(await clusterDifferences(deps, source)),
  ]
}

test('restore(backup(x)) equals x: records, transactions, start offsets, configuration and commits with their metadata', async () => {
  const property = fc.property(aTopic, async ({ config, writes, deletedCount, commits }) => {
    let original: unknown
    await afterDisaster(
      async (fixture) => {
        const { admin, client } = fixture
        await admin.alterConfig(cluster, { 'log.retention.ms': '-1' })
        await admin.createTopic('t', {
          partitions: partitionCount,
          config: { ...tiered, ...config },
        })
        const [plain, transactional] = [
          client.producer(),
          client.producer({ transactionalId: 'x' }),
        ]
        for (const { end, records } of writes) {
          const send = async (to: Pick<typeof plain, 'send'>) =>
            Promise.all(records.map(async (record) => to.send('t', { value: '', ...record })))
          if (end === 'none') await send(plain)
          else
            await transactional
              .transaction(async (transaction) => {
                await send(transaction)
                if (end === 'abort') throw new RangeError('abort')
              })
              .catch((cause: unknown) => {
                if (!(cause instanceof RangeError)) throw cause
              })
        }
        await fixture.on.sleep(500)
        const ends = (await admin.listOffsets('t', { type: 'latest' })).map(
          (one) => one.offset ?? 0,
        )
        await admin.deleteRecords('t', [
          { partition: 0, before: Math.min(deletedCount, ends[0] ?? 0) },
        ])
        for (const { group, partition, behind, metadata } of commits)
          await commit(fixture, group, {
            partition,
            metadata,
            at: Math.max(0, (ends[partition] ?? 0) - behind),
          })
        await fixture.on.sleep(2000)
        original = await observe(fixture)
      },
      async (fixture) => {
        const differences = await restoreAndReport(fixture)
        expect(await observe(fixture)).toEqual(original)
        expect(differences.map(({ kind }) => kind)).toEqual(['cluster-config', 'unchecked'])
      },
    )
  })
  await fc.assert(property, { numRuns: 12, endOnFailure: true })
})

test('a restore lists everything that it does not bring back', async () => {
  await afterDisaster(
    async (fixture) => {
      const { admin, client } = fixture
      await admin.alterConfig(cluster, { 'message.max.bytes': '5000000' })
      await admin.alterConfig(
        { type: 'group', name: 'workers' },
        { 'share.auto.offset.reset': 'earliest' },
      )
      await admin.quotas.set({ user: 'ann' }, { producer_byte_rate: 1000 })
      await fixture.create([1])
      await admin.createTopic('plain', { partitions: 1 })
      for (const name of ['prices', 'app-counts-changelog', 'app-tasks'])
        await admin.createTopic(name, { partitions: 1, config: { 'cleanup.policy': 'compact' } })
      await fixture.send(0, 3)
      await client.producer().send('t', { value: 'later', delayMs: 3_600_000 })
      const stop = new AbortController()
      await client.queue('t', { group: 'workers' }).run(
        () => {
          stop.abort()
        },
        { signal: stop.signal },
      )
      await commit(fixture, 'app', { partition: 0, at: 3, metadata: '' })
      await client.producer({ transactionalId: 'x' }).transaction(async (committed) => {
        await committed.send('t', { value: 'committed' })
        await new Promise((begun) => {
          client
            .producer({ transactionalId: 'y' })
            .transaction(async (open) => {
              begun(await open.send('t', { value: 'open' }))
              await fixture.on.sleep(50_000)
            })
            .catch(() => undefined)
        })
      })
      await commit(fixture, 'ahead', { partition: 0, at: 5, metadata: '' })
      await fixture.on.sleep(2000)
      expect(endOf(present(fixture.manifest(), 'a manifest'))).toBe(4)
    },
    async (fixture) => {
      const found = await restoreAndReport(fixture)
      expect(Object.fromEntries(found.map(({ kind, names }) => [kind, names]))).toEqual({
        transactions: ['t-0'],
        'group-offsets': ['ahead'],
        'topic-config': ['max.message.bytes'],
        'streams-state': ['app-counts-changelog'],
        'scheduled-records': ['__scheduled'],
        'compacted-topics': ['prices'],
        topics: expect.arrayContaining(['plain']) as unknown,
        'cluster-config': ['message.max.bytes'],
        'group-config': ['workers'],
        quotas: [],
        'queue-state': ['workers'],
        unchecked: [],
      })
      expect(found.find(({ kind }) => kind === 'streams-state')?.message).toContain(
        'sluice streams reset app',
      )
    },
  )
})

test('a backup of an older release is restored, with a warning that its gaps cannot be listed', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 3)
      await commit(fixture, 'billing', { partition: 0, at: 2, metadata: 'dropped' })
      await fixture.on.sleep(1000)
      const { objects } = fixture.store
      for (const key of fixture.keys('inventory.json')) objects.delete(key)
      for (const key of fixture.keys('.json')) {
        const text = textOf(present(objects.get(key), key))
        const newFields = /,"metadata":"dropped"|,"generation":\d+|,"checksum":"[\w:]+"/g
        objects.set(key, utf8(text.replaceAll(newFields, '')))
      }
    },
    async (fixture) => {
      const [first] = await restoreAndReport(fixture)
      expect(first).toMatchObject({
        kind: 'unchecked',
        message: expect.stringContaining('streams reset') as unknown,
      })
      expect(await fixture.values()).toEqual(['0', '1', '2'])
      expect(await commitsOf(fixture, 'billing')).toEqual([
        { partition: 0, offset: 2, metadata: '' },
      ])
    },
  )
})

test('a group that starts at the beginning of the log resumes at the start of the backup', async () => {
  await afterDisaster(
    async (fixture) => {
      await fixture.create([1])
      await fixture.send(0, 5)
      await fixture.admin.deleteRecords('t', [{ partition: 0, before: 2 }])
      await commit(fixture, 'billing', { partition: 0, at: 0, metadata: '', isFromStart: true })
      await fixture.on.sleep(1000)
    },
    async (fixture) => {
      await restoreAndReport(fixture)
      expect(await commitsOf(fixture, 'billing')).toMatchObject([{ offset: 2 }])
    },
  )
})

test.each([
  ['corrupt', true],
  ['corrupt', false],
  ['missing', true],
  ['failing', true],
])(
  'a name does not select a deleted topic when the manifest of its successor is %s (inventory: %s)',
  async (how, hasInventory) => {
    await withTieredCluster(1, async (fixture) => {
      const ids = []
      for (const isDeleted of [true, false]) {
        await fixture.create([1])
        await fixture.send(0, 1)
        await fixture.on.sleep(1000)
        ids.push((await fixture.admin.describeTopic('t')).id)
        if (isDeleted) await fixture.admin.deleteTopic('t')
      }
      const [deletedId = '', liveId = ''] = ids
      fixture.on.cluster.stop(fixture.node(1), 'kill')
      const { objects } = fixture.store
      const [manifest = ''] = fixture.keys(`${liveId}/0/manifest.json`)
      if (how === 'corrupt') objects.set(manifest, utf8('{"format":1,"obj'))
      if (how === 'missing') objects.delete(manifest)
      if (how === 'failing')
        fixture.store.faults = ({ key }) => (key === manifest ? 'refused' : undefined)
      if (!hasInventory) for (const key of fixture.keys('inventory.json')) objects.delete(key)
      const found = await (await fixture.openBackup()).backups.list()
      const choose = (name: string) => chooseBackups(found, { names: [name], liveIds: new Set() })
      expect(choose('t')).toEqual({
        why: 'unavailable',
        message: expect.stringMatching(
          `${liveId}.* cannot be read.*\n.*deleted topic.*${deletedId}`,
        ) as unknown,
      })
      expect(choose(deletedId)).toMatchObject([{ topicId: deletedId }])
    })
  },
)
