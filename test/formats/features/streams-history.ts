/** The histories with which Streams sorts a record into an aggregate, and finds the row that a lookup's time had. */
import {
  type Context,
  type Feature,
  fillTopic,
  valuesOf,
  waitUntil,
  writtenAtMs,
} from '../feature.ts'

type Input = readonly [topic: string, value: string, second: number]

const output = 'history-results'

async function runUntil(
  context: Context,
  inputs: readonly Input[],
  results: readonly string[],
): Promise<void> {
  const { StreamsApp, StreamsBuilder, serde, topic } = await context.loadStreams()
  const named = (name: string) => topic(name, { key: serde.string, value: serde.string })
  const builder = new StreamsBuilder()
  builder
    .stream(named('history-letters'))
    .groupByKey()
    .reduce((word, letter) => word + letter, { store: 'words' })
    .toStream()
    .to(named(output))
  builder
    .stream(named('history-orders'))
    .join(
      builder.table(named('history-prices'), { store: 'prices' }),
      (order, price) => `${order} ${price}`,
    )
    .to(named(output))
  await using producer = context.client.producer()
  for (const [name, value, second] of inputs)
    await producer.send(name, {
      key: 'k',
      value,
      timestampMs: writtenAtMs - 60_000 + second * 1000,
    })
  await using app = new StreamsApp(context.client, builder.build(), { applicationId: 'history' })
  await app.start()
  for (const result of results)
    await Promise.race([
      app.finished,
      waitUntil(`history emits ${result}`, async () =>
        (await valuesOf(context, output)).includes(result),
      ),
    ])
}

export const streamsHistory: Feature = {
  name: 'histories of ordered aggregates and joined tables',
  level: 10,
  isBackedUp: true,
  async write(context) {
    for (const name of [output, 'history-letters', 'history-orders', 'history-prices'])
      await fillTopic(context, name, [])
    const inputs: readonly Input[] = [
      ['history-letters', 'a', 1],
      ['history-letters', 'c', 3],
      ['history-prices', 'cheap', 0],
      ['history-prices', 'dear', 10],
      ['history-orders', 'first', 11],
    ]
    await runUntil(context, inputs, ['ac', 'first dear'])
  },
  async check(context) {
    const inputs: readonly Input[] = [
      ['history-letters', 'b', 2],
      ['history-orders', 'older', 5],
    ]
    await runUntil(context, inputs, ['abc', 'older cheap'])
  },
}
