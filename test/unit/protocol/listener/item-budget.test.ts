/** The node-wide limit on the items of in-flight requests. */
import { expect, test } from 'vitest'
import { itemLimitsOf } from '../../../../src/config/memory-plan.ts'
import { ItemBudget } from '../../../../src/protocol/listener/item-budget.ts'
import {
  connectionItemCount,
  connectionItemCountMin,
} from '../../../../src/protocol/listener/limits.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'

test('many connections together cannot exceed the budget by their allowances', () => {
  const limits = itemLimitsOf(256 * 1024 * 1024)
  const budget = new ItemBudget(systemClock(), limits)
  const releases: (() => void)[] = []
  for (let left = 1000; left > 0; left--) {
    const connection = { itemCount: 0 }
    if (budget.available(connection) >= connectionItemCount)
      releases.push(budget.take(connection, connectionItemCount))
  }
  expect(releases).toHaveLength(Math.ceil(limits.requestCountMax / connectionItemCount))
  expect(budget.available({ itemCount: 0 })).toBe(connectionItemCountMin)
  releases[0]?.()
  expect(budget.available({ itemCount: 0 })).toBe(connectionItemCount)
})

test('a waiting request starts only after the call that released the budget has returned', async () => {
  const budget = new ItemBudget(systemClock(), { requestCountMax: 1, inFlightCountMax: 1 })
  const release = budget.take({ itemCount: 0 }, 1)
  const events: string[] = []
  budget.wait(() => events.push('started'))
  release()
  events.push('released')
  await Promise.resolve()
  expect(events).toEqual(['released', 'started'])
})
