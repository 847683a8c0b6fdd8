/** Each side of a stream-table join waits until the other one has reached its time or is idle. */
import { expect, test } from 'vitest'
import { sleep } from '../../../../src/runtime/sleep.ts'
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

test.each(['rows', 'in'])(
  'a producer of %s that is far behind changes no result, and is reported',
  async (slow) => {
    await using run = await scenario({ in: 1, rows: 1 })
    const timesMs = times(30).map((at) => 1000 * at)
    await run.write(slow === 'in' ? 'rows' : 'in', 0, timesMs.slice(25))
    const { warnings } = run.start(lookup)
    for (const ms of timesMs) {
      await run.write(slow, 0, [ms])
      await run.cluster.advance(1000)
    }
    const found = (await run.outputAfter(3000)).filter((row) => row !== 'none')
    expect(found).toEqual(timesMs.slice(25).map(String))
    expect(warnings.join()).toContain(`${slow}-source: its new records are more than 10 s older`)
  },
)

test('a backlog waits only once, and waiting records survive a restart', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  for (const at of times(8)) await run.write('in', 0, times(100, 100 * (at + 1)), 'v'.repeat(8000))
  const { app } = run.start(lookup)
  expect(await run.outputAfter(1500)).toEqual([])
  await app.close()
  run.start(lookup)
  expect(await run.outputAfter(3000)).toHaveLength(800)
})

test.each(['rows', 'in'])(
  'a future time in %s does not block the records after it',
  async (name) => {
    await using run = await scenario({ in: 1, rows: 1 })
    run.start(lookup)
    await run.write(name, 0, [run.cluster.nowMs() + 1_800_000])
    for (const round of times(10)) {
      const nowMs = run.cluster.nowMs()
      await run.write('rows', 0, [nowMs], `${round}`)
      await run.cluster.advance(250)
      await run.write('in', 0, [nowMs + 250])
      await run.cluster.advance(250)
    }
    expect(await run.outputAfter(100)).toContain('8')
  },
)

test('rows that result from the join do not restart the wait', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('in', 0, times(100, 1))
  const { clock } = run.client.connection().ports
  run.start(
    (dsl) => {
      const joined = lookup(dsl).filterAsync(async () => sleep(clock, 20).then(() => true), {
        concurrency: 1,
      })
      joined.to(() => textTopic('rows'))
      return joined
    },
    { acceptTimeGaps: ['chosen-topic'] },
  )
  expect(await run.outputAfter(6000)).toHaveLength(100)
})

test('a tombstone does not hold back a table whose time is 0', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.producer.send('rows', { key: 'other', value: undefined, timestampMs: 500 })
  await run.write('rows', 0, [600])
  await run.write('in', 0, [10])
  run.start(({ stream, builder }) =>
    stream('in').join(builder.table(textTopic('rows'), { timestamp: () => 0 }), (_, row) => row),
  )
  expect(await run.outputAfter(3000)).toEqual(['600'])
})
