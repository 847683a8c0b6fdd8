/**
 * The `Task` guarantees that the runtime relies on: tasks share no state, and a task with restored stores resumes
 * correctly, wherever a crash interrupted its changelogs.
 */
import { expect, test } from 'vitest'
import {
  serde,
  StreamsBuilder,
  topic,
  windows,
} from '../../../../../../src/features/streams/sdk/index.ts'
import { changelogTopic } from '../../../../../../src/cluster/ownership/core/names.ts'
import { changelogStages } from '../../../../../../src/features/streams/core/topology/changelog-order.ts'
import { type OutputRecord } from '../../../../../../src/features/streams/core/topology/record.ts'
import { planPartitions } from '../../../../../../src/features/streams/core/topology/partitions.ts'
import { MemoryRows } from '../../../../../../src/features/streams/core/topology/stores/rows.ts'
import { Task } from '../../../../../../src/features/streams/core/topology/task.ts'
import { type Topology } from '../../../../../../src/features/streams/core/topology/topology.ts'

const words = topic('words', { key: serde.string, value: serde.string })

function start(topology: Topology, id: number, all: Map<string, MemoryRows>) {
  const written: OutputRecord[] = []
  const subtopology = topology.subtopologies[id]
  if (subtopology === undefined) throw new Error(`no subtopology ${id}`)
  const rows = ({ name }: { readonly name: string }): MemoryRows => {
    const found = all.get(name) ?? new MemoryRows()
    all.set(name, found)
    return found
  }
  const emit = (record: OutputRecord): void => {
    written.push(record)
  }
  const task = new Task(
    {
      subtopology,
      partition: 0,
      emit,
      rows,
      rowsMax: 4,
      continuesAfterError: false,
      isCaching: false,
    },
    0,
  )
  return { task, written }
}

function record(key: string, timestampMs: number) {
  const bytes = serde.string.serialize(key)
  return { key: bytes, value: bytes, timestampMs, headers: [] }
}

test('a reopened window store keeps its counts, drops late records and emits final results', () => {
  const builder = new StreamsBuilder()
  builder
    .stream(words)
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }), { emit: 'on-window-close' })
    .count({ store: 'counts' })
    .toStream()
    .to(topic('out', { key: serde.windowed(serde.string, { sizeMs: 10 }), value: serde.int64 }))
  const topology = builder.build()
  const rows = new Map<string, MemoryRows>()
  const first = start(topology, 0, rows)
  for (const at of [1, 12, 13]) first.task.process('words', record('a', at), 0)
  first.task.commit()
  expect(first.written).toHaveLength(1)

  const second = start(topology, 0, rows)
  second.task.process('words', record('a', 2), 0)
  second.task.process('words', record('b', 20), 0)
  expect(second.task.droppedCount).toBe(1)
  expect(second.written.map(({ value }) => serde.int64.deserialize(value))).toEqual([2])
})

test('wall-clock punctuations keep their interval when the clock steps backward', () => {
  const minuteMs = 60_000
  const calls: number[] = []
  const called = (startMs?: number): readonly number[] => {
    const builder = new StreamsBuilder()
    const schedule = {
      everyMs: 10 * minuteMs,
      time: 'wall-clock',
      ...(startMs !== undefined && { startMs }),
    } as const
    builder.stream(words).process((context) => {
      context.schedule(schedule, (nowMs) => calls.push(nowMs / minuteMs))
      return () => undefined
    })
    const { task } = start(builder.build(), 0, new Map())
    calls.length = 0
    const tick = (minute: number): void => {
      if (task.isPunctuationDue(minute * minuteMs)) task.punctuate(minute * minuteMs)
    }
    for (let minute = 100; minute <= 125; minute++) tick(minute)
    for (let minute = 62; minute <= 85; minute++) tick(minute) // the clock stepped back by 63 minutes
    return [...calls]
  }
  expect(called()).toEqual([100, 110, 120, 67, 77])
  expect(called(90 * minuteMs)).toEqual([100, 110, 120, 70, 80])
})

