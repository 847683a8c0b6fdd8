/** Numbers over a day, in bounded memory. */
import { expect, test } from 'vitest'
import { DayHistory, seriesCountMax } from '../../../../src/core/web/day-history.ts'

const [minute, day] = [60_000, 86_400_000]

test('a point is the average over its time, and null where nothing was added', () => {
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

test('several series are read as their sum, without the others', () => {
  const history = new DayHistory()
  history.add(0, minute, new Map(Object.entries({ a: 1, b: 2, c: 4 })))
  expect(history.read(['a', 'c', 'never'], 'day', 0).points.at(-1)).toBe(5)
  expect(history.trend(['a', 'b'], 59_000)).toEqual([3, 3])
})

test('what was a day ago is not taken for today', () => {
  const history = new DayHistory()
  history.add(0, minute, new Map([['a', 5]]))
  expect(new Set(history.read(['a'], 'day', day + 5 * minute).points)).toEqual(new Set([null]))
  history.add(day, day + minute, new Map([['a', 7]]))
  expect(history.read(['a'], 'day', day).points.at(-1)).toBe(7)
})

test('series beyond the bound are not kept, until others have been 0 for a day', () => {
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
  // With a name of 250 characters and 500 bytes of objects each.
  expect(seriesCountMax * (slotCount * 4 + 750)).toBeLessThan(20_000_000)
})
