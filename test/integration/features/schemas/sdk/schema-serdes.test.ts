/**
 * Tests the serdes that use the schema registry (Avro, Protobuf and JSON Schema) in producers, consumers and streams.
 */
import { type Timestamp, TimestampSchema } from '@bufbuild/protobuf/wkt'
import { expect, expectTypeOf, test } from 'vitest'
import {
  type Client,
  type Serde,
  serde,
  topic,
  type TopicHandle,
} from '../../../../../src/app/sdk/index.ts'
import { ReadableRecords } from '../../../../../src/features/schemas/admin/readable-records.ts'
import {
  StreamsApp,
  StreamsBuilder,
  TopologyTestDriver,
} from '../../../../../src/features/streams/sdk/index.ts'
import { recordOf, type TestCluster } from '../../../../../src/testkit/index.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { withId } from '../fixture.ts'

const item = { name: 'item', type: 'string' } as const
const first = {
  type: 'record',
  name: 'Order',
  fields: [item, { name: 'count', type: 'int' }],
} as const
const second = {
  type: 'record',
  name: 'Order',
  namespace: 'shop',
  fields: [
    item,
    { name: 'count', type: 'long' },
    { name: 'note', type: ['null', 'string'], default: null },
  ],
} as const
const orders = topic('orders', { key: serde.string, value: serde.avro(first) })
const newOrders = topic('orders', { key: serde.string, value: serde.avro(second) })

async function startWithTopics(...topics: string[]): Promise<TestCluster> {
  const cluster = await startCluster(1)
  const { admin } = cluster.client()
  for (const name of ['orders', ...topics]) await admin.createTopic(name, { partitions: 1 })
  return cluster
}

/** Returns the first values of a topic, with the error message in place of each value that cannot be deserialized. */
async function valuesOf<K, V>(
  client: Client,
  of: TopicHandle<K, V>,
  count: number,
): Promise<(V | string)[]> {
  const values: (V | string)[] = []
  for await (const record of client.consumer({ from: 'earliest' }).subscribe(of)) {
    try {
      values.push(record.value)
    } catch (cause) {
      values.push(String(cause))
    }
    if (values.length === count) break
  }
  return values
}

test('TypeScript types are inferred from the schema', () => {
  const tree = serde.avro({
    type: 'record',
    name: 'Tree',
    fields: [
      { name: 'kind', type: { type: 'enum', name: 'Kind', symbols: ['A', 'B'] } },
      { name: 'kinds', type: { type: 'map', values: 'Kind' } },
      { name: 'hash', type: ['null', 'bytes'] },
      { name: 'either', type: ['int', 'double'] },
      { name: 'children', type: { type: 'array', items: 'Tree' } },
    ],
  })
  const leaf: Parameters<typeof tree.serialize>[0] = {
    kind: 'A',
    kinds: { a: 'B' },
    hash: Uint8Array.of(1),
    either: { int: 1 },
    children: [],
  }
  const { value } = recordOf(topic('trees', { value: tree }), {
    value: { ...leaf, hash: null, children: [leaf] },
  })
  expectTypeOf(value.children[0]?.kinds['a']).toEqualTypeOf<'A' | 'B' | undefined>()
  expect(value).toStrictEqual({ ...leaf, hash: null, children: [{ ...leaf, hash: Buffer.of(1) }] })
  expectTypeOf(newOrders.value.deserialize).returns.branded.toEqualTypeOf<{
    item: string
    count: number
    note: string | null
  }>()
  expectTypeOf(serde.avro('long', { longs: 'bigint' })).toEqualTypeOf<Serde<bigint>>()
  expectTypeOf(serde.protobuf(TimestampSchema)).toEqualTypeOf<Serde<Timestamp>>()
  const properties = {
    a: { type: 'integer' },
    b: { type: 'array', items: { enum: ['x'] } },
  } as const
  const json = serde.json({ type: 'object', properties, required: ['a'] }, { registry: true })
  expectTypeOf(json).toEqualTypeOf<Serde<{ a: number; b?: 'x'[] }>>()
})

