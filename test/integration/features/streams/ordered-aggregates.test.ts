/** By default, an aggregate after a key change receives its records in event-time order. */
import { expect, test } from 'vitest'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { serde } from '../../../../src/client/serde.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { rekeyed, scenario, type Texts, times } from './scenario.ts'

const append = (all: string, value: string): string => `${all} ${value}`.trim()
const stored = { store: 'all', value: serde.string }
const grouped = (from: Texts) => rekeyed(from).groupByKey()
const aggregates = {
  reduce: (from: Texts, ordered: boolean) => grouped(from).reduce(append, { ...stored, ordered }),
  aggregate: (from: Texts, ordered: boolean) =>
    grouped(from).aggregate(() => '', append, { ...stored, ordered }),
  cogroup: (from: Texts, ordered: boolean) => {
    const { even, otherwise } = from.split({ even: (value) => Number(value) % 2 === 0 })
    return grouped(even)
      .cogroup(append)
      .cogroup(grouped(otherwise), append)
      .aggregate(() => '', { ...stored, ordered })
  },
}

test.each(Object.entries(aggregates))(
  'an existing %s applies a backlog in event-time order once it is ordered',
  async (_, aggregate) => {
    await using run = await scenario({ in: 3 })
    const start = (ordered: boolean) =>
      run.start(({ stream }) => aggregate(stream('in'), ordered).toStream())
    await run.write('in', 0, [0])
    const { app } = start(false)
    expect(await run.outputAfter(1000)).toEqual(['0']) // nothing waits
    await app.close()
    for (const partition of times(3))
      await run.write(
        'in',
        partition,
        times(30, 1).filter((ms) => ms % 3 === partition),
      )
    start(true)
    start(true)
    expect((await run.outputAfter(7000)).at(-1)).toBe(times(31).join(' '))
  },
)

test.each(['merge', 'cogroup'])('a %s waits for a topic that is written later', async (kind) => {
  await using run = await scenario({ a: 1, b: 1 })
  run.start(({ stream }) =>
    (kind === 'merge'
      ? stream('a').merge(stream('b')).groupByKey().reduce(append, stored)
      : grouped(stream('a'))
          .cogroup(append)
          .cogroup(stream('b').groupByKey(), append)
          .aggregate(() => '', stored)
    ).toStream(),
  )
  for (const ms of [10, 20, 30]) {
    await run.write('a', 0, [ms + 5])
    await run.cluster.advance(600)
    await run.write('b', 0, [ms])
  }
  expect((await run.outputAfter(5000)).at(-1)).toBe('10 15 20 25 30 35')
})

const tumbling = windows.tumbling({ sizeMs: 1000, graceMs: 0 })

test('a windowed reduce waits for a merged topic that is written later', async () => {
  await using run = await scenario({ a: 1, b: 1 })
  run.start(({ stream }) =>
    stream('a')
      .merge(stream('b'))
      .groupByKey()
      .windowedBy(tumbling)
      .reduce(append, stored)
      .toStream((_, { key }) => key),
  )
  for (const ms of [10, 20, 30]) {
    await run.write('a', 0, [ms + 5])
    await run.cluster.advance(600)
    await run.write('b', 0, [ms])
  }
  expect((await run.outputAfter(5000)).at(-1)).toBe('10 15 20 25 30 35')
})

test.each([
  ['reduce', (from: Texts) => grouped(from).reduce((_, next) => next, stored)],
  ['toTable', (from: Texts) => rekeyed(from).toTable({ store: 'all' })],
])('after a key change, %s gets a backlog in event-time order', async (_, tableOf) => {
  await using run = await scenario({ in: 4 })
  for (const partition of times(4))
    await run.write(
      'in',
      partition,
      times(200).filter((ms) => ms % 4 === partition),
    )
  run.start(({ stream }) => tableOf(stream('in')).toStream())
  expect(await run.outputAfter(6000)).toEqual(times(200).map(String))
})

test.each([
  [3, 4000],
  [3, 50],
  [6, 50],
  [6, 333],
])(
  'two merged topics of %i partitions are in order up to the last of %i records',
  async (partitions, count) => {
    await using run = await scenario({ a: partitions, b: partitions })
    for (const [odd, name] of ['a', 'b'].entries())
      await run.producer.sendMany(
        textTopic(name),
        times(count).map((at) => ({
          key: `${name}${at}`,
          value: `${2 * at + odd}`,
          timestampMs: 2 * at + odd,
        })),
      )
    run.start(({ stream }) =>
      grouped(stream('a').merge(stream('b')))
        .reduce((_, next) => next, stored)
        .toStream(),
    )
    expect(await run.outputAfter(8000)).toEqual(times(2 * count).map(String))
  },
)

