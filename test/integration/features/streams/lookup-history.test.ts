/** A stream-table join finds the row of the record's time. If the table no longer has it, the record is kept. */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { TopologyTestDriver } from '../../../../src/features/streams/client/test-driver.ts'
import { serde } from '../../../../src/client/serde.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { counted, type Definition, rekeyed, scenario, type Texts, times } from './scenario.ts'

const rowOf = (_: string, row: unknown): string => String(row)
const same = (from: Texts): Texts => from

function lookup(before: (from: Texts) => Texts, options = {}): Definition {
  return ({ stream, builder }) => {
    const rows = builder.table(textTopic('rows'), { store: 'rows', ...options })
    return before(stream('in')).leftJoin(rows, rowOf, { name: 'j' })
  }
}

const ownCount: Definition = ({ stream }) => {
  const all = stream('in')
  return all.leftJoin(all.groupByKey().count({ store: 'counts' }), rowOf)
}
const closed = (from: Texts): Texts =>
  counted(from).map((value) => ['k', value], { key: serde.string, value: serde.string })

const listed: Definition = ({ stream }) => {
  const lists = stream('rows')
    .groupByKey()
    .aggregate(
      (): string[] => [],
      (list, value) => {
        list.push(value)
        return list
      },
      { store: 'lists', value: serde.json<string[]>() },
    )
  return stream('in').leftJoin(lists, rowOf)
}
const joined: Definition = ({ stream, builder }) => {
  const rows = builder.table(textTopic('rows'))
  return stream('in').leftJoin(
    rows.join(rows.mapValues(Number), (one, other) => `${one}/${other}`),
    rowOf,
  )
}

test.each<[string, Definition, number[], string[]]>([
  ['out-of-order records', lookup(same), [30, 15, 20, 5], ['20', '10', '20', 'undefined']],
  ['a new key', lookup(rekeyed), [30, 15, 16], ['20', '10', '10']],
  ['a versioned table', lookup(same, { historyMs: 100 }), [30, 15], ['20', '10']],
  ['a table with a constant time', lookup(same, { timestamp: () => 0 }), [30, 15], ['20', '20']],
  ['an aggregate that is modified in place', listed, [30, 15], ['10,20', '10']],
  ['a table join', joined, [30, 15], ['20/20', '10/10']],
  ['an aggregate of the same records', ownCount, [30, 15], ['1', '2']],
  ['a closed window', lookup(closed), [15, 150], ['10']],
])('a lookup finds the row of its time with %s', async (_, define, timesMs, expected) => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10, 20])
  await run.write('in', 0, timesMs)
  const { warnings } = run.start(define, { idlePartitionMs: 300 })
  expect(await run.outputAfter(3500)).toEqual(expected)
  expect(warnings.join()).not.toContain('streams-')
})

test('a record of a stream that was idle finds the row of its time', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10, 20])
  run.start(lookup(same))
  await run.cluster.advance(5000)
  await run.write('in', 0, [15])
  expect(await run.outputAfter(3000)).toEqual(['10'])
})

test.each([
  ['replaced', 'new', 'new'],
  ['deleted', undefined, 'undefined'],
  ['filtered out', 'hidden', 'undefined'],
])(
  'a row that was %s is found by an older record, also after a restart',
  async (_, value, newer) => {
    await using run = await scenario({ in: 1, rows: 1 })
    await run.write('rows', 0, [10])
    await run.producer.send('rows', { key: 'k', value, timestampMs: 20 })
    await run.write('in', 0, [30, 15])
    const define: Definition = ({ stream, builder }) => {
      const rows = builder.table(textTopic('rows')).filter((row) => row !== 'hidden')
      return stream('in').leftJoin(rows, rowOf)
    }
    const { app } = run.start(define)
    expect(await run.outputAfter(5000)).toEqual([newer, '10'])
    await app.close()
    await run.write('in', 0, [16, 25])
    run.start(define)
    expect(await run.outputAfter(5000)).toEqual([newer, '10', '10', newer])
    expect(await run.dropped()).toEqual([])
  },
)

test.each([
  ['10,000 writes', {}],
  ['historyMs', { historyMs: 1000 }],
])('a record that is older than %s is kept', async (_, options) => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, times(16_100, 1))
  await run.write('in', 0, [20_000, 16_050, 50])
  run.start(lookup(same, options))
  expect(await run.outputAfter(5000)).toEqual(['16100', '16050'])
  expect(await run.dropped()).toMatchObject([{ value: '50', reason: 'row-replaced' }])
})

test('the result of a window is not a late row for the records that precede its end', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10, 150])
  await run.write('in', 0, [50, 120])
  const { warnings } = run.start(
    ({ stream }) => stream('in').leftJoin(closed(stream('rows')).toTable({ store: 'last' }), rowOf),
    { idlePartitionMs: 300 },
  )
  expect(await run.outputAfter(3500)).toEqual(['undefined', '0=1'])
  expect(warnings.join()).not.toContain('interrupted')
})

