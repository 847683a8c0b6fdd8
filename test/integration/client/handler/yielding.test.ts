/**
 * Checks that the SDK yields to the event loop between CPU-bound records, so that timers, sockets and heartbeats keep
 * running.
 */
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
} from '../../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import {
  MemoryRows,
  type Rows,
} from '../../../../src/features/streams/core/topology/stores/rows.ts'
import { DiskRows } from '../../../../src/features/streams/client/state/disk-rows.ts'
import { startCluster } from '../start-cluster.ts'

const recordCount = 100
const computeMs = 20

/** Each consumption mode, calling a synchronous function for every record. */
const modes: Readonly<Record<string, (client: Client, compute: () => void) => Promise<void>>> = {
  'run by partition': async (client, compute) => {
    await client.consumer({ group: 'g', from: 'earliest' }).run('t', compute)
  },
  'run by key': async (client, compute) => {
    const concurrency = { by: 'key' } as const
    await client.consumer({ group: 'g', from: 'earliest' }).run('t', compute, { concurrency })
  },
  'run in transactions': async (client, compute) => {
    const transaction = client.producer({ transactionalId: 'x', transactionTimeoutMs: 60_000 })
    await client.consumer({ group: 'g', from: 'earliest' }).run('t', compute, { transaction })
  },
  'a queue': async (client, compute) => client.queue('t', { group: 'g' }).run(compute),
  'a queue with many handlers': async (client, compute) =>
    client.queue('t', { group: 'g' }).run(compute, { concurrency: 64 }),
  'records of a group': async (client, compute) => {
    for await (const record of client.consumer({ group: 'g', from: 'earliest' }).subscribe('t')) {
      compute()
      record.done()
    }
  },
  records: async (client, compute) => {
    for await (const _ of client.consumer({ from: 'earliest' }).subscribe('t')) compute()
  },
  batches: async (client, compute) => {
    const batches = client.consumer({ from: 'earliest' }).batches('t', { recordCountMax: 1 })
    for await (const _ of batches) compute()
  },
}

/**
 * Returns a client whose clock `compute` advances. `longestMs` is the longest computation between two of its timers.
 */
function timedClient(cluster: TestCluster) {
  const parts = cluster.parts()
  const { clock, ...ports } = parts.clientPorts()
  let computedMs = 0
  const nowMs = (): number => clock.nowMs() + computedMs
  let [lastMs, longestMs] = [0, 0]
  const after: typeof clock.after = (ms, work) =>
    clock.after(ms, () => {
      longestMs = Math.max(longestMs, computedMs - lastMs)
      lastMs = computedMs
      work()
    })
  const bootstrap = parts.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const client = new Client({ bootstrap }, { ...ports, clock: { ...clock, nowMs, after } })
  const compute = (): void => {
    computedMs += computeMs
  }
  return { client, compute, longestMs: () => longestMs }
}

test.each(Object.entries(modes))('%s lets timers run between records', async (_, read) => {
  await using cluster = await startCluster(1)
  const producer = cluster.client().producer()
  await cluster.client().admin.createTopic('t', { partitions: 1 })
  await producer.sendMany(
    't',
    Array.from({ length: recordCount }, (_, n) => ({ key: `${n}`, value: 'x' })),
  )
  await producer.flush()
  const { client, compute, longestMs } = timedClient(cluster)
  let count = 0
  const reading = read(client, () => {
    count += 1
    compute()
  }).catch(() => undefined)
  await cluster.waitUntil(() => count === recordCount)
  expect(longestMs()).toBeGreaterThan(0)
  expect(longestMs()).toBeLessThanOrEqual(3 * computeMs)
  await client.close()
  await reading
})

test.each<[string, string, { put: Rows['put'] }]>([
  ['memory', '', MemoryRows.prototype],
  ['a directory', '/state', DiskRows.prototype],
])('restoring a store to %s lets timers run between rows', async (_, stateDir, rows) => {
  await using cluster = await startCluster(1)
  await using first = cluster.client()
  await first.admin.createTopic('t', { partitions: 1 })
  await using producer = first.producer()
  await producer.sendMany(
    't',
    Array.from({ length: recordCount }, (_, n) => ({ key: `${n}`, value: 'x' })),
  )
  await producer.flush()
  const builder = new StreamsBuilder()
  builder.table(topic('t', { key: serde.string, value: serde.string }), { store: 'rows' })
  const topology = builder.build()
  const writer = new StreamsApp(first, topology, { applicationId: 'app' })
  await writer.start()
  await cluster.waitUntil(() => writer.metrics()[0]?.recordCount === recordCount)
  await writer.close()
  // A restore copies bytes and calls no user code, so here writing a row takes the time.
  const { client, compute, longestMs } = timedClient(cluster)
  const { put } = rows
  onTestFinished(() => {
    rows.put = put
  })
  let count = 0
  rows.put = function (this: Rows, key, value) {
    count += 1
    compute()
    put.call(this, key, value)
  }
  const restorer = new StreamsApp(client, topology, { applicationId: 'app', stateDir })
  await restorer.start()
  await cluster.waitUntil(() => restorer.metrics()[0]?.state === 'running')
  expect(count).toBe(recordCount)
  expect(longestMs()).toBeGreaterThan(0)
  expect(longestMs()).toBeLessThanOrEqual(3 * computeMs)
  await restorer.close()
  await client.close()
})

test.each(['run', 'subscribe', 'batches'] as const)(
  '%s switches to another topic while records of the first are buffered, and back again',
  async (mode) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    for (const name of ['t', 'other']) {
      await client.admin.createTopic(name, { partitions: 1 })
      for (const value of ['a', 'b', 'c']) await client.producer().send(name, { value })
    }
    const consumer = client.consumer({ group: 'g', from: 'earliest' })
    const seen: string[] = []
    for (const name of ['t', 'other', 't']) {
      const stop = new AbortController()
      const take = ({
        topic: of,
        offset,
      }: {
        readonly topic: string
        readonly offset: number
      }): void => {
        seen.push(`${of} ${offset}`)
        stop.abort()
      }
      if (mode === 'run') await consumer.run(name, take, { signal: stop.signal })
      else if (mode === 'subscribe')
        for await (const record of consumer.subscribe(name)) {
          take(record)
          record.done()
          break
        }
      else
        for await (const batch of consumer.batches(name, { recordCountMax: 1 })) {
          take({ topic: batch.topic, offset: batch.baseOffset })
          batch.done()
          break
        }
    }
    expect(seen).toEqual(['t 0', 'other 0', 't 1'])
  },
)
