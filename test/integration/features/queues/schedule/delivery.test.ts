/**
 * Tests that scheduled records are delivered on time, exactly once and intact, despite node failures and clock jumps.
 */
import { expect, test } from 'vitest'
import { textOf, utf8 } from '../../../../../src/base/bytes.ts'
import { partitionOfKey } from '../../../../../src/client/core/murmur2.ts'
import { onSchedule, type ScheduleFixture } from './schedule-fixture.ts'

const hourMs = 3_600_000
const dayMs = 24 * hourMs

function expectOnTime({ arrivals }: ScheduleFixture, value: string, dueAtMs: number): void {
  const lateMs = arrivals.filter((one) => one.value === value).map(({ atMs }) => atMs - dueAtMs)
  expect(lateMs).toHaveLength(1)
  expect(lateMs[0]).toBeGreaterThan(-2)
  expect(lateMs[0]).toBeLessThan(100)
}

test('on an idle cluster, records arrive in due order, each within 100 ms of its due time', async () => {
  await onSchedule(3, async (fixture) => {
    const { producer, wallMs, nowMs, until, values, client } = fixture
    await producer.send('jobs', { value: 'in a month', delayMs: 30 * dayMs })
    const startMs = nowMs()
    await Promise.all([
      producer.send('jobs', { value: 'third', delayMs: 3000 }),
      producer.send('jobs', { value: 'second', deliverAtMs: wallMs() + 2000 }),
      producer.send('jobs', { value: 'first', delayMs: 1000 }),
      producer.send('jobs', { value: 'now' }),
    ])
    await until(() => values().length === 4)
    expect(values()).toEqual(['now', 'first', 'second', 'third'])
    for (const [index, value] of values().entries())
      expectOnTime(fixture, value, startMs + index * 1000)
    await fixture.sleep(100) // a delivery is recorded after the target has the record
    const counts = await client.admin.scheduled.counts()
    expect(counts).toEqual([{ topic: 'jobs', waitingCount: 1, deadCount: 0 }])
  })
})

test('a compressed record arrives unchanged, in its key’s partition and with its delivery timestamp', async () => {
  await onSchedule(1, async ({ client, wallMs, sleep }) => {
    await client.admin.createTopic('mail', { partitions: 5 })
    const producer = client.producer({ compression: 'gzip' })
    const headers = [
      { name: 'later', value: utf8('my own') },
      { name: 'empty', value: undefined },
    ]
    const sentAtMs = wallMs()
    const sent = await producer.send('mail', { key: 'ann', value: 'hi', headers, delayMs: 2000 })
    const partition = partitionOfKey(utf8('ann'), 5)
    expect(sent).toEqual({ partition, offset: -1, scheduleId: expect.any(String) as unknown })
    await producer.send('mail', { value: undefined, partition, timestampMs: 17, delayMs: 2001 })
    await sleep(2500)
    const read = client.consumer({ from: 'earliest' }).subscribe('mail', { until: 'end' })
    const records = []
    for await (const record of read) records.push(record)
    expect(records).toMatchObject([
      { partition, key: utf8('ann'), value: utf8('hi'), headers },
      { partition, key: undefined, value: undefined, headers: [], timestampMs: 17 },
    ])
    expect(records[0]?.timestampMs).toBeGreaterThanOrEqual(sentAtMs + 2000)
  })
})

test('sendMany accepts immediate and scheduled records together, and thousands with one due time arrive in order', async () => {
  await onSchedule(1, async ({ producer, wallMs, until, values }) => {
    const deliverAtMs = wallMs() + 2000
    const scheduledValues = Array.from({ length: 2500 }, (_, index) => `${index}`)
    const records = scheduledValues.map((value) => ({ value, partition: 0, deliverAtMs }))
    await producer.sendMany('jobs', [...records, { value: 'now', partition: 0 }])
    await producer.flush()
    await until(() => values().length > scheduledValues.length)
    expect(values()).toEqual(['now', ...scheduledValues])
  })
})

test('a past delivery time or a negative delay means immediate delivery', async () => {
  await onSchedule(1, async ({ producer, wallMs, sleep, values }) => {
    await producer.send('jobs', { value: 'a', deliverAtMs: wallMs() - 400 * dayMs })
    await producer.send('jobs', { value: 'b', delayMs: -wallMs() - 1 })
    await producer.send('jobs', { value: 'c', delayMs: 0.5 })
    await sleep(100)
    expect(values().toSorted()).toEqual(['a', 'b', 'c'])
  })
})

