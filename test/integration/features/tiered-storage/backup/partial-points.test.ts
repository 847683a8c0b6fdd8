/** Tests what a restore point holds, says and keeps while partitions have no leader. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { describeGaps } from '../../../../../src/features/tiered-storage/core/backup/partial-point.ts'
import {
  decodeHead,
  headName,
} from '../../../../../src/features/tiered-storage/core/backup/series.ts'
import { coordinatorPartition } from '../../../../../src/log/coordinators/core/coordinator-partition.ts'
import { pointContentsOf } from '../../../../../src/features/tiered-storage/core/health.ts'
import {
  settledTopicConfigs,
  tasksTopicConfigs,
} from '../../../../../src/cluster/ownership/core/names.ts'
import { restoreCluster } from '../../../../../src/features/tiered-storage/restore/restore-cluster.ts'
import { serde } from '../../../../../src/client/serde.ts'
import { topic } from '../../../../../src/client/topic-handle.ts'
import {
  checkPoint,
  type OpenPoint,
  openPoint,
} from '../../../../sim/scenarios/backup/point-checker.ts'
import { frozenStore } from '../../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'
import { storeSettings, TieredFixture, withTieredCluster } from '../tiered/tiered-fixture.ts'
import { cluster, enableBackups, newestSequence, nextPoint } from './point-fixture.ts'

const settings = {
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'scheduled.topic.num.partitions': '1',
  'remote.log.manager.task.interval.ms': '1000',
}
const queue = ['jobs', 'jobs.dead', 'jobs.dead.settled', 'jobs.work.retry']
const customQueue = ['later', 'mails']
const application = ['app-counts-changelog', 'app-tasks']
const shardOfApp = coordinatorPartition('app', 2)

async function work(
  fixture: TieredFixture,
  name: string,
  group: string,
  retryTopic?: string,
): Promise<void> {
  const [handle, stop] = [topic(name, { value: serde.string }), new AbortController()]
  await fixture.send(0, 1, name)
  const retry = {
    backoff: { initialMs: 600_000, maxMs: 600_000 },
    ...(retryTopic !== undefined && { topic: retryTopic }),
  }
  const running = fixture.client
    .queue(handle, { group, from: 'earliest' })
    .run(() => undefined, { signal: stop.signal, retry })
  await fixture.on.sleep(1500)
  stop.abort()
  await running
}

/** Creates one unit of each kind, and state in every coordinator. */
async function populate(fixture: TieredFixture): Promise<void> {
  const { admin, client } = fixture
  for (const name of ['t', 'other', 'open', 'jobs', 'jobs.dead', 'mails'])
    await admin.createTopic(name, { partitions: 1 })
  await admin.createTopic('jobs.dead.settled', { partitions: 1, config: settledTopicConfigs })
  await admin.createTopic('app-tasks', { partitions: 1, config: tasksTopicConfigs })
  await admin.createTopic('app-counts-changelog', {
    partitions: 1,
    config: { 'cleanup.policy': 'compact' },
  })
  await admin.schemas.register('other-value', { text: '"string"' })
  await fixture.send(0, 3)
  await admin.groups.resetOffsets('app', { offset: 2 }, { topic: 't' })
  await work(fixture, 'jobs', 'work')
  await work(fixture, 'mails', 'post', 'later')
  await client.producer().send('other', { value: 'later', delayMs: 3_600_000 })
  const producer = client.producer({ transactionalId: 'x', transactionTimeoutMs: 900_000 })
  const transaction = producer.transaction(async (open) => {
    await open.send('open', { value: 'undecided' })
    await new Promise(() => undefined)
  })
  transaction.catch(() => undefined)
}

async function moveTo(
  fixture: TieredFixture,
  name: string,
  partition: number,
  replicas: readonly number[],
): Promise<void> {
  await fixture.admin.reassignments.start([{ topic: name, partition, replicas }])
  while (
    (await fixture.admin.describeTopic(name)).partitions[partition]?.replicas.join() !==
    replicas.join()
  )
    await fixture.on.sleep(100)
}

