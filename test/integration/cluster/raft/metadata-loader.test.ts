/** Tests that the metadata loader builds images from the committed log. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../src/base/id.ts'
import { encodeRecord } from '../../../../src/cluster/metadata/core/record-codec.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { loadMetadata } from '../../../../src/cluster/raft/metadata-loader.ts'
import { MetadataPublisher } from '../../../../src/cluster/raft/metadata-publisher.ts'

test('a batch may exceed the argument limit of a call, as when a large broker is fenced', async () => {
  const record = { value: encodeRecord({ type: 'no-op' }), timestampMs: 0 }
  const batchOf = (from: number, length: number): Uint8Array =>
    encodeBatch({
      records: Array.from({ length }, () => record),
      baseOffset: offset(from),
      leaderEpoch: epoch(1),
    })
  const [publisher, stop] = [new MetadataPublisher(), new AbortController()]
  const next = async (): Promise<readonly Uint8Array[]> => {
    stop.abort()
    return Promise.resolve([batchOf(0, 1), batchOf(1, 150_000)])
  }
  await loadMetadata({ next, takeSnapshot: () => undefined }, publisher, stop.signal)
  expect(publisher.current().offset).toBe(150_001)
})