test('a cancelled record never arrives, and a delivered record cannot be cancelled', async () => {
  await onSchedule(1, async ({ client, producer, sleep, values }) => {
    const { scheduled } = client.admin
    const send = async (value: string, delayMs: number): Promise<string> =>
      (await producer.send('jobs', { key: 'k', value, delayMs })).scheduleId
    const [cancelled, kept, expedited] = [
      await send('a', 500),
      await send('b', 500),
      await send('c', dayMs),
    ]
    const listed = await scheduled.list('jobs', { countMax: 2 })
    expect(listed.map(({ scheduleId }) => scheduleId)).toEqual([cancelled, kept])
    expect(await scheduled.cancel(cancelled, { topic: 'other' })).toBe(false)
    expect(await Promise.all([scheduled.cancel(cancelled), scheduled.cancel(cancelled)])).toEqual([
      true,
      false,
    ])
    expect(await scheduled.deliverNow(expedited)).toBe(true)
    await sleep(1000)
    expect(values()).toEqual(['c', 'b'])
    expect(await scheduled.cancel(kept)).toBe(false)
    expect(await scheduled.counts()).toEqual([])
  })
})

test('records scheduled in a transaction arrive only if it commits, and an open transaction delays no others', async () => {
  await onSchedule(1, async (fixture) => {
    const { client, producer, sleep, values, nowMs } = fixture
    const writer = client.producer({ transactionalId: 'orders' })
    const aborted = writer.transaction(async (transaction) => {
      await transaction.send('jobs', { value: 'aborted', delayMs: 0 })
      await sleep(300)
      throw new Error('no stock')
    })
    await expect(aborted).rejects.toThrow('no stock')
    await writer.transaction(async (transaction) => {
      await transaction.send('jobs', { value: 'committed', delayMs: 0 })
      const { scheduleId } = await transaction.send('jobs', { value: 'cancelled', delayMs: 0 })
      expect(await client.admin.scheduled.cancel(scheduleId)).toBe(true)
      const dueAtMs = nowMs() + 200
      await producer.send('jobs', { value: 'beside', delayMs: 200 })
      await sleep(1000)
      expectOnTime(fixture, 'beside', dueAtMs)
    })
    await sleep(500)
    expect(values()).toEqual(['beside', 'committed'])
    expect(await client.admin.scheduled.counts()).toEqual([])
  })
})

test('a leaderless target partition delays only its own records', async () => {
  await onSchedule(3, async (fixture) => {
    const { client, producer, cluster, sleep, nowMs, leaderOf, until } = fixture
    await producer.send('jobs', { value: 'first', delayMs: 0 })
    const scheduleLeader = await leaderOf(client, '__scheduled', 0)
    const [other] = cluster.nodes.filter((node) => node !== scheduleLeader)
    if (other === undefined) throw new Error('no other node')
    await client.admin.createTopic('lone', { assignments: [[other.planned.id]] })
    await producer.sendMany(
      'lone',
      Array.from({ length: 1500 }, () => ({ value: 'x', delayMs: 500 })),
    )
    await producer.flush()
    cluster.stop(other, 'kill')
    await sleep(5000)
    const dueAtMs = nowMs() + 300
    await producer.send('jobs', { value: 'beside', delayMs: 300 })
    await sleep(500)
    expectOnTime(fixture, 'beside', dueAtMs)
    cluster.start(other)
    await until(() => cluster.partsOf(other)?.broker()?.state() === 'running')
    await sleep(2000)
    expect(await client.admin.listOffsets('lone', { type: 'latest' })).toMatchObject([
      { offset: 1500 },
    ])
  })
})

test('after a leader failover, the new leader delivers each record once, within 3 s', async () => {
  await onSchedule(3, async ({ client, producer, cluster, sleep, nowMs, leaderOf, arrivals }) => {
    const sent = Array.from({ length: 100 }, (_, index) => ({
      value: `${index}`,
      delayMs: 10 * index,
    }))
    await producer.sendMany('jobs', sent)
    await producer.flush()
    const scheduleLeader = await leaderOf(client, '__scheduled', 0)
    await sleep(500)
    cluster.stop(scheduleLeader, 'kill')
    const killedAtMs = nowMs()
    await sleep(6000)
    expect(arrivals.map(({ value }) => value).sort()).toEqual(sent.map(({ value }) => value).sort())
    expect(arrivals.at(-1)?.atMs).toBeLessThan(killedAtMs + 3000)
  })
})

for (const index of ['kept', 'lost'] as const) {
  test(`after a power loss with the index ${index}, overdue records arrive immediately and the rest on time`, async () => {
    await onSchedule(1, async (fixture) => {
      const { producer, cluster, sleep, nowMs, values, until } = fixture
      const [node] = cluster.nodes
      if (node === undefined) throw new Error('no node')
      await producer.send('jobs', { value: 'before', delayMs: 0 })
      const dueAtMs = nowMs() + 9000
      await producer.send('jobs', { value: 'after', delayMs: 9000 })
      await producer.send('jobs', { value: 'meanwhile', delayMs: 2000 })
      await sleep(500)
      cluster.stop(node, 'power-loss')
      if (index === 'lost') {
        await node.machine.start().ports.files.remove('/data/scheduled')
        node.machine.kill()
      }
      await sleep(3000)
      cluster.start(node)
      await until(() => values().includes('after'))
      expect(values()).toEqual(['before', 'meanwhile', 'after'])
      expectOnTime(fixture, 'after', dueAtMs)
    })
  })
}

