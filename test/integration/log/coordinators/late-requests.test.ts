/** Tests that a broker rejects a stale offset commit or transaction marker, even after a restart. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, incarnationId, nodeId, offset, partitionIndex } from '../../../../src/base/id.ts'
import {
  offsetsTopic,
  transactionsTopic,
} from '../../../../src/protocol/core/api/internal-topics.ts'
import { type CommitOffsetsRequest } from '../../../../src/protocol/core/api/group-offsets.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'
import { interceptedClient, startCluster } from '../../client/start-cluster.ts'

test.each([
  { what: 'a seek backwards', late: 3, later: [1] },
  { what: 'a seek backwards and later progress', late: 3, later: [0, 1] },
  { what: 'the progress made after its own seek', late: 0, later: [3] },
])('after a coordinator failover, a late commit does not undo $what', async ({ late, later }) => {
  await using cluster = await startCluster(1)
  const commits: CommitOffsetsRequest[] = []
  await using client = interceptedClient(cluster, async (api, forward, request) => {
    if (api === 'commit-offsets') commits.push(request as CommitOffsetsRequest)
    return forward()
  })
  await client.admin.createTopic('t', { partitions: 1 })
  for (const value of ['a', 'b', 'c']) await client.producer().send('t', { value })
  const consumer = client.consumer({ group: 'g', from: 'earliest', commitIntervalMs: 60_000 })
  for await (const record of consumer.subscribe('t')) if (await record.commit()) break
  const topicPartition = { topic: 't', partition: 0 }
  const commitAt = async (to: number): Promise<void> => {
    consumer.seek(topicPartition, to)
    await cluster.waitUntil(() => consumer.position(topicPartition) === to)
    await consumer.commit()
  }
  await commitAt(late)
  const request = present(commits.at(-1), 'a commit')
  for (const to of later) await commitAt(to)
  await cluster.kill(1)
  await cluster.start(1)
  await client.admin.groups.describe('g')
  const outcome = await client.connection().request(1 as never, 'commit-offsets', request, { timeoutMs: 5000 }) // prettier-ignore
  const { partitions } = await client.admin.groups.describe('g')
  expect(partitions[0]?.committed).toBe(later.at(-1))
  expect(outcome).toMatchObject({ message: expect.stringContaining('newer commit') as unknown })
})

const transactionalId = 'transfers'
const partition = partitionIndex(0)
const topics = ['t', offsetsTopic].map((topic) => ({ topic, partitions: [partition] }))

async function restart(fixture: BrokerFixture, id: number): Promise<void> {
  await fixture.sleep(3000) // Wait until the producer state has a snapshot.
  fixture.cluster.stop(fixture.node(id), 'kill')
  fixture.cluster.start(fixture.node(id))
  await fixture.sleep(5000)
}

// Only a producer that keeps its epoch (before KIP-890) depends on the coordinator epoch.
test('a replaced coordinator’s marker does not end the next transaction, for either records or offsets', async () => {
  const settings = {
    'transaction.state.log.num.partitions': '1',
    'offsets.topic.num.partitions': '1',
  }
  await withBrokers(
    1,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
      await fixture.request(1, 'find-coordinator', { type: 'transaction', keys: [transactionalId] })
      await restart(fixture, 1)
      const { leaderEpoch } = present(fixture.replica(1, transactionsTopic)?.state.registration(), 'a coordinator') // prettier-ignore
      const begun = await fixture.request(1, 'init-producer-id', { transactionalId, transactionTimeoutMs: 600_000 }) // prettier-ignore
      const identity = present(begun.ok ? begun.value : undefined, 'an identity')
      const producer = { transactionalId, ...identity }
      const write = async (baseSequence: number): Promise<void> => {
        await fixture.request(1, 'add-partitions-to-transaction', { ...producer, topics })
        const records = encodeBatch({
          records: [{ timestampMs: 1 }],
          baseOffset: offset(0),
          leaderEpoch: epoch(0),
          producer: { id: identity.producerId, epoch: identity.producerEpoch, baseSequence },
          isTransactional: true,
        })
        const topicPartition = { topicId, partition }
        await fixture.request(1, 'produce', { acks: 'all', transactionalId, partitions: [{ ...topicPartition, records }] }) // prettier-ignore
        const partitions = [{ ...topicPartition, offset: offset(baseSequence + 1), metadata: '' }]
        await fixture.request(1, 'commit-offsets', {
          groupId: 'g',
          transaction: producer,
          partitions,
        })
      }
      const end = async (isCommit: boolean): Promise<void> => {
        await fixture.request(1, 'end-transaction', { ...producer, isCommit, raisesEpoch: false })
        await fixture.sleep(500)
      }
      const state = async () => {
        const request = { groupId: 'g', partitions: 'all', isStableRequired: false } as const
        const fetched = await fixture.request(1, 'fetch-offsets', request)
        const committed = fetched.ok && fetched.value.partitions[0]?.committed?.offset
        return {
          committed,
          isOpen: fixture.replica(1, 't')?.producers.openTransactions().length === 1,
        }
      }
      await write(0)
      await end(true)
      await write(1)
      await restart(fixture, 1)
      const marker = { ...identity, isCommit: true, coordinatorEpoch: leaderEpoch - 1, topics }
      const broker = {
        brokerId: nodeId(2),
        incarnationId: incarnationId('A'.repeat(22)),
        directoryIds: [],
      }
      const hello = {
        protocolMin: 1,
        protocolMax: 1,
        clientId: 'coordinator',
        features: [],
        broker,
      }
      const outcome = await fixture.request(
        1,
        'write-transaction-markers',
        { markers: [marker] },
        { hello },
      )
      expect(await state()).toEqual({ committed: 1, isOpen: true })
      const failed = topics.map(({ topic }) => ({ topic, error: { code: 'FENCED_LEADER_EPOCH' } }))
      expect(outcome).toMatchObject({ value: { failed } })
      await end(false)
      expect(await state()).toEqual({ committed: 1, isOpen: false })
    },
    settings,
  )
})
