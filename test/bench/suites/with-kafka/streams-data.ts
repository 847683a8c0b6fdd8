/** The input of the `streams` suite, and the comparison of an output topic with the results computed from that input. */
import {
  compatibilityPartitioner,
  Consumer,
  FetchIsolationLevels,
  Producer,
  stringDeserializers,
  stringSerializers,
} from '@platformatic/kafka'
import { type KafkaServer } from '../../kafka/java.ts'
import { createTopic } from '../../kafka/topics.ts'

export interface Input {
  readonly lineCount: number
  /** The timestamp of the first line. Lines are 1 ms apart, and the table is older than all of them. */
  readonly startMs: number
}

/** The last value of each aggregate or, for other topologies, how often each record occurs. */
interface Expected {
  readonly isAggregate: boolean
  readonly counts: ReadonlyMap<string, number>
}

const keyCount = 10_000
const chunkCount = 2000
const windowMs = 60_000
const endKey = 'the end'

const keyOf = (index: number): string => `key-${(index * 7919) % keyCount}`
/** Each key has two records, which are too far apart for a cache. */
const visitorOf = (index: number, { lineCount }: Input): string =>
  `visitor-${(index * 7919) % (lineCount / 2)}`
const nameOf = (index: number): string => `name ${index % keyCount}`
const wordsOf = (index: number): string[] =>
  Array.from({ length: 8 }, (_, at) => `word-${((8 * index + at) * 7919) % keyCount}`)
const lineOf = (index: number): string => wordsOf(index).join(' ')

/** Writes the topics that the topologies `works` read. */
export async function writeInput(
  server: KafkaServer,
  input: Input,
  works: readonly string[],
): Promise<void> {
  const { lineCount, startMs } = input
  const producer = producerOf(server)
  const send = async (
    topic: string,
    count: number,
    firstMs: number,
    recordOf: (index: number) => { readonly key: string; readonly value: string },
  ) => {
    await createTopic(server, topic, { flush: 'interval' })
    // Waits for the leaders. The producer would repeat a partly rejected request, and so duplicate records.
    await endOffsetsOf(server, topic)
    for (let first = 0; first < count; first += chunkCount) {
      const messages = Array.from({ length: chunkCount }, (_, index) => {
        const { key, value } = recordOf(first + index)
        return { topic, key, value, timestamp: BigInt(firstMs + first + index) }
      })
      await producer.send({ messages })
    }
    const written = (await endOffsetsOf(server, topic)).reduce((sum, end) => sum + Number(end), 0)
    if (written !== count) throw new Error(`${topic} has ${written} records instead of ${count}`)
  }
  await send('names', keyCount, startMs - keyCount, (at) => ({ key: keyOf(at), value: nameOf(at) }))
  if (works.some((work) => work !== 'disk'))
    await send('lines', lineCount, startMs, (at) => ({ key: keyOf(at), value: lineOf(at) }))
  if (works.includes('disk'))
    await send('visits', lineCount, startMs, (at) => ({
      key: visitorOf(at, input),
      value: lineOf(at),
    }))
  await producer.close()
}

export function expectedResults(work: string, input: Input): Expected {
  const counts = new Map<string, number>()
  for (let index = 0; index < input.lineCount; index++)
    for (const result of resultsOf(work, index, input))
      counts.set(result, (counts.get(result) ?? 0) + 1)
  return { isAggregate: ['count', 'window', 'disk'].includes(work), counts }
}

/** Counts the aggregates whose last value is wrong or, for other topologies, the missing and surplus records. */
export async function countWrongResults(
  server: KafkaServer,
  topic: string,
  { isAggregate, counts }: Expected,
): Promise<number> {
  const actual = new Map<string, number>()
  await readCommitted(server, topic, (key, value) => {
    const result = isAggregate ? key : `${key} ${value}`
    actual.set(result, isAggregate ? Number(value) : (actual.get(result) ?? 0) + 1)
  })
  let wrongCount = 0
  const add = (difference: number): void => {
    wrongCount += isAggregate ? Number(difference !== 0) : Math.abs(difference)
  }
  for (const [result, count] of counts) {
    add(count - (actual.get(result) ?? 0))
    actual.delete(result)
  }
  for (const surplus of actual.values()) add(surplus)
  return wrongCount
}

/** The aggregates that a line counts toward, or the record that it becomes. */
function resultsOf(work: string, index: number, input: Input): readonly string[] {
  switch (work) {
    case 'count':
      return wordsOf(index)
    case 'disk':
      return [visitorOf(index, input)]
    case 'window': {
      const startMs = Math.floor((input.startMs + index) / windowMs) * windowMs
      return [`${wordsOf(index)[0] ?? ''}@${startMs}`]
    }
    case 'join':
      return [`${keyOf(index)} ${nameOf(index)}: ${lineOf(index)}`]
    case 'reorder': // the keys repeat with a period of `keyCount`, and a line finds itself counted
      return [`${keyOf(index)} ${Math.floor(index / keyCount) + 1}: ${lineOf(index)}`]
    default:
      return [`${keyOf(index)} ${lineOf(index).toUpperCase()}`]
  }
}

function producerOf(server: KafkaServer): Producer<string, string, string, string> {
  return new Producer({
    clientId: 'bench',
    bootstrapBrokers: server.bootstrap.split(','),
    serializers: stringSerializers,
    partitioner: compatibilityPartitioner, // that of a repartition topic
  })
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

async function endOffsetsOf(server: KafkaServer, topic: string): Promise<readonly bigint[]> {
  const consumer = consumerOf(server, topic)
  try {
    return (await consumer.listOffsets({ topics: [topic] })).get(topic) ?? []
  } finally {
    await consumer.close(true)
  }
}

/** Transaction markers take offsets too, so this appends a record to each partition, and reads up to those. */
async function readCommitted(
  server: KafkaServer,
  topic: string,
  onRecord: (key: string, value: string) => void,
): Promise<void> {
  const ends = await endOffsetsOf(server, topic)
  const producer = producerOf(server)
  await producer.send({
    messages: ends.map((_, partition) => ({ topic, partition, key: endKey, value: '' })),
  })
  await producer.close()
  const ended = new Set<number>()
  const consumer = consumerOf(server, topic)
  try {
    for await (const { key, value, partition } of await consumer.consume({
      topics: [topic],
      mode: 'earliest',
      isolationLevel: FetchIsolationLevels.READ_COMMITTED,
      autocommit: false,
      maxWaitTime: 100,
    })) {
      if (key !== endKey) onRecord(key, value)
      else if (ended.add(partition).size === ends.length) break
    }
  } finally {
    await consumer.close(true)
  }
}
