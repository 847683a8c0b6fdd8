/** An invalid topology is rejected with an error that names the operator and the fix. */
import { expect, test } from 'vitest'
import {
  serde,
  StreamsBuilder,
  topic,
  TopologyTestDriver,
  windows,
  type KStream,
} from '../../../../../../src/features/streams/sdk/index.ts'

const orders = topic('orders', { key: serde.string, value: serde.string })
const items = topic('items', { key: serde.string, value: serde.string })

test('an async function is rejected when its operator is added', () => {
  const stream = new StreamsBuilder().stream(orders)
  const lookUp = async (): Promise<boolean> => Promise.resolve(true)
  expect(() => stream.filter(lookUp as never, { name: 'known' })).toThrow(
    'known was given an async function, but it is synchronous',
  )
})

test('a function that returns a promise fails on the first record', () => {
  const builder = new StreamsBuilder()
  const lookUp = (value: string): unknown => Promise.resolve(value)
  builder.stream(orders).mapValues(lookUp, { name: 'enrich' })
  const driver = new TopologyTestDriver(builder.build())
  expect(() => {
    driver.pipe(orders, { key: 'a', value: 'x' })
  }).toThrow('enrich could not process a record: its function returned a promise')
})

test('a join of streams stores an unmatched record with the highest timestamp', () => {
  const builder = new StreamsBuilder()
  const joined = topic('joined', { key: serde.string, value: serde.string })
  builder
    .stream(orders)
    .join(builder.stream(items), (order, item) => order + item, {
      store: 's',
      withinMs: 10,
      graceMs: 0,
    })
    .to(joined)
  const driver = new TopologyTestDriver(builder.build())
  const timestampMs = Number.MAX_SAFE_INTEGER
  driver.pipe(orders, { key: 'a', value: 'x', timestampMs })
  driver.pipe(items, { key: 'a', value: 'y', timestampMs })
  expect(driver.read(joined)).toMatchObject([{ value: 'xy', timestampMs }])
})

test('an aggregate that the serde cannot represent fails on the first record', () => {
  const builder = new StreamsBuilder()
  const options = { store: 'seen', value: serde.json<Set<string>>() }
  const grouped = builder.stream(orders).groupByKey()
  grouped.aggregate(
    () => new Set<string>(),
    (seen, order) => seen.add(order),
    options,
  )
  const driver = new TopologyTestDriver(builder.build())
  expect(() => {
    driver.pipe(orders, { key: 'a', value: 'x' })
  }).toThrow('seen could not write a record: the value is a Set, which JSON cannot represent')
})

test('two operators cannot use the same store name', () => {
  const builder = new StreamsBuilder()
  builder.stream(orders).groupByKey().count({ store: 'counts', name: 'one' })
  builder.stream(items).groupByKey().count({ store: 'counts', name: 'other' })
  expect(() => builder.build()).toThrow('one and other both have a store named counts')
})

const first = (one: string): string => one
const byValue = (value: string, key: string): readonly [string, string] => [value, key]
/** Calls without options, as untyped JavaScript could make them. */
const withoutStore: Readonly<Record<string, (builder: StreamsBuilder) => unknown>> = {
  count: (builder) =>
    builder
      .stream(orders)
      .groupByKey()
      .count({} as never),
  reduce: (builder) =>
    builder
      .stream(orders)
      .groupByKey()
      .reduce(first, undefined as never),
  join: (builder) => builder.stream(orders).join(builder.stream(items), first, undefined as never),
  suppress: (builder) => builder.table(orders).suppress(undefined as never),
  aggregate: (builder) =>
    builder
      .table(orders)
      .groupBy(byValue, { key: serde.string, value: serde.string })
      .aggregate(String, first, first, undefined as never),
}

test.each(Object.entries(withoutStore))(
  '%s without a store name is rejected with an example of one',
  (kind, build) => {
    expect(() => build(new StreamsBuilder())).toThrow(
      `${kind}-1 is stateful, but its store has no name: pass a stable name, as in { store: 'orders-${kind}' }`,
    )
  },
)

