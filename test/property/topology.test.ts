/** Compares Streams state stores and windowed aggregations with naive models, using seeded random input. */
import { expect, test } from 'vitest'
import { textOf, utf8 } from '../../src/base/bytes.ts'
import { seededRandom, type Random } from '../../src/base/random.ts'
import {
  serde,
  StreamsBuilder,
  topic,
  TopologyTestDriver,
  windows,
} from '../../src/features/streams/sdk/index.ts'
import { ByteMap } from '../../src/features/streams/core/topology/stores/byte-map.ts'
import { type KeyId, KeyMap } from '../../src/features/streams/core/topology/stores/key-map.ts'
import { OrderedRows } from '../../src/features/streams/core/topology/stores/ordered-rows.ts'
import {
  MemoryRows,
  RowSerializationError,
} from '../../src/features/streams/core/topology/stores/rows.ts'
import { TableStore } from '../../src/features/streams/core/topology/stores/table-store.ts'
import { Tournament } from '../../src/features/streams/core/topology/time/tournament.ts'
import { sample } from '../sample.ts'

const clicks = topic('clicks', { key: serde.string, value: serde.int64 })
const seeds = Array.from({ length: 10 }, (_, seed) => seed)

interface Click {
  readonly key: string
  readonly value: number
  readonly timestampMs: number
}

/** Generates clicks in timestamp order, with occasional long gaps. */
function clicksOf(random: Random): readonly Click[] {
  let timestampMs = 0
  return Array.from({ length: 300 }, () => {
    timestampMs += random.chance(0.05) ? random.below(200) : random.below(8)
    return { key: 'abc'.charAt(random.below(3)), value: random.below(10), timestampMs }
  })
}

test.each(sample(seeds, 2))('window sums equal a batch recomputation (seed %i)', (seed) => {
  const input = clicksOf(seededRandom(seed))
  const builder = new StreamsBuilder()
  const grouped = builder.stream(clicks).groupByKey()
  const sum = (one: number, other: number): number => one + other
  grouped
    .windowedBy(windows.hopping({ sizeMs: 20, advanceMs: 5, graceMs: 0 }))
    .reduce(sum, { store: 'hops' })
  grouped.windowedBy(windows.session({ gapMs: 10, graceMs: 0 })).reduce(sum, { store: 'visits' })
  grouped
    .windowedBy(windows.sliding({ differenceMs: 15, graceMs: 0 }))
    .reduce(sum, { store: 'slides' })
  const driver = new TopologyTestDriver(builder.build())
  for (const click of input) driver.pipe(clicks, click)

  const sumOf = (key: string, startMs: number, endMs: number): number =>
    input
      .filter(
        (click) => click.key === key && click.timestampMs >= startMs && click.timestampMs <= endMs,
      )
      .reduce((total, { value }) => total + value, 0)
  const rowsOf = (store: string): Map<string, unknown> =>
    new Map(
      driver
        .store(store)
        .all()
        .map(({ key, value }) => [JSON.stringify(key), value]),
    )

  const hops = new Map<string, number>()
  const slides = new Map<string, number>()
  for (const { key, timestampMs: at } of input) {
    for (let startMs = Math.max(0, Math.floor((at - 15) / 5) * 5); startMs <= at; startMs += 5) {
      if (startMs + 20 > at) {
        hops.set(
          JSON.stringify({ key, startMs, endMs: startMs + 20 }),
          sumOf(key, startMs, startMs + 19),
        )
      }
    }
    const startMs = Math.max(0, at - 15)
    slides.set(
      JSON.stringify({ key, startMs, endMs: startMs + 15 }),
      sumOf(key, startMs, startMs + 15),
    )
  }
  expect(rowsOf('hops')).toEqual(hops)
  expect([...rowsOf('slides')]).toEqual(expect.arrayContaining([...slides]))

  const visits = new Map<string, number>()
  for (const key of 'abc') {
    const times = input.filter((click) => click.key === key).map(({ timestampMs }) => timestampMs)
    let startMs = times[0] ?? 0
    times.forEach((endMs, at) => {
      const next = times[at + 1]
      if (next !== undefined && next - endMs <= 10) return
      visits.set(JSON.stringify({ key, startMs, endMs }), sumOf(key, startMs, endMs))
      startMs = next ?? 0
    })
  }
  expect(rowsOf('visits')).toEqual(visits)
})

