/**
 * Crosses an application that uses every feature with every operation that copies, lists or deletes topics. What
 * belongs together must be treated together, or what is left out must be named.
 */
import { beforeAll, describe, expect, test } from 'vitest'
import { exportState } from '../../../../../../src/app/apply/export.ts'
import { ownershipOf, planChanges, type State } from '../../../../../../src/app/apply/plan.ts'
import { Reconciler } from '../../../../../../src/app/apply/reconciler.ts'
import { parseSpec } from '../../../../../../src/app/apply/spec.ts'
import {
  explainGroupDeletion,
  explainPruning,
  explainTopicDeletion,
} from '../../../../../../src/app/operations/deletion.ts'
import { unwrap } from '../../../../../../src/app/web/visible-topics.ts'
import { present } from '../../../../../../src/base/assert.ts'
import { cutTopics } from '../../../../../../src/features/tiered-storage/core/backup/selection.ts'
import { parseBackupTopics } from '../../../../../../src/features/tiered-storage/core/settings/backup-settings.ts'
import { type MetadataImage } from '../../../../../../src/cluster/metadata/core/image/image.ts'
import { topicRoles } from '../../../../../../src/cluster/ownership/core/evidence.ts'
import { choosePointTopic } from '../../../../../../src/features/tiered-storage/restore/choose-backups.ts'
import {
  inRestoreOrder,
  NewTopicIds,
} from '../../../../../../src/features/tiered-storage/restore/new-topic-ids.ts'
import { clusterDifferences } from '../../../../../../src/features/tiered-storage/restore/not-restored.ts'
import { restoreCluster } from '../../../../../../src/features/tiered-storage/restore/restore-cluster.ts'
import { restorePointSchemas } from '../../../../../../src/features/tiered-storage/restore/restore-schemas.ts'
import {
  restoreUnit,
  type UnitOptions,
} from '../../../../../../src/features/tiered-storage/restore/restore-unit.ts'
import { restoreTopic } from '../../../../../../src/features/tiered-storage/restore/restore.ts'
import { findAppTopics } from '../../../../../../src/features/streams/client/plan/app-status.ts'
import { openPoint } from '../../../../../sim/scenarios/backup/point-checker.ts'
import { frozenStore } from '../../../../../../src/features/tiered-storage/sim/sim-object-store.ts'
import { enableBackups, nextPoint } from '../point-fixture.ts'
import { onCluster } from '../../../../client/cluster-fixture.ts'
import { withKafkaSource } from '../../../mirrors/mirror-fixture.ts'
import { storeSettings, TieredFixture } from '../../tiered/tiered-fixture.ts'
import {
  applicationSettings,
  countOrders,
  deliverNext,
  lookalikes,
  runApplication,
  userTopics,
  work,
} from './application.ts'
import { sample } from '../../../../../sample.ts'

type Objects = ReadonlyMap<string, Uint8Array>

const timeoutMs = 30_000
const high = 'jobs.priority.high'
const companionsOfJobs = ['jobs.dead', 'jobs.dead.settled', high, 'jobs.resize.retry']
const queueUnit = ['jobs', ...companionsOfJobs, 'mail-later']
const deadLetterTopics = ['jobs.dead', 'undeliverable', 'orders-failed']

const namesOf = (topics: readonly { readonly name: string }[]): string[] =>
  topics.map(({ name }) => name).toSorted()
const gapsOf = (entries: readonly { kind: string; names: readonly string[] }[]): string[] =>
  entries.map(({ kind, names }) => `${kind}: ${names.join(' ')}`).toSorted()
const stateOf = async ({ client }: TieredFixture): Promise<State> =>
  new Reconciler(client as never).read()

async function deadCounts({ admin }: TieredFixture, names: readonly string[]): Promise<number[]> {
  return Promise.all(names.map(async (name) => (await admin.deadLetters.list(name)).count))
}

async function rowCountOf({ admin }: TieredFixture, name: string): Promise<number | undefined> {
  await admin.tables.flush(name)
  return (await admin.tables.describe(name)).contents?.rowCount
}

