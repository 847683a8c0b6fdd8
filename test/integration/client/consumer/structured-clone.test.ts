/** A consumed record decodes its fields on access, which a structured clone cannot follow. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/client/serde.ts'
import { startCluster } from '../start-cluster.ts'

test('structuredClone rejects a consumed record and names the remedy', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const orders = client.topic('orders', { value: serde.string })
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.producer().send(orders, { value: 'tea' })
  expect.assertions(2)
  for await (const record of client
    .consumer({ from: 'earliest' })
    .subscribe(orders, { until: 'end' })) {
    expect(() => structuredClone(record)).toThrow('pass record.toJSON()')
    expect(structuredClone(record.toJSON())).toMatchObject({ topic: 'orders', value: 'tea' })
  }
})
