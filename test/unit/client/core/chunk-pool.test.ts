/** Tests how a producer's buffer memory is divided among its partitions. */
import { expect, test } from 'vitest'
import { ChunkPool, chunkBytesMax } from '../../../../src/client/core/chunk-pool.ts'

const mib = 1_048_576

test('the fair chunk size depends on the number of active partitions, not on the number of chunks in use', () => {
  const pool = new ChunkPool(32 * mib)
  for (let count = 0; count < 6; count++) pool.countWriter(1)
  const before = pool.fairBytes
  expect(before).toBeGreaterThan(chunkBytesMax)
  for (let count = 0; count < 20; count++) pool.allocate(mib)
  expect(pool.fairBytes).toBe(before)
  for (let count = 0; count < 994; count++) pool.countWriter(1)
  expect(pool.fairBytes).toBeLessThan(20_000)
  for (let count = 0; count < 994; count++) pool.countWriter(-1)
  expect(pool.fairBytes).toBe(before)
})

test('a pooled chunk is reused instead of allocating, even if it is one size larger', () => {
  const pool = new ChunkPool(32 * mib)
  const chunk = pool.allocate(mib)
  if (chunk === undefined) throw new Error('an unused pool must have capacity')
  pool.release(chunk)
  expect(pool.allocate(mib / 2)?.bytes).toBe(chunk.bytes)
  expect(pool.usedBytes).toBe(mib)
})
