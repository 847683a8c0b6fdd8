/** The memory use of a Subscribe call whose client never reads. */
import { connect as connectHttp2 } from 'node:http2'
import { gzipSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import {
  brokerEpoch,
  epoch,
  nodeId,
  offset,
  partitionEpoch,
  partitionIndex,
} from '../../../../../src/base/id.ts'
import {
  batchHeaderBytes,
  withCompressedRecords,
} from '../../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { messageCodec } from '../../../../../src/protocol/grpc/mapping/shape-codec.ts'
import { cluster, serve, topic } from '../fixture.ts'

const mib = 1024 * 1024
const partitionCount = 24

test('an unread Subscribe call stays within the memory limit for connections', async () => {
  const value = new Uint8Array(mib)
  const plain = encodeBatch({
    records: Array.from({ length: 30 }, () => ({ value, timestampMs: 1 })),
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  const batch = withCompressedRecords(plain, 0, {
    codec: 'gzip',
    records: gzipSync(plain.subarray(batchHeaderBytes)),
  })
  expect(batch.length).toBeLessThan(100_000) // Small enough for any topic.
  const ids = Array.from({ length: partitionCount }, (_, index) => partitionIndex(index))
  let fetchedCount = 0
  const listener = await serve(
    {
      metadata: async () =>
        Promise.resolve({
          ok: true,
          value: {
            clusterId: cluster,
            metadataOffset: offset(1),
            brokers: [
              {
                id: nodeId(1),
                epoch: brokerEpoch(1),
                endpoints: [],
                isFenced: false,
                inControlledShutdown: false,
              },
            ],
            topics: [
              {
                name: 'flights',
                id: topic,
                partitions: ids.map((partition) => ({
                  partition,
                  leader: nodeId(1),
                  leaderEpoch: epoch(1),
                  partitionEpoch: partitionEpoch(1),
                  replicas: [],
                  isr: [],
                  elr: [],
                })),
              },
            ],
          },
        }),
      'list-offsets': async ({ partitions }) =>
        Promise.resolve({
          ok: true,
          value: {
            partitions: partitions.map(({ topicId, partition }) => ({
              topicId,
              partition,
              leaderEpoch: epoch(1),
              highWatermark: offset(30),
              offset: offset(0),
            })),
          },
        }),
      fetch: async ({ partitions }) => {
        fetchedCount += 1
        return Promise.resolve({
          ok: true,
          value: {
            partitions: partitions.map(({ topicId, partition }) => ({
              topicId,
              partition,
              highWatermark: offset(30),
              lastStableOffset: offset(30),
              logStartOffset: offset(0),
              records: [batch],
            })),
          },
        })
      },
    },
    { hasPubSub: true, heldBytesMax: 128 * mib },
  )
  const before = process.memoryUsage().arrayBuffers
  const session = connectHttp2(`http://127.0.0.1:${listener.endpoint.port}`)
  const stream = session.request({
    ':method': 'POST',
    ':path': '/sluice.v1.Log/Subscribe',
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  stream.on('error', () => undefined) // The test never reads this stream.
  const body = messageCodec<object, unknown>('log', 'SubscribeRequest').serialize({
    topic: 'flights',
    from: 'OFFSET_POSITION_EARLIEST',
  })
  const head = Buffer.alloc(5)
  head.writeUInt32BE(body.length, 1)
  stream.end(Buffer.concat([head, body]))
  let [held, heldBefore] = [0, -1]
  const polling = { interval: 300, timeout: 20_000 }
  await vi.waitFor(() => {
    heldBefore = held
    held = process.memoryUsage().arrayBuffers - before
    expect(fetchedCount).toBeGreaterThanOrEqual(partitionCount)
    expect(held).toBe(heldBefore) // No more batches are decompressed.
  }, polling)
  session.destroy()
  await listener.close({ graceMs: 0 })
  expect(held / mib).toBeLessThan(128 + 32)
}, 30_000)