test('a record that is corrupt in the index is delivered intact from the log', async () => {
  await onSchedule(1, async ({ producer, cluster, sleep, values }) => {
    await producer.send('jobs', { value: 'as it was sent', delayMs: 1000 })
    await sleep(100)
    const index = cluster.nodes[0]?.machine.disk.find('/data/scheduled/0')
    const [row] = index?.type === 'database' ? index.database.rows : []
    const bytes = row?.entry.value ?? new Uint8Array(0)
    bytes.set(utf8('rot'), String.fromCharCode(...bytes).indexOf('was'))
    await sleep(1500)
    expect(values()).toEqual(['as it was sent'])
  })
})

const jumps = [
  { name: 'jump ahead and come back', aheadMs: hourMs, forMs: 2000 },
  { name: 'jump back and come back', aheadMs: -hourMs, forMs: 2000 },
  { name: 'are set ahead permanently', aheadMs: hourMs, forMs: Infinity },
  { name: 'are set back permanently', aheadMs: -hourMs, forMs: Infinity },
]
for (const { name, aheadMs, forMs } of jumps) {
  test(`a delay keeps its length when all clocks ${name} and the leader fails`, async () => {
    await onSchedule(3, async (fixture) => {
      const { client, producer, cluster, sleep, nowMs, setClocks, leaderOf } = fixture
      await producer.send('jobs', { value: 'first', delayMs: 0 })
      const dueAtMs = nowMs() + 8000
      await producer.send('jobs', { value: 'sent before', delayMs: 8000 })
      setClocks(aheadMs)
      const alsoDueAtMs = nowMs() + 8000
      await producer.send('jobs', { value: 'sent meanwhile', delayMs: 8000 })
      await sleep(1500)
      cluster.stop(await leaderOf(client, '__scheduled', 0), 'kill')
      await sleep(500)
      if (forMs !== Infinity) setClocks(0)
      await sleep(7000)
      expectOnTime(fixture, 'sent before', dueAtMs)
      expectOnTime(fixture, 'sent meanwhile', alsoDueAtMs)
    })
  })
}

test('a forward clock jump triggers deliverAtMs only if the jump persists', async () => {
  await onSchedule(1, async ({ producer, sleep, wallMs, setClocks, values }) => {
    await producer.send('jobs', { value: 'noon', deliverAtMs: wallMs() + hourMs / 2 })
    await producer.send('jobs', { value: 'a delay', delayMs: hourMs / 2 })
    setClocks(hourMs)
    await sleep(20_000)
    setClocks(0)
    await sleep(2000)
    setClocks(hourMs)
    await sleep(20_000)
    expect(values()).toEqual([])
    await sleep(13_000)
    expect(values()).toEqual(['noon'])
  })
})

test('a replica that is created during a forward clock jump does not trust the jump', async () => {
  await onSchedule(1, async (fixture) => {
    const { producer, sleep, nowMs, wallMs, setClocks } = fixture
    const dueAtMs = nowMs() + 3000
    setClocks(hourMs)
    // The first scheduled record creates `__scheduled`.
    await producer.send('jobs', { value: 'noon', deliverAtMs: wallMs() + 3000 })
    await sleep(1000)
    setClocks(0)
    await sleep(2500)
    expectOnTime(fixture, 'noon', dueAtMs)
  })
})

test('a replica that is created after a lasting forward clock jump uses the new time at once', async () => {
  await onSchedule(1, async (fixture) => {
    const { producer, sleep, nowMs, wallMs, setClocks } = fixture
    setClocks(hourMs)
    await sleep(41_000)
    const dueAtMs = nowMs() + 2000
    await producer.send('jobs', { value: 'noon', deliverAtMs: wallMs() + hourMs + 2000 })
    await sleep(2500)
    expectOnTime(fixture, 'noon', dueAtMs)
  })
})

test('compaction removes delivered records from __scheduled and keeps pending ones', async () => {
  const settings = { 'log.cleaner.backoff.ms': '100' }
  await onSchedule(
    1,
    async ({ client, producer, sleep }) => {
      await producer.send('jobs', { value: 'in a year', delayMs: 365 * dayMs })
      const compactOften = { 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }
      await client.admin.alterConfig({ type: 'topic', name: '__scheduled' }, compactOften)
      await producer.send('jobs', { value: 'delivered', delayMs: 0 })
      for (let count = 0; count < 3; count++) {
        await sleep(1500)
        await producer.send('jobs', { value: 'more', delayMs: 0 })
      }
      await sleep(1500)
      const kept: string[] = []
      const read = client.consumer({ from: 'earliest' }).subscribe('__scheduled', { until: 'end' })
      for await (const { value } of read) kept.push(String.fromCharCode(...(value ?? [])))
      expect(kept.filter((text) => text.includes('delivered'))).toEqual([])
      const waiting = await client.admin.scheduled.list('jobs')
      expect(waiting.map(({ value }) => value && textOf(value))).toEqual(['in a year'])
      expect(kept.filter((text) => text.includes('in a year'))).toHaveLength(1)
    },
    settings,
  )
})
