/** Slab reuse for outgoing frames. */
import { expect, test } from 'vitest'
import { FramePool } from '../../../../../src/protocol/grpc/fast-path/message-writer.ts'

const mib = 1024 * 1024

test('a slab is reused for a frame of similar size, and only after its release', () => {
  const pool = new FramePool()
  const first = pool.take(60_000)
  expect(pool.take(60_000).buffer === first.buffer).toBe(false)
  pool.release(first)
  expect(pool.take(5000).buffer === first.buffer).toBe(false)
  const second = pool.take(61_000)
  expect([second.length, second.buffer === first.buffer]).toEqual([61_000, true])
  expect(pool.take(61_000).buffer === first.buffer).toBe(false)
})

test('the pool keeps at most 8 MiB, and no very large frame', () => {
  const pool = new FramePool()
  const reusedCount = (length: number, count: number) => {
    const take = () => Array.from({ length: count }, () => pool.take(length))
    const frames = take()
    for (const frame of frames) pool.release(frame)
    return take().filter(({ buffer }) => frames.some((old) => old.buffer === buffer)).length
  }
  expect(reusedCount(mib, 20)).toBe(7)
  expect(reusedCount(5 * mib, 1)).toBe(0)
})
