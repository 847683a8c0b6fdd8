/** A new version of an application fills its new stores, or refuses to start and names the change and the remedy. */
import { expect, test } from 'vitest'
import {
  compareTopologies,
  type StreamsBuilder,
  windows,
} from '../../../../src/features/streams/sdk/index.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import {
  appFixture,
  type Define,
  numbers,
  pairs,
  rowsOf,
  serdes,
  topologyOf,
} from './app-fixture.ts'
import { sample } from '../../../sample.ts'

type Fixture = Awaited<ReturnType<typeof appFixture>>

const [input, rows, output] = [numbers('in'), numbers('rows'), numbers('out')]
const topics = { in: 3, rows: 3, out: 1 }
const exactlyOnce = { guarantee: 'exactly-once' } as const
const parity = (value: number): string => `r${value % 2}`
const each = (value: number) => Object.fromEntries(pairs(0, 10).map(([key]) => [key, value]))
const tenMs = windows.tumbling({ sizeMs: 10, graceMs: 0 })
const counts = { store: 'counts' }

const copy: Define = (builder) => {
  builder.stream(input).to(output)
}
const count = (builder: StreamsBuilder) => builder.stream(input).groupByKey().count(counts)
const countByParity = (builder: StreamsBuilder) =>
  builder.stream(input).groupBy(parity).count(counts)
const joinWith =
  (options: object): Define =>
  (builder) => {
    builder
      .stream(input)
      .join(builder.table(rows, options), (_, row) => row)
      .to(output)
  }

/** Runs a version over 20 records of each topic. */
async function runFirst({ send, run }: Fixture, define: Define): Promise<void> {
  await send('rows', pairs(0, 20))
  await send('in', pairs(0, 20))
  await (await run(define)).close()
}

test.each<[string, Define]>([
  ['renamed', joinWith({})],
  ['materialized', (builder) => [builder.table(rows), copy(builder)]],
])('a table that is %s is filled, and no output is repeated', async (_, first) => {
  await using fixture = await appFixture(topics, { stateDir: '/state' })
  await fixture.client.admin.alterConfig(
    { type: 'topic', name: 'rows' },
    { 'cleanup.policy': 'compact' },
  )
  await runFirst(fixture, first)
  await fixture.send('in', pairs(0, 10))
  await fixture.run(joinWith({ store: 'customers' }))
  expect((await fixture.read('out')).slice(20).sort()).toEqual(pairs(10, 20))
})

test('an aggregate of an existing table is filled from its rows, although the topic has lost them', async () => {
  await using fixture = await appFixture({ ...topics, rows: 1 })
  const table = (builder: StreamsBuilder) => builder.table(rows, { store: 'rows' })
  await runFirst(fixture, table)
  await fixture.client.admin.deleteRecords('rows', [{ partition: 0, before: 20 }])
  await fixture.send('rows', [['k0', 1]])
  await fixture.run((builder) => {
    table(builder)
      .groupBy((value) => [parity(value), 1], serdes)
      .count(counts)
      .toStream()
      .to(output)
  })
  expect(Object.fromEntries(await fixture.read('out'))).toEqual({ r0: 4, r1: 6 })
})

test('new windows behind a repartition topic are filled and closed, and other operators do not run again', async () => {
  await using fixture = await appFixture(topics)
  let seenCount = 0
  const source = (builder: StreamsBuilder) =>
    builder.stream(input, { timestamp: (value) => value }).peek(() => seenCount++)
  await fixture.send('in', pairs(0, 101))
  await (await fixture.run(source)).close()
  await fixture.run(
    (builder) => {
      source(builder)
        .groupBy(parity)
        .windowedBy(tenMs, { emit: 'on-window-close' })
        .count(counts)
        .toStream((_, { key }) => key)
        .to(output)
    },
    { idlePartitionMs: 1000 },
  )
  await fixture.cluster.advance(3000)
  expect((await fixture.read('out')).map(([, value]) => value)).toEqual(Array(20).fill(5))
  expect(seenCount).toBe(101)
})

test.each(
  sample([
    { guarantee: 'exactly-once', end: 'killed', from: 'topic' },
    { guarantee: 'exactly-once', end: 'killed', from: 'table' },
    { guarantee: 'at-least-once', end: 'closed', from: 'topic' },
  ] as const),
)(
  'a fill from a $from resumes after its process was $end: $guarantee',
  async ({ guarantee, end, from }) => {
    await using fixture = await appFixture({ in: 1 }, { guarantee })
    const table = (builder: StreamsBuilder) =>
      builder.table(input, from === 'table' ? { store: 'rows' } : {})
    await fixture.send('in', pairs(0, 6000, 6000))
    await (await fixture.run(table)).close()
    const victim = fixture.cluster.client()
    let seenCount = 0
    let ended: Promise<unknown> | undefined
    const next: Define = (builder) =>
      table(builder)
        .groupBy((value) => {
          if (++seenCount === (end === 'killed' ? 5000 : 4096))
            ended = end === 'killed' ? victim.close({ timeoutMs: 0 }) : app.close()
          return [parity(value), 1]
        }, serdes)
        .count(counts)
    const app = fixture.create(next, {}, victim)
    await app.start().catch(() => undefined)
    await ended?.catch(() => undefined)
    expect(await rowsOf(await fixture.run(next), 'counts')).toEqual({ r0: 3000, r1: 3000 })
    expect(seenCount, 'the committed part is not repeated').toBeLessThan(8000)
  },
)

