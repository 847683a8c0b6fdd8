/** With default options, a reader starts at the earliest record, and stops if records were deleted before it read them. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
} from '../../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { startCluster } from '../start-cluster.ts'
import { sample } from '../../../sample.ts'

const orders = topic('orders', { key: serde.string, value: serde.string })

/** Starts reading, and returns a function that stops. `ended` resolves with the error that ended the reader, if any. */
type Reader = (
  client: Client,
  see: (value: string) => void,
) => { readonly ended: Promise<unknown>; readonly stop: () => Promise<unknown> }

const errorOf = async (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => undefined,
    (error: unknown) => error,
  )

function inGroup(
  read: (consumer: ReturnType<typeof member>, ...rest: Parameters<Reader>) => Promise<void>,
): Reader {
  return (client, see) => {
    const consumer = member(client)
    return { ended: errorOf(read(consumer, client, see)), stop: async () => consumer.close() }
  }
}

function seeing(see: (value: string) => void) {
  return ({ value }: { readonly value: string }): void => {
    see(value)
  }
}

function member(client: Client) {
  return client.consumer({ group: 'g' })
}

function streams(options: object): Reader {
  return (client, see) => {
    const builder = new StreamsBuilder()
    builder.stream(orders).foreach((value) => {
      see(value)
    })
    const app = new StreamsApp(client, builder.build(), { applicationId: 'g', ...options })
    const ended = errorOf(app.start().then(async () => app.finished))
    return { ended, stop: async () => errorOf(app.close()) }
  }
}

const readers: Readonly<Record<string, Reader>> = {
  run: inGroup(async (consumer, _, see) => consumer.run(orders, seeing(see))),
  'transactional run': inGroup(async (consumer, client, see) => {
    await using transaction = client.producer({ transactionalId: 'reader' })
    await consumer.run(orders, seeing(see), { transaction })
  }),
  subscribe: inGroup(async (consumer, _, see) => {
    for await (const record of consumer.subscribe(orders)) {
      see(record.value)
      record.done()
    }
  }),
  batches: inGroup(async (consumer, _, see) => {
    for await (const batch of consumer.batches(orders)) {
      for (const { value } of batch) see(value)
      batch.done()
    }
  }),
  'at-least-once Streams': streams({ guarantee: 'at-least-once' }),
  'exactly-once Streams': streams({ guarantee: 'exactly-once' }),
}

async function write(client: Client, partition: number, values: readonly string[]): Promise<void> {
  await using producer = client.producer()
  for (const value of values) await producer.send(orders, { key: 'k', value, partition })
}

async function readFor(
  cluster: TestCluster,
  client: Client,
  reader: Reader,
): Promise<{ readonly values: readonly string[]; readonly error: unknown }> {
  const values: string[] = []
  const { ended, stop } = reader(client, (value) => values.push(value))
  await cluster.advance(5000)
  await stop()
  return { error: await ended, values: values.toSorted() }
}

test.each(sample(Object.entries(readers), 2))(
  '%s starts at the earliest record, stops at deleted records, and resumes after the reset that the error names',
  async (_, reader) => {
    await using cluster = await startCluster(3)
    await using client = cluster.client()
    await client.admin.createTopic('orders', { partitions: 2 })
    await write(client, 0, ['a', 'b'])
    await write(client, 1, ['c'])
    expect(await readFor(cluster, client, reader)).toEqual({ values: ['a', 'b', 'c'] })

    await write(client, 0, ['lost', 'lost', 'lost', 'd'])
    await client.admin.deleteRecords('orders', [{ partition: 0, before: 5 }])
    const message =
      'Offsets 2 to 4 of orders-0 were deleted before group g read them. To continue without them, stop the group and run: sluice group reset-offsets g --topic orders --shift 0'
    for (let start = 0; start < 2; start++)
      expect(await readFor(cluster, client, reader)).toMatchObject({
        values: [],
        error: { code: 'OFFSET_OUT_OF_RANGE', message },
      })

    await write(client, 1, ['e'])
    await client.admin.groups.resetOffsets('g', { shift: 0 }, { topic: 'orders' })
    expect(await readFor(cluster, client, reader)).toEqual({ values: ['d', 'e'] })
  },
)

