/** Tests admin calls against a coordinator that is still loading its state. */
import { expect, test } from 'vitest'
import { type Interceptor, interceptedClient, startCluster } from '../start-cluster.ts'

/** Fails the first request of each batched API with a per-entry `COORDINATOR_LOAD_IN_PROGRESS` error. */
function firstWhileLoading(): Interceptor {
  const seenApis = new Set<string>()
  const error = { code: 'COORDINATOR_LOAD_IN_PROGRESS', message: 'being loaded' }
  return async (api, forward) => {
    const isFirst = !seenApis.has(api)
    seenApis.add(api)
    if (isFirst && api === 'describe-transactions')
      return { ok: true, value: { transactions: [{ transactionalId: 't', error }] } }
    if (isFirst && (api === 'describe-groups' || api === 'delete-groups'))
      return { ok: true, value: { groups: [{ groupId: 'g', error }] } }
    return forward()
  }
}

test('group and transaction calls wait for a coordinator that is loading', async () => {
  await using cluster = await startCluster(1)
  await using client = interceptedClient(cluster, firstWhileLoading())
  await client.admin.createTopic('read', { partitions: 1 })
  const consumer = client.consumer({ group: 'g' })
  const reading = consumer.run('read', () => undefined)
  await cluster.waitUntil(() => consumer.assignment().length === 1)
  expect(await client.admin.groups.describe('g')).toMatchObject({ members: [{}] })
  await consumer.close()
  await reading
  await client.admin.groups.delete('g')
  const unknown = client.admin.transactions.describe('t')
  await expect(unknown).rejects.toMatchObject({ code: 'TRANSACTIONAL_ID_NOT_FOUND' })
})
