/** Records that are far out of order share one rewind of their aggregate, with the same result. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, scenario, type Texts, times } from './scenario.ts'

type Reducer = (all: string, value: string) => string

const defaults = { guarantee: 'exactly-once' } as const
const digest: Reducer = (all, value) => `${(Number(all) * 31 + Number(value)) % 99_991}`
const digestOf = (timesMs: readonly number[]): string =>
  timesMs
    .toSorted((one, other) => one - other)
    .map(String)
    .reduce(digest)
const twoRuns = (length: number): readonly number[] =>
  times(2 * length).map((at) => 1 + 2 * (at % length) + Math.floor(at / length))

const window = windows.tumbling({ sizeMs: 10_000, graceMs: 0 })
const windowed =
  (emit: 'on-update' | 'on-window-close') =>
  (from: Texts, reducer: Reducer): Texts =>
    from
      .groupByKey()
      .windowedBy(window, { emit })
      .reduce(reducer, { store: 'all', retentionMs: 10_000 })
      .toStream()
      .filter((_, { startMs }) => startMs === 0)
      .selectKey((_, { key }) => key)
const plain =
  (options: { readonly ttlMs?: number }) =>
  (from: Texts, reducer: Reducer): Texts =>
    from
      .filter((value) => value !== '50000')
      .groupByKey()
      .reduce(reducer, { store: 'all', ...options })
      .toStream()
      .filter((value) => value !== undefined)

function cogrouped(from: Texts, reducer: Reducer): Texts {
  const partOf = (rest: number) =>
    from
      .filter((value) => value !== '50000' && Number(Number(value) % 3 === 0) === rest)
      .groupByKey()
  return partOf(0)
    .cogroup(reducer)
    .cogroup(partOf(1), reducer)
    .aggregate(() => '0', { store: 'all' })
    .toStream()
}

test.each(
  Object.entries({
    'a reduce': plain({}),
    'a reduce whose row expires': plain({ ttlMs: 10_000 }),
    'a window that expires': windowed('on-update'),
    'a final window': windowed('on-window-close'),
    'a cogroup': cogrouped,
  }),
)('%s takes a few calls per record for two sorted runs of one key', async (_, define) => {
  await using run = await scenario({ in: 1 })
  const timesMs = twoRuns(2000)
  await run.write('in', 0, [...timesMs, 50_000])
  let callCount = 0
  const counting: Reducer = (all, value) => {
    callCount++
    return digest(all, value)
  }
  run.start(({ stream }) => define(stream('in'), counting), defaults)
  expect((await run.outputAfter(4000)).at(-1)).toBe(digestOf(timesMs))
  expect(await run.dropped()).toEqual([])
  expect(callCount).toBeLessThan(5 * timesMs.length)
})

test.each([1, 2, 3])(
  'shuffled records of several keys give the batch result, with ties in their order of arrival: seed %i',
  async (seed) => {
    await using run = await scenario({ in: 1 })
    const random = seededRandom(seed)
    const records = times(3000).map((at) => ({
      key: `k${random.below(3)}`,
      value: `${at}`,
      timestampMs: 1 + (random.chance(0.3) ? random.below(at + 1) : at),
    }))
    for (let at = 0; at < records.length; at += 1000) {
      await run.producer.sendMany(textTopic('in'), records.slice(at, at + 1000))
      const { app } = run.start(({ stream }) => plain({})(stream('in'), digest), defaults)
      await run.cluster.advance(2000)
      await app.close()
    }
    const sorted = records.toSorted((one, other) => one.timestampMs - other.timestampMs)
    const expected = new Map<string, string>()
    for (const { key, value } of sorted) expected.set(key, digest(expected.get(key) ?? '0', value))
    expect(new Map(run.output.map(({ key, value }) => [key, value]))).toEqual(expected)
  },
)

test.each([plain({}), windowed('on-window-close'), cogrouped])(
  'onError gets the deferred record that fails, and the others are applied: %#',
  async (define) => {
    await using run = await scenario({ in: 1 })
    const timesMs = twoRuns(300)
    await run.write('in', 0, [...timesMs, 50_000])
    const failing: Reducer = (all, value) => {
      if (value === '20') throw new Error('a bug')
      return digest(all, value)
    }
    const offsets: unknown[] = []
    run.start(({ stream }) => define(stream('in'), failing), {
      ...defaults,
      onError: ({ record }) => {
        offsets.push(record?.offset)
        return 'skip'
      },
    })
    expect((await run.outputAfter(6000)).at(-1)).toBe(digestOf(timesMs.filter((ms) => ms !== 20)))
    expect(offsets).toEqual([timesMs.indexOf(20)])
  },
)

test('an aggregate that a join looks up defers no record', async () => {
  await using run = await scenario({ in: 1 })
  const timesMs = times(300, 2)
  await run.write('in', 0, [...timesMs, 1, 400])
  const define: Definition = ({ stream }) => {
    const all = stream('in')
    const rows = all.groupByKey().reduce(digest, { store: 'all' })
    return all.filter((value) => value === '400').join(rows, (_, row) => row)
  }
  run.start(define, defaults)
  expect(await run.outputAfter(6000)).toEqual([digestOf([...timesMs, 1, 400])])
})
