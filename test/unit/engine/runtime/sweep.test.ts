/** A sweep comes to every item, at a bounded pace. */
import { expect, test } from 'vitest'
import { sweep } from '../../../../src/engine/runtime/sweep.ts'

test('a sweep pauses after each thousand items, and looks at all of them', async () => {
  const lookedAt: number[] = []
  const pausedAt: number[] = []
  const after = (_: number, wake: () => void): { readonly cancel: () => void } => {
    pausedAt.push(lookedAt.length)
    queueMicrotask(wake)
    return { cancel: () => undefined }
  }
  const clock = { nowMs: () => 0, wallMs: () => 0, after }
  const items = Array.from({ length: 2500 }, (_, index) => index)
  await sweep(items, (item) => lookedAt.push(item), { clock, signal: new AbortController().signal })
  expect(lookedAt).toEqual(items)
  expect(pausedAt).toEqual([1000, 2000])
})
