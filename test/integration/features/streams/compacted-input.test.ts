/** Compaction waits for an application whose results depend on every record of its input. */
import { expect, test } from 'vitest'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { type Define, topologyOf } from './app-fixture.ts'

const dayMs = 86_400_000
const [orders, prices, out] = [textTopic('orders'), textTopic('prices'), textTopic('out')]

const lookup: Define = (builder) => {
  const rows = builder.table(prices, { store: 'prices' })
  builder
    .stream(orders)
    .leftJoin(rows, (_, price) => String(price))
    .to(out)
}
const count: Define = (builder) => {
  builder
    .stream(prices)
    .groupByKey()
    .count({ store: 'counts' })
    .toStream()
    .mapValues(String)
    .to(out)
}
const table: Define = (builder) => builder.table(prices, { store: 'prices' })

/** Runs the application once, writes the prices 1 to 3, each with an order, and lets nine days pass. */
async function stopped(define: Define, config: Readonly<Record<string, string>> = {}) {
  const cluster = await startCluster(1)
  const client = cluster.client()
  const { admin } = client
  for (const each of [orders, out])
    await admin.createTopic(each, { partitions: 1, config: { 'retention.ms': '-1' } })
  await admin.createTopic(prices, {
    partitions: 1,
    config: { 'cleanup.policy': 'compact', ...config },
  })
  const run = async (): Promise<void> => {
    await using app = new StreamsApp(client, topologyOf(define), { applicationId: 'app' })
    await app.start()
    await cluster.advance(10_000)
  }
  const read = async (from: typeof out): Promise<readonly unknown[]> => {
    await using consumer = client.consumer({ from: 'earliest' })
    const values = []
    for await (const { key, value } of consumer.subscribe(from, { until: 'end' }))
      if (key === 'k') values.push(value)
    return values
  }
  await run()
  const producer = client.producer()
  for (const value of ['1', '2', '3']) {
    await producer.send(prices, { key: 'k', value })
    await cluster.advance(100)
    await producer.send(orders, { key: 'k', value })
    await cluster.advance(1000)
  }
  await cluster.advance(8 * dayMs)
  await producer.send(prices, { key: 'other', value: 'starts a new segment' })
  await cluster.advance(dayMs)
  return {
    cluster,
    admin,
    run,
    read,
    [Symbol.asyncDispose]: async () => cluster[Symbol.asyncDispose](),
  }
}

test.each([
  ['a lookup', lookup],
  ['a count', count],
])('%s gets every record of a compacted topic after a month', async (_, define) => {
  await using life = await stopped(define)
  await life.cluster.advance(21 * dayMs)
  await life.run()
  expect(await life.read(out)).toEqual(['1', '2', '3'])
  await life.cluster.advance(dayMs)
  expect(await life.read(prices)).toEqual(['3'])
})

test('compaction does not wait for a table of which only the last rows matter', async () => {
  await using life = await stopped(table)
  expect(await life.read(prices)).toEqual(['3'])
})

test('compaction waits no longer than max.compaction.lag.ms', async () => {
  await using life = await stopped(lookup, { 'max.compaction.lag.ms': String(20 * dayMs) })
  await life.cluster.advance(10 * dayMs)
  expect(await life.read(prices)).toEqual(['1', '2', '3'])
  await life.cluster.advance(2 * dayMs)
  expect(await life.read(prices)).toEqual(['3'])
})

test.each(['has run', 'is deleted'])(
  'an erasure names the application that it waits for, until that %s',
  async (remedy) => {
    await using life = await stopped(lookup)
    const erase = async (): Promise<string> =>
      life.admin.eraseDeletedRecords(1).then(() => 'erased', String)
    expect(await erase()).toContain('prices-0 is not compacted: the Streams application app ')
    expect(await life.read(prices)).toEqual(['1', '2', '3'])
    await (remedy === 'has run' ? life.run() : life.admin.groups.delete('app'))
    expect(await erase()).toBe('erased')
    expect(await life.read(prices)).toEqual(['3'])
  },
)
