/**
 * Produces each defective batch with each codec to each kind of topic, and compares the result with Apache Kafka's.
 * Whatever Sluice acknowledges must be readable and have Kafka's max timestamp, apart from the listed differences.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import * as header from '../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../src/protocol/core/record/batch-reader.ts'
import {
  compressionNames,
  type CompressionName,
} from '../../../src/protocol/core/record/compression.ts'
import { verifyBatch } from '../../../src/protocol/core/record/verify-batch.ts'
import { simCompressor } from '../../../src/testkit/sim/runtime/sim-compressor.ts'
import { withBrokers } from '../../integration/log/broker/broker-fixture.ts'
import { defectiveBatch, defects, describeStored, topics } from './batch-defects.ts'

/** By defect and topic: one result, or one for each codec. */
const kafka = JSON.parse(
  readFileSync(new URL('kafka-defects.json', import.meta.url), 'utf8'),
) as Record<string, Record<string, string>>
// Kafka fails with UNKNOWN_SERVER_ERROR when it has to recompress such a record.
kafka['record before 1970'].recompressed = kafka['record before 1970'].default
const compressor = simCompressor()

/** Kafka stores these with some or all codecs, and repairs or ignores the defect. */
const rejectedOnlyBySluice = [
  'offset delta repeated',
  'record length too high',
  'record length negative',
  'log append time',
  'delete horizon',
]

/** Defects that only decompression reveals. A topic can opt out of finding them. */
function isUnchecked(name: string, topic: string, codec: CompressionName): boolean {
  const isInBody =
    defects[name].records !== undefined ||
    defects[name].body !== undefined ||
    [
      'count too high',
      'count too low',
      'max timestamp of the last record',
      'max timestamp after every record',
      'record in the future, hidden by the header',
    ].includes(name)
  return codec !== 'none' && topic === 'shallow' && isInBody
}

async function recordCountOf(batch: Uint8Array): Promise<number> {
  const body = batch.subarray(header.batchHeaderBytes, header.batchBytes(batch, 0))
  const records = await compressor.decompress(header.compression(batch, 0), body, 100_000)
  const plain = header.withCompressedRecords(batch, 0, { codec: 'none', records })
  return readRecords(plain, 0).map((record) => record.headers()).length
}

test.each(Object.keys(topics))('a %s topic treats each defect as Kafka does', async (topic) => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic(topic, [1], topics[topic])
    const { clock } = fixture.cluster.clientPorts()
    for (const [name, defect] of Object.entries(defects))
      for (const [index, codec] of compressionNames.entries()) {
        const nowMs = clock.wallMs()
        const bytes = await defectiveBatch(defect, { codec, compressor, nowMs })
        const { log } = present(fixture.replica(1, topic), 'the partition')
        const from = log.endOffset()
        const { error } = await fixture.produce(1, id, { bytes })
        const label = `${name}, ${codec}: ${JSON.stringify(error)}`
        const results = kafka[name][topic].split('; ')
        const expected = results[index] ?? results[0]
        if (isUnchecked(name, topic, codec)) expect.soft(error, label).toBeUndefined()
        else if (expected.startsWith('rejected') || rejectedOnlyBySluice.includes(name)) {
          expect.soft(error, label).toBeDefined()
          expect.soft(log.endOffset(), label).toBe(from)
        } else {
          expect(error, label).toBeUndefined()
          const stored = present((await fixture.fetch(1, id, { from }))?.records[0], 'a batch')
          expect.soft(verifyBatch(stored, 0), label).toBeUndefined()
          expect.soft(describeStored(stored, nowMs), label).toBe(expected)
          expect.soft(await recordCountOf(stored), label).toBe(3)
        }
      }
  })
})

test.each(compressionNames)(
  'a lookup by time finds a %s batch that was sent without a max timestamp',
  async (codec) => {
    await withBrokers(1, async (fixture) => {
      const topicId = await fixture.topic('t', [1])
      const nowMs = fixture.cluster.clientPorts().clock.wallMs()
      const options = { codec, compressor, nowMs }
      await fixture.produce(1, topicId, {
        bytes: await defectiveBatch(defects['max timestamp unset'], options),
      })
      const questions = [{ type: 'timestamp', timestampMs: nowMs + 15 }, { type: 'max-timestamp' }]
      const partitions = questions.map((question) => ({ topicId, partition: 0, question }))
      const found = { offset: 1, timestampMs: nowMs + 20 }
      expect(await fixture.request(1, 'list-offsets', { partitions })).toMatchObject({
        value: { partitions: [found, found] },
      })
    })
  },
)
