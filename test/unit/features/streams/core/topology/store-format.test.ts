/** Store format compatibility: every kind of store is checked against every other kind under the same store name. */
import { expect, test } from 'vitest'
import {
  serde,
  StreamsBuilder,
  topic,
  windows,
  type KStream,
} from '../../../../../../src/features/streams/sdk/index.ts'
import { isFormatCompatible } from '../../../../../../src/features/streams/core/topology/stores/store-format.ts'

type Key = typeof serde.string
const textsBy = (key: Key) => topic('texts', { key, value: serde.string })
const texts = textsBy(serde.string)
const store = 's'
const value = serde.int64
type Texts = KStream<string | undefined, string>
const minute = (sizeMs: number, graceMs = 0) => windows.tumbling({ sizeMs, graceMs })

const within = (withinMs: number) => ({ store, withinMs, graceMs: 0 })
const rightTable = (builder: StreamsBuilder, key: Key) =>
  builder.table(topic('partners', { key, value: serde.string }), { store: 'p', historyMs: 1000 })
const byValue = { store, value: serde.json<number>(), foreignKey: (text: string) => text }

const kinds: Readonly<Record<string, (from: Texts, builder: StreamsBuilder, key: Key) => unknown>> =
  {
    'a count': (from) => from.groupByKey().count({ store }),
    'a table of strings': (_, builder, key) => builder.table(textsBy(key), { store }),
    'a table of JSON': (from) => from.mapValues(() => 1).toTable({ store, value: serde.json() }),
    'a versioned table': (_, builder, key) =>
      builder.table(textsBy(key), { store, historyMs: 1000 }),
    minutes: (from) => from.groupByKey().windowedBy(minute(60_000)).count({ store }),
    'five minutes': (from) => from.groupByKey().windowedBy(minute(300_000)).count({ store }),
    'minutes with an offset': (from) =>
      from
        .groupByKey()
        .windowedBy(windows.tumbling({ sizeMs: 60_000, offsetMs: 30_000, graceMs: 0 }))
        .count({ store }),
    'hopping minutes': (from) =>
      from
        .groupByKey()
        .windowedBy(windows.hopping({ sizeMs: 60_000, advanceMs: 30_000, graceMs: 0 }))
        .count({ store }),
    'sliding minutes': (from) =>
      from
        .groupByKey()
        .windowedBy(windows.sliding({ differenceMs: 60_000, graceMs: 0 }))
        .count({ store }),
    sessions: (from) =>
      from
        .groupByKey()
        .windowedBy(windows.session({ gapMs: 60_000, graceMs: 0 }))
        .count({ store }),
    'longer sessions': (from) =>
      from
        .groupByKey()
        .windowedBy(windows.session({ gapMs: 90_000, graceMs: 0 }))
        .count({ store }),
    'a processor store': (from, builder, key) =>
      from.process(() => () => undefined, {
        stores: [builder.store(store, { key, value })],
      }),
    'a table of Avro': (from) => from.toTable({ store, value: serde.avro('string') }),
    'a table of Protobuf': (from) =>
      from
        .mapValues(() => ({}))
        .toTable({ store, value: serde.protobuf('syntax = "proto3"; message M {}') }),
    'a suppress buffer': (from) =>
      from.groupByKey().count({ store: 'c' }).suppress({ store, untilMs: 1000 }),
    'a join of streams': (from) => from.join(from, () => 1, within(1000)),
    'a longer join of streams': (from) => from.join(from, () => 1, within(2000)),
    'a join of streams of JSON': (from) =>
      from.mapValues(() => 1, { value: serde.json() }).join(from, () => 1, within(1000)),
    'a join of streams of numbers or null': (from) =>
      from.mapValues(() => 1, { value: serde.nullable(value) }).join(from, () => 1, within(1000)),
    'a join grace buffer': (from, builder, key) =>
      from.join(rightTable(builder, key), () => 1, { store, graceMs: 100 }),
    'a join by foreign key': (from, builder) =>
      from.toTable({ store: 't' }).join(rightTable(builder, serde.string), () => 1, byValue),
    'a join by a foreign key of JSON': (from, builder) =>
      from.toTable({ store: 't' }).join(rightTable(builder, serde.json()), () => 1, byValue),
  }

function formatOf(kind: string, key = serde.string): string {
  const builder = new StreamsBuilder()
  kinds[kind]?.(builder.stream(textsBy(key)), builder, key)
  const specs = builder.build().subtopologies.flatMap(({ stores }) => stores)
  // A join derives the names of its stores from the given store name.
  const named = (name: string) => specs.find((spec) => spec.name === name)
  const spec = named(`${store}-left`) ?? named(`${store}-subscriptions`) ?? named(store)
  return spec?.holds ?? expect.fail(`${kind} does not declare a store format`)
}

test.each(Object.keys(kinds))('the format of %s is incompatible with every other kind', (kind) => {
  const compatible = Object.keys(kinds).filter((other) =>
    isFormatCompatible(formatOf(kind), formatOf(other)),
  )
  expect(compatible).toEqual([kind])
})

test.each(Object.keys(kinds))(
  'the format of %s is incompatible with another key format',
  (kind) => {
    expect(isFormatCompatible(formatOf(kind), formatOf(kind, serde.json<string>()))).toBe(false)
    expect(isFormatCompatible(formatOf(kind), formatOf(kind, { ...serde.string }))).toBe(true)
  },
)

test.each([
  ['rows with int64', ['a count']],
  ['subscriptions', ['a join by foreign key', 'a join by a foreign key of JSON']],
  [
    'windows of 60000 ms in rows of 60000 ms with int64',
    ['minutes', 'minutes with an offset', 'hopping minutes'],
  ],
])(
  'the older format "%s" is compatible with any key format and window alignment',
  (format, compatible) => {
    expect(Object.keys(kinds).filter((kind) => isFormatCompatible(format, formatOf(kind)))).toEqual(
      compatible,
    )
  },
)

test.each([
  ['by key', { store, value }],
  ['by foreign key', { ...byValue, value }],
])('a table join %s has the format of a plain table', (_, options) => {
  const builder = new StreamsBuilder()
  builder.table(texts).join(rightTable(builder, serde.string), () => 1, options)
  const specs = builder.build().subtopologies.flatMap(({ stores }) => stores)
  const format = specs.find(({ name }) => name === store)?.holds ?? ''
  expect(Object.keys(kinds).filter((kind) => isFormatCompatible(format, formatOf(kind)))).toEqual([
    'a count',
  ])
})

test('a different grace period or a custom serde keeps the format compatible', () => {
  const format = (graceMs: number, serdeOf = serde.int64): string | undefined => {
    const builder = new StreamsBuilder()
    const grouped = builder.stream(texts).groupByKey().windowedBy(minute(60_000, graceMs))
    grouped.aggregate(
      () => 0,
      (sum) => sum + 1,
      { store, value: serdeOf },
    )
    return builder.build().subtopologies[0]?.stores[0]?.holds
  }
  expect(isFormatCompatible(format(0) ?? '', format(5000) ?? '')).toBe(true)
  expect(isFormatCompatible(format(0) ?? '', format(0, { ...serde.int64 }) ?? '')).toBe(true)
})
