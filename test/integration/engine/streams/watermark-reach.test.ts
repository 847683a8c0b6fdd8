/** Watermarks cross a user's topic and any number of writers. Where they cannot cross, the application says so. */
import { expect, test } from 'vitest'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { counted, type Definition, rekeyed, scenario, through, times } from './scenario.ts'

const text = { key: textTopic('in').key, value: textTopic('in').value }
const throughCount: Definition = ({ stream }) => counted(through(rekeyed(stream('in')), stream))

test.each(['at-least-once', 'exactly-once'] as const)(
  'a backlog is not late after an intermediate topic, which gets no markers: %s',
  async (guarantee) => {
    await using run = await scenario({ in: 3, middle: 2 })
    for (const partition of [0, 1, 2]) await run.write('in', partition, [10, 110, 210])
    const { warnings } = run.start(throughCount, { guarantee })
    expect(await run.outputAfter(6000)).toEqual(['0=3', '100=3'])
    expect(warnings.join()).not.toContain('streams-')
    const headers: unknown[] = []
    for await (const record of run.client
      .consumer({ from: 'earliest' })
      .subscribe(textTopic('middle'), { until: 'end' }))
      headers.push(record.headers)
    expect(headers).toEqual(times(9).map(() => []))
  },
)

test('idle writers do not hold back another producer of an intermediate topic', async () => {
  await using run = await scenario({ in: 2, middle: 1 })
  await run.write('middle', 0, [10, 110])
  run.start(throughCount)
  expect(await run.outputAfter(6000)).toEqual(['0=1'])
})

test('a stream waits for a table that passes through an intermediate topic', async () => {
  await using run = await scenario({ in: 1, rows: 2, middle: 1 })
  await run.write('rows', 1, [10])
  await run.write('in', 0, [20])
  run.start(({ stream, builder }) => {
    stream('rows').to(textTopic('middle'))
    return stream('in').join(builder.table(textTopic('middle')), (_, row) => row)
  })
  expect(await run.outputAfter(6000)).toEqual(['10'])
})

test('the records of 257 writers are merged in order and once, across restarts', async () => {
  await using run = await scenario({ in: 257 })
  const define: Definition = ({ stream }) => {
    const all = stream('in')
      .filter((value) => value !== '')
      .repartition({ name: 'all', partitions: 1 })
    counted(all)
    return all
  }
  const writeAll = async (timestampMs: number) =>
    run.producer.sendMany(
      textTopic('in'),
      times(257).map((partition) => ({ partition, value: '', timestampMs })),
    )
  await run.write('in', 0, [5, 50, 60])
  await run.write('in', 256, [1, 5, 20, 55])
  for (const [timeMs, expected] of [
    [20, '1 5 5 20'],
    [55, '1 5 5 20 50 55'],
  ] as const) {
    await writeAll(timeMs)
    const { app } = run.start(define)
    expect((await run.outputAfter(1500)).join(' ')).toBe(expected)
    await app.close()
  }
})

test.each([
  ['middle', 1],
  ['other', 0],
])('a sink that chooses the topic %s per record reports %i gaps', async (chosen, gapCount) => {
  await using run = await scenario({ in: 2, middle: 1, other: 1 })
  for (const partition of [0, 1]) await run.write('in', partition, [10])
  const { warnings } = run.start(({ stream }) => {
    stream('in').to(() => textTopic(chosen))
    return counted(stream('middle'))
  })
  await run.cluster.advance(2500)
  expect(warnings.filter((line) => line.includes('streams-watermarks-interrupted'))).toHaveLength(
    gapCount,
  )
  expect((await run.status()).operators).toMatchObject(
    times(gapCount).map(() => ({ cause: 'intermediate-topic' })),
  )
})

test.each<[string, Definition]>([
  ['unknown-delay', ({ stream }) => counted(stream('in').process(({ forward }) => forward, text))],
  [
    'second-timestamp',
    ({ stream, builder }) =>
      counted(stream('in')).merge(builder.stream(textTopic('in'), { timestamp: Number })),
  ],
  [
    'intermediate-topic',
    ({ stream }) => {
      const all = stream('in')
      return counted(all.merge(through(all, stream)))
    },
  ],
  [
    'own-repartition',
    ({ stream }) =>
      stream('in').join(rekeyed(stream('in')).toTable({ store: 'rows' }), (value) => value),
  ],
])('the gap %s is logged and shown until it no longer applies', async (cause, define) => {
  await using run = await scenario({ in: 1, middle: 1 })
  const { app, warnings } = run.start(define)
  await run.cluster.advance(1500)
  expect(warnings.join()).toContain('streams-watermarks-interrupted')
  expect((await run.status()).operators).toMatchObject([{ cause }])
  await app.close()
  run.start(define, { time: 'stream-time' })
  await run.cluster.advance(1500)
  expect((await run.status()).operators).toEqual([])
})
