/** A running application reads the partitions that are added to its inputs, or stops and says why. */
import { expect, test } from 'vitest'
import { explainAddedPartitions } from '../../../../src/features/streams/cli/added-partitions.ts'
import { windows } from '../../../../src/features/streams/sdk/index.ts'
import { appFixture, type Define, numbers, pairs, rowsOf } from './app-fixture.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { counted, type Definition, rekeyed, rekeyedCount, scenario, through } from './scenario.ts'
import { sample } from '../../../sample.ts'

const [input, rows, output] = [numbers('in'), numbers('rows'), numbers('out')]

test.each(sample(['at-least-once', 'exactly-once'] as const))(
  'two processes read added partitions and keep the state behind a repartition topic: %s',
  async (guarantee) => {
    await using fixture = await appFixture({ in: 2, out: 1 }, { guarantee })
    const { cluster, client, send, run } = fixture
    const define: Define = (builder) => {
      const stream = builder.stream(input)
      stream.to(output)
      stream.groupBy((value) => `r${value % 2}`).count({ store: 'counts' })
    }
    await send('in', pairs(0, 40))
    const apps = [await run(define), await run(define, {}, cluster.client())] as const
    await client.admin.createPartitions('in', 5)
    for (let step = 0; step < 12; step++) {
      await cluster.advance(500)
      expect(await rowsOf(apps[0], 'counts')).toEqual({ r0: 20, r1: 20 })
    }
    await send('in', pairs(40, 100, 60))
    await cluster.advance(8000)
    expect((await fixture.read('out')).map(([, value]) => value).sort((a, b) => a - b)).toEqual(
      pairs(0, 100).map(([, value]) => value),
    )
    expect(apps.flatMap((app) => app.taskIds())).toHaveLength(7)
    for (const app of apps) await app.close()
    expect(await rowsOf(await run(define), 'counts')).toEqual({ r0: 50, r1: 50 })
    expect(await explainAddedPartitions(client, 'in')).toEqual([
      'Streams application app reads in, and starts tasks for the new partitions.',
    ])
    expect(await explainAddedPartitions(client, 'out')).toEqual([])
  },
)

test('windows wait for added partitions', async () => {
  await using fixture = await appFixture({ in: 2 })
  const window = windows.tumbling({ sizeMs: 5, graceMs: 0 })
  const app = await fixture.run((builder) =>
    builder
      .stream(input, { timestamp: (value) => value })
      .groupBy(() => 'all')
      .windowedBy(window)
      .count({ store: 'counts' }),
  )
  await fixture.cluster.advance(1500) // just after a periodic metadata refresh
  await fixture.client.admin.createPartitions('in', 5)
  await fixture.cluster.advance(500)
  const records = pairs(0, 60, 17).map(([key, value]) => ({ key, value }))
  await fixture.cluster.client().producer().sendMany(input, records)
  await fixture.cluster.advance(20_000)
  expect((await app.store('counts').all()).map(({ value }) => value)).toEqual(Array(12).fill(5))
})

test('the input of a stopped application with state gets no partitions', async () => {
  await using fixture = await appFixture({ in: 2 })
  const app = await fixture.run((builder) =>
    builder.stream(input).groupByKey().count({ store: 'n' }),
  )
  await app.close()
  await fixture.cluster.advance(60_000)
  await expect(fixture.client.admin.createPartitions('in', 3)).rejects.toThrow('keeps state')
})

test('a global table reads added partitions', async () => {
  await using fixture = await appFixture({ in: 1, rows: 1 })
  const app = await fixture.run((builder) => [builder.stream(input), builder.globalTable(rows)])
  await fixture.client.admin.createPartitions('rows', 4)
  await fixture.cluster.advance(6000)
  await fixture.send('rows', pairs(0, 10))
  await fixture.cluster.advance(2000)
  expect(await rowsOf(app, 'rows')).toEqual(Object.fromEntries(pairs(0, 10)))
})

test.each<[string, Define]>([
  ['an aggregation', (builder) => builder.stream(input).groupByKey().count({ store: 'counts' })],
  [
    'a table that a rekeyed stream joins',
    (builder) =>
      builder.stream(rows).selectKey(String).join(builder.table(input), Math.max, { name: 'join' }),
  ],
])('partitions must be forced on the input of %s, and stop the application', async (_, define) => {
  await using fixture = await appFixture({ in: 2, rows: 2 })
  const app = await fixture.run(define)
  const { admin } = fixture.client
  const internal = (await admin.listTopics())
    .map(({ name }) => name)
    .filter((name) => /-(changelog|repartition)$/.test(name))
  expect(internal).not.toEqual([])
  for (const name of ['in', ...internal])
    await expect(admin.createPartitions(name, 3)).rejects.toMatchObject({
      code: 'POLICY_VIOLATION',
    })
  await admin.createPartitions('in', 3, { force: true })
  await expect(app.finished).rejects.toThrow(/added to in\. .*sluice streams reset app$/)
  expect(await explainAddedPartitions(fixture.client, 'in')).toEqual([
    expect.stringMatching(/app keeps state .* stops.*sluice streams reset app$/),
  ])
})

test.each<[string, Definition]>([
  ['a repartition topic', rekeyedCount],
  ['an intermediate topic', ({ stream }) => counted(through(rekeyed(stream('in')), stream))],
  [
    'a merge with a larger topic',
    ({ stream }) => counted(rekeyed(stream('in').merge(stream('other')))),
  ],
])('the first records of an added partition are not late after %s', async (_, define) => {
  await using run = await scenario({ in: 1, other: 2, middle: 1 })
  const instances = [0, 1].map(() =>
    run.start(define, { commitIntervalMs: 100, idlePartitionMs: 300 }),
  )
  await run.cluster.advance(1000)
  await run.client.admin.createPartitions('in', 2)
  await run.cluster
    .client()
    .producer()
    .send(textTopic('in'), { partition: 1, value: '', timestampMs: 10 })
  await run.write('in', 0, [20, 110, 210])
  expect(await run.outputAfter(9000)).toEqual(['0=2', '100=1'])
  for (const { tasks } of instances) expect(tasks).not.toThrow()
})