test('each subtopology runs as a separate task', () => {
  const builder = new StreamsBuilder()
  builder
    .stream(words)
    .groupBy((word) => word.slice(0, 1))
    .count({ store: 'initials' })
  const topology = builder.build()
  const rows = new Map<string, MemoryRows>()
  const repartitioning = start(topology, 0, rows)
  const counting = start(topology, 1, rows)
  for (const word of ['ant', 'auk', 'bee']) repartitioning.task.process('words', record(word, 0), 0)
  for (const { topic: name, ...bytes } of repartitioning.written)
    counting.task.process(name, bytes, 0)
  counting.task.commit()
  const store = counting.task.store('initials')
  const counts = [...(rows.get('initials')?.entries() ?? [])].flatMap(
    ([key, value]) => store?.readRow(key, value) ?? [],
  )
  expect(counts).toMatchObject([
    { key: 'a', value: 2 },
    { key: 'b', value: 1 },
  ])
  expect(topology.subtopologies[1]?.stores.map((spec) => changelogTopic('app', spec))).toEqual([
    'app-initials-changelog',
  ])
})

test('a repartition topic takes its partition count from its co-partitioned topics, or else from upstream', () => {
  const builder = new StreamsBuilder()
  const people = builder.table(topic('people', { key: serde.string, value: serde.string }))
  const keyed = builder.stream(words).selectKey((word) => word.slice(0, 1))
  keyed.join(people, (word, person) => word + person, { name: 'known' })
  keyed.groupByKey().count({ store: 'initials' })
  const topology = builder.build()
  const existing = new Map([
    ['words', 12],
    ['people', 4],
  ])
  expect([...planPartitions(topology, existing)]).toEqual([
    ['known-repartition', 4],
    ['initials-repartition', 12],
  ])
  const direct = new StreamsBuilder()
  const table = direct.table(topic('people', { key: serde.string, value: serde.string }))
  direct.stream(words).join(table, (word, person) => word + person, { name: 'known' })
  expect(() => planPartitions(direct.build(), existing)).toThrow(
    'known joins words (12 partitions) and people (4 partitions)',
  )
})

test('a crash during a commit loses no record from a session', () => {
  const topology = countedSessions()
  const keys = ['a', 'b', 'c', 'd', 'e'] // more keys than the store caches
  let committed: readonly Row[] = []
  for (let count = 1; count <= 10; count++) {
    const written: Row[] = []
    const countOn = (rows: MemoryRows): readonly OutputRecord[] => {
      const run = start(topology, 0, new Map([['counts', rows]]))
      for (const key of keys) run.task.process('words', record(key, count * 9), 0)
      run.task.commit()
      return run.written.filter(({ value }) => value !== undefined)
    }
    countOn(rowsOf(committed, written))
    for (let kept = 0; kept <= written.length; kept++) {
      const counts = countOn(rowsOf([...committed, ...written.slice(0, kept)]))
      const least = Math.min(...counts.map(({ value }) => serde.int64.deserialize(value)))
      expect(least).toBeGreaterThanOrEqual(count)
    }
    committed = [...committed, ...written]
  }
})

// Regression test for seed 179823886304542 of the streams scenario.
test('every window emits its final result after a crash between any two changelog records', () => {
  const builder = new StreamsBuilder()
  const out = topic('out', {
    key: serde.windowed(serde.string, { sizeMs: 10 }),
    value: serde.int64,
  })
  builder
    .stream(words)
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }), { emit: 'on-window-close' })
    .count({ store: 'counts' })
    .toStream()
    .to(out)
  const topology = builder.build()
  const keys = ['a', 'b', 'c', 'd', 'e'] // more keys than the store caches
  const countOn = (rows: MemoryRows, timesMs: readonly number[]) => {
    const run = start(topology, 0, new Map([['counts', rows]]))
    for (const at of timesMs) for (const key of keys) run.task.process('words', record(key, at), 0)
    return run
  }
  const written: Row[] = []
  const { task } = countOn(rowsOf([], written), [1, 11])
  // Results are durable only once the commit has begun. Before that, the first window must be emitted again.
  const uncommittedCount = written.length
  task.commit()
  for (let kept = 0; kept <= written.length; kept++) {
    const results = countOn(rowsOf(written.slice(0, kept)), [1, 11, 21]).written
    const starts = results.map(({ key }) => out.key.deserialize(key).startMs)
    for (const startMs of kept <= uncommittedCount ? [0, 10] : [10])
      expect(starts.filter((one) => one === startMs)).toHaveLength(keys.length)
  }
})

