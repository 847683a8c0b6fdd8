/** JSON keys that differ only in the order of their fields are one key, and keys that are already stored stay reachable. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { type Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder, windows } from '../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../src/testkit/index.ts'
import { startCluster } from './start-cluster.ts'

interface Key {
  readonly shop: string
  readonly id: number
}

const config = 'sluice.json.key.order'
const ids = Array.from({ length: 30 }, (_, id) => id)
const shopFirst = (id: number): Key => ({ shop: 'a', id })
const idFirst = (id: number): Key => ({ id, shop: 'a' })
const keyed = (name: string) => topic(name, { key: serde.json<Key>(), value: serde.json<number>() })

async function send(client: Client, name: string, keys: readonly Key[]): Promise<void> {
  await using producer = client.producer()
  await Promise.all(keys.map(async (key) => producer.send(keyed(name), { key, value: key.id })))
}

/** Each distinct key as `PARTITION BYTES`. */
async function storedKeys(client: Client, name: string): Promise<string[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const keys = new Set<string>()
  for await (const { partition, key } of consumer.subscribe(name, { until: 'end' }))
    if (key !== undefined) keys.add(`${partition} ${Buffer.from(key).toString('latin1')}`)
  return [...keys].sort()
}

async function run(cluster: TestCluster, define: (builder: StreamsBuilder) => unknown) {
  const builder = new StreamsBuilder()
  define(builder)
  const app = new StreamsApp(cluster.client(), builder.build(), { applicationId: 'app' })
  app.finished.catch(() => undefined)
  await app.start()
  await cluster.advance(10_000)
  return app
}

/** Runs `before` as on a cluster of release 0.5.0, and then upgrades the cluster. */
async function upgradeAfter(cluster: TestCluster, before: () => Promise<unknown>): Promise<void> {
  const { admin } = cluster.client()
  await admin.updateFeatures({ 'metadata.version': 9 }, { mayLower: true })
  await before()
  await admin.updateFeatures({ 'metadata.version': 10 })
  await cluster.advance(1000)
}

const validator = z.object({ shop: z.string(), id: z.number() })
const nested = (key: Key) => [{ inner: key }]
const windowed = (key: Key) => ({ key, startMs: 0, endMs: 1 })

test.each([
  ['plain', serde.json(), (key: Key) => key],
  ['nested', serde.json(), nested],
  ['validated', serde.json(validator), (key: Key) => key],
  ['input', serde.json(validator, { writes: 'input' }), (key: Key) => key],
  ['registered', serde.json(validator, { registry: true }), (key: Key) => key],
  ['nullable', serde.nullable(serde.json()), (key: Key) => key],
  ['windowed', serde.windowed(serde.json()), windowed],
])('separate clients write equal %s keys as the same bytes', async (_, key, wrap) => {
  await using cluster = await startCluster(3)
  const { admin } = cluster.client()
  await admin.createTopic('in', { partitions: 6 })
  const to = topic('in', { key: key as ReturnType<typeof serde.json>, value: serde.string })
  const recordsOf = (make: typeof idFirst) => ids.map((id) => ({ key: wrap(make(id)), value: '' }))
  await using first = cluster.client().producer()
  await Promise.all(recordsOf(shopFirst).map(async (record) => first.send(to, record)))
  await using second = cluster.client().producer()
  await second.sendMany(to, recordsOf(idFirst))
  await second.flush()
  await second.send(to, { key: wrap(shopFirst(0)), value: '', delayMs: 1000 })
  await admin.schedules.upsert(to, 'a', { everyMs: 1000, key: wrap(shopFirst(1)), value: '' })
  await cluster.advance(3000)
  expect(await storedKeys(cluster.client(), 'in')).toHaveLength(ids.length)
})

test('a string that looks like JSON keeps its bytes', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('in', { partitions: 1 })
  await client.producer().send('in', { key: '{"b":1,"a":2}', value: '' })
  expect(await storedKeys(client, 'in')).toEqual(['0 {"b":1,"a":2}'])
})

test('an older topic keeps the bytes of its keys, and rejects a second order', async () => {
  await using cluster = await startCluster(3)
  await upgradeAfter(cluster, async () => {
    await cluster.client().admin.createTopic('in', { partitions: 6 })
    await send(cluster.client(), 'in', ids.map(shopFirst))
  })
  const client = cluster.client()
  const before = await storedKeys(client, 'in')
  expect(before.join()).toContain('{"shop":"a","id":7}')
  await send(client, 'in', ids.map(shopFirst))
  await expect(send(client, 'in', [idFirst(1)])).rejects.toThrow(
    'a key has the fields {"id", "shop"}, but an earlier key had the order {"shop", "id"}',
  )
  expect(await storedKeys(client, 'in')).toEqual(before)
})

