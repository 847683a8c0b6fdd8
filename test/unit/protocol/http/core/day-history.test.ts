/** Tests of the in-memory time series behind the console's charts. */
import { expect, test } from 'vitest'
import { DayHistory, seriesCountMax } from '../../../../../src/protocol/http/core/day-history.ts'

const [minute, day] = [60_000, 86_400_000]

test('a point is the time-weighted average of its step, or null without samples', () => {
  const history = new DayHistory()
  history.add(0, 30_000, new Map([['a', 10]]))
  history.add(30_000, 90_000, new Map([['a', 20]]))
  history.add(90_000, 120_000, new Map())
  const { points, startMs, stepMs } = history.read(['a'], 'day', 2 * minute)
  expect(points.slice(-4)).toEqual([null, 15, 10, null])
  expect(startMs + (points.length - 3) * stepMs).toBe(0)
  expect(history.read(['a'], 'recent', 34_000).points.slice(-2)).toEqual([10, 20])
  expect(history.read(['never'], 'day', minute).points.slice(-2)).toEqual([0, 0])
  expect(history.trend(['a'], 119_000)).toEqual([10, 20, 20, 0])
})

test('reading several series returns the sum of only those series', () => {
  const history = new DayHistory()
  history.add(0, minute, new Map(Object.entries({ a: 1, b: 2, c: 4 })))
  expect(history.read(['a', 'c', 'never'], 'day', 0).points.at(-1)).toBe(5)
  expect(history.trend(['a', 'b'], 59_000)).toEqual([3, 3])
})

test('a slot from the previous day is not reported as current', () => {
  const history = new DayHistory()
  history.add(0, minute, new Map([['a', 5]]))
  expect(new Set(history.read(['a'], 'day', day + 5 * minute).points)).toEqual(new Set([null]))
  history.add(day, day + minute, new Map([['a', 7]]))
  expect(history.read(['a'], 'day', day).points.at(-1)).toBe(7)
})

test('series beyond the limit are dropped until others have been 0 for a day', () => {
  const history = new DayHistory()
  history.add(
    0,
    1000,
    new Map(Array.from({ length: seriesCountMax + 1 }, (_, index) => [String(index), 1])),
  )
  const late = String(seriesCountMax)
  expect([history.isKept('0'), history.isKept(late)]).toEqual([true, false])
  expect(history.read([late], 'day', 1000).points.at(-1)).toBeNull()
  history.add(day + minute, day + 2 * minute, new Map([[late, 3]]))
  expect(history.read([late], 'day', day + minute).points.at(-1)).toBe(3)
  const slotCount =
    history.read([late], 'day', 0).points.length + history.read([late], 'recent', 0).points.length
  // Allows 250 bytes for the name and 500 bytes of object overhead per series.
  expect(seriesCountMax * (slotCount * 4 + 750)).toBeLessThan(20_000_000)
})

test('an unknown value leaves a gap in its series and in every sum that includes it', () => {
  const history = new DayHistory()
  for (const [step, a] of [5, NaN, 5].entries())
    history.add(step * minute, (step + 1) * minute - 1, new Map(Object.entries({ a, b: 1 })))
  expect(history.read(['a', 'b'], 'day', 2 * minute).points.slice(-3)).toEqual([6, null, 6])
  expect(history.read(['b'], 'day', 2 * minute).points.slice(-3)).toEqual([1, 1, 1])
  expect(history.trend(['a'], 3 * minute - 1000)).toEqual([5, 5, 5, 5])
})
