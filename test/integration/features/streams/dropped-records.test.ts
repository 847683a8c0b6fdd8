/** A record that an operator drops is kept in a topic, and a producer with a fast clock makes no record late. */
import { expect, test } from 'vitest'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Interceptor } from '../../client/start-cluster.ts'
import { counted, type Definition, rekeyed, scenario, times } from './scenario.ts'
import { sample } from '../../../sample.ts'

const minuteMs = 60_000

/** Emits the number of records of each closed minute. */
const perMinute: Definition = ({ stream }) =>
  rekeyed(stream('in'))
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: minuteMs, graceMs: 1000 }), { emit: 'on-window-close' })
    .count({ store: 'counts' })
    .toStream()
    .map((count, { key }) => [key, String(count)])
const sumOf = (counts: readonly string[]): number =>
  counts.reduce((sum, count) => sum + Number(count), 0)

test.each(
  sample([
    { pauseMs: 3000, lagMs: 0, aheadMs: 55 * minuteMs },
    { pauseMs: 300, lagMs: 0, aheadMs: 55 * minuteMs },
    { pauseMs: 3000, lagMs: 0, aheadMs: 20_000 },
    { pauseMs: 3000, lagMs: 10 * minuteMs, aheadMs: 55 * minuteMs },
  ]),
)(
  'a record that is $aheadMs ms ahead makes none late: one every $pauseMs ms, with a lag of $lagMs ms',
  async ({ pauseMs, lagMs, aheadMs }) => {
    await using run = await scenario({ in: 3 })
    run.start(perMinute)
    for (const at of times(30)) {
      if (at === 3) await run.write('in', 0, [run.cluster.nowMs() + aheadMs])
      await run.write('in', at % 3, [run.cluster.nowMs() - lagMs])
      await run.cluster.advance(pauseMs)
    }
    await run.cluster.advance(62_000)
    await run.write('in', 1, [run.cluster.nowMs() - lagMs])
    expect(sumOf(await run.outputAfter(5000))).toBe(aheadMs < minuteMs ? 31 : 30)
    expect(await run.dropped()).toEqual([])
  },
)

test('the windows of a producer whose clock is always fast close when their time has come', async () => {
  await using run = await scenario({ in: 2 })
  run.start(perMinute)
  const startMs = (Math.floor(run.cluster.nowMs() / minuteMs) + 2) * minuteMs - 10_000
  await run.write('in', 0, [startMs, startMs + 1, startMs + 20_000])
  expect(await run.outputAfter(startMs + 10_000 - run.cluster.nowMs())).toEqual([])
  expect(await run.outputAfter(6000)).toEqual(['2'])
})

test('a busy partition with only future times does not hold back the others', async () => {
  await using run = await scenario({ in: 2 })
  run.start(({ stream }) => counted(rekeyed(stream('in'))))
  await run.write('in', 1, [10, 110])
  for (let count = 0; count < 20; count++) {
    await run.write('in', 0, [run.cluster.nowMs() + 30 * minuteMs])
    await run.cluster.advance(300)
  }
  expect(await run.outputAfter(0)).toEqual(['0=1'])
})

test.each(['at-least-once', 'exactly-once'] as const)(
  'each record of a partition that was quiet is counted or kept, and all are counted by a replay: %s',
  async (guarantee) => {
    await using run = await scenario({ in: 2 })
    const define: Definition = ({ stream }) => counted(rekeyed(stream('in')))
    const { warnings } = run.start(define, { guarantee })
    for (const partition of [0, 1]) {
      await run.write('in', partition, [10, 110, 210, 310 + 100 * partition])
      await run.cluster.advance(5000)
    }
    expect(await run.outputAfter(0)).toEqual(['0=1', '100=1', '200=1', '300=1'])
    expect(await run.dropped()).toMatchObject(
      [10, 110, 210].map((ms) => ({
        key: 'k',
        timestampMs: ms,
        reason: 'late',
        operator: 'counts',
      })),
    )
    expect(warnings.join()).toContain('They are kept in the topic app-dropped-records')
    run.start(define, { guarantee, applicationId: 'again' })
    expect((await run.outputAfter(6000)).slice(4)).toEqual(['0=2', '100=2', '200=2', '300=1'])
  },
)

