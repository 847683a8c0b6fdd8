/** Compares the sparse index of append times with a list that has a time for every record. */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import { seededRandom } from '../../../../../src/base/random.ts'
import { AppendTimes } from '../../../../../src/log/partitions/core/append-times.ts'

test.each([1, 2, 3])('a record is dated within its second, and never early (seed %i)', (seed) => {
  const random = seededRandom(seed)
  const model: number[] = []
  let times = new AppendTimes()
  let nowMs = 5000
  for (let step = 0; step < 2000; step++) {
    if (random.chance(0.05)) {
      model.length = Math.max(0, model.length - random.below(20))
      times.truncateTo(offset(model.length))
    } else if (random.chance(0.05)) times = new AppendTimes(times.entries())
    else {
      nowMs += random.below(400) - 100
      for (let count = random.below(4); count > 0; count--) model.push(nowMs)
      times.add(offset(model.length), nowMs)
    }
    expect(times.end()).toBe(model.length)
    if (model.length === 0 || random.chance(0.5)) continue
    const at = Math.max(0, model.length - 1 - random.below(12))
    const atMs = times.appendedByMs(at + 1)
    expect(atMs).toBeGreaterThanOrEqual(model[at])
    expect(Math.floor(atMs / 1000)).toBe(Math.floor(model[at] / 1000))
    if (random.chance(0.3))
      expect(times.slice({ base: offset(at), next: offset(at + 1) })).toEqual([
        { next: at + 1, atMs },
      ])
  }
  expect(times.appendedByMs(model.length + 1)).toBe(Infinity)
})