test('an invalid function, stream, window, store or topic is rejected with the operator name', () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream(orders)
  const grouped = stream.groupByKey()
  expect(() => stream.filter('x' as never, { name: 'big' })).toThrow('big needs a function, got x')
  expect(() => stream.join(items as never, first as never)).toThrow(
    'join-1 needs a stream or a table',
  )
  const foreignStream = new StreamsBuilder().stream(items)
  expect(() => stream.merge(foreignStream)).toThrow(
    'merge-1 was given a stream from another StreamsBuilder',
  )
  expect(() => grouped.windowedBy({ sizeMs: 5 } as never)).toThrow('windowedBy needs a window')
  const rates = builder.globalTable(items)
  expect(() => stream.join(rates, first, {} as never)).toThrow('requires a key selector')
  const sessions = grouped.windowedBy(windows.session({ gapMs: 5, graceMs: 0 }))
  const stored = { store: 'visits', value: serde.string } as never
  expect(() => sessions.aggregate(String, first, stored)).toThrow(
    'visits aggregates session windows and requires a merge function',
  )
  const pass = () => () => undefined
  expect(() => stream.process(pass, { stores: ['seen'] as never })).toThrow('builder.store(…)')
  stream.to((() => 'bills') as never, { name: 'route' })
  const driver = new TopologyTestDriver(builder.build())
  expect(() => {
    driver.pipe(orders, { key: 'a', value: 'x' })
  }).toThrow('route could not write a record: its function returned "bills", which is not a topic')
})

test('a cycle of processors is rejected', () => {
  const builder = new StreamsBuilder()
  const pass = () => () => undefined
  builder.addSource('in', orders)
  builder.addProcessor('one', pass, { from: ['in', 'two'] })
  builder.addProcessor('two', pass, { from: 'one' })
  expect(() => builder.build()).toThrow('the topology has a cycle: one → two → one')
})

test('an unknown parent node is rejected by name', () => {
  const builder = new StreamsBuilder().addSource('in', orders)
  builder.addSink('out', items, { from: 'inn' })
  expect(() => builder.build()).toThrow('out has the parent inn, but no operator has that name')
})

test('co-partitioned topics must have the same explicit partition count', () => {
  const builder = new StreamsBuilder()
  const left = builder.stream(orders).repartition({ name: 'left', partitions: 4 })
  const right = builder.stream(items).repartition({ name: 'right', partitions: 6 })
  left.join(right, (one, other) => one + other, { store: 'pairs', withinMs: 10, graceMs: 0 })
  expect(() => builder.build()).toThrow(
    'pairs joins left-repartition (4 partitions) and right-repartition (6 partitions)',
  )
})

test('invalid window and suppression settings are rejected', () => {
  expect(() => windows.tumbling({ sizeMs: 0, graceMs: 0 })).toThrow('sizeMs 0')
  expect(() => windows.hopping({ sizeMs: 5, advanceMs: 10, graceMs: 0 })).toThrow('leaves gaps')
  expect(() => windows.tumbling({ sizeMs: 5 } as never)).toThrow('graceMs')
  const table = new StreamsBuilder().table(orders)
  expect(() => table.suppress({ store: 'held', until: 'window-closes' })).toThrow(
    'suppresses until windows close, but its table is not windowed',
  )
})

test('a join after a key change requires a name for its repartition topic', () => {
  const builder = new StreamsBuilder()
  const table = builder.table(items)
  const stream = builder.stream(orders).selectKey((value) => value.slice(0, 1))
  const join = (keyed: KStream<string | undefined, string>): unknown =>
    keyed.join(table, (one, other) => one + other)
  expect(() => join(stream)).toThrow('requires a name for its repartition topic')
})

test('a null value fails with the source name and the reason if the serde is not nullable', () => {
  const builder = new StreamsBuilder()
  builder.stream(orders, { name: 'incoming' })
  const driver = new TopologyTestDriver(builder.build())
  expect(() => {
    driver.pipe(orders, { key: 'a' })
  }).toThrow('incoming could not read a record: the key or value is null')
})