test('a dropped record is kept once, with its bytes, headers, origin and reason', async () => {
  await using run = await scenario({ in: 1 })
  await run.producer.sendMany(textTopic('in'), [
    { key: 'k', value: '1000' },
    { key: 'k', value: '500', headers: { trace: 'abc' } },
    { value: '1001' },
    { key: 'k', value: '9e15' },
  ])
  run.start(({ builder }) =>
    builder
      .stream(textTopic('in'), { name: 'source', timestamp: Number })
      .groupByKey()
      .windowedBy(windows.hopping({ sizeMs: 100, advanceMs: 10, graceMs: 0 }))
      .count({ store: 'counts' })
      .toStream()
      .map((count, { key }) => [key, String(count)]),
  )
  await run.cluster.advance(3000)
  const origin = { topic: 'in', partition: '0', group: 'app' }
  const dropped = await run.dropped()
  expect(dropped).toMatchObject([
    { ...origin, key: 'k', value: '500', offset: '1', reason: 'late', time: '500' },
    { ...origin, key: undefined, value: '1001', offset: '2', reason: 'no-key' },
    { ...origin, value: '9e15', offset: '3', reason: 'future', operator: 'source' },
  ])
  expect(dropped[0]).toMatchObject({ trace: 'abc', operator: 'counts' })
})

test('a dropped result of a timer is kept as JSON, and not as the record that advanced the time', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10, 110])
  run.start(({ stream }) =>
    counted(stream('in'))
      .selectKey((): string | undefined => undefined, { key: textTopic('in').key })
      .groupByKey()
      .count({ store: 'again' })
      .toStream()
      .mapValues(String),
  )
  await run.cluster.advance(3000)
  expect(await run.dropped()).toMatchObject([{ reason: 'no-key', offset: '-1', time: '10' }])
})

const denyTopic: Interceptor = async (api, send, request) => {
  if (api !== 'check-rights' || !JSON.stringify(request).includes('app-dropped')) return send()
  const error = { code: 'TOPIC_AUTHORIZATION_FAILED', message: 'no ACL' }
  return { ok: true, value: { results: [{ error }] } }
}

test('without an ACL for the topic, only an application that discards starts', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [110, 10, 210])
  const define: Definition = ({ stream }) => counted(stream('in'))
  await expect(run.start(define, {}, denyTopic).app.start()).rejects.toThrow(
    /no ACL\n.*app-dropped-records.*droppedRecords: 'discard'/,
  )
  run.start(define, { droppedRecords: 'discard' }, denyTopic)
  expect(await run.outputAfter(3000)).toEqual(['100=1'])
  expect((await run.status()).operators).toMatchObject([{ lateCount: 1 }])
  const topics = await run.client.admin.listTopics()
  expect(topics.map(({ name }) => name)).not.toContain('app-dropped-records')
})

test('a record whose match was emitted as unmatched is late, and joins only its other matches', async () => {
  await using run = await scenario({ left: 1, right: 1 })
  await run.write('left', 0, [97, 100, 112, 125])
  await run.write('right', 0, [88, 125])
  const within = { store: 'pairs', withinMs: 10, graceMs: 10 }
  run.start(({ stream }) =>
    stream('left').leftJoin(stream('right'), (left, right) => `${left}/${right}`, within),
  )
  expect((await run.outputAfter(5000)).toSorted()).toEqual(['100/undefined', '125/125', '97/88'])
  await run.write('right', 0, [106])
  expect((await run.outputAfter(5000)).slice(3)).toEqual(['97/106', '112/106'])
  expect(await run.dropped()).toMatchObject([{ topic: 'right', value: '106', reason: 'late' }])
})

test('a transient exception of an aggregator makes no record late after a restart', async () => {
  await using run = await scenario({ in: 1 })
  let failureCount = 0
  const append = (all: string, value: string): string => {
    if (failureCount-- > 0) throw new Error('transient')
    return `${all},${value}`
  }
  const define: Definition = ({ stream }) =>
    stream('in').groupByKey().reduce(append, { store: 'lists' }).toStream().mapValues(String)
  await run.write('in', 0, [10, 30])
  const { app } = run.start(define)
  await run.cluster.advance(3000)
  await app.close()
  failureCount = 1
  await run.write('in', 0, [20])
  run.start(define)
  expect((await run.outputAfter(5000)).at(-1)).toBe('10,20,30')
})
