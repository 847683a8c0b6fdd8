/** Tests the limits of the purgatory. */
import { expect, test } from 'vitest'
import { Purgatory } from '../../../../src/log/partitions/purgatory.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { TimerWheel } from '../../../../src/runtime/timer-wheel.ts'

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

test('a short wait expires at its deadline, not at the end of its slot', () => {
  const delaysMs: number[] = []
  const after: Clock['after'] = (ms, work) => {
    delaysMs.push(ms)
    return clock.after(ms, work)
  }
  const wheel = new TimerWheel({ clock: { ...clock, after }, slotMs: 10 })
  const purgatory = new Purgatory({ clock, wheel, countMax: 2 })
  for (const deadlineAtMs of [501, 11])
    purgatory.delay({
      partitions: [],
      deadlineAtMs,
      tryComplete: () => false,
      onExpiration: () => undefined,
    })
  expect(delaysMs).toEqual([510, 11])
})
