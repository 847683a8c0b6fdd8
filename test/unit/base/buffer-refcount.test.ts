/** Tests of reference counting for buffers of records. */
import { expect, test } from 'vitest'
import {
  isTrackable,
  releaseSlice,
  retainSlice,
  trackBuffer,
} from '../../../src/base/buffer-refcount.ts'

test('a tracked buffer is freed when its last slice is released', () => {
  const memory = new ArrayBuffer(100)
  const [one, other] = [new Uint8Array(memory, 0, 50), new Uint8Array(memory, 50)]
  trackBuffer(memory, [one, other])
  const part = one.subarray(10)
  retainSlice(part)
  releaseSlice(one)
  releaseSlice(one)
  releaseSlice(one.subarray(1))
  releaseSlice(other)
  expect(part).toHaveLength(40)
  releaseSlice(part)
  expect(memory.byteLength).toBe(0)
})

test('an untracked buffer is never freed', () => {
  const bytes = new Uint8Array(100)
  retainSlice(bytes)
  releaseSlice(bytes)
  expect(bytes).toHaveLength(100)
})

test('a frame is tracked only if it is large and has its buffer to itself', () => {
  const chunk = new Uint8Array(50_000)
  const frames = [chunk, chunk.subarray(1), chunk.subarray(0, -1), new Uint8Array(1000)]
  expect(frames.map(isTrackable)).toEqual([true, false, false, false])
})
