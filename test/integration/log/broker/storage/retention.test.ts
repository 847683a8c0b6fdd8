/** Tests retention and segment rolling on running brokers. */
import { expect, test } from 'vitest'
import { type ClusterFixture, onCluster } from '../../../client/cluster-fixture.ts'
import { batchOf, offsetsOf, withBrokers } from '../broker-fixture.ts'
import { sample } from '../../../../sample.ts'

const settings = { 'log.retention.bytes': '0', 'log.retention.check.interval.ms': '200' }

test('the leader enforces retention, and followers adopt its log start offset', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      for (let count = 0; count < 5; count++) await fixture.produce(1, id)
      const logs = [1, 2, 3].map((on) => fixture.replica(on, 't')?.log)
      while (logs.some((log) => log?.startOffset() !== 5)) await fixture.sleep(20)
      while (logs.some((log) => log?.segments().length !== 0)) await fixture.sleep(20)
      expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: 5 })
      expect(offsetsOf(await fixture.fetch(1, id, { from: 5 }))).toEqual([5])
    },
    settings,
  )
})

test('a change to a topic’s retention applies without a restart', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3], { 'retention.ms': '-1' })
      for (let count = 0; count < 5; count++) await fixture.produce(1, id)
      const logs = [1, 2, 3].map((on) => fixture.replica(on, 't')?.log)
      await fixture.sleep(1000)
      expect(logs.map((log) => log?.startOffset())).toEqual([0, 0, 0])
      const resource = { type: 'topic', name: 't' } as const
      const changes = [{ key: 'retention.bytes', value: '0' }]
      const request = { resources: [{ resource, changes }], validateOnly: false }
      expect(await fixture.request(1, 'alter-configs', request)).toMatchObject({ ok: true })
      await fixture.until(() => logs.every((log) => log?.startOffset() === 5))
    },
    { 'log.retention.check.interval.ms': '200' },
  )
})

test('a segment rolls by the age of its first record, so old records do not share it with current ones', async () => {
  const hourMs = 3_600_000
  const nowMs = Date.UTC(2026, 0, 1)
  const value = 'x'.repeat(70_000)
  const lastBaseAfter = async (segmentMs: number): Promise<number | undefined> => {
    let base: number | undefined
    await withBrokers(
      1,
      async (fixture) => {
        const configs = { 'segment.ms': String(segmentMs) }
        const id = await fixture.topic('t', [1], configs)
        for (const hoursAgo of [5, 5, 5, 0, 0]) {
          await fixture.produce(1, id, { bytes: batchOf([value], nowMs - hoursAgo * hourMs) })
          await fixture.sleep(1100) // Records that wait in the journal together would end up in the same segment.
        }
        await fixture.sleep(4000)
        base = fixture.replica(1, 't')?.log.segments().at(-1)?.base
      },
      { 'log.retention.check.interval.ms': '8000' },
    )
    return base
  }
  expect(await lastBaseAfter(hourMs)).toBe(3)
  expect(await lastBaseAfter(24 * hourMs)).toBe(0)
})

test.each(
  sample([
    ['delete', 500, 2000],
    ['delete', 8000, 2000],
    ['delete', 500, 16_000],
    ['compact,delete', 500, 2000],
  ]),
)(
  'a trickle of small records expires on time (%s, checked every %i ms, segment.ms=%i)',
  async (policy, checkMs, segmentMs) => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      const config = {
        'cleanup.policy': policy,
        'segment.ms': String(segmentMs),
        'retention.ms': '5000',
      }
      await client.admin.createTopic('t', { partitions: 2, replicationFactor: 3, config })
      const producer = client.producer()
      const sentAtMs: number[] = []
      const countOlderThan = (ms: number) =>
        sentAtMs.filter((at) => fixture.nowMs() - at > ms).length
      for (let count = 0; count < 50; count++) {
        sentAtMs.push(fixture.nowMs())
        for (const partition of [0, 1])
          await producer.send('t', { partition, key: String(count), value: 'x' })
        await fixture.sleep(1000)
        for (const { offset } of await client.admin.listOffsets('t', { type: 'earliest' })) {
          expect(offset).toBeLessThanOrEqual(countOlderThan(5000))
          expect(offset).toBeGreaterThanOrEqual(
            countOlderThan(5000 + segmentMs * (9 / 8) + 2 * checkMs),
          )
        }
      }
    }
    await onCluster(3, run, {
      settings: { 'log.retention.check.interval.ms': String(checkMs) },
      wallSkewMsMax: 0,
    })
  },
)

test.each(['current', 'once ahead'])(
  'with compact,delete, a key expires although another one keeps being updated (timestamps: %s)',
  async (kind) => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      const config = {
        'cleanup.policy': 'compact,delete',
        'segment.ms': '2000',
        'retention.ms': '20000',
      }
      await client.admin.createTopic('t', { partitions: 1, config })
      const producer = client.producer()
      const wallMs = Math.floor(fixture.cluster.clientPorts().clock.wallMs())
      const ahead = kind === 'once ahead' && { timestampMs: wallMs + 10_000 }
      const startAfter = async (seconds: number): Promise<number> => {
        for (let count = 0; count < seconds; count++) {
          await producer.send('t', { key: 'busy', value: 'x' })
          await fixture.sleep(1000)
        }
        return (await client.admin.listOffsets('t', { type: 'earliest' }))[0].offset
      }
      await producer.send('t', { key: 'stale', value: 'x', ...ahead })
      expect(await startAfter(kind === 'once ahead' ? 28 : 18)).toBe(0)
      expect(await startAfter(8)).toBeGreaterThan(0)
    }
    const intervals = { 'log.retention.check.interval.ms': '500', 'log.cleaner.backoff.ms': '500' }
    await onCluster(1, run, { settings: intervals, wallSkewMsMax: 0 })
  },
)

