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

test.each([
  ['fills its buffer', 0, 50_000, true],
  ['follows only its length', 4, 50_000, true],
  ['follows another frame', 5, 50_000, false],
  ['precedes part of another frame', 0, 49_999, false],
  ['is small', 0, 1000, false],
])('a frame that %s', (_, from, to, isExpected) => {
  const chunk = new Uint8Array(to < 2000 ? to : 50_000)
  expect(isTrackable(chunk.subarray(from, to))).toBe(isExpected)
})