test.each(seeds)(
  'a table store equals a plain map while its cache evicts rows (seed %i)',
  (seed) => {
    const random = seededRandom(seed)
    const rows = new MemoryRows()
    const model = new Map<string, number>()
    const table = new TableStore({ rows, rowsMax: 8 }, serde.string, serde.int64)
    for (let step = 0; step < 3000; step++) {
      const key = String(random.below(20))
      if (random.chance(0.6)) expect(table.get(key)?.value).toBe(model.get(key))
      if (random.chance(0.2))
        for (let other = 0; other < 10; other++) table.put(`-${other}`, step, 0)
      if (random.chance(0.1)) table.flush()
      if (random.chance(0.2)) {
        model.delete(key)
        table.put(key, undefined, step)
      } else if (random.chance(0.8)) {
        model.set(key, step)
        table.put(key, step, step)
      }
    }
    table.flush()
    const again = new TableStore({ rows, rowsMax: 8 }, serde.string, serde.int64)
    for (let key = 0; key < 20; key++)
      expect(again.get(String(key))?.value).toBe(model.get(String(key)))
  },
)

test.each(seeds)('ordered rows equal a sorted map, including after reopening (seed %i)', (seed) => {
  const random = seededRandom(seed)
  const rows = new MemoryRows()
  const model = new Map<string, string>()
  let ordered = new OrderedRows(
    { rows, rowsMax: 64 },
    { serialize: serde.string.serialize, deserialize: serde.string.deserialize },
  )
  for (let step = 0; step < 3000; step++) {
    const text = String(random.below(400))
    if (random.chance(step % 1000 < 600 ? 0.2 : 0.8)) {
      model.delete(text)
      ordered.delete(text)
    } else {
      model.set(text, String(step))
      ordered.set(text, String(step))
    }
    if (random.chance(0.05)) ordered.flush()
    if (random.chance(0.01)) {
      ordered.flush()
      ordered = new OrderedRows({ rows, rowsMax: 64 }, serde.string)
    }
  }
  const sorted = [...model].sort(([one], [other]) => (one < other ? -1 : 1))
  expect([...ordered.range()].map(({ sortKey, value }) => [sortKey, value])).toEqual(sorted)
  const some = sorted.filter(([text]) => text >= '2' && text < '3')
  expect([...ordered.range('2', '3')].map(({ sortKey, value }) => [sortKey, value])).toEqual(some)
})

test.each(seeds)(
  'deleting a range leaves the same rows as deleting its entries (seed %i)',
  (seed) => {
    const random = seededRandom(seed)
    const [byRange, byEntry] = [restored([]), restored([])]
    const keyOf = (number: number): string => String(number).padStart(4, '0')
    const set = (key: string, value: string): void => {
      for (const { ordered } of [byRange, byEntry]) ordered.set(key, value)
    }
    for (let step = 0; step < 40; step++) {
      const from = random.below(1000)
      const to = from + random.below(400)
      if (random.chance(0.6)) for (let at = from; at < to; at++) set(keyOf(at), String(step))
      else {
        byRange.ordered.deleteRange(keyOf(from), keyOf(to))
        for (let at = from; at < to; at++) byEntry.ordered.delete(keyOf(at))
      }
      if (random.chance(0.5)) continue
      for (const { ordered } of [byRange, byEntry]) ordered.flush()
      expect(byRange.stored()).toEqual(byEntry.stored())
    }
    expect([...byRange.ordered.range()]).toEqual([...byEntry.ordered.range()])
  },
)