test('a last small record lets an idle log meet max.compaction.lag.ms', async () => {
  const run = async (fixture: ClusterFixture): Promise<void> => {
    await using client = fixture.newClient()
    const config = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '20000' }
    await client.admin.createTopic('t', { partitions: 1, config })
    const producer = client.producer()
    for (const value of ['a', 'b'])
      await producer.send('t', { key: 'k', value: value.repeat(600_000) })
    await fixture.sleep(4000)
    await producer.send('t', { key: 'other', value: 'x' })
    await fixture.sleep(20_000)
    await using consumer = client.consumer({ from: 'earliest' })
    const offsets: number[] = []
    for await (const { offset } of consumer.subscribe('t', { until: 'end' })) offsets.push(offset)
    expect(offsets).toEqual([1, 2])
  }
  await onCluster(1, run, { settings: { 'log.cleaner.backoff.ms': '500' }, wallSkewMsMax: 0 })
})

test('a segment rolls on time even if the clock is set back', async () => {
  await withBrokers(1, async (fixture) => {
    const { machine } = fixture.node(1)
    const id = await fixture.topic('t', [1], { 'segment.ms': '2000' })
    const { clock } = fixture.cluster.clientPorts()
    const value = 'x'.repeat(70_000)
    for (let count = 0; count < 4; count++) {
      const atMs = clock.wallMs() - count * 3_600_000
      await fixture.produce(1, id, { bytes: batchOf([value], atMs) })
      machine.wallSkewMs -= 3_600_000
      await fixture.sleep(1500)
    }
    expect(fixture.replica(1, 't')?.log.segments().length).toBe(2)
  })
})

test('records expire on time even if the clock was an hour ahead when they arrived', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const { machine } = fixture.node(1)
      const id = await fixture.topic('t', [1], { 'retention.ms': '5000', 'segment.ms': '1000' })
      machine.wallSkewMs = 3_600_000
      const atMs = fixture.cluster.clientPorts().clock.wallMs() + machine.wallSkewMs
      await fixture.produce(1, id, { bytes: batchOf(['x'.repeat(70_000)], atMs) })
      machine.wallSkewMs = 0
      await fixture.sleep(3000)
      expect(fixture.replica(1, 't')?.log.startOffset()).toBe(0)
      await fixture.sleep(12_000)
      expect(fixture.replica(1, 't')?.log.startOffset()).toBe(1)
    },
    { 'log.retention.check.interval.ms': '1000' },
  )
})

test('deleting a topic frees its disk space on every replica', async () => {
  await withBrokers(3, async (fixture) => {
    const disks = [1, 2, 3].map((on) => fixture.node(on).machine.disk)
    const segments = (): readonly number[] =>
      disks.map((disk) => disk.filePaths().filter((path) => path.endsWith('.segment')).length)
    const id = await fixture.topic('t', [1, 2, 3])
    const before = segments()
    const values = Array.from({ length: 100 }, () => 'x'.repeat(2000))
    for (let count = 0; count < 10; count++) await fixture.produce(1, id, { values })
    await fixture.sleep(1000) // Wait for the checkpoint.
    expect(segments().every((count, at) => count > (before[at] ?? 0))).toBe(true)
    const used = disks.map((disk) => disk.usedBytes())
    expect(await fixture.request(1, 'delete-topics', { names: ['t'] })).toMatchObject({ ok: true })
    await fixture.until(() => segments().every((count, at) => count <= (before[at] ?? 0)))
    for (const [at, disk] of disks.entries())
      expect((used[at] ?? 0) - disk.usedBytes()).toBeGreaterThan(1_900_000)
  })
})

test('retention keeps recent records that are being checkpointed into an expired segment', async () => {
  await withBrokers(
    1,
    async (fixture) => {
      const { clock } = fixture.cluster.clientPorts()
      const { wallSkewMs } = fixture.node(1).machine
      const brokerMs = (): number => clock.wallMs() + wallSkewMs
      const id = await fixture.topic('t', [1], { 'retention.ms': '2000' })
      const log = fixture.replica(1, 't')?.log
      await fixture.produce(1, id, { bytes: batchOf(['old'], brokerMs()) })
      log?.checkpointSoon() // A full journal file does this for every log in it.
      await fixture.sleep(1500)
      await fixture.produce(1, id, { bytes: batchOf(['young'], brokerMs()) })
      await fixture.sleep(1000) // The old record has expired, but the recent one in the same segment keeps it.
      expect(log?.startOffset()).toBe(0)
      fixture.cluster.slowDisks(20) // An fsync takes a few ms, so a retention check runs during it.
      const value = 'x'.repeat(30_000)
      for (let count = 0; count < 3; count++)
        await fixture.produce(1, id, { bytes: batchOf([value], brokerMs()) }) // 90 KB triggers a checkpoint.
      await fixture.sleep(200)
      expect(log?.endOffset()).toBe(5)
      expect(log?.startOffset()).toBe(0)
      expect(offsetsOf(await fixture.fetch(1, id))).toEqual([0, 1, 2, 3, 4])
    },
    { 'log.retention.check.interval.ms': '1' },
  )
})
