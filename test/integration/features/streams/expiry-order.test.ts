/** An aggregate with `ttlMs` gives the batch result in any order of arrival, or reports the records that it lacks. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../../src/base/random.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { TopologyTestDriver } from '../../../../src/features/streams/client/test-driver.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { scenario, type Texts, times } from './scenario.ts'

interface Options {
  readonly store: string
  readonly ttlMs: number
  readonly graceMs?: number
}

/** Each has its operator, and its result for the times of one row's records. */
const kinds = {
  count: {
    define: (from: Texts, options: Options) => from.groupByKey().count(options).mapValues(String),
    resultOf: (timesMs: readonly number[]) => `${timesMs.length}`,
  },
  reduce: {
    define: (from: Texts, options: Options) =>
      from.groupByKey().reduce((all, value) => `${all} ${value}`, options),
    resultOf: (timesMs: readonly number[]) => timesMs.join(' '),
  },
}

test.each(Object.entries(kinds))(
  'the records of a quiet partition undo the expiry of a %s, also after a restart',
  async (_, { define, resultOf }) => {
    await using run = await scenario({ in: 2 })
    const start = () =>
      run.start(({ stream }) => {
        const named = stream('in').selectKey((value) => (value === '70' ? 'bob' : 'ann'))
        return define(named, { store: 'rows', ttlMs: 60 })
          .toStream()
          .filter((_, key) => key === 'ann')
          .mapValues((value) => value ?? 'expired')
      })
    await run.write('in', 0, [1, 70])
    for (const timesMs of [[40], [50], [80], []]) {
      const { app } = start()
      await run.cluster.advance(5000)
      await app.close()
      await run.write('in', 1, timesMs)
    }
    expect(run.output.map(({ value, timestampMs }) => [value, timestampMs])).toEqual([
      [resultOf([1]), 1],
      ['expired', 61],
      [resultOf([1, 40]), 61],
      [resultOf([1, 40, 50]), 61],
      [resultOf([1, 40, 50, 80]), 80],
    ])
    expect(await run.dropped()).toEqual([])
  },
)

test.each(
  Object.entries(kinds).flatMap(([kind, each]) =>
    [0, 1500].map((graceMs) => ({ kind, graceMs, ...each })),
  ),
)(
  'a $kind with graceMs $graceMs equals the batch result of the records that it has not reported',
  ({ define, resultOf, graceMs }) => {
    const ttlMs = 200
    for (const seed of times(8)) {
      const random = seededRandom(seed)
      const builder = new StreamsBuilder()
      const rows = new Map<string, string>()
      define(builder.stream(textTopic('in')), { store: 'rows', ttlMs, graceMs })
        .toStream()
        .foreach((value, key) => (value === undefined ? rows.delete(key) : rows.set(key, value)))
      const driver = new TopologyTestDriver(builder.build())
      const records = times(300)
        .map((at) => ({ key: `k${random.below(8)}`, timestampMs: 1 + 10 * at }))
        .map((record) => ({
          ...record,
          sentMs: record.timestampMs + (random.chance(0.3) ? random.below(1500) : 0),
        }))
        .toSorted((one, other) => one.sentMs - other.sentMs)
      for (const [at, { key, timestampMs }] of records.entries()) {
        driver.pipe(textTopic('in'), { key, value: `${timestampMs}`, timestampMs })
        const reported = new Set(driver.dropped().map((record) => record.timestampMs))
        const batch = records
          .slice(0, at + 1)
          .filter((record) => !reported.has(record.timestampMs))
          .toSorted((one, other) => one.timestampMs - other.timestampMs)
        const runs = new Map<string, number[]>()
        for (const { key, timestampMs: ms } of batch) {
          const before = runs.get(key) ?? []
          runs.set(key, ms - (before.at(-1) ?? 0) < ttlMs ? [...before, ms] : [ms])
        }
        const endMs = batch.at(-1)?.timestampMs ?? 0
        const live = [...runs].filter(([, run]) => endMs - (run.at(-1) ?? 0) < ttlMs)
        expect(rows).toEqual(new Map(live.map(([key, run]) => [key, resultOf(run)])))
      }
      if (graceMs > 0) expect(driver.dropped()).toEqual([])
    }
  },
)
