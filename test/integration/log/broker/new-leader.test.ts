/** Tests requests that reach a leader between the metadata change that names it and the opening of its log. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { offsetsTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { type ProduceResponse } from '../../../../src/protocol/core/api/produce.ts'
import { batchOf, type BrokerFixture, withBrokers } from './broker-fixture.ts'
import { sample } from '../../../sample.ts'

const fetchOffsets = {
  groupId: 'billing',
  partitions: 'all',
  isStableRequired: false,
  awaitsCoordinator: true,
} as const

test.each([0, 1, 'all'] as const)(
  'records with acks=%s are appended in order as soon as Metadata names the leader',
  async (acks) => {
    await withBrokers(1, async (fixture) => {
      const topics = [{ name: 't', partitionCount: 50, replicationFactor: 1, configs: {} }]
      const created = fixture.request(1, 'create-topics', { topics, validateOnly: false })
      let topicId: TopicId | undefined
      while (topicId === undefined) {
        const found = await fixture.request(1, 'metadata', { topics: ['t'] })
        const topic = found.ok ? found.value.topics[0] : undefined
        if (topic?.partitions[49]?.leader === 1) topicId = topic.id
      }
      expect(fixture.replica(1, 't', 49)).toBeUndefined()
      const sent: Promise<Outcome<ProduceResponse>>[] = []
      for (let index = 0; index < 40; index++) {
        const partitions = [{ topicId, partition: partitionIndex(49), records: batchOf(['x']) }]
        sent.push(fixture.request(1, 'produce', { acks, partitions }))
        await fixture.sleep(0.3)
      }
      const results = (await Promise.all(sent)).flatMap((one) =>
        one.ok ? one.value.partitions : [],
      )
      expect(results.map(({ error, baseOffset }) => error?.code ?? baseOffset)).toEqual(
        sent.map((_, index) => offset(index)),
      )
      expect(present(fixture.replica(1, 't', 49), 'the partition').log.endOffset()).toBe(40)
      await created
    })
  },
)

test('a follower rejects records without waiting', async () => {
  await withBrokers(2, async (fixture) => {
    const topicId = await fixture.topic('t', [1, 2])
    const startMs = fixture.nowMs()
    expect((await fixture.produce(2, topicId)).error?.code).toBe('NOT_LEADER_OR_FOLLOWER')
    expect(fixture.nowMs() - startMs).toBeLessThan(10)
  })
})

// KafkaJS does not retry the coordinator errors of these requests.
test('offset commits and fetches wait in order until their coordinator knows its topic and has loaded its shard', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    const transactionalId = 'transfers'
    await fixture.request(1, 'find-coordinator', { type: 'transaction', keys: [transactionalId] })
    await fixture.sleep(1000)
    const begin = { transactionalId, transactionTimeoutMs: 60_000 }
    const begun = await fixture.request(1, 'init-producer-id', begin)
    const producer = { transactionalId, ...present(begun.ok ? begun.value : undefined, 'an ID') }
    const { groupId } = fetchOffsets
    const commitOf = (at: number) =>
      ({
        groupId,
        transaction: { ...producer, addsGroup: true },
        partitions: [{ topicId, partition: partitionIndex(0), offset: offset(at), metadata: '' }],
      }) as const
    const sent: Promise<Outcome<unknown>>[] = []
    for (let at = 0; at < 30; at++) {
      sent.push(fixture.request(1, 'commit-offsets', commitOf(at)))
      await fixture.sleep(1)
    }
    await fixture.sleep(5)
    // This creates the offsets topic.
    sent.push(fixture.request(1, 'add-offsets-to-transaction', { ...producer, groupId }))
    for (let index = 0; index < 100; index++) {
      sent.push(fixture.request(1, 'fetch-offsets', fetchOffsets))
      await fixture.sleep(0.1)
    }
    expect((await Promise.all(sent)).filter(({ ok }) => !ok)).toEqual([])
    await fixture.request(1, 'end-transaction', { ...producer, isCommit: true, raisesEpoch: false })
    await fixture.sleep(1000)
    expect(await fixture.request(1, 'fetch-offsets', fetchOffsets)).toMatchObject({
      value: { partitions: [{ committed: { offset: 29 } }] },
    })
  })
})

test('a held request is rejected as soon as another broker turns out to be the coordinator', async () => {
  await withBrokers(2, async (fixture) => {
    const startMs = fixture.nowMs()
    const held = fixture.request(2, 'fetch-offsets', fetchOffsets)
    await fixture.topic(offsetsTopic, [1, 2])
    expect(await held).toMatchObject({ code: 'NOT_COORDINATOR' })
    expect(fixture.nowMs() - startMs).toBeLessThan(100)
  })
})

test(
  'a transaction of a client that does not retry completes at any broker, also while its coordinators move',
  { tags: 'release' },
  async () => {
    await withBrokers(3, async (fixture) => {
      const requests = await transactionRequests(fixture)
      for (const brokerId of [1, 2, 3]) {
        await fixture.request(1, 'demote-broker', { brokerId, isDemoted: true })
        for (const endAtMs = fixture.nowMs() + 2000; fixture.nowMs() < endAtMs;) {
          for (const { api, request } of requests)
            expect(await fixture.request(brokerId, api, request)).toMatchObject({ ok: true })
          await fixture.sleep(50)
        }
        await fixture.request(1, 'demote-broker', { brokerId, isDemoted: false })
      }
    })
  },
)

test.each(sample([2, 100]))(
  'a stopping coordinator completes the requests of a client that does not retry, %i ms after their lookup',
  async (delayMs) => {
    await withBrokers(3, async (fixture) => {
      const requests = await transactionRequests(fixture)
      for (const lookup of [transactionLookup, groupLookup]) {
        const stopped = fixture.node(await coordinatorOf(fixture, 1, lookup))
        const other = (stopped.planned.id % 3) + 1
        const transact = async (): Promise<void> => {
          for (const { api, request } of requests) {
            const sought = api === 'commit-offsets' ? groupLookup : transactionLookup
            const id = await coordinatorOf(fixture, other, sought)
            await fixture.sleep(delayMs)
            expect(await fixture.request(id, api, request)).toMatchObject({ ok: true })
          }
        }
        await transact()
        stopped.shouldRun = false
        const startMs = fixture.nowMs()
        let stoppedAfterMs: number | undefined
        const stopping = fixture.sleep(lookup === groupLookup ? 2 * delayMs : 0).then(async () => {
          await stopped.node?.shutdown()
          stoppedAfterMs = fixture.nowMs() - startMs
        })
        while (fixture.nowMs() < startMs + 200 + 8 * delayMs) await transact()
        await stopping
        expect(stoppedAfterMs).toBeLessThan(2000)
        fixture.cluster.stop(stopped, 'kill')
        fixture.cluster.start(stopped)
        await fixture.sleep(3000)
      }
    })
  },
)

test('a client that does not retry delays a shutdown by at most 3 s', async () => {
  await withBrokers(3, async (fixture) => {
    const [{ api, request }] = await transactionRequests(fixture)
    await fixture.request(3, api, request)
    fixture.node(3).shouldRun = false
    const stopping = fixture.node(3).node?.shutdown()
    const startMs = fixture.nowMs()
    while ((await fixture.request(3, api, request)).ok) await fixture.sleep(50)
    await stopping
    expect(fixture.nowMs() - startMs).toBeLessThan(4000)
  })
})

const transactionLookup = { type: 'transaction', keys: ['tx'] } as const
const groupLookup = { type: 'group', keys: ['g'] } as const

async function coordinatorOf(
  fixture: BrokerFixture,
  via: number,
  lookup: typeof transactionLookup | typeof groupLookup,
): Promise<number> {
  const found = await fixture.request(via, 'find-coordinator', lookup)
  return present(found.ok ? found.value.coordinators[0].nodeId : undefined, 'a coordinator')
}

/** The requests of one transaction, as KafkaJS sends them. They can be repeated. */
async function transactionRequests(fixture: BrokerFixture) {
  const topicId = await fixture.topic('t', [1, 2, 3])
  await coordinatorOf(fixture, 1, groupLookup)
  const nodeId = await coordinatorOf(fixture, 1, transactionLookup)
  await fixture.sleep(2000)
  const init = await fixture.request(nodeId, 'init-producer-id', { transactionalId: 'tx' })
  const { producerId, producerEpoch } = present(init.ok ? init.value : undefined, 'a producer')
  const identity = { transactionalId: 'tx', producerId, producerEpoch }
  return Object.entries({
    'add-partitions-to-transaction': { ...identity, topics: [{ topic: 't', partitions: [0] }] },
    'add-offsets-to-transaction': { ...identity, groupId: 'g' },
    'commit-offsets': {
      groupId: 'g',
      transaction: { ...identity, addsGroup: true },
      partitions: [{ topicId, partition: 0, offset: 0, metadata: '' }],
    },
    'end-transaction': { ...identity, isCommit: true, raisesEpoch: false },
  }).map(([api, request]) => ({ api, request: { ...request, followsCoordinator: true } }))
}
