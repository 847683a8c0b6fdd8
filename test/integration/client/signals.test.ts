/**
 * Tests the abort signals that callers pass in: they work even if already aborted, and no listener remains after the
 * call.
 */
import { getEventListeners } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Client } from '../../../src/app/sdk/client.ts'
import { utf8 } from '../../../src/base/bytes.ts'
import { startCluster, warningsTo } from './start-cluster.ts'

test('a subscription that fails to start leaves no listener on its signal', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { signal } = new AbortController()
  const reading = client.consumer().subscribe('missing', { signal })
  await expect(reading.next()).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  expect(getEventListeners(signal, 'abort')).toEqual([])
})

test('a record sent with an already aborted signal is not written', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('given-up', { partitions: 1 })
  const producer = client.producer()
  const record = { value: utf8('x') }
  await producer.send('given-up', record)
  const options = { signal: AbortSignal.abort() }
  const rejected = { code: 'CANCELLED', outcome: 'refused' }
  await expect(producer.send('given-up', record, options)).rejects.toMatchObject(rejected)
  await expect(producer.sendMany('given-up', [record], options)).rejects.toMatchObject(rejected)
  expect((await producer.send('given-up', record)).offset).toBe(1)
})

const fail = (): never => {
  throw new Error('not yet')
}
const retry = { attempts: 99, backoff: { initialMs: 5000, maxMs: 5000 } }

/** Ways to make many operations wait on one signal. The topic has 16 partitions, with 32 keys in the first. */
const waiters: Readonly<Record<string, (client: Client, signal: AbortSignal) => Promise<unknown>>> =
  {
    'a run with many partitions': async (client, signal) =>
      client.consumer({ group: 'g' }).run('t', () => undefined, { signal }),
    'a run whose keys await a retry': async (client, signal) =>
      client
        .consumer({ group: 'g', from: 'earliest' })
        .run('t', fail, { signal, retry, concurrency: { by: 'key' } }),
    'a queue': async (client, signal) =>
      client.queue('t', { group: 'g' }).run(fail, { signal, retry, concurrency: 32 }),
  }

test.each(Object.entries(waiters))(
  '%s adds at most ten listeners to any abort signal',
  async (_, wait) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client({ logger: warningsTo(() => undefined) })
    await client.admin.createTopic('t', { partitions: 16 })
    const records = Array.from({ length: 32 }, (_, n) => ({
      key: `${n}`,
      value: 'x',
      partition: 0,
    }))
    await client.producer().sendMany('t', records)
    const added = vi.spyOn(AbortSignal.prototype, 'addEventListener')
    onTestFinished(() => {
      added.mockRestore()
    })
    const stop = new AbortController()
    const waiting = wait(client, stop.signal)
    await cluster.advance(2000)
    const signals = new Set(added.mock.contexts as AbortSignal[])
    const counts = Array.from(signals, (signal) => getEventListeners(signal, 'abort').length)
    stop.abort()
    await waiting
    expect(Math.max(...counts)).toBeLessThanOrEqual(10)
    expect(getEventListeners(stop.signal, 'abort')).toEqual([])
  },
)
