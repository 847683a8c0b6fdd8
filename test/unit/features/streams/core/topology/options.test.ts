/** Every operator uses its options or rejects them, and none needs a serde for plain data. */
import { expect, expectTypeOf, test } from 'vitest'
import { type Windowed } from '../../../../../../src/base/serde.ts'
import { StreamsBuilder } from '../../../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../../../src/features/streams/core/topology/builder/windows.ts'
import { serde } from '../../../../../../src/client/serde.ts'
import { topic } from '../../../../../../src/client/topic-handle.ts'
import { TopologyTestDriver } from '../../../../../../src/features/streams/client/test-driver.ts'

const numbers = (name: string) => topic(name, { key: serde.string, value: serde.json<number>() })
const size = { sizeMs: 10, graceMs: 0 }
const one = (): number => 1
const yes = (): boolean => true
const pair = (): [string, number] => ['k', 1]
const later = async (): Promise<never> => Promise.reject(new Error('never called'))
const pass = () => (): void => undefined

/** Each call passes `more` among its options. */
function callsOf(more: object): Record<string, () => unknown> {
  const builder = new StreamsBuilder()
  const stream = builder.stream(numbers('a'))
  const table = builder.table(numbers('b'))
  const grouped = stream.groupByKey()
  const stored = { store: 's', ...more }
  const windowed = grouped.windowedBy(windows.tumbling(size))
  return {
    stream: () => builder.stream(numbers('c'), more),
    table: () => builder.table(numbers('c'), more),
    globalTable: () => builder.globalTable(numbers('c'), more),
    store: () => builder.store('s', more),
    addProcessor: () => builder.addProcessor('p', pass, { from: 'a', ...more }),
    addSink: () => builder.addSink('p', numbers('c'), { from: 'a', ...more }),
    filter: () => stream.filter(yes, more),
    map: () => stream.map(pair, more),
    mapValues: () => stream.mapValues(one, more),
    selectKey: () => stream.selectKey(one, more),
    mapValuesAsync: () => stream.mapValuesAsync(later, more),
    split: () => stream.split({ yes }, more),
    merge: () => stream.merge(stream, more),
    repartition: () => stream.repartition({ name: 'r', ...more }),
    to: () => {
      stream.to(numbers('c'), more)
    },
    toTable: () => stream.toTable(more),
    groupBy: () => stream.groupBy(one, more),
    process: () => stream.process(pass, more),
    'stream join': () => stream.join(stream, one, { withinMs: 1, graceMs: 0, ...stored }),
    'table lookup': () => stream.join(table, one, more),
    'global lookup': () =>
      stream.join(builder.globalTable(numbers('c')), one, { key: () => 'k', ...more }),
    count: () => grouped.count(stored),
    reduce: () => grouped.reduce(one, stored),
    aggregate: () => grouped.aggregate(one, one, stored),
    cogroup: () => grouped.cogroup(one).aggregate(one, stored),
    windowedBy: () => grouped.windowedBy(windows.tumbling(size), more),
    'windowed count': () => windowed.count(stored),
    'windowed reduce': () => windowed.reduce(one, stored),
    'windowed aggregate': () => windowed.aggregate(one, one, stored),
    'windowed cogroup': () =>
      grouped.cogroup(one).windowedBy(windows.tumbling(size)).aggregate(one, stored),
    tumbling: () => windows.tumbling({ ...size, ...more }),
    hopping: () => windows.hopping({ ...size, advanceMs: 5, ...more }),
    sliding: () => windows.sliding({ differenceMs: 5, graceMs: 0, ...more }),
    session: () => windows.session({ gapMs: 5, graceMs: 0, ...more }),
    'table filter': () => table.filter(yes, more),
    toStream: () => table.toStream(one, more),
    'table groupBy': () => table.groupBy(pair, more),
    'table count': () => table.groupBy(pair).count(stored),
    'table aggregate': () => table.groupBy(pair).aggregate(one, one, one, stored),
    'table join': () => table.join(table, one, more),
    'foreign-key join': () => table.join(table, one, { foreignKey: () => 'k', ...stored }),
    suppress: () => table.suppress({ untilMs: 1, ...stored }),
  }
}

test.each(Object.keys(callsOf({})))('%s rejects an unknown option', (name) => {
  expect(callsOf({})[name]).not.toThrow()
  expect(callsOf({ colour: 1 })[name]).toThrow('has no option colour')
})

test('the test driver rejects an unknown option', () => {
  const builder = new StreamsBuilder()
  builder.stream(numbers('in')).to(numbers('out'))
  expect(() => new TopologyTestDriver(builder.build(), { startMS: 5 } as never)).toThrow(
    'TopologyTestDriver has no option startMS (did you mean startMs?)',
  )
})

test.each([
  ['stream', { timestampExtractor: one }, 'use timestamp'],
  ['tumbling', { retentionMs: 1 }, 'an option of windowed aggregations'],
  ['count', { retentionMs: 1 }, 'an option of windowed aggregations'],
  ['windowed count', { emit: 'on-window-close' }, 'an option of windowedBy'],
  ['table', { stor: 'rows' }, 'did you mean store?'],
  ['stream join', { beforeMs: 5 }, 'has two windows'],
])('%s rejects %o with a hint', (name, more, hint) => {
  expect(callsOf(more)[name]).toThrow(hint)
})

test('a topology without internal serdes keeps its keys, values and types', () => {
  const builder = new StreamsBuilder()
  const totals = builder
    .stream(numbers('in'))
    .mapValues((cents) => ({ cents }))
    .groupBy(({ cents }) =>
      cents < 5 ? { isOdd: cents % 2 === 1, at: 0 } : { at: 0, isOdd: true },
    )
    .windowedBy(windows.tumbling(size))
    .aggregate(
      () => ({ cents: 0 }),
      (sum, { cents }) => ({ cents: sum.cents + cents }),
      { store: 'totals' },
    )
  const driver = new TopologyTestDriver(builder.build())
  for (const value of [1, 2, 7]) driver.pipe(numbers('in'), { key: 'k', value })
  expect(driver.store(totals).get({ isOdd: true, at: 0 }, 0)).toEqual({ cents: 8 })
  const [row] = driver.store(totals).all()
  expectTypeOf(row?.key).toExtend<Windowed<{ isOdd: boolean }> | undefined>()
  expectTypeOf(row?.value).toEqualTypeOf<{ cents: number } | undefined>()
})

test('a join refuses sides whose key serdes differ, unless one can adopt the other', () => {
  const builder = new StreamsBuilder()
  const byId = builder.table(topic('ids', { key: serde.int64, value: serde.string }))
  const rekeyed = builder.stream(numbers('in')).selectKey((value) => value)
  expect(() => rekeyed.join(byId, one, { name: 'adopts' })).not.toThrow()
  expect(() => rekeyed.repartition({ name: 'fixed' }).join(byId, one)).toThrow(
    'one side writes its keys as text and the other as int64',
  )
})