test('every consumer API reads old records with a newer schema, and each schema ID is fetched once', async () => {
  await using cluster = await startWithTopics()
  const schemaRequests: string[] = []
  await using client = interceptedClient(
    cluster,
    async (api, forward) => (api.includes('schema') && schemaRequests.push(api), forward()),
  )
  const producer = client.producer()
  const value = { item: 'tea', count: 1 }
  const sent = [
    producer.send(orders, { value }),
    producer.sendMany(newOrders, [{ value: { item: 'jam', count: 2, note: 'x' } }]),
  ]
  value.count = 3
  await Promise.all([...sent, producer.send(topic('orders', orders), { value })])
  await producer.sendMany('orders', [
    { value: withId(99) },
    { value: withId(99) },
    { value: 'plain' },
  ])
  await producer.flush()
  const expected = [
    { item: 'tea', count: 1, note: null },
    { item: 'jam', count: 2, note: 'x' },
    { item: 'tea', count: 3, note: null },
  ]
  const unknown: unknown = expect.stringContaining('There is no schema with ID 99')
  expect(await valuesOf(client, newOrders, 6)).toStrictEqual([
    ...expected,
    unknown,
    unknown,
    expect.stringContaining('without the registry'),
  ])
  for await (const batch of client.consumer({ from: 'earliest' }).batches(newOrders)) {
    expect([...batch][0]?.value).toEqual(expected[0])
    break
  }
  const stop = new AbortController()
  const handled: unknown[] = []
  const handle = (record: { value: unknown }): void => {
    if (handled.push(record.value) === 3) stop.abort()
  }
  await client
    .consumer({ group: 'g', from: 'earliest' })
    .run(newOrders, handle, { signal: stop.signal })
  expect(handled).toEqual(expected)
  await using worker = cluster.client()
  const queue = worker.queue(newOrders, { group: 'q', from: 'earliest' })
  const jobs: unknown[] = []
  await queue.run(async (job) => {
    if (job.offset < 3 && jobs.push(job.value) === 3) await queue.close()
  })
  expect(jobs).toEqual(expected)
  expect(schemaRequests).toEqual([
    'register-schema',
    'register-schema',
    'get-schema',
    'get-schema',
    'get-schema',
  ])
})

test('a key that waited for its schema ID goes to the same partition as in later sends', async () => {
  await using cluster = await startWithTopics()
  await using client = cluster.client()
  await client.admin.createTopic('keyed', { partitions: 16 })
  const keyed = topic('keyed', {
    key: serde.avro('string'),
    value: serde.nullable(serde.avro(first)),
  })
  const producer = client.producer()
  const sendAll = async (): Promise<number[]> =>
    Promise.all(
      ['a', 'b', 'c'].map(
        async (key) => (await producer.send(keyed, { key, value: undefined })).partition,
      ),
    )
  expect(await sendAll()).toEqual(await sendAll())
})

test('an invalid value is rejected with the field name, and with register: false a send works once the schema is registered', async () => {
  await using cluster = await startWithTopics()
  await using client = cluster.client()
  const producer = client.producer()
  const strict = topic('orders', { value: serde.avro(second, { registry: { register: false } }) })
  const value = { item: 'tea', count: 1, note: null }
  await expect(producer.send(strict, { value })).rejects.toMatchObject({
    code: 'SUBJECT_NOT_FOUND',
  })
  await client.admin.schemas.register('orders-value', {
    text: JSON.stringify(second, undefined, 2),
  })
  await producer.send(strict, { value })
  await expect(producer.send(strict, { value: { ...value, count: 1.5 } })).rejects.toThrow(
    'count is number 1.5, but the schema expects "long"',
  )
  await expect(producer.sendMany(orders, [{ value }])).rejects.toThrow(
    'Order.count is long in the writer schema but int in the reader schema',
  )
  expect(() => serde.avro(first).serialize(value)).toThrow('gets its schema IDs from a cluster')
  expect(() => serde.avro(first, { registry: 'http://localhost:8081' as never })).toThrow(
    'uses its cluster’s registry',
  )
})

