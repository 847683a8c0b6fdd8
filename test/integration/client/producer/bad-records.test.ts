/**
 * Checks that a bad record fails alone: if a broker rejects a batch for any reason, the other records of the batch are
 * stored.
 */
import { expect, test } from 'vitest'
import { type HeadersInput } from '../../../../src/client/records.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { offset } from '../../../../src/base/id.ts'
import { type ErrorCode } from '../../../../src/protocol/core/api/error-code.ts'
import {
  type ProduceRequest,
  type ProduceResponse,
} from '../../../../src/protocol/core/api/produce.ts'
import { forEachBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../src/protocol/core/record/batch-reader.ts'
import { inflatedBytesMax } from '../../../../src/protocol/core/record/compression.ts'
import { type BatchRejection } from '../../../../src/protocol/core/record/batch-validator.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type ProducerRecord } from '../../../../src/client/records.ts'
import { type Interceptor, interceptedClient, startCluster } from '../start-cluster.ts'

type Bytes = ProducerRecord<Uint8Array, Uint8Array>

/**
 * Sends ten records at once, with the fields of `bad` in the one at `badIndex`. Returns `'stored'` or the error code
 * for each record.
 */
async function sendTen(
  client: Client,
  options: { readonly topic: string; readonly badIndex: number; readonly bad: Partial<Bytes> },
): Promise<readonly string[]> {
  const producer = client.producer()
  const results = await Promise.all(
    Array.from({ length: 10 }, async (_, index) => {
      const good: Bytes = { key: utf8(`k${index}`), value: utf8(`v${index}`) }
      const record = index === options.badIndex ? { ...good, ...options.bad } : good
      return producer.send(options.topic, record).then(
        () => 'stored',
        (cause: unknown) => (cause instanceof SluiceError ? cause.code : String(cause)),
      )
    }),
  )
  await producer.close()
  return results
}

async function keysIn(client: Client, topic: string, count: number): Promise<string[]> {
  const consumer = client.consumer({ from: 'beginning' })
  const keys: string[] = []
  for await (const record of consumer.subscribe(topic)) {
    keys.push(String.fromCharCode(...(record.key ?? [])))
    if (keys.length === count) break
  }
  await consumer.close()
  return keys
}

const realCases: readonly {
  readonly name: string
  readonly code: ErrorCode
  readonly config: Readonly<Record<string, string>>
  readonly bad: Partial<Bytes>
}[] = [
  {
    name: 'a timestamp in microseconds',
    code: 'INVALID_TIMESTAMP',
    config: {},
    bad: { timestampMs: 1_797_638_400_000_000 },
  },
  {
    name: 'a timestamp that is too old',
    code: 'INVALID_TIMESTAMP',
    config: { 'message.timestamp.before.max.ms': '3600000' },
    bad: { timestampMs: 1 },
  },
  {
    name: 'no key in a compacted topic',
    code: 'INVALID_RECORD',
    config: { 'cleanup.policy': 'compact' },
    bad: { key: undefined },
  },
  {
    name: 'a value above max.message.bytes',
    code: 'MESSAGE_TOO_LARGE',
    config: { 'max.message.bytes': '2000' },
    bad: { value: new Uint8Array(5000) },
  },
]

test.each(realCases)(
  '$name fails one record of ten, and nine are stored in order',
  async ({ code, config, bad }) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    for (const badIndex of [0, 4, 9]) {
      const topic = `t${badIndex}`
      await client.admin.createTopic(topic, { partitions: 1, config })
      const results = await sendTen(client, { topic, badIndex, bad })
      expect(results).toEqual(results.map((_, index) => (index === badIndex ? code : 'stored')))
      const good = Array.from({ length: 10 }, (_, index) => `k${index}`)
      expect(await keysIn(client, topic, 9)).toEqual(good.toSpliced(badIndex, 1))
    }
  },
)

