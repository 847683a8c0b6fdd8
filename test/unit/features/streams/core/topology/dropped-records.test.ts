/** Operators report a reason to the runtime for each record that they drop. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../../src/base/bytes.ts'
import {
  serde,
  StreamsBuilder,
  topic,
  windows,
  type KStream,
} from '../../../../../../src/features/streams/sdk/index.ts'
import { MemoryRows } from '../../../../../../src/features/streams/core/topology/stores/rows.ts'
import { Task } from '../../../../../../src/features/streams/core/topology/task.ts'

const texts = topic('texts', { key: serde.string, value: serde.nullable(serde.string) })
const rows = topic('rows', { key: serde.string, value: serde.string })
const dayMs = 86_400_000
type Texts = KStream<string | undefined, string | undefined>
const tumbling = windows.tumbling({ sizeMs: 1000, graceMs: 0 })
const sliding = windows.sliding({ differenceMs: 1000, graceMs: 0 })
const session = windows.session({ gapMs: 1000, graceMs: 0 })
const within = { store: 's', withinMs: 10, graceMs: 0 }

/** Only the value `x` has a foreign key. */
const byValue = {
  store: 's',
  value: serde.int64,
  foreignKey: (text: string) => (text === 'x' ? text : undefined),
}
const tableOf = (from: Texts) => from.toTable({ store: 't', value: serde.string })

const operators: Readonly<Record<string, (texts: Texts, builder: StreamsBuilder) => unknown>> = {
  count: (from) => from.groupByKey().count({ store: 's' }),
  'count in windows': (from) => from.groupByKey().windowedBy(tumbling).count({ store: 's' }),
  'count in sliding windows': (from) => from.groupByKey().windowedBy(sliding).count({ store: 's' }),
  'count in sessions': (from) => from.groupByKey().windowedBy(session).count({ store: 's' }),
  'join of streams': (from) => from.join(from, () => 1, within),
  'join with a table': (from, builder) => from.join(builder.table(rows), () => 1),
  cogroup: (from) =>
    from
      .groupByKey()
      .cogroup<number>((count) => count + 1)
      .aggregate(() => 0, { store: 's', value: serde.int64 }),
  'outer join of streams': (from) => from.outerJoin(from, () => 1, within),
  table: (from) => from.toTable({ store: 's', value: serde.string }),
  'join by foreign key': (from, builder) =>
    tableOf(from).join(builder.table(rows), () => 1, byValue),
  'left join by foreign key': (from, builder) =>
    tableOf(from).leftJoin(builder.table(rows), () => 1, byValue),
  'join of a history by foreign key': (_, builder) =>
    builder
      .table(topic('texts', { key: serde.string, value: serde.string }), {
        store: 't',
        historyMs: 1000,
      })
      .join(builder.table(rows), () => 1, byValue),
  repartition: (from) => from.repartition({ name: 'spread' }),
}
const key = 'they have no key'
const value = 'they have no value'
const foreignKey = 'they have no foreign key'
const late = 'they arrived too late'

function taskOf(builder: StreamsBuilder): { readonly task: Task; readonly reasons: Set<string> } {
  const reasons = new Set<string>()
  const task = new Task(
    {
      subtopology: { nodes: builder.build().subtopologies.flatMap(({ nodes }) => nodes) },
      partition: 0,
      rowsMax: 10,
      continuesAfterError: false,
      isCaching: false,
      emit: () => undefined,
      rows: () => new MemoryRows(),
      onDropped: (_, reason) => reasons.add(reason),
    },
    0,
  )
  return { task, reasons }
}

test.each([
  ['count', [key, value]],
  ['count in windows', [key, late]],
  ['count in sliding windows', [key, value, late]],
  ['count in sessions', [key, late]],
  ['join of streams', [key, value, late]],
  ['join with a table', [key, value]],
  ['cogroup', [key, value]],
  ['outer join of streams', [value, late]],
  ['table', [key]],
  ['join by foreign key', [key, foreignKey]],
  ['left join by foreign key', [key]],
  ['join of a history by foreign key', [key, foreignKey, late]],
  ['repartition', [key]],
])('%s drops records because: %s', (name, expected) => {
  const builder = new StreamsBuilder()
  // The versioned table reads the topic itself.
  operators[name]?.(
    builder.stream(name.includes('history') ? topic('unused', texts) : texts),
    builder,
  )
  const { task, reasons } = taskOf(builder)
  const record = { key: utf8('a'), value: utf8('x'), timestampMs: 10 * dayMs, headers: [] }
  task.process('texts', record, 0)
  task.process('texts', { ...record, key: undefined }, 0)
  task.process('texts', { ...record, value: undefined }, 0)
  task.process('texts', { ...record, timestampMs: 0 }, 0)
  task.process('texts', { ...record, key: utf8('b'), value: utf8('y') }, 0)
  expect([...reasons].sort()).toEqual([...expected].sort())
})

test('a timestamp that a processor forwards is validated like a source timestamp', () => {
  const builder = new StreamsBuilder()
  const seen: number[] = []
  builder
    .stream(texts)
    .process<string | undefined, string | undefined>(({ forward }) => (record) => {
      forward({ ...record, timestampMs: Number(record.value) })
    })
    .process(() => ({ timestampMs }) => {
      seen.push(timestampMs)
    })
  const { task, reasons } = taskOf(builder)
  const forward = (timeMs: number) => () => {
    const record = { key: utf8('a'), value: utf8(String(timeMs)), timestampMs: dayMs, headers: [] }
    task.process('texts', record, dayMs)
  }
  for (const timeMs of [dayMs * 1000, dayMs + 1, 0]) forward(timeMs)()
  for (const timeMs of [Number.NaN, 0.5])
    expect(forward(timeMs)).toThrow('not an integer in milliseconds')
  expect(forward(-5)).toThrow('times before 1970 are not supported')
  expect(seen).toEqual([dayMs + 1, 0])
  expect([...reasons]).toEqual(['their timestamp is too far in the future'])
})
