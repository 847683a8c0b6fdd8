/** An application resumes from its committed offsets only if its changelogs still hold the state for those offsets. */
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../src/base/id.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type StreamsOptions } from '../../../../src/features/streams/client/streams-options.ts'
import { startCluster } from '../../client/start-cluster.ts'

const input = topic('in', { key: serde.string, value: serde.string })
const changelog = 'app-counts-changelog'
const compact = { 'cleanup.policy': 'compact' }

type Shape = 'count' | 'repartitioned' | 'two stores' | 'no rows' | 'windows'

function topologyOf(shape: Shape) {
  const builder = new StreamsBuilder()
  const stream = builder.stream(input).filter(() => shape !== 'no rows')
  const grouped = shape === 'repartitioned' ? stream.groupBy(() => 'k') : stream.groupByKey()
  if (shape === 'windows')
    grouped.windowedBy(windows.tumbling({ sizeMs: 1e12, graceMs: 0 })).count({ store: 'counts' })
  else grouped.count({ store: 'counts' })
  if (shape === 'two stores') stream.groupByKey().count({ store: 'added' })
  return builder.build()
}

async function createFixture(options: Partial<StreamsOptions> = {}) {
  const cluster = await startCluster(1, { settings: { 'log.cleaner.backoff.ms': 500 } })
  const client = cluster.client()
  const { admin } = client
  await admin.createTopic('in', { partitions: 1 })
  const producer = client.producer()
  const calls = new CoordinatorClient(client.connection(), { type: 'group', key: 'app' })
  const deadline = { atMs: Infinity }
  /** Processes `count` more records, one per commit, and returns the values in the store. */
  const run = async (shape: Shape, count = 1): Promise<readonly unknown[]> => {
    await using app = new StreamsApp(client, topologyOf(shape), {
      applicationId: 'app',
      ...options,
    })
    await app.start()
    for (let sent = 0; sent < count; sent++) {
      await producer.send(input, { key: 'k', value: 'v' })
      await cluster.advance(2500)
    }
    return (await app.store('counts').all()).map(({ value }) => value)
  }
  /** Commits the input offset again, as a tool or an older version would. */
  const recommit = async (
    metadataOf: (before: string) => string,
    before = async () => Promise.resolve(),
  ) => {
    const request = { groupId: 'app', partitions: 'all', isStableRequired: false } as const
    const fetched = await calls.request('fetch-offsets', request, deadline)
    const { committed } = (fetched.ok ? fetched.value.partitions.at(-1) : undefined) ?? {}
    await before()
    const { id: topicId } = await admin.describeTopic('in')
    const at = { offset: committed?.offset ?? offset(0), partition: partitionIndex(0) }
    const partitions = [{ topicId, ...at, metadata: metadataOf(committed?.metadata ?? '') }]
    const outcome = await calls.request('commit-offsets', { groupId: 'app', partitions }, deadline)
    expect(outcome).toEqual({ ok: true, value: { partitions: [{ topicId, partition: 0 }] } })
  }
  /** Recreates a topic with a new ID and `count` of its records, repeating the last one if it has too few. */
  const recreate = async (name: string, count: number, config = {}) => {
    await using consumer = client.consumer({ from: 'earliest' })
    const records = []
    for await (const record of consumer.subscribe(name, { until: 'end' }))
      records.push(record.raw())
    await admin.deleteTopic(name)
    await admin.createTopic(name, { partitions: 1, config })
    await using writer = cluster.client().producer()
    for (let at = 0; at < count; at++) {
      const { key, value } = records[Math.min(at, records.length - 1)] ?? {}
      await writer.send(name, { key, value })
    }
    await cluster.advance(1000)
  }
  /** Copies the input, its committed offset and `rowCount` changelog records, as a mirror would. */
  const migrate = async (rowCount: number) =>
    recommit(
      (metadata) => metadata,
      async () => {
        await recreate('in', 3)
        await recreate(changelog, rowCount, compact)
      },
    )
  const truncate = async (config: Record<string, string>) => {
    await admin.alterConfig({ type: 'topic', name: changelog }, config)
    await cluster.advance(500)
    await admin.deleteRecords(changelog, [{ partition: 0, before: 1 }])
  }
  const remove = async (...names: readonly string[]) => {
    for (const name of names) await admin.deleteTopic(name)
    await cluster.advance(500)
  }
  const tools = { cluster, admin, run, recommit, recreate, migrate, truncate, remove }
  return { ...tools, [Symbol.asyncDispose]: async () => cluster.close() }
}

interface Case {
  readonly name: string
  readonly shape?: Shape
  readonly options?: Partial<StreamsOptions>
  readonly change: (fixture: Awaited<ReturnType<typeof createFixture>>) => Promise<unknown>
}

const byClock = { 'cleanup.policy': 'compact,delete', 'retention.ms': '86400000' }
const asRelease5 = (metadata: string): string => metadata.replace(' expiry:events', '')
const exactlyOnce = { guarantee: 'exactly-once' } as const

