/** Tests the limits of the purgatory. */
import { expect, test } from 'vitest'
import { Purgatory } from '../../../../src/engine/partitions/purgatory.ts'
import { type Clock } from '../../../../src/engine/ports/clock.ts'
import { TimerWheel } from '../../../../src/engine/runtime/timer-wheel.ts'

const clock: Clock = {
  nowMs: () => 0,
  wallMs: () => 0,
  after: () => ({ cancel: () => undefined }),
}

test('delayed fetches do not use up the capacity for delayed produces', () => {
  const purgatory = new Purgatory({
    clock,
    wheel: new TimerWheel({ clock, slotMs: 10 }),
    countMax: 2,
  })
  const poll = {
    partitions: [],
    deadlineAtMs: Infinity,
    tryComplete: () => false,
    onExpiration: () => undefined,
  }
  for (let count = 0; count < 2; count++) purgatory.delay(poll)
  expect(purgatory.hasCapacity('look')).toBe(false)
  expect(purgatory.hasCapacity('append')).toBe(true)
})
