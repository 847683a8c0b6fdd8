/**
 * Checks that the committed offset of a partition never goes backwards when the partition is revoked while a
 * transaction is committing its offsets.
 */
import { expect, test } from 'vitest'
import { type CommitOffsetsRequest } from '../../../../src/protocol/core/api/group-offsets.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Interceptor, interceptedClient, startCluster } from '../start-cluster.ts'

type Forward = Parameters<Interceptor>[1]

/**
 * Creates a member that has received one record each from the topics `kept` and `given`. Records of the topics in
 * `done` are marked done but not committed. A second member subscribes only to `given`, so that is the partition that
 * moves.
 */
async function memberOfBoth(done: readonly string[]) {
  const cluster = await startCluster(1)
  let firstAttempt: ((forward: Forward) => ReturnType<Forward>) | undefined
  /** The number of partitions in each attempt to commit a transaction's offsets. */
  const attempts: number[] = []
  const client = interceptedClient(cluster, async (api, forward, request) => {
    if (api !== 'commit-offsets') return forward()
    const { transaction, partitions } = request as CommitOffsetsRequest
    const isFirst = transaction !== undefined && attempts.push(partitions.length) === 1
    return isFirst && firstAttempt !== undefined ? firstAttempt(forward) : forward()
  })
  const others = interceptedClient(cluster, async (_api, forward) => forward())
  for (const topic of ['kept', 'given', 'copies'])
    await others.admin.createTopic(topic, { partitions: 1 })
  for (const topic of ['kept', 'given']) await others.producer().send(topic, { value: 'v' })
  const options = { group: 'g', from: 'earliest', commitIntervalMs: 60_000 } as const
  const consumer = client.consumer({ ...options, rebalanceTimeoutMs: 100 })
  const records = []
  for await (const record of consumer.subscribe(['kept', 'given']))
    if (records.push(record) === 2) break
  await consumer.commit()
  for (const record of records) if (done.includes(record.topic)) record.done()
  const producer = client.producer({ transactionalId: 'x' })
  const other = others.consumer(options)
  return {
    attempts,
    consumer,
    /**
     * Commits the member's offsets in a transaction, with a copied record if `isWriting`. `interceptor` gets the first
     * offset commit attempt.
     */
    transact: async (
      interceptor: typeof firstAttempt,
      { isWriting = true } = {},
    ): Promise<void> => {
      firstAttempt = interceptor
      await producer.transaction(async (transaction) => {
        transaction.commitOffsets(consumer)
        if (isWriting) await transaction.send('copies', { value: 'copy' })
      })
    },
    /** The second member takes over `given`, and commits offset 2 there. */
    reassign: async (): Promise<void> => {
      await others.producer().send('given', { value: 'v' })
      for await (const record of other.subscribe('given')) {
        record.done()
        if (record.offset === 1) break
      }
      await other.commit()
    },
    /** The member releases both partitions, but stays in the group. */
    revokeBoth: async (): Promise<void> => {
      await others.producer().send('copies', { value: 'v' })
      for await (const record of consumer.subscribe('copies')) {
        record.done()
        break
      }
    },
    reassignBack: async (): Promise<void> => {
      await other.close()
      await cluster.waitUntil(() => consumer.assignment().length === 2)
    },
    committed: async () => {
      const { partitions } = await others.admin.groups.describe('g')
      return Object.fromEntries(partitions.map(({ topic, committed }) => [topic, committed]))
    },
    state: async () => (await others.admin.transactions.describe('x')).state,
    [Symbol.asyncDispose]: async () => {
      await client.close()
      await others.close()
      await cluster[Symbol.asyncDispose]()
    },
  }
}

test('a transaction commits at once without a revoked partition from which it has no record', async () => {
  await using fixture = await memberOfBoth(['given'])
  await fixture.transact(async (forward) => {
    await fixture.reassign()
    return forward()
  })
  expect(fixture.attempts).toEqual([2, 1])
  expect(await fixture.committed()).toEqual({ kept: 1, given: 2 })
})

// Found by seed 179829117899847 of the `transactions` scenario: the offsets were retried until the partition came back,
// and were then accepted.
test('a transaction does not rewind a partition that was revoked and then assigned again', async () => {
  await using fixture = await memberOfBoth(['given'])
  await fixture.transact(async (forward) => {
    await fixture.reassign()
    await fixture.reassignBack()
    return forward()
  })
  expect(await fixture.committed()).toEqual({ kept: 1, given: 2 })
})

test('a transaction aborts when a partition with its records was revoked, even if it was assigned again', async () => {
  await using fixture = await memberOfBoth([])
  const ended = fixture.transact(async (forward) => {
    await fixture.reassign()
    await fixture.reassignBack()
    return forward()
  })
  await expect(ended).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER_ID' })
  expect(await fixture.committed()).toEqual({ kept: 0, given: 2 })
})

test('a closing consumer waits for the transaction that commits its records', async () => {
  await using fixture = await memberOfBoth(['given'])
  let closed: Promise<void> | undefined
  await fixture.transact(async (forward) => {
    closed = fixture.consumer.close()
    return forward()
  })
  await closed
  expect(await fixture.committed()).toEqual({ kept: 1, given: 1 })
})

// If the transaction stayed open, the next owner would wait for stable offsets until the transaction timed out.
test.for([
  ['was rejected', false],
  ['was accepted but its response lost', true],
] as const)(
  'a transaction whose partitions were all revoked is still ended, when its first attempt %s',
  async ([, isAccepted]) => {
    await using fixture = await memberOfBoth(['kept', 'given'])
    const interceptor = async (forward: Forward) => {
      if (isAccepted) await forward()
      await fixture.revokeBoth()
      if (isAccepted) throw new TransportFault('disconnected', 'the response is lost')
      return forward()
    }
    await fixture.transact(interceptor, { isWriting: false })
    expect(await fixture.state()).toMatch(/-commit$/)
  },
)
