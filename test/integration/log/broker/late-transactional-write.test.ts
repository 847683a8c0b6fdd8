/**
 * Tests a transactional write that is still waiting in the broker when its transaction is aborted. Kafka's clients before
 * 4.0 keep their epoch, so only the broker can stop the write from beginning a transaction that nothing ends (KIP-890).
 */
import { expect, test, vi } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset, partitionIndex } from '../../../../src/base/id.ts'
import { offsetsTopic } from '../../../../src/protocol/core/api/internal-topics.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { NewLeaders } from '../../../../src/log/broker/new-leaders.ts'
import { Channel } from '../../../../src/ports/transport.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type PortsHook } from '../../../../src/testkit/sim/sim-cluster.ts'
import { withBrokers, type BrokerFixture } from './broker-fixture.ts'

const transactionalId = 'transfers'
const partition = partitionIndex(0)
const delayMs = 500

const slowCompression: PortsHook = (_, __, ports) => ({
  ...ports,
  compressor: {
    boundOf: ports.compressor.boundOf.bind(ports.compressor),
    decompress: ports.compressor.decompress.bind(ports.compressor),
    compress: async (...input) => {
      await sleep(ports.clock, delayMs)
      return ports.compressor.compress(...input)
    },
  },
})

const slowVerification: PortsHook = (_, __, ports) => ({
  ...ports,
  transport: {
    probe: ports.transport.probe.bind(ports.transport),
    connect: (options) => {
      const channel = ports.transport.connect(options)
      const request = channel.request.bind(channel)
      const delayed: typeof request = async (api, ...rest) => {
        const outcome = await request(api, ...rest)
        if (api === 'add-partitions-to-transaction') await sleep(ports.clock, delayMs)
        return outcome
      }
      return Channel.from(channel, delayed)
    },
  },
})

/** A producer of the old protocol, and a topic whose leader is not its coordinator. */
async function oldProducer(fixture: BrokerFixture) {
  const query = { type: 'transaction', keys: [transactionalId] } as const
  await fixture.request(1, 'find-coordinator', query)
  await fixture.sleep(1000)
  const found = await fixture.request(1, 'find-coordinator', query)
  const coordinator = present(found.ok ? found.value.coordinators[0]?.nodeId : undefined, 'a node')
  const leader = coordinator === 1 ? 2 : 1
  const topicId = await fixture.topic('t', [leader], { 'compression.type': 'gzip' })
  const requested = { transactionalId, transactionTimeoutMs: 60_000 }
  const begun = await fixture.request(coordinator, 'init-producer-id', requested)
  const { producerId, producerEpoch } = present(begun.ok ? begun.value : undefined, 'a producer')
  const identity = { transactionalId, producerId, producerEpoch }
  const topics = [{ topic: 't', partitions: [partition] }]
  return {
    coordinator,
    leader,
    identity,
    topicId,
    hosted: present(fixture.replica(leader, 't'), 'the partition'),
    begin: async () =>
      fixture.request(coordinator, 'add-partitions-to-transaction', { ...identity, topics }),
    abort: async () =>
      fixture.request(coordinator, 'end-transaction', {
        ...identity,
        isCommit: false,
        raisesEpoch: false,
      }),
    write: async (baseSequence: number) => {
      const records = encodeBatch({
        records: [{ timestampMs: 1 }],
        baseOffset: offset(0),
        leaderEpoch: epoch(0),
        isTransactional: true,
        producer: { id: producerId, epoch: producerEpoch, baseSequence },
      })
      const outcome = await fixture.request(leader, 'produce', {
        acks: 'all',
        transactionalId,
        addsPartitions: true,
        partitions: [{ topicId, partition, records }],
      })
      return outcome.ok ? outcome.value.partitions[0]?.error?.code : outcome.code
    },
  }
}

test.each([
  ['the first write waits for verification', 0, slowVerification],
  ['the first write waits for compression', 0, slowCompression],
  ['a later write waits for compression', 1, slowCompression],
])('an abort while %s rejects that write', async (_, sequence, portsOf) => {
  await withBrokers(
    2,
    async (fixture) => {
      const { hosted, begin, abort, write } = await oldProducer(fixture)
      expect(await begin()).toHaveProperty('ok', true)
      if (sequence > 0) expect(await write(0)).toBeUndefined()
      const late = write(sequence)
      await fixture.sleep(delayMs / 5)
      expect(await abort()).toHaveProperty('ok', true)
      expect(await late).toBe('INVALID_TXN_STATE')
      expect(hosted.lastStableOffset()).toBe(hosted.log.endOffset())
      expect(await begin()).toHaveProperty('ok', true)
      expect(await write(sequence)).toBeUndefined()
    },
    {},
    portsOf,
  )
})

test('the next transaction does not commit offsets that an abort has overtaken', async () => {
  await withBrokers(
    2,
    async (fixture) => {
      const { coordinator, leader, identity, topicId, abort } = await oldProducer(fixture)
      await fixture.topic(offsetsTopic, [leader])
      const groupId = 'billing'
      const begin = async () =>
        fixture.request(coordinator, 'add-offsets-to-transaction', { ...identity, groupId })
      const send = async (at: number) =>
        fixture.request(leader, 'commit-offsets', {
          groupId,
          transaction: { ...identity, addsGroup: true },
          partitions: [{ topicId, partition, offset: offset(at), metadata: '' }],
        })
      const commit = async () => {
        const end = { ...identity, isCommit: true, raisesEpoch: false }
        expect(await fixture.request(coordinator, 'end-transaction', end)).toHaveProperty(
          'ok',
          true,
        )
        await fixture.sleep(1000)
        const query = { groupId, partitions: 'all', isStableRequired: true } as const
        const fetched = await fixture.request(leader, 'fetch-offsets', query)
        return fetched.ok && fetched.value.partitions.map(({ committed }) => committed?.offset)
      }
      expect(await begin()).toHaveProperty('ok', true)
      const late = send(100)
      await fixture.sleep(delayMs / 5)
      expect(await abort()).toHaveProperty('ok', true)
      expect(await begin()).toHaveProperty('ok', true)
      await late
      expect(await commit()).toEqual([])
      expect(await begin()).toHaveProperty('ok', true)
      await send(7)
      expect(await commit()).toEqual([7])
    },
    {},
    slowVerification,
  )
})

// The write and the marker each poll for the end of their wait, so the delay decides which resumes first.
test.each([0, 5, 10, 15])(
  'a write that waits %i ms longer for a new leader does not follow its abort marker',
  async (ms) => {
    await withBrokers(2, async (fixture) => {
      const { hosted, begin, abort, write } = await oldProducer(fixture)
      expect(await begin()).toHaveProperty('ok', true)
      const pending = vi
        .spyOn(NewLeaders.prototype, 'isPending')
        .mockImplementation(({ topicId }) => topicId === hosted.topicId)
      const late = write(0)
      await fixture.sleep(110)
      expect(await abort()).toHaveProperty('ok', true)
      const next = begin()
      await fixture.sleep(100 + ms)
      pending.mockRestore()
      expect(await next).toHaveProperty('ok', true)
      await late
      expect(hosted.producers.openTransactions()).toEqual([])
    })
  },
)
