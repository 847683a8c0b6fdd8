/** Tests mirroring of compacted topics: aborted transactions, and tombstones that a lagging mirror may miss. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { offset } from '../../../../src/base/id.ts'
import { offsetsOf } from '../../log/broker/broker-fixture.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'

test('Kafka clients see an aborted transaction only while its marker exists, so that they do not skip the producer’s next one', async () => {
  await withKafkaSource(
    1,
    async (fixture) => {
      const eagerCompaction = {
        'segment.ms': '100',
        'delete.retention.ms': '0',
        'min.cleanable.dirty.ratio': '0',
      }
      fixture.kafka.create('orders', 1, { 'cleanup.policy': 'compact', ...eagerCompaction })
      const producer = { id: 7, epoch: 0 }
      for (const isCommit of [false, true]) {
        const timestampMs = fixture.wallMs()
        fixture
          .log()
          .write({ values: [String(isCommit)], timestampMs, producer, isTransactional: true })
        fixture.log().writeMarker(producer, isCommit, timestampMs)
      }
      await fixture.start()
      await fixture.awaitState('caught-up')
      const { topicId, partition } = present(
        fixture.brokers.replica(1, 'orders'),
        'the mirror partition',
      )
      const fetch = async () => {
        const partitions = [{ topicId, partition, fetchOffset: offset(0), bytesMax: 100_000 }]
        const request = { waitMsMax: 0, bytesMin: 0, bytesMax: 100_000, partitions }
        const response = await fixture.brokers.request(1, 'fetch', {
          ...request,
          isolation: 'committed',
          skipsAborted: true,
        })
        return response.ok ? response.value.partitions[0] : undefined
      }
      expect((await fetch())?.aborted).toMatchObject([{ producerId: 7, first: 0 }])
      const compacted = await fixture.eventually(async () => {
        fixture.fill(fixture.log(), 1)
        const fetched = await fetch()
        return offsetsOf(fetched)[0] === 2 && fetched
      })
      expect(compacted.aborted).toEqual([])
      expect((await fixture.read())[0]).toBe('2:true')
    },
    { 'log.cleaner.backoff.ms': '100' },
  )
})

const deleteRetentionMs = 100_000
const compactedConfig = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': String(deleteRetentionMs),
}

/** Writes two records, of which compaction has removed the first. */
function leaveGap(fixture: MirrorFixture, topic: string): void {
  fixture.log(topic).write({ values: ['gone'], timestampMs: fixture.wallMs() }).isCompacted = true
  fixture.fill(fixture.log(topic), 1)
}

test('a compacted mirror that lagged for longer than delete.retention.ms stops at a gap, and only at a gap', async () => {
  await withKafkaSource(1, async (fixture) => {
    for (const name of ['orders', 'no-gap']) fixture.kafka.create(name, 1, compactedConfig)
    fixture.kafka.create('patient', 1, {
      ...compactedConfig,
      'delete.retention.ms': String(10 * deleteRetentionMs),
    })
    for (const name of fixture.kafka.topics.keys()) leaveGap(fixture, name)
    await fixture.start()
    for (const name of fixture.kafka.topics.keys()) await fixture.awaitState('caught-up', name)
    await fixture.mirrors.stop()
    for (const name of ['orders', 'patient']) leaveGap(fixture, name)
    fixture.fill(fixture.log('no-gap'), 2)
    await fixture.brokers.sleep(deleteRetentionMs)
    await fixture.start()
    const stopped = await fixture.awaitState('stopped')
    expect(stopped.endOffset).toBe(2)
    expect(stopped.message).toMatch(/compacted offset 2 .* delete.retention.ms/)
    for (const name of ['no-gap', 'patient']) await fixture.awaitState('caught-up', name)
    const protect = async (value: string) =>
      fixture.client.admin.alterConfig(
        { type: 'topic', name: 'orders' },
        { 'sluice.deletion.protection': value },
      )
    await protect('true')
    await expect(fixture.mirrors.restart('orders')).rejects.toThrow('is protected')
    await protect('false')
    await fixture.mirrors.restart('orders')
    await fixture.awaitState('caught-up')
  })
})

test('a compacted mirror that keeps up accepts gaps at any age, also under a new leader', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { brokers } = fixture
    fixture.kafka.create('orders', 1, compactedConfig)
    leaveGap(fixture, 'orders')
    await fixture.start({ syncMs: 60_000 })
    await brokers.sleep(1.5 * deleteRetentionMs)
    brokers.cluster.stop(brokers.node(1), 'power-loss')
    leaveGap(fixture, 'orders')
    brokers.cluster.start(brokers.node(1))
    expect(await fixture.awaitState('caught-up')).toMatchObject({ endOffset: 4 })
  })
})

const hourMs = 3_600_000

test.each([
  { jumpMs: hourMs, awayMs: deleteRetentionMs / 10, state: 'caught-up' },
  { jumpMs: -hourMs, awayMs: deleteRetentionMs / 10, state: 'caught-up' },
  { jumpMs: hourMs, awayMs: deleteRetentionMs, state: 'stopped' },
  { jumpMs: -hourMs, awayMs: deleteRetentionMs, state: 'stopped' },
  // A suspended host sees a jump like this when it resumes.
  { jumpMs: 24 * hourMs, awayMs: deleteRetentionMs / 10, state: 'stopped' },
] as const)(
  'a compacted mirror is $state at a gap after a source outage of $awayMs ms with a clock jump of $jumpMs ms',
  async ({ jumpMs, awayMs, state }) => {
    await withKafkaSource(1, async (fixture) => {
      const { brokers, kafka } = fixture
      kafka.create('orders', 1, compactedConfig)
      leaveGap(fixture, 'orders')
      await fixture.start({ syncMs: 60_000 })
      await fixture.awaitState('caught-up')
      kafka.outages.set(1, 'down')
      await brokers.sleep(1000)
      brokers.node(1).machine.wallSkewMs += jumpMs
      leaveGap(fixture, 'orders')
      await brokers.sleep(awayMs)
      kafka.outages.clear()
      expect(await fixture.awaitState(state)).toMatchObject({
        endOffset: state === 'stopped' ? 2 : 4,
      })
    })
  },
)

test('after the clock is set back, a new leader of a compacted mirror still knows how long it has lagged', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { brokers } = fixture
    fixture.kafka.create('orders', 1, compactedConfig)
    leaveGap(fixture, 'orders')
    await fixture.start({ syncMs: 60_000 })
    await fixture.awaitState('caught-up')
    brokers.node(1).machine.wallSkewMs -= hourMs
    await brokers.sleep(10_000)
    brokers.cluster.stop(brokers.node(1), 'power-loss')
    leaveGap(fixture, 'orders')
    await brokers.sleep(deleteRetentionMs)
    brokers.cluster.start(brokers.node(1))
    expect(await fixture.awaitState('stopped')).toMatchObject({ endOffset: 2 })
  })
})
