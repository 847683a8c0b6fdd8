/** Tests the check of `sluice features downgrade` that an older node can safely lead again. */
import { expect, test } from 'vitest'
import { awaitPipelinedMarkers } from '../../../src/app/cli/commands/cluster/pipelined-markers.ts'
import { type Client } from '../../../src/app/sdk/index.ts'
import { TestCluster } from '../../../src/app/testkit/index.ts'

async function downgrade({ admin }: Client): Promise<void> {
  await admin.updateFeatures({ 'metadata.version': 6 }, { mayLower: true })
}

test('a rollback is unsafe until the markers of earlier transactions are committed', async () => {
  await using cluster = await TestCluster.start({ brokers: 3, seed: 1 })
  await using client = cluster.client()
  await client.admin.createTopic('orders', { assignments: [[3]] })
  await client.producer({ transactionalId: 'billing' }).transaction(async (tx) => {
    await tx.send('orders', { value: 'a' })
    await cluster.kill(3)
  })
  await downgrade(client)
  expect(await awaitPipelinedMarkers(client, 5000)).toBe(
    'the transaction "billing" is still writing markers',
  )
  await cluster.start(3)
  expect(await awaitPipelinedMarkers(client, 30_000)).toBeUndefined()
  expect(await client.admin.transactions.list({ states: ['prepare-commit'] })).toEqual([])
})

test('a rollback is unsafe while a broker is at the higher level', async () => {
  await using cluster = await TestCluster.start({ brokers: 1, seed: 1 })
  await using client = cluster.client()
  expect(await awaitPipelinedMarkers(client, 1000)).toBe('broker 1 has not applied the new level')
  await downgrade(client)
  expect(await awaitPipelinedMarkers(client, 1000)).toBeUndefined()
})

test('producers that keep committing do not delay the check', async () => {
  await using cluster = await TestCluster.start({ brokers: 3, seed: 1 })
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1, replicationFactor: 3 })
  const stop = new AbortController()
  let commitCount = 0
  const loops = Array.from({ length: 8 }, async (_, index) => {
    const producer = client.producer({ transactionalId: `busy-${index}` })
    for (; !stop.signal.aborted; commitCount++)
      await producer.transaction(async (tx) => tx.send('orders', { value: 'a' }))
  })
  await cluster.waitUntil(() => commitCount > 40)
  await downgrade(client)
  const startMs = cluster.nowMs()
  expect(await awaitPipelinedMarkers(client, 5000)).toBeUndefined()
  expect(cluster.nowMs() - startMs).toBeLessThan(500)
  stop.abort()
  await Promise.all(loops)
})