/** Returns an interceptor that acts as the leader and rejects every batch that contains the value. */
function rejecting(value: string, code: ErrorCode): Interceptor {
  const isBad = (records: Uint8Array): boolean => {
    let isFound = false
    forEachBatch(records, (at) => {
      const values = readRecords(records, at).map((record) => record.value() ?? new Uint8Array())
      isFound ||= values.some((bytes) => String.fromCharCode(...bytes) === value)
    })
    return isFound
  }
  return async (api, forward, request) => {
    const { partitions } = request as Partial<ProduceRequest>
    const entry = api === 'produce' ? partitions?.find(({ records }) => isBad(records)) : undefined
    if (entry === undefined) return forward()
    const { topicId, partition } = entry
    const error = { code, message: 'a batch is not as it should be' }
    const offsets = { baseOffset: offset(0), logStartOffset: offset(0) }
    const response: ProduceResponse = { partitions: [{ topicId, partition, error, ...offsets }] }
    return { ok: true, value: response }
  }
}

/** All codes with which a broker rejects a batch. The type makes the compiler report a missing one. */
const batchErrorCodes: Readonly<Record<BatchRejection['code'], true>> = {
  CORRUPT_MESSAGE: true,
  INVALID_RECORD: true,
  INVALID_TIMESTAMP: true,
  MESSAGE_TOO_LARGE: true,
  UNSUPPORTED_COMPRESSION_TYPE: true,
}

test.each(Object.keys(batchErrorCodes) as (keyof typeof batchErrorCodes)[])(
  'whichever record a broker rejects with %s, the other nine of its batch are stored',
  async (code) => {
    await using cluster = await startCluster(1)
    await using client = interceptedClient(cluster, rejecting('bad', code))
    await client.admin.createTopic('t', { partitions: 1 })
    const startMs = cluster.nowMs()
    for (let badIndex = 0; badIndex < 10; badIndex++) {
      const results = await sendTen(client, { topic: 't', badIndex, bad: { value: utf8('bad') } })
      expect(results).toEqual(results.map((_, index) => (index === badIndex ? code : 'stored')))
    }
    expect(cluster.nowMs() - startMs).toBeLessThan(20_000)
  },
)

test('the error identifies the rejected record, even if it was sent with sendMany', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  const records = ['a', 'b', 'c'].map((key) => ({
    key,
    value: 'x',
    ...(key === 'b' && { timestampMs: 1e15 }),
  }))
  await producer.sendMany('t', records)
  await expect(producer.flush()).rejects.toThrow(
    /^1 records .*with key "b": .* has timestamp 1000000000000000/,
  )
})

test('a record too large for a consumer to decompress is rejected before compression', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer({ compression: 'zstd' })
  const sent = producer.send('t', { value: new Uint8Array(inflatedBytesMax) })
  await expect(sent).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE', outcome: 'refused' })
})

test('100,000 concurrent sends on a new producer are all written', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 3 })
  const producer = client.producer()
  const value = utf8('v')
  const sends = Array.from({ length: 100_000 }, async () => producer.send('t', { value }))
  expect(await Promise.all(sends)).toHaveLength(100_000)
})

test('sendMany accepts the valid records and reports the number of invalid ones', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  const producer = client.producer()
  const bad: readonly unknown[] = [
    { value: 'x', partition: 99 },
    { value: 'x', timestampMs: 0.5 },
    null,
    { valeu: 1 },
  ]
  const records = Array.from({ length: 100 }, (_, index) => {
    return index % 25 === 10 ? bad[Math.floor(index / 25)] : { key: `k${index}`, value: 'x' }
  })
  const sending = producer.sendMany('t', records as { value: string }[])
  await expect(sending).rejects.toThrow(
    /^4 records of the call were rejected, and the other 96 accepted\. First error: .*99/,
  )
  await producer.flush()
  expect(await keysIn(client, 't', 96)).toHaveLength(96)
})

test.each<[string, HeadersInput]>([
  ['a Map', new Map([['a', 'b']])],
  ['a Headers object of the Fetch API', new Headers({ a: 'b' })],
  ['a list of pairs', [['a', 'b']]],
  ['an iterator', new Map([['a', 'b']]).entries()],
])('headers may be %s', async (_, given) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  await client.producer().send('t', { value: 'x', headers: given })
  for await (const { headers } of client.consumer({ from: 'earliest' }).subscribe('t')) {
    expect(headers).toEqual([{ name: 'a', value: utf8('b') }])
    break
  }
})