test('the test driver rejects an unknown topic or store by name', () => {
  const builder = new StreamsBuilder()
  builder.stream(orders)
  const driver = new TopologyTestDriver(builder.build())
  expect(() => {
    driver.pipe(items, { key: 'a', value: 'x' })
  }).toThrow('the topology does not read items: it reads orders')
  expect(() => driver.store('counts')).toThrow('there is no store counts')
})

type Orders = KStream<string | undefined, string>
const asObject = (value: string): never => ({ key: 'k', value }) as never

test.each<[string, (stream: Orders) => unknown, string]>([
  ['map', (stream) => stream.map(asObject), 'must return [key, value]'],
  [
    'map to a string',
    (stream) => stream.map((value) => value as never),
    'must return [key, value]',
  ],
  [
    'flatMap',
    (stream) => stream.flatMap((value) => [value, value] as never),
    'must return [key, value]',
  ],
  [
    'groupBy of a table',
    (stream) =>
      stream
        .toTable()
        .groupBy<string, string>((value) => value as never, orders)
        .count({ store: 's' }),
    'must return [key, value]',
  ],
  [
    'forward',
    (stream) =>
      stream.process(({ forward }) => ({ value }) => {
        forward(value as never)
      }),
    'forward takes { key, value }',
  ],
])(
  '%s: a malformed result fails instead of being forwarded as a tombstone or in pieces',
  (_, add, words) => {
    const builder = new StreamsBuilder()
    add(builder.stream(orders))
    const driver = new TopologyTestDriver(builder.build())
    expect(() => {
      driver.pipe(orders, { key: 'a', value: 'xy' })
    }).toThrow(words)
  },
)

const parcels = topic('parcels', { key: serde.string, value: serde.json<{ to: string }>() })
const counts = { store: 's' }
const both = (_: unknown, item: string | undefined): string => item ?? 'none'
const byTo = { store: 's', value: serde.string, foreignKey: ({ to }: { to: string }) => to }

test.each<[string, (builder: StreamsBuilder) => { to: (sink: never) => void }]>([
  ['selectKey', (builder) => builder.stream(parcels).selectKey(({ to }) => to)],
  [
    'groupBy',
    (builder) =>
      builder
        .stream(parcels)
        .groupBy(({ to }) => to)
        .count(counts)
        .toStream(),
  ],
  [
    'groupBy of a table',
    (builder) =>
      builder
        .table(parcels)
        .groupBy(({ to }) => [to, 'x'], items)
        .count(counts)
        .toStream(),
  ],
  [
    'join by foreign key',
    (builder) => builder.table(parcels).join(builder.table(items), both, byTo).toStream(),
  ],
  [
    'left join by foreign key',
    (builder) => builder.table(parcels).leftJoin(builder.table(items), both, byTo).toStream(),
  ],
  [
    'join with a global table',
    (builder) =>
      builder.stream(parcels).leftJoin(builder.globalTable(items), both, { key: ({ to }) => to }),
  ],
])('%s: a JSON null counts as a missing key if the serde cannot serialize null', (name, add) => {
  const resultsWith = (none: null | undefined): unknown => {
    const builder = new StreamsBuilder()
    add(builder).to(topic('out', { key: serde.string, value: serde.json() }) as never)
    const driver = new TopologyTestDriver(builder.build())
    if (name.includes('join')) driver.pipe(items, { key: 'ann', value: 'tea' })
    for (const to of [none, 'ann', none])
      driver.pipe(parcels, { key: 'p', value: { to: to as never } })
    return driver.read('out').map(({ key, value }) => [key, name === 'selectKey' || value])
  }
  expect(resultsWith(null)).toEqual(resultsWith(undefined))
})

test('null is a valid key if the serde can serialize it', () => {
  const builder = new StreamsBuilder()
  const table = builder
    .stream(orders)
    .groupBy(() => null, { key: serde.json<null>() })
    .count(counts)
  const driver = new TopologyTestDriver(builder.build())
  driver.pipe(orders, { key: 'a', value: 'x' })
  expect(driver.store(table).all()).toMatchObject([{ key: null, value: 1 }])
})
