/** Scenarios from public bug reports of Flink and Kafka Streams. */
import { expect, test } from 'vitest'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { appFixture, numbers, pairs, rowsOf } from './app-fixture.ts'
import { counted, type Definition, rekeyed, rekeyedCount, scenario, times } from './scenario.ts'

const exactlyOnce = {
  guarantee: 'exactly-once',
  commitIntervalMs: 200,
  idlePartitionMs: 500,
} as const

test('empty partitions and a task without a partition neither hold nor end time (FLINK-5479, FLINK-8001)', async () => {
  await using run = await scenario({ in: 2, other: 3 })
  run.start(({ stream }) => {
    const all = stream('in')
    all.merge(stream('other')).foreach(() => undefined)
    return counted(rekeyed(all))
  })
  await run.cluster.advance(3000)
  await run.write('in', 0, [10, 110])
  expect(await run.outputAfter(3500)).toEqual(['0=1'])
})

test('a partition that has ended does not deadlock the alignment of two instances (FLINK-37670)', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [0])
  await run.write('in', 1, times(1000, 1))
  for (let count = 0; count < 2; count++)
    run.start(rekeyedCount, { ...exactlyOnce, cachedBytesMax: 20_000 })
  expect(await run.outputAfter(5000)).toEqual(times(10).map((at) => `${at * 100}=100`))
})

test('a restart keeps the time, and repeats no suppressed result (KAFKA-7994, KAFKA-7895)', async () => {
  await using run = await scenario({ in: 2 })
  const define: Definition = ({ stream }) =>
    rekeyed(stream('in'))
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs: 100, graceMs: 0 }))
      .count({ store: 'counts' })
      .suppress({ store: 'held', until: 'window-closes' })
      .toStream()
      .map((count, { key, startMs }) => [key, `${startMs}=${count}`])
  await run.write('in', 0, [10, 110])
  const { kill } = run.start(define, exactlyOnce)
  expect(await run.outputAfter(2500)).toEqual(['0=1'])
  kill()
  await run.write('in', 0, [20, 210])
  run.start(define, exactlyOnce)
  expect(await run.outputAfter(4000)).toEqual(['0=1', '100=1'])
})

test('a result that races with its timeout is written once, within the attempts (FLINK-30477, FLINK-40456)', async () => {
  await using run = await scenario({ in: 1 })
  const { clock } = run.client.connection().ports
  const calls: string[] = []
  await run.write('in', 0, [99, 100, 101, 900])
  run.start(
    ({ stream }) =>
      stream('in').mapValuesAsync(
        async (value, _, { attempt }) => {
          calls.push(value)
          if (attempt === 1 || value === '900') await sleep(clock, Number(value))
          return value
        },
        { timeoutMs: 100, retry: { attempts: 2 } },
      ),
    { onError: 'skip' },
  )
  expect(await run.outputAfter(8000)).toEqual(['99', '100', '101'])
  expect(calls.filter((value) => value === '900')).toHaveLength(2)
})

test('a crash with a full queue after a flat-map loses no record, and time passes none (FLINK-7949, FLINK-13063)', async () => {
  await using run = await scenario({ in: 2 })
  const { clock } = run.client.connection().ports
  const define: Definition = ({ stream }) =>
    counted(
      rekeyed(
        stream('in')
          .flatMapValues((value) => times(40).map(() => value))
          .filterAsync(async () => sleep(clock, 20).then(() => true), { concurrency: 1 }),
      ),
    )
  for (const partition of [0, 1]) await run.write('in', partition, [10, 110, 210])
  const { kill } = run.start(define, exactlyOnce)
  await run.cluster.advance(2500)
  kill()
  run.start(define, exactlyOnce)
  expect(await run.outputAfter(9000)).toEqual(['0=80', '100=80'])
})

test('local state survives a version that renumbers its subtopologies (KAFKA-17978)', async () => {
  await using fixture = await appFixture({ in: 2, other: 2 }, { stateDir: '/state' })
  const versions = [
    ['in', 'other'],
    ['other', 'in'],
  ]
  for (const [at, names] of versions.entries()) {
    await fixture.send('in', pairs(0, 4, 2))
    await fixture.send('other', pairs(0, 6, 2))
    const app = await fixture.run((builder) =>
      names.map((store) => builder.stream(numbers(store)).groupByKey().count({ store })),
    )
    expect(await rowsOf(app, 'in')).toEqual({ k0: 2 + 2 * at, k1: 2 + 2 * at })
    await app.close()
  }
})
