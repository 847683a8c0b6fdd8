/**
 * Tests the consumer without a group: start positions, seek, pause, batches, out-of-range offsets and leader failover.
 */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type Consumer, type SubscribeOptions } from '../../../../src/client/consumer/consumer.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { serde } from '../../../../src/client/serde.ts'
import { startCluster } from '../start-cluster.ts'

/** Fills partition 0 of a new topic with the values `0`, `1`, … at timestamps 1000, 2000, … */
async function fill(client: Client, topic: string, count: number, partitions = 1): Promise<void> {
  await client.admin.createTopic(topic, { partitions })
  const producer = client.producer({ batchBytesMax: 512 })
  const handle = client.topic(topic, { value: serde.string })
  for (let index = 0; index < count; index++) {
    const timestampMs = 1000 * (index + 1)
    await producer.send(handle, { value: String(index), partition: 0, timestampMs })
  }
  await producer.close()
}

async function take(
  consumer: Consumer,
  topic: string,
  count: number,
  options?: SubscribeOptions,
): Promise<readonly number[]> {
  const offsets: number[] = []
  for await (const record of consumer.subscribe(topic, options)) {
    offsets.push(record.offset)
    if (offsets.length === count) break
  }
  return offsets
}

async function codeOf(work: Promise<unknown>): Promise<string | undefined> {
  const outcome = await work.catch((cause: unknown) => cause)
  return outcome instanceof SluiceError ? outcome.code : undefined
}

test('a consumer starts at the beginning, at an offset or at a timestamp', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'starts', 10)
  const consumer = client.consumer()
  expect(await take(consumer, 'starts', 2, { from: 'beginning' })).toEqual([0, 1])
  expect(await take(consumer, 'starts', 2, { from: 7 })).toEqual([7, 8])
  expect(await take(consumer, 'starts', 2, { from: { timestampMs: 4500 } })).toEqual([4, 5])
})

test('a function may choose the start of each partition, and an invalid result leaves the consumer usable', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('each', { partitions: 3 })
  const records = [0, 0, 0, 1, 1, 1, 2].map((partition) => ({ partition, value: utf8('x') }))
  const producer = client.producer()
  await producer.sendMany('each', records)
  await producer.close()
  const consumer = client.consumer()
  const wrong = take(consumer, 'each', 1, { from: () => undefined as never })
  expect(await codeOf(wrong)).toBe('INVALID_ARGUMENT')
  const saved = new Map([
    [0, 2],
    [1, 1],
  ])
  const read: string[] = []
  for await (const { partition, offset } of consumer.subscribe('each', {
    from: (topicPartition) => saved.get(topicPartition.partition) ?? 'earliest',
    until: 'end',
  }))
    read.push(`${partition}:${offset}`)
  expect(read.sort()).toEqual(['0:2', '1:1', '1:2', '2:0'])
})

test('a consumer that starts at the end receives only new records', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'tail', 5)
  const consumer = client.consumer({ from: 'end' })
  const received = take(consumer, 'tail', 1)
  await cluster.advance(1000)
  await client.producer().send('tail', { value: utf8('news') })
  expect(await received).toEqual([5])
})

test('a new loop resumes with the next record, even inside a batch', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('again', { partitions: 1 })
  const producer = client.producer()
  await producer.sendMany(
    'again',
    Array.from({ length: 9 }, () => ({ value: utf8('x') })),
  )
  await producer.close()
  const consumer = client.consumer({ from: 'beginning' })
  expect(await take(consumer, 'again', 4)).toEqual([0, 1, 2, 3])
  expect(consumer.position({ topic: 'again', partition: 0 })).toBe(4)
  expect(await take(consumer, 'again', 5)).toEqual([4, 5, 6, 7, 8])
  expect(consumer.lag({ topic: 'again', partition: 0 })).toBe(0)
})

test('seek repositions a partition, pause stops it, and resume continues it', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'moves', 10)
  const consumer = client.consumer({ from: 'beginning' })
  const topicPartition = { topic: 'moves', partition: 0 }
  const offsets: number[] = []
  let resumed = false
  for await (const record of consumer.subscribe('moves')) {
    offsets.push(record.offset)
    if (record.offset === 3 && offsets.length === 4) consumer.seek(topicPartition, 8)
    if (record.offset === 9 && offsets.length === 6) consumer.seek(topicPartition, 'beginning')
    if (offsets.length === 7) {
      consumer.pause()
      cluster.advance(500).then(
        () => {
          resumed = true
          consumer.resume()
        },
        () => undefined,
      )
    }
    if (offsets.length === 8) break
  }
  expect(offsets).toEqual([0, 1, 2, 3, 8, 9, 0, 1])
  expect(resumed).toBe(true)
})

