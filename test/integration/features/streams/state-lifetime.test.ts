/** State expires by event time: no stop deletes it, and changelogs do not keep what has expired. */
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { appFixture, type Define, numbers, pairs, rowsOf, serdes } from './app-fixture.ts'
import { sample } from '../../../sample.ts'

const hourMs = 3_600_000
const dayMs = 24 * hourMs

type Fixture = Awaited<ReturnType<typeof appFixture>>

async function sendAt(fixture: Fixture, name: string, key: string, timestampMs: number) {
  await using producer = fixture.client.producer()
  await producer.send(numbers(name), { key, value: 1, timestampMs })
}

/** The number of rows that a fully compacted changelog would hold. */
async function liveRowCount({ client }: Fixture, changelog: string): Promise<number> {
  await using consumer = client.consumer({ from: 'earliest' })
  const keys = new Set<string>()
  for await (const record of consumer.subscribe(changelog, { until: 'end' })) {
    const { key = [], value } = record.raw()
    if (value === undefined) keys.delete(key.join())
    else keys.add(key.join())
  }
  return keys.size
}

const hourly: Define = (builder) => {
  builder
    .stream(numbers('in'))
    .groupBy(() => 'all')
    .windowedBy(windows.tumbling({ sizeMs: hourMs, graceMs: 0 }), { emit: 'on-window-close' })
    .count({ store: 'counts' })
    .toStream()
    .map((count) => ['hour', count ?? 0], serdes)
    .to(numbers('out'))
}

test.each(['this release', 'release 0.5'])(
  'an open window of a changelog from %s survives a stop of five days',
  async (release) => {
    await using fixture = await appFixture({ in: 1, out: 1 })
    const { cluster, client } = fixture
    if (release === 'release 0.5') {
      const config = { 'cleanup.policy': 'compact,delete', 'retention.ms': String(2 * dayMs) }
      await client.admin.createTopic('app-counts-changelog', { partitions: 1, config })
    }
    await fixture.send('in', pairs(0, 100))
    await (await fixture.run(hourly)).close()
    await cluster.advance(5 * dayMs)
    await fixture.send('in', pairs(0, 1))
    await fixture.run(hourly)
    expect(await fixture.read('out')).toEqual([['hour', 100]])
  },
)

test('the records of an open join survive a stop of five days', async () => {
  await using fixture = await appFixture({ orders: 1, payments: 1, out: 1 })
  const define: Define = (builder) => {
    builder
      .stream(numbers('orders'))
      .leftJoin(builder.stream(numbers('payments')), (_order, paid) => paid ?? 0, {
        store: 'paid',
        beforeMs: 0,
        afterMs: 600_000,
        graceMs: 0,
      })
      .to(numbers('out'))
  }
  const startMs = fixture.cluster.nowMs()
  for (const key of ['paid', 'unpaid']) await sendAt(fixture, 'orders', key, startMs)
  await (await fixture.run(define)).close()
  await sendAt(fixture, 'payments', 'paid', startMs + 60_000)
  await fixture.cluster.advance(5 * dayMs)
  for (const name of ['orders', 'payments']) await fixture.send(name, [[name, 1]])
  await fixture.run(define)
  expect(await fixture.read('out')).toEqual([
    ['paid', 1],
    ['unpaid', 0],
  ])
})

const expiring: Record<string, Define> = {
  windows: (builder) =>
    builder
      .stream(numbers('in'))
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs: 1000, graceMs: 0 }))
      .count({ store: 'rows', retentionMs: 3000 }),
  sessions: (builder) =>
    builder
      .stream(numbers('in'))
      .groupByKey()
      .windowedBy(windows.session({ gapMs: 100, graceMs: 0 }))
      .count({ store: 'rows', retentionMs: 3000 }),
  versions: (builder) => builder.table(numbers('in'), { store: 'rows', historyMs: 3000 }),
}

test.each(
  sample([
    { kind: 'windows', options: {} },
    { kind: 'windows', options: { stateDir: '/state', guarantee: 'at-least-once' } },
    { kind: 'sessions', options: { stateDir: '/state', cachedBytesMax: 1024 } },
    { kind: 'versions', options: {} },
  ] as const),
)('expired rows leave the changelog, also across restarts: %o', async (row) => {
  await using fixture = await appFixture({ in: 1 }, row.options)
  await using producer = fixture.client.producer()
  const counts: number[] = []
  for (let round = 0; round < 10; round++) {
    const records = pairs(100 * round, 100 * round + 100, 20).map(([key, value]) => {
      return { key, value, timestampMs: value * 200 }
    })
    await producer.sendMany(numbers('in'), records)
    await producer.flush()
    await (await fixture.run(expiring[row.kind] as Define)).close()
    counts.push(await liveRowCount(fixture, 'app-rows-changelog'))
  }
  expect(Math.min(...counts)).toBeGreaterThan(10)
  expect(Math.max(...counts)).toBeLessThan(70)
})

