/**
 * Event-time processing: results do not depend on the order in which topics were written, and dropped records are
 * logged.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { OperatorError } from '../../../../src/features/streams/core/topology/topology-error.ts'
import { DroppedRecordLog } from '../../../../src/features/streams/client/tasks/dropped-record-log.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { sample } from '../../../sample.ts'

interface Visit {
  readonly at: number
}

const hourMs = 3_600_000
const visits = (name: string) => topic(name, { key: serde.string, value: serde.json<Visit>() })
const byEvent = { timestamp: ({ at }: Visit) => at }

/** Returns all interleavings of this many clicks (c) and buys (b). */
function loadOrders(clicks: number, buys: number): readonly string[] {
  if (clicks === 0 || buys === 0) return ['c'.repeat(clicks) + 'b'.repeat(buys)]
  return [
    ...loadOrders(clicks - 1, buys).map((rest) => `c${rest}`),
    ...loadOrders(clicks, buys - 1).map((rest) => `b${rest}`),
  ]
}

const hourCount = 2

test.each(loadOrders(hourCount, hourCount))(
  'the same events are joined when they are written in the order %s',
  async (order) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const producer = client.producer()
    const hours = { clicks: 0, buys: 0 }
    for (const name of Object.keys(hours)) await client.admin.createTopic(name, { partitions: 1 })
    for (const letter of order) {
      const name = letter === 'c' ? 'clicks' : 'buys'
      await producer.send(visits(name), { key: 'ann', value: { at: ++hours[name] * hourMs } })
    }
    const builder = new StreamsBuilder()
    const buys = builder.stream(visits('buys'), byEvent)
    const users = builder.table(visits('clicks'), { ...byEvent, store: 'users' })
    const seen: string[] = []
    const within = { store: 'pairs', withinMs: 60_000, graceMs: 0 }
    const clicks = users.toStream()
    buys
      .join(clicks, (buy, click) => `${buy.at} ${click.at}`, within)
      .foreach((pair) => seen.push(pair))
    buys.join(users, (buy, user) => `${buy.at - user.at}`).foreach((pair) => seen.push(pair))
    // Without a grace period, a window drops any record that is processed after one from a later hour.
    const hour = windows.tumbling({ sizeMs: hourMs, graceMs: 0 })
    buys.merge(clicks).groupByKey().windowedBy(hour).count({ store: 'merged' })
    const add = (count: number): number => count + 1
    buys
      .groupByKey()
      .cogroup(add)
      .cogroup(clicks.groupByKey(), add)
      .windowedBy(hour)
      .aggregate(() => 0, { store: 'cogrouped', value: serde.int64 })
    const app = new StreamsApp(client, builder.build(), { applicationId: 'pairs' })
    await app.start()
    await cluster.waitUntil(() => app.metrics()[0]?.recordCount === order.length)
    const pairs = Array.from(
      { length: hourCount },
      (_, hour) => `${(hour + 1) * hourMs} ${(hour + 1) * hourMs}`,
    )
    expect(seen.filter((pair) => pair.includes(' '))).toEqual(pairs)
    expect(new Set(seen.filter((pair) => !pair.includes(' ')))).not.toContain(String(-hourMs))
    for (const store of ['merged', 'cogrouped'])
      expect(await app.store(store).get('ann', hourCount * hourMs), store).toBe(2)
    expect(app.metrics()[0]?.droppedCount).toBe(0)
    await app.close()
  },
)