// Regression test for seeds 24188082366, 24188082378 and 24188082438 of the streams scenario.
test('a session that survived a crash accepts reprocessed records even if the stream time was lost', () => {
  const topology = countedSessions()
  const written: Row[] = []
  const first = start(topology, 0, new Map([['counts', rowsOf([], written)]]))
  for (const at of [0, 9, 18, 27, 36]) first.task.process('words', record('a', at), 0)
  first.task.commit()
  const survived = rowsOf(written.slice(0, -1)) // the stream time is written last
  const second = start(topology, 0, new Map([['counts', survived]]))
  second.task.process('words', record('a', 9), 0)
  expect(second.written.map(({ value }) => value && serde.int64.deserialize(value))).toEqual([
    undefined,
    6,
  ])
})

// The first case reproduces seed 179827177583410 of the streams scenario.
test.each([
  {
    name: 'a session that grew',
    window: windows.session({ gapMs: 10, graceMs: 0 }),
    repeated: ['a 9', 'a 18', 'c 100'],
    finals: ['a 0 18'],
  },
  {
    name: 'a session that grew after a record of a longer one',
    window: windows.session({ gapMs: 10, graceMs: 0 }),
    repeated: ['b 1', 'a 9', 'b 10', 'b 19', 'c 100'],
    finals: ['a 0 9', 'b 1 19'],
  },
  {
    name: 'a window that received a record after a later window did',
    window: windows.tumbling({ sizeMs: 10, graceMs: 5 }),
    repeated: ['b 11', 'a 9', 'b 19', 'c 100'],
    finals: ['a 0 10', 'b 10 20'],
  },
])('whichever rows of two stores survive a crash, suppress emits one result for $name', (row) => {
  const builder = new StreamsBuilder()
  const grouped = builder.stream(words).groupByKey()
  const { window } = row
  const windowed =
    window.type === 'session' ? grouped.windowedBy(window) : grouped.windowedBy(window)
  windowed
    .count({ store: 'counts' })
    .suppress({ store: 'held', until: 'window-closes' })
    .toStream((_, { key, startMs, endMs }) => `${key} ${startMs} ${endMs}`, { key: serde.string })
    .to(topic('out', { key: serde.string, value: serde.int64 }))
  const topology = builder.build()
  const run = (counts: MemoryRows, held: MemoryRows, records: readonly string[]): string[] => {
    const { task, written } = start(topology, 0, new Map(Object.entries({ counts, held })))
    for (const [key = '', at] of records.map((text) => text.split(' ')))
      task.process('words', record(key, Number(at)), 0)
    task.commit()
    return written.map(({ key }) => serde.string.deserialize(key))
  }
  const counts: Row[] = []
  const held: Row[] = []
  run(rowsOf([], counts), rowsOf([], held), ['a 0'])
  const committed = { counts: counts.length, held: held.length }
  run(rowsOf(counts, counts), rowsOf(held, held), row.repeated.slice(0, -1))
  // The last row of `counts` is its stream time, which never survives without all rows of both stores.
  for (let countsKept = committed.counts; countsKept < counts.length; countsKept++)
    for (let heldKept = committed.held; heldKept <= held.length; heldKept++) {
      const kept = [rowsOf(counts.slice(0, countsKept)), rowsOf(held.slice(0, heldKept))] as const
      expect(run(...kept, row.repeated), `${countsKept} and ${heldKept} rows`).toEqual(row.finals)
    }
})

