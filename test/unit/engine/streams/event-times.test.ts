/** Time is the time of the event, and what is left out says so. */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/core/topology/builder/windows.ts'
import { serde } from '../../../../src/engine/client/serde.ts'
import { topic } from '../../../../src/engine/client/topic-handle.ts'
import { OperatorError } from '../../../../src/core/topology/topology-error.ts'
import { LeftOut } from '../../../../src/engine/streams/left-out.ts'
import { StreamsApp } from '../../../../src/engine/streams/streams-app.ts'
import { startCluster } from '../client/start-cluster.ts'

interface Visit {
  readonly at: number
}

const hourMs = 3_600_000
const visits = (name: string) => topic(name, { key: serde.string, value: serde.json<Visit>() })
const byEvent = { timestamp: ({ at }: Visit) => at }

/** All orders in which so many clicks (c) and buys (b) can be loaded. */
function loadOrders(clicks: number, buys: number): readonly string[] {
  if (clicks === 0 || buys === 0) return ['c'.repeat(clicks) + 'b'.repeat(buys)]
  return [
    ...loadOrders(clicks - 1, buys).map((rest) => `c${rest}`),
    ...loadOrders(clicks, buys - 1).map((rest) => `b${rest}`),
  ]
}

const hourCount = 2

test.each(loadOrders(hourCount, hourCount))('the same events meet, loaded as %s', async (order) => {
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
  // Without grace, a window drops each record that comes after one of a later hour.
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
})

test.each(['before the start', 'one by one'])(
  'joined tables end with the same rows, loaded in any order %s',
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
      // By foreign key, a partner that changes last gives the row its own time, even an older one: Kafka Streams does
      // so (the golden case join-foreign-key-timestamps), and the guide says it under "When results come". Only the time
      // depends on the order, and only where the partner is the older side and is processed last.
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

test('a cause to leave records out is told with the first, the tenth and the hundredth', () => {
  const told: unknown[] = []
  const leftOut = new LeftOut({ log: (_level, _event, fields) => told.push(fields?.['reason']) })
  for (let count = 0; count < 99; count++) leftOut.saw('sums', 'they have no key', undefined)
  leftOut.failed(new OperatorError('names', 'process', new Error('no name')), undefined)
  expect(told).toEqual([
    'sums leaves out records: they have no key; 1 so far, the first one made by the clock',
    'sums leaves out records: they have no key; 10 so far, the first one made by the clock',
    'names leaves out records: it could not process them: no name; 1 so far, the first one made by the clock',
  ])
})

test('one time in the future is left out, and windows take the others', async () => {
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
