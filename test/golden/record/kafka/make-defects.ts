/**
 * Regenerates `kafka-defects.json`: what Apache Kafka does with each batch of `batch-defects.ts`. Requires JDK 25
 * and Maven. Run it with `node test/golden/record/kafka/make-defects.ts`.
 */
import { writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { compressionNames } from '../../../../src/protocol/core/record/compression.ts'
import { fetchApi, produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { createTopicsApi } from '../../../../src/protocol/kafka/core/schemas/topics.ts'
import { nativeCompressor } from '../../../../src/host/compression/codecs.ts'
import { cleanUpOnSignals } from '../../../bench/cleanup.ts'
import { KafkaCluster } from '../../../bench/kafka/kafka-cluster.ts'
import { TestKafkaClient } from '../../../unit/protocol/kafka/test-kafka-client.ts'
import { defectiveBatch, defects, describeStored, topics, type Defect } from '../batch-defects.ts'

/** NOT_LEADER_OR_FOLLOWER and UNKNOWN_TOPIC_OR_PARTITION, which a new topic gets briefly. */
const transientCodes = [3, 6]
const attemptCountMax = 100

cleanUpOnSignals()
const compressor = nativeCompressor()
const kafka = await KafkaCluster.start(1)
try {
  await using client = await TestKafkaClient.connect(Number(kafka.bootstrap.split(':')[1]))
  await createTopics(client)
  const results: Record<string, Record<string, string>> = {}
  for (const [name, defect] of Object.entries(defects))
    for (const topic of Object.keys(topics)) {
      const byCodec = await resultsByCodec(client, topic, defect)
      const isSame = new Set(byCodec).size === 1
      results[name] = {
        ...results[name],
        [topic]: (isSame ? byCodec.slice(0, 1) : byCodec).join('; '),
      }
    }
  const path = new URL('../kafka-defects.json', import.meta.url)
  writeFileSync(path, `${JSON.stringify(results, undefined, 2)}\n`)
} finally {
  await kafka.close()
}

async function createTopics(client: TestKafkaClient): Promise<void> {
  client.send(createTopicsApi, 5, 1, {
    timeoutMs: 60_000,
    topics: Object.entries(topics).map(([name, configs]) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      configs: Object.entries(configs)
        .filter(([key]) => !key.startsWith('sluice.'))
        .map(([key, value]) => ({ name: key, value })),
    })),
  })
  await client.read(createTopicsApi, 5)
}

async function resultsByCodec(
  client: TestKafkaClient,
  topic: string,
  defect: Defect,
): Promise<string[]> {
  const results: string[] = []
  for (const codec of compressionNames) {
    const nowMs = Date.now()
    const batch = await defectiveBatch(defect, { codec, compressor, nowMs })
    results.push(await resultOf(client, topic, batch, nowMs))
  }
  return results
}

async function resultOf(
  client: TestKafkaClient,
  topic: string,
  records: Uint8Array,
  nowMs: number,
): Promise<string> {
  for (let attempt = 0; attempt < attemptCountMax; attempt++) {
    const topicData = [{ name: topic, partitionData: [{ index: 0, records: [records] }] }]
    client.send(produceApi, 9, 1, { acks: -1, timeoutMs: 30_000, topicData })
    const result = (await client.read(produceApi, 9)).responses[0].partitionResponses[0]
    if (result.errorCode === 0)
      return describeStored(await batchAt(client, topic, result.baseOffset), nowMs)
    if (!transientCodes.includes(result.errorCode)) return `rejected with ${result.errorCode}`
    await pause(200)
  }
  throw new Error(`Kafka does not serve the topic ${topic}.`)
}

async function batchAt(
  client: TestKafkaClient,
  topic: string,
  fetchOffset: number,
): Promise<Uint8Array> {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 100_000 }]
  client.send(fetchApi, 11, 1, { maxWaitMs: 5000, minBytes: 1, topics: [{ topic, partitions }] })
  const { records } = (await client.read(fetchApi, 11)).responses[0].partitions[0]
  return concatBytes([records].flat())
}