test.each(sample(['before the start', 'one by one']))(
  'table joins converge to the same rows in any write order (%s)',
  async (when) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    const producer = client.producer()
    const all = loadOrders(hourCount, hourCount).map(async (order) => {
      const [clicks, buys] = [visits(`${order}-clicks`), visits(`${order}-buys`)]
      for (const { name } of [clicks, buys]) await client.admin.createTopic(name, { partitions: 1 })
      const builder = new StreamsBuilder()
      const [early, late] = [builder.table(clicks, byEvent), builder.table(buys, byEvent)]
      const both = (one: Visit, other: Visit | undefined): string =>
        `${one.at} ${other?.at ?? 'none'}`
      const byAnn = (store: string) => ({ store, value: serde.string, foreignKey: () => 'ann' })
      const tables = [
        late.join(early, both),
        late.leftJoin(early, both),
        early.outerJoin(late, (click, buy) => buy && both(buy, click)),
        late.join(early, both, byAnn('inner')),
        late.leftJoin(early, both, byAnn('left')),
        early.join(late, (click, buy) => both(buy, click), byAnn('reverse')),
      ]
      const rows: unknown[] = []
      for (const [index, table] of tables.entries())
        table.toStream().process(() => ({ value, timestampMs }) => {
          rows[index] = { value, timestampMs }
        })
      const app = new StreamsApp(client, builder.build(), { applicationId: order })
      if (when === 'one by one') await app.start()
      const times = { c: 0, b: hourMs / 2 }
      for (const letter of order) {
        const at = letter === 'c' ? (times.c += hourMs) : (times.b += hourMs)
        await producer.send(letter === 'c' ? clicks : buys, { key: 'ann', value: { at } })
        if (when === 'one by one') await cluster.advance(500)
      }
      if (when !== 'one by one') await app.start()
      await cluster.advance(1000)
      await app.close()
      const row = { value: `${times.b} ${times.c}`, timestampMs: times.b }
      // In a foreign-key join, a right row that changes last gives the result its timestamp, even an older one. Kafka
      // Streams does the same (golden case join-foreign-key-timestamps). Only the timestamp depends on the order, and
      // only if the right row is older and is processed last.
      const timestampMs = when === 'one by one' && order.endsWith('c') ? times.c : times.b
      expect(rows, order).toEqual([
        row,
        row,
        row,
        { ...row, timestampMs },
        { ...row, timestampMs },
        row,
      ])
    })
    await Promise.all(all)
  },
)

const sources = ['clicks', 'buys', 'users', 'shops'] as const
type Source = (typeof sources)[number]

interface Event extends Visit {
  readonly source: Source
  readonly key: string
}

/** All records of each stream, and the final row of each table per key and window. */
interface Results {
  readonly records: string[]
  readonly rows: Record<string, unknown>
}

/** Builds each kind of join, a merge and a cogroup over the topics of one run. */
function joinsOf(run: string, { records, rows }: Results): StreamsBuilder {
  const builder = new StreamsBuilder()
  const streamOf = (source: Source) => builder.stream(visits(`${run}-${source}`), byEvent)
  const tableOf = (source: Source) => builder.table(visits(`${run}-${source}`), byEvent)
  const [clicks, buys] = [streamOf('clicks'), streamOf('buys')]
  const [users, shops] = [tableOf('users'), tableOf('shops')]
  const both = (one: Visit | undefined, other: Visit | undefined): string =>
    `${one?.at ?? 'none'} ${other?.at ?? 'none'}`
  const within = (store: string) => ({ store, withinMs: 2 * hourMs, graceMs: 0 })
  const streams = {
    pairs: buys.join(clicks, both, within('pairs')),
    outerPairs: buys.outerJoin(clicks, both, within('outer-pairs')),
    lookedUp: buys.leftJoin(users, both),
  }
  for (const [name, stream] of Object.entries(streams))
    stream.process(() => ({ key, value, timestampMs }) => {
      records.push(JSON.stringify([name, key, value, timestampMs]))
    })
  const foreignKey = ({ at }: Visit): string => (at % (2 * hourMs) === 0 ? 'ann' : 'bob')
  const tables = {
    inner: users.join(shops, both),
    outer: users.outerJoin(shops, both),
    foreign: users.leftJoin(shops, both, { store: 'foreign', value: serde.string, foreignKey }),
  }
  for (const [name, table] of Object.entries(tables))
    table.toStream().process(() => ({ key, value, timestampMs }) => {
      // The timestamp of a foreign-key join result depends on which side was processed last, so it is not compared.
      rows[`${name} ${key}`] = name === 'foreign' ? value : { value, timestampMs }
    })
  const hours = windows.tumbling({ sizeMs: 3 * hourMs, graceMs: 0 })
  const add = (count: number): number => count + 1
  const counts = {
    merged: buys.merge(clicks).groupByKey().windowedBy(hours).count({ store: 'merged' }),
    cogrouped: buys
      .groupByKey()
      .cogroup(add)
      .cogroup(clicks.groupByKey(), add)
      .windowedBy(hours)
      .aggregate(() => 0, { store: 'cogrouped', value: serde.int64 }),
  }
  for (const [name, table] of Object.entries(counts))
    table.toStream().process(() => ({ key, value, timestampMs }) => {
      rows[`${name} ${JSON.stringify(key)}`] = { value, timestampMs }
    })
  return builder
}

