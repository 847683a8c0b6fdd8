/** Watermarks cross a user's topic and any number of writers. Where they cannot cross, the application stops. */
import { expect, test } from 'vitest'
import { type TimeGap } from '../../../../src/features/streams/core/topology/time/time-gaps.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { counted, type Definition, rekeyed, scenario, through, times } from './scenario.ts'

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

test('a backlog is not late in a task that reads its own intermediate topic', async () => {
  await using run = await scenario({ in: 3, middle: 3 })
  for (const timestampMs of [10, 110, 210])
    for (const partition of [0, 1, 2])
      await run.producer.send(textTopic('in'), { value: '', partition, timestampMs })
  const { warnings } = run.start(({ stream }) => {
    const all = stream('in')
    return counted(all.filter(() => false).merge(through(rekeyed(all), stream)))
  })
  expect(await run.outputAfter(7000)).toEqual(['0=3', '100=3'])
  expect(warnings.join()).not.toContain('streams-')
})

test.each([0, 5000])(
  'each timestamp function has its own watermark, across a restart: the other returns %i',
  async (otherMs) => {
    await using run = await scenario({ in: 3 })
    const define: Definition = ({ stream, builder }) => {
      builder.stream(textTopic('in'), { timestamp: () => otherMs })
      return counted(rekeyed(stream('in')))
    }
    for (const partition of [0, 1]) await run.write('in', partition, [10, 110, 210])
    const { app } = run.start(define)
    expect(await run.outputAfter(4000)).toEqual(['0=2', '100=2'])
    await app.close()
    await run.write('in', 0, [150, 310])
    await run.write('in', 1, [220])
    run.start(define)
    expect(await run.outputAfter(4000)).toEqual(['0=2', '100=2', '200=3'])
    expect((await run.status()).operators).toMatchObject([{ lateCount: 1, cause: null }])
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
  await run.write('in', 0, [5, 50])
  await run.write('in', 256, [1, 5, 20, 55, 60])
  for (const [timeMs, expected] of [
    [21, '1 5 5 20'],
    [55, '1 5 5 20 50 tie'],
    [56, '1 5 5 20 50 tie 55'],
  ] as const) {
    // The lower writer wins a tie, although the other one's record is already in the repartition topic.
    if (timeMs === 55) await run.write('in', 0, [55], 'tie')
    await writeAll(timeMs)
    const { app } = run.start(define)
    expect((await run.outputAfter(1500)).join(' ')).toBe(expected)
    await app.close()
  }
})

test.each([
  ['middle', [], /stream-2: .*acceptTimeGaps: \['chosen-topic'\]/],
  ['middle', ['chosen-topic'], undefined],
  ['other', [], undefined],
] as const)(
  'a sink that chooses the topic %s per record, with the accepted gaps %j, fails with %s',
  async (chosen, acceptTimeGaps, error) => {
    await using run = await scenario({ in: 2, middle: 1, other: 1 })
    for (const partition of [0, 1]) await run.write('in', partition, [10])
    const { tasks, warnings } = run.start(
      ({ stream }) => {
        stream('in').to(() => textTopic(chosen))
        return counted(stream('middle'))
      },
      { acceptTimeGaps, onError: 'skip' },
    )
    await run.cluster.advance(2500)
    if (error === undefined) expect(tasks()).toHaveLength(3)
    else expect(tasks).toThrow(error)
    const ends = await run.client.admin.listOffsets(chosen, { type: 'latest' })
    expect(ends[0]?.offset === 0).toBe(error !== undefined)
    expect(warnings.join()).not.toContain('streams-')
  },
)

test.each<[TimeGap, Definition]>([
  ['topic-cycle', ({ stream }) => through(counted(stream('middle')), stream).filter(() => false)],
  [
    'reread-timestamp',
    ({ stream, builder }) =>
      counted(
        through(stream('in'), (name) => builder.stream(textTopic(name), { timestamp: Number })),
      ),
  ],
  [
    'own-global-table',
    ({ stream, builder }) => {
      stream('in').to(textTopic('middle'))
      const rows = builder.globalTable(textTopic('middle'))
      return stream('in').join(rows, (_, row) => row, { key: () => 'k' })
    },
  ],
])(
  'the gap %s fails the start, unless it is accepted or time is stream time',
  async (cause, define) => {
    await using run = await scenario({ in: 1, middle: 1 })
    await expect(run.start(define).app.start()).rejects.toMatchObject({
      name: 'TopologyError',
      message: expect.stringContaining(`acceptTimeGaps: ['${cause}']`) as unknown,
    })
    const { app, warnings } = run.start(define, { acceptTimeGaps: [cause] })
    await run.write('in', 0, [10])
    await run.cluster.advance(3000)
    expect(warnings.join()).not.toContain('streams-')
    expect((await run.status()).operators).toContainEqual(expect.objectContaining({ cause }))
    await app.close()
    run.start(define, { time: 'stream-time' })
    await run.cluster.advance(1500)
    expect((await run.status()).operators.flatMap((each) => each.cause ?? [])).toEqual([])
  },
)