test('a temporary registry outage loses no record', async () => {
  await using cluster = await startWithTopics()
  await cluster
    .client()
    .producer()
    .send(orders, { value: { item: 'tea', count: 1 } })
  const backAtMs = cluster.nowMs() + 40_000
  await using client = interceptedClient(
    cluster,
    async (api, forward) =>
      api === 'get-schema' && cluster.nowMs() < backAtMs
        ? reject('COORDINATOR_NOT_AVAILABLE', 'no leader')
        : forward(),
    { logger: warningsTo(() => undefined) },
  )
  expect(await valuesOf(client, orders, 1)).toEqual([{ item: 'tea', count: 1 }])
})

test('a long beyond 2^53 is read as a bigint or rejected, never rounded', async () => {
  await using cluster = await startWithTopics()
  await using client = cluster.client()
  const big = topic('orders', { value: serde.avro('long', { longs: 'bigint' }) })
  await client.producer().send(big, { value: 2n ** 62n + 1n })
  expect(await valuesOf(client, big, 1)).toEqual([2n ** 62n + 1n])
  expect(await valuesOf(client, topic('orders', { value: serde.avro('long') }), 1)).toEqual([
    expect.stringContaining("longs: 'bigint'"),
  ])
})

test('Avro registers its imports in any order, and its logical types are readable as JSON', async () => {
  await using cluster = await startWithTopics()
  await using client = cluster.client()
  const recordType = (name: string, type: unknown) => ({
    type: 'record',
    name,
    fields: [{ name: 'f', type }],
  })
  const imports = {
    'shop.Line': recordType('shop.Line', 'Price'),
    'shop.Price': `// in euros\n${JSON.stringify(recordType('shop.Price', { type: 'bytes', logicalType: 'decimal', precision: 6, scale: 2 }))}`,
  }
  const value = { f: { f: { f: '40.58' } } }
  const schema = recordType('Order', ['null', 'shop.Line'])
  const priced = topic('orders', {
    value: serde.avro<unknown>(schema, { imports, logicalTypes: true }),
  })
  await client.producer().send(priced, { value })
  expect(await valuesOf(client, priced, 1)).toEqual([value])
  const [bytes] = await valuesOf(client, topic('orders', { value: serde.bytes }), 1)
  const readable = new ReadableRecords(client, { logicalTypes: true })
  const shown = { schemaId: 3, json: '{"f":{"f":{"f":40.58}}}' }
  expect(await readable.read(bytes as Uint8Array)).toEqual(shown)
  expect(await readable.write(shown)).toEqual(bytes)
})

test('Protobuf encodes the message index, registers imports, and is readable as JSON', async () => {
  await using cluster = await startWithTopics('times')
  await using client = cluster.client()
  const imports = {
    'shop/money.proto': 'syntax = "proto3"; package shop; message Money { int64 cents = 1; }',
  }
  const file = (
    more: string,
  ): string => `syntax = "proto3"; package shop; import "shop/money.proto";
    message Bill { map<string, int32> a = 1; } message Cart { map<string, int32> a = 1; message Order { Money unit_price = 1; ${more} } }`
  const of = (more: string, message: string): TopicHandle<Uint8Array, Record<string, unknown>> =>
    topic('orders', { value: serde.protobuf(file(more), { message, imports }) })
  const producer = client.producer()
  await producer.send(of('', 'Cart.Order'), { value: { unitPrice: { cents: 5n } } })
  expect(await valuesOf(client, of('string note = 2;', 'Cart.Order'), 1)).toMatchObject([
    { unitPrice: { cents: 5n }, note: '' },
  ])
  expect(await valuesOf(client, of('', 'Bill'), 1)).toEqual([
    expect.stringContaining('message type is Order, but this serde reads Bill'),
  ])
  const [bytes] = await valuesOf(client, topic('orders', { value: serde.bytes }), 1)
  expect(bytes).toEqual(Uint8Array.of(0, 0, 0, 0, 2, 4, 2, 0, 10, 2, 8, 5))
  const readable = new ReadableRecords(client)
  const shown = { schemaId: 2, json: '{"unit_price":{"cents":"5"}}', message: 'shop.Cart.Order' }
  expect(await readable.read(bytes as Uint8Array)).toEqual(shown)
  expect(await readable.write(shown)).toEqual(bytes)
  expect(await readable.read(withId(77))).toBeUndefined()

  const times = topic('times', { value: serde.protobuf(TimestampSchema) })
  await producer.send(times, {
    value: { $typeName: 'google.protobuf.Timestamp', seconds: 5n, nanos: 0 },
  })
  expect(await valuesOf(client, times, 1)).toMatchObject([{ seconds: 5n }])
  expect((await client.admin.schemas.version('times-value')).schema.text).toContain(
    'int64 seconds = 1;',
  )
})

