/** Tests that partitions act only on decisions that every later transaction coordinator will also know. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset, partitionIndex } from '../../../../src/base/id.ts'
import {
  offsetsTopic,
  transactionsTopic,
} from '../../../../src/protocol/core/api/internal-topics.ts'
import { type TransactionIdentity } from '../../../../src/protocol/core/api/transactions.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

const transactionalId = 'transfers'
const partition = partitionIndex(0)

interface CoordinatorCluster {
  readonly fixture: BrokerFixture
  readonly controller: number
  readonly coordinator: number
  readonly followers: readonly number[]
  /** A broker that has none of these roles. */
  readonly other: number
  readonly producer: TransactionIdentity
  /** Cuts or heals one direction of the network links between brokers. */
  readonly setLinks: (
    action: 'cut' | 'heal',
    from: readonly number[],
    to: readonly number[],
  ) => void
  readonly reassign: (ids: readonly number[], topic?: string) => Promise<void>
}

/** Runs a test on five nodes, with an initialized transactional producer. */
async function onCoordinator(work: (play: CoordinatorCluster) => Promise<void>): Promise<void> {
  const settings = {
    'transaction.state.log.num.partitions': '1',
    'offsets.topic.num.partitions': '1',
  }
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const described = await fixture.request(1, 'describe-quorum', {})
    const controller = present(described.ok ? described.value.leaderId : undefined, 'a controller')
    const [other = 0, ...ids] = [1, 2, 3, 4, 5].filter((id) => id !== controller)
    const [coordinator = 0, ...followers] = ids
    const reassign: CoordinatorCluster['reassign'] = async (to, topic = transactionsTopic) => {
      const replicas = to.map((id) => fixture.node(id).planned.id) as never
      const partitions = [{ topic, partition, replicas }]
      await fixture.request(controller, 'alter-reassignments', { partitions })
      const stateOf = () => fixture.replica(to[0] ?? 0, topic)
      await fixture.until(() => stateOf()?.state.registration()?.replicas.join() === to.join())
    }
    await fixture.request(controller, 'find-coordinator', {
      type: 'transaction',
      keys: [transactionalId],
    })
    await fixture.sleep(200)
    await reassign([coordinator])
    await reassign(ids)
    await fixture.sleep(200)
    const request = { transactionalId, transactionTimeoutMs: 60_000 }
    const begun = await fixture.request(coordinator, 'init-producer-id', request)
    const producer = { transactionalId, ...present(begun.ok ? begun.value : undefined, 'an id') }
    const setLinks: CoordinatorCluster['setLinks'] = (action, from, to) => {
      for (const one of from)
        for (const id of to)
          fixture.cluster.network.links[action](fixture.node(one).host, fixture.node(id).host)
    }
    await work({
      fixture,
      controller,
      coordinator,
      followers,
      other,
      producer,
      setLinks,
      reassign,
    })
  }
  await withBrokers(5, play, settings)
}

const topicsOf = (...names: string[]) => names.map((topic) => ({ topic, partitions: [partition] }))

test('no marker is written before its decision is committed, even when an earlier record commits', async () => {
  await onCoordinator(async ({ fixture, coordinator, followers, other, producer, setLinks }) => {
    await fixture.topic('debits', [other])
    await fixture.sleep(50)
    setLinks('cut', followers, [coordinator])
    const request = { ...producer, topics: topicsOf('debits') }
    const adding = fixture.request(coordinator, 'add-partitions-to-transaction', request)
    await fixture.sleep(20)
    const aborting = fixture.request(coordinator, 'abort-transaction', { transactionalId })
    await fixture.sleep(20)
    setLinks('cut', [coordinator], followers)
    setLinks('heal', followers, [coordinator])
    expect(await adding).toMatchObject({ ok: true })
    await fixture.sleep(100)
    // The followers lack the abort. If one of them were elected now, the producer could still commit.
    expect(fixture.replica(other, 'debits')?.log.endOffset()).toBe(0)
    setLinks('heal', [coordinator], followers)
    expect(await aborting).toMatchObject({ ok: true })
    await fixture.until(() => fixture.replica(other, 'debits')?.log.endOffset() === 1)
  })
})

test('ListTransactions does not wait for unresponsive followers', async () => {
  await onCoordinator(async ({ fixture, coordinator, followers, setLinks }) => {
    await fixture.sleep(50)
    setLinks('cut', followers, [coordinator])
    const listed = await fixture.request(coordinator, 'list-transactions', {}, { timeoutMs: 300 })
    expect(listed).toMatchObject({ ok: true, value: { transactions: [{ transactionalId }] } })
  })
})

test('a coordinator that was replaced without knowing it lets no transaction begin', async () => {
  await onCoordinator(async (play) => {
    const {
      fixture,
      controller,
      coordinator: old,
      followers,
      other,
      producer,
      setLinks,
      reassign,
    } = play
    const [next = 0] = followers
    await fixture.topic('debits', [other])
    await fixture.sleep(50)
    const topics = topicsOf('debits')
    await fixture.request(old, 'add-partitions-to-transaction', { ...producer, topics })
    setLinks('cut', [controller, other], [old])
    const end = { ...producer, isCommit: true, raisesEpoch: true }
    const ended = await fixture.request(old, 'end-transaction', end)
    await reassign(followers)
    const stateOf = async () => {
      const described = await fixture.request(next, 'describe-transactions', { transactionalIds: [transactionalId] }) // prettier-ignore
      return described.ok ? described.value.transactions[0]?.transaction?.state : undefined
    }
    while ((await stateOf()) !== 'complete-commit') await fixture.sleep(20)
    setLinks('heal', [other], [old])
    // Only now does the old coordinator learn that its marker was written.
    const request = { ...producer, ...(ended.ok && ended.value), topics }
    const attempts = []
    for (let count = 0; count < 20; count++) {
      attempts.push(
        fixture.request(old, 'add-partitions-to-transaction', request, { timeoutMs: 300 }),
      )
      await fixture.sleep(25)
    }
    expect((await Promise.all(attempts)).filter(({ ok }) => ok)).toEqual([])
  })
})

