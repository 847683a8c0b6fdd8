/**
 * Kills the transaction coordinator at each step of a transaction, and checks that the new coordinator completes it.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { serde } from '../../../../src/client/serde.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { onCluster, type ClusterFixture } from '../cluster-fixture.ts'

/** A transaction that commits offsets and writes to two topics completes in 16 steps, and an aborted one in fewer. */
const stepCount = 16

/** Counts the steps of a broker: appending a record to any of its logs is one step, and committing it is another. */
function stepsOf({ node }: ClusterNode): number {
  let sum = 0
  for (const { log, state } of node?.internals().hosted() ?? [])
    sum += log.endOffset() + state.highWatermark()
  return sum
}

/** Returns a function that kills a broker after the given number of further steps. The broker restarts after 3 s. */
function brokerKiller({
  cluster,
}: ClusterFixture): (broker: ClusterNode, stepsLeft: number) => void {
  let next: { readonly broker: ClusterNode; readonly at: number } | undefined
  cluster.scheduler.afterEachEvent(() => {
    if (next === undefined || stepsOf(next.broker) < next.at) return
    const { broker } = next
    next = undefined
    cluster.stop(broker, 'kill')
    cluster.clock.after(3000, () => {
      cluster.start(broker)
    })
  })
  return (broker, stepsLeft) => {
    next = { broker, at: stepsOf(broker) + stepsLeft }
  }
}

test('a transaction completes, at whichever step its coordinator dies', async () => {
  await onCluster(
    3,
    async (fixture) => {
      const { cluster, newClient, leaderOf, sleep, until } = fixture
      const client = newClient()
      for (const name of ['orders', 'debits', 'credits'])
        await client.admin.createTopic(name, { partitions: 1 })
      const text = (topic: string) => client.topic(topic, { value: serde.string })
      const names = Array.from({ length: stepCount }, (_, step) =>
        step % 2 === 0 ? [`${step} paid`] : [`${step} paid`, `${step} late`],
      ).flat()
      const orders = names.map((value) => ({ value }))
      await client.producer().sendMany('orders', orders)
      const producer = client.producer({ transactionalId: 'transfers' })
      await producer.transaction(async (tx) => tx.send('debits', { value: 'before' }))
      const kill = brokerKiller(fixture)
      const attempted = new Set<string>()
      const consumer = client.consumer({ group: 'billing', from: 'earliest' })
      for await (const batch of consumer.batches(text('orders'), { recordCountMax: 1 })) {
        const { value } = present([...batch][0], 'an order')
        const isFirstAttempt = !attempted.has(value)
        const isAborted = isFirstAttempt && value.endsWith('late')
        attempted.add(value)
        await until(() =>
          cluster.nodes.every(({ node }) => node?.status().broker?.state === 'running'),
        )
        const coordinator = await leaderOf(client, '__transaction_state', 0)
        if (isFirstAttempt) kill(coordinator, 1 + Number.parseInt(value))
        const paying = producer.transaction(async (tx) => {
          tx.commitOffsets(consumer)
          for (const topic of ['debits', 'credits']) await tx.send(topic, { value })
          if (isAborted) throw new Error('no money')
        })
        if (isAborted) await expect(paying).rejects.toThrow('no money')
        else await paying
        await sleep(500) // its markers are written, and it is recorded as complete
        if (!isAborted && batch.nextOffset === orders.length) break
      }
      await consumer.close()
      for (const topic of ['debits', 'credits']) {
        await client.producer().send(topic, { value: 'end' })
        const paid: string[] = []
        for await (const { value } of client.consumer({ from: 'beginning' }).subscribe(text(topic)))
          if (value === 'end') break
          else if (value !== 'before') paid.push(value)
        expect(paid).toEqual(names)
      }
      await client.close()
    },
    { settings: { 'transaction.state.log.num.partitions': '1' } },
  )
})
