/**
 * Tests queue workers in edge cases: tracing headers, recreated topics, schema registry outages, large batches and
 * shutdown.
 */
import { channel } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../../../../src/app/sdk/client.ts'
import { type SendMessage, serde, topic } from '../../../../../src/app/sdk/index.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type ShareFetchResponse } from '../../../../../src/features/queues/core/api/share-groups.ts'
import { batchHeaderBytes } from '../../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import {
  type Interceptor,
  interceptedClient,
  startCluster,
  interceptedTransport,
  warningsTo,
} from '../../../client/start-cluster.ts'
import { fill, group, jobs, numbers } from './jobs.ts'

const quiet = { logger: warningsTo(() => undefined) }

test.each([
  ['a tracer adds a header to its retry', undefined, { traceparent: 'of the retry' }],
  ['its timestamp is in microseconds', 1_700_000_000_000_000, {}],
])('a record returns from the retry topic unchanged when %s', async (_, timestampMs, added) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client(quiet)
  const config = { 'message.timestamp.after.max.ms': String(Number.MAX_SAFE_INTEGER) }
  await client.admin.createTopic('jobs', { partitions: 1, config })
  await client
    .producer()
    .send(jobs, { value: 'bad', ...(timestampMs !== undefined && { timestampMs }) })
  const trace = (message: unknown): void => {
    Object.assign((message as SendMessage).headers, added)
  }
  channel('sluice:producer:send').subscribe(trace)
  onTestFinished(() => {
    channel('sluice:producer:send').unsubscribe(trace)
  })
  const attempts: { record: unknown; attempt: number }[] = []
  const queue = client.queue(jobs, group)
  await queue.run(
    async (record, { attempt }) => {
      if (attempts.push({ record, attempt }) === 1) throw new Error('no good')
      await queue.close()
    },
    { retry: { attempts: 2, backoff: { initialMs: 122_000, maxMs: 122_000 } } },
  )
  expect(attempts[1]).toEqual({ record: attempts[0]?.record, attempt: 2 })
})

test('a worker that started at the end misses nothing when its topic is recreated', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client(quiet)
  await fill(client, ['old'])
  let isDisconnected = false
  await using worker = interceptedClient(
    cluster,
    async (api, forward) =>
      isDisconnected && api === 'share-fetch'
        ? reject('BROKER_NOT_AVAILABLE', 'cut off')
        : forward(),
    quiet,
  )
  const seen: string[] = []
  const queue = worker.queue(jobs, { ...group, from: 'latest' })
  const running = queue.run(({ value }) => seen.push(value))
  await cluster.advance(2000)
  isDisconnected = true
  await client.admin.deleteTopic('jobs')
  await client.admin.createTopic('jobs', { partitions: 2 })
  await using sender = cluster.client()
  await sender.producer().send(jobs, { value: 'new', partition: 1 })
  await cluster.advance(3000)
  isDisconnected = false
  await cluster.advance(5000)
  await queue.close()
  await running
  expect(seen).toEqual(['new'])
})

test('a record in flight to a stopping worker goes to another worker at once, without using an attempt', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await fill(client, ['slow'])
  const stop = new AbortController()
  let isBusy = false
  await using leaving = interceptedClient(cluster, async (api, forward) => {
    const response = await forward()
    const shared =
      api === 'share-fetch' && response.ok ? (response.value as ShareFetchResponse) : undefined
    if (isBusy && shared?.partitions[0]?.acquired.length === 1) {
      stop.abort()
      await cluster.advance(10)
    }
    return response
  })
  const first = leaving.queue(jobs, { ...group, lockMs: 5000 }).run(
    async () => {
      isBusy = true
      await cluster.advance(10_000)
    },
    { concurrency: 2, signal: stop.signal },
  )
  await cluster.waitUntil(() => isBusy)
  await client.producer().send(jobs, { value: 'late' })
  await cluster.waitUntil(() => stop.signal.aborted)
  const sinceMs = cluster.nowMs()
  const next = client.queue(jobs, group)
  let found: unknown
  await next.run(async ({ value }, { attempt }) => {
    found = { value, attempt, isSoon: cluster.nowMs() - sinceMs < 1000 }
    await next.close()
  })
  await first
  expect(found).toEqual({ value: 'late', attempt: 1, isSoon: true })
})

