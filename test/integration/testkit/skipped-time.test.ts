/** Checks that a long `advance` skips idle time, and that whatever is due in that time still happens when it is due. */
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { type Client, type QueuedRecord, serde, topic } from '../../../src/app/sdk/index.ts'
import { recordOf, TestCluster } from '../../../src/testkit/index.ts'
import { StreamsBuilder } from '../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { Notifier } from '../../../src/runtime/notifier.ts'
import { StreamsApp } from '../../../src/features/streams/client/streams-app.ts'
import { SimScheduler } from '../../../src/testkit/sim/runtime/sim-scheduler.ts'
import { sample } from '../../sample.ts'

const minuteMs = 60_000
const hourMs = 60 * minuteMs
const dayMs = 24 * hourMs
const jobs = topic('jobs', { key: serde.string, value: serde.string })

/** Starts a cluster with the topic `jobs`, and collects the brokers' warnings. */
async function start(brokers: number, settings = {}) {
  const warnings: string[] = []
  const warn = (_: unknown, event: string) => warnings.push(event)
  const logger = { debug: () => undefined, info: () => undefined, warn, error: warn }
  const cluster = await TestCluster.start({ brokers, seed: 1, fullSpeed: true, settings, logger })
  const client = cluster.client({ logger })
  await client.admin.createTopic('jobs', { partitions: 1 })
  const startMs = cluster.nowMs()
  /** Whole seconds since the start. */
  const seconds = () => Math.floor((cluster.nowMs() - startMs) / 1000)
  const close = async () => cluster.close()
  return { cluster, client, warnings, startMs, seconds, [Symbol.asyncDispose]: close }
}

/** Advances time, and returns the number of events that were simulated. */
async function eventsOf(cluster: TestCluster, ms: number, options = {}): Promise<number> {
  const { scheduler } = cluster.parts().cluster
  if (!(scheduler instanceof SimScheduler)) throw new Error('the clock is not virtual')
  const [countBefore, beforeMs] = [scheduler.eventCount(), cluster.nowMs()]
  await cluster.advance(ms, options)
  expect(cluster.nowMs() - beforeMs).toBe(ms)
  return scheduler.eventCount() - countBefore
}

type Handler = (record: { readonly value: string }) => unknown
const readers = {
  worker: async (client: Client, handler: Handler, options = {}) =>
    client.queue(jobs, { group: 'workers', from: 'earliest' }).run(handler, options),
  consumer: async (client: Client, handler: Handler, options = {}) =>
    client.consumer({ group: 'readers', from: 'earliest' }).run(jobs, handler, options),
}

/** Runs a worker and a consumer, and returns what each has handled and when. */
function attach(client: Client, seconds: () => number) {
  const seen = { worker: [] as string[], consumer: [] as string[] }
  const runs = (['worker', 'consumer'] as const).map(async (name) =>
    readers[name](client, ({ value }) => seen[name].push(`${value} at ${seconds()}`)),
  )
  return { seen, ended: Promise.all(runs) }
}

test.each(sample([1, 3]))(
  'with %i brokers, reminders are handled when due, and no session notices',
  async (brokers) => {
    await using started = await start(brokers)
    const { cluster, client, seconds, startMs, warnings } = started
    const { seen, ended } = attach(client, seconds)
    const producer = client.producer()
    await producer.send(jobs, { value: 'noon', deliverAtMs: startMs + dayMs / 2 })
    await cluster.advance(startMs + 10_000 - cluster.nowMs())
    await producer.send(jobs, { value: 'tomorrow', delayMs: dayMs })
    const members = async () => (await client.admin.groups.describe('readers')).members
    const before = await members()
    const events = [await eventsOf(cluster, dayMs - minuteMs)]
    expect(seen.worker).toEqual(['noon at 43200'])
    events.push(await eventsOf(cluster, hourMs))
    const expected = ['noon at 43200', 'tomorrow at 86410']
    expect(seen).toEqual({ worker: expected, consumer: expected })
    expect(await members()).toMatchObject(before.map(({ memberId }) => ({ memberId })))
    expect(warnings).toEqual([])
    expect(Math.max(...events)).toBeLessThan(5000 * brokers)
    await client.close()
    await ended
  },
)

test.each(sample([1, 3]))(
  'with %i brokers, every occurrence in a week of an hourly schedule is handled when due',
  async (brokers) => {
    await using started = await start(brokers)
    const { cluster, client, seconds, warnings } = started
    const { seen, ended } = attach(client, seconds)
    await client.admin.schedules.upsert(jobs, 'hourly', { cron: '0 * * * *', value: 'tick' })
    const firstInSeconds = (hourMs - (started.startMs % hourMs)) / 1000
    const events = await eventsOf(cluster, 7 * dayMs)
    const expected = Array.from(
      { length: 7 * 24 },
      (_, hour) => `tick at ${Math.floor(firstInSeconds) + hour * 3600}`,
    )
    expect(seen).toEqual({ worker: expected, consumer: expected })
    expect(warnings).toEqual([])
    expect(events).toBeLessThan(20_000 * brokers)
    await client.close()
    await ended
  },
)

