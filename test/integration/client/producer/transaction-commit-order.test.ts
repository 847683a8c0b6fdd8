/** Checks that a member's plain offset commits never undo the offsets that it commits in transactions. */
import { expect, test } from 'vitest'
import { type CommitOffsetsRequest } from '../../../../src/protocol/core/api/group-offsets.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { type Interceptor, interceptedClient, startCluster } from '../start-cluster.ts'

type Forward = Parameters<Interceptor>[1]

/**
 * Creates a group at offset 3 of both partitions. Its member has rewound the first partition to offset 1, without
 * committing.
 */
async function afterSeekBack(interceptor: Interceptor) {
  const cluster = await startCluster(1)
  let isScripted = false
  const client = interceptedClient(cluster, async (api, forward, request) =>
    isScripted ? interceptor(api, forward, request) : forward(),
  )
  await client.admin.createTopic('t', { partitions: 2 })
  const records = [0, 0, 0, 1, 1, 1].map((partition) => ({ partition, value: 'v' }))
  await client.producer().sendMany('t', records)
  const consumer = client.consumer({ group: 'g', from: 'earliest', commitIntervalMs: 60_000 })
  const seek = async (partition: number, to: number): Promise<void> => {
    consumer.seek({ topic: 't', partition }, to)
    await cluster.waitUntil(() => consumer.position({ topic: 't', partition }) === to)
  }
  let count = 0
  for await (const record of consumer.subscribe('t')) {
    record.done()
    if (++count === records.length) break
  }
  await consumer.commit()
  await seek(0, 1)
  isScripted = true
  const delivered: { readonly done: () => void }[] = []
  return {
    delivered,
    consumer,
    seek,
    /** Commits the rest of the first partition in a transaction. */
    transact: async (): Promise<void> => {
      for await (const batch of consumer.batches('t')) {
        delivered.push(...batch)
        await client.producer({ transactionalId: 'x' }).transaction(async (transaction) => {
          transaction.commitOffsets(consumer)
          await transaction.send('t', { partition: 1, value: 'copy' })
        })
        return
      }
    },
    committed: async () => {
      const { partitions } = await client.admin.groups.describe('g')
      return partitions.map(({ committed }) => committed)
    },
    [Symbol.asyncDispose]: async () => {
      await client.close()
      await cluster[Symbol.asyncDispose]()
    },
  }
}

function isPlainCommit(api: string, request: unknown): boolean {
  return api === 'commit-offsets' && (request as CommitOffsetsRequest).transaction === undefined
}

// Found by seed 179828510852265 of the `transactions` scenario: the responses to a commit were lost, and it was resent
// after two transactions.
test('a commit attempt that arrives after a transaction does not undo it', async () => {
  const attempts: Forward[] = []
  await using fixture = await afterSeekBack(async (api, forward, request) => {
    if (!isPlainCommit(api, request)) return forward()
    if (attempts.push(forward) === 1)
      throw new TransportFault('disconnected', 'it is still on its way')
    return forward()
  })
  await fixture.consumer.commit()
  await fixture.transact()
  await attempts[0]?.()
  expect(await fixture.committed()).toEqual([3, 3])
})

test('a transaction sends its offsets only after a retried commit has completed', async () => {
  const order: string[] = []
  await using fixture = await afterSeekBack(async (api, forward, request) => {
    if (api !== 'commit-offsets') return forward()
    const kind = isPlainCommit(api, request) ? 'plain' : 'transaction'
    if (order.push(kind) < 5 && kind === 'plain') throw new TransportFault('timeout', 'it is lost')
    return forward()
  })
  await Promise.all([fixture.consumer.commit(), fixture.transact()])
  expect(order.at(-1)).toBe('transaction') // a new coordinator would not know the commit sequence numbers
  expect(await fixture.committed()).toEqual([3, 3])
})

test('a commit that starts while a transaction ends does not undo it', async () => {
  let ending = async (): Promise<void> => Promise.resolve()
  await using fixture = await afterSeekBack(async (api, forward) => {
    const outcome = await forward()
    if (api === 'end-transaction') await ending()
    return outcome
  })
  ending = async () => {
    let offset: number | undefined
    while (offset !== 3) [offset] = await fixture.committed() // until the marker is written
    fixture.delivered[0]?.done() // makes offset 2 of the first partition due for commit, along with the seek
    await fixture.seek(1, 0)
    await fixture.consumer.commit()
  }
  await fixture.transact()
  expect(await fixture.committed()).toEqual([3, 0])
})

test('the commit of a backward seek leaves the other partitions to a forward-only request', async () => {
  const requests: CommitOffsetsRequest[] = []
  await using fixture = await afterSeekBack(async (api, forward, request) => {
    if (isPlainCommit(api, request)) requests.push(request as CommitOffsetsRequest)
    return forward()
  })
  await fixture.seek(1, 1)
  await fixture.consumer.commit()
  requests.length = 0
  await fixture.seek(0, 0)
  await fixture.seek(1, 2)
  await fixture.consumer.commit()
  expect(requests).toMatchObject([
    { partitions: [{ partition: 0, offset: 0 }] },
    { partitions: [{ partition: 1, offset: 2 }], onlyForward: true },
  ])
})