test.each(Object.entries(readers))(
  '%s continues if only records that it has read and their transaction markers were deleted',
  async (_, reader) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('orders', { partitions: 2 })
    await using producer = client.producer({ transactionalId: 'writer' })
    await producer.transaction(async (tx) => tx.send(orders, { value: 'a', key: '', partition: 0 }))
    const aborted = producer.transaction(async (tx) => {
      await tx.send(orders, { value: 'aborted', key: '', partition: 0 })
      throw new Error('abort')
    })
    await expect(aborted).rejects.toThrow('abort')
    expect(await readFor(cluster, client, reader)).toEqual({ values: ['a'] })
    await client.admin.deleteRecords('orders', [{ partition: 0, before: 4 }])
    await write(client, 0, ['b'])
    expect(await readFor(cluster, client, reader)).toEqual({ values: ['b'] })
  },
)

test.each(Object.entries(readers))(
  '%s stops at deleted records in a partition that was empty while it ran',
  async (_, reader) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('orders', { partitions: 2 })
    await readFor(cluster, client, reader)
    await write(client, 1, ['lost', 'a'])
    await client.admin.deleteRecords('orders', [{ partition: 1, before: 1 }])
    const { error } = await readFor(cluster, client, reader)
    expect(String(error)).toContain('Offsets 0 to 0 of orders-1 were deleted before group g')
  },
)

test('a loop that exits at its last record commits past the transaction marker', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  await using producer = client.producer({ transactionalId: 'writer' })
  await producer.transaction(async (tx) => tx.send(orders, { key: 'k', value: 'a' }))
  const consumer = member(client)
  const next = await consumer.subscribe(orders).next()
  if (next.done !== true) next.value.done()
  await consumer.close()
  expect((await client.admin.groups.describe('g')).partitions).toMatchObject([{ committed: 2 }])
})

test('a group stops at the deleted records of a partition that was added while it was stopped', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const reader = inGroup(async (consumer, _, see) => consumer.run(orders, seeing(see)))
  await client.admin.createTopic('orders', { partitions: 1 })
  await readFor(cluster, client, reader)
  await client.admin.groups.resetOffsets('g', 'earliest')
  await client.admin.createPartitions('orders', 2)
  await cluster.advance(1000)
  await using other = cluster.client()
  await write(other, 1, ['lost', 'a'])
  await other.admin.deleteRecords('orders', [{ partition: 1, before: 1 }])
  const { error } = await readFor(cluster, other, reader)
  expect(String(error)).toContain('Offsets 0 to 0 of orders-1 were deleted before group g')
  await other.admin.groups.resetOffsets('g', { shift: 0 }, { topic: 'orders' })
  expect(await readFor(cluster, other, reader)).toEqual({ values: ['a'] })
})

test.each([{}, { group: 'g' }])(
  'a consumer with %j stops if its topic is recreated while it has unread records',
  async (options) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('orders', { partitions: 1 })
    await write(client, 0, ['a', 'lost', 'lost'])
    const consumer = client.consumer({ from: 'earliest', ...options })
    const records = consumer.subscribe(orders)
    await records.next()
    await client.admin.deleteTopic('orders')
    await cluster.advance(100)
    await client.admin.createTopic('orders', { partitions: 1 })
    await write(client, 0, ['b'])
    await cluster.advance(10_000)
    await expect(records.next()).rejects.toThrow('Offsets 1 to 2 of orders-0 were deleted with')
    expect(await consumer.subscribe(orders).next()).toMatchObject({ value: { value: 'b' } })
  },
)

test('a Streams application with outOfRange earliest continues after deleted records', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const reader = streams({ outOfRange: 'earliest' })
  await client.admin.createTopic('orders', { partitions: 1 })
  await write(client, 0, ['a'])
  await readFor(cluster, client, reader)
  await write(client, 0, ['lost', 'b'])
  await client.admin.deleteRecords('orders', [{ partition: 0, before: 2 }])
  expect(await readFor(cluster, client, reader)).toEqual({ values: ['b'] })
})

test('without a group, until end reads from the start, and deleted records end the loop', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  await write(client, 0, ['a', 'b'])
  const rest = async (consumer = client.consumer()): Promise<readonly string[]> => {
    const values: string[] = []
    for await (const { value } of consumer.subscribe(orders, { until: 'end' })) values.push(value)
    return values
  }
  expect(await rest(client.consumer({ from: 'latest' }))).toEqual([])
  const consumer = client.consumer()
  expect(await rest(consumer)).toEqual(['a', 'b'])
  consumer.pause()
  await cluster.advance(2000)
  await write(client, 0, ['lost', 'c'])
  await client.admin.deleteRecords('orders', [{ partition: 0, before: 3 }])
  consumer.resume()
  await expect(rest(consumer)).rejects.toThrow('Offsets 2 to 2 of orders-0 were deleted')
  consumer.seek({ topic: 'orders', partition: 0 }, 'earliest')
  expect(await rest(consumer)).toEqual(['c'])
})