test('a worker that waits for the schema registry holds no records, so they lose no attempt and are not redelivered once done', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 2 })
  const typed = topic('jobs', { value: serde.avro('string') })
  await client.producer().sendMany(
    typed,
    numbers(2).map((value, partition) => ({ value, partition })),
  )
  let isUnavailable = true
  const warnings: string[] = []
  await using waiting = interceptedClient(
    cluster,
    async (api, forward) =>
      isUnavailable && api === 'get-schema'
        ? reject('COORDINATOR_NOT_AVAILABLE', 'no registry')
        : forward(),
    { logger: warningsTo((...line) => warnings.push(JSON.stringify(line))) },
  )
  const seen: string[] = []
  const stop = new AbortController()
  const work = async (on: typeof client): Promise<void> =>
    on.queue(typed, group).run(({ value }, { attempt }) => seen.push(`${value}/${attempt}`), {
      concurrency: 2,
      signal: stop.signal,
    })
  const runs = [work(waiting)]
  await cluster.advance(20_000)
  runs.push(work(client))
  await cluster.advance(2000)
  isUnavailable = false
  await cluster.advance(5000)
  stop.abort()
  await Promise.all(runs)
  expect(seen.sort()).toEqual(['0/1', '1/1'])
  expect(warnings.join()).toContain('no registry')
})

test.each(['onFailure', 'catch'])(
  'a record that refers to an unknown topic ends the run, and the error names the record and the fix: %s',
  async (mode) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client(quiet)
    await fill(client, ['absent', 'replies'])
    await client.admin.createTopic('replies', { partitions: 1 })
    const producer = client.producer()
    const reply = async ({ value }: { value: string }): Promise<unknown> =>
      producer.send(value, { value: 'done' })
    const queue = client.queue(jobs, group)
    const options = { deadLetter: 'dead', retry: { attempts: 1 } }
    await expect(queue.run(reply, options)).rejects.toMatchObject({
      code: 'HANDLER_FAILED',
      message: expect.stringMatching(/jobs-0 at offset 0.*catch the error.*onFailure/) as unknown,
      cause: { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
    })
    const throwRecordError = (): never => {
      throw new Error('no such replyTo')
    }
    const running =
      mode === 'catch'
        ? queue.run(async (record) => reply(record).catch(throwRecordError), options)
        : queue.run(reply, { ...options, onFailure: () => 'dead-letter' })
    await using consumer = client.consumer({ from: 'earliest' })
    for await (const { value } of consumer.subscribe({ ...jobs, name: 'dead' })) {
      expect(value).toBe('absent')
      break
    }
    await cluster.advance(2000)
    await queue.close()
    await running
    const { partitions } = await client.admin.groups.describe('g')
    expect(partitions).toMatchObject([{ lag: 0, shared: { dead: 1 } }])
  },
)

test('a worker decompresses a limited part of a response and retains only its record of a large batch, without using attempts', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 2 })
  const producer = client.producer({ compression: 'gzip' })
  const pair = ['a', 'b'].map((deadLetter) => ({ value: deadLetter.repeat(200) }))
  for (const partition of [0, 0, 0, 1, 1, 1]) {
    await producer.sendMany(
      'jobs',
      pair.map((record) => ({ ...record, partition })),
    )
    await producer.flush()
  }
  // The simulated codec is too slow for 60 MiB, so the batches only get their size when they are decompressed.
  const records = [1, 10_000_000].map((size) => ({ value: new Uint8Array(size), timestampMs: 1 }))
  const plain = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) }).subarray(
    batchHeaderBytes,
  )
  const { cluster: nodes, clientPorts } = cluster.parts()
  const { transport, compressor, ...ports } = clientPorts()
  const decompressedPerResponse: number[] = []
  const decompress = async (): Promise<Uint8Array> => {
    decompressedPerResponse.push((decompressedPerResponse.pop() ?? 0) + 1)
    return Promise.resolve(plain)
  }
  const interceptor: Interceptor = async (api, forward) => {
    const response = await forward()
    if (api === 'share-fetch') decompressedPerResponse.push(0)
    return response
  }
  await using worker = new Client(
    { bootstrap: nodes.bootstrap().map(({ host, port }) => `${host}:${port}`) },
    {
      ...ports,
      transport: interceptedTransport(transport, interceptor),
      compressor: { ...compressor, decompress },
    },
  )
  const seen = new Set<string>()
  const extraBytes: number[] = []
  const queue = worker.queue(topic('jobs', { value: serde.bytes }), group)
  await queue.run(
    async ({ partition, offset: at, value }, { attempt }) => {
      extraBytes.push(value.buffer.byteLength - value.length)
      if (seen.add(`${partition}/${at}/${attempt}`).size === 12) await queue.close()
    },
    { concurrency: 32 },
  )
  expect([...seen].sort()).toEqual([0, 1].flatMap((of) => numbers(6).map((at) => `${of}/${at}/1`)))
  expect.soft(Math.max(...decompressedPerResponse)).toBe(2)
  expect(Math.max(...extraBytes)).toBeLessThan(100)
})