test('a store is filled again when its task returns from the previous version in a rolling update', async () => {
  await using fixture = await appFixture(topics, {
    ...exactlyOnce,
    stateDir: '/state',
    standbyReplicas: 1,
  })
  const next: Define = (builder) => [copy(builder), count(builder)]
  expect(compareTopologies(topologyOf(copy), topologyOf(next)).allowsRollingUpdate).toBe(true)
  await fixture.send('in', pairs(0, 20))
  const old = await fixture.run(copy, {}, fixture.cluster.client())
  const first = await fixture.run(next)
  expect(first.taskIds()).not.toEqual([])
  await first.close()
  await fixture.send('in', pairs(20, 40))
  await fixture.cluster.advance(3000)
  const second = await fixture.run(next)
  await old.close()
  await fixture.cluster.advance(3000)
  expect(await rowsOf(second, 'counts')).toEqual(each(4))
  expect(await fixture.read('out')).toHaveLength(40)
})

const finalCounts =
  (store: string): Define =>
  (builder) => {
    builder
      .stream(input)
      .groupByKey()
      .windowedBy(tenMs, { emit: 'on-window-close' })
      .count({ store })
      .toStream((_, { key }) => key)
      .to(output)
  }

test.each<[string, string, Define, Define]>(
  sample(
    [
      ['computed with other keys', 'counts', count, countByParity],
      [
        'other stateful or table operators',
        'counts',
        (builder) =>
          builder
            .table(rows)
            .groupBy((value) => [parity(value), 1], serdes)
            .count(counts),
        (builder) =>
          builder
            .table(rows)
            .filter(Boolean)
            .groupBy((value) => [parity(value), 1], serdes)
            .count(counts),
      ],
      [
        'no longer feeds it',
        'counts',
        count,
        (builder) => builder.stream(rows).groupByKey().count(counts),
      ],
      [
        'combines several topics',
        'counts',
        copy,
        (builder) => builder.stream(input).merge(builder.stream(rows)).groupByKey().count(counts),
      ],
      [
        'would receive old records a second time',
        'counts',
        copy,
        (builder) => {
          countByParity(builder).toStream().to(output)
        },
      ],
      [
        'past updates of the store counts',
        'updates',
        count,
        (builder) => count(builder).toStream().groupByKey().count({ store: 'updates' }),
      ],
      [
        'joins a table',
        'counts',
        joinWith({}),
        (builder) =>
          builder
            .stream(input)
            .join(builder.table(rows), () => 1)
            .groupByKey()
            .count(counts),
      ],
      [
        'side effects',
        'counts',
        copy,
        (builder) => builder.stream(input).filterAsync(Boolean).groupByKey().count(counts),
      ],
      ['pending results would be lost', 'out', finalCounts('counts'), copy],
      ['has already received', 'renamed', finalCounts('counts'), finalCounts('renamed')],
    ],
    2,
  ),
)(
  'a refusal is predicted, creates nothing and can be overridden: %s',
  async (reason, name, first, next) => {
    await using fixture = await appFixture(topics)
    await runFirst(fixture, first)
    const before = await fixture.client.admin.listTopics()
    const { isCompatible, changes } = compareTopologies(topologyOf(first), topologyOf(next))
    expect([isCompatible, changes]).toMatchObject([false, [{ name, action: 'refuse' }]])
    await expect(fixture.run(next)).rejects.toThrow(
      new RegExp(`${reason}.*acceptChanges: \\['${name}'\\].*sluice streams reset app$`),
    )
    expect(await fixture.client.admin.listTopics()).toEqual(before)
    await (await fixture.run(next, { acceptChanges: [name] })).close()
    expect((await fixture.run(next)).taskIds()).not.toEqual([])
  },
)

test('a store with another format is refused before any task runs', async () => {
  await using fixture = await appFixture(topics)
  await runFirst(fixture, countByParity)
  await fixture.send('in', pairs(20, 40))
  const windowed: Define = (builder) =>
    builder.stream(input).groupBy(parity).windowedBy(tenMs).count(counts)
  await expect(fixture.run(windowed)).rejects.toThrow('the store counts contains rows')
  expect(await rowsOf(await fixture.run(countByParity), 'counts')).toEqual({ r0: 20, r1: 20 })
})

test('two streams of one topic share a task, because they share its committed offset', async () => {
  await using fixture = await appFixture({ in: 1, out: 1 })
  expect((await fixture.run((builder) => [copy(builder), count(builder)])).taskIds()).toEqual([
    '0_0',
  ])
})

