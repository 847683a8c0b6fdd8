/**
 * A task with several input topics processes the oldest record first, but does not wait for a topic that has no new
 * records.
 */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/engine/client/serde.ts'
import { topic } from '../../../../src/engine/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/engine/streams/streams-app.ts'
import { startCluster } from '../client/start-cluster.ts'

const text = { key: serde.string, value: serde.string }
const [busy, quiet, all] = [topic('busy', text), topic('quiet', text), topic('all', text)] as const

test('a task that starts at the end of one of its topics does not wait for that topic', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const { name } of [busy, quiet, all]) await client.admin.createTopic(name, { partitions: 1 })
  const builder = new StreamsBuilder()
  builder.stream(busy).merge(builder.stream(quiet)).to(all)
  const topology = builder.build()
  const seen: string[] = []
  const read = async (): Promise<void> => {
    for await (const { value } of client.consumer({ from: 'earliest' }).subscribe(all))
      seen.push(value)
  }
  read().catch(() => undefined) // ends when the client closes
  const producer = client.producer()
  await producer.send(quiet, { key: 'k', value: 'one' })
  const first = new StreamsApp(client, topology, { applicationId: 'merging' })
  await first.start()
  await cluster.waitUntil(() => seen.length === 1)
  await first.close()
  await producer.send(busy, { key: 'k', value: 'two' })
  const second = new StreamsApp(client, topology, { applicationId: 'merging' })
  await second.start()
  await cluster.waitUntil(() => seen.length === 2)
  expect(seen).toEqual(['one', 'two'])
  await second.close()
})