/** Runs `check` while a partition has no leader, because its only replica is on broker 3. */
async function withoutLeader(
  fixture: TieredFixture,
  name: string,
  partition: number,
  check: () => Promise<void>,
): Promise<void> {
  await moveTo(fixture, name, partition, [3])
  fixture.on.cluster.stop(fixture.node(3), 'kill')
  await check()
  fixture.on.cluster.start(fixture.node(3))
  await moveTo(fixture, name, partition, [1, 2])
}

function headOf(fixture: TieredFixture) {
  return decodeHead(present(fixture.store.objects.get(fixture.keys(headName)[0] ?? ''), 'a head'))
}

function missingOf({ point }: OpenPoint): readonly string[] | undefined {
  return point.document.partial?.topics.map(({ name }) => name)
}

/** The partition without a leader, the topics that are left out with it, and what the restore point says. */
const outages: readonly (readonly [string, number, readonly string[], RegExp])[] = [
  ['t', 0, ['t'], /^Topic t is missing, because t-0 was unavailable. The last .* is SERIES\/\d+.$/],
  ['jobs', 0, queue, /jobs.work.retry is missing, because jobs-0/],
  ['jobs.work.retry', 0, queue, /Topic jobs is missing, because jobs.work.retry-0/],
  ['jobs.dead.settled', 0, queue, /Topic jobs.dead is missing/],
  ['later', 0, customQueue, /Topic mails is missing, because later-0/],
  ['app-counts-changelog', 0, application, /app-tasks is missing/],
  [
    '__scheduled',
    0,
    ['__scheduled', ...queue, ...customQueue],
    /all scheduled records and schedules/,
  ],
  ['_schemas', 0, ['_schemas'], /with all schemas/],
  ['__consumer_offsets', shardOfApp, application, /have no committed offsets.*They include app/],
  ['__consumer_offsets', 1 - shardOfApp, [], /have no committed offsets, because [^.]*.$/],
  ['__share_group_state', 0, queue, /have no queue states.*They include post, work/],
  ['__transaction_state', 0, ['open'], /open-0 had a transaction in progress/],
]

test(
  'a partition without a leader leaves out only what would be inconsistent without it',
  { tags: 'release' },
  async () => {
    const check = async (fixture: TieredFixture): Promise<void> => {
      await populate(fixture)
      await enableBackups(fixture)
      const all = (await nextPoint(fixture)).point.document.topics.map(({ name }) => name)
      const internal = (await fixture.admin.listTopics({ internal: true })).filter(({ name }) =>
        name.startsWith('_'),
      )
      expect(outages.map(([name]) => name)).toEqual(
        expect.arrayContaining(internal.map(({ name }) => name)),
      )
      for (const [name, partition, missing, message] of outages) {
        await withoutLeader(fixture, name, partition, async () => {
          const opened = await nextPoint(fixture)
          const { document } = opened.point
          expect(missingOf(opened), name).toEqual(missing.toSorted())
          expect(document.topics.map((one) => one.name)).toEqual(
            all.filter((one) => !missing.includes(one)),
          )
          expect(describeGaps(document).join('\n')).toMatch(message)
          const isShard = name.startsWith('__') && name !== '__scheduled'
          expect(pointContentsOf(document).missingShards).toEqual(
            isShard ? [`${name}-${partition} was unavailable`] : [],
          )
          expect(document.hasRegistry).toBe(name !== '_schemas')
          // Release 0.3.3 reads only the documents with the other suffix.
          expect(headOf(fixture).at(-1)?.name).toMatch(/\.partial$/)
        })
        expect(missingOf(await nextPoint(fixture))).toBeUndefined()
      }
    }
    await withTieredCluster(3, check, settings)
  },
)

