/** Runs topologies through `TopologyTestDriver`, using only the public package entry point. */
import { expect, expectTypeOf, test } from 'vitest'
import {
  serde,
  StreamsBuilder,
  topic,
  TopologyTestDriver,
  windows,
  type KStream,
  type KTable,
  type Windowed,
} from '../../../../../../src/features/streams/sdk/index.ts'

interface Order {
  readonly city: string
  readonly total: number
}

const orders = topic('orders', { key: serde.string, value: serde.json<Order>() })
const texts = topic('texts', { key: serde.string, value: serde.string })
const numbers = topic('numbers', { key: serde.string, value: serde.int64 })

test('a filtered, windowed count gives correct results and infers its types', () => {
  const builder = new StreamsBuilder()
  const perMinute = builder
    .stream(orders)
    .filter((order) => order.total > 100)
    .groupBy((order) => order.city)
    .windowedBy(windows.tumbling({ sizeMs: 60_000, graceMs: 5_000 }))
    .count({ store: 'per-minute' })
  const key = serde.windowed(serde.string, { sizeMs: 60_000 })
  perMinute.toStream().to(topic('big-orders', { key, value: serde.int64 }))
  expectTypeOf(perMinute.toStream()).toExtend<KStream<Windowed<string>, number | undefined>>()

  const driver = new TopologyTestDriver(builder.build())
  driver.pipe(orders, { key: '1', value: { city: 'Oslo', total: 120 }, timestampMs: 1000 })
  driver.pipe(orders, { key: '2', value: { city: 'Oslo', total: 20 }, timestampMs: 2000 })
  driver.pipe(orders, { value: { city: 'Oslo', total: 500 }, timestampMs: 3000 })

  const window = { key: 'Oslo', startMs: 0, endMs: 60_000 }
  expect(driver.read('big-orders')).toMatchObject([
    { key: window, value: 1, timestampMs: 1000 },
    { key: window, value: 2, timestampMs: 3000 },
  ])
  expect(driver.store(perMinute).get('Oslo', 0)).toBe(2)
  expect(driver.store('per-minute').all()).toEqual([{ key: window, value: 2, timestampMs: 3000 }])
})

test('a topology describes its subtopologies and repartition topics as text and Mermaid', () => {
  const builder = new StreamsBuilder()
  builder
    .stream(orders, { name: 'orders' })
    .groupBy((order) => order.city, { name: 'by-city' })
    .count({ store: 'cities' })
  const topology = builder.build()
  expect(topology.subtopologies.map(({ sourceTopics }) => sourceTopics)).toEqual([
    ['orders'],
    ['cities-repartition'],
  ])
  expect(topology.internalTopics.map(({ name }) => name)).toEqual(['cities-repartition'])
  expect(topology.describe()).toBe(
    `Subtopology 0
  orders reads orders → by-city
  by-city → cities-repartition-sink
  cities-repartition-sink writes cities-repartition

Subtopology 1
  cities-repartition-source reads cities-repartition → cities
  cities (stores: cities)
`,
  )
  expect(topology.describe('mermaid')).toContain('flowchart TD')
})

const sum = (one = 0, other = 0): number => one + other
const joined = { store: 'joined', value: serde.int64 }
type Numbers = KTable<string, number>
const joins: Readonly<Record<string, (one: Numbers, other: Numbers) => Numbers>> = {
  join: (one, other) => one.join(other, sum, joined),
  leftJoin: (one, other) => one.leftJoin(other, sum, joined),
  outerJoin: (one, other) => one.outerJoin(other, sum, joined),
}

test.each(Object.entries(joins))(
  '%s deletes its result when both sides derive from the same deleted row',
  (_, join) => {
    const builder = new StreamsBuilder()
    const all = builder.table(numbers, { store: 'all' })
    const even = all.mapValues((n) => (n % 2 === 0 ? n : undefined), {
      store: 'even',
      value: serde.int64,
    })
    join(even, all)
      .groupBy((n) => ['all', n], { key: serde.string, value: serde.int64 })
      .count({ store: 'count' })
    const driver = new TopologyTestDriver(builder.build())
    driver.pipe(numbers, { key: 'a', value: 2 })
    driver.pipe(numbers, { key: 'b', value: 4 })
    driver.pipe(numbers, { key: 'a' })
    expect(driver.store('joined').all()).toMatchObject([{ key: 'b', value: 8 }])
    expect(driver.store('count').get('all')).toBe(1)
  },
)

test('by default, a daily window is still queryable after the next one starts', () => {
  const dayMs = 86_400_000
  const builder = new StreamsBuilder()
  const days = windows.tumbling({ sizeMs: dayMs, graceMs: 0 })
  builder.stream(numbers).groupByKey().windowedBy(days).count({ store: 'days' })
  const driver = new TopologyTestDriver(builder.build())
  for (const day of [7, 8]) driver.pipe(numbers, { key: 'a', value: 1, timestampMs: day * dayMs })
  expect(driver.store('days').get('a', 7 * dayMs)).toBe(1)
})

