/** When missing records can include a tombstone that a sink has not read. */
import { expect, test } from 'vitest'
import { TombstoneGuard } from '../../../../../src/features/postgres/core/tombstone-guard.ts'

const hourMs = 3_600_000
const at = (hours: number, retentionHours = 24) => ({
  atMs: hours * hourMs,
  retentionMs: retentionHours * hourMs,
})

test.each([
  ['a short stop', at(0), at(23), 1, true],
  ['a long stop without missing records', at(0), at(25), 0, true],
  ['a long stop', at(0), at(25), 1, false],
  ['a raised retention', at(0), at(25, 100), 1, false],
  ['a lowered retention', at(0), at(2, 1), 1, false],
  ['compaction that was turned off', at(0), at(25, Infinity), 1, false],
  ['a topic without compaction', at(0, Infinity), at(25, Infinity), 1, true],
])('a restart after %s', (...[, stored, now, removedCount, isSafe]) => {
  const guard = new TombstoneGuard(now, new Map([[0, stored]]))
  guard.observe(now, [10], [5])
  expect(guard.accept(0, removedCount, now.atMs)).toBe(isSafe)
})

test('a running sink is safe in an idle or slightly lagging partition, but not in a stuck one', () => {
  const guard = new TombstoneGuard(at(0), new Map([0, 1, 2].map((partition) => [partition, at(0)])))
  for (let hour = 0; hour <= 50; hour++) guard.observe(at(hour), [7, hour + 3, hour], [7, hour, 1])
  expect([0, 1, 2].map((partition) => guard.accept(partition, 1, 50 * hourMs))).toEqual([
    true,
    true,
    false,
  ])
  expect(guard.needsStoring(0)).toBe(true)
  guard.markStored(0, guard.completenessOf(0))
  expect(guard.needsStoring(0)).toBe(false)
})
