/** Tests exactly-once copying when a rebalance takes a partition away while its batch is still filling. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { serde } from '../../../../src/client/serde.ts'
import { startCluster } from '../start-cluster.ts'

/** Copies orders to invoices, one batch per transaction, until the consumer is closed. */
async function copyAll(
  client: Client,
  consumer: GroupConsumer,
  transactionalId: string,
): Promise<void> {
  const orders = client.topic('orders', { value: serde.string })
  const producer = client.producer({ transactionalId })
  for await (const batch of consumer.batches(orders, { recordCountMax: 100, waitMsMax: 5000 }))
    await producer.transaction(async (transaction) => {
      transaction.commitOffsets(consumer)
      for (const { value } of batch) await transaction.send('invoices', { value })
    })
}

test('a partition that is reassigned while its batch is filling is copied exactly once', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 2 })
  await client.admin.createTopic('invoices', { partitions: 1 })
  const newMember = (): GroupConsumer =>
    client.consumer({ group: 'billing', from: 'earliest', rebalanceTimeoutMs: 1000 })
  const [first, second] = [newMember(), newMember()]
  const topicPartition = { topic: 'orders', partition: 1 }
  const copying = [copyAll(client, first, 'one')]
  await cluster.waitUntil(() => first.assignment().length === 2)
  const source = client.producer()
  for (const value of ['a', 'b']) await source.send('orders', { ...topicPartition, value })
  copying.push(copyAll(client, second, 'two')) // the first member is still waiting up to 5 s for more records
  await cluster.waitUntil(() =>
    second.assignment().some(({ partition }) => partition === topicPartition.partition),
  )
  expect(first.assignment()).toHaveLength(1)
  await cluster.waitUntil(() => second.committed(topicPartition) === 2)
  await Promise.all([first.close(), second.close(), ...copying])
  await source.send('invoices', { value: 'end' })
  const invoices: string[] = []
  const reader = client.consumer({ from: 'beginning', isolation: 'committed' })
  const texts = client.topic('invoices', { value: serde.string })
  for await (const { value } of reader.subscribe(texts)) {
    if (value === 'end') break
    invoices.push(value)
  }
  expect(invoices).toEqual(['a', 'b'])
})
