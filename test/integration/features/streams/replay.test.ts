/** A replay applies each dropped record once where its result can still be corrected, and names the reason otherwise. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { replayDroppedRecords } from '../../../../src/features/streams/client/replay/replay-dropped.ts'
import { TopologyTestDriver } from '../../../../src/features/streams/client/test-driver.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, rekeyed, scenario, type Texts, times } from './scenario.ts'
import { sample } from '../../../sample.ts'

type Run = Awaited<ReturnType<typeof scenario>>
const defaults = { guarantee: 'exactly-once' } as const
const tumbling = windows.tumbling({ sizeMs: 100, graceMs: 0 })
const final = { emit: 'on-window-close' } as const

/** Emits `START=COUNT`. */
function counts(from: Texts, window = tumbling, emit = {}, options = {}): Texts {
  return from
    .groupByKey()
    .windowedBy(window, emit)
    .count({ store: 'counts', ...options })
    .toStream()
    .map((count, { key, startMs }) => [key, `${startMs}=${count}`])
}

/** Returns the number of replayed records, and then `REASON=COUNT` for the rejected ones. */
async function replay({ client, cluster }: Run): Promise<readonly unknown[]> {
  const { replayedCount, rejected } = await replayDroppedRecords(client, 'app')
  await cluster.advance(4000)
  return [replayedCount, ...rejected.map(({ reason, count }) => `${reason}=${count}`)]
}

const lastResults = ({ output }: Run): Record<string, string> =>
  Object.fromEntries(output.map(({ value }) => value.split('=') as [string, string]))

const hopping = windows.hopping({ sizeMs: 200, advanceMs: 100, graceMs: 0 })
const suppressed: Definition = ({ stream }) =>
  stream('in')
    .groupByKey()
    .windowedBy(tumbling)
    .count({ store: 'counts' })
    .suppress({ store: 'held', until: 'window-closes' })
    .toStream()
    .map((count, { key, startMs }) => [key, `${startMs}=${count}`])
const sessions: Definition = ({ stream }) =>
  stream('in')
    .groupByKey()
    .windowedBy(windows.session({ gapMs: 30, graceMs: 0 }))
    .reduce((all, value) => `${all} ${value}`, { store: 'all' })
    .toStream()
    .map((all, { key, startMs }) => [key, `${startMs}=${all}`])

test.each<[string, Definition, number, object]>(
  sample(
    [
      ['updates', ({ stream }) => counts(stream('in')), 2, { 0: '2', 100: '1', 200: '1' }],
      [
        'a key change',
        ({ stream }) => counts(rekeyed(stream('in'))),
        2,
        { 0: '2', 100: '1', 200: '1' },
      ],
      [
        'final results',
        ({ stream }) => counts(stream('in'), tumbling, final),
        2,
        { 0: '2', 100: '1' },
      ],
      ['suppress', suppressed, 2, { 0: '2', 100: '1' }],
      [
        'hopping windows',
        ({ stream }) => counts(stream('in'), hopping),
        2,
        { 0: '3', 100: '2', 200: '1' },
      ],
      ['sessions', sessions, 2, { 5: '5 10', 10: 'undefined', 150: '150', 250: '250' }],
      [
        'a flatMap',
        ({ stream }) => counts(stream('in').flatMapValues((value) => [value, value])),
        4,
        { 0: '4', 100: '2', 200: '2' },
      ],
    ],
    2,
  ),
)(
  'a replay corrects closed windows once, also after a kill: %s',
  async (_, define, count, expected) => {
    await using run = await scenario({ in: 2 })
    await run.write('in', 0, [10, 250, 5, 150])
    const { kill } = run.start(define, defaults)
    await run.cluster.advance(6000)
    expect(lastResults(run)).not.toEqual(expected)
    expect(await replay(run)).toEqual([count])
    expect(lastResults(run)).toEqual(expected)
    kill()
    run.start(define, defaults)
    await run.cluster.advance(15_000)
    expect(await replay(run)).toEqual([0])
    expect(lastResults(run)).toEqual(expected)
  },
)

test('the records of a partition that was only quiet are kept with their values, and a replay counts them', async () => {
  await using run = await scenario({ in: 2 })
  const define: Definition = ({ stream }) => counts(rekeyed(stream('in')), tumbling, final)
  run.start(define, defaults)
  run.start(define, defaults)
  await run.write('in', 0, [...times(600), 1000])
  await run.cluster.advance(8000)
  await run.write('in', 1, times(600))
  await run.cluster.advance(5000)
  expect((await run.dropped()).map(({ value }) => value)).toEqual(times(600).map(String))
  expect(await replay(run)).toEqual([600])
  expect(Object.values(lastResults(run))).toEqual(times(6).map(() => '200'))
})