test('batches hold at most recordCountMax records, and may wait to fill up', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'cut', 10)
  const consumer = client.consumer({ from: 'beginning' })
  const sizes: number[] = []
  const offsets: number[] = []
  for await (const batch of consumer.batches('cut', { recordCountMax: 4, waitMsMax: 1000 })) {
    const records = [...batch]
    expect(records.map((record) => record.offset)).toEqual([...batch].map(({ offset }) => offset))
    sizes.push(records.length)
    offsets.push(...records.map((record) => record.offset))
    if (offsets.length === 10) break
  }
  expect(sizes).toEqual([4, 4, 2])
  expect(offsets).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
})

test('partitions on several brokers are read completely and in order through a leader failover', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('spread', { partitions: 7, replicationFactor: 3 })
  const topic = client.topic('spread', { value: serde.string })
  const producer = client.producer()
  const consumer = client.consumer({ from: 'beginning' })
  const read: { partition: number; offset: number; value: string }[] = []
  const reading = (async () => {
    for await (const { partition, offset, value } of consumer.subscribe(topic)) {
      read.push({ partition, offset, value })
      if (new Set(read.map((record) => record.value)).size === 400) break
    }
  })()
  for (let index = 0; index < 400; index += 4) {
    const values = [0, 1, 2, 3].map((more) => ({ value: `value ${index + more}` }))
    await producer.sendMany(topic, values)
    await cluster.advance(5)
    if (index === 200) await cluster.kill(await cluster.leaderOf('spread', 3))
  }
  await producer.flush()
  await reading
  for (let partition = 0; partition < 7; partition++) {
    const offsets = read.filter((record) => record.partition === partition)
    expect(offsets.map(({ offset }) => offset)).toEqual(offsets.map((_, index) => index))
  }
})

test('after an offset was deleted, outOfRange chooses between earliest, latest and failing', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'deleted', 10)
  await client.admin.deleteRecords('deleted', [{ partition: 0, before: 6 }])
  const from = { from: 2 }
  const earliest = client.consumer({ outOfRange: 'earliest' })
  expect(await take(earliest, 'deleted', 2, from)).toEqual([6, 7])
  const received = take(client.consumer({ outOfRange: 'latest' }), 'deleted', 1, from)
  await cluster.advance(1000)
  await client.producer().send('deleted', { value: utf8('news') })
  expect(await received).toEqual([10])
  const strict = client.consumer({ outOfRange: 'fail' })
  expect(await codeOf(take(strict, 'deleted', 1, from))).toBe('OFFSET_OUT_OF_RANGE')
  expect(await take(strict, 'deleted', 1, { from: 'beginning' })).toEqual([6])
})

test('an offset beyond the end fails with OFFSET_OUT_OF_RANGE, and the consumer stays usable', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'beyond', 3)
  const consumer = client.consumer()
  expect(await codeOf(take(consumer, 'beyond', 1, { from: 1000 }))).toBe('OFFSET_OUT_OF_RANGE')
  expect(await take(consumer, 'beyond', 1, { from: 'earliest' })).toEqual([0])
})

test('partitions added to a subscribed topic are read from their beginning', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'grows', 1)
  const consumer = client.consumer({ from: 'end' })
  const received = take(consumer, 'grows', 1)
  await cluster.advance(500)
  await client.admin.createPartitions('grows', 2)
  const producer = client.producer()
  await cluster.advance(500)
  await producer.send('grows', { value: utf8('new'), partition: 1 })
  expect(await received).toEqual([0])
  expect(consumer.assignment()).toEqual([
    { topic: 'grows', partition: 0 },
    { topic: 'grows', partition: 1 },
  ])
})

test('an unknown topic, an unknown partition and a second concurrent loop are rejected', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'exists', 1)
  const consumer = client.consumer({ from: 'end' })
  expect(await codeOf(take(consumer, 'missing', 1))).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(await codeOf(take(consumer, 'exists', 1, { partitions: [1] }))).toBe('INVALID_ARGUMENT')
  const abort = new AbortController()
  const first = take(consumer, 'exists', 1, { signal: abort.signal })
  await cluster.advance(100)
  expect(await codeOf(take(consumer, 'exists', 1))).toBe('INVALID_ARGUMENT')
  abort.abort()
  expect(await codeOf(first)).toBe('CANCELLED')
})

test('closing a consumer ends its loop without an error', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'quiet', 1)
  const consumer = client.consumer({ from: 'end' })
  const reading = take(consumer, 'quiet', 1)
  await cluster.advance(300)
  await consumer.close()
  await consumer.close()
  expect(await reading).toEqual([])
  expect(await codeOf(take(consumer, 'quiet', 1))).toBe('CLOSED')
})