test.each([
  ['.*', 'a leader', [3]],
  ['a|b', 'a leader', [3]],
  ['.*', 'enough in-sync replicas', [2, 3]],
  ['a|b', 'enough in-sync replicas', [2, 3]],
])(
  'with backup.topics=%s, a commit that waits for a partition without %s stops no restore point',
  async (pattern, _, replicas) => {
    const check = async (fixture: TieredFixture): Promise<void> => {
      for (const name of ['a', 'b']) await fixture.admin.createTopic(name, { partitions: 1 })
      const config = { 'min.insync.replicas': String(replicas.length) }
      await fixture.admin.createTopic('t', { assignments: [replicas], config })
      const committing = fixture.client
        .producer({ transactionalId: 'x' })
        .transaction(async (transaction) => {
          for (const name of ['a', 'b', 't']) await transaction.send(name, { value: 'both' })
          fixture.on.cluster.stop(fixture.node(3), 'kill')
        })
      committing.catch(() => undefined)
      await fixture.on.sleep(15_000)
      await enableBackups(fixture, pattern)
      const opened = await nextPoint(fixture)
      const { topics } = await checkPoint(opened)
      expect([topics.get('a'), topics.get('b')]).toMatchObject([
        [{ value: 'both' }],
        [{ value: 'both' }],
      ])
      expect(missingOf(opened)).toEqual(pattern === '.*' ? ['t'] : undefined)
    }
    await withTieredCluster(3, check, settings)
  },
)

test('a commit that waits for a group coordinator without enough in-sync replicas stops no restore point', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client, on } = fixture
    await admin.createTopic('a', { assignments: [[1]] })
    await admin.groups.resetOffsets('app', { offset: 0 }, { topic: 'a' })
    await moveTo(fixture, '__consumer_offsets', shardOfApp, [2, 3])
    await admin.alterConfig(cluster, { 'min.insync.replicas': '2' })
    await client
      .producer({ transactionalId: 'x' })
      .transaction(async (open) => open.send('a', { value: 'only' }))
    const call = async (
      name: string,
      partition: number,
      api: string,
      request: object,
    ): Promise<object> => {
      const leader = (await admin.describeTopic(name)).partitions[partition]?.leader
      const outcome = await client.connection().request(leader as never, api as never, request as never, { timeoutMs: 5000 }) // prettier-ignore
      return outcome.ok ? outcome.value : expect.fail(outcome.message)
    }
    const coordinator = call.bind(undefined, '__transaction_state', 0)
    const identity = await coordinator('init-producer-id', {
      transactionalId: 'y',
      transactionTimeoutMs: 600_000,
    })
    const transaction = { transactionalId: 'y', ...identity }
    await coordinator('add-offsets-to-transaction', { ...transaction, groupId: 'app' })
    const partitions = [
      { topicId: (await admin.describeTopic('a')).id, partition: 0, offset: 1, metadata: '' },
    ]
    await call('__consumer_offsets', shardOfApp, 'commit-offsets', {
      groupId: 'app',
      transaction,
      partitions,
    })
    on.cluster.stop(fixture.node(3), 'kill')
    await on.sleep(15_000)
    await coordinator('end-transaction', { ...transaction, isCommit: true, raisesEpoch: false })
    await on.sleep(15_000)
    await enableBackups(fixture)
    const opened = await nextPoint(fixture)
    expect(pointContentsOf(opened.point.document).missingShards).toEqual([
      `__consumer_offsets-${shardOfApp} was unavailable`,
    ])
    expect((await checkPoint(opened)).topics.get('a')).toMatchObject([{ value: 'only' }])
  }
  await withTieredCluster(3, check, settings)
})

test.each([1, 2])(
  'a stuck marker on broker %i does not hold up the marker of a healthy partition there',
  async (leader) => {
    const check = async (fixture: TieredFixture): Promise<void> => {
      const { admin, client, on } = fixture
      await admin.createTopic('a', { assignments: [[leader]] })
      const config = { 'min.insync.replicas': '2' }
      await admin.createTopic('t', { assignments: [[leader, 3]], config })
      const committing = client.producer({ transactionalId: 'x' }).transaction(async (open) => {
        for (const name of ['a', 't']) await open.send(name, { value: 'both' })
        on.cluster.stop(fixture.node(3), 'kill')
      })
      committing.catch(() => undefined)
      await on.sleep(15_000)
      await enableBackups(fixture)
      expect(missingOf(await nextPoint(fixture))).toEqual(['t'])
    }
    await withTieredCluster(3, check, settings)
  },
)