test('JSON is validated by its schema or validator, and old records get the defaults of the reader schema', async () => {
  await using cluster = await startWithTopics('checked')
  await using client = cluster.client()
  const before = {
    type: 'object',
    properties: { item: { type: 'string' } },
    additionalProperties: false,
  } as const
  const after = {
    ...before,
    properties: { ...before.properties, count: { type: 'integer', default: 1 } },
  } as const
  const old = topic('orders', { value: serde.json(before, { registry: true }) })
  const producer = client.producer()
  await producer.send(old, { value: { item: 'tü' } })
  await expect(producer.send(old, { value: { item: 5 as never } })).rejects.toThrow(
    'item must be string',
  )
  expect(
    await valuesOf(client, topic('orders', { value: serde.json(after, { registry: true }) }), 1),
  ).toEqual([{ item: 'tü', count: 1 }])
  const describe = (): object => ({ type: 'number' })
  const validator = {
    '~standard': {
      validate: (value: unknown) => ({ value }),
      jsonSchema: { input: describe, output: describe },
    },
  }
  const checked = topic('checked', { value: serde.json(validator, { registry: true }) })
  await producer.send(checked, { value: 5 })
  expect(await valuesOf(client, checked, 1)).toEqual([5])
  expect((await client.admin.schemas.version('checked-value')).schema).toMatchObject({
    type: 'JSON',
    text: '{"type":"number"}',
  })
})

function summing<T extends { item: string; count: number }>(
  total: Serde<T>,
  zero: T,
): ReturnType<StreamsBuilder['build']> {
  const builder = new StreamsBuilder()
  builder
    .stream(newOrders)
    .groupBy((order) => order.item, { name: 'by-item', key: serde.string })
    .aggregate(
      () => zero,
      (sum, order) => ({ ...sum, item: order.item, count: sum.count + order.count }),
      { store: 'sums', value: total },
    )
    .toStream()
    .mapValues((sum) => ({ item: sum?.item ?? '', count: sum?.count ?? 0 }))
    .to(topic('sums', { key: serde.string, value: serde.avro(first) }))
  return builder.build()
}

test('a changelog uses schemas: a new version reads the old rows, or fails at startup', async () => {
  await using cluster = await startWithTopics('sums')
  await using client = cluster.client()
  const sums = topic('sums', { value: serde.avro(first) })
  const runWith = async (topology: ReturnType<typeof summing>, count: number): Promise<unknown> => {
    await using app = new StreamsApp(client, topology, { applicationId: 'shop' })
    await app.start()
    await client.producer().send(orders, { key: 'ann', value: { item: 'tea', count: 2 } })
    return (await valuesOf(client, sums, count)).at(-1)
  }
  expect(await runWith(summing(serde.avro(first), { item: '', count: 0 }), 1)).toEqual({
    item: 'tea',
    count: 2,
  })
  expect(await runWith(summing(serde.avro(second), { item: '', count: 0, note: null }), 2)).toEqual(
    { item: 'tea', count: 4 },
  )
  expect(await client.admin.schemas.list({ subject: 'shop-sums-changelog-value' })).toHaveLength(2)
  const third = serde.avro({ ...second, fields: [...second.fields, { name: 'rank', type: 'int' }] })
  await expect(
    runWith(summing(third, { item: '', count: 0, note: null, rank: 0 }), 3),
  ).rejects.toThrow('Order.rank is missing from the writer schema')
})

