/** A topic may vanish from a series of restore points only if the simulator can have deleted it. */
import { expect, test } from 'vitest'
import { SeriesChecker } from '../../sim/scenarios/backup/series-checker.ts'

test.each([
  ['debits', 1],
  ['churn-2', 0],
])('a restore point that no longer mentions %s has %i violations', (name, count) => {
  const checker = new SeriesChecker()
  const observe = (point: string, topics: readonly object[]) =>
    checker.observe([], { name: point } as never, { topics, omitted: { topics: [] } } as never)
  observe('1.point', [{ id: 'id', name }])
  expect(observe('2.point', []).violations).toHaveLength(count)
})
