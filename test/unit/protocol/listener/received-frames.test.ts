/** Tests when the frame of a request or response with records is freed, over real sockets. */
import { expect, test } from 'vitest'
import { releaseSlice } from '../../../../src/base/buffer-refcount.ts'
import { brokerEpoch, nodeId, offset, partitionIndex } from '../../../../src/base/id.ts'
import { produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { pair, producedAt, produceOf, serve, topic } from '../grpc/fixture.ts'
import { TestKafkaClient } from '../kafka/test-kafka-client.ts'

const recordBytes = 100_000
const options = { timeoutMs: 20_000 }

test('a Kafka response is built from a request whose records the log has already released', async () => {
  const received: Uint8Array[] = []
  const topics = { idOf: () => topic, nameOf: () => 'orders' }
  const listener = await serve(
    {
      produce: async ({ partitions }) => {
        received.push(...partitions.map(({ records }) => records))
        received.forEach(releaseSlice)
        return Promise.resolve(producedAt(7))
      },
    },
    { topics },
  )
  const client = await TestKafkaClient.connect(listener.endpoint.port)
  const partitionData = [{ index: 0, records: new Uint8Array(recordBytes) }]
  const topicData = [{ name: 'orders', partitionData }]
  client.send(produceApi, 9, 1, { acks: -1, timeoutMs: 1000, topicData })
  const { responses } = await client.read(produceApi, 9)
  expect(responses[0].partitionResponses).toMatchObject([{ errorCode: 0, baseOffset: 7 }])
  expect(received.map(({ length }) => length)).toEqual([0])
  await client[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('a produce request outlives its response until the records of every partition are released', async () => {
  const received: Uint8Array[] = []
  await using peers = await pair({
    produce: async ({ partitions }) => {
      received.push(...partitions.map(({ records }) => records))
      return Promise.resolve(producedAt(0))
    },
  })
  const partitions = [1, 2].flatMap((fill) => produceOf(recordBytes, fill).partitions)
  await peers.channel.request('produce', { acks: 'all', partitions }, options)
  expectFreedWithLast(received)
})

test("a follower's fetch response is freed with the records of its last partition", async () => {
  const partitions = [1, 2].map((fill) => ({
    topicId: topic,
    partition: partitionIndex(fill),
    highWatermark: offset(0),
    logStartOffset: offset(0),
    records: [new Uint8Array(recordBytes).fill(fill)],
  }))
  await using peers = await pair({
    'replica-fetch': async () => Promise.resolve({ ok: true, value: { partitions } }),
  })
  const session = { sessionId: 1, sessionEpoch: 1, sequence: 0, positions: [], forgotten: [] }
  const limits = { waitMsMax: 0, bytesMax: 1_000_000, copyAfterMs: 0 }
  const request = { replicaId: nodeId(2), brokerEpoch: brokerEpoch(1), ...session, ...limits }
  const outcome = await peers.channel.request('replica-fetch', request, options)
  expectFreedWithLast(outcome.ok ? outcome.value.partitions.flatMap(({ records }) => records) : [])
})

function expectFreedWithLast([first, last]: readonly Uint8Array[]): void {
  releaseSlice(first)
  expect(Buffer.alloc(recordBytes, 2).equals(last)).toBe(true)
  releaseSlice(last)
  expect(last).toHaveLength(0)
}