test('a kill during a replay neither loses nor repeats a record', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [250, ...times(12_000).map((at) => at % 100)])
  const define: Definition = ({ stream }) => counts(stream('in'))
  const { kill } = run.start(define, defaults)
  await run.cluster.advance(3000)
  const first = replayDroppedRecords(run.client, 'app').catch(() => undefined)
  await run.cluster.waitUntil(() => run.output.length > 1)
  kill()
  run.start(define, defaults)
  await run.cluster.advance(15_000)
  await first
  await replay(run)
  expect(lastResults(run)).toEqual({ 0: '12000', 200: '1' })
})

const differenceMs = 20
const sliding = windows.sliding({ differenceMs, graceMs: 5 })

/** Returns the times in each sliding window that has any, by its start. */
function slidingWindowsOf(timesMs: readonly number[]): Record<string, string> {
  const sorted = timesMs.toSorted((one, other) => one - other)
  const rows = sorted
    .flatMap((ms) => [Math.max(0, ms - differenceMs), ms + 1])
    .map((ms) => [ms, sorted.filter((each) => each >= ms && each <= ms + differenceMs).join(' ')])
  return Object.fromEntries(rows.filter(([, all]) => all !== '')) as Record<string, string>
}

test.each([{}, final])('a replay gives sliding windows the batch result: %o', async (emit) => {
  await using run = await scenario({ in: 1 })
  const random = seededRandom(1)
  const timesMs = times(1500).map((at) => Math.max(0, 7 * at - random.below(50)))
  const define: Definition = ({ stream }) =>
    stream('in')
      .groupByKey()
      .windowedBy(sliding, emit)
      .reduce((all, value) => `${all} ${value}`, { store: 'all' })
      .toStream()
      .map((all, { key, startMs }) => [key, `${startMs}=${all}`])
  run.start(define, defaults)
  // The first replay finds windows that are still open.
  for (const part of [timesMs.slice(0, 700), [...timesMs.slice(700), 20_000]]) {
    await run.write('in', 0, part)
    await run.cluster.advance(3000)
    const [replayedCount, ...rejected] = await replay(run)
    expect(replayedCount).toBeGreaterThan(100)
    expect(rejected).toEqual([])
  }
  const { [20_000 - differenceMs]: _, ...closed } = lastResults(run)
  expect(closed).toEqual(slidingWindowsOf(timesMs))
})

test.each([{}, { store: 'all' }])(
  'toTable rejects a record that a forgotten tombstone may follow, until its key has a newer row: %o',
  async (options) => {
    await using run = await scenario({ in: 1 })
    const records = times(16_000, 100).map((ms) => ({ key: `${ms}`, value: '-', timestampMs: ms }))
    await run.producer.sendMany(textTopic('in'), records)
    await run.write('in', 0, [50])
    run.start(
      ({ stream }) =>
        stream('in')
          .mapValues((value) => (value === '-' ? undefined : value))
          .toTable(options)
          .toStream()
          .filter((_, key) => key === 'k'),
      defaults,
    )
    await run.cluster.advance(3000)
    expect(await replay(run)).toEqual([0, 'out-of-order=1'])
    await run.write('in', 0, [20_000])
    await run.cluster.advance(3000)
    expect(await replay(run)).toEqual([1])
    expect(await run.outputAfter(0)).toEqual(['20000'])
  },
)

const summed: Definition = ({ stream }) =>
  counts(stream('in'), tumbling, final)
    .groupByKey()
    .count({ store: 'n' })
    .toStream()
    .mapValues(String)
const joined: Definition = ({ stream }) =>
  stream('in').join(stream('other'), (one) => one, { store: 'j', withinMs: 1, graceMs: 0 })

test.each<[string, Definition]>([
  ['expired', ({ stream }) => counts(stream('in'), tumbling, {}, { retentionMs: 100 })],
  ['expired', ({ stream }) => counts(stream('in'), sliding, {}, { retentionMs: 100 })],
  ['final-result', summed],
  ['late', joined],
])(
  'each replay rejects a record with the reason %s, and changes nothing',
  async (reason, define) => {
    await using run = await scenario({ in: 1, other: 1 })
    await run.write('in', 0, [10, 950, 5])
    run.start(define, defaults)
    const before = await run.outputAfter(6000)
    expect(await replay(run)).toEqual([0, `${reason}=1`])
    expect(await replay(run)).toEqual([0, `${reason}=1`])
    expect(await run.outputAfter(0)).toEqual(before)
  },
)

test('a longer retention does not bring an expired window back', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10, 950, 5])
  const start = (options: object) =>
    run.start(({ stream }) => counts(stream('in'), tumbling, {}, options), defaults)
  const { app } = start({ retentionMs: 100 })
  await run.cluster.advance(3000)
  await app.close()
  start({})
  await run.cluster.advance(3000)
  expect(await replay(run)).toEqual([0, 'expired=1'])
})