test.each(seeds)('a key map equals a Map (seed %i)', (seed) => {
  const random = seededRandom(seed)
  const special = [NaN, -0, Infinity, Number.MAX_SAFE_INTEGER, '', 'NaN']
  const [map, model] = [new KeyMap<number>(), new Map<KeyId, number>()]
  for (let step = 0; step < 3000; step++) {
    const at = random.below(300)
    const key =
      [at, -at, at / 8, at * 2 ** 32, String(at), `語${at}`, special[at % 6]][step % 7] ?? 0
    expect(map.get(key)).toBe(model.get(key))
    if (random.chance(0.5)) for (const each of [map, model]) each.set(key, step)
  }
  expect(map.size).toBe(model.size)
  for (const [key, value] of model) expect(map.get(key)).toBe(value)
})

test.each([1, 2, 3, 8, 100])('a tournament of %i finds the first of the lowest values', (count) => {
  const random = seededRandom(count)
  const tournament = new Tournament(count)
  const model = Array.from({ length: count }, () => Infinity)
  for (let step = 0; step < 1000; step++) {
    const at = random.below(count)
    model[at] = random.chance(0.2) ? Infinity : random.below(20) / 2 - 1
    tournament.set(at, model[at])
    expect(tournament.lowestIndex).toBe(model.indexOf(Math.min(...model)))
  }
})

type Put = readonly [key: Uint8Array, value: Uint8Array | undefined]
type Write = readonly [text: string, value: string | undefined]

/** Restores ordered rows from a changelog, and appends their later writes to it. The serde rejects the value `bad`. */
function restored(changelog: Put[]) {
  const rows = new MemoryRows()
  const put = rows.put.bind(rows)
  for (const row of changelog) put(...row)
  rows.put = (...row) => {
    put(...row)
    changelog.push(row)
  }
  const serialize = (value: string) => {
    if (value === 'bad') throw new Error('refused')
    return serde.string.serialize(value)
  }
  const ordered = new OrderedRows({ rows, rowsMax: 64 }, { ...serde.string, serialize })
  const apply = (writes: readonly Write[]): void => {
    for (const [text, value] of writes) {
      if (value === undefined) ordered.delete(text)
      else ordered.set(text, value)
    }
    ordered.flush()
  }
  const lines = (entries: Iterable<{ sortKey: string; value: string }>): string[] =>
    Array.from(entries, ({ sortKey, value }) => `${sortKey}=${value.trim()}`)
  const queried = (): string[] =>
    lines([...rows.entries()].flatMap((row) => ordered.readRow(...row))).sort()
  const stored = (): string[] => Array.from(rows.entries(), (row) => row.join(' ')).sort()
  return { ordered, apply, queried, stored, listed: () => lines(ordered.range()) }
}

/** Generates runs of adjacent keys to set or delete, so that pages are split, emptied and recreated. */
function writesOf(random: Random, round: number): readonly Write[] {
  return Array.from({ length: 1 + random.below(4) }).flatMap((_, run) => {
    const [first, isSet] = [100 + random.below(200), random.chance(0.55)]
    return Array.from({ length: random.below(120) }, (_, at): Write => {
      const value = `${round}.${run}`.padEnd(random.chance(0.01) ? 34_000 : 0)
      return [String(first + at), isSet ? value : undefined]
    })
  })
}

