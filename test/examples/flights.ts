/** Computes the average delay per airport and week for 20,000 flights in the United States (vega-datasets, 2001). */
import { readFileSync } from 'node:fs'
import { Client } from 'sluice'
import { serde, StreamsApp, StreamsBuilder, topic, windows } from 'sluice/streams'

interface Flight {
  readonly date: string
  readonly origin: string
  readonly delay: number
}
const dayMs = 86_400_000
const flights = topic('flights', { value: serde.json<Flight>() })
const none = { count: 0, delay: 0 }

const builder = new StreamsBuilder()
builder
  .stream(flights, { timestamp: ({ date }) => Date.parse(`${date} UTC`) })
  .groupBy(({ origin }) => origin, { key: serde.string })
  .windowedBy(windows.tumbling({ sizeMs: 7 * dayMs, graceMs: 0 }), { emit: 'on-window-close' })
  .aggregate(
    () => none,
    ({ count, delay }, flight) => ({ count: count + 1, delay: delay + flight.delay }),
    { store: 'delays' },
  )
  .toStream()
  .mapValues(({ count, delay } = none) => ({ count, minutes: Math.round(delay / count) }))
  .filter(({ count, minutes }) => count >= 70 && minutes > 15)
  .foreach(({ count, minutes }, { key, startMs }) => {
    const day = new Date(startMs).toISOString().slice(0, 10)
    console.log(`week of ${day}: ${count} flights from ${key} left ${minutes} minutes late`)
  })

await using client = new Client({ bootstrap: '127.0.0.1:7092' })
await client.admin.createTopic('flights', { partitions: 6 })
await using producer = client.producer()
const data = readFileSync('node_modules/vega-datasets/data/flights-20k.json', 'utf8')
const rows = (JSON.parse(data) as Flight[]).map((value) => ({ value }))
await producer.sendMany(flights, rows)

await using app = new StreamsApp(client, builder.build(), { applicationId: 'airports' })
await app.start()
await app.finished // runs until Ctrl-C; further instances share the work
