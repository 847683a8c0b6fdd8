/** Tests the producer: ordering, batching, compression, failover, buffer limits, timeouts, invalid input and close. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { partitionOfKey } from '../../../../src/client/core/murmur2.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { Client } from '../../../../src/app/sdk/client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { serde } from '../../../../src/client/serde.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'

async function errorOf(work: Promise<unknown>): Promise<SluiceError> {
  const outcome = await work.catch((cause: unknown) => cause)
  expect(outcome).toBeInstanceOf(SluiceError)
  return outcome as SluiceError
}

async function readAll(client: Client, topic: string, count: number): Promise<readonly string[]> {
  const consumer = client.consumer({ from: 'beginning' })
  const values: string[] = []
  for await (const record of consumer.subscribe(client.topic(topic, { value: serde.string }))) {
    values.push(record.value)
    if (values.length === count) break
  }
  await consumer.close()
  return values
}

test('a sent record is read back unchanged at the partition and offset of its result', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 3 })
  const orders = client.topic('orders', { key: serde.string, value: serde.json<{ n: number }>() })
  const producer = client.producer()
  const sent = await producer.send(orders, {
    key: 'k',
    value: { n: 7 },
    headers: { trace: 'abc', none: undefined },
    timestampMs: 1234,
  })
  expect(sent).toEqual({ partition: partitionOfKey(utf8('k'), 3), offset: 0 })
  const consumer = client.consumer({ from: 'beginning' })
  for await (const record of consumer.subscribe(orders)) {
    expect([record.topic, record.partition, record.offset]).toEqual(['orders', sent.partition, 0])
    expect([record.key, record.value, record.timestampMs]).toEqual(['k', { n: 7 }, 1234])
    expect(record.headers.map(({ name, value }) => [name, value?.length])).toEqual([
      ['trace', 3],
      ['none', undefined],
    ])
    break
  }
})

test('sends to one partition keep their order, however they are batched', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('one', { partitions: 1 })
  const topic = client.topic('one', { value: serde.string })
  const producer = client.producer({ batchBytesMax: 600, lingerMs: 0 })
  const values = Array.from({ length: 300 }, (_, index) => `value ${index}`)
  const results = await Promise.all(values.map(async (value) => producer.send(topic, { value })))
  expect(results.map(({ offset }) => offset)).toEqual(values.map((_, index) => index))
  expect(await readAll(client, 'one', 300)).toEqual(values)
})

test('sendMany and flush neither lose nor duplicate records, with many partitions and a small buffer', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('many', { partitions: 5 })
  const topic = client.topic('many', { value: serde.string })
  const producer = client.producer({ bufferBytesMax: 100_000, batchBytesMax: 4000 })
  const values = Array.from({ length: 5000 }, (_, index) => `${index}:${'x'.repeat(index % 200)}`)
  for (let at = 0; at < values.length; at += 500) {
    await producer.sendMany(
      topic,
      values.slice(at, at + 500).map((value) => ({ value })),
    )
    expect(producer.bufferedBytes).toBeLessThanOrEqual(100_000)
  }
  await producer.flush()
  expect(producer.bufferedBytes).toBe(0)
  const read = await readAll(client, 'many', values.length)
  expect(read.toSorted()).toEqual(values.toSorted())
})

test('records round-trip with every compression codec', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    await client.admin.createTopic(compression, { partitions: 1 })
    const producer = client.producer({ compression, batchBytesMax: 2000 })
    const topic = client.topic(compression, { value: serde.string })
    const values = Array.from({ length: 200 }, (_, index) => `${compression} ${index}`)
    await producer.sendMany(
      topic,
      values.map((value) => ({ value })),
    )
    await producer.close()
    expect(await readAll(client, compression, 200)).toEqual(values)
  }
})

test('records sent during a leader failover are all written, in order', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('safe', { partitions: 1, replicationFactor: 3 })
  const topic = client.topic('safe', { value: serde.string })
  const producer = client.producer()
  const sent: Promise<unknown>[] = []
  for (let index = 0; index < 100; index++) {
    sent.push(producer.send(topic, { value: `value ${index}` }))
    await cluster.advance(10)
    if (index === 30) await cluster.kill(await cluster.leaderOf('safe'))
  }
  await Promise.all(sent)
  const read = new Set(await readAll(client, 'safe', 100))
  expect([...read]).toEqual(Array.from({ length: 100 }, (_, index) => `value ${index}`))
})

test('a send to an unknown topic fails within seconds, and the producer stays usable', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const producer = client.producer()
  await client.admin.createTopic('there')
  const startMs = cluster.nowMs()
  const error = await errorOf(producer.send('not-there', { value: utf8('x') }))
  expect([error.code, error.outcome]).toEqual(['UNKNOWN_TOPIC_OR_PARTITION', 'refused'])
  expect(cluster.nowMs() - startMs).toBeLessThan(5000)
  expect((await producer.send('there', { value: utf8('x') })).offset).toBe(0)
})

test('an unreachable bootstrap address is named in the error', async () => {
  await using cluster = await startCluster(1)
  await using client = interceptedClient(cluster, async (_api, forward) => forward(), {
    bootstrap: 'node-1:1',
    connectTimeoutMs: 2000,
  })
  const startMs = cluster.nowMs()
  const error = await errorOf(client.producer().send('any', { value: utf8('x') }))
  expect([error.code, error.outcome]).toEqual(['BROKER_UNREACHABLE', 'refused'])
  expect(error.message).toContain('node-1:1')
  expect(cluster.nowMs() - startMs).toBeLessThan(10_000)
})

test('a record that is not acknowledged within the delivery timeout fails its send or the next flush', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('late', { partitions: 1 })
  const producer = client.producer({ deliveryTimeoutMs: 3000 })
  await producer.send('late', { value: utf8('in time') })
  await cluster.kill(1)
  const startMs = cluster.nowMs()
  const error = await errorOf(producer.send('late', { value: utf8('late') }))
  expect(['TIMED_OUT', 'BROKER_UNREACHABLE']).toContain(error.code)
  expect(cluster.nowMs() - startMs).toBeLessThan(5000)
  const lost = producer.sendMany('late', [{ value: utf8('a') }, { value: utf8('b') }])
  await lost
  expect((await errorOf(producer.flush())).message).toContain('2 records')
})

test('a record above max.message.bytes is rejected, but the rest of its batch is not', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('small', {
    partitions: 1,
    config: { 'max.message.bytes': '2000' },
  })
  const producer = client.producer()
  const sizes = [1500, 100, 5000, 200, 1800, 300]
  const outcomes = await Promise.all(
    sizes.map(async (size) =>
      producer.send('small', { value: new Uint8Array(size) }).then(
        ({ offset }) => offset,
        (cause: unknown) => (cause as SluiceError).code,
      ),
    ),
  )
  expect(outcomes).toEqual([0, 1, 'MESSAGE_TOO_LARGE', 2, 3, 4])
})

test('records that wait for topic metadata use limited memory', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const producer = client.producer({ bufferBytesMax: 16_384 })
  const sends = Array.from({ length: 20 }, async () =>
    producer.send('late', { value: new Uint8Array(10_000) }).then(
      () => 'written',
      (cause: unknown) => (cause as SluiceError).code,
    ),
  )
  await client.admin.createTopic('late', { partitions: 1 })
  const outcomes = await Promise.all(sends)
  expect(outcomes.filter((outcome) => outcome === 'written')).toHaveLength(6)
  expect(outcomes.filter((outcome) => outcome === 'BUFFER_FULL')).toHaveLength(14)
})

test('calls beyond waitingCountMax fail at once, and the others are written', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('full', { partitions: 1 })
  const producer = client.producer({ bufferBytesMax: 16_384, waitingCountMax: 3 })
  await producer.send('full', { value: new Uint8Array(1) })
  const value = new Uint8Array(10_000)
  const outcomes = await Promise.all(
    Array.from({ length: 8 }, async () =>
      producer.send('full', { value }).then(
        () => 'written',
        (cause: unknown) => (cause as SluiceError).code,
      ),
    ),
  )
  expect(outcomes.filter((outcome) => outcome === 'BUFFER_FULL')).toHaveLength(4)
  expect(outcomes.filter((outcome) => outcome === 'written')).toHaveLength(4)
})

test('close sends buffered records, rejects later calls, and is idempotent', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('end', { partitions: 2 })
  const producer = client.producer({ lingerMs: 1000 })
  const sent = producer.send('end', { value: utf8('last') })
  await producer.close()
  await producer.close()
  expect((await sent).offset).toBe(0)
  expect((await errorOf(producer.send('end', { value: utf8('x') }))).code).toBe('CLOSED')
  await client.close()
  await client.close()
  expect(() => client.producer()).toThrow(SluiceError)
})

test('a flush resolves when the record that it waits for fails before being buffered', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const producer = client.producer()
  const sent = errorOf(producer.send('nowhere', { value: utf8('x') }))
  const startMs = cluster.nowMs()
  await producer.flush()
  expect((await sent).code).toBe('UNKNOWN_TOPIC_OR_PARTITION')
  expect(cluster.nowMs() - startMs).toBeLessThan(5000)
})

test('close with a timeout fails the remaining records with CLOSED, and reports their outcome', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('left', { partitions: 1 })
  const producer = client.producer()
  await producer.send('left', { value: utf8('x') })
  await cluster.kill(1)
  const first = producer.send('left', { value: utf8('y') })
  await cluster.advance(1000)
  const second = producer.send('left', { value: utf8('z') })
  const closing = errorOf(producer.close({ timeoutMs: 500 }))
  const errors = await Promise.all([errorOf(first), errorOf(second)])
  expect(errors.map(({ code }) => code)).toEqual(['CLOSED', 'CLOSED'])
  expect(errors[1].outcome).toBe('refused')
  expect((await closing).code).toBe('TIMED_OUT')
})

test('invalid arguments are rejected with the reason', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('args', { partitions: 2 })
  const producer = client.producer()
  const value = utf8('x')
  const partition = await errorOf(producer.send('args', { value, partition: 2 }))
  expect([partition.code, partition.message]).toEqual([
    'INVALID_ARGUMENT',
    'topic args has partitions 0 to 1, not 2',
  ])
  const time = await errorOf(producer.send('args', { value, timestampMs: 0.5 }))
  expect(time.code).toBe('INVALID_ARGUMENT')
  const circular: { self?: unknown } = {}
  circular.self = circular
  const topic = client.topic('args', { value: serde.json<object>() })
  const json = await errorOf(producer.send(topic, { value: circular }))
  expect(json.code).toBe('SERIALIZATION_FAILED')
  expect(() => client.producer({ lingerMs: -1 })).toThrow('lingerMs')
  expect(() => new Client({ bootstrap: 'a:b' })).toThrow('not an address')
})

test('a send to a newly added partition is rejected once, not until the next periodic metadata refresh', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('grown', { partitions: 1 })
  const producer = client.producer()
  const value = utf8('x')
  await producer.send('grown', { value })
  await cluster.client().admin.createPartitions('grown', 2)
  await errorOf(producer.send('grown', { value, partition: 1 }))
  await cluster.advance(500)
  expect(await producer.send('grown', { value, partition: 1 })).toMatchObject({ partition: 1 })
})

test('an aborted send fails at once with an unknown outcome', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('stop', { partitions: 1 })
  const producer = client.producer()
  await producer.send('stop', { value: utf8('x') })
  await cluster.kill(1)
  const abort = new AbortController()
  const sent = producer.send('stop', { value: utf8('y') }, { signal: abort.signal })
  abort.abort()
  const error = await errorOf(sent)
  expect([error.code, error.outcome]).toEqual(['CANCELLED', 'unknown'])
  await producer.close({ timeoutMs: 100 }).catch(() => undefined)
})

for (const bad of [null, 5])
  test(`a record with header ${bad} is rejected and affects no other`, async () => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('t', { partitions: 1 })
    const producer = client.producer()
    await producer.send('t', { value: utf8('0') })
    await Promise.allSettled([
      producer.send('t', { value: utf8('a') }),
      producer.send('t', { value: utf8('bad'), headers: { trace: bad as never } }),
      producer.send('t', { value: utf8('c') }),
    ])
    await producer.send('t', { value: utf8('d') })
    const seen: string[] = []
    try {
      const topic = client.topic('t', { value: serde.string })
      for await (const record of client.consumer({ from: 'beginning' }).subscribe(topic)) {
        seen.push(`${record.offset}:${record.value}`)
        if (record.value === 'd') break
      }
    } catch (cause) {
      seen.push(String(cause))
    }
    expect(seen).toEqual(['0:0', '1:a', '2:c', '3:d'])
  })

test('a record that shares its request with a slow partition is eventually acknowledged', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('slow', { partitions: 1, replicationFactor: 3 })
  const leader = await cluster.leaderOf('slow')
  let fast = ''
  for (let index = 0; fast === ''; index++) {
    await client.admin.createTopic(`fast${index}`, { partitions: 1, replicationFactor: 1 })
    if ((await cluster.leaderOf(`fast${index}`)) === leader) fast = `fast${index}`
  }
  const producer = client.producer({ requestTimeoutMs: 250 })
  const other = client.producer()
  const value = utf8('v')
  for (const topic of ['slow', fast]) await producer.send(topic, { value })
  await other.send(fast, { value })
  await cluster.kill(leader === 1 ? 2 : 1)
  const slow = producer.send('slow', { value })
  const late = producer.send(fast, { value }).then(
    () => 'acknowledged',
    (cause: unknown) => String(cause),
  )
  await Promise.resolve()
  for (let count = 0; count < 8; count++) {
    await other.send(fast, { value })
    await producer.send(fast, { value })
  }
  await slow
  expect(await late).toBe('acknowledged')
})

test('a sendMany that keeps making progress does not time out waiting for buffer space', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const deliveryTimeoutMs = 200
  const producer = client.producer({ bufferBytesMax: 65_536, deliveryTimeoutMs })
  const records = Array.from({ length: 400 }, () => ({ value: new Uint8Array(60_000) }))
  const startedAtMs = cluster.nowMs()
  const end = await producer.sendMany('t', records).then(
    () => 'done',
    (cause: unknown) => String(cause),
  )
  expect(end).toBe('done')
  expect(cluster.nowMs() - startedAtMs).toBeGreaterThan(deliveryTimeoutMs)
})

test('a partially written sendMany fails with an unknown outcome', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const topic of ['t', 'u']) await client.admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer({ bufferBytesMax: 65_536, waitingCountMax: 1 })
  await producer.send('t', { value: utf8('first') })
  const waits = producer.send('u', { value: utf8('for its topic: has the one place') })
  const records = Array.from({ length: 10 }, () => ({ value: new Uint8Array(20_000) }))
  const error = await producer.sendMany('t', records).catch((cause: unknown) => cause)
  await waits
  await producer.flush()
  expect((await producer.send('t', { value: utf8('end') })).offset).toBeGreaterThan(1) // some records were written
  expect(error).toMatchObject({ code: 'BUFFER_FULL', outcome: 'unknown' })
})

test('a buffer may be reused once send has returned', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  const buffer = new Uint8Array(1)
  const sent = ['a', 'b', 'c'].map(async (value) => {
    buffer.set(utf8(value))
    return producer.send('t', { value: buffer })
  })
  await Promise.all(sent)
  let seen = ''
  for await (const record of client.consumer({ from: 'beginning' }).subscribe('t')) {
    seen += new TextDecoder().decode(record.value)
    if (seen.length === 3) break
  }
  expect(seen).toBe('abc')
})

test('an argument that is not a record, or not an array of records, is rejected with the reason', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('plain')
  const producer = client.producer()
  const rejected = await errorOf(producer.send('plain', null as never))
  expect(rejected).toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining('an object') as unknown,
  })
  const misspelt = await errorOf(producer.send('plain', { vaule: utf8('x') } as never))
  expect(misspelt).toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: 'a record needs a value: this one has vaule',
  })
  const one = { value: utf8('x') } as never
  expect(await errorOf(producer.sendMany('plain', one))).toMatchObject({
    message: expect.stringContaining('an array') as unknown,
  })
})

// Found by seed 5257178506 of the `streams` scenario.
test('a producer that is closed with a timeout of zero sends nothing more', async () => {
  await using cluster = await startCluster(1)
  const network = { sentCount: 0, cut: new AbortController() }
  const client = interceptedClient(cluster, async (api, forward) => {
    if (api !== 'produce' || network.sentCount++ === 0) return forward()
    await once(network.cut.signal, 'abort')
    throw new TransportFault('disconnected', 'the network is down')
  })
  await client.admin.createTopic('orders', { partitions: 1 })
  const producer = client.producer({ lingerMs: 1000 })
  await producer.send('orders', { value: 'answered' })
  const first = errorOf(producer.send('orders', { value: 'first' }))
  await cluster.waitUntil(() => network.sentCount === 2)
  const second = errorOf(producer.send('orders', { value: 'second' })) // lingers while the first is in flight
  const closing = errorOf(producer.close({ timeoutMs: 0 }))
  await cluster.advance(10)
  network.cut.abort()
  await closing
  await Promise.all([first, second])
  expect(network.sentCount).toBe(2)
  await client.close()
})
