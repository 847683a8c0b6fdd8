/** The input of the `streams` suite, and the comparison of an output topic with the results computed from that input. */
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import { Client, serde } from '../../../../src/app/sdk/index.ts'
import { type KafkaServer } from '../../kafka/java.ts'
import { createTopic } from '../../kafka/topics.ts'

export interface Input {
  readonly lineCount: number
  /** The timestamp of the first line. Lines are 1 ms apart, and the table is older than all of them. */
  readonly startMs: number
}

const keyCount = 10_000
const chunkCount = 2000
const windowMs = 60_000

const keyOf = (index: number): string => `key-${(index * 7919) % keyCount}`
const nameOf = (index: number): string => `name ${index % keyCount}`
const wordsOf = (index: number): string[] =>
  Array.from({ length: 8 }, (_, at) => `word-${((8 * index + at) * 7919) % keyCount}`)

export async function writeInput(
  server: KafkaServer,
  { lineCount, startMs }: Input,
): Promise<void> {
  const producer = new Producer({
    clientId: 'bench',
    bootstrapBrokers: server.bootstrap.split(','),
    serializers: stringSerializers,
  })
  const send = async (
    topic: string,
    count: number,
    firstMs: number,
    valueOf: (index: number) => string,
  ) => {
    await createTopic(server, topic, { flush: 'interval' })
    // Waits for the leaders. The producer would repeat a partly rejected request, and so duplicate records.
    await recordCountOf(server, topic)
    for (let first = 0; first < count; first += chunkCount) {
      const messages = Array.from({ length: chunkCount }, (_, index) => ({
        topic,
        key: keyOf(first + index),
        value: valueOf(first + index),
        timestamp: BigInt(firstMs + first + index),
      }))
      await producer.send({ messages })
    }
    const written = await recordCountOf(server, topic)
    if (written !== count) throw new Error(`${topic} has ${written} records instead of ${count}`)
  }
  await send('names', keyCount, startMs - keyCount, nameOf)
  await send('lines', lineCount, startMs, (index) => wordsOf(index).join(' '))
  await producer.close()
}

/** Counts the aggregates whose last value is wrong or, for other topologies, the missing and surplus records. */
export async function countWrongResults(
  { server, side }: { readonly server: KafkaServer; readonly side: 'ours' | 'theirs' },
  topic: string,
  work: string,
  input: Input,
): Promise<number> {
  const isAggregate = work === 'count' || work === 'window'
  const [expected, actual] = [new Map<string, number>(), new Map<string, number>()]
  for (let index = 0; index < input.lineCount; index++)
    for (const result of resultsOf(work, index, input))
      expected.set(result, (expected.get(result) ?? 0) + 1)
  await (side === 'ours' ? readCommitted : readAll)(server, topic, (key, value) => {
    if (isAggregate) actual.set(key, Number(value))
    else actual.set(`${key} ${value}`, (actual.get(`${key} ${value}`) ?? 0) + 1)
  })
  let wrongCount = 0
  for (const result of new Set([...expected.keys(), ...actual.keys()])) {
    const difference = Math.abs((expected.get(result) ?? 0) - (actual.get(result) ?? 0))
    wrongCount += isAggregate ? Math.sign(difference) : difference
  }
  return wrongCount
}

/** The aggregates that a line counts toward, or the record that it becomes. */
function resultsOf(work: string, index: number, { startMs }: Input): readonly string[] {
  const words = wordsOf(index)
  if (work === 'count') return words
  if (work === 'window')
    return [`${words[0] ?? ''}@${Math.floor((startMs + index) / windowMs) * windowMs}`]
  const line = words.join(' ')
  return [`${keyOf(index)} ${work === 'join' ? `${nameOf(index)}: ${line}` : line.toUpperCase()}`]
}

function consumerOf(server: KafkaServer, topic: string): Consumer<string, string, string, string> {
  return new Consumer({
    clientId: 'bench',
    groupId: `${topic}.check`,
    bootstrapBrokers: server.bootstrap.split(','),
    deserializers: stringDeserializers,
    retries: 30,
  })
}

async function recordCountOf(server: KafkaServer, topic: string): Promise<number> {
  const consumer = consumerOf(server, topic)
  try {
    const ends = (await consumer.listOffsets({ topics: [topic] })).get(topic) ?? []
    return ends.reduce((sum, end) => sum + Number(end), 0)
  } finally {
    await consumer.close(true)
  }
}

/** Sluice's output has transaction markers, so its offsets do not tell how many records to wait for. */
async function readCommitted(
  { bootstrap }: KafkaServer,
  name: string,
  onRecord: (key: string, value: string) => void,
): Promise<void> {
  await using client = new Client({ bootstrap })
  await using consumer = client.consumer()
  const output = client.topic(name, { key: serde.string, value: serde.string })
  for await (const { key = '', value } of consumer.subscribe(output, { until: 'end' }))
    onRecord(key, value)
}

async function readAll(
  server: KafkaServer,
  topic: string,
  onRecord: (key: string, value: string) => void,
): Promise<void> {
  let remainingCount = await recordCountOf(server, topic)
  if (remainingCount === 0) return
  const consumer = consumerOf(server, topic)
  try {
    for await (const { key, value } of await consumer.consume({
      topics: [topic],
      mode: 'earliest',
      autocommit: false,
      maxWaitTime: 100,
    })) {
      onRecord(key, value)
      if (--remainingCount === 0) break
    }
  } finally {
    await consumer.close(true)
  }
}
