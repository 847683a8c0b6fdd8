/** Tests of reference counting for read buffers. */
import { expect, test } from 'vitest'
import { hold, lend, letGo } from '../../../src/base/lent-memory.ts'

test('a tracked buffer is freed when its last slice is released', () => {
  const memory = new ArrayBuffer(100)
  const [one, other] = [new Uint8Array(memory, 0, 50), new Uint8Array(memory, 50)]
  lend(memory, [one, other])
  const part = one.subarray(10)
  hold(part)
  letGo(one)
  letGo(one)
  letGo(one.subarray(1))
  letGo(other)
  expect(part).toHaveLength(40)
  letGo(part)
  expect(memory.byteLength).toBe(0)
})

test('an untracked buffer is never freed', () => {
  const bytes = new Uint8Array(100)
  hold(bytes)
  letGo(bytes)
  expect(bytes).toHaveLength(100)
})