test.each([2, 3, 6])(
  'a merge in a reorder buffer keeps the order of %i partitions',
  async (partitions) => {
    await using run = await scenario({ in: partitions })
    await run.producer.sendMany(
      textTopic('in'),
      times(60).map((ms) => ({ key: `key ${ms}`, value: `${ms}`, timestampMs: ms })),
    )
    run.start(({ stream }) => {
      const { even, otherwise } = stream('in').split({ even: (value) => Number(value) % 2 === 0 })
      const moved = even.selectKey((value) => value).repartition({ name: 'even' })
      return grouped(otherwise.merge(moved))
        .reduce((_, next) => next, stored)
        .toStream()
    })
    expect(await run.outputAfter(10_000)).toEqual(times(60).map(String))
  },
)

const digest = (all: string, value: string): string =>
  `${(Number(all) * 31 + Number(value)) % 99_991}`
const digestOf = (timesMs: readonly number[]): string =>
  timesMs
    .toSorted((one, other) => one - other)
    .map(String)
    .reduce(digest)

test.each([
  [{}, ['101']],
  [{ graceMs: 40_000 }, []],
])('a record is sorted in within the history, and late beyond it: %o', async (options, late) => {
  await using run = await scenario({ in: 1 })
  const evenMs = times(18_000).map((at) => 2 * at)
  await run.write('in', 0, [...evenMs, 101, 16_101])
  run.start(({ stream }) =>
    stream('in')
      .groupByKey()
      .reduce(digest, { ...stored, ...options })
      .toStream(),
  )
  const sorted = [...evenMs, 16_101, ...(late.length === 0 ? [101] : [])]
  expect((await run.outputAfter(3000)).at(-1)).toBe(digestOf(sorted))
  expect(await run.dropped()).toMatchObject(
    late.map((value) => ({ value, reason: 'out-of-order' })),
  )
})

test('a record from the future makes no later record of its key late', async () => {
  await using run = await scenario({ in: 1 })
  const futureMs = run.cluster.nowMs() + 1_800_000
  await run.write('in', 0, [1, futureMs])
  await run.producer.sendMany(
    textTopic('in'),
    times(16_000, 2).map((ms) => ({ key: `${ms % 7}`, value: '1', timestampMs: ms })),
  )
  await run.write('in', 0, [20_000])
  run.start(({ stream }) =>
    stream('in')
      .groupByKey()
      .reduce((all, value) => (value === '1' ? all : append(all, value)), stored)
      .toStream()
      .filter((_, key) => key === 'k'),
  )
  expect((await run.outputAfter(3000)).at(-1)).toBe(`1 20000 ${futureMs}`)
})

test('a history that lacks the records of an unordered run is not used', async () => {
  await using run = await scenario({ in: 1 })
  for (const [ordered, timesMs] of [
    [true, [10, 30]],
    [false, [20]],
    [true, [25, 50, 40]],
  ] as const) {
    await run.write('in', 0, timesMs)
    const { app } = run.start(({ stream }) =>
      stream('in')
        .groupByKey()
        .reduce(append, { ...stored, ordered })
        .toStream(),
    )
    await run.cluster.advance(2000)
    await app.close()
  }
  expect(run.output.at(-1)?.value).toBe('10 30 20 40 50')
  expect(await run.dropped()).toMatchObject([{ value: '25', reason: 'out-of-order' }])
})

test.each([{}, { store: 'all' }])(
  'toTable keeps the newest record of a key, also after a tombstone and a restart: %o',
  async (options) => {
    await using run = await scenario({ in: 1 })
    for (const timesMs of [
      [20, 10, 40],
      [30, 50, 45],
    ]) {
      await run.write('in', 0, timesMs)
      const { app } = run.start(({ stream }) =>
        stream('in')
          .mapValues((value) => (value === '40' ? undefined : value))
          .toTable(options)
          .toStream()
          .mapValues((value) => value ?? 'deleted'),
      )
      await run.cluster.advance(2000)
      await app.close()
    }
    expect(await run.outputAfter(100)).toEqual(['20', 'deleted', '50'])
    expect(await run.dropped()).toEqual([])
  },
)
