/**
 * Tests consumer loops that are exited, paused, raced or closed at an awkward moment. No record may be lost, and no
 * call may hang.
 */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../src/base/bytes.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { startCluster } from '../start-cluster.ts'

async function offsetOf(
  next: Promise<IteratorResult<{ readonly offset: number }>>,
): Promise<number | undefined> {
  const result = await next
  return result.done === true ? undefined : result.value.offset
}

async function fill(client: Client, topic: string, count: number): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer()
  for (let n = 0; n < count; n++)
    await producer.send(topic, { value: utf8(`${n}`), timestampMs: 1000 })
  await producer.close()
}

test.each([false, true])(
  'a producer survives an outage (another producer is closed during it: %s)',
  async (closesOne) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('t', { partitions: 1 })
    const survivor = client.producer()
    await survivor.send('t', { value: utf8('0') })
    await cluster.kill(1)
    if (closesOne) {
      const shortLived = client.producer()
      shortLived.send('t', { value: utf8('x') }).catch(() => undefined)
      await shortLived.close({ timeoutMs: 500 }).catch(() => undefined)
    } else await cluster.advance(500)
    await cluster.start(1)
    const sent = await survivor.send('t', { value: utf8('1') }).catch((cause: unknown) => cause)
    expect(sent).toMatchObject({ offset: 1 })
  },
)

test('a pending next() of a closed iterator consumes no record', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const consumer = client.consumer({ from: 'beginning' })
  const first = consumer.subscribe('t')
  await Promise.race([first.next(), cluster.advance(1000)]) // nothing within a second
  await first.return?.()
  for (let n = 0; n < 3; n++) await client.producer().send('t', { value: utf8(`${n}`) })
  await cluster.advance(1000)
  expect(await offsetOf(consumer.subscribe('t').next())).toBe(0)
})

test('an iterator that is closed while it starts does not block its consumer', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 't', 1)
  const consumer = client.consumer({ from: 'beginning' })
  const first = consumer.subscribe('t')
  first.next().catch(() => undefined)
  await first.return?.()
  await cluster.advance(3000)
  expect(await offsetOf(consumer.subscribe('t').next())).toBe(0)
})

test('two concurrent next() calls return two records', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 't', 3)
  const records = client.consumer({ from: 'beginning' }).subscribe('t')
  const both = await Promise.all([offsetOf(records.next()), offsetOf(records.next())]) // the second call must not fail with INVALID_ARGUMENT
  expect(both).toEqual([0, 1])
})

test('a failure is reported once, and does not carry over to the next subscription', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 't', 5)
  await client.admin.deleteRecords('t', [{ partition: 0, before: 3 }])
  const consumer = client.consumer({ outOfRange: 'fail' })
  const failed = consumer.subscribe('t', { from: 0 }).next()
  await expect(failed).rejects.toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' })
  await cluster.advance(5000)
  const next = consumer.subscribe('t', { from: 'beginning' }).next()
  expect(await offsetOf(next)).toBe(3)
})

test('starting from a timestamp misses no record that arrives during the offset lookup', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const missed: number[] = []
  for (let trial = 0; trial < 10; trial++) {
    const topic = `t${trial}`
    await fill(client, topic, 1)
    const producer = client.producer()
    await producer.send(topic, { value: utf8('old'), timestampMs: 1000 })
    const consumer = client.consumer()
    const read = consumer.subscribe(topic, { from: { timestampMs: 2000 } }).next()
    await cluster.advance(trial * 0.1)
    await producer.send(topic, { value: utf8('new'), timestampMs: 3000 })
    if ((await Promise.race([read, cluster.advance(3000)])) === undefined) missed.push(trial)
    await consumer.close()
  }
  expect(missed).toEqual([])
})

test('paused partitions do not block the others', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 4 })
  const producer = client.producer()
  for (let n = 0; n < 400; n++)
    await producer.send('t', { value: new Uint8Array(10_000), partition: n % 4 })
  const consumer = client.consumer({
    from: 'beginning',
    fetchBytesMax: 100_000,
    bufferBytesMax: 300_000,
  })
  const counts = [0, 0, 0, 0]
  const reading = (async () => {
    for await (const { partition } of consumer.subscribe('t')) {
      counts[partition] = (counts[partition] ?? 0) + 1
      if (partition !== 3) consumer.pause([{ topic: 't', partition }])
      if (counts[3] === 100) break
    }
  })()
  await Promise.race([reading, cluster.advance(60_000)])
  expect(counts).toEqual([1, 1, 1, 100])
})

