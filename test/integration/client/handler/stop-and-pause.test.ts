/**
 * Checks, for every consumption mode, that no handler starts after a stop or a pause, and that a paused consumer can
 * resume.
 */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { type QueueRunOptions } from '../../../../src/features/queues/client/worker/queue-options.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'

const recordCount = 60

/** Called for each record. Resolves when the record has been processed. */
type Work = (record: { readonly partition: number }) => Promise<void>

/** The consumption modes. Each function settles when its consumption ends. */
const modes: Readonly<
  Record<
    string,
    (
      parts: { readonly consumer: GroupConsumer; readonly client: Client },
      work: Work,
      signal: AbortSignal,
    ) => Promise<void>
  >
> = {
  'run by partition': async ({ consumer }, work, signal) => consumer.run('t', work, { signal }),
  'run by key': async ({ consumer }, work, signal) =>
    consumer.run('t', work, { signal, concurrency: { by: 'key' } }),
  'run with one handler at a time': async ({ consumer }, work, signal) =>
    consumer.run('t', work, { signal, concurrency: { by: 'key', max: 1 } }),
  'run with failing attempts': async ({ consumer }, work, signal) => {
    const failing = async (record: Parameters<Work>[0]): Promise<void> => {
      await work(record)
      throw new Error('not yet')
    }
    const retry = { attempts: 99, backoff: { initialMs: 20, maxMs: 20 } }
    return consumer.run('t', failing, { signal, retry })
  },
  'run in transactions': async ({ consumer, client }, work, signal) => {
    const transaction = client.producer({ transactionalId: 'x' })
    return consumer.run('t', work, { signal, transaction })
  },
  records: async ({ consumer }, work, signal) => {
    for await (const record of consumer.subscribe('t', { signal })) {
      await work(record)
      record.done()
    }
  },
  batches: async ({ consumer }, work, signal) => {
    for await (const batch of consumer.batches('t', { signal, recordCountMax: 1 })) {
      await work(batch)
      batch.done()
    }
  },
}

/** The ways to stop. `resume` undoes a pause. */
const stops: Readonly<
  Record<
    string,
    {
      readonly stop: (consumer: GroupConsumer, signal: AbortController, client: Client) => void
      readonly resume?: (consumer: GroupConsumer) => void
    }
  >
> = {
  signal: {
    stop: (_, signal) => {
      signal.abort()
    },
  },
  close: {
    stop: (consumer) => {
      consumer.close().catch(() => undefined)
    },
  },
  'close of the client': {
    stop: (_consumer, _signal, client) => {
      client.close().catch(() => undefined)
    },
  },
  pause: {
    stop: (consumer) => {
      consumer.pause()
    },
    resume: (consumer) => {
      consumer.resume()
    },
  },
  'pause of the partition': {
    stop: (consumer) => {
      const partitions = consumer.assignment()
      consumer.pause(partitions.length > 0 ? partitions : undefined)
    },
    resume: (consumer) => {
      consumer.resume()
    },
  },
}

/**
 * When the stop happens, as the number of handlers started before it: before the member has a partition, or inside a
 * handler.
 */
const moments: Readonly<Record<string, number>> = { 'at once': 0, 'while it works': 3 }

/** The requests with which a member initializes its partitions: topic metadata, committed offsets and start offsets. */
const lookupApis: readonly ApiName[] = ['metadata', 'fetch-offsets', 'list-offsets']

/** Returns a client that calls `stop` while the first response to `api` is in flight. */
function clientThatStops(cluster: TestCluster, api: string, stop: () => void): Client {
  let isStopped = false
  return interceptedClient(cluster, async (requestedApi, forward) => {
    const response = await forward()
    if (requestedApi !== api || isStopped) return response
    isStopped = true
    stop()
    return response
  })
}

async function startWithRecords(partitions = 1): Promise<TestCluster> {
  const cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('t', { partitions })
  const keys = Array.from({ length: recordCount }, (_, index) =>
    index % 4 === 0 ? 'ann' : `${index}`,
  )
  const producer = client.producer()
  await producer.sendMany(
    't',
    keys.map((key) => ({ key, value: key })),
  )
  await producer.flush()
  return cluster
}

test.each(Object.keys(modes))('%s: no handler starts after a stop', async (mode) => {
  await using cluster = await startWithRecords()
  let groupCount = 0
  for (const [name, { stop, resume }] of Object.entries(stops))
    for (const [moment, startedCount] of Object.entries(moments)) {
      await using client = cluster.client()
      const consumer = client.consumer({ group: `g${groupCount++}`, from: 'earliest' })
      const signal = new AbortController()
      let count = 0
      const work: Work = async () => {
        count += 1
        if (count === startedCount) stop(consumer, signal, client)
        await cluster.advance(5)
      }
      const reading = modes[mode]?.({ consumer, client }, work, signal.signal)
      const ended = reading?.catch(() => undefined)
      if (startedCount === 0) stop(consumer, signal, client)
      else await cluster.waitUntil(() => count >= startedCount)
      const atStopCount = startedCount
      await cluster.advance(3000)
      expect([name, moment, count]).toEqual([name, moment, atStopCount])
      if (resume !== undefined) {
        resume(consumer)
        await cluster.waitUntil(() => count > atStopCount)
      }
      signal.abort()
      await ended
      await consumer.close()
    }
})

