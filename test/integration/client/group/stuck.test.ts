/** Tests the `stuck` event, with which a group member reports why it is making no progress. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type GroupEvent } from '../../../../src/client/group/group-options.ts'
import { serde } from '../../../../src/client/serde.ts'
import { startCluster } from '../start-cluster.ts'

const jobs = { name: 'jobs', key: serde.string, value: serde.string }
const options = {
  group: 'g',
  from: 'earliest',
  rebalanceTimeoutMs: 100,
  stuckAfterMs: 1000,
} as const
const first = [{ topic: 'jobs', partition: 0 }]

/** Runs `work` with a group member and its `stuck` events. */
async function withMember(
  work: (parts: {
    readonly cluster: TestCluster
    readonly client: Client
    readonly consumer: ReturnType<typeof memberOf>
    readonly stuck: readonly GroupEvent[]
  }) => Promise<void>,
) {
  await using cluster = await startCluster(1)
  const client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  const stuck: GroupEvent[] = []
  const consumer = memberOf(client, (event) => {
    if (event.type === 'stuck') stuck.push(event)
  })
  await work({ cluster, client, consumer, stuck })
  await client.close()
}

function memberOf(client: Client, onEvent: (event: GroupEvent) => void) {
  return client.consumer({ ...options, onEvent })
}

test('a handler that never finishes is reported once, with its offset', async () => {
  await withMember(async ({ client, consumer, stuck, cluster }) => {
    await client.producer().sendMany(jobs, [{ value: 'a' }, { value: 'endless' }])
    const running = consumer.run(jobs, async ({ value }, { signal }) => {
      if (value === 'a') return
      await new Promise((resolve) => {
        signal.addEventListener('abort', resolve)
      })
    })
    await cluster.advance(3000)
    const cause = expect.stringContaining(
      'offset 1 is not done: its handler is still running',
    ) as string
    expect(stuck).toEqual([{ type: 'stuck', partitions: first, cause }])
    await consumer.close()
    await running
  })
})

test('a paused partition is stuck only when it has unread records', async () => {
  await withMember(async ({ client, consumer, stuck, cluster }) => {
    const stop = new AbortController()
    const running = consumer.run(jobs, () => undefined, { signal: stop.signal })
    await cluster.waitUntil(() => consumer.assignment().length === 1)
    consumer.pause()
    await cluster.advance(2500)
    expect(stuck).toEqual([])
    await client.producer().send(jobs, { value: 'a' })
    await cluster.advance(1500)
    expect(stuck).toEqual([
      {
        type: 'stuck',
        partitions: first,
        cause: 'The partition is paused: call resume() to continue.',
      },
    ])
    stop.abort()
    await running
  })
})

test('an open transaction that blocks a group is named as the cause', async () => {
  await withMember(async ({ client, consumer, stuck, cluster }) => {
    await client.producer().send(jobs, { value: 'a' })
    const stop = new AbortController()
    const running = consumer.run(jobs, () => undefined, { signal: stop.signal })
    await client.producer({ transactionalId: 'x' }).transaction(async (tx) => {
      await tx.send(jobs, { value: 'b' })
      await cluster.waitUntil(() => stuck.length > 0)
    })
    const cause = expect.stringContaining('A transaction is open at offset 1') as string
    expect(stuck).toEqual([{ type: 'stuck', partitions: first, cause }])
    stop.abort()
    await running
  })
})

test('a member whose instance ID is in use reports that promptly', async () => {
  await withMember(async ({ client, cluster }) => {
    const causes: string[] = []
    const pod = { ...options, instanceId: 'pod-1' }
    const first = client.consumer(pod)
    const second = client.consumer({
      ...pod,
      onEvent: ({ type, partitions, cause }) =>
        causes.push(`${type} ${partitions.length} ${cause}`),
    })
    const running = [first.run(jobs, () => undefined)]
    await cluster.waitUntil(() => first.assignment().length === 1)
    running.push(second.run(jobs, () => undefined))
    await cluster.advance(3000)
    expect(causes).toEqual([expect.stringMatching(/^stuck 0 This consumer is waiting .*pod-1/)])
    await Promise.all([first.close(), second.close()])
    await Promise.all(running)
  })
})
