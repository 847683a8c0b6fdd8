/**
 * A foreign-key join sends subscriptions to the right table's partition, and responses return to the subscribing
 * partition.
 */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { onTestCluster } from '../../client/start-cluster.ts'

const text = { key: serde.string, value: serde.string }
const orders = topic('orders', text)
const customers = topic('customers', text)
const bills = topic('bills', text)

test('a foreign-key join works between tables with different partition counts', async () => {
  await onTestCluster(1, async ({ newClient, until }) => {
    const client = newClient()
    const partitionCounts = { orders: 5, customers: 3, bills: 1 }
    for (const [name, partitions] of Object.entries(partitionCounts)) {
      await client.admin.createTopic(name, { partitions })
    }
    const builder = new StreamsBuilder()
    builder
      .table(orders)
      .join(builder.table(customers), (customer, name) => `${customer} is ${name}`, {
        foreignKey: (customer) => customer,
        store: 'billed',
        value: serde.string,
      })
      .toStream()
      .to(bills)
    const newest = new Map<string, string>()
    const read = async (): Promise<void> => {
      const consumer = client.consumer({ from: 'earliest' })
      for await (const { key, value } of consumer.subscribe(bills)) newest.set(key ?? '', value)
    }
    read().catch(() => undefined) // ends when the client closes
    const producer = client.producer()
    const all = Array.from({ length: 20 }, (_, index) => [`o${index}`, `c${index % 4}`] as const)
    for (const [key, value] of all) await producer.send(orders, { key, value })
    const app = new StreamsApp(client, builder.build(), { applicationId: 'billing' })
    await app.start()
    for (const name of ['ann', 'bob']) {
      for (const key of ['c0', 'c1', 'c2', 'c3'])
        await producer.send(customers, { key, value: name })
      await until(() => all.every(([key, of]) => newest.get(key) === `${of} is ${name}`))
    }
    expect(newest.size).toBe(all.length)
    await app.close()
    await client.close()
  })
})