test('a batch does not wait for waitMsMax when the broker already has the records', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  await producer.sendMany(
    't',
    Array.from({ length: 8000 }, () => ({ value: new Uint8Array(1000) })),
  )
  await producer.close()
  const startMs = cluster.nowMs()
  let count = 0
  const options = { recordCountMax: 2000, waitMsMax: 1000 }
  for await (const batch of client.consumer({ from: 'beginning' }).batches('t', options)) {
    count += [...batch].length
    if (count === 8000) break
  }
  expect(cluster.nowMs() - startMs).toBeLessThan(2000)
})

test('batches of a compacted partition are never empty', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const config = {
    'cleanup.policy': 'compact',
    'segment.bytes': '16384',
    'segment.ms': '1000',
    'min.cleanable.dirty.ratio': '0',
    'max.compaction.lag.ms': '2000',
  }
  await client.admin.createTopic('t', { partitions: 1, config })
  const producer = client.producer()
  for (let n = 0; n < 200; n++)
    await producer.send('t', { key: utf8('k'), value: new Uint8Array(1000) })
  await cluster.advance(60_000)
  await producer.send('t', { key: utf8('end'), value: utf8('end') })
  const sizes: number[] = []
  for await (const batch of client
    .consumer({ from: 'beginning' })
    .batches('t', { recordCountMax: 4 })) {
    sizes.push([...batch].length)
    if (batch.nextOffset > 200) break
  }
  expect(sizes).not.toContain(0)
})

test('closing a consumer ends a loop that is still looking up its topic', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, 't', 1)
  await cluster.kill(1)
  const consumer = client.consumer({ from: 'beginning' })
  const ended = consumer
    .subscribe('t')
    .next()
    .then(
      () => true,
      () => true,
    )
  await cluster.advance(1000)
  await consumer.close()
  expect(await Promise.race([ended, cluster.advance(120_000)])).toBe(true)
})

test('a paused partition delivers no batch, not even one that is being decompressed', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer({ compression: 'gzip' })
  await producer.sendMany(
    't',
    Array.from({ length: 100 }, () => ({ value: new Uint8Array(100) })),
  )
  await producer.flush()
  const consumer = client.consumer({ from: 'beginning' })
  const batches = consumer.batches('t', { recordCountMax: 10 })
  await batches.next()
  const next = batches.next()
  consumer.pause()
  expect(await Promise.race([next, cluster.advance(5000)])).toBeUndefined()
})

test("compressed records are decompressed only up to the consumer's buffer size", async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer({ compression: 'gzip' })
  for (let count = 0; count < 10; count++) await producer.send('t', { value: new Uint8Array(4000) })
  const consumer = client.consumer({ from: 'beginning', bufferBytesMax: 10_000 })
  const counts: number[] = []
  for await (const batch of consumer.batches('t', { until: 'end' })) counts.push([...batch].length)
  expect(counts).toEqual([3, 3, 3, 1])
})

test("with until: 'end', record and batch loops both finish, even after a trailing transaction marker", async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const transactional = client.producer({ transactionalId: 'x' })
  await client.admin.createTopic('t', { partitions: 3 })
  const until = { until: 'end' } as const
  const read = async (isInBatches: boolean): Promise<number> => {
    await using consumer = client.consumer({ from: 'earliest' })
    let count = 0
    if (isInBatches)
      for await (const batch of consumer.batches('t', until)) count += [...batch].length
    else for await (const _ of consumer.subscribe('t', until)) count += 1
    return count
  }
  for (const isInBatches of [false, true]) expect(await read(isInBatches)).toBe(0)
  for (let count = 1; count <= 3; count++) {
    await client.producer().send('t', { value: 'x', partition: 0 })
    await transactional.transaction(async (tx) => tx.send('t', { value: 'x', partition: 1 }))
    const aborted = transactional.transaction(async (tx) => {
      await tx.send('t', { value: 'x', partition: 1 })
      throw new Error('undone')
    })
    await aborted.catch(() => undefined)
    for (const isInBatches of [false, true]) expect(await read(isInBatches)).toBe(2 * count)
  }
})

test('with outOfRange earliest, a loop with until: end finishes if its topic is recreated', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  for (let count = 0; count < 40; count++) await producer.send('t', { value: 'x'.repeat(500_000) })
  const options = { until: 'end' } as const
  let readCount = 0
  const consumer = client.consumer({ outOfRange: 'earliest' })
  for await (const { offset } of consumer.subscribe('t', options)) {
    readCount += 1
    if (offset > 0) continue
    await client.admin.deleteTopic('t')
    await client.admin.createTopic('t', { partitions: 1 })
  }
  expect(readCount).toBeLessThan(40)
})
