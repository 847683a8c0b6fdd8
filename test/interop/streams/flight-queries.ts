/**
 * A Streams application over United States flights of 2001. Its arguments are the root of a Sluice source tree, the
 * bootstrap address, and `queries` or `upgrade`. It prints a line once it runs, and closes on SIGTERM.
 */
import type * as Sdk from '../../../src/app/sdk/index.ts'
import type * as Streams from '../../../src/features/streams/sdk/index.ts'

interface Flight {
  readonly id: number
  readonly at: number
  readonly origin: string
  readonly destination: string
}

const [root = '', bootstrap = '', work] = process.argv.slice(2)
const { Client } = (await import(`${root}/src/app/sdk/index.ts`)) as typeof Sdk
const { serde, StreamsApp, StreamsBuilder, topic, windows } = (await import(
  `${root}/src/features/streams/sdk/index.ts`
)) as typeof Streams

const hourMs = 3_600_000
const dayMs = 24 * hourMs
const text = { key: serde.string, value: serde.string }
const results = topic('results', text)
const final = { emit: 'on-window-close' } as const
const days = (count: number, graceMs = 0) => windows.tumbling({ sizeMs: count * dayMs, graceMs })

const builder = new StreamsBuilder()
const input = topic('flights', { key: serde.string, value: serde.json<Flight>() })
const flights = builder.stream(input, { timestamp: ({ at }) => at })
const departures = flights.selectKey(({ origin }) => origin)

function write(name: string, table: Streams.KTable<Streams.Windowed<string>, number>): void {
  table
    .toStream()
    .map((value, { key, startMs }) => [name, `${key} ${startMs} ${value}`])
    .to(results)
}

if (work !== 'queries') {
  const all = departures.repartition({ name: 'all', partitions: 6 })
  // The join gets a reorder buffer.
  const arrivals = () => all.groupBy(({ destination }) => destination).count({ store: 'arrivals' })
  const listed = all.leftJoin(arrivals(), (flight) => flight)
  listed.map(({ id }) => ['ids', `${id}`]).to(results)
  write(
    'daily',
    all
      .groupByKey()
      .windowedBy(days(1, 100 * dayMs), final)
      .count({ store: 'daily' }),
  )
} else {
  const daily = departures.groupByKey().windowedBy(days(1), final).count({ store: 'daily' })
  write('daily', daily)
  const byLetter = daily.toStream().map((count = 0, { key }) => [key.slice(0, 1), count], {
    key: serde.string,
    value: serde.int64,
  })
  write(
    'peaks',
    byLetter
      .groupByKey()
      .windowedBy(days(7), final)
      .reduce((one, other) => Math.max(one, other), { store: 'peaks' }),
  )
  const sessions = departures
    .groupByKey()
    .windowedBy(windows.session({ gapMs: 6 * hourMs, graceMs: 0 }))
    .count({ store: 'sessions' })
  write('sessions', sessions.suppress({ store: 'closed-sessions', until: 'window-closes' }))
  flights
    .selectKey(({ destination }) => destination)
    .leftJoin(departures, (first, next) => `${first.id} ${next?.id ?? -1}`, {
      store: 'connections',
      beforeMs: 0,
      afterMs: hourMs,
      graceMs: 0,
    })
    .selectKey(() => 'connections')
    .to(results)
  const states = builder
    .stream(topic('airports', text), { timestamp: () => 0 })
    .map((line) => [line.split(' ')[0], line.split(' ')[1]], text)
    .toTable({ store: 'airports' })
  const byState = departures
    .join(states, (_, state) => state, { name: 'with-state' })
    .groupBy((state) => state)
  const weeks = windows.hopping({ sizeMs: 7 * dayMs, advanceMs: dayMs, graceMs: 0 })
  write('states', byState.windowedBy(weeks, final).count({ store: 'states' }))
}

await using client = new Client({ bootstrap })
await using app = new StreamsApp(client, builder.build(), {
  applicationId: 'air',
  guarantee: 'exactly-once',
})
await app.start()
const stopped = new Promise((resolve) => process.once('SIGTERM', resolve))
process.stdout.write('running\n')
await Promise.race([stopped, app.finished])
