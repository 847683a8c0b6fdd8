/** The disk reads that a large response was built from are freed once it is sent. */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { trackBuffer } from '../../../../../src/base/buffer-refcount.ts'
import { pair, topic } from '../fixture.ts'

test('concurrent large responses arrive intact, and their read buffers are freed', async () => {
  const topicPartition = { topicId: topic, partition: partitionIndex(0) }
  const offsets = {
    highWatermark: offset(9),
    lastStableOffset: offset(9),
    logStartOffset: offset(0),
  }
  const bytesMax = 900_000
  const reads: Uint8Array[] = []
  await using both = await pair({
    fetch: async ({ partitions: [requested] }) => {
      const read = new Uint8Array(bytesMax).fill(requested?.fetchOffset ?? 0)
      trackBuffer(read.buffer, [read])
      reads.push(read)
      const partitions = [{ ...topicPartition, ...offsets, records: [read] }]
      return Promise.resolve({ ok: true, value: { partitions } })
    },
  })
  const fills = [1, 2, 3, 4, 5, 6, 7, 8]
  const results = fills.map(async (fill) => {
    const partitions = [{ ...topicPartition, fetchOffset: offset(fill), bytesMax }]
    const request = { waitMsMax: 0, bytesMin: 1, bytesMax, isolation: 'uncommitted' } as const
    const options = { timeoutMs: 20_000 }
    const outcome = await both.channel.request('fetch', { ...request, partitions }, options)
    const records = outcome.ok ? outcome.value.partitions[0]?.records[0] : undefined
    return records !== undefined && Buffer.alloc(bytesMax, fill).equals(records)
  })
  expect(await Promise.all(results)).toEqual(fills.map(() => true))
  await expect.poll(() => reads.map(({ length }) => length)).toEqual(fills.map(() => 0))
})

const [small, large] = [64 * 1024 - 1, 64 * 1024]

test.each([
  [[[large]]],
  [[[large, large]]],
  [[[small, large, 1, large, small]]],
  [[[large], [], [small], [3_000_000, 7]]],
])('copied and referenced slices of sizes %j arrive in order', async (sizes) => {
  const [highWatermark, lastStableOffset, logStartOffset] = [offset(9), offset(8), offset(1)]
  const partitions = sizes.map((lengths, index) => ({
    topicId: topic,
    partition: partitionIndex(index),
    highWatermark,
    lastStableOffset,
    logStartOffset,
    records: lengths.map((length) => randomBytes(length)),
  }))
  await using both = await pair({
    fetch: async () => Promise.resolve({ ok: true, value: { partitions } }),
  })
  const request = { waitMsMax: 0, bytesMin: 1, bytesMax: 1, isolation: 'uncommitted' } as const
  const options = { timeoutMs: 20_000 }
  const outcome = await both.channel.request('fetch', { ...request, partitions: [] }, options)
  const encoded = (all: readonly { readonly records: readonly Uint8Array[] }[]) =>
    all.map((each) => ({ ...each, records: Buffer.concat(each.records).toString('base64') }))
  expect(encoded(outcome.ok ? outcome.value.partitions : [])).toEqual(encoded(partitions))
})
