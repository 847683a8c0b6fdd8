/** Tests `consumer.run` in a group: concurrency, commits, retries and dead letters. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { serde } from '../../../../src/client/serde.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'

const jobs = { name: 'jobs', key: serde.string, value: serde.string }

async function fill(client: Client, values: readonly string[]): Promise<void> {
  const producer = client.producer()
  // The key is the first letter.
  for (const value of values) await producer.send(jobs, { key: value.charAt(0), value })
  await producer.close()
}

test('run handles different keys concurrently and each key in order, and commits everything when its signal aborts', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  const values = Array.from({ length: 30 }, (_, index) => `${'abc'.charAt(index % 3)}${index}`)
  await fill(client, values)
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const stop = new AbortController()
  const seen: string[] = []
  let working = 0
  let workingMax = 0
  const running = consumer.run(
    jobs,
    async ({ value }) => {
      workingMax = Math.max(workingMax, ++working)
      await cluster.advance(value.startsWith('a') ? 50 : 10)
      seen.push(value)
      working -= 1
    },
    { signal: stop.signal, concurrency: { by: 'key' } },
  )
  await cluster.waitUntil(() => seen.length === 30)
  stop.abort()
  await running
  expect(workingMax).toBe(3)
  for (const key of 'abc') {
    const ofKey = (value: string): boolean => value.startsWith(key)
    expect(seen.filter(ofKey)).toEqual(values.filter(ofKey))
  }
  expect(consumer.committed({ topic: 'jobs', partition: 0 })).toBe(30)
})

test('commits do not pass a record that is still being handled', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  await fill(client, ['a0', 'b1', 'c2', 'a3'])
  const consumer = client.consumer({ group: 'g', from: 'earliest', commitIntervalMs: 100 })
  const stop = new AbortController()
  const seen: string[] = []
  const held = new AbortController()
  const running = consumer.run(
    jobs,
    async ({ value }) => {
      seen.push(value)
      if (value === 'b1') await once(held.signal, 'abort')
    },
    { signal: stop.signal, concurrency: { by: 'key' } },
  )
  await cluster.waitUntil(() => seen.length === 4)
  await cluster.advance(1000)
  expect(consumer.committed({ topic: 'jobs', partition: 0 })).toBe(1)
  held.abort()
  await cluster.waitUntil(() => consumer.committed({ topic: 'jobs', partition: 0 }) === 4)
  stop.abort()
  await running
})

test('a failing record is retried, then dead-lettered with the details of the failure', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.admin.createTopic('jobs.dlq', { partitions: 1 })
  await fill(client, ['a', 'bad', 'c'])
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const stop = new AbortController()
  const attempts: string[] = []
  const running = consumer.run(
    jobs,
    ({ value }, { attempt }) => {
      attempts.push(`${value}${attempt}`)
      if (value === 'bad') throw new Error('no such customer')
    },
    { signal: stop.signal, retry: { attempts: 3 }, deadLetter: 'jobs.dlq' },
  )
  await cluster.waitUntil(() => attempts.includes('c1'))
  stop.abort()
  await running
  expect(attempts).toEqual(['a1', 'bad1', 'bad2', 'bad3', 'c1'])
  for await (const deadLetter of client.consumer({ from: 'earliest' }).subscribe('jobs.dlq')) {
    expect(textOf(deadLetter.value ?? utf8(''))).toBe('bad')
    const headers = deadLetter.headers.map(({ name, value }) => [name, textOf(value ?? utf8(''))])
    expect(Object.fromEntries(headers)).toEqual({
      'dead-letter-reason': 'no such customer',
      'dead-letter-topic': 'jobs',
      'dead-letter-partition': '0',
      'dead-letter-offset': '1',
      'dead-letter-attempts': '3',
      'dead-letter-stack': expect.stringMatching(/^Error: no such customer\n +at /) as unknown,
      'dead-letter-group': 'g',
    })
    break
  }
})

test('without a failure policy, run rejects with the error, and the record is redelivered', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  await fill(client, ['a', 'bad', 'c'])
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const failing = consumer.run(jobs, ({ value }) => {
    if (value === 'bad') throw new Error('not today')
  })
  const error: unknown = await failing.catch((cause: unknown) => cause)
  if (!(error instanceof SluiceError)) expect.fail(String(error))
  expect(error.code).toBe('HANDLER_FAILED')
  expect(error.message).toContain('jobs-0 at offset 1, tried once: not today')
  expect(consumer.committed({ topic: 'jobs', partition: 0 })).toBe(1)
  const seen: string[] = []
  const stop = new AbortController()
  const again = consumer.run(jobs, ({ value }) => seen.push(value), { signal: stop.signal })
  await cluster.waitUntil(() => seen.length === 2)
  stop.abort()
  await again
  expect(seen).toEqual(['bad', 'c'])
  const missing = consumer.run(jobs, () => undefined, { deadLetter: 'nowhere' })
  await expect(missing).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

// Found by seed 3305459932 of the `groups` scenario.
test('a record that is waiting for a handler when its partition is lost is left to the next owner', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 2 })
  const producer = client.producer()
  for (const partition of [0, 1])
    await producer.send(jobs, { partition, key: 'k', value: `of ${partition}` })
  await producer.close()
  let isEvicted = false
  const evicted = interceptedClient(cluster, async (api, forward) => {
    if (!isEvicted || api !== 'consumer-group-heartbeat') return forward()
    isEvicted = false
    return { ok: false, code: 'UNKNOWN_MEMBER_ID', message: 'the session has ended' }
  })
  const lost: string[] = []
  const consumer = evicted.consumer({
    group: 'g',
    from: 'earliest',
    onEvent: ({ type }) => {
      if (type === 'lost') lost.push(type)
    },
  })
  const started: string[] = []
  const held = new AbortController()
  const running = consumer.run(
    jobs,
    async ({ value }) => {
      started.push(value)
      if (started.length === 1) await once(held.signal, 'abort')
    },
    { concurrency: { by: 'partition', max: 1 } },
  )
  await cluster.waitUntil(() => started.length === 1)
  await cluster.advance(100) // the record of the other partition waits for the handler by now
  isEvicted = true
  await cluster.waitUntil(() => lost.length === 1)
  held.abort()
  await cluster.waitUntil(() => started.length >= 3)
  await cluster.advance(1000)
  const waited = started[0] === 'of 0' ? 'of 1' : 'of 0'
  expect(started.filter((value) => value === waited)).toEqual([waited])
  await evicted.close()
  await running
})

test('run works although its check of permissions fails', async () => {
  await using cluster = await startCluster(1)
  const requested: string[] = []
  await using client = interceptedClient(cluster, async (api, forward) => {
    requested.push(api)
    return api === 'check-rights'
      ? { ok: false, code: 'UNKNOWN_SERVER_ERROR', message: 'The check failed.' }
      : forward()
  })
  await client.admin.createTopic('jobs', { partitions: 1 })
  await fill(client, ['a'])
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const seen: string[] = []
  await consumer.run(jobs, async ({ value }) => {
    seen.push(value)
    await consumer.close()
  })
  expect(seen).toEqual(['a'])
  expect(requested.filter((api) => api === 'check-rights')).toHaveLength(1)
})
