/** Tests a handler that closes its own consumer or client, which must not deadlock. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { serde } from '../../../../src/client/serde.ts'
import { startCluster } from '../start-cluster.ts'

const jobs = { name: 'jobs', key: serde.string, value: serde.string }
const group = { group: 'g', from: 'earliest' } as const

/** Runs `work` with a client whose topic has the records a, b and c in one partition. */
async function withJobs(work: (client: Client, cluster: TestCluster) => Promise<void>) {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  const producer = client.producer()
  for (const value of ['a', 'b', 'c']) await producer.send(jobs, { value })
  await work(client, cluster)
}

/** Returns the first record that the group has not committed. */
async function nextOf(client: Client): Promise<string> {
  await using consumer = client.consumer(group)
  for await (const { value } of consumer.subscribe(jobs)) return value
  return ''
}

test('a handler may close its consumer: run resolves once the handler has ended and its record is committed', async () => {
  await withJobs(async (client, cluster) => {
    const consumer = client.consumer(group)
    const seen: string[] = []
    const startMs = cluster.nowMs()
    await consumer.run(jobs, async ({ value }) => {
      await cluster.advance(10)
      await consumer.close()
      await cluster.advance(100)
      seen.push(value)
    })
    expect(cluster.nowMs() - startMs).toBeLessThan(5000)
    expect(seen).toEqual(['a'])
    expect(await nextOf(client)).toBe('b')
    await client.close()
  })
})

test('a handler that closes its consumer and then fails ends the run, and its record is read again', async () => {
  await withJobs(async (client, cluster) => {
    const consumer = client.consumer(group)
    const startMs = cluster.nowMs()
    const running = consumer.run(jobs, async ({ value }) => {
      if (value !== 'b') return
      await consumer.close()
      throw new Error('no room')
    })
    await expect(running).rejects.toMatchObject({ code: 'HANDLER_FAILED' })
    expect(cluster.nowMs() - startMs).toBeLessThan(5000)
    expect(await nextOf(client)).toBe('b')
    await client.close()
  })
})

test('a transaction whose handler closes the consumer is committed before run resolves', async () => {
  await withJobs(async (client, cluster) => {
    const consumer = client.consumer(group)
    const transaction = client.producer({ transactionalId: 'x' })
    const startMs = cluster.nowMs()
    const close = async (): Promise<void> => consumer.close()
    await consumer.run(jobs, close, { transaction, recordCountMax: 1 })
    expect(cluster.nowMs() - startMs).toBeLessThan(5000)
    expect(await nextOf(client)).toBe('b')
    await client.close()
  })
})

test('a handler may close the whole client', async () => {
  await withJobs(async (client, cluster) => {
    const consumer = client.consumer(group)
    const startMs = cluster.nowMs()
    await consumer.run(jobs, async () => client.close())
    expect(cluster.nowMs() - startMs).toBeLessThan(5000)
    const other = cluster.client()
    expect(await nextOf(other)).toBe('b')
    await other.close()
  })
})

test.each(['consumer', 'queue'])(
  'the run of a %s rejects if the close of the client that its handler started fails',
  async (runner) => {
    await withJobs(async (client) => {
      await client.admin.createTopic('small', { config: { 'max.message.bytes': '1024' } })
      await client.producer().sendMany('small', [{ value: 'x'.repeat(2000) }])
      const close = async (): Promise<void> => client.close()
      const running =
        runner === 'queue'
          ? client.queue(jobs, group).run(close)
          : client.consumer(group).run(jobs, close)
      await expect(running).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' })
    })
  },
)

test('the handler of a run that another handler awaits may close the client', async () => {
  await withJobs(async (client, cluster) => {
    const startMs = cluster.nowMs()
    const inner = client.queue(jobs, { group: 'inner' })
    await client.queue(jobs, group).run(async () => inner.run(async () => client.close()))
    expect(cluster.nowMs() - startMs).toBeLessThan(5000)
  })
})