test('expiry keeps the last restore point of each missing topic, whose copy is extended when it returns', async () => {
  let objects = new Map<string, Uint8Array>()
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, on, store } = fixture
    await admin.createTopic('t', { assignments: [[4]] })
    await admin.createTopic('other', { assignments: [[1]] })
    await admin.alterConfig(cluster, { 'backup.retention.ms': '0' })
    await fixture.send(0, 5)
    await fixture.client.producer().send('other', { value: 'restored' })
    await enableBackups(fixture)
    await nextPoint(fixture)
    on.cluster.stop(fixture.node(4), 'kill')
    await nextPoint(fixture)
    // Only partial restore points have this topic.
    await admin.createTopic('young', { assignments: [[5]] })
    await fixture.send(0, 2, 'young')
    await nextPoint(fixture)
    on.cluster.stop(fixture.node(5), 'kill')
    const sequence = newestSequence(fixture)
    await on.until(() => newestSequence(fixture) > sequence + 8)
    objects = new Map(store.objects)
    const kept = headOf(fixture)
    expect(kept.map(({ isPartial }) => isPartial).slice(0, 2)).toEqual([false, true])
    expect(fixture.keys('.partial').length).toBeLessThan(6)
    for (const [at, name, count] of [
      [0, 't', 5],
      [1, 'young', 2],
    ] as const) {
      const opened = await openPoint(
        frozenStore(objects),
        on.cluster.clock,
        (one) => one.name === kept[at]?.name,
      )
      const { topics, violations } = await checkPoint(opened)
      expect([topics.get(name)?.length, violations]).toEqual([count, []])
    }
    const records = fixture.keys('.records')
    for (const id of [4, 5]) on.cluster.start(fixture.node(id))
    await on.until(() => headOf(fixture).every(({ isPartial }) => !isPartial))
    await on.until(() => fixture.keys('.partial').length === 0)
    expect(fixture.keys('.records')).toEqual(records)
    const { topics, violations } = await checkPoint(await nextPoint(fixture))
    expect([topics.get('t')?.length, topics.get('young')?.length, violations]).toEqual([5, 2, []])
  }
  await onCluster(5, async (on) => check(new TieredFixture(on)), {
    settings: { ...storeSettings, ...settings },
    wallSkewMsMax: 0,
  })
  await withTieredCluster(1, async ({ client, admin, on }) => {
    const from = await openPoint(frozenStore(objects), on.cluster.clock, -1)
    const gaps = (await restoreCluster(client, from, { timeoutMs: 30_000 })).filter(
      ({ kind }) => kind === 'partial-point',
    )
    expect(gaps.map(({ names }) => names)).toEqual([['t'], ['young']])
    expect(await admin.listTopics()).toMatchObject([{ name: 'other' }])
    // A registry that the restore point lacks must not assign the IDs of restored records again.
    await expect(admin.schemas.register('a', { text: '"int"' })).rejects.toThrow(
      'or restored records',
    )
  })
})

test('a sweep continues after a directory that cannot be listed', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, on, store } = fixture
    const ids: string[] = []
    for (const name of ['a', 'b']) {
      await admin.createTopic(name, { partitions: 1 })
      await fixture.send(0, 1, name)
      ids.push((await admin.describeTopic(name)).id)
    }
    const [first = '', second = ''] = ids.toSorted()
    store.faults = ({ operation, key }) =>
      operation === 'list' && key.includes(first) ? 'refused' : undefined
    await enableBackups(fixture)
    await nextPoint(fixture)
    await admin.alterConfig(cluster, { 'backup.topics': 'none' })
    await nextPoint(fixture)
    await admin.alterConfig(cluster, { 'backup.retention.ms': '0', 'backup.interval.ms': '20000' })
    await on.sleep(150_000)
    expect(
      fixture.keys('.records').map((key) => [key.includes(first), key.includes(second)]),
    ).toEqual([[true, false]])
  }
  await withTieredCluster(1, check, settings)
})
