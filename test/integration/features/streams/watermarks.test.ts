/** Watermarks in the situations that random queries do not reach: idleness, alignment, upgrades and failures of timers. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/client/serde.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { counted, rekeyed, rekeyedCount, scenario, times } from './scenario.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { partitionOfKey } from '../../../../src/client/core/murmur2.ts'

test('a record is late only by the time of its own partition', async () => {
  await using run = await scenario({ in: 3 })
  await run.write('in', 0, [10, 150, 20, 900])
  await run.write('in', 1, [30, 5, 160])
  run.start(rekeyedCount)
  expect(await run.outputAfter(5000)).toEqual(['0=3', '100=2'])
  expect(await run.status()).toMatchObject({
    operators: [{ operator: 'counts', lateCount: 1 }],
    watermarks: [
      { watermarkMs: 900, heldBy: null },
      { watermarkMs: 900, heldBy: null },
    ],
  })
})

test('a burst that reaches idle partitions one after another loses nothing', async () => {
  await using run = await scenario({ in: 3 })
  run.start(rekeyedCount)
  await run.cluster.advance(4000)
  for (const partition of [0, 1, 2]) {
    await run.write('in', partition, [10, 110, 210])
    await run.cluster.advance(700)
  }
  expect(await run.outputAfter(4000)).toEqual(['0=3', '100=3'])
})

test.each(['paused', 'suspended', 'killed'])(
  'the backlog of an idle partition is not late after its instance was %s',
  async (fault) => {
    await using run = await scenario({ in: 2 })
    run.start(rekeyedCount)
    const { app, machine, kill } = run.start(rekeyedCount)
    await run.cluster.advance(4000)
    expect(app.taskIds().filter((id) => id.startsWith('0_'))).toHaveLength(1)
    if (fault === 'paused') app.pause()
    else if (fault === 'killed') kill()
    else machine.process()?.pause()
    for (const partition of [0, 1]) await run.write('in', partition, [10, 110, 210])
    await run.cluster.advance(5000)
    if (fault === 'suspended') machine.process()?.resume()
    if (fault === 'paused') app.resume()
    expect(await run.outputAfter(5000)).toEqual(['0=2', '100=2'])
  },
)

test('a partition with an open transaction is not idle, and is named as the one that holds the watermark', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [10, 110])
  await run.client.producer({ transactionalId: 'slow' }).transaction(async (transaction) => {
    await transaction.send(textTopic('in'), { partition: 1, value: '', timestampMs: 20 })
    run.start(rekeyedCount)
    expect(await run.outputAfter(5000)).toEqual([])
    const heldBy = { topic: 'in', partition: 1 }
    expect((await run.status()).watermarks).toMatchObject([{ heldBy }, { heldBy }])
  })
  expect(await run.outputAfter(4000)).toEqual(['0=2'])
})

test.each([
  ['wait', ['0=1']],
  ['follow-clock', ['0=1', '100=1']],
] as const)('with whenIdle %s, a quiet topic gives %j', async (whenIdle, expected) => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [10, 110])
  run.start(rekeyedCount, { whenIdle })
  expect(await run.outputAfter(5000)).toEqual(expected)
})

test('a task that is far ahead waits, and continues when the slowest partition becomes idle', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, times(2001))
  const instance = run.start(rekeyedCount, { cachedBytesMax: 100_000, idlePartitionMs: 4000 })
  await run.cluster.advance(3000)
  expect(instance.tasks()[0]?.recordCount).toBe(256)
  expect(await run.outputAfter(5000)).toEqual(times(20).map((at) => `${at * 100}=100`))
})

test.each(['watermarks', 'stream-time'] as const)(
  'with %s, inputs that wait do not keep the others from being fetched',
  async (time) => {
    await using run = await scenario({ in: 3, other: 3 })
    for (const partition of [0, 1, 2]) {
      const record = { key: `${partition}`, value: 'x'.repeat(100_000), partition }
      const recordAt = (timestampMs: number) => ({ ...record, timestampMs })
      await run.producer.sendMany(textTopic('in'), times(8, 100).map(recordAt))
      await run.producer.sendMany(textTopic('other'), times(24).map(recordAt))
    }
    run.start(({ stream }) => counted(stream('in').merge(stream('other'))), { time })
    expect(await run.outputAfter(5000)).toEqual(['0=24', '0=24', '0=24'])
  },
)

test('a table of today does not close the windows of an old stream that is joined with it', async () => {
  await using run = await scenario({ in: 2, rows: 2 })
  await run.write('rows', 0, [run.cluster.nowMs()])
  run.start(({ stream }) => {
    const rows = rekeyed(stream('rows')).toTable({ store: 'rows' })
    return counted(rekeyed(stream('in')).leftJoin(rows, (value) => value, { name: 'with-row' }))
  })
  await run.cluster.advance(4000)
  await run.write('in', 0, [10, 110])
  expect(await run.outputAfter(4000)).toEqual(['0=1'])
})

test('a join with a grace period sees a row that is written after its record', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('in', 0, [50])
  run.start(({ stream, builder }) => {
    const rows = builder.table(textTopic('rows'), { store: 'rows', historyMs: 1000 })
    return stream('in')
      .filter((value) => value === '50')
      .join(rows, (_, row) => row, { store: 'held', graceMs: 100 })
  })
  await run.cluster.advance(1000)
  await run.write('rows', 0, [40, 60])
  await run.write('in', 0, [150])
  expect(await run.outputAfter(3000)).toEqual(['40'])
})

test('a stream joined with a rekeyed copy of itself finds every pair', async () => {
  await using run = await scenario({ in: 3 })
  await run.producer.sendMany(
    textTopic('in'),
    times(60).map((at) => ({ key: `${at}`, value: `${at - 1}`, timestampMs: at * 10 })),
  )
  run.start(({ stream }) => {
    const all = stream('in')
    const within = { store: 'pairs', withinMs: 10, graceMs: 0 }
    return all.leftJoin(
      all.selectKey((value) => value),
      (_, next) => String(next !== undefined),
      within,
    )
  })
  expect(await run.outputAfter(5000)).toEqual(times(59).map(() => 'true'))
})

test.each([false, true])(
  'a lookup in a table from the same source sees the row of its time: stream repartitioned %s',
  async (isRepartitioned) => {
    await using run = await scenario({ in: 2 })
    const ofKey = partitionOfKey(utf8('k'), 2)
    for (const timestampMs of [1, 3])
      await run.producer.send(textTopic('in'), {
        value: `${timestampMs}`,
        partition: 1 - ofKey,
        timestampMs,
      })
    await run.write('in', ofKey, [2, 4])
    const { warnings } = run.start(({ stream }) => {
      const { odd, otherwise } = stream('in').split({ odd: (value) => Number(value) % 2 === 1 })
      const from = isRepartitioned ? otherwise.repartition({ name: 'even' }) : otherwise
      return from.join(rekeyed(odd).toTable({ store: 'rows' }), (value, row) => value + row)
    })
    const output = await run.outputAfter(4000)
    expect(warnings.join()).not.toContain('streams-watermarks-interrupted')
    expect(output).toEqual(['21', '43'])
  },
)

test.each([{ delayMsMax: Infinity }, { delayMsMax: 5000 }])(
  'records are not late after a processor sets older timestamps: %j',
  async (options) => {
    await using run = await scenario({ in: 2 })
    for (const partition of [0, 1]) await run.write('in', partition, [5010, 5110, 5210])
    run.start(({ stream }) =>
      counted(
        stream('in').process(
          ({ forward }) =>
            (record) => {
              forward({ ...record, timestampMs: record.timestampMs - 5000 })
            },
          { key: serde.string, ...options },
        ),
      ),
    )
    expect(await run.outputAfter(4000)).toEqual(['0=2', '100=2'])
  },
)

test.each(['in', 'other'])(
  'an unreadable or future event time in %s moves no watermark',
  async (name) => {
    await using run = await scenario({ in: 1, other: 1 })
    const values = ['10', '-5', 'none', '9e15', '20', '110']
    await run.producer.sendMany(
      textTopic(name),
      values.map((value) => ({ key: 'k', value })),
    )
    const { warnings } = run.start(
      ({ builder }) => {
        const read = (from: string) => builder.stream(textTopic(from), { timestamp: Number })
        return counted(name === 'in' ? read('in') : read('in').merge(read('other')))
      },
      { onError: 'skip' },
    )
    expect(await run.outputAfter(4000)).toEqual(['0=2'])
    expect(warnings.join()).toContain('times before 1970 are not supported')
    expect(warnings.join()).toContain('too far in the future')
    expect((await run.status()).operators).toMatchObject([{ droppedCount: 3, lateCount: 0 }])
  },
)

test.each(['skip', 'fail'] as const)(
  'a final result that fails reaches onError once, and affects no other record: %s',
  async (action) => {
    await using run = await scenario({ in: 1 })
    await run.producer.send(textTopic('in'), { key: 'bad', value: '', timestampMs: 1 })
    await run.write('in', 0, [10, 110, 210])
    const failed: string[] = []
    const check = (_: string, key: string | undefined): void => {
      if (key === 'bad') throw new Error('bad key')
    }
    const instance = run.start(({ stream }) => counted(stream('in')).peek(check), {
      onError: ({ operator }) => {
        failed.push(operator)
        return action
      },
    })
    expect(await run.outputAfter(1000)).toEqual(action === 'skip' ? ['0=1', '100=1'] : [])
    expect(failed).toEqual(['peek-1'])
    if (action === 'fail') expect(instance.tasks).toThrow('bad key')
  },
)

test('a topology that does not use time writes no stamps or markers', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [1])
  run.start(({ stream }) => stream('in').repartition({ name: 'all' }), { commitIntervalMs: 1e6 })
  expect(await run.outputAfter(500)).toEqual(['1'])
  const all = run.client
    .consumer({ from: 'earliest' })
    .subscribe(textTopic('app-all-repartition'), { until: 'end' })
  const headers: unknown[] = []
  for await (const record of all) headers.push(record.headers)
  expect(headers).toEqual([[]])
})

test('a table that also feeds a foreign-key join does not run ahead of the stream that looks it up', async () => {
  await using run = await scenario({ in: 1, rows: 1, other: 1 })
  await run.write('rows', 0, [10, 30, 50])
  await run.write('in', 0, [20, 40, 60])
  const { warnings } = run.start(({ stream, builder }) => {
    const rows = builder.table(textTopic('rows'))
    const byValue = { store: 'joined', value: serde.string, foreignKey: (row: string) => row }
    rows.join(builder.table(textTopic('other')), (row) => row, byValue)
    return stream('in').join(rows, (_, row) => row)
  })
  expect(await run.outputAfter(5000)).toEqual(['10', '30', '50'])
  expect(warnings.join()).not.toMatch(/streams-(join|watermarks)/)
})

test('a stream waits for the rows of a foreign-key join', async () => {
  await using run = await scenario({ in: 2, rows: 2, other: 2 })
  for (const [name, timestampMs] of Object.entries({ other: 1, rows: 2, in: 3 }))
    await run.producer.sendMany(
      textTopic(name),
      times(8).map((at) => ({ key: `${at}`, value: `${7 - at}`, timestampMs })),
    )
  run.start(({ stream, builder }) => {
    const byValue = { store: 'joined', value: serde.string, foreignKey: (row: string) => row }
    const joined = builder
      .table(textTopic('rows'))
      .join(builder.table(textTopic('other')), (_, row) => row, byValue)
    return stream('in').join(joined, (_, row) => row)
  })
  expect((await run.outputAfter(5000)).toSorted()).toEqual(times(8).map(String))
})

test('a rekeyed stream can be joined with its own windowed aggregate', async () => {
  await using run = await scenario({ in: 2 })
  await run.write('in', 0, [10, 20, 1000])
  run.start(({ stream }) => {
    const all = stream('in').repartition({ name: 'all' })
    const counts = counted(all).map((value) => ['k', value], {
      key: serde.string,
      value: serde.string,
    })
    return all.join(counts, (value, count) => `${value} ${count}`, {
      store: 'pairs',
      withinMs: 100,
      graceMs: 0,
    })
  })
  expect(await run.outputAfter(5000)).toEqual(['10 0=2', '20 0=2'])
})

test.each([
  { timesMs: [10, 20, 110, 120, 300], expected: [20, 120, 300] },
  // At 300, the periods that begin at 150, 20 and 200 have ended, and so has that of 10.
  { timesMs: [10, -300, 150, 20, 200, 250, 30], expected: [10, 150, 20, 200, 30] },
])(
  'the time limit of suppress does not merge a backlog while another input holds the watermark back: $timesMs',
  async ({ timesMs, expected }) => {
    await using run = await scenario({ in: 1, rows: 1 })
    await run.write('rows', 0, [0])
    // A negative time stands for a key without a row, which only advances the partition's time.
    for (const ms of [...timesMs, 1000])
      await run.producer.send(textTopic('in'), {
        key: ms < 0 ? 'other' : 'k',
        value: `${ms}`,
        timestampMs: Math.abs(ms),
      })
    run.start(({ builder }) =>
      builder
        .table(textTopic('in'))
        .join(builder.table(textTopic('rows')), (value) => value, { value: textTopic('in').value })
        .suppress({ store: 'held', untilMs: 100 })
        .toStream(),
    )
    expect(await run.outputAfter(6000)).toEqual(expected.map(String))
  },
)
