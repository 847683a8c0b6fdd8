/** Tests when a restarted broker reports that it has caught up. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../src/base/id.ts'
import { CatchUpTracker } from '../../../../src/engine/node/catch-up.ts'
import { ControllerHarness } from '../../../golden/controller/controller-harness.ts'

test('a restarted broker is ready once it is in the ISR of every partition that has a leader, or after ten minutes', () => {
  let nowMs = 0
  const clock = { nowMs: () => nowMs } as ConstructorParameters<typeof CatchUpTracker>[0]
  const clerk = new ControllerHarness()
  clerk.startBrokers(1, 2, 3)
  clerk.create('both', { assignments: [[1, 2]] })
  clerk.create('alone', { assignments: [[3]] })
  const fresh = new CatchUpTracker(clock)
  expect(fresh.whyNotCaughtUp(clerk.image(), nodeId(1))).toBeUndefined()
  clerk.fence(1)
  clerk.fence(3)
  const back = new CatchUpTracker(clock)
  expect(back.whyNotCaughtUp(clerk.image(), nodeId(1))).toMatch(/the leaders of 1 partitions/)
  // Broker 3's partition has no leader to catch up from.
  expect(new CatchUpTracker(clock).whyNotCaughtUp(clerk.image(), nodeId(3))).toBeUndefined()
  nowMs = 10 * 60_000
  expect(back.whyNotCaughtUp(clerk.image(), nodeId(1))).toBeUndefined()
  back.reset()
  expect(back.whyNotCaughtUp(clerk.image(), nodeId(1))).toBeDefined()
})
