/** Tests that a sweep visits every item at a limited rate. */
import { expect, test } from 'vitest'
import { sweep } from '../../../../src/engine/runtime/sweep.ts'

test('a sweep visits all items and pauses after every thousand', async () => {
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
