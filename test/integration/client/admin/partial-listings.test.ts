/** Tests listings that are gathered from all brokers, while one broker is down. */
import { expect, test } from 'vitest'
import { type UnresponsiveBroker } from '../../../../src/client/cluster/request-all-brokers.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { groupHandlers } from '../../../../src/app/web/api/groups.ts'
import { startCluster } from '../start-cluster.ts'

const groupIds = ['a', 'b', 'c', 'd']

/** Creates groups on both partitions of `__consumer_offsets`, which two of the three brokers lead. */
async function createGroups(client: Client): Promise<void> {
  await client.admin.createTopic('orders', { partitions: 1 })
  for (const group of groupIds)
    await client.admin.groups.resetOffsets(group, 'earliest', { topic: 'orders' })
}

test('the list of groups is complete again as soon as a dead broker is fenced', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await createGroups(client)
  await cluster.kill(await cluster.leaderOf('__consumer_offsets'))
  const groups = await client.admin.groups.list()
  expect(groups.map(({ groupId }) => groupId)).toEqual(groupIds)
  expect(await client.admin.transactions.list()).toEqual([])
})

test('with onUnresponsiveBroker, a listing returns the groups of the other brokers and reports the unreachable one', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await createGroups(client)
  const dead = await cluster.leaderOf('__consumer_offsets')
  await cluster.kill(dead)
  const unresponsive: UnresponsiveBroker[] = []
  const groups = await client.admin.groups.list({
    timeoutMs: 300,
    onUnresponsiveBroker: (broker: UnresponsiveBroker) => unresponsive.push(broker),
  })
  expect(groups.length).toBeLessThan(groupIds.length)
  expect(unresponsive).toMatchObject([{ id: dead, error: { code: 'BROKER_UNREACHABLE' } }])
  await expect(client.admin.groups.list({ timeoutMs: 100 })).rejects.toMatchObject({
    isRetriable: true,
  })
})

test('the JSON API lists the remaining transactions while a transaction state partition is leaderless', async () => {
  const settings = {
    'transaction.state.log.num.partitions': 3,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
  }
  await using cluster = await startCluster(3, { settings })
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  for (const transactionalId of groupIds) {
    await using producer = client.producer({ transactionalId })
    await producer.transaction(async (tx) => tx.send('orders', { value: 'v' }))
  }
  const dead = await cluster.leaderOf('__transaction_state')
  await cluster.kill(dead)
  const headers = new Map<string, string>()
  const ports = cluster.parts().clientPorts()
  const access = { client: () => client, shared: { started: { ports } } }
  const call = { access, setHeader: headers.set.bind(headers) }
  const listed = await groupHandlers['GET /transactions'](call as never)
  expect(listed.length).toBeGreaterThan(0)
  expect(listed.length).toBeLessThan(groupIds.length)
  expect([...headers]).toEqual([['sluice-unresponsive-brokers', String(dead)]])
})
