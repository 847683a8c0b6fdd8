/** Checks that a transactional `consumer.run` commits exactly the records that it has processed. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/client/serde.ts'
import { onTestCluster } from '../start-cluster.ts'
import { valuesOf } from '../values-of.ts'

// Found by seeds 29 and 750033 of the `transactions` scenario.
test.each(['closes', 'releases its partition'])(
  'a member that %s during a transaction leaves its unstarted records to the next owner',
  async (how) => {
    await onTestCluster(1, async ({ newClient, sleep, until }) => {
      const client = newClient()
      await client.admin.createTopic('orders', { partitions: 2 })
      await client.admin.createTopic('invoices', { partitions: 1 })
      const numbers = Array.from({ length: 40 }, (_, index) => String(index).padStart(2, '0'))
      const source = client.producer()
      for (const [index, value] of numbers.entries())
        await source.send('orders', { value, partition: index % 2 })
      const orders = client.topic('orders', { value: serde.string })
      let doneCount = 0
      const begin = (name: string) => {
        const consumer = client.consumer({ group: 'billing', from: 'earliest' })
        const transaction = client.producer({ transactionalId: name })
        const running = consumer.run(
          orders,
          async ({ value }, { tx }) => {
            await tx.send('invoices', { value })
            await sleep(40)
            doneCount += 1
          },
          { transaction },
        )
        return { consumer, running }
      }
      const first = begin('first')
      await until(() => doneCount === numbers.length / 2 + 3) // now in the second partition, which is the one that will move
      if (how === 'closes') await first.consumer.close()
      const second = begin('second')
      await until(() => second.consumer.assignment().length > 0)
      await sleep(20_000)
      for (const { consumer, running } of [first, second]) {
        await consumer.close()
        await running
      }
      expect([...(await valuesOf(client, 'invoices'))].sort()).toEqual(numbers)
      await client.close()
    })
  },
)

test('after a seek inside a transactional handler, the next record comes from the new position', async () => {
  await onTestCluster(1, async ({ newClient, until }) => {
    const client = newClient()
    await client.admin.createTopic('orders', { partitions: 1 })
    const source = client.producer()
    for (let value = 0; value < 10; value++) await source.send('orders', { value: String(value) })
    const orders = client.topic('orders', { value: serde.string })
    const consumer = client.consumer({ group: 'billing', from: 'earliest' })
    const seen: string[] = []
    const running = consumer.run(
      orders,
      ({ value }) => {
        seen.push(value)
        if (value === '2') consumer.seek({ topic: 'orders', partition: 0 }, 7)
      },
      { transaction: client.producer({ transactionalId: 'transfers' }) },
    )
    await until(() => seen.includes('9'))
    await consumer.close()
    await running
    expect(seen).toEqual(['0', '1', '2', '7', '8', '9'])
    await client.close()
  })
})