test('a new coordinator probes partitions for a next transaction only after the old one’s lease has expired', async () => {
  await onCoordinator(async (play) => {
    const {
      fixture,
      controller,
      coordinator: old,
      followers,
      other,
      producer,
      setLinks,
      reassign,
    } = play
    await fixture.topic('debits', [other])
    await fixture.sleep(50)
    const topics = topicsOf('debits')
    await fixture.request(old, 'add-partitions-to-transaction', { ...producer, topics })
    setLinks('cut', [controller], [old])
    setLinks('cut', [old], [other])
    await fixture.request(old, 'end-transaction', {
      ...producer,
      isCommit: true,
      raisesEpoch: true,
    })
    const markerCount = () =>
      fixture.served.filter(({ api }) => api === 'write-transaction-markers').length
    const reassigning = reassign(followers)
    await fixture.until(() => markerCount() > 0)
    await fixture.sleep(200) // The old coordinator needs no confirmation for 250 ms.
    expect(markerCount()).toBe(1)
    await fixture.sleep(200)
    expect(markerCount()).toBe(2) // The probe is a repeat of the same marker.
    await reassigning
  })
})

// Kafka clients before KIP-890 keep their epoch, so a partition cannot distinguish their transactions.
test('neither the new coordinator nor the old one ends the next transaction of a producer that keeps its epoch', async () => {
  await onCoordinator(async (play) => {
    const {
      fixture,
      controller,
      coordinator: old,
      followers,
      other,
      producer,
      setLinks,
      reassign,
    } = play
    const [next = 0] = followers
    const topicId = await fixture.topic('debits', [other])
    await fixture.request(controller, 'find-coordinator', { type: 'group', keys: ['g'] })
    await fixture.sleep(200)
    await reassign([other], offsetsTopic)
    const adding = { ...producer, topics: topicsOf('debits', offsetsTopic) }
    await fixture.request(old, 'add-partitions-to-transaction', adding)
    setLinks('cut', [controller], [old])
    setLinks('cut', [old], [other])
    await fixture.request(old, 'end-transaction', {
      ...producer,
      isCommit: true,
      raisesEpoch: false,
    })
    await reassign(followers)
    while (!(await fixture.request(next, 'add-partitions-to-transaction', adding)).ok)
      await fixture.sleep(20)
    const bytes = encodeBatch({
      records: [{ timestampMs: 1 }],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
      producer: { id: producer.producerId, epoch: producer.producerEpoch, baseSequence: 0 },
      isTransactional: true,
    })
    const records = [{ topicId, partition, records: bytes }]
    await fixture.request(other, 'produce', { acks: 'all', transactionalId, partitions: records })
    const partitions = [{ topicId, partition, offset: offset(1), metadata: '' }]
    await fixture.request(other, 'commit-offsets', {
      groupId: 'g',
      transaction: producer,
      partitions,
    })
    const whatIsOpen = async () => {
      const request = { groupId: 'g', partitions: 'all', isStableRequired: true } as const
      const fetched = await fixture.request(other, 'fetch-offsets', request)
      const [written] = fixture.replica(other, 'debits')?.producers.describe() ?? []
      return {
        records: written?.transactionStart !== undefined,
        offsets:
          fetched.ok && fetched.value.partitions[0]?.error?.code === 'UNSTABLE_OFFSET_COMMIT',
      }
    }
    const both = { records: true, offsets: true }
    expect(await whatIsOpen()).toEqual(both)
    await fixture.sleep(500)
    expect(await whatIsOpen(), 'after the new coordinator').toEqual(both)
    const markerCount = () =>
      fixture.served.filter(({ api }) => api === 'write-transaction-markers').length
    const countBefore = markerCount()
    setLinks('heal', [old], [other])
    await fixture.until(() => markerCount() > countBefore)
    expect(await whatIsOpen(), 'after the old coordinator').toEqual(both)
    await fixture.request(next, 'end-transaction', {
      ...producer,
      isCommit: false,
      raisesEpoch: false,
    })
    await fixture.sleep(100)
    expect(await whatIsOpen()).toEqual({ records: false, offsets: false })
  })
})

test('one request describes more transactional IDs than a shard can queue', async () => {
  await onCoordinator(async ({ fixture, coordinator }) => {
    const unknown = Array.from({ length: 33_000 }, (_, at) => `t${at}`)
    const described = await fixture.request(coordinator, 'describe-transactions', {
      transactionalIds: [...unknown, transactionalId],
    })
    const results = described.ok ? described.value.transactions : []
    const codes = new Set(results.map(({ error }) => error?.code ?? 'found'))
    expect([...codes]).toEqual(['TRANSACTIONAL_ID_NOT_FOUND', 'found'])
  })
})