test.each<Case & { readonly message: string }>([
  {
    name: 'is missing',
    change: async ({ remove }) => remove(changelog),
    message: 'does not exist',
  },
  {
    name: 'is missing together with the repartition topic and its offsets',
    shape: 'repartitioned',
    change: async ({ remove }) => remove(changelog, 'app-counts-repartition', 'app-tasks'),
    message: 'does not exist',
  },
  {
    name: 'is missing after an older version ran',
    change: async ({ recommit, remove }) =>
      recommit(
        () => 'first 0',
        async () => remove(changelog),
      ),
    message: 'does not exist',
  },
  {
    name: 'was not restored with the offsets of an older version',
    change: async ({ recommit, remove, admin }) =>
      recommit(
        () => 'first 0',
        async () => {
          await remove(changelog, 'app-tasks')
          await admin.groups.delete('app')
        },
      ),
    message: 'does not exist',
  },
  {
    name: 'was recreated',
    options: { stateDir: '/state' },
    change: async ({ recreate }) => recreate(changelog, 0, compact),
    message: 'created again',
  },
  {
    name: 'was recreated and has grown past its old end',
    shape: 'windows',
    change: async ({ recreate }) => recreate(changelog, 20, compact),
    message: 'created again',
  },
  {
    name: 'was copied without its last record',
    options: { guarantee: 'at-least-once' },
    change: async ({ migrate }) => migrate(2),
    message: 'ends at offset 2 but had reached offset 3',
  },
  {
    name: 'was copied without its last transaction',
    options: exactlyOnce,
    change: async ({ migrate }) => migrate(4),
    message: 'ends at offset 4 but had reached offset 5',
  },
  {
    name: 'lost its first records',
    change: async ({ truncate }) => truncate({ 'cleanup.policy': 'delete' }),
    message: 'below offset 1',
  },
  {
    name: 'of windows lost its first records',
    shape: 'windows',
    change: async ({ truncate }) => truncate(byClock),
    message: 'below offset 1',
  },
  {
    name: 'of windows lost all records under an older version',
    shape: 'windows',
    change: async ({ recommit, admin, cluster }) => {
      await recommit(asRelease5)
      await admin.alterConfig({ type: 'topic', name: changelog }, byClock)
      await cluster.advance(3 * 86_400_000)
    },
    message: 'has lost its records',
  },
  {
    name: 'lost its first records under the unlimited retention of a Kafka client',
    change: async ({ truncate }) =>
      truncate({ 'cleanup.policy': 'delete', 'retention.ms': String(Number.MAX_SAFE_INTEGER) }),
    message: 'below offset 1',
  },
])('an application does not resume when its changelog $name', async (row) => {
  const { shape = 'count' } = row
  await using fixture = await createFixture(row.options)
  expect(await fixture.run(shape, 3)).toEqual([3])
  await row.change(fixture)
  const message = new RegExp(`store counts .*${row.message}.*sluice streams reset app$`)
  // A failed start must not hide the loss from the next start.
  for (const _ of [1, 2]) await expect(fixture.run(shape)).rejects.toThrow(message)
})

test.each<Case & { readonly next?: Shape; readonly values: readonly number[] }>([
  { name: 'a restart', options: exactlyOnce, change: async () => Promise.resolve(), values: [4] },
  {
    name: 'a store was added',
    next: 'two stores',
    change: async () => Promise.resolve(),
    values: [4],
  },
  {
    name: 'an older version ran and an empty store was added',
    next: 'two stores',
    options: { acceptChanges: ['added'] },
    change: async ({ recommit }) => recommit(() => 'first 0'),
    values: [4],
  },
  {
    name: 'the changelog of a store without rows was deleted',
    shape: 'no rows',
    change: async ({ remove }) => remove(changelog),
    values: [],
  },
  { name: 'a complete migration', change: async ({ migrate }) => migrate(5), values: [4] },
  {
    name: 'retention deleted old windows under an older version',
    shape: 'windows',
    change: async ({ recommit, truncate }) => recommit(asRelease5, async () => truncate(byClock)),
    values: [4],
  },
  {
    name: 'rows expired under a retention that an administrator set',
    change: async ({ truncate }) => truncate(byClock),
    values: [4],
  },
  {
    name: 'compaction',
    change: async ({ admin, cluster, run }) => {
      const set = { 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }
      await admin.alterConfig({ type: 'topic', name: changelog }, set)
      await run('count', 3)
      await cluster.advance(5000)
    },
    values: [7],
  },
  {
    name: 'a reset to the latest offsets',
    change: async ({ admin, remove }) => {
      await admin.groups.resetOffsets('app', 'latest')
      await remove(changelog, 'app-tasks')
    },
    values: [1],
  },
])('an application resumes after $name', async (row) => {
  const { shape = 'count', next = shape } = row
  await using fixture = await createFixture(row.options)
  await fixture.run(shape, 3)
  await row.change(fixture)
  expect(await fixture.run(next)).toEqual(row.values)
  expect(await fixture.run(next, 0)).toEqual(row.values)
})

test.each([
  { shape: 'count', guarantee: 'exactly-once' },
  { shape: 'repartitioned', guarantee: 'exactly-once' },
  { shape: 'windows', guarantee: 'at-least-once' },
] as const)('an application with state but no offsets does not start: %o', async (row) => {
  await using fixture = await createFixture({ guarantee: row.guarantee })
  await fixture.run(row.shape, 3)
  await fixture.admin.groups.delete('app')
  for (const _ of [1, 2])
    await expect(fixture.run(row.shape)).rejects.toThrow(
      /state in counts but no committed offsets.*acceptChanges: \['counts'\].*streams reset app$/,
    )
})

test('acceptChanges keeps the state when the input topic is replaced', async () => {
  await using fixture = await createFixture({ acceptChanges: ['counts'] })
  await fixture.run('count', 3)
  await fixture.recreate('in', 0)
  expect(await fixture.run('count')).toEqual([4])
})