/** The entry that keeps a dead-letter record handled names the current topic ID. */
async function expectCurrentId(fixture: TieredFixture, name: string): Promise<void> {
  const { id } = await fixture.admin.describeTopic(name)
  expect((await fixture.values('committed', `${name}.settled`)).at(-1)).toContain(id)
}

async function restoreOne(
  fixture: TieredFixture,
  objects: Objects,
  name: string,
  options: Partial<UnitOptions> = {},
) {
  const from = await openPoint(frozenStore(objects), fixture.on.cluster.clock, -1)
  const topic = present(
    from.point.document.topics.find((one) => one.name === name),
    name,
  )
  const done = await restoreUnit(fixture.client, { ...from, topic }, { timeoutMs, ...options })
  return {
    topics: namesOf(done.map(({ restored }) => restored)),
    gaps: gapsOf(done.flatMap(({ notRestored }) => notRestored)),
  }
}

describe.each(sample(['producer', 'gzip']))('with compression.type=%s', (compression) => {
  const settings = { ...storeSettings, ...applicationSettings, 'compression.type': compression }
  const onNewCluster = async (check: (fixture: TieredFixture) => Promise<void>, seed = 'target') =>
    onCluster(1, async (fixture) => check(new TieredFixture(fixture)), { settings, seed })
  let state: State
  let image: MetadataImage
  let streamsTopics: string[]
  /** The store with a restore point of all topics, and with one of only `jobs` and `orders`. */
  let complete: Objects
  let partial: Objects

  beforeAll(async () => {
    await onNewCluster(async (fixture) => {
      await runApplication(fixture)
      state = await stateOf(fixture)
      image = present(fixture.node(1).node, 'the node').internals().metadata.current()
      streamsTopics = namesOf(state.topics).filter(
        (name) =>
          name.startsWith('billing-') &&
          !(name in userTopics) &&
          name !== 'billing-dropped-records',
      )
      for (const name of ['jobs.dead', 'jobs.dead.settled', 'undeliverable'])
        await fixture.alter({ 'remote.storage.enable': 'true' }, name)
      await enableBackups(fixture)
      await nextPoint(fixture)
      await fixture.on.sleep(2000)
      complete = new Map(fixture.store.objects)
      await enableBackups(fixture, 'jobs|orders')
      await nextPoint(fixture)
      partial = new Map(fixture.store.objects)
    }, 'source')
  })

  test('every topic that a feature created has an owner, and every role occurs', () => {
    const ownership = ownershipOf(state)
    const names = namesOf(state.topics)
    expect(names.filter((name) => !ownership.isManaged(name))).toEqual(
      [...Object.keys(userTopics), 'audit'].toSorted(),
    )
    expect(Object.keys(lookalikes).filter((name) => ownership.ownerOf(name))).toEqual([])
    const roles = new Set(names.flatMap((name) => ownership.ownerOf(name)?.role ?? []))
    expect([...roles].toSorted()).toEqual(topicRoles.toSorted())
  })

  test("an export has exactly the user's topics, and pruning to it deletes nothing", async () => {
    const file = exportState(state) as { topics: object }
    expect(Object.keys(file.topics)).toEqual([...Object.keys(userTopics), 'audit'].toSorted())
    expect(planChanges(await parseSpec(JSON.stringify(file)), state, true)).toEqual([])
  })

  test('pruning a topic deletes the topics that exist only for it', async () => {
    const companions: Record<string, string[]> = {
      jobs: ['jobs.resize.retry', 'mail-later'],
      ...Object.fromEntries(deadLetterTopics.map((name) => [name, [`${name}.settled`]])),
    }
    // A group's configuration names `broker-dlq`, so it is kept.
    for (const pruned of Object.keys(userTopics).filter((name) => name !== 'broker-dlq')) {
      const { topics } = exportState(state) as { topics: object }
      const kept = Object.fromEntries(Object.entries(topics).filter(([name]) => name !== pruned))
      const changes = planChanges(
        await parseSpec(JSON.stringify({ formatVersion: 2, topics: kept })),
        state,
        true,
      )
      expect(namesOf(changes as never)).toEqual([pruned, ...(companions[pruned] ?? [])].toSorted())
    }
  })

  test('a backup of any one topic includes its companions, also on brokers that know only the pattern', () => {
    const companions: Record<string, string[]> = {
      jobs: queueUnit,
      ...Object.fromEntries(deadLetterTopics.map((name) => [name, [`${name}.settled`]])),
      ...Object.fromEntries(streamsTopics.map((name) => [name, streamsTopics])),
    }
    const matcher = (pattern: string) =>
      (parseBackupTopics(pattern) as { matches: (name: string) => boolean }).matches
    const names = namesOf(state.topics).filter((name) => !name.startsWith('_'))
    for (const name of names) {
      // A broker cannot tell to which topic `mail-later` and `broker-dlq` belong.
      const expected = [
        ...new Set([name, 'mail-later', 'broker-dlq', ...(companions[name] ?? [])]),
      ].toSorted()
      const pattern = name.replaceAll('.', '\\.')
      const copied = namesOf(cutTopics(image, matcher(pattern)).copied)
      expect(copied).toEqual(['__scheduled', '_schemas', ...expected])
    }
  })

  test('after a whole-cluster restore every feature resumes where it was', async () => {
    await onNewCluster(async (fixture) => {
      const from = await openPoint(frozenStore(complete), fixture.on.cluster.clock, -1)
      expect(gapsOf(await restoreCluster(fixture.client, from, { timeoutMs }))).toEqual([
        'tables: customers',
        'topics: audit',
      ])
      expect(await rowCountOf(fixture, 'customers')).toBe(1)
      expect(await deadCounts(fixture, deadLetterTopics)).toEqual([1, 1, 1])
      for (const name of deadLetterTopics) await expectCurrentId(fixture, name)
      for (const name of ['jobs.resize.retry', 'mail-later']) await deliverNext(fixture, name)
      for (const group of ['resize', 'mail'] as const)
        expect(await work(fixture, { group })).toEqual(['due', 'later'])
      expect(await countOrders(fixture)).toEqual([3])
      expect(namesOf(await fixture.admin.schedules.list())).toEqual(['hourly'])
      const restored = await stateOf(fixture)
      const managed = (of: State) =>
        namesOf(of.topics).filter((one) => ownershipOf(of).isManaged(one))
      expect(managed(restored)).toEqual(managed(state))
    })
  })

  test('a backup that selects only the queue and the input loses no job, and names the Streams state', async () => {
    await onNewCluster(async (fixture) => {
      const from = await openPoint(frozenStore(partial), fixture.on.cluster.clock, -1)
      const gaps = gapsOf(await restoreCluster(fixture.client, from, { timeoutMs }))
      const stores = streamsTopics.filter((name) => name !== 'billing-tasks')
      expect(gaps.find((gap) => gap.startsWith('streams-state'))?.split(' ')).toEqual(
        expect.arrayContaining(stores),
      )
      expect(gaps.find((gap) => gap.startsWith('topics'))).toContain(' undeliverable ')
      expect(await deadCounts(fixture, ['jobs.dead'])).toEqual([1])
      await deliverNext(fixture, 'jobs.resize.retry')
      expect(await work(fixture, { group: 'resize' })).toEqual(['due', 'later'])
    })
  })

  test("a restore point without a queue's companions, as release 0.3.3 took it, is restored with each loss named", async () => {
    await onNewCluster(async (fixture) => {
      const { backups, point } = await openPoint(frozenStore(partial), fixture.on.cluster.clock, -1)
      const lacking = ['broker-dlq', ...queueUnit.slice(1)]
      const { topics, omitted } = point.document
      const document = {
        ...point.document,
        topics: topics.filter(({ name }) => !lacking.includes(name)),
        omitted: { ...omitted, topics: [...omitted.topics, ...lacking] },
      }
      const from = { backups, point: { ...point, document } }
      const gaps = gapsOf(await restoreCluster(fixture.client, from, { timeoutMs }))
      expect(gaps.filter((gap) => /^(queue-state|group-config)/.test(gap))).toEqual([
        'group-config: resize',
        ...lacking.slice(0, -1).map((name) => `queue-state: ${name}`),
        'queue-state: mail resize',
        'queue-state: orders.settled', // only its name is known
      ])
    })
  })

  test('a topic of a restore point comes with its companions and queue state, and the rest is named', async () => {
    await onNewCluster(async (fixture) => {
      const { admin, client } = fixture
      expect(await restoreOne(fixture, complete, 'jobs')).toEqual({
        topics: ['broker-dlq', ...queueUnit],
        gaps: [
          'group-config: resize',
          'scheduled-records: jobs.resize.retry',
          'scheduled-records: mail-later',
        ],
      })
      expect(await restoreOne(fixture, complete, 'undeliverable')).toEqual({
        topics: ['undeliverable', 'undeliverable.settled'],
        gaps: [],
      })
      expect(await deadCounts(fixture, ['jobs.dead', 'undeliverable'])).toEqual([1, 1])
      for (const group of ['resize', 'mail'] as const)
        expect(await work(fixture, { group })).toEqual(['due'])
      expect(await restoreOne(fixture, complete, 'reminders')).toEqual({
        topics: ['reminders'],
        gaps: ['scheduled-records: reminders', 'schedules: hourly'],
      })
      const from = await openPoint(frozenStore(complete), fixture.on.cluster.clock, -1)
      await restorePointSchemas(client, from)
      expect(await admin.schemas.version('reminders-value')).toMatchObject({ id: 1 })

      const orders = await restoreOne(fixture, complete, 'orders')
      expect([orders.topics, orders.gaps]).toEqual([
        ['orders'],
        [expect.stringMatching(/^streams-state/)],
      ])
      expect((await restoreOne(fixture, complete, 'billing-counts-changelog')).topics).toEqual(
        streamsTopics,
      )
      expect((await restoreOne(fixture, complete, 'customers')).gaps).toEqual(['tables: customers'])
      expect(await countOrders(fixture)).toEqual([3])
    })
  })

  test('under another name, the companions whose names derive from it follow, and the others are named', async () => {
    await onNewCluster(async (fixture) => {
      const { topics, gaps } = await restoreOne(fixture, complete, 'jobs', { name: 'old' })
      expect(topics).toEqual(['jobs', ...companionsOfJobs].map((one) => one.replace('jobs', 'old')))
      expect(gaps).toEqual(
        expect.arrayContaining(['queue-state: mail-later', 'queue-state: broker-dlq']),
      )
      expect(await deadCounts(fixture, ['old.dead'])).toEqual([1])
      await fixture.admin.createTopic('jobs.dead')
      expect(await work(fixture, { group: 'resize', topic: 'old' })).toEqual(['due'])
    })
  })

  test('a table is named by a restore, a prune and a deletion, and outlives its topic', async () => {
    await onNewCluster(async (fixture) => {
      const { admin, client } = fixture
      const { gaps } = await restoreOne(fixture, complete, 'customers', { name: 'old' })
      expect(gaps).toContain('tables: old')
      expect(await rowCountOf(fixture, 'old')).toBe(1)
      const name = `old@${(await admin.describeTopic('old')).id}`
      const advice = expect.stringContaining(`sluice table delete ${name}`) as unknown
      expect((await explainTopicDeletion(client, 'old')).effects).toContainEqual(advice)
      expect(await explainPruning(client, ['old'])).toContainEqual(advice)
      await admin.deleteTopic('old')
      expect((await admin.tables.describe(name)).contents?.rowCount).toBe(1)
    })
  })

  test('a restore from tiered storage keeps dead-letter records handled, or says that it does not', async () => {
    await onNewCluster(async (fixture) => {
      const { admin, client, on } = fixture
      const { backups } = await openPoint(frozenStore(complete), on.cluster.clock, -1)
      const newIds = new NewTopicIds(client.connection().ports.compressor)
      const done = []
      const { topics } = await backups.list()
      for (const backup of inRestoreOrder(topics.toReversed(), ({ spec }) => spec.name)) {
        const options = { timeoutMs, ...newIds.optionsFor(backup) }
        done.push({ backup, restored: await restoreTopic(client, { backups, backup }, options) })
      }
      expect(await deadCounts(fixture, ['jobs.dead', 'undeliverable'])).toEqual([1, 2])
      await expectCurrentId(fixture, 'jobs.dead')
      const source = { clusterId: topics[0]?.clusterId ?? '', done, hasSchemas: true }
      const gaps = gapsOf(await clusterDifferences({ admin, backups }, source))
      expect(gaps.filter((gap) => gap.startsWith('queue-state'))).toEqual([
        'queue-state: mail resize',
        'queue-state: undeliverable.settled',
      ])
    })
  })

  test('dead-letter records stay handled in a copy whose records are not rewritten, as those of a mirror', async () => {
    await onNewCluster(async (fixture) => {
      const { backups } = await openPoint(frozenStore(complete), fixture.on.cluster.clock, -1)
      for (const backup of (await backups.list()).topics)
        await restoreTopic(fixture.client, { backups, backup }, { timeoutMs })
      expect(await deadCounts(fixture, ['jobs.dead'])).toEqual([1])
    })
  })

  test('a restore onto fewer brokers says each difference once', async () => {
    await onNewCluster(async (fixture) => {
      const { backups, point } = await openPoint(frozenStore(partial), fixture.on.cluster.clock, -1)
      const { topics, topicDefaults, configs } = point.document
      const minIsr = { 'min.insync.replicas': '2' }
      const document = {
        ...point.document,
        topics: topics.map((topic) => ({
          ...topic,
          replicationFactor: 3,
          configs: Object.fromEntries(
            Object.entries(topic.configs).filter(([key]) => !(key in minIsr)),
          ),
        })),
        topicDefaults: { ...topicDefaults, ...minIsr },
        configs: [...configs, { resource: { type: 'cluster', name: '' } as const, values: minIsr }],
      }
      const gaps = await restoreCluster(
        fixture.client,
        { backups, point: { ...point, document } },
        { timeoutMs },
      )
      expect(
        gaps.filter(({ kind }) => kind === 'replication-factor' || kind === 'topic-config'),
      ).toEqual([
        {
          kind: 'replication-factor',
          names: namesOf(topics),
          message: expect.stringContaining('limits min.insync.replicas to 1') as unknown,
        },
      ])
    })
  })

  test('a deletion names what it affects, and a deleted topic is restored beside what stayed', async () => {
    await onNewCluster(async (fixture) => {
      const { admin, client } = fixture
      await runApplication(fixture)
      await enableBackups(fixture)
      await nextPoint(fixture)
      const objects = new Map(fixture.store.objects)
      const jobs = await admin.describeDependents('jobs')
      expect({ ...jobs, topics: namesOf(jobs.topics) }).toEqual({
        topics: ['broker-dlq', ...queueUnit.slice(1)],
        queues: ['mail', 'resize'],
        scheduledCount: 0,
        retryCount: 2,
        schedules: [],
        subjects: [],
        unchecked: [],
      })
      expect((await explainTopicDeletion(client, 'reminders')).effects).toEqual([
        expect.stringContaining('1 record'),
        expect.stringContaining('hourly'),
        expect.stringContaining('reminders-value'),
      ])
      for (const name of namesOf(state.topics).filter(
        (one) => !one.startsWith('_') && one !== 'audit',
      )) {
        const { owner } = await admin.describeDependents(name)
        const isOwned = !(name in userTopics) || companionsOfJobs.includes(name)
        if (name !== 'broker-dlq') expect([name, owner !== undefined]).toEqual([name, isOwned])
      }
      expect(
        await explainPruning(client, ['jobs', 'jobs.resize.retry', 'mail-later']),
      ).toContainEqual(
        expect.stringMatching(
          /^jobs: .* not deleted: broker-dlq [^]* jobs\.priority\.high \([^(]*$/,
        ),
      )
      const keptBy = async (group: string) => (await explainGroupDeletion(client, group)).keptTopics
      expect(await keptBy('resize')).toEqual(['jobs.resize.retry'])
      expect(await keptBy('mail')).toEqual(['mail-later'])
      expect(await keptBy('billing')).toEqual(streamsTopics)
      expect(await findAppTopics(client, 'billing')).toEqual(streamsTopics)
      expect(await keptBy('shipping')).toEqual([])

      for (const name of ['jobs', 'undeliverable']) await admin.deleteTopic(name)
      await nextPoint(fixture)
      const newest = await openPoint(
        frozenStore(fixture.store.objects),
        fixture.on.cluster.clock,
        -1,
      )
      const { points } = await newest.point.series.head()
      expect(await choosePointTopic(newest.point, points, 'jobs')).toMatch(/use --point \S+\/\d+$/)
      expect(await restoreOne(fixture, objects, 'undeliverable')).toEqual({
        topics: ['undeliverable'],
        gaps: [],
      })
      expect(await deadCounts(fixture, ['undeliverable'])).toEqual([1])
      await expectCurrentId(fixture, 'undeliverable')
      expect(await restoreOne(fixture, objects, 'jobs')).toEqual({
        topics: ['jobs'],
        gaps: ['broker-dlq', 'jobs.dead', high, 'jobs.resize.retry', 'mail-later'].map(
          (name) => `topics: ${name}`,
        ),
      })
      // The retry topic has outlived the deletion. Its jobs run, and no completed job runs again.
      await deliverNext(fixture, 'jobs.resize.retry')
      expect(await work(fixture, { group: 'resize' })).toEqual(['due', 'later'])
    })
  })

  test("a recreated group that starts at 'latest' gets no retry of the deleted one, and other groups keep theirs", async () => {
    await onNewCluster(async (fixture) => {
      const { admin, client, on } = fixture
      const from = await openPoint(frozenStore(complete), on.cluster.clock, -1)
      await restoreCluster(client, from, { timeoutMs })
      await admin.groups.delete('resize')
      await using producer = client.producer()
      const during = async (): Promise<void> => {
        await producer.send('jobs', { value: 'new' })
        await on.sleep(1000)
      }
      expect(await work(fixture, { group: 'resize', from: 'latest', during })).toEqual(['new'])
      expect(await admin.scheduled.list('jobs.resize.retry')).toEqual([])
      await deliverNext(fixture, 'mail-later')
      expect(await work(fixture, { group: 'mail', from: 'latest' })).toEqual([
        'due',
        'later',
        'new',
      ])
    })
  })

  test('a mirror names the companions that its pattern omits', async () => {
    const overrides = new Map(state.configs.map(({ resource, values }) => [resource.name, values]))
    const cases: [topics: string, except: string, missing: string[]][] = [
      ['jobs', '', companionsOfJobs],
      ['jobs', 'jobs\\.dead.*', [high, 'jobs.resize.retry']],
      ['undeliverable', '', ['undeliverable.settled']],
      ['billing-.*-changelog', '', streamsTopics.filter((name) => !name.endsWith('-changelog'))],
      ['orders,shipping-tasks,quiz-1-answers', '', []],
      ['.*', '', []],
    ]
    await withKafkaSource(1, async (fixture) => {
      for (const name of namesOf(state.topics)) fixture.kafka.create(name, 1, overrides.get(name))
      await fixture.start({ topics: 'undeliverable' })
      await fixture.brokers.sleep(2000)
      const { duties } = unwrap(await fixture.brokers.request(1, 'describe-health', {}))
      expect(JSON.stringify(duties)).toMatch(/"partial".*undeliverable\.settled/)
      for (const [topics, except, missing] of cases) {
        const { problems } = await fixture.start({ topics, except })
        const warning = problems.find((problem) => problem.includes('not selected')) ?? ''
        expect(Array.from(warning.matchAll(/(\S+) \(/g), ([, name]) => name)).toEqual(missing)
      }
    })
  })
})
