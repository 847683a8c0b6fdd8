/**
 * Brokers free the frames of large requests as soon as the logs evict their records. With a tiny tail cache, that happens
 * while followers and consumers are reading them.
 */
// @module-tag release
import { expect, test } from 'vitest'
import { Client, serde } from '../../src/app/sdk/index.ts'
import { utf8 } from '../../src/base/bytes.ts'
import { epoch, offset } from '../../src/base/id.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { produceApi } from '../../src/protocol/kafka/core/schemas/log.ts'
import { longFetchTimeout, startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'

const recordCount = 600
/** Batches that are copied out of their frame, that go through the journal, and that bypass it. */
const valueSizes = [100, 9000, 40_000, 70_000, 300_000]

function valueOf(index: number): Buffer {
  return Buffer.alloc(valueSizes[index % valueSizes.length], `${index} `)
}

/** Pipelines one request for each record to partition 0. */
async function produceWithKafka(kafka: TestKafkaClient, indexes: readonly number[]): Promise<void> {
  for (const index of indexes) {
    const records = [{ key: utf8(String(index)), value: valueOf(index), timestampMs: Date.now() }]
    const batch = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
    const topicData = [{ name: 'frames', partitionData: [{ index: 0, records: [batch] }] }]
    kafka.send(produceApi, 9, index, { acks: -1, timeoutMs: 60_000, topicData })
  }
  for (let leftCount = indexes.length; leftCount > 0; leftCount--) {
    const { responses } = await kafka.read(produceApi, 9)
    expect(responses[0].partitionResponses[0].errorCode).toBe(0)
  }
}

/** Reads the whole topic, and returns the indexes of the records with a wrong value. */
async function findCorrupt(client: Client): Promise<number[]> {
  const topic = client.topic('frames', { key: serde.string, value: serde.bytes })
  const unseen = new Set(Array.from({ length: recordCount }, (_, index) => index))
  const corrupt: number[] = []
  await using consumer = client.consumer({ from: 'beginning' })
  for await (const batch of consumer.batches(topic)) {
    for (const { key, value } of batch) {
      unseen.delete(Number(key))
      if (!valueOf(Number(key)).equals(value)) corrupt.push(Number(key))
    }
    if (unseen.size === 0) break
  }
  return corrupt
}

test('records of both protocols stay intact at the tail and after a failover', async () => {
  const set = [longFetchTimeout, 'log.tail.cache.bytes=200000']
  await using running = await startTemporaryCluster({ set })
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('frames', { partitions: 6, replicationFactor: 3 })
  await waitForTopic(client, 'frames')
  const leader = (await client.admin.describeTopic('frames')).partitions[0]?.leader ?? 1
  const address = running.status.nodes.find(({ id }) => id === leader)?.kafka
  await using kafka = await TestKafkaClient.connect(Number(address?.split(':')[1]))
  const producer = client.producer()
  const send = async (index: number) =>
    producer.send('frames', { key: String(index), value: valueOf(index) })
  const produce = async (): Promise<void> => {
    for (let first = 0; first < recordCount; first += 20) {
      const indexes = Array.from({ length: 20 }, (_, index) => first + index)
      await Promise.all([
        ...indexes.slice(5).map(send),
        produceWithKafka(kafka, indexes.slice(0, 5)),
      ])
    }
  }
  const [atTail] = await Promise.all([findCorrupt(client), produce()])
  expect(atTail).toEqual([])

  await running.cluster.stop(leader)
  expect(await findCorrupt(client)).toEqual([])
}, 200_000)
