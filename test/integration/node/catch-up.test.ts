/** Tests when a restarted broker reports that it has caught up. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../src/base/id.ts'
import { CatchUpTracker } from '../../../src/node/startup-waits.ts'
import { ControllerHarness } from '../../golden/controller/controller-harness.ts'

test('a restarted broker is ready once it is in the ISR of every partition that has a leader, or after ten minutes', () => {
  let nowMs = 0
  const clock = { nowMs: () => nowMs } as ConstructorParameters<typeof CatchUpTracker>[0]
  const controller = new ControllerHarness()
  controller.startBrokers(1, 2, 3)
  controller.create('both', { assignments: [[1, 2]] })
  controller.create('alone', { assignments: [[3]] })
  const fresh = new CatchUpTracker(clock)
  expect(fresh.whyNotCaughtUp(controller.image(), nodeId(1))).toBeUndefined()
  controller.fence(1)
  controller.fence(3)
  const back = new CatchUpTracker(clock)
  expect(back.whyNotCaughtUp(controller.image(), nodeId(1))).toMatch(/the leaders of 1 partitions/)
  // Broker 3's partition has no leader to catch up from.
  expect(new CatchUpTracker(clock).whyNotCaughtUp(controller.image(), nodeId(3))).toBeUndefined()
  nowMs = 10 * 60_000
  expect(back.whyNotCaughtUp(controller.image(), nodeId(1))).toBeUndefined()
  back.reset()
  expect(back.whyNotCaughtUp(controller.image(), nodeId(1))).toBeDefined()
})