/** Writes the events in the given order to new topics, then runs an application over them. */
async function resultsOf(
  cluster: TestCluster,
  run: string,
  events: readonly Event[],
): Promise<Results> {
  await using client = cluster.client()
  for (const source of sources)
    await client.admin.createTopic(`${run}-${source}`, { partitions: 1 })
  const producer = client.producer()
  for (const { source, key, at } of events)
    await producer.send(visits(`${run}-${source}`), { key, value: { at } })
  const results: Results = { records: [], rows: {} }
  const app = new StreamsApp(client, joinsOf(run, results).build(), { applicationId: run })
  await app.start()
  await cluster.advance(5000) // the topics that end first become idle
  expect(app.metrics()).toMatchObject([{ lag: 0, failedCount: 0 }])
  await app.close()
  return { ...results, records: results.records.toSorted() }
}

/** Events in timestamp order. Timestamps are distinct, because a tie between two topics has no defined order. */
const histories = fc
  .array(
    fc.record({
      source: fc.constantFrom(...sources),
      key: fc.constantFrom('ann', 'bob'),
      turn: fc.nat(1000),
    }),
    { minLength: 12, maxLength: 24 },
  )
  .map((events) => events.map((event, index) => ({ ...event, at: (index + 1) * hourMs })))

test(
  'random events give the same results however their topics are interleaved',
  { tags: 'release' },
  async () => {
    await using cluster = await startCluster(1)
    let runCount = 0
    const topicOrders = fc.shuffledSubarray([...sources], { minLength: sources.length })
    const property = fc.property(histories, topicOrders, async (events, topicOrder) => {
      const of = (selected: Source): Event[] => events.filter(({ source }) => source === selected)
      // Interleave the topics at random, preserving the order within each topic.
      const waiting = new Map(sources.map((source) => [source, of(source)]))
      const mixed = events
        .toSorted((one, other) => one.turn - other.turn)
        .flatMap(({ source }) => waiting.get(source)?.shift() ?? [])
      const [byTime, ...others] = await Promise.all(
        [events, topicOrder.flatMap(of), mixed].map(async (order) =>
          resultsOf(cluster, `run${++runCount}`, order),
        ),
      )
      expect(byTime?.rows).not.toEqual({})
      expect(others).toEqual([byTime, byTime])
    })
    await fc.assert(property, { numRuns: 3, seed: 1, endOnFailure: true })
  },
)

test('dropped records are logged at the 1st, 10th and 100th occurrence of each cause', () => {
  const reasons: unknown[] = []
  const droppedRecords = new DroppedRecordLog({
    log: (_level, _event, fields) => reasons.push(fields?.['reason']),
  })
  for (let count = 0; count < 99; count++)
    droppedRecords.dropped('sums', 'they have no key', undefined)
  droppedRecords.failed(new OperatorError('names', 'process', new Error('no name')), undefined)
  expect(reasons).toEqual([
    'sums is dropping records: they have no key; 1 so far, first: the result of a timer or punctuation',
    'sums is dropping records: they have no key; 10 so far, first: the result of a timer or punctuation',
    'names is dropping records: it could not process them: no name; 1 so far, first: the result of a timer or punctuation',
  ])
})

test('a record far in the future is dropped and does not close the current window', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('clicks', { partitions: 1 })
  const wallMs = client.connection().ports.clock.wallMs()
  const times = [wallMs * 1000, ...Array.from({ length: 20 }, () => wallMs)]
  const producer = client.producer()
  for (const at of times) await producer.send(visits('clicks'), { key: 'ann', value: { at } })
  await producer.send(visits('clicks'), { value: { at: wallMs } })
  const builder = new StreamsBuilder()
  const minutes = windows.tumbling({ sizeMs: 60_000, graceMs: 60_000 })
  const grouped = builder.stream(visits('clicks'), { ...byEvent, name: 'in' }).groupByKey()
  grouped.windowedBy(minutes).count({ store: 'minutes' })
  const app = new StreamsApp(client, builder.build(), { applicationId: 'minutes' })
  await app.start()
  await cluster.waitUntil(() => app.metrics()[0]?.recordCount === times.length + 1)
  const windowMs = wallMs - (wallMs % 60_000)
  expect(await app.store('minutes').get('ann', windowMs)).toBe(20)
  expect(app.metrics()[0]?.droppedCount).toBe(2)
  await app.close()
})