test("a repartition topic does not inherit the cluster's size limit", async () => {
  await using fixture = await appFixture({ in: 1, out: 1 })
  const { admin } = fixture.client
  const name = 'app-counts-repartition'
  await admin.alterConfig({ type: 'broker', name: '1' }, { 'log.retention.bytes': '1000000' })
  await admin.createTopic(name, { partitions: 1, config: { 'retention.ms': '-1' } })
  await fixture.run(hourly)
  const config = await admin.describeConfig({ type: 'topic', name })
  expect(config.find(({ key }) => key === 'retention.bytes')?.value).toBe('-1')
})

const timed = (builder: Parameters<Define>[0]) => builder.stream(numbers('in'))
const living: Record<string, Define> = {
  table: (builder) => builder.table(numbers('in'), { store: 'rows', ttlMs: 1000 }),
  toTable: (builder) =>
    timed(builder)
      .selectKey((_, key) => key)
      .toTable({ store: 'rows', ttlMs: 1000 }),
  count: (builder) =>
    timed(builder)
      .groupBy((_, key) => key)
      .count({ store: 'rows', ttlMs: 1000 }),
}

test.each(
  sample([
    { kind: 'table', options: {} },
    { kind: 'toTable', options: { stateDir: '/state' } },
    { kind: 'count', options: {} },
    { kind: 'count', options: { time: 'stream-time', guarantee: 'at-least-once' } },
  ] as const),
)('with ttlMs, state stays constant over ten times the keys: %o', async (row) => {
  await using fixture = await appFixture({ in: 1 }, row.options)
  await using producer = fixture.client.producer()
  for (let round = 0; round < 10; round++) {
    const records = pairs(500 * round, 500 * round + 500, Infinity).map(([key, value]) => {
      return { key, value, timestampMs: value * 10 }
    })
    await producer.sendMany(numbers('in'), records)
    await producer.flush()
    const app = await fixture.run(living[row.kind] as Define)
    const keys = records.slice(-100).map(({ key }) => key)
    expect(Object.keys(await rowsOf(app, 'rows')).sort()).toEqual(keys.sort())
    await app.close()
    // A store in memory holds exactly these rows.
    expect(await liveRowCount(fixture, 'app-rows-changelog')).toBe(100)
    expect(await liveRowCount(fixture, 'app-rows-expiry-changelog')).toBeLessThan(8)
  }
})

test('a count with ttlMs restarts after each gap, whatever the partitions and restarts', async () => {
  await using fixture = await appFixture({ in: 3, out: 1 })
  await using producer = fixture.client.producer()
  const define: Define = (builder) => {
    const counts = timed(builder)
      .groupBy((value) => `g${value}`)
      .count({ store: 'rows', ttlMs: 100 })
    counts.groupBy(() => ['live', 1]).count({ store: 'live' })
    counts
      .toStream()
      .mapValues((count) => count ?? 0)
      .to(numbers('out'))
  }
  const random = seededRandom(1)
  const expected: Record<string, number[]> = {}
  const lastMs = new Map<string, number>()
  let timestampMs = 0
  for (let round = 0; round < 3; round++) {
    for (let count = 0; count < 100; count++) {
      timestampMs += 1 + random.below(20)
      const value = random.below(8)
      const counts = (expected[`g${value}`] ??= [])
      if (timestampMs - (lastMs.get(`g${value}`) ?? Infinity) >= 100) counts.push(0)
      counts.push((counts.at(-1) ?? 0) + 1)
      lastMs.set(`g${value}`, timestampMs)
      await producer.send(numbers('in'), {
        key: 'k',
        value,
        timestampMs,
        partition: random.below(3),
      })
    }
    await (await fixture.run(define)).close()
  }
  await sendAt(fixture, 'in', 'k', timestampMs + 1000)
  for (const counts of Object.values(expected)) counts.push(0)
  expected['g1']?.push(1)
  const app = await fixture.run(define)
  await fixture.cluster.advance(3000)
  const found: Record<string, number[]> = {}
  for (const [key, count] of await fixture.read('out')) (found[key] ??= []).push(count)
  expect(found).toEqual(expected)
  expect(await rowsOf(app, 'live')).toEqual({ live: 1 })
})

