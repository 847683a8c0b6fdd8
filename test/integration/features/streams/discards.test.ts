/** A join without results says why, in a warning and in the status that tools read. */
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { checkStreams } from '../../../../src/features/streams/cli/check-streams.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { collect } from './instances.ts'
import { counted, type Definition, scenario, times } from './scenario.ts'

const keys = Array.from({ length: 60 }, (_, at) => `k${at}`)
const lookup: Definition = ({ builder, stream }) =>
  stream('in').join(builder.table(textTopic('rows')), (value) => value)

test.each([
  { rowsMs: 1, byCrc: [], matchCount: 60, cause: undefined },
  { rowsMs: 2, byCrc: [], matchCount: 60, cause: undefined },
  { rowsMs: 3, byCrc: [], matchCount: 0, cause: 'newer-table' },
  { rowsMs: 1, byCrc: ['in', 'rows'], matchCount: 60, cause: undefined },
])(
  'rows at $rowsMs ms, with CRC32 partitioning of $byCrc: the cause is $cause',
  async ({ rowsMs, byCrc, matchCount, cause }) => {
    await using run = await scenario({ in: 3, rows: 3 })
    for (const [name, timestampMs] of Object.entries({ rows: rowsMs, in: 2 })) {
      const records = keys.map((key) => ({
        key,
        value: '',
        timestampMs,
        ...(byCrc.includes(name) && { partition: crc32(key) % 3 }),
      }))
      await run.producer.sendMany(textTopic(name), records)
    }
    await run.producer.flush()
    const { warnings, app } = run.start(lookup)
    expect(await run.outputAfter(4000)).toHaveLength(matchCount)
    expect(warnings.join().includes('join-1 is missing matches')).toBe(cause !== undefined)
    await app.close()
    run.start(lookup) // the counts survive a restart
    await run.cluster.advance(2000)
    const unmatchedCount = keys.length - matchCount
    expect((await run.status()).operators).toMatchObject(
      cause === undefined ? [] : [{ operator: 'join-1', unmatchedCount, cause }],
    )
    const [finding] = await checkStreams(run.client, 3000)
    expect(finding?.message).toContain(
      cause === undefined ? 'no discarded records' : `${unmatchedCount} unmatched`,
    )
  },
)

const first = (value = ''): string => value
const within = { store: 'j', withinMs: 10, graceMs: 0 }
const bothSides = { 'j-left': 2, 'j-right': 1 }

test.each<[string, Definition, Record<string, number>]>([
  ...(['join', 'leftJoin', 'outerJoin'] as const).map(
    (kind): [string, Definition, Record<string, number>] => [
      `a stream ${kind}`,
      ({ stream }) => stream('in')[kind as 'outerJoin'](stream('rows'), first, within),
      bothSides,
    ],
  ),
  [
    'a table join',
    ({ builder }) =>
      builder
        .table(textTopic('in'))
        .join(builder.table(textTopic('rows')), first, { name: 'j' })
        .toStream(),
    { 'j-left': 2, 'j-right': 3 },
  ],
  [
    'a foreign-key join',
    ({ builder }) =>
      builder
        .table(textTopic('in'))
        .join(builder.table(textTopic('rows')), first, {
          store: 'j',
          value: textTopic('in').value,
          foreignKey: first,
        })
        .toStream(),
    { 'j-answer': 2 },
  ],
])('%s counts its unmatched records, across a restart', async (_, define, expected) => {
  await using run = await scenario({ in: 2, rows: 2 })
  for (const [name, sent, whenIdle] of [
    ['rows', ['a', 'a', 'x'], 'wait'],
    ['in', ['a', 'a', 'b', 'c'], 'follow-clock'],
  ] as const) {
    for (const key of sent)
      await run.producer.send(textTopic(name), { key, value: key, timestampMs: 5 })
    const { app } = run.start(define, { whenIdle, idlePartitionMs: 500 })
    await run.cluster.advance(2000)
    await app.close()
  }
  const { operators } = await run.status()
  expect(Object.fromEntries(operators.map((each) => [each.operator, each.unmatchedCount]))).toEqual(
    expected,
  )
})

test.each([
  { operatorCount: 150, nameLength: 20, isSummed: false },
  { operatorCount: 60, nameLength: 180, isSummed: true },
])(
  'no count of $operatorCount operators with names of $nameLength characters is lost',
  async ({ operatorCount, nameLength, isSummed }) => {
    await using run = await scenario({ in: 1, rows: 1 })
    const define: Definition = ({ builder, stream }) => {
      const [all, rows] = [stream('in'), builder.table(textTopic('rows'))]
      for (const at of times(operatorCount))
        all.join(rows, first, { name: `${at}`.padStart(nameLength, 'j') })
      return all
    }
    for (const round of [1, 2]) {
      await run.write('in', 0, [round])
      const { app } = run.start(define, { idlePartitionMs: 500 })
      await run.cluster.advance(2000)
      await app.close()
      const { operators } = await run.status()
      expect(operators.reduce((sum, each) => sum + each.unmatchedCount, 0)).toBe(
        round * operatorCount,
      )
      expect(operators.length < operatorCount).toBe(isSummed)
      expect(operators.some(({ cause }) => cause === 'overflow')).toBe(isSummed)
    }
  },
)

function check(value: string, key: string | undefined): string {
  if (key === 'bad') throw new Error('bad key')
  return value
}

test.each<[string, string, Definition]>([
  ['a closed window', '0=1', ({ stream }) => counted(stream('in')).mapValues(check)],
  [
    'a call after a closed window',
    '0=1',
    ({ stream }) =>
      counted(stream('in')).mapValuesAsync(async (value, key) =>
        Promise.resolve(check(value, key)),
      ),
  ],
  [
    'an unmatched record',
    'v',
    ({ stream }) =>
      stream('in').leftJoin(stream('rows'), (value, _, key) => check(value, key), within),
  ],
  [
    'a delayed lookup',
    'v',
    ({ stream, builder }) =>
      stream('in').leftJoin(
        builder.table(textTopic('rows'), { store: 'rows', historyMs: 100 }),
        (value, _, key) => check(value, key),
        { store: 'j', graceMs: 10 },
      ),
  ],
])(
  'the failed result of %s is dead-lettered, and the others are written',
  async (_, value, define) => {
    await using run = await scenario({ in: 1, rows: 1, dead: 1 })
    const dead = collect(run.client, textTopic('dead'))
    for (const key of ['a', 'bad', 'c'])
      await run.producer.send(textTopic('in'), { key, value: 'v', timestampMs: 5 })
    run.start(define, { whenIdle: 'follow-clock', onError: { deadLetter: 'dead' } })
    expect(await run.outputAfter(5500)).toEqual([value, value])
    expect(dead.map((record) => [record.key, record.value])).toEqual([['"bad"', `"${value}"`]])
  },
)
