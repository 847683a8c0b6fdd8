/** A table row that a joined record should have seen is applied, and written to the topic of dropped records. */
import { expect, test } from 'vitest'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, rekeyed, scenario, times } from './scenario.ts'

const rowOf = (_: string, row: unknown): string => String(row)
const defaults = { guarantee: 'exactly-once' } as const

const plain: Definition = ({ stream, builder }) =>
  stream('in').leftJoin(builder.table(textTopic('rows')), rowOf)
const versioned: Definition = ({ stream, builder }) =>
  stream('in').leftJoin(builder.table(textTopic('rows'), { store: 'rows', historyMs: 1e6 }), rowOf)
const repartitioned: Definition = ({ stream, builder }) =>
  rekeyed(stream('in')).leftJoin(builder.table(textTopic('rows')), rowOf, { name: 'j' })

test.each(Object.entries({ plain, versioned, repartitioned }))(
  'a row that arrives after a newer record was joined is applied and kept: %s',
  async (_, define) => {
    await using run = await scenario({ in: 1, rows: 1 })
    await run.write('rows', 0, [5])
    await run.write('in', 0, [20])
    run.start(define, defaults)
    expect(await run.outputAfter(6000)).toEqual(['5'])
    await run.producer.send('rows', { key: 'other', value: 'unused', timestampMs: 10 })
    await run.write('rows', 0, [10, 20, 30])
    await run.write('in', 0, [25])
    expect(await run.outputAfter(6000)).toEqual(['5', '20'])
    expect(await run.dropped()).toMatchObject([
      { key: 'k', value: '10', reason: 'late-row', topic: 'rows', offset: '2' },
      { key: 'k', value: '20', reason: 'late-row', topic: 'rows', offset: '3' },
    ])
  },
)

test.each([
  { keyCount: 200, restarts: false },
  { keyCount: 200, restarts: true },
  { keyCount: 21_000, restarts: false },
])('every late row is kept: %o', async ({ keyCount, restarts }) => {
  await using run = await scenario({ in: 1, rows: 1 })
  const recordsAt = (count: number, timestampMs: number) =>
    times(count).map((at) => ({ key: `${at}`, value: `${timestampMs}`, timestampMs }))
  const inner: Definition = ({ stream, builder }) =>
    stream('in').join(builder.table(textTopic('rows')), rowOf)
  await run.producer.sendMany(textTopic('in'), recordsAt(keyCount, 20))
  const { app } = run.start(inner, defaults)
  await run.cluster.advance(5000)
  if (restarts) {
    await app.close()
    run.start(inner, defaults)
  }
  await run.producer.sendMany(textTopic('rows'), [...recordsAt(200, 10), ...recordsAt(200, 21)])
  await run.cluster.advance(5000)
  expect(await run.dropped()).toMatchObject(recordsAt(200, 10))
})

test('a late input of a joined aggregate is kept, although the row has a newer time', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [5, 30])
  await run.write('in', 0, [20])
  run.start(
    ({ stream }) => stream('in').join(stream('rows').groupByKey().count({ store: 'n' }), rowOf),
    defaults,
  )
  expect(await run.outputAfter(5000)).toEqual(['1'])
  await run.write('rows', 0, [10])
  await run.cluster.advance(3000)
  expect(await run.dropped()).toMatchObject([{ value: '10', reason: 'late-row' }])
})

test.each([false, true])(
  'a record from the future accounts for the rows that it has missed, and for no others (restart: %s)',
  async (restarts) => {
    await using run = await scenario({ in: 1, rows: 1 })
    await run.write('in', 0, [run.cluster.nowMs() + 1_800_000])
    const { app } = run.start(plain, defaults)
    expect(await run.outputAfter(5000)).toEqual(['undefined'])
    if (restarts) {
      await app.close()
      run.start(plain, defaults)
    }
    await run.producer.send('rows', { key: 'other', value: 'unused' })
    await run.write('rows', 0, [0], 'reference')
    await run.write('rows', 0, [run.cluster.nowMs()], 'missed')
    await run.cluster.advance(5000)
    expect(await run.dropped()).toMatchObject([{ key: 'k', value: 'missed', reason: 'late-row' }])
  },
)

test('a late row of a materialized table join is kept, although the other side is newer', async () => {
  await using run = await scenario({ in: 1, rows: 1, others: 1 })
  await run.write('rows', 0, [5])
  await run.write('others', 0, [6, 30])
  await run.write('in', 0, [20])
  run.start(({ stream, builder }) => {
    const both = builder
      .table(textTopic('rows'))
      .join(builder.table(textTopic('others')), (one, other) => `${one}/${other}`, {
        store: 'both',
      })
    return stream('in').join(both, rowOf)
  }, defaults)
  expect(await run.outputAfter(6000)).toEqual(['5/6'])
  await run.write('rows', 0, [10])
  await run.cluster.advance(5000)
  expect(await run.dropped()).toMatchObject([{ value: '10', reason: 'late-row' }])
})