test.each(sample(['table', 'count']))(
  'with ttlMs, the changelogs of a %s have the same size on disk after ten times the keys',
  async (kind) => {
    await using fixture = await appFixture({ in: 1 })
    const { cluster, client } = fixture
    await using producer = client.producer()
    const sizes: number[] = []
    for (let round = 0; round < 10; round++) {
      const records = pairs(10_000 + 1000 * round, 11_000 + 1000 * round, Infinity)
      for (let at = 0; at < records.length; at += 500) {
        const part = records.slice(at, at + 500)
        await producer.sendMany(
          numbers('in'),
          part.map(([key, value]) => ({ key, value, timestampMs: value * 5 })),
        )
        await producer.flush()
        await (await fixture.run(living[kind] as Define)).close()
      }
      // With the default settings, a segment is compacted after a week, and a tombstone stays for a day. After
      // exactly eight days, the size would depend on the moment of the cleaner's pass.
      await cluster.advance(9 * dayMs)
      const logs = (await client.admin.describeLogDirs(1)).flatMap((each) => each.logs)
      const changelogs = logs.filter(({ topic }) => topic.endsWith('-changelog'))
      sizes.push(changelogs.reduce((sum, { bytes }) => sum + bytes, 0))
    }
    expect(sizes[0]).toBeGreaterThan(5000)
    expect(sizes.at(-1)).toBeLessThan(1.2 * Math.max(...sizes.slice(0, 2)))
  },
)

test.each(['table', 'count'])(
  'with ttlMs, a %s holds the same memory after ten times the keys',
  { tags: 'release' },
  (kind) => {
    const program = new URL('task-memory.ts', import.meta.url).pathname
    const growthBytes = (ttlMs: number): number => {
      const args = ['--expose-gc', program, kind, String(ttlMs)]
      const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
      expect(stderr).toBe('')
      const [first = 0, last = NaN] = stdout.split(' ').map(Number)
      return last - first
    }
    // A store reclaims its garbage in steps of 1 MiB.
    expect(growthBytes(1000)).toBeLessThan(2_500_000)
    expect(growthBytes(dayMs)).toBeGreaterThan(10_000_000)
  },
)

test.each([
  { kind: 'table', options: {} },
  { kind: 'count', options: { stateDir: '/state' } },
])(
  'ttlMs is added to a store only on request, and then expires its old rows: %o',
  async ({ kind, options }) => {
    await using fixture = await appFixture({ in: 2 }, options)
    const version =
      (ttl: { readonly ttlMs?: number }): Define =>
      (builder) =>
        kind === 'table'
          ? builder.table(numbers('in'), { store: 'rows', ...ttl })
          : timed(builder)
              .groupBy((_, key) => key)
              .count({ store: 'rows', ...ttl })
    const keysAfter = async (key: string, timeMs: number, ttlMs: number): Promise<string> => {
      await sendAt(fixture, 'in', key, timeMs)
      const app = await fixture.run(version({ ttlMs }))
      await fixture.cluster.advance(3000)
      const rows = await rowsOf(app, 'rows')
      await app.close()
      return Object.keys(rows).sort().join('')
    }
    for (const [at, key] of ['a', 'b', 'c', 'd'].entries())
      await sendAt(fixture, 'in', key, 1000 * (at + 1))
    await (await fixture.run(version({}))).close()
    await expect(fixture.run(version({ ttlMs: 10_000 }))).rejects.toThrow(
      /ttlMs was added to rows.*acceptChanges: \['rows-expiry', 'rows'\]/,
    )
    const acceptChanges = ['rows-expiry', 'rows']
    await (await fixture.run(version({ ttlMs: 10_000 }), { acceptChanges })).close()
    expect(await keysAfter('e', 11_500, 10_000)).toBe('bcde')
    expect(await keysAfter('f', 13_500, 20_000)).toBe('bcdef')
    expect(await keysAfter('g', 14_500, 2000)).toBe('fg')
  },
)

test('with ttlMs, the count of a regrouped table deletes only its empty groups', async () => {
  await using fixture = await appFixture({ in: 2 })
  await using producer = fixture.client.producer()
  const define: Define = (builder) =>
    builder
      .table(numbers('in'), { store: 'rows' })
      .groupBy((value) => [`g${value}`, value])
      .count({ store: 'groups', ttlMs: 1000 })
  const groupsAfter = async (key: string, value: number, timestampMs: number) => {
    await producer.send(numbers('in'), { key, value, timestampMs })
    const app = await fixture.run(define)
    await fixture.cluster.advance(3000)
    const groups = await rowsOf(app, 'groups')
    await app.close()
    return groups
  }
  expect(await groupsAfter('a', 1, 100)).toEqual({ g1: 1 })
  expect(await groupsAfter('b', 2, 5000)).toEqual({ g1: 1, g2: 1 })
  expect(await groupsAfter('a', 2, 6000)).toEqual({ g1: 0, g2: 2 })
  expect(await groupsAfter('c', 3, 7500)).toEqual({ g2: 2, g3: 1 })
  expect(await groupsAfter('b', 1, 20_000)).toEqual({ g1: 1, g2: 1, g3: 1 })
})
