/** Finds share prices far above their twelve-month moving average, 2000 to 2010 (vega-datasets). */
import { readFileSync } from 'node:fs'
import { Client } from 'sluice'
import { serde, StreamsApp, StreamsBuilder, topic } from 'sluice/streams'

interface Quote {
  readonly date: string
  readonly price: number
}
const prices = topic('prices', { key: serde.string, value: serde.json<Quote>() })

const builder = new StreamsBuilder()
builder
  .stream(prices)
  .groupByKey()
  .aggregate(
    (): Quote[] => [],
    (year, quote) => [...year, quote].slice(-12),
    { store: 'last-year', value: serde.json<Quote[]>() },
  )
  .toStream()
  .filter((year = []) => year.length === 12)
  .mapValues((year = []) => {
    const average = year.reduce((sum, { price }) => sum + price, 0) / 12
    const { date, price } = year[11] as Quote
    return { date, price, percent: Math.round((price / average - 1) * 100) }
  })
  .filter(({ percent }) => percent >= 65)
  .foreach(({ date, price, percent }, symbol) => {
    console.log(`${symbol} on ${date}: ${price}, ${percent} % above its average`)
  })

await using client = new Client({ bootstrap: '127.0.0.1:7092' })
await client.admin.createTopic('prices', { partitions: 3 })
await using producer = client.producer()
const rows = readFileSync('node_modules/vega-datasets/data/stocks.csv', 'utf8').trim().split('\n')
await producer.sendMany(
  prices,
  rows.slice(1).map((row) => {
    const [key = '', date = '', price] = row.split(',')
    return { key, value: { date, price: Number(price) }, timestampMs: Date.parse(`${date} UTC`) }
  }),
)

await using app = new StreamsApp(client, builder.build(), { applicationId: 'shares' })
await app.start()
await app.finished // runs until Ctrl-C
