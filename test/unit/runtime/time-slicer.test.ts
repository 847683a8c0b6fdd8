/** Tests that `TimeSlicer` and `inSlices` keep the event loop responsive. */
import { expect, test } from 'vitest'
import { type Clock } from '../../../src/ports/clock.ts'
import { inSlices, TimeSlicer } from '../../../src/runtime/time-slicer.ts'

test('long-running work yields to the event loop at least every 5 ms', async () => {
  let nowMs = 0
  let sinceMs = 0
  let longestMs = 0
  const clock: Clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    after: (_, callback) => {
      longestMs = Math.max(longestMs, nowMs - sinceMs)
      queueMicrotask(() => {
        sinceMs = nowMs
        callback()
      })
      return { cancel: () => undefined }
    },
  }
  function* work(): Generator<undefined, string> {
    for (let step = 0; step < 100; step++) {
      nowMs += 1
      yield
    }
    return 'done'
  }
  expect(await new TimeSlicer(clock).run(work())).toBe('done')
  longestMs = Math.max(longestMs, nowMs - sinceMs)
  expect(longestMs).toBeGreaterThan(0)
  expect(longestMs).toBeLessThanOrEqual(5)
})

test.each([
  [0, 0],
  [500, 0],
  [501, 1],
  [5000, 9],
  [100_001, 31],
])('inSlices yields %i items in order with %i pauses', async (length, expectedCount) => {
  let pauseCount = 0
  const clock: Clock = {
    nowMs: () => 0,
    wallMs: () => 0,
    after: (_, callback) => {
      pauseCount += 1
      queueMicrotask(callback)
      return { cancel: () => undefined }
    },
  }
  const items = Array.from({ length }, (_, index) => index)
  const yielded: number[] = []
  for await (const slice of inSlices(items, clock)) yielded.push(...slice)
  expect(yielded).toEqual(items)
  expect(pauseCount).toBe(expectedCount)
})
