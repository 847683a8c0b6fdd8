/** The word count application that the Streams tests run, with functions to write its input and read its output. */
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { type Topology } from '../../../../src/features/streams/core/topology/topology.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type Consumer, type ConsumerOptions } from '../../../../src/client/consumer/consumer.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'

/** The input: lines of words. */
const lines = topic('lines', { key: serde.string, value: serde.string })
/** The output: each word with its count. */
export const counts = topic('counts', { key: serde.string, value: serde.int64 })

/** A client of the testkit or of the simulator. */
interface WordsClient extends Pick<Client, 'admin' | 'producer'> {
  consumer(options: ConsumerOptions): Consumer
}

/** Returns a topology that counts words in a store named `words`. */
export function wordCount(): Topology {
  const builder = new StreamsBuilder()
  builder
    .stream(lines)
    .flatMapValues((line) => line.split(' '))
    .groupBy((word) => word)
    .count({ store: 'words' })
    .toStream()
    .to(counts)
  return builder.build()
}

/** Writes lines and waits until they are acknowledged. */
export async function writeLines(client: WordsClient, texts: readonly string[]): Promise<void> {
  const producer = client.producer()
  for (const [index, value] of texts.entries()) {
    await producer.send(lines, { key: String(index), value })
  }
  await producer.close()
}

/** Tracks the latest count of each word until the client closes. */
export function trackCounts(client: WordsClient): Map<string, number> {
  const newest = new Map<string, number>()
  const consumer = client.consumer({ from: 'earliest' })
  const read = async (): Promise<void> => {
    for await (const { key, value } of consumer.subscribe(counts)) newest.set(key ?? '', value)
  }
  read().catch(() => {
    newest.clear()
  })
  return newest
}

/** Creates the input and output topics. */
export async function createTopics(client: WordsClient): Promise<void> {
  await client.admin.createTopic('lines', { partitions: 4 })
  await client.admin.createTopic('counts', { partitions: 2 })
}
