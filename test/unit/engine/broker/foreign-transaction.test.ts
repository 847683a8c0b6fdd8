/**
 * Tests that records join a transaction only with its transactional ID, which ACLs authorize, and that operators can
 * inspect and abort transactions.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { epoch, nodeId, offset, partitionIndex } from '../../../../src/base/id.ts'
import { encodeBatch } from '../../../../src/core/record/batch-writer.ts'
import { onBrokers, type BrokerStage } from './stage.ts'

const transactionalId = 'transfers'

async function begin(
  stage: BrokerStage,
  name = transactionalId,
): Promise<{ readonly id: number; readonly epoch: number }> {
  const query = { type: 'transaction', keys: [name] } as const
  await stage.request(1, 'find-coordinator', query)
  await stage.sleep(1000)
  const found = await stage.request(1, 'find-coordinator', query)
  const coordinator = (found.ok ? found.value.coordinators[0]?.nodeId : undefined) ?? 1
  const requested = { transactionalId: name, transactionTimeoutMs: 60_000 }
  const begun = await stage.request(coordinator, 'init-producer-id', requested)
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
  await onBrokers(1, async (stage) => {
    const topicId = await stage.topic('t', [1])
    const producer = await begin(stage)
    const id = { topicId, partition: partitionIndex(0) }
    const first = [{ ...id, records: batchOf(producer, 0) }]
    const done = { value: { partitions: [{ baseOffset: 0 }] } }
    const produced = await stage.request(1, 'produce', {
      acks: 'all',
      transactionalId,
      partitions: first,
    })
    expect(produced).toMatchObject(done)
    expect(produced).not.toHaveProperty('value.partitions.0.error')
    expect(await stage.produce(1, topicId, { bytes: batchOf(producer, 1) })).toMatchObject({
      error: { code: 'INVALID_REQUEST' },
    })
    const next = { ...producer, epoch: producer.epoch + 1 }
    for (const bytes of [batchOf(producer, 1, false), batchOf(next, 0, false)])
      expect(await stage.produce(1, topicId, { bytes })).toHaveProperty(
        'error.code',
        'INVALID_TXN_STATE',
      )
  })
})

test('permission for one transactional ID does not allow writing to the transaction of another', async () => {
  const guarded = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await onBrokers(
    2,
    async (stage) => {
      const topicId = await stage.topic('t', [1, 2])
      const producer = await begin(stage)
      await begin(stage, 'other')
      const write = async (as: string, sequence: number): Promise<string | undefined> => {
        const records = batchOf(producer, sequence)
        const partitions = [{ topicId, partition: partitionIndex(0), records }]
        const request = { acks: 'all', transactionalId: as, partitions } as const
        const outcome = await stage.request(await stage.leaderOf('t'), 'produce', request)
        return outcome.ok ? outcome.value.partitions[0]?.error?.code : outcome.code
      }
      expect(await write(transactionalId, 0)).toBeUndefined()
      expect(await write('other', 1)).toBe('INVALID_PRODUCER_ID_MAPPING')
      expect(await write(transactionalId, 1)).toBeUndefined()
      // The next leader learns of the transaction from its log, which does not contain the transactional ID.
      const moved = [{ topic: 't', partition: partitionIndex(0), replicas: [nodeId(2)] }]
      await stage.request(1, 'alter-reassignments', { partitions: moved })
      await stage.until(() => stage.replica(2, 't')?.state.leader() !== undefined)
      expect(await write('other', 2)).toBe('INVALID_PRODUCER_ID_MAPPING')
      expect(await write(transactionalId, 2)).toBeUndefined()
    },
    guarded,
  )
})

test('non-transactional records cannot consume the sequence numbers of a future transaction', async () => {
  await onBrokers(1, async (stage) => {
    const topicId = await stage.topic('t', [1])
    let producer = await begin(stage)
    // Before the producer's first transaction in the partition, and between two transactions.
    for (const baseOffset of [0, 2]) {
      const plain = await stage.produce(1, topicId, { bytes: batchOf(producer, 0, false) })
      expect(plain).toHaveProperty('error.code', 'INVALID_TXN_STATE')
      const partitions = [{ topicId, partition: partitionIndex(0), records: batchOf(producer, 0) }]
      const own = await stage.request(1, 'produce', { acks: 'all', transactionalId, partitions })
      expect(own).toMatchObject({ value: { partitions: [{ baseOffset }] } })
      const of = { transactionalId, producerId: producer.id, producerEpoch: producer.epoch }
      await stage.request(1, 'end-transaction', { ...of, isCommit: true, raisesEpoch: true })
      await stage.until(() => stage.replica(1, 't')?.lastStableOffset() === baseOffset + 2)
      producer = { ...producer, epoch: producer.epoch + 1 }
    }
  })
})

test('a transactional batch cannot hide behind a non-transactional one', async () => {
  await onBrokers(1, async (stage) => {
    const topicId = await stage.topic('t', [1])
    const producer = await begin(stage)
    const bytes = concatBytes([batchOf(producer, 0, false), batchOf(producer, 1)])
    expect(await stage.produce(1, topicId, { bytes })).toHaveProperty('error')
    const after = await stage.fetch(1, topicId)
    expect(after?.lastStableOffset).toBe(after?.highWatermark)
  })
})

test('ListTransactions filters by ID pattern and rejects an invalid pattern', async () => {
  await onBrokers(1, async (stage) => {
    await begin(stage)
    const listed = async (idPattern: string): Promise<unknown> =>
      stage.request(1, 'list-transactions', { idPattern })
    expect(await listed('trans.*')).toMatchObject({
      value: { transactions: [{ transactionalId }] },
    })
    expect(await listed('trans')).toMatchObject({ value: { transactions: [] } })
    expect(await listed('(')).toMatchObject({ code: 'INVALID_REGULAR_EXPRESSION' })
  })
})

test('DescribeProducers shows the producer of an open transaction', async () => {
  await onBrokers(1, async (stage) => {
    const topicId = await stage.topic('t', [1])
    const producer = await begin(stage)
    const id = { topicId, partition: partitionIndex(0) }
    await stage.produce(1, topicId)
    const partitions = [{ ...id, records: batchOf(producer, 0) }]
    await stage.request(1, 'produce', { acks: 'all', transactionalId, partitions })
    await stage.sleep(2000)
    const other = { topicId, partition: partitionIndex(1) }
    const described = await stage.request(1, 'describe-producers', { partitions: [id, other] })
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
  stage: BrokerStage,
  topic: string,
  producer: { readonly id: number; readonly epoch: number },
  isCommit = false,
): Promise<string | undefined> {
  const { id: producerId, epoch: producerEpoch } = producer
  const topics = [{ topic, partitions: [partitionIndex(0)] }]
  const markers = [{ producerId, producerEpoch, isCommit, coordinatorEpoch: 0, topics }]
  const outcome = await stage.request(1, 'write-transaction-markers', { markers })
  return outcome.ok ? outcome.value.failed[0]?.error.code : outcome.code
}

test('an operator’s abort in one partition aborts the whole transaction', async () => {
  await onBrokers(1, async (stage) => {
    const topicIds = [await stage.topic('t', [1]), await stage.topic('u', [1])]
    const producer = await begin(stage)
    const partitions = topicIds.map((topicId) => {
      return { topicId, partition: partitionIndex(0), records: batchOf(producer, 0) }
    })
    await stage.request(1, 'produce', { acks: 'all', transactionalId, partitions })
    expect(await abortAt(stage, 't', producer, true)).toBe('CLUSTER_AUTHORIZATION_FAILED')
    expect(await abortAt(stage, 't', { ...producer, epoch: 9 })).toBe('INVALID_PRODUCER_EPOCH')
    expect(await abortAt(stage, 't', { ...producer, id: 99 })).toBe('INVALID_TXN_STATE')
    expect(await abortAt(stage, 't', producer)).toBeUndefined()
    await stage.sleep(500)
    for (const topicId of topicIds)
      expect(await stage.fetch(1, topicId)).toMatchObject({ lastStableOffset: 2 })
    const of = { transactionalId, producerId: producer.id, producerEpoch: producer.epoch }
    const commit = await stage.request(1, 'end-transaction', {
      ...of,
      isCommit: true,
      raisesEpoch: false,
    })
    expect(commit).toMatchObject({ ok: false, code: 'PRODUCER_FENCED' })
  })
})

test('a hanging transaction is aborted in its partition once all coordinators have responded', async () => {
  const settings = { 'transaction.state.log.replication.factor': '1' }
  await onBrokers(
    3,
    async (stage) => {
      const topicId = await stage.topic('t', [1])
      await stage.request(1, 'find-coordinator', { type: 'transaction', keys: [transactionalId] })
      const stray = { id: 777, epoch: 0 }
      await present(stage.replica(1, 't'), 'the leader').lead(batchOf(stray, 0), stage.nowMs())
      await stage.produce(1, topicId)
      stage.cluster.stop(stage.node(3), 'kill')
      await stage.sleep(5000)
      expect(await abortAt(stage, 't', stray)).toBe('COORDINATOR_NOT_AVAILABLE')
      expect(await stage.fetch(1, topicId)).toMatchObject({ highWatermark: 2, lastStableOffset: 0 })
      stage.cluster.start(stage.node(3))
      await stage.sleep(8000)
      expect(await abortAt(stage, 't', stray)).toBeUndefined()
      expect(await stage.fetch(1, topicId)).toMatchObject({ lastStableOffset: 3 })
    },
    { ...settings, 'transaction.state.log.num.partitions': '3' },
  )
})
