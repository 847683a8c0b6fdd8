/** Checks that marking a record done while a transaction covers it commits nothing outside that transaction. */
import { expect, test } from 'vitest'
import { startCluster } from '../start-cluster.ts'
import { valuesOf } from '../values-of.ts'

interface Markable {
  readonly done: () => void
  readonly commit: () => Promise<boolean>
}

const marks: Record<string, (record: Markable, batch: Markable) => unknown> = {
  'record.done()': (record) => {
    record.done()
  },
  'record.commit()': async (record) => record.commit(),
  'batch.done()': (_, batch) => {
    batch.done()
  },
  'batch.commit()': async (_, batch) => batch.commit(),
}

test.each(Object.entries(marks))('%s is rolled back with its transaction', async (_, mark) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['in', 'out']) await client.admin.createTopic(name, { partitions: 1 })
  await client.producer().send('in', { value: 'first' })
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const producer = client.producer({ transactionalId: 'x' })
  let hasFailed = false
  for await (const batch of consumer.batches('in')) {
    const copying = producer.transaction(async (tx) => {
      tx.commitOffsets(consumer)
      for (const record of batch) {
        await tx.send('out', { value: record.value })
        await mark(record, batch)
      }
      await cluster.advance(2000) // longer than the commit interval
      if (!hasFailed) throw new Error('once')
    })
    if (hasFailed) await copying
    else {
      await expect(copying).rejects.toThrow('once')
      await client.producer().send('in', { value: 'second' })
    }
    if (batch.nextOffset === 2) break
    hasFailed = true
  }
  expect(await valuesOf(client, 'out')).toEqual(['first', 'second'])
  await client.producer().send('in', { value: 'outside' })
  for await (const batch of consumer.batches('in')) if (await batch.commit()) break
  expect(consumer.committed({ topic: 'in', partition: 0 })).toBe(3)
})

test('done() does not release a partition to another member before the transaction ends', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['in', 'out']) await client.admin.createTopic(name, { partitions: 1 })
  await client.producer().send('in', { value: 'v' })
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  for await (const batch of consumer.batches('in')) {
    let closing: Promise<void> | undefined
    const copying = client.producer({ transactionalId: 'x' }).transaction(async (tx) => {
      tx.commitOffsets(consumer)
      batch.done()
      closing = consumer.close()
      await cluster.advance(2000)
      throw new Error('aborted')
    })
    await expect(copying).rejects.toThrow('aborted')
    await closing
  }
  const { partitions } = await client.admin.groups.describe('g')
  expect(partitions.map(({ committed }) => committed)).toEqual([0])
})