test('a sum that has rejected a record as out of order takes it once it is unordered', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [...times(16_000, 10), 5], '1')
  const sum = (one: string, other: string): string => `${Number(one) + Number(other)}`
  const start = (ordered: boolean) =>
    run.start(
      ({ stream }) => stream('in').groupByKey().reduce(sum, { store: 'sum', ordered }).toStream(),
      defaults,
    )
  const { app } = start(true)
  await run.cluster.advance(3000)
  expect(await replay(run)).toEqual([0, 'out-of-order=1'])
  await app.close()
  start(false)
  await run.cluster.advance(3000)
  expect(await replay(run)).toEqual([1])
  expect(run.output.at(-1)?.value).toBe('16001')
})

const lookup: Definition = ({ stream, builder }) =>
  stream('in').join(builder.table(textTopic('rows')), (value, row) => `${value}=${row}`)

test('a record that was older than its first row is joined once an older row exists', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [100])
  run.start(lookup, defaults)
  await run.cluster.advance(5000)
  await run.write('in', 0, [50])
  await run.cluster.advance(3000)
  expect(await replay(run)).toEqual([0, 'newer-row=1'])
  await run.write('rows', 0, [40])
  await run.cluster.advance(3000)
  expect(await replay(run)).toEqual([1, 'late-row=1'])
  expect(lastResults(run)).toEqual({ 50: '40' })
})

test('a replay needs a running application, and applies no record that was dropped before a reset', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10, 150, 5])
  const { app } = run.start(({ stream }) => counts(stream('in')), defaults)
  await run.cluster.advance(3000)
  await app.close()
  await expect(replay(run)).rejects.toThrow('Application app is not running')
  await run.client.admin.groups.resetOffsets('app', 'earliest', { topic: 'in' })
  await run.client.admin.deleteTopic('app-counts-changelog')
  const patient = windows.tumbling({ sizeMs: 100, graceMs: 100 })
  run.start(({ stream }) => counts(stream('in'), patient), defaults)
  await run.cluster.advance(5000)
  expect(await replay(run)).toEqual([0, 'reset=1'])
  expect(lastResults(run)).toEqual({ 0: '2', 100: '1' })
})

test('the test driver lists late records and late rows', () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream(textTopic('in'))
  counts(stream, hopping)
  stream.leftJoin(builder.table(textTopic('rows')), (value) => value, { name: 'j' })
  const driver = new TopologyTestDriver(builder.build())
  for (const [name, timestampMs] of [
    ['in', 900],
    ['in', 150],
    ['rows', 800],
  ] as const)
    driver.pipe(textTopic(name), { key: 'k', value: name, timestampMs })
  expect(driver.dropped()).toMatchObject([
    { operator: 'counts', reason: 'late', key: 'k', value: 'in', timestampMs: 150 },
    { operator: 'j', reason: 'late-row', key: 'k', value: 'rows', timestampMs: 800 },
  ])
})

test.each([
  ['one batch', 60],
  ['a batch each', 1],
])(
  'in a backlog, an isolated time that was once in the future makes no record late: %s',
  async (_, length) => {
    await using run = await scenario({ in: 1 })
    const timesMs = times(60).map((at) => 50 * at + ([10, 30, 31].includes(at) ? 3_300_000 : 0))
    for (let at = 0; at < 60; at += length) await run.write('in', 0, timesMs.slice(at, at + length))
    run.start(({ stream }) => counts(rekeyed(stream('in'))), defaults)
    await run.cluster.advance(6000)
    expect(await run.dropped()).toEqual([])
    expect(Object.values(lastResults(run)).reduce((sum, count) => sum + Number(count), 0)).toBe(60)
  },
)

test.each([
  ['a replay', 0],
  ['a grace period above its error', 300_000],
])(
  'in a backlog with a producer whose clock is fast, %s gives the batch result',
  async (_, graceMs) => {
    await using run = await scenario({ in: 1 })
    const timesMs = times(20).flatMap((at) => [100 * at, 100 * at + 300_000])
    await run.write('in', 0, timesMs)
    run.start(
      ({ stream }) => counts(stream('in'), windows.tumbling({ sizeMs: 100, graceMs })),
      defaults,
    )
    await run.cluster.advance(3000)
    if (graceMs === 0) await replay(run)
    expect(lastResults(run)).toEqual(Object.fromEntries(timesMs.map((ms) => [ms, '1'])))
  },
)

test('in a backlog, a producer whose clock is fast makes records late only in its own partition', async () => {
  await using run = await scenario({ in: 2 })
  const punctualMs = times(20).map((at) => 100 * at)
  const mixedMs = punctualMs.flatMap((ms) => [ms + 300_000, ms + 1])
  await run.write('in', 0, mixedMs)
  await run.write('in', 1, punctualMs)
  run.start(({ stream }) => counts(rekeyed(stream('in'))), defaults)
  await run.cluster.advance(6000)
  expect((await run.dropped()).map(({ value }) => Number(value))).toEqual(
    punctualMs.map((ms) => ms + 1),
  )
  expect(await replay(run)).toEqual([20])
  const rows = punctualMs.flatMap((ms) => [
    [ms, '2'],
    [ms + 300_000, '1'],
  ])
  expect(lastResults(run)).toEqual(Object.fromEntries(rows))
})
