/**
 * Tests `TestCluster` as an application's tests would use it: on the real clock, on the virtual clock, and over TCP
 * ports.
 */
import { Kafka, logLevel } from 'kafkajs'
import { expect, test, vi } from 'vitest'
import { Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../../src/features/streams/sdk/index.ts'
import { TestCluster } from '../../../src/testkit/index.ts'

const orders = topic('orders', { key: serde.string, value: serde.json<{ item: string }>() })

test('a program produces and consumes on an in-process cluster while using real timers', async () => {
  await using cluster = await TestCluster.start({ brokers: 3 })
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 2 })
  const sentAtMs = Date.now()
  await client.producer().send(orders, { key: 'ann', value: { item: 'tea' } })
  const stop = new AbortController()
  const seen: string[] = []
  const running = client.consumer({ group: 'g', from: 'earliest' }).run(
    orders,
    async ({ value, timestampMs }) => {
      await new Promise((resolve) => setTimeout(resolve, 1))
      expect(timestampMs).toBeGreaterThanOrEqual(sentAtMs)
      seen.push(value.item)
    },
    { signal: stop.signal },
  )
  await vi.waitFor(() => {
    expect(seen).toEqual(['tea'])
  }, 20_000)
  stop.abort()
  await running
})

test('killing and restarting brokers loses no acknowledged record', async () => {
  await using cluster = await TestCluster.start()
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 3 })
  const producer = client.producer()
  for (const id of [1, 2, 3]) {
    await cluster.kill(id)
    await producer.send(orders, { key: 'k', value: { item: `while ${id} is down` } })
    await cluster.start(id)
    await cluster.waitForIsr(orders, 3)
  }
  const items: string[] = []
  for await (const { value } of client.consumer({ from: 'earliest' }).subscribe(orders)) {
    if (items.push(value.item) === 3) break
  }
  expect(items).toEqual([1, 2, 3].map((id) => `while ${id} is down`))
})

test.each(['real', 'virtual'] as const)(
  'a StreamsApp runs on a test cluster with the %s clock',
  async (clock) => {
    await using cluster = await TestCluster.start({ brokers: 1, clock })
    await using client = cluster.client()
    const items = topic('items', { key: serde.string, value: serde.int64 })
    for (const { name } of [orders, items]) await client.admin.createTopic(name)
    const builder = new StreamsBuilder()
    const counts = builder
      .stream(orders)
      .groupBy(({ item }) => item)
      .count({ store: 'items' })
    counts.toStream().to(items)
    const options = { applicationId: 'counting', stateDir: '/state' }
    await using app = new StreamsApp(client, builder.build(), options)
    await app.start()
    await client.producer().send(orders, { key: 'ann', value: { item: 'tea' } })
    for await (const { key, value } of client.consumer({ from: 'earliest' }).subscribe(items)) {
      expect([key, value]).toEqual(['tea', 1])
      break
    }
  },
)

test('external clients, including Kafka clients, connect through local ports', async () => {
  await using cluster = await TestCluster.start({ brokers: 2, ports: 'auto' })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.producer().send(orders, { key: 'ann', value: { item: 'tea' } })
  const { bootstrap } = cluster
  await cluster.kill(1)
  await cluster.start(1)
  expect(cluster.bootstrap).toBe(bootstrap)
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'g' })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const value = await new Promise<string | undefined>((resolve, reject) => {
    consumer
      .run({
        eachMessage: async ({ message }) => {
          resolve(message.value?.toString())
          return Promise.resolve()
        },
      })
      .catch(reject)
  })
  expect(value).toBe('{"item":"tea"}')
  await consumer.disconnect()
})

/** Runs a short failover scenario and returns its events, with timestamps from the cluster's clock. */
async function runScenario(seed: number): Promise<readonly unknown[]> {
  await using cluster = await TestCluster.start({ seed })
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  const producer = client.producer()
  const events: unknown[] = []
  const consumer = client.consumer({ from: 'earliest' })
  const records = consumer.subscribe(orders)
  for (const item of ['tea', 'milk']) {
    await producer.send(orders, { key: 'k', value: { item } })
    const next = await records.next()
    if (next.done !== true) events.push(next.value.toJSON())
    const { partitions } = await client.admin.describeTopic('orders')
    events.push(partitions)
    cluster.partition(
      [partitions[0]?.leader ?? 1],
      [1, 2, 3].filter((id) => id !== partitions[0]?.leader),
    )
    await cluster.advance(5000)
    cluster.heal()
    await cluster.waitForIsr('orders', 3)
  }
  return events
}

test('on the virtual clock, the same seed gives the same run to the millisecond', async () => {
  const first = await runScenario(7)
  expect(await runScenario(7)).toEqual(first)
  expect(await runScenario(8)).not.toEqual(first)
})