test.each(seeds)(
  'ordered rows lose nothing, wherever a crash truncates their changelog (seed %i)',
  (seed) => {
    const random = seededRandom(seed)
    const linesOf = (model: ReadonlyMap<string, string | undefined>): string[] =>
      [...model]
        .flatMap(([text, value]) => (value === undefined ? [] : `${text}=${value.trim()}`))
        .sort()
    let changelog: Put[] = []
    let model = new Map<string, string | undefined>()
    let running = restored(changelog)
    for (let round = 0; round < 15; round++) {
      const writes = writesOf(random, round)
      const next = new Map([...model, ...writes])
      const committedCount = changelog.length
      running.apply(writes)
      const [before, after] = [linesOf(model), linesOf(next)]
      const allowed = new Set([...before, ...after])
      const staying = [...next.keys()].filter(
        (text) => model.get(text) !== undefined && next.get(text) !== undefined,
      )
      for (let count = committedCount; count <= changelog.length; count++) {
        const crashed = restored(changelog.slice(0, count))
        const [queried, listed] = [crashed.queried(), crashed.listed()]
        expect(queried).toEqual(listed)
        expect(listed.filter((line) => !allowed.has(line))).toEqual([])
        expect(staying.filter((text) => crashed.ordered.get(text) === undefined)).toEqual([])
        const repeated = changelog.slice(0, count)
        restored(repeated).apply(writes)
        expect(restored(repeated).listed()).toEqual(after)
      }
      model = next
      if (random.chance(0.3)) continue
      // A processor may write something else after a crash, so the next round starts from whatever the crash left.
      const count = committedCount + random.below(changelog.length - committedCount + 1)
      changelog = [
        ...new Map(changelog.slice(0, count).map((row) => [textOf(row[0]), row])).values(),
      ]
      model = new Map(
        Array.from(restored(changelog).ordered.range(), (at) => [at.sortKey, at.value]),
      )
      running = restored(changelog)
    }
  },
)

test('ordered rows permanently delete an entry that a crash left in two rows', () => {
  const changelog: Put[] = []
  const { apply } = restored(changelog)
  apply(Array.from({ length: 64 }, (_, at) => [String(100 + at), 'good']))
  apply([['0', 'good']])
  changelog.pop() // the page from which 163 was split off
  restored(changelog).apply([['163', undefined]])
  expect(restored(changelog).listed().at(-1)).toBe('162=good')
})

test.each(['100', '163'])(
  'ordered rows keep a split page when its entry %s is rejected',
  (text) => {
    const changelog: Put[] = []
    const { ordered, apply, listed } = restored(changelog)
    apply(Array.from({ length: 64 }, (_, at) => [String(100 + at), 'good']))
    const before = listed()
    ordered.set(text, 'bad')
    ordered.set('0', 'good')
    expect(ordered.flush.bind(ordered)).toThrow(RowSerializationError)
    ordered.flush()
    expect(listed().slice(-64)).toEqual(before)
    expect(restored(changelog).listed()).toEqual(listed())
  },
)

test('ordered rows with long values are split into rows small enough for a changelog', () => {
  const rows = new MemoryRows()
  const ordered = new OrderedRows({ rows, rowsMax: 64 }, serde.string)
  const texts = Array.from({ length: 200 }, (_, at) => String(1000 + at))
  for (const text of texts) ordered.set(text, text.repeat(5000))
  ordered.flush()
  const sizes = Array.from(rows.entries(), ([, value]) => value.length)
  expect(Math.max(...sizes)).toBeLessThan(66_000)
  const again = new OrderedRows({ rows, rowsMax: 64 }, serde.string)
  expect([...again.range()].map(({ sortKey }) => sortKey)).toEqual(texts)
})

test.each(sample([0, 1, 2]))('a byte map equals a plain map (seed %i)', (seed) => {
  const random = seededRandom(seed)
  const bytes = new ByteMap()
  const model = new Map<string, string>()
  const taken: (readonly [view: Uint8Array, text: string])[] = []
  for (let step = 0; step < 10_000; step++) {
    const key = String(random.below(2000))
    const text = String(step).padEnd(random.chance(0.01) ? 40_000 : random.below(300), '·')
    if (random.chance(step % 5000 < 3500 ? 0.1 : 0.9)) {
      model.delete(key)
      bytes.delete(utf8(key))
    } else {
      model.set(key, text)
      bytes.set(utf8(key), utf8(text))
    }
    const found = bytes.get(utf8(key))
    expect(found && textOf(found)).toBe(model.get(key))
    if (found !== undefined && random.chance(0.01)) taken.push([found, textOf(found)])
  }
  expect(bytes.size).toBe(model.size)
  const all = Array.from(bytes.entries(), ([key, value]) => [textOf(key), textOf(value)] as const)
  expect(new Map(all)).toEqual(model)
  for (const [view, text] of taken) expect(textOf(view)).toBe(text)
})
