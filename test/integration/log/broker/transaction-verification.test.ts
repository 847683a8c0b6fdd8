/**
 * Tests that records join a transaction only with its transactional ID, which ACLs authorize, and that operators can
 * inspect and abort transactions.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { epoch, nodeId, offset, partitionIndex } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import { withBrokers, type BrokerFixture } from './broker-fixture.ts'

const transactionalId = 'transfers'

async function begin(
  fixture: BrokerFixture,
  name = transactionalId,
): Promise<{ readonly id: number; readonly epoch: number }> {
  const query = { type: 'transaction', keys: [name] } as const
  await fixture.request(1, 'find-coordinator', query)
  await fixture.sleep(1000)
  const found = await fixture.request(1, 'find-coordinator', query)
  const coordinator = (found.ok ? found.value.coordinators[0]?.nodeId : undefined) ?? 1
  const requested = { transactionalId: name, transactionTimeoutMs: 60_000 }
  const begun = await fixture.request(coordinator, 'init-producer-id', requested)
  const { producerId, producerEpoch } = present(begun.ok ? begun.value : undefined, 'a producer')
  return { id: producerId, epoch: producerEpoch }
}

function batchOf(
  producer: { readonly id: number; readonly epoch: number },
  baseSequence: number,
  isTransactional = true,
): Uint8Array {
  return encodeBatch({
    records: [{ timestampMs: 1 }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
    isTransactional,
    producer: { ...producer, baseSequence },
  })
}

test('records join an open transaction only with its transactional ID', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    const producer = await begin(fixture)
    const id = { topicId, partition: partitionIndex(0) }
    const first = [{ ...id, records: batchOf(producer, 0) }]
    const done = { value: { partitions: [{ baseOffset: 0 }] } }
    const produced = await fixture.request(1, 'produce', {
      acks: 'all',
      transactionalId,
      partitions: first,
    })
    expect(produced).toMatchObject(done)
    expect(produced).not.toHaveProperty('value.partitions.0.error')
    expect(await fixture.produce(1, topicId, { bytes: batchOf(producer, 1) })).toMatchObject({
      error: { code: 'INVALID_REQUEST' },
    })
    const next = { ...producer, epoch: producer.epoch + 1 }
    for (const bytes of [batchOf(producer, 1, false), batchOf(next, 0, false)])
      expect(await fixture.produce(1, topicId, { bytes })).toHaveProperty(
        'error.code',
        'INVALID_TXN_STATE',
      )
  })
})

test('permission for one transactional ID does not allow writing to the transaction of another', async () => {
  const withAuthorizer = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await withBrokers(
    2,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1, 2])
      const producer = await begin(fixture)
      await begin(fixture, 'other')
      const write = async (as: string, sequence: number): Promise<string | undefined> => {
        const records = batchOf(producer, sequence)
        const partitions = [{ topicId, partition: partitionIndex(0), records }]
        const request = { acks: 'all', transactionalId: as, partitions } as const
        const outcome = await fixture.request(await fixture.leaderOf('t'), 'produce', request)
        return outcome.ok ? outcome.value.partitions[0]?.error?.code : outcome.code
      }
      expect(await write(transactionalId, 0)).toBeUndefined()
      expect(await write('other', 1)).toBe('INVALID_PRODUCER_ID_MAPPING')
      expect(await write(transactionalId, 1)).toBeUndefined()
      // The next leader learns of the transaction from its log, which does not contain the transactional ID.
      const moved = [{ topic: 't', partition: partitionIndex(0), replicas: [nodeId(2)] }]
      await fixture.request(1, 'alter-reassignments', { partitions: moved })
      await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
      expect(await write('other', 2)).toBe('INVALID_PRODUCER_ID_MAPPING')
      expect(await write(transactionalId, 2)).toBeUndefined()
    },
    withAuthorizer,
  )
})

test('non-transactional records cannot consume the sequence numbers of a future transaction', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    let producer = await begin(fixture)
    // Before the producer's first transaction in the partition, and between two transactions.
    for (const baseOffset of [0, 2]) {
      const plain = await fixture.produce(1, topicId, { bytes: batchOf(producer, 0, false) })
      expect(plain).toHaveProperty('error.code', 'INVALID_TXN_STATE')
      const partitions = [{ topicId, partition: partitionIndex(0), records: batchOf(producer, 0) }]
      const own = await fixture.request(1, 'produce', { acks: 'all', transactionalId, partitions })
      expect(own).toMatchObject({ value: { partitions: [{ baseOffset }] } })
      const of = { transactionalId, producerId: producer.id, producerEpoch: producer.epoch }
      await fixture.request(1, 'end-transaction', { ...of, isCommit: true, raisesEpoch: true })
      await fixture.until(() => fixture.replica(1, 't')?.lastStableOffset() === baseOffset + 2)
      producer = { ...producer, epoch: producer.epoch + 1 }
    }
  })
})

test('a transactional batch cannot hide behind a non-transactional one', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    const producer = await begin(fixture)
    const bytes = concatBytes([batchOf(producer, 0, false), batchOf(producer, 1)])
    expect(await fixture.produce(1, topicId, { bytes })).toHaveProperty('error')
    const after = await fixture.fetch(1, topicId)
    expect(after?.lastStableOffset).toBe(after?.highWatermark)
  })
})

test('ListTransactions filters by ID pattern and rejects an invalid pattern', async () => {
  await withBrokers(1, async (fixture) => {
    await begin(fixture)
    const listed = async (idPattern: string): Promise<unknown> =>
      fixture.request(1, 'list-transactions', { idPattern })
    expect(await listed('trans.*')).toMatchObject({
      value: { transactions: [{ transactionalId }] },
    })
    expect(await listed('trans')).toMatchObject({ value: { transactions: [] } })
    expect(await listed('(')).toMatchObject({ code: 'INVALID_REGULAR_EXPRESSION' })
  })
})

test('DescribeProducers shows the producer of an open transaction', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    const producer = await begin(fixture)
    const id = { topicId, partition: partitionIndex(0) }
    await fixture.produce(1, topicId)
    const partitions = [{ ...id, records: batchOf(producer, 0) }]
    await fixture.request(1, 'produce', { acks: 'all', transactionalId, partitions })
    await fixture.sleep(2000)
    const other = { topicId, partition: partitionIndex(1) }
    const described = await fixture.request(1, 'describe-producers', { partitions: [id, other] })
    const { id: producerId, epoch: producerEpoch } = producer
    const idleMs = expect.closeTo(2000, -3) as number
    expect(described).toMatchObject({
      value: {
        partitions: [
          {
            producers: [
              { producerId, producerEpoch, lastSequence: 0, idleMs, transactionStart: 1 },
            ],
          },
          { error: { code: 'UNKNOWN_TOPIC_OR_PARTITION' }, producers: [] },
        ],
      },
    })
  })
})

/** Sends the request of `kafka-transactions.sh abort`, and returns its error code. */
async function abortAt(
  fixture: BrokerFixture,
  topic: string,
  producer: { readonly id: number; readonly epoch: number },
  isCommit = false,
): Promise<string | undefined> {
  const { id: producerId, epoch: producerEpoch } = producer
  const topics = [{ topic, partitions: [partitionIndex(0)] }]
  const markers = [{ producerId, producerEpoch, isCommit, coordinatorEpoch: 0, topics }]
  const outcome = await fixture.request(1, 'write-transaction-markers', { markers })
  return outcome.ok ? outcome.value.failed[0]?.error.code : outcome.code
}

