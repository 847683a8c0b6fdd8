/** Tests that a sweep visits every item at a limited rate. */
import { expect, test } from 'vitest'
import { sweep } from '../../../src/runtime/sweep.ts'

test('a sweep visits all items and pauses after every thousand', async () => {
  const visited: number[] = []
  const pausedAt: number[] = []
  const after = (_: number, wake: () => void): { readonly cancel: () => void } => {
    pausedAt.push(visited.length)
    queueMicrotask(wake)
    return { cancel: () => undefined }
  }
  const clock = { nowMs: () => 0, wallMs: () => 0, after }
  const items = Array.from({ length: 2500 }, (_, index) => index)
  await sweep(items, (item) => visited.push(item), { clock, signal: new AbortController().signal })
  expect(visited).toEqual(items)
  expect(pausedAt).toEqual([1000, 2000])
})
