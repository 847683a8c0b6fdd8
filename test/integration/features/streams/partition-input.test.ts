/**
 * A task with several input topics processes the oldest record first, but does not wait for a topic that has no new
 * records.
 */
import { expect, test } from 'vitest'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { startCluster } from '../../client/start-cluster.ts'
import { counted, scenario, times } from './scenario.ts'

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

test('a task continues after it has waited for a call just before a transaction marker', async () => {
  await using run = await scenario({ busy: 1 })
  const producer = run.client.producer({ transactionalId: 'writer' })
  for (const timestampMs of times(21, 80))
    await producer.transaction(async (transaction) => {
      await transaction.send(busy, { key: 'k', value: '', timestampMs })
    })
  const call = async () => sleep(run.client.connection().ports.clock, 10).then(() => true)
  run.start(({ stream }) => counted(stream('busy').filterAsync(call, { concurrency: 1 })))
  expect(await run.outputAfter(4000)).toEqual(['0=20'])
})
