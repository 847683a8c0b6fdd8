/** Tests a replica's transaction state after records are deleted, or lost in an unclean election. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { stampBatch } from '../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import { encodeMarker } from '../../../../src/protocol/core/record/transaction-marker.ts'
import { decodeProducers } from '../../../../src/log/partitions/core/producers/producer-snapshot.ts'
import { withBrokers, type BrokerFixture } from '../broker/broker-fixture.ts'

/** Appends a transactional record or an abort marker to `t` without a coordinator, followed by one plain record. */
async function write(
  fixture: BrokerFixture,
  leaderId: number,
  step: 'record' | 'abort',
): Promise<void> {
  const hosted = present(fixture.replica(leaderId, 't'), 'a replica')
  const { leaderEpoch } = present(hosted.state.leader(), 'a leader').registration()
  const bytes =
    step === 'abort'
      ? encodeMarker({ producerId: 7, producerEpoch: 0, isCommit: false, coordinatorEpoch: 0 }, 1)
      : encodeBatch({
          records: [{ timestampMs: 1 }],
          baseOffset: offset(0),
          leaderEpoch: epoch(0),
          isTransactional: true,
          producer: { id: 7, epoch: 0, baseSequence: 0 },
        })
  stampBatch(bytes, 0, { baseOffset: hosted.log.endOffset(), leaderEpoch })
  await new Promise((resolve) => {
    hosted.appendAsLeader(parseBatches(bytes), fixture.nowMs(), resolve)
  })
  expect(await fixture.produce(leaderId, hosted.topicId)).not.toHaveProperty('error')
}

async function deleteBefore(
  fixture: BrokerFixture,
  leaderId: number,
  topicId: TopicId,
  before: number,
): Promise<void> {
  const partitions = [{ topicId, partition: partitionIndex(0), before: offset(before) }]
  await fixture.request(leaderId, 'delete-records', { partitions, waitMsMax: 100 })
  expect(fixture.replica(leaderId, 't')?.log.startOffset()).toBe(before)
}

test('the last stable offset never falls below the log start offset', async () => {
  await withBrokers(1, async (fixture) => {
    const topicId = await fixture.topic('t', [1])
    await write(fixture, 1, 'record')
    await deleteBefore(fixture, 1, topicId, 1)
    const question = { type: 'latest' } as const
    const partitions = [{ topicId, partition: partitionIndex(0), question }]
    expect(
      await fixture.request(1, 'list-offsets', { partitions, isolation: 'committed' }),
    ).toMatchObject({
      value: { partitions: [{ offset: 1 }] },
    })
  })
})

test('a follower drops an open transaction that an unclean election lost, even below the leader’s log start offset', async () => {
  await withBrokers(3, async (fixture) => {
    const { cluster } = fixture
    const id = await fixture.topic('t', [1, 2], {
      'unclean.leader.election.enable': 'true',
      'min.insync.replicas': '1',
    })
    cluster.stop(fixture.node(2), 'kill')
    while ((await fixture.describe('t')).isr.length > 1) await fixture.sleep(10)
    await write(fixture, 1, 'record')
    // Broker 1 is not restarted, so it keeps the high watermark of the lost history.
    for (const other of ['node-2', 'node-3']) {
      cluster.network.links.cut('node-1', other)
      cluster.network.links.cut(other, 'node-1')
    }
    cluster.start(fixture.node(2))
    await fixture.until(() => fixture.replica(2, 't')?.state.leader() !== undefined)
    await fixture.until(() => fixture.isRunning(fixture.node(2)))
    await write(fixture, 2, 'abort')
    await deleteBefore(fixture, 2, id, 2)
    cluster.network.links.healAll()
    await fixture.until(() => fixture.replica(2, 't')?.state.registration()?.isr.length === 2)
    expect(fixture.replica(1, 't')?.producers.openTransactions()).toEqual([])
  })
})

test('a follower prunes ended transactions although no consumer reads from it', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2])
    for (let count = 0; count < 5; count++) {
      await write(fixture, 1, 'record')
      await write(fixture, 1, 'abort')
    }
    await fixture.sleep(3000)
    // Inspect the follower's state through a snapshot, which it retakes only after the log has grown.
    await fixture.produce(1, id)
    const { log, producers } = present(fixture.replica(2, 't'), 'a follower')
    producers.save()
    const { bytes, endOffset } = present(log.producersSnapshot(), 'a snapshot')
    const state = present(decodeProducers(bytes, { endOffset, nowMs: 0 }), 'its producers')
    const { aborted, ended } = state.transactions.entries()
    expect(aborted).toHaveLength(5)
    expect(ended).toEqual([])
  })
})