test.each(Object.keys(modes))(
  '%s: no handler starts after a stop during a lookup',
  async (mode) => {
    await using cluster = await startWithRecords()
    // Each case has a separate group, so that all of them share one wait.
    const cases = Object.entries(stops).flatMap(([name, { stop, resume }]) =>
      lookupApis.map(async (api) => {
        const state = { isStopped: false, count: 0 }
        const signal = new AbortController()
        await using client: Client = clientThatStops(cluster, api, () => {
          state.isStopped = true
          stop(consumer, signal, client)
        })
        const consumer = client.consumer({ group: `${name} ${api}`, from: 'earliest' })
        const work: Work = async () => {
          state.count += 1
          await cluster.advance(5)
        }
        const ended = modes[mode]?.({ consumer, client }, work, signal.signal).catch(
          () => undefined,
        )
        await cluster.waitUntil(() => state.isStopped)
        await cluster.advance(3000)
        expect([name, api, state.count]).toEqual([name, api, 0])
        resume?.(consumer)
        await cluster.waitUntil(() => resume === undefined || state.count > 0)
        signal.abort()
        await ended
      }),
    )
    await Promise.all(cases)
  },
)

test.each(Object.entries(stops))(
  'a batch that is still filling is not delivered after a stop: %s',
  async (_, { stop }) => {
    await using cluster = await startWithRecords()
    await using client = cluster.client()
    const consumer = client.consumer({ group: 'g', from: 'earliest' })
    const signal = new AbortController()
    const batchOptions = { recordCountMax: 2 * recordCount, waitMsMax: 2000, signal: signal.signal }
    let count = 0
    const read = async (): Promise<void> => {
      for await (const _ of consumer.batches('t', batchOptions)) count += 1
    }
    const ended = read().catch(() => undefined)
    await cluster.waitUntil(() =>
      consumer.assignment().some((at) => consumer.lag(at) === recordCount),
    )
    await cluster.advance(100)
    stop(consumer, signal, client)
    await cluster.advance(3000)
    expect(count).toBe(0)
    signal.abort()
    await ended
  },
)

test.each(Object.keys(modes))(
  '%s: no handler starts on a partition that another member owns',
  async (mode) => {
    await using cluster = await startWithRecords(2)
    await using client = cluster.client()
    const signal = new AbortController()
    const group = { group: 'g', from: 'earliest' } as const
    const [consumer, other] = [client.consumer(group), client.consumer(group)]
    const started: number[] = []
    const late: number[] = []
    const work: Work = async ({ partition }) => {
      started.push(partition)
      if (other.assignment().some((topicPartition) => topicPartition.partition === partition))
        late.push(partition)
      await cluster.advance(1000)
    }
    const first = modes[mode]?.({ consumer, client }, work, signal.signal).catch(() => undefined)
    await cluster.waitUntil(() => started.length > 0)
    const second = other.run('t', () => undefined, { signal: signal.signal })
    await cluster.waitUntil(() => other.assignment().length > 0)
    await cluster.advance(10_000)
    signal.abort()
    await Promise.all([first, second])
    expect(late).toEqual([])
  },
)

/** A queue learns its partitions from the metadata and its first heartbeat, and has records once it has fetched. */
const queueMoments = { ...moments, metadata: 0, 'share-group-heartbeat': 0, 'share-fetch': 0 }

/** A queue cannot be paused, because its records would go to other workers. */
test.each<[string, QueueRunOptions]>([
  ['a queue', {}],
  ['a queue with many handlers', { concurrency: 8 }],
  [
    'a queue whose attempts fail',
    { retry: { attempts: 99, backoff: { initialMs: 20, maxMs: 20 } } },
  ],
])('%s: no handler starts after a stop', async (mode, options) => {
  await using cluster = await startWithRecords()
  for (const name of ['signal', 'close', 'close-of-client'])
    for (const [moment, startedCount] of Object.entries(queueMoments)) {
      await using client = clientThatStops(cluster, moment, () => {
        stop()
      })
      const queue = client.queue('t', { group: `${name} ${moment}` })
      const signal = new AbortController()
      const stop = (): void => {
        if (name === 'signal') signal.abort()
        else (name === 'close' ? queue : client).close().catch(() => undefined)
      }
      let count = 0
      const work: Work = async () => {
        if (++count === startedCount) stop()
        await cluster.advance(5)
        if (mode.endsWith('fail')) throw new Error('not yet')
      }
      const running = queue.run(work, { ...options, signal: signal.signal })
      if (moment === 'at once') stop()
      await running
      await cluster.advance(3000)
      expect([name, moment, count]).toEqual([name, moment, startedCount])
    }
})