test('an operator’s abort in one partition aborts the whole transaction', async () => {
  await withBrokers(1, async (fixture) => {
    const topicIds = [await fixture.topic('t', [1]), await fixture.topic('u', [1])]
    const producer = await begin(fixture)
    const partitions = topicIds.map((topicId) => {
      return { topicId, partition: partitionIndex(0), records: batchOf(producer, 0) }
    })
    await fixture.request(1, 'produce', { acks: 'all', transactionalId, partitions })
    expect(await abortAt(fixture, 't', producer, true)).toBe('CLUSTER_AUTHORIZATION_FAILED')
    expect(await abortAt(fixture, 't', { ...producer, epoch: 9 })).toBe('INVALID_PRODUCER_EPOCH')
    expect(await abortAt(fixture, 't', { ...producer, id: 99 })).toBe('INVALID_TXN_STATE')
    expect(await abortAt(fixture, 't', producer)).toBeUndefined()
    await fixture.sleep(500)
    for (const topicId of topicIds)
      expect(await fixture.fetch(1, topicId)).toMatchObject({ lastStableOffset: 2 })
    const of = { transactionalId, producerId: producer.id, producerEpoch: producer.epoch }
    const commit = await fixture.request(1, 'end-transaction', {
      ...of,
      isCommit: true,
      raisesEpoch: false,
    })
    expect(commit).toMatchObject({ ok: false, code: 'PRODUCER_FENCED' })
  })
})

test('a hanging transaction is aborted in its partition once all coordinators have responded', async () => {
  const settings = { 'transaction.state.log.replication.factor': '1' }
  await withBrokers(
    3,
    async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      await fixture.request(1, 'find-coordinator', { type: 'transaction', keys: [transactionalId] })
      const stray = { id: 777, epoch: 0 }
      const leader = present(fixture.replica(1, 't'), 'the leader')
      await new Promise((resolve) => {
        leader.appendAsLeader(parseBatches(batchOf(stray, 0)), fixture.nowMs(), resolve)
      })
      await fixture.produce(1, topicId)
      fixture.cluster.stop(fixture.node(3), 'kill')
      await fixture.sleep(5000)
      expect(await abortAt(fixture, 't', stray)).toBe('COORDINATOR_NOT_AVAILABLE')
      expect(await fixture.fetch(1, topicId)).toMatchObject({
        highWatermark: 2,
        lastStableOffset: 0,
      })
      fixture.cluster.start(fixture.node(3))
      await fixture.sleep(8000)
      expect(await abortAt(fixture, 't', stray)).toBeUndefined()
      expect(await fixture.fetch(1, topicId)).toMatchObject({ lastStableOffset: 3 })
    },
    { ...settings, 'transaction.state.log.num.partitions': '3' },
  )
})
