/** An ordered aggregate gives the result of a batch over its sorted input, in whatever order the records arrive. */
import { expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { type KGroupedStream } from '../../../src/features/streams/core/topology/builder/dsl.ts'
import { StreamsBuilder } from '../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../src/features/streams/core/topology/builder/windows.ts'
import { TopologyTestDriver } from '../../../src/features/streams/client/test-driver.ts'
import { scenario, type Texts, times } from '../../integration/features/streams/scenario.ts'
import { textTopic } from './query-topology.ts'

interface Sent {
  readonly key: string
  readonly value: string
  readonly timestampMs: number
}

const graceMs = 60
const sizeMs = 20
const stored = { store: 'all' }
const none = (): string[] => []
/** It modifies its state, as a user's aggregator may. */
function push(all: string[], value: string): string[] {
  all.push(value)
  return all
}
const merge = (one: string[], other: string[]): string[] => [...one, ...other]
const inWindows =
  (window: ReturnType<typeof windows.tumbling>) => (from: KGroupedStream<string, string>) =>
    from
      .windowedBy(window)
      .aggregate(none, push, stored)
      .toStream((_, { key, startMs }) => `${key} ${startMs}`)

/** Each has its operator, and the first and last millisecond of the windows around a key's ascending times. */
const aggregates = {
  unwindowed: {
    define: (from: KGroupedStream<string, string>) =>
      from.aggregate(none, push, stored).toStream((_, key) => `${key} 0`),
    rangesOf: () => [[0, Infinity]],
  },
  hopping: {
    define: inWindows(windows.hopping({ sizeMs, advanceMs: 10, graceMs })),
    rangesOf: () => times(200).map((at) => [10 * at, 10 * at + sizeMs - 1]),
  },
  sliding: {
    define: inWindows(windows.sliding({ differenceMs: sizeMs, graceMs })),
    rangesOf: (all: number[]) =>
      all.flatMap((ms) => [ms - sizeMs, ms + 1]).map((ms) => [ms, ms + sizeMs]),
  },
  session: {
    define: (from: KGroupedStream<string, string>) =>
      from
        .windowedBy(windows.session({ gapMs: sizeMs, graceMs }))
        .aggregate(none, push, { ...stored, merge })
        .toStream((_, { key, startMs }) => `${key} ${startMs}`),
    rangesOf: (all: number[]) => {
      const starts = all.filter((ms, at) => ms - (all[at - 1] ?? -Infinity) > sizeMs)
      return starts.map((ms, at) => [ms, (starts[at + 1] ?? Infinity) - 1])
    },
  },
}
type Kind = keyof typeof aggregates
const kinds = Object.keys(aggregates) as Kind[]

const listed = (kind: Kind, from: Texts): Texts =>
  aggregates[kind].define(from.groupByKey()).mapValues((all) => all?.join(' ') ?? '')

function inputOf(seed: number): readonly Sent[] {
  const random = seededRandom(seed)
  return times(200).map((at) => ({
    key: `k${random.below(seed % 2 === 0 ? 1 : 4)}`,
    value: `v${at}`,
    timestampMs: 200 + 4 * at - random.below(graceMs),
  }))
}

function batchResult(kind: Kind, input: readonly Sent[]): Record<string, string> {
  const sorted = input.toSorted((one, other) => one.timestampMs - other.timestampMs)
  const rows = [...Map.groupBy(sorted, ({ key }) => key)].flatMap(([key, own]) =>
    aggregates[kind].rangesOf(own.map(({ timestampMs }) => timestampMs)).map(([first, last]) => {
      const inside = own.filter(({ timestampMs: ms }) => ms >= first && ms <= last)
      return { key: `${key} ${first}`, value: inside.map(({ value }) => value).join(' ') }
    }),
  )
  return lastValues(rows)
}

function lastValues(rows: readonly { key?: string; value?: string }[]): Record<string, string> {
  const last = new Map(rows.map(({ key = '', value = '' }) => [key, value]))
  return Object.fromEntries([...last].filter(([, value]) => value !== ''))
}

test.each(kinds)('the test driver sorts records into an aggregate: %s', (kind) => {
  for (const seed of times(6)) {
    const builder = new StreamsBuilder()
    listed(kind, builder.stream(textTopic('in'))).to(textTopic('out'))
    const driver = new TopologyTestDriver(builder.build())
    for (const record of inputOf(seed)) driver.pipe(textTopic('in'), record)
    expect(lastValues(driver.read(textTopic('out')))).toEqual(batchResult(kind, inputOf(seed)))
  }
})

test.each(kinds.flatMap((kind) => [0, 1].map((seed) => [kind, seed] as const)))(
  'an application sorts records into an aggregate through restarts and a kill: %s, seed %i',
  async (kind, seed) => {
    await using run = await scenario({ in: 2 })
    const input = inputOf(seed)
    for (const part of times(3)) {
      await run.producer.sendMany(textTopic('in'), input.slice(70 * part, 70 * part + 70))
      const instance = run.start(({ stream }) => listed(kind, stream('in')), {
        guarantee: 'exactly-once',
      })
      await run.cluster.advance(part === 1 ? 15_000 : 4000)
      expect(instance.tasks()).toMatchObject([{ lag: 0 }, { lag: 0 }])
      if (part === 0) instance.kill()
      else await instance.app.close()
    }
    expect(lastValues(run.output)).toEqual(batchResult(kind, input))
    expect(await run.dropped()).toEqual([])
  },
)