test('a count is not filled from a topic that is compacted or has lost records', async () => {
  await using fixture = await appFixture({ ...topics, in: 1 })
  const { admin } = fixture.client
  await runFirst(fixture, copy)
  await admin.deleteRecords('in', [{ partition: 0, before: 5 }])
  await expect(fixture.run(count)).rejects.toThrow('in-0 has lost its records below offset 5')
  await admin.alterConfig({ type: 'topic', name: 'in' }, { 'cleanup.policy': 'compact' })
  await expect(fixture.run(count)).rejects.toThrow('in is compacted')
})

test('a repartition topic can be renamed only when all of its records are processed', async () => {
  await using fixture = await appFixture(topics, exactlyOnce)
  const through =
    (name: string, onRecord = (): unknown => 0): Define =>
    (builder) => {
      builder.stream(input).peek(onRecord).repartition({ name }).to(output)
    }
  const first = await fixture.run(
    through('a', () => {
      first.pause()
    }),
  )
  await fixture.send('in', pairs(0, 30))
  await fixture.cluster.advance(2000)
  await first.close()
  await expect(fixture.run(through('b'))).rejects.toThrow(
    /a-repartition is no longer read.*run the previous version/,
  )
  await (await fixture.run(through('a'))).close()
  await fixture.run(through('b'))
  expect(await fixture.read('out')).toHaveLength(30)
})

test('a new filter before a store is refused, and applies to later records if it is accepted', async () => {
  await using fixture = await appFixture(topics)
  await runFirst(fixture, count)
  await fixture.send('in', pairs(20, 40))
  const filtered: Define = (builder) =>
    builder
      .stream(input)
      .filter((value) => value >= 30)
      .groupByKey()
      .count(counts)
  await expect(fixture.run(filtered)).rejects.toThrow(
    /before the store counts have changed.*acceptChanges: \['counts'\]/,
  )
  await (await fixture.run(filtered, { acceptChanges: ['counts'] })).close()
  expect(await rowsOf(await fixture.run(filtered), 'counts')).toEqual(each(3))
  expect(fixture.warnings).toEqual([])
})

test('an application with more stores than its offsets can list resumes unchanged', async () => {
  await using fixture = await appFixture({ ...topics, in: 1 })
  const many: Define = (builder) =>
    Array.from({ length: 70 }, (_, at) =>
      builder
        .stream(input)
        .groupByKey()
        .count({ store: `s${at}` }),
    )
  await runFirst(fixture, many)
  await fixture.client.admin.deleteRecords('in', [{ partition: 0, before: 5 }])
  expect(await rowsOf(await fixture.run(many), 's69')).toEqual(each(2))
})

test.each([
  { format: 'streams1', fills: true },
  { format: 'first 0', fills: false },
])(
  'offsets in the format $format resume, and a new store never starts empty',
  async ({ format, fills }) => {
    await using fixture = await appFixture(topics)
    const version =
      (added?: 'local' | 'remote'): Define =>
      (builder) => {
        const stream = builder.stream(input)
        stream.groupBy(parity).count(counts)
        if (added !== undefined)
          (added === 'local' ? stream.groupByKey() : stream.groupBy(parity)).count({
            store: 'added',
          })
      }
    const downgrade = async (): Promise<void> => {
      const calls = new CoordinatorClient(fixture.client.connection(), {
        type: 'group',
        key: 'app',
      })
      const request = { groupId: 'app', partitions: 'all', isStableRequired: false } as const
      const fetched = await calls.request('fetch-offsets', request, { atMs: Infinity })
      const partitions = (fetched.ok ? fetched.value.partitions : []).flatMap(
        ({ topicId, partition, committed }) =>
          committed === undefined
            ? []
            : {
                topicId,
                partition,
                offset: committed.offset,
                metadata: fills ? committed.metadata.replaceAll(/ @\S+/g, '') : format,
              },
      )
      await calls.request('commit-offsets', { groupId: 'app', partitions }, { atMs: Infinity })
    }
    await runFirst(fixture, version())
    await downgrade()
    await expect(fixture.run(version('remote'))).rejects.toThrow('with this release first')
    await (await fixture.run(version())).close()
    if (fills) await downgrade()
    const app = await fixture.run(version('local'))
    expect([await rowsOf(app, 'counts'), await rowsOf(app, 'added')]).toEqual([
      { r0: 10, r1: 10 },
      each(2),
    ])
  },
)

test('an edit inside a function is not detected, and applies to later records', async () => {
  await using fixture = await appFixture(topics)
  const countIf =
    (isCounted: (value: number) => boolean): Define =>
    (builder) =>
      builder.stream(input).filter(isCounted).groupByKey().count(counts)
  const [original, edited] = [countIf(() => true), countIf((value) => value >= 30)]
  await runFirst(fixture, original)
  await fixture.send('in', pairs(20, 40))
  expect(await rowsOf(await fixture.run(edited), 'counts')).toEqual(each(3))
  expect(fixture.warnings).toEqual([])
})
