/** Without watermarks, each side of a stream-table join waits for the other one, but only for the idle timeout. */
import { expect, test } from 'vitest'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, scenario, times } from './scenario.ts'

const lookup: Definition = ({ stream, builder }) =>
  stream('in').leftJoin(builder.table(textTopic('rows')), (_, row) => row ?? 'none')

test.each([
  { slow: 'rows', time: 'watermarks', expected: ['0', '10', '20', '30', '40'] },
  { slow: 'in', time: 'watermarks', expected: ['0', '10', '20', '30', '40'] },
  { slow: 'rows', time: 'stream-time', expected: ['none', '0', '10', '20', '30'] },
] as const)(
  'with $time, records see $expected if $slow is written later',
  async ({ slow, time, expected }) => {
    await using run = await scenario({ in: 1, rows: 1 })
    run.start(lookup, { time })
    if (slow === 'in') await run.write('rows', 0, [0])
    for (const ms of [0, 10, 20, 30, 40]) {
      await (slow === 'in' ? run.write('rows', 0, [ms + 10]) : run.write('in', 0, [ms]))
      await run.cluster.advance(700)
      await run.write(slow, 0, [ms])
      await run.cluster.advance(100)
    }
    expect(await run.outputAfter(2500)).toEqual(expected)
  },
)

test('an idle table adds no latency', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [5])
  run.start(lookup)
  await run.cluster.advance(3000)
  await run.write('in', 0, [20])
  expect(await run.outputAfter(300)).toEqual(['5'])
})

test.each([
  { valueBytes: 1, roundsMax: 5 },
  { valueBytes: 600_000, roundsMax: 10 }, // fetching pauses, so records become known later
])(
  'a table that always lags delays records of $valueBytes bytes by at most $roundsMax quarters of the timeout',
  async ({ valueBytes, roundsMax }) => {
    await using run = await scenario({ in: 1, older: 1, rows: 1 })
    // The records of `older` always go first, and one of them is always waiting.
    run.start(
      (dsl) => lookup({ ...dsl, stream: (name) => dsl.stream(name).merge(dsl.stream('older')) }),
      { idlePartitionMs: 1000 },
    )
    await run.cluster.advance(500)
    for (const round of times(24, 1)) {
      await run.write('rows', 0, [round])
      await run.write('older', 0, [1000 + round])
      await run.write('in', 0, [2000 + round], 'v'.repeat(valueBytes))
      expect((await run.outputAfter(250)).length).toBeGreaterThanOrEqual(
        2 * (round + 1 - roundsMax),
      )
    }
  },
)

test('a backlog waits only once, and waiting records survive a restart', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  for (const at of times(8)) await run.write('in', 0, times(100, 100 * (at + 1)), 'v'.repeat(8000))
  const { app } = run.start(lookup)
  expect(await run.outputAfter(1500)).toEqual([])
  await app.close()
  run.start(lookup)
  for (const ms of times(6)) {
    await run.write('rows', 0, [ms])
    await run.cluster.advance(500)
  }
  expect(run.output).toHaveLength(800)
})
