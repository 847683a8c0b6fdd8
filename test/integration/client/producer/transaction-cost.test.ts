/** Counts the replication work of consecutive transactions, which limits their rate. */
import { expect, test } from 'vitest'
import { Accumulator } from '../../../../src/client/core/accumulator.ts'
import { Confirmations } from '../../../../src/log/partitions/core/leader.ts'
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

test('a transaction of 100 KiB needs one produce request, however much the producer sent before', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 6 })
  const producer = client.producer({ transactionalId: 'x' })
  const records = Array.from({ length: 100 }, () => ({ value: new Uint8Array(1024) }))
  const transact = async () => producer.transaction(async (tx) => tx.sendMany('t', records))
  await transact() // The first one sizes the buffers.
  const finishFrame = Reflect.get(Accumulator.prototype, 'finishFrame')
  let requestCount = 0
  Accumulator.prototype.finishFrame = function (this: Accumulator<unknown>, frame) {
    requestCount += 1
    finishFrame.call(this, frame)
  }
  try {
    for (let count = 0; count < 30; count++) await transact()
  } finally {
    Accumulator.prototype.finishFrame = finishFrame
  }
  expect(requestCount).toBe(30)
})