test.each([
  {
    window: windows.tumbling({ sizeMs: 10, graceMs: 5 }),
    first: 'b 11',
    finals: ['a 0 10', 'b 10 20'],
  },
  { window: windows.session({ gapMs: 10, graceMs: 0 }), first: 'b 9', finals: ['a 0 9', 'b 9 19'] },
])(
  'wherever a crash interrupts the changelogs, suppress after a join emits each $window.type window once',
  (row) => {
    const builder = new StreamsBuilder()
    const grouped = builder.stream(words).groupByKey()
    const { window } = row
    const windowed =
      window.type === 'session' ? grouped.windowedBy(window) : grouped.windowedBy(window)
    windowed
      .count({ store: 'left' })
      .leftJoin(windowed.count({ store: 'right' }), (count) => count, { value: serde.int64 })
      .suppress({ store: 'held', until: 'window-closes' })
      .toStream((_, { key, startMs, endMs }) => `${key} ${startMs} ${endMs}`, { key: serde.string })
      .to(topic('out', { key: serde.string, value: serde.int64 }))
    const topology = builder.build()
    const stages = topology.subtopologies.flatMap((subtopology) => [
      ...changelogStages(subtopology).keys(),
    ])
    expect(stages.map(({ name }) => name)).toEqual(['held', 'right', 'left'])
    /**
     * Returns the results, and the rows in changelog order. Stream times are omitted, because they are written last.
     */
    const run = (log: readonly (readonly [string, Row])[], records: readonly string[]) => {
      const stores = stages.map(({ name }) => {
        const added: Row[] = []
        const rows = rowsOf(
          log.flatMap(([store, each]) => (store === name ? [each] : [])),
          added,
        )
        rows.putLast = () => undefined
        return { name, rows, added }
      })
      const { task, written } = start(
        topology,
        0,
        new Map(stores.map(({ name, rows }) => [name, rows])),
      )
      for (const [key = '', at] of records.map((text) => text.split(' ')))
        task.process('words', record(key, Number(at)), 0)
      task.commit()
      const rows = stores.flatMap(({ name, added }) => added.map((each) => [name, each] as const))
      return { rows, results: written.map(({ key }) => serde.string.deserialize(key)) }
    }
    const committed = run([], ['a 0']).rows
    const repeated = [row.first, 'a 9', 'b 19']
    const { rows } = run(committed, repeated)
    for (let kept = 0; kept <= rows.length; kept++) {
      const { results } = run([...committed, ...rows.slice(0, kept)], [...repeated, 'c 100'])
      expect(results, `${kept} rows`).toEqual(row.finals)
    }
  },
)

test('wherever the suppress changelog ends, a reprocessed change counts once toward maxRecords', () => {
  const builder = new StreamsBuilder()
  builder
    .table(words, { store: 'words' })
    .suppress({ store: 'held', untilMs: 1000, maxRecords: 2 })
    .toStream()
    .to(topic('out', { key: serde.string, value: serde.string }))
  const run = (held: MemoryRows): readonly OutputRecord[] => {
    const { task, written } = start(builder.build(), 0, new Map([['held', held]]))
    for (const key of ['a', 'b']) task.process('words', record(key, 1), 0)
    task.commit()
    return written
  }
  const held: Row[] = []
  run(rowsOf([], held))
  for (let kept = 0; kept <= held.length; kept++)
    expect(run(rowsOf(held.slice(0, kept))), `${kept} rows`).toEqual([])
})

function countedSessions(): Topology {
  const builder = new StreamsBuilder()
  builder
    .stream(words)
    .groupByKey()
    .windowedBy(windows.session({ gapMs: 10, graceMs: 0 }))
    .count({ store: 'counts' })
    .toStream()
    .to(topic('out', { key: serde.windowed(serde.string, { sizeMs: 10 }), value: serde.int64 }))
  return builder.build()
}

type Row = Parameters<MemoryRows['put']>

/** Returns rows with these changes applied. Later writes are also appended to `written`. */
function rowsOf(changes: readonly Row[], written: Row[] = []): MemoryRows {
  const rows = new MemoryRows()
  for (const change of changes) rows.put(...change)
  const put = rows.put.bind(rows)
  rows.put = (...change) => {
    put(...change)
    written.push(change)
  }
  return rows
}