test('the order is chosen when a topic is created, and a restore keeps it', async () => {
  const settings = { 'remote.log.storage.url': 's3://test', 'backup.topics': 'old|new|chosen' }
  await using cluster = await startCluster(1, { settings })
  const { admin } = cluster.client()
  await admin.createTopic('new', { partitions: 1 })
  await admin.createTopic('chosen', { partitions: 1, config: { [config]: 'unsorted' } })
  await upgradeAfter(cluster, async () => admin.createTopic('old', { partitions: 1 }))
  for (const [name, value] of [
    ['new', 'unsorted'],
    ['new', undefined],
    ['old', 'sorted'],
  ] as const)
    await expect(admin.alterConfig({ type: 'topic', name }, { [config]: value })).rejects.toThrow(
      'cannot be changed',
    )
  await using restored = await startCluster(1)
  await restored.restore(await cluster.backup())
  for (const each of [cluster, restored])
    for (const [name, bytes] of [
      ['new', '{"id":1,"shop":"a"}'],
      ['chosen', '{"shop":"a","id":1}'],
      ['old', '{"shop":"a","id":1}'],
    ] as const) {
      await send(each.client(), name, [shopFirst(1)])
      expect(await storedKeys(each.client(), name)).toEqual([`0 ${bytes}`])
    }
})

const regroup = (builder: StreamsBuilder, keyOf: (id: number) => Key) =>
  builder
    .stream(topic('numbers', { value: serde.json<number>() }))
    .selectKey((value) => keyOf(value), { key: serde.json<Key>() })

async function sendNumbers(cluster: TestCluster, values: readonly number[]): Promise<void> {
  const client = cluster.client()
  await client.admin.createTopic('numbers', { partitions: 3, ifNotExists: true })
  await using producer = client.producer()
  for (const value of values) await producer.send('numbers', { value: String(value) })
}

test('a Streams application groups, windows, queries and writes equal keys as one', async () => {
  await using cluster = await startCluster(3)
  await cluster.client().admin.createTopic('out', { partitions: 3 })
  await sendNumbers(cluster, [...ids, ...ids.map((id) => id + 100)])
  await using app = await run(cluster, (builder) => {
    const stream = regroup(builder, (value) =>
      value < 100 ? shopFirst(value) : idFirst(value - 100),
    )
    stream.to(keyed('out'))
    stream.groupByKey().count({ store: 'counts' })
    const sizeMs = 1e12
    stream
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs, graceMs: 0 }))
      .count({ store: 'windows' })
  })
  for (const key of ids.flatMap((id) => [shopFirst(id), idFirst(id)])) {
    expect(await app.store('counts').get(key)).toBe(2)
    expect(await app.store('windows').get(key, 1e12)).toBe(2)
  }
  expect(await app.store('counts').range(shopFirst(10), shopFirst(12))).toHaveLength(3)
  expect(await storedKeys(cluster.client(), 'out')).toHaveLength(ids.length)
})

test('an older application finds the rows of its stores', async () => {
  await using cluster = await startCluster(3)
  const count = async () =>
    run(cluster, (builder) => regroup(builder, shopFirst).groupByKey().count({ store: 'counts' }))
  await upgradeAfter(cluster, async () => {
    await sendNumbers(cluster, ids)
    await (await count()).close()
  })
  await sendNumbers(cluster, ids)
  await using app = await count()
  for (const id of ids) expect(await app.store('counts').get(shopFirst(id))).toBe(2)
  expect(await app.store('counts').all()).toHaveLength(ids.length)
})

test('a new application joins with a table in an older topic', async () => {
  await using cluster = await startCluster(3)
  const client = cluster.client()
  await upgradeAfter(cluster, async () => {
    await client.admin.createTopic('table', { partitions: 3 })
    await send(client, 'table', ids.map(shopFirst))
  })
  await client.admin.createTopic('out', { partitions: 3 })
  await sendNumbers(cluster, ids)
  await using _ = await run(cluster, (builder) => {
    regroup(builder, shopFirst)
      .join(builder.table(keyed('table'), { store: 'rows' }), (value) => value, { name: 'join' })
      .to(keyed('out'))
  })
  expect(await storedKeys(client, 'out')).toHaveLength(ids.length)
})

test('an application stops if another client has written two orders to its input', async () => {
  await using cluster = await startCluster(3)
  const client = cluster.client()
  await client.admin.createTopic('in', { partitions: 3 })
  await using producer = client.producer()
  for (const key of ids.flatMap((id) => [shopFirst(id), idFirst(id)]))
    await producer.send('in', { key: JSON.stringify(key), value: '1' })
  const counting = run(cluster, (builder) =>
    builder.stream(keyed('in')).groupByKey().count({ store: 'counts' }),
  )
  await expect(counting.then(async ({ finished }) => finished)).rejects.toThrow(
    'so equal keys do not meet',
  )
})