test.each([
  ['worker', 20_000],
  ['worker', hourMs],
  ['consumer', hourMs],
] as const)('a %s retries after a backoff of %i ms', async (reader, backoffMs) => {
  await using started = await start(1)
  const { cluster, client, seconds } = started
  const attempts: number[] = []
  const retry = { attempts: 3, backoff: { initialMs: backoffMs, maxMs: backoffMs } }
  const handler = () => {
    if (attempts.push(seconds()) < 3) throw new Error('not yet')
  }
  const running = readers[reader](client, handler, { retry })
  await client.producer().send(jobs, { value: 'a', delayMs: hourMs })
  expect(await eventsOf(cluster, dayMs)).toBeLessThan(10_000)
  expect(attempts).toHaveLength(3)
  for (const index of [1, 2]) {
    const waitedMs = 1000 * ((attempts[index] ?? NaN) - (attempts[index - 1] ?? NaN))
    expect(waitedMs).toBeGreaterThanOrEqual(backoffMs / 2 - 1000) // backoffs have jitter
    expect(waitedMs).toBeLessThanOrEqual(backoffMs * 1.25 + 5000)
  }
  await client.close()
  await running
})

test.each(['worker', 'consumer'] as const)(
  'no time is skipped while the handler of a %s runs',
  async (reader) => {
    await using started = await start(1)
    const { cluster, client, seconds, startMs } = started
    const ends: number[] = []
    const running = readers[reader](client, async () => {
      const endAtMs = cluster.nowMs() + 2000
      while (cluster.nowMs() < endAtMs) await setImmediate()
      ends.push(seconds())
    })
    await client.producer().send(jobs, { value: 'a', deliverAtMs: startMs + hourMs })
    await cluster.advance(dayMs)
    expect(ends).toHaveLength(1)
    expect(ends[0]).toBeLessThan(3610)
    await client.close()
    await running
  },
)

test('the rate limit of a worker counts skipped time, and delays jobs by its interval', async () => {
  await using started = await start(1)
  const { cluster, client, seconds, startMs } = started
  const starts: number[] = []
  const rateLimit = { max: 2, intervalMs: 20_000 }
  const running = readers.worker(client, () => starts.push(seconds()), { rateLimit })
  const producer = client.producer()
  for (const hours of [1, 2, 2, 2])
    await producer.send(jobs, { value: 'a', deliverAtMs: startMs + hours * hourMs })
  await cluster.advance(3 * hourMs)
  expect(starts).toEqual([3600, 7200, 7200, 7220])
  await client.close()
  await running
})

test('records, committed offsets, transactions and producers expire in skipped time', async () => {
  await using started = await start(1, { 'offsets.retention.minutes': 10_080 })
  const { cluster, client } = started
  const { admin } = client
  await admin.createTopic('other', { partitions: 1 })
  const producer = client.producer()
  await producer.send(jobs, { value: 'old' })
  await using consumer = client.consumer({ group: 'gone', from: 'earliest' })
  for await (const record of consumer.subscribe(jobs)) {
    await record.commit()
    break
  }
  await consumer.close()
  const finish = new Notifier()
  const open = client.producer({ transactionalId: 'open' }).transaction(async (transaction) => {
    await transaction.send('other', { value: 'a' })
    await finish.wait()
  })
  const state = async () => ({
    start: (await admin.listOffsets('jobs', { type: 'earliest' }))[0]?.offset,
    groups: (await admin.groups.list()).length,
    transactions: (await admin.transactions.list()).map((each) => each.state),
    producers: [...(cluster.parts().cluster.nodes[0]?.node?.internals().hosted() ?? [])]
      .filter(({ topicName }) => topicName === 'jobs')
      .flatMap(({ producers }) => producers.describe()).length,
  })
  await cluster.advance(hourMs)
  expect(await state()).toEqual({
    start: 0,
    groups: 1,
    transactions: ['complete-abort'],
    producers: 1,
  })
  await cluster.advance(7 * dayMs - 2 * hourMs)
  expect(await state()).toEqual({
    start: 0,
    groups: 1,
    transactions: ['complete-abort'],
    producers: 0,
  })
  await cluster.advance(4 * hourMs)
  expect(await state()).toEqual({ start: 1, groups: 0, transactions: [], producers: 0 })
  finish.notify()
  await expect(open).rejects.toThrow()
  await producer.send(jobs, { value: 'new' })
})

test('a failover that is due happens before any time is skipped', async () => {
  await using started = await start(3)
  const { cluster, client, seconds, startMs } = started
  const { seen, ended } = attach(client, seconds)
  await client.producer().send(jobs, { value: 'a', deliverAtMs: startMs + hourMs })
  cluster.pause(await cluster.leaderOf(jobs))
  expect(await eventsOf(cluster, dayMs)).toBeLessThan(50_000)
  expect(seen).toEqual({ worker: ['a at 3600'], consumer: ['a at 3600'] })
  await client.close()
  await ended
})

test('a Streams application misses no punctuation', async () => {
  await using started = await start(1)
  const { cluster, client } = started
  let count = 0
  const builder = new StreamsBuilder()
  builder.stream(jobs).process((context) => {
    context.schedule({ everyMs: 3000, time: 'wall-clock' }, () => (count += 1))
    return () => undefined
  })
  const app = new StreamsApp(client, builder.build(), { applicationId: 'ticks' })
  await app.start()
  await cluster.advance(303_000)
  expect(count).toBeGreaterThanOrEqual(100)
  await app.close()
})

test('with skipIdle: false, all of the time is simulated', async () => {
  await using started = await start(1)
  const skipping = await eventsOf(started.cluster, 6 * minuteMs)
  const simulating = await eventsOf(started.cluster, 6 * minuteMs, { skipIdle: false })
  expect(simulating).toBeGreaterThan(4 * skipping)
})

test('recordOf builds a record for a queue handler', () => {
  const handler = ({ id, value }: QueuedRecord<string, string>) => `${id} ${value}`
  expect(handler(recordOf(jobs, { value: 'a', offset: 7 }))).toBe('jobs:0:7 a')
  expect(handler(recordOf(jobs, { value: 'a', id: 'job-1' }))).toBe('job-1 a')
})