test('the test driver runs a topology with schema serdes without a cluster', () => {
  const driver = new TopologyTestDriver(summing(serde.avro(first), { item: '', count: 0 }))
  for (const count of [2, 3])
    driver.pipe(newOrders, { key: 'ann', value: { item: 'tea', count, note: null } })
  expect(driver.read('sums').at(-1)?.value).toEqual({ item: 'tea', count: 5 })
})

test('values that JSON cannot represent are rejected even by an open schema', () => {
  const open = topic('open', { value: serde.json<unknown>({}, { registry: true }) })
  for (const a of [NaN, new Set([1]), Uint8Array.of(1), 1n])
    expect(() => recordOf(open, { value: { a } })).toThrow(/a is .*JSON cannot represent/)
})

test('records with a schema from another registry are read despite invalid defaults and a top-level union', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['_schemas', 'orders']) await client.admin.createTopic(name, { partitions: 1 })
  const fields = [{ name: 'item', type: ['null', 'string'], default: '' }]
  const schema = JSON.stringify(['null', { ...first, fields }])
  const producer = client.producer()
  const key = '{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}'
  await producer.send('_schemas', { key, value: JSON.stringify({ id: 1, schema }) })
  await producer.send('orders', { value: Uint8Array.of(0, 0, 0, 0, 1, 2, 2, 2, 0x61) })
  await client.admin.schemas.takeOver()
  const fixed = [
    'null',
    { ...first, fields: [{ name: 'item', type: ['null', 'string'], default: null }] },
  ] as const
  expect(await valuesOf(client, topic('orders', { value: serde.avro(fixed) }), 1)).toEqual([
    { item: 'a' },
  ])
  expect(
    await client.admin.schemas.register('orders-value', { text: JSON.stringify(fixed) }),
  ).toMatchObject({ version: 2 })
})

test('keys and values with schemas pass through a foreign-key join, a global table and a grouped table', async () => {
  await using cluster = await startWithTopics('prices', 'labels', 'totals')
  await using client = cluster.client()
  const [text, price] = [serde.avro('string'), serde.avro('double')]
  const prices = topic('prices', { key: text, value: price })
  const labels = topic('labels', { key: text, value: serde.avro('string') })
  const totals = topic('totals', { key: text, value: price })
  const builder = new StreamsBuilder()
  builder
    .table(orders)
    .join(builder.table(prices), (order, each) => order.count * each, {
      foreignKey: (order) => order.item,
      store: 'costs',
      value: price,
    })
    .groupBy((cost) => ['all', cost], { key: text, value: serde.avro('double') })
    .reduce(
      (sum, cost) => sum + cost,
      (sum, cost) => sum - cost,
      { store: 'total' },
    )
    .toStream()
    .to(totals)
  builder.globalTable(labels)
  const producer = client.producer()
  await producer.send(labels, { key: 'tea', value: 'green' })
  await producer.send(prices, { key: 'tea', value: 1.5 })
  await producer.send(orders, { key: 'ann', value: { item: 'tea', count: 2 } })
  await using app = new StreamsApp(client, builder.build(), { applicationId: 'shop' })
  await app.start()
  expect(await valuesOf(client, totals, 1)).toEqual([3])
})

test('serde.json has the type in which JSON returns a value', () => {
  interface Order {
    readonly id: string
    readonly lines: readonly { readonly count?: number }[]
    readonly next?: Order
  }
  const read = <T>({ deserialize }: { deserialize: (bytes: Uint8Array) => T }, text: string): T =>
    deserialize(Buffer.from(text))
  expectTypeOf(read(serde.json<Order>(), '{}')).toEqualTypeOf<Order>()
  expectTypeOf(read(serde.json(), '{}')).toBeUnknown()
  const dated = read(serde.json<{ at: Date; links: URL[] }>(), JSON.stringify({ at: new Date(0) }))
  expectTypeOf(dated).toEqualTypeOf<{ at: string; links: string[] }>()
  expect(dated.at).toBe('1970-01-01T00:00:00.000Z')
})
