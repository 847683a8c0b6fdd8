/** Tests that ages keep growing with the monotonic clock when the wall clock is set back. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Ages } from '../../../src/base/ages.ts'

const hourMs = 3_600_000

test('an item’s age is the time since it was stored', () => {
  const ages = new Ages()
  expect(ages.at({ nowMs: 0, wallMs: 5000 })('a', 2000)).toBe(3000)
  expect(ages.at({ nowMs: 10, wallMs: 5010 })('a', 2000)).toBe(3010)
})

test('a timestamp in the future counts as now, and the age grows from there', () => {
  const ages = new Ages()
  expect(ages.at({ nowMs: 0, wallMs: 5000 })('a', 5000 + hourMs)).toBe(0)
  expect(ages.at({ nowMs: 700, wallMs: 5700 })('a', 5000 + hourMs)).toBe(700)
})

test('the age restarts when an item is rewritten, or evicted because it was not queried', () => {
  const ages = new Ages()
  const ageAt = (nowMs: number, storedAtMs: number): number =>
    ages.at({ nowMs, wallMs: 1000 })('a', storedAtMs)
  expect([ageAt(0, 1000), ageAt(500, 1000), ageAt(500, 1001)]).toEqual([0, 500, 0])
  ages.sweep()
  expect(ageAt(600, 1001)).toBe(100)
  ages.sweep()
  ages.sweep()
  expect(ageAt(700, 1001)).toBe(0)
})

test('the age derived from the wall clock is capped at startMsMax', () => {
  const ages = new Ages({ startMsMax: 1000 })
  expect(ages.at({ nowMs: 0, wallMs: hourMs })('a', 0)).toBe(1000)
  expect(ages.at({ nowMs: 5, wallMs: 2 * hourMs })('a', 0)).toBe(1005)
})

test('setting the wall clock back does not slow the aging of a tracked item', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(hourMs)), (jumps) => {
      const ages = new Ages()
      let wallMs = 10 * hourMs
      ages.at({ nowMs: 0, wallMs })('a', wallMs)
      for (const [at, backMs] of jumps.entries()) {
        wallMs -= backMs
        expect(ages.at({ nowMs: at + 1, wallMs })('a', 10 * hourMs)).toBe(at + 1)
      }
    }),
  )
})
