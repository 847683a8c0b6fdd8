/** A member gives a partition away while its transaction brings offsets: the group does not go back in it. */
import { expect, test } from 'vitest'
import { type CommitOffsetsRequest } from '../../../../src/core/api/group-offsets.ts'
import { TransportFault } from '../../../../src/engine/ports/fault.ts'
import { type Between, clientBehind, startCluster } from './start-cluster.ts'

type Ask = Parameters<Between>[1]

/**
 * A member that has been handed one record of the topic `kept` and one of `given`. Those of the topics in `done` are
 * done and not committed. A second member reads only `given`, so that is the partition which moves.
 */
async function memberOfBoth(done: readonly string[]) {
  const cluster = await startCluster(1)
  let firstTry: ((ask: Ask) => ReturnType<Ask>) | undefined
  /** How many partitions each try of a transaction's offsets had. */
  const tries: number[] = []
  const client = clientBehind(cluster, async (api, ask, request) => {
    if (api !== 'commit-offsets') return ask()
    const { transaction, partitions } = request as CommitOffsetsRequest
    const isFirst = transaction !== undefined && tries.push(partitions.length) === 1
    return isFirst && firstTry !== undefined ? firstTry(ask) : ask()
  })
  const others = clientBehind(cluster, async (_api, ask) => ask())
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
    tries,
    consumer,
    /** Commits the member's offsets, and a copy if `isWriting`. `between` gets the first try of the offsets. */
    transact: async (between: typeof firstTry, { isWriting = true } = {}): Promise<void> => {
      firstTry = between
      await producer.transaction(async (transaction) => {
        transaction.commitOffsets(consumer)
        if (isWriting) await transaction.send('copies', { value: 'copy' })
      })
    },
    /** The second member takes `given`, and commits offset 2 there. */
    giveAway: async (): Promise<void> => {
      await others.producer().send('given', { value: 'v' })
      for await (const record of other.subscribe('given')) {
        record.done()
        if (record.offset === 1) break
      }
      await other.commit()
    },
    /** The member gives both partitions up, and stays in the group. */
    giveBothUp: async (): Promise<void> => {
      await others.producer().send('copies', { value: 'v' })
      for await (const record of consumer.subscribe('copies')) {
        record.done()
        break
      }
    },
    getBack: async (): Promise<void> => {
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

test('a transaction commits at once without a partition that was given away and of which it has no record', async () => {
  await using stage = await memberOfBoth(['given'])
  await stage.transact(async (ask) => {
    await stage.giveAway()
    return ask()
  })
  expect(stage.tries).toEqual([2, 1])
  expect(await stage.committed()).toEqual({ kept: 1, given: 2 })
})

// `transactions` 179829117899847: the offsets were tried until the partition came back, and were taken then.
test('a transaction does not take the group back in a partition that was given away and came back', async () => {
  await using stage = await memberOfBoth(['given'])
  await stage.transact(async (ask) => {
    await stage.giveAway()
    await stage.getBack()
    return ask()
  })
  expect(await stage.committed()).toEqual({ kept: 1, given: 2 })
})

test('a transaction aborts when a partition with its records was given away, even if that came back', async () => {
  await using stage = await memberOfBoth([])
  const ended = stage.transact(async (ask) => {
    await stage.giveAway()
    await stage.getBack()
    return ask()
  })
  await expect(ended).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER_ID' })
  expect(await stage.committed()).toEqual({ kept: 0, given: 2 })
})

test('a consumer that is closed waits for the transaction that brings its records', async () => {
  await using stage = await memberOfBoth(['given'])
  let closed: Promise<void> | undefined
  await stage.transact(async (ask) => {
    closed = stage.consumer.close()
    return ask()
  })
  await closed
  expect(await stage.committed()).toEqual({ kept: 1, given: 1 })
})

// Left open, it would keep the next owner waiting for stable offsets until its timeout.
test.for([
  ['was refused', false],
  ['was taken and its answer lost', true],
] as const)(
  'a transaction that has given all its partitions away is ended, when its first try %s',
  async ([, isTaken]) => {
    await using stage = await memberOfBoth(['kept', 'given'])
    const between = async (ask: Ask) => {
      if (isTaken) await ask()
      await stage.giveBothUp()
      if (isTaken) throw new TransportFault('disconnected', 'the answer is lost')
      return ask()
    }
    await stage.transact(between, { isWriting: false })
    expect(await stage.state()).toMatch(/-commit$/)
  },
)
