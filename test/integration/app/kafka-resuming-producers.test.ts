/** A Kafka producer whose first batch in a partition has a sequence number above 0. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestCluster } from '../../../src/testkit/index.ts'
import { BatchWriter } from '../../../src/protocol/core/record/batch-writer.ts'
import { produceApi } from '../../../src/protocol/kafka/core/schemas/log.ts'
import { TestKafkaClient } from '../../unit/protocol/kafka/test-kafka-client.ts'

const errors: Partial<Record<number, string>> = { 2: 'corrupt', 19: 'retry', 45: 'gap' }
let cluster: TestCluster

beforeAll(async () => {
  cluster = await TestCluster.start({ brokers: 1, ports: 'auto' })
})

afterAll(async () => cluster.close())

/** `5` is a batch with that sequence number, and `5!` is one that fails before its sequence is checked. */
function batchOf(word: string): Uint8Array {
  const writer = new BatchWriter(new Uint8Array(100), 0, 100)
  writer.append(undefined, undefined, 1)
  const length = writer.seal({ producer: { id: 7, epoch: 0, baseSequence: parseInt(word, 10) } })
  if (word.endsWith('!')) writer.bytes[length - 1] ^= 1
  return writer.bytes.slice(0, length)
}

test.each([
  ['continues in a re-created topic', '5 6 5 6 7', 'retry retry 0 1 2'],
  ['is deduplicated and checked for gaps afterwards', '5 5 5 7 7', 'retry 0 0 gap gap'],
  ['does not overtake a failed first batch', '0! 1 0 1', 'corrupt retry 0 1'],
  ['does not overtake one that keeps failing', '0! 1 0! 1 0 1', 'corrupt retry corrupt retry 0 1'],
  [
    'does not overtake a failed resend',
    '5 6 5! 6 5 6 5 6',
    'retry retry corrupt retry retry retry 0 1',
  ],
  ['continues after it has dropped a batch', '5 6 6', 'retry retry 0'],
])('an unknown producer %s', async (title, sent, expected) => {
  const name = title.replaceAll(' ', '-')
  await using client = cluster.client()
  await client.admin.createTopic(name, { partitions: 1 })
  await using kafka = await TestKafkaClient.connect(Number(cluster.bootstrap.split(':')[1]))
  const results: (string | number)[] = []
  for (const word of sent.split(' ')) {
    const topicData = [{ name, partitionData: [{ index: 0, records: batchOf(word) }] }]
    kafka.send(produceApi, 9, 1, { acks: -1, timeoutMs: 30_000, topicData } as never)
    const { responses } = await kafka.read(produceApi, 9)
    const result = responses[0]?.partitionResponses[0]
    results.push(errors[Number(result?.errorCode)] ?? Number(result?.baseOffset))
  }
  expect(results.join(' ')).toBe(expected)
})
