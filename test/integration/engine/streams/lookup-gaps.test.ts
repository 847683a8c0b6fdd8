/** A lookup whose result can depend on the partition count or the schedule is reported. Other lookups are not. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/engine/client/serde.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { counted, type Definition, rekeyed, scenario, type Texts } from './scenario.ts'

const rowOf = (_: string, row: unknown): string => String(row)
const same = (from: Texts): Texts => from

function lookup(before: (from: Texts) => Texts, options = {}): Definition {
  return ({ stream, builder }) => {
    const rows = builder.table(textTopic('rows'), { store: 'rows', ...options })
    return before(stream('in')).leftJoin(rows, rowOf, { name: 'j' })
  }
}

function globalLookup(write: (from: Texts) => void): Definition {
  return ({ stream, builder }) => {
    write(stream('rows'))
    const rows = builder.globalTable(textTopic('middle'))
    return stream('in').leftJoin(rows, rowOf, { name: 'j', key: () => 'k' })
  }
}

const ownCount: Definition = ({ stream }) => {
  const all = stream('in')
  return all.leftJoin(all.groupByKey().count({ store: 'counts' }), rowOf)
}
const closed = (from: Texts): Texts =>
  counted(from).map((value) => ['k', value], { key: serde.string, value: serde.string })

test.each<[string, string[], Definition, number[]]>([
  ['an out-of-order record', ['newer-row'], lookup(same), [30, 15, 16]],
  ['an out-of-order record with a new key', ['newer-row'], lookup(rekeyed), [30, 15, 16]],
  ['disorder that passes no row', [], lookup(rekeyed), [30, 20]],
  ['a table with history', [], lookup(same, { historyMs: 100 }), [30, 15]],
  ['a table with a constant time', [], lookup(same, { timestamp: () => 0 }), [30, 15]],
  ['an aggregate of the same partition', [], ownCount, [30, 15]],
  ['a closed window', [], lookup(closed), [15, 150]],
  ['another global table', [], globalLookup(same), [30, 15]],
])('a lookup with %s reports %j', async (_, causes, define, timesMs) => {
  await using run = await scenario({ in: 1, rows: 1, middle: 1 })
  await run.write('rows', 0, [10, 20])
  await run.write('in', 0, timesMs)
  const { warnings } = run.start(define, { idlePartitionMs: 300 })
  expect(await run.outputAfter(2500)).not.toEqual([])
  expect(warnings.filter((line) => line.includes('interrupted'))).toHaveLength(causes.length)
  expect((await run.status()).operators.flatMap(({ cause }) => cause ?? [])).toEqual(causes)
})

test.each([
  ['deleted', undefined, [30, 15], ['newer-row']],
  ['filtered out', 'hidden', [30, 15], ['newer-row']],
  ['deleted', undefined, [30, 25], []],
])('a row is %s at 20 (%s), so lookups at %j report %j', async (_, value, timesMs, causes) => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [10])
  await run.producer.send('rows', { key: 'k', value, timestampMs: 20 })
  await run.write('in', 0, timesMs)
  run.start(
    ({ stream, builder }) => {
      const rows = builder.table(textTopic('rows')).filter((row) => row !== 'hidden')
      return stream('in').leftJoin(rows, rowOf)
    },
    { idlePartitionMs: 300 },
  )
  expect(await run.outputAfter(2500)).toEqual(['undefined', 'undefined'])
  expect((await run.status()).operators.flatMap(({ cause }) => cause ?? [])).toEqual(causes)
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
