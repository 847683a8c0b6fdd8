/** A program that computes for each record still has its timers, its sockets and its heartbeats. */
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { startCluster } from './start-cluster.ts'

const recordCount = 100
const computeMs = 20

/** Each way to read all records, with a function that is called for each and never waits. */
const ways: Readonly<Record<string, (client: Client, compute: () => void) => Promise<void>>> = {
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

test.each(Object.entries(ways))('%s lets timers go on between records', async (_, read) => {
  await using cluster = await startCluster(1)
  const producer = cluster.client().producer()
  await cluster.client().admin.createTopic('t', { partitions: 1 })
  await producer.sendMany(
    't',
    Array.from({ length: recordCount }, (_, n) => ({ key: `${n}`, value: 'x' })),
  )
  await producer.flush()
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
  let count = 0
  const reading = read(client, () => {
    count += 1
    computedMs += computeMs
  }).catch(() => undefined)
  await cluster.waitUntil(() => count === recordCount)
  expect(longestMs).toBeGreaterThan(0)
  expect(longestMs).toBeLessThanOrEqual(3 * computeMs)
  await client.close()
  await reading
})