test('a row from the future makes no other row of a versioned table late', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [run.cluster.nowMs() + 1_800_000, 10, 20])
  await run.write('in', 0, [30, 15])
  run.start(lookup(same, { historyMs: 1000 }))
  expect(await run.outputAfter(8000)).toEqual(['20', '10'])
  expect(await run.dropped()).toMatchObject([{ reason: 'future', topic: 'rows', offset: '0' }])
})

test('an inner join keeps a record that is older than the first row of its key', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [100])
  run.start(({ stream, builder }) =>
    stream('in').join(builder.table(textTopic('rows'), { store: 'rows' }), rowOf),
  )
  await run.outputAfter(5000)
  await run.write('in', 0, [50, 150])
  expect(await run.outputAfter(5000)).toEqual(['100'])
  expect(await run.dropped()).toMatchObject([{ value: '50', reason: 'newer-row' }])
})

test.each<[string, Definition]>([
  ['a table', lookup(same)],
  ['toTable', ({ stream }) => stream('in').leftJoin(stream('rows').toTable(), rowOf)],
])('a lookup in %s sorts rows that are out of order, also after a restart', async (_, define) => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10, 40, 20, 30, 5])
  const { app } = run.start(define)
  await run.cluster.advance(3000)
  await run.write('in', 0, [45, 35, 25, 15, 7, 1])
  const found = ['40', '30', '20', '10', '5', 'undefined']
  expect(await run.outputAfter(3000)).toEqual(found)
  await app.close()
  await run.write('in', 0, [45, 35, 25, 15, 7, 1])
  run.start(define)
  expect(await run.outputAfter(5000)).toEqual([...found, ...found])
  await run.write('rows', 0, [50])
  await run.write('in', 0, [55, 45])
  expect((await run.outputAfter(5000)).slice(-2)).toEqual(['50', '40'])
  expect(await run.dropped()).toEqual([])
})

test('the result of a window finds its row after 16,000 newer writes and a restart', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10, 20])
  await run.write('in', 0, [15])
  await run.producer.sendMany(
    textTopic('rows'),
    times(16_000).map((at) => ({ key: `${at}`, value: '', timestampMs: 30 })),
  )
  const { app } = run.start(lookup(closed))
  expect(await run.outputAfter(5000)).toEqual([])
  await app.close()
  await run.write('in', 0, [150])
  run.start(lookup(closed))
  expect(await run.outputAfter(5000)).toEqual(['10'])
})

test('a lookup finds no expired row, and the expiry is not a late row', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10])
  await run.write('in', 0, [109, 200])
  run.start(lookup(same, { ttlMs: 100 }))
  expect(await run.outputAfter(6000)).toEqual(['10', 'undefined'])
  await run.write('rows', 0, [300])
  await run.cluster.advance(5000)
  expect(await run.dropped()).toEqual([])
})

test('the past of a deleted row is erased after an hour', () => {
  const builder = new StreamsBuilder()
  lookup(same)({ builder, stream: (name) => builder.stream(textTopic(name)) }).to(textTopic('out'))
  const driver = new TopologyTestDriver(builder.build(), { startMs: 100 })
  driver.pipe(textTopic('rows'), { key: 'k', value: 'secret', timestampMs: 10 })
  driver.pipe(textTopic('rows'), { key: 'k', timestampMs: 20 })
  for (const ms of [3_599_000, 1000]) {
    driver.advanceWallClock(ms)
    driver.pipe(textTopic('in'), { key: 'k', value: `${ms}`, timestampMs: 15 })
  }
  expect(driver.read('out')).toMatchObject([{ value: 'secret' }])
  expect(driver.dropped()).toMatchObject([{ value: '1000', reason: 'row-replaced' }])
})

test('a record whose time comes while it is repartitioned makes no row of another key late after a restart', async () => {
  await using run = await scenario({ in: 2, rows: 2 })
  const define: Definition = ({ stream, builder }) =>
    rekeyed(stream('in')).leftJoin(builder.table(textTopic('rows')), rowOf, { name: 'j' })
  const nowMs = Math.floor(run.cluster.nowMs())
  await run.write('in', 0, [nowMs, nowMs + 1900])
  const { app } = run.start(define)
  expect(await run.outputAfter(8000)).toHaveLength(2)
  await app.close()
  const rows = ['a', 'b', 'c', 'd'].map((key) => ({ key, value: '1', timestampMs: nowMs + 500 }))
  await run.producer.sendMany(textTopic('rows'), rows)
  run.start(define)
  await run.cluster.advance(8000)
  expect(await run.dropped()).toEqual([])
})
