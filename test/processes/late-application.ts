/** A Streams application that has dropped one late record. */
import { expect } from 'vitest'
import { type Client, serde } from '../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder, windows } from '../../src/features/streams/sdk/index.ts'
import { waitForTopic } from './wait-for-metadata.ts'

/** The store `paths` has `ac` for the key `ann` at time 0, and `abc` after a replay. A second call starts it again. */
export async function startLateApplication(client: Client, id: string): Promise<StreamsApp> {
  const clicks = client.topic(`${id}-clicks`, { key: serde.string, value: serde.string })
  if ((await client.admin.listTopics()).every(({ name }) => name !== clicks.name)) {
    await client.admin.createTopic(clicks.name, { partitions: 1 })
    await waitForTopic(client, clicks.name)
    await using producer = client.producer()
    for (const [value, timestampMs] of Object.entries({ a: 10, c: 30, z: 5000, b: 20 }))
      await producer.send(clicks, { key: 'ann', value, timestampMs })
  }
  const builder = new StreamsBuilder()
  builder
    .stream(clicks)
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 1000, graceMs: 0 }))
    .reduce((all, page) => all + page, { store: 'paths' })
  const app = new StreamsApp(client, builder.build(), { applicationId: id })
  await app.start()
  // The record is followed by its transaction's marker.
  const droppedEnd = async (): Promise<number | undefined> =>
    (await client.admin.listOffsets(`${id}-dropped-records`, { type: 'latest' }))[0]?.offset
  await expect.poll(droppedEnd, { timeout: 60_000 }).toBeGreaterThan(1)
  return app
}