test('a value that cannot be deserialized fails only its record, which can be skipped', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'json', 0)
  const producer = client.producer()
  for (const text of ['{"n":1}', 'not json', '{"n":2}']) {
    await producer.send('json', { value: utf8(text) })
  }
  const topic = client.topic('json', { value: serde.json<{ n: number }>() })
  const consumer = client.consumer({ from: 'beginning' })
  const read: unknown[] = []
  for await (const record of consumer.subscribe(topic)) {
    try {
      read.push(record.value)
    } catch (cause) {
      read.push((cause as SluiceError).code)
    }
    if (read.length === 3) break
  }
  expect(read).toEqual([{ n: 1 }, 'DESERIALIZATION_FAILED', { n: 2 }])
})

test('a consumer switches to the new leader when the old one hangs with its connection open', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('silent', { partitions: 1, replicationFactor: 3 })
  const producer = client.producer()
  await producer.send('silent', { value: utf8('before') })
  const consumer = client.consumer({ from: 'beginning' })
  expect(await take(consumer, 'silent', 1)).toEqual([0])
  const leader = await cluster.leaderOf('silent')
  cluster.pause(leader)
  const startMs = cluster.nowMs()
  const received = take(consumer, 'silent', 1)
  await producer.send('silent', { value: utf8('after') })
  expect(await received).toEqual([1])
  expect(cluster.nowMs() - startMs).toBeLessThan(10_000)
})

test('a broker that restarts without a quorum, and so knows no topics yet, does not fail a consumer', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('kept', { partitions: 1, replicationFactor: 3 })
  const producer = client.producer()
  await producer.send('kept', { value: utf8('before') })
  const consumer = client.consumer({ from: 'beginning' })
  expect(await take(consumer, 'kept', 1)).toEqual([0])
  const leader = await cluster.leaderOf('kept')
  const received = take(consumer, 'kept', 1)
  for (const id of [1, 2, 3]) await cluster.kill(id)
  await cluster.advance(5000)
  const starts = [cluster.start(leader)]
  await cluster.advance(5000)
  for (const id of [1, 2, 3]) if (id !== leader) starts.push(cluster.start(id))
  await producer.send('kept', { value: utf8('after') })
  expect(await received).toEqual([1])
  await Promise.all(starts)
})

test('an invalid option value is rejected, and the error quotes it', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  // @ts-expect-error -- untyped JavaScript can make this call
  expect(() => client.consumer({ from: 'bogus' })).toThrow(/"bogus"/)
  // @ts-expect-error -- the same
  expect(() => client.producer({ acks: 2 })).toThrow(/acks is 2.*'all'/)
})

test('a record serializes to JSON with all its fields', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await fill(client, 'printed', 1)
  const consumer = client.consumer({ from: 'beginning' })
  const printed: unknown[] = []
  const handle = client.topic('printed', { value: serde.string })
  for await (const record of consumer.subscribe(handle)) {
    printed.push(JSON.parse(JSON.stringify(record)))
    break
  }
  const topicPartition = { topic: 'printed', partition: 0, offset: 0, timestampMs: 1000 }
  expect(printed).toEqual([{ ...topicPartition, value: '0', headers: [] }])
  await client.close()
  expect(await codeOf(client.admin.listTopics())).toBe('CLOSED')
  expect(() => client.producer()).toThrow(/closed/)
})

test('buffered records are delivered even if the following ones were deleted in the meantime', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 'held', 10)
  const consumer = client.consumer({ from: 'beginning', outOfRange: 'earliest' })
  const offsets: number[] = []
  for await (const { offset } of consumer.subscribe('held')) {
    offsets.push(offset)
    if (offset === 29) break
    if (offset !== 4) continue
    await cluster.advance(1000)
    consumer.pause()
    await cluster.advance(1000)
    const producer = client.producer()
    for (let count = 0; count < 20; count++) await producer.send('held', { value: utf8('x') })
    await client.admin.deleteRecords('held', [{ partition: 0, before: 25 }])
    consumer.resume()
    await cluster.advance(2000)
  }
  expect(offsets.slice(0, 10)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  expect(offsets.slice(-5)).toEqual([25, 26, 27, 28, 29])
})

test('partitions that all lag far behind are read at the same pace', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('even', { partitions: 6 })
  const producer = client.producer({ batchBytesMax: 512 })
  const value = new Uint8Array(400)
  for (let count = 0; count < 100; count++)
    await producer.sendMany(
      'even',
      [0, 1, 2, 3, 4, 5].map((partition) => ({ value, partition })),
    )
  await producer.flush()
  const consumer = client.consumer({ from: 'beginning', fetchBytesMax: 1500 })
  for await (const { nextOffset } of consumer.batches('even')) if (nextOffset === 100) break
  for (const topicPartition of consumer.assignment())
    expect(consumer.position(topicPartition)).toBeGreaterThan(75)
})
