/** Counts the replication work of consecutive transactions, which limits their rate. */
import { expect, test } from 'vitest'
import { Confirmations } from '../../../../../src/core/replica/confirmations.ts'
import { startCluster } from '../start-cluster.ts'

test('a transaction that waits for the previous markers starts no leadership confirmation', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 6 })
  const producer = client.producer({ transactionalId: 'x' })
  const transact = async () => producer.transaction(async (tx) => tx.send('t', { value: 'v' }))
  await transact()
  const begin = Reflect.get(Confirmations.prototype, 'begin')
  let roundCount = 0
  Confirmations.prototype.begin = function (this: Confirmations, nowMs) {
    roundCount += 1
    return begin.call(this, nowMs)
  }
  try {
    for (let count = 0; count < 40; count++) await transact()
  } finally {
    Confirmations.prototype.begin = begin
  }
  expect(roundCount).toBe(0)
})