test('an offset of four days aligns weekly windows to Mondays', () => {
  const dayMs = 86_400_000
  const builder = new StreamsBuilder()
  const week = { sizeMs: 7 * dayMs, offsetMs: 4 * dayMs, graceMs: dayMs }
  const grouped = builder.stream(numbers).groupByKey()
  grouped.windowedBy(windows.tumbling(week)).count({ store: 'weeks', retentionMs: 30 * dayMs })
  grouped
    .windowedBy(windows.hopping({ ...week, advanceMs: dayMs, offsetMs: 3_600_000 }))
    .count({ store: 'days', retentionMs: 30 * dayMs })
  const driver = new TopologyTestDriver(builder.build())
  const times = ['2026-03-22T23:59', '2026-03-23T00:00', '2026-03-29T23:59', '2026-03-30T00:00']
  for (const time of times) {
    driver.pipe(numbers, { key: 'a', value: 1, timestampMs: Date.parse(`${time}Z`) })
  }
  const startsOf = (store: string): readonly string[] =>
    driver
      .store(store)
      .all()
      .map(({ key, value }) => {
        const { startMs } = key as Windowed<string>
        return `${new Date(startMs).toISOString().slice(0, 13)}: ${String(value)}`
      })
      .sort()
  expect(startsOf('weeks')).toEqual(['2026-03-16T00: 1', '2026-03-23T00: 2', '2026-03-30T00: 1'])
  expect(startsOf('days')[0]).toBe('2026-03-16T01: 2')
})

test('a foreign-key join needs no type annotations', () => {
  const builder = new StreamsBuilder()
  const cities = builder.table(texts)
  const options = { store: 'by-city', value: serde.string }
  const joined = builder.table(orders).join(cities, ({ total }, name) => `${total} ${name}`, {
    foreignKey: ({ city }) => city,
    ...options,
  })
  const driver = new TopologyTestDriver(builder.build())
  driver.pipe(texts, { key: 'osl', value: 'Oslo' })
  driver.pipe(orders, { key: '1', value: { city: 'osl', total: 2 } })
  expect(driver.store(joined).get('1')).toBe('2 Oslo')
})

test('mutating an aggregate in place does not affect values that were already emitted', () => {
  const builder = new StreamsBuilder()
  const list = serde.json<string[]>()
  const city = topic('cities', { key: serde.string, value: serde.string })
  builder
    .stream(city)
    .groupByKey()
    .aggregate<string[]>(
      () => [],
      (state, value) => {
        state.push(value)
        return state
      },
      { store: 'lists', value: list },
    )
    .groupBy((values) => [String(values.length), 1], { key: serde.string, value: serde.int64 })
    .count({ store: 'lengths' })
  const driver = new TopologyTestDriver(builder.build())
  for (const value of ['x', 'y', 'z']) driver.pipe(city, { key: 'a', value })
  const lengths = driver.store('lengths')
  expect(['1', '2', '3'].map((length) => lengths.get(length))).toEqual([0, 0, 1])
})

test('an infinite loop fails with an error that lists its topics', () => {
  const builder = new StreamsBuilder()
  const [pings, pongs, log] = [topic('pings', texts), topic('pongs', texts), topic('log', texts)]
  builder.stream(pings).to(pongs)
  const back = builder.stream(pongs)
  back.to(pings)
  back.to(log)
  builder.stream(log).foreach(() => undefined)
  const driver = new TopologyTestDriver(builder.build(), { loopedCountMax: 100 })
  expect(() => {
    driver.pipe(pings, { key: 'a', value: 'x' })
  }).toThrow(
    'the topology feeds its output back to itself through pings → pongs → pings: stopped after 100 records',
  )
})

test('a finite loop or a large fan-out is not treated as an infinite loop', () => {
  const letters = topic('letters', texts)
  const builder = new StreamsBuilder()
  builder
    .stream(numbers)
    .filter((left) => left > 0)
    .mapValues((left) => left - 1)
    .to(numbers)
  builder
    .stream(texts)
    .flatMapValues((text) => text.split(''))
    .to(letters)
  builder.stream(letters).groupByKey().count({ store: 'letters' })
  const driver = new TopologyTestDriver(builder.build(), { loopedCountMax: 100 })
  for (let round = 0; round < 2; round++) driver.pipe(numbers, { key: 'a', value: 90 })
  expect(driver.read(numbers).at(-1)).toMatchObject({ key: 'a', value: 0 })
  driver.pipe(texts, { key: 'a', value: 'x'.repeat(500) })
  expect(driver.store('letters').get('a')).toBe(500)
})
