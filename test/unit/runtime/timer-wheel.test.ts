/** Tests the accuracy and cancellation of `TimerWheel` deadlines. */
import { expect, test } from 'vitest'
import { TimerWheel } from '../../../src/runtime/timer-wheel.ts'
import { manualClock } from './manual-clock.ts'

test('a deadline fires at most one slot late, and never early', () => {
  const { clock, moveTo } = manualClock()
  const wheel = new TimerWheel({ clock, slotMs: 10 })
  const fired: number[] = []
  for (const atMs of [25, 5, 31, 25]) wheel.at(atMs, () => fired.push(atMs))
  moveTo(24)
  expect(fired).toEqual([5])
  moveTo(35)
  expect(fired).toEqual([5, 25, 25])
  moveTo(41)
  expect(fired).toEqual([5, 25, 25, 31])
})

test('a deadline does not fire after it is cancelled or the wheel is closed', () => {
  const { clock, moveTo } = manualClock()
  const wheel = new TimerWheel({ clock, slotMs: 10 })
  const fired: string[] = []
  wheel.at(20, () => fired.push('cancelled')).cancel()
  wheel.at(30, () => fired.push('kept'))
  moveTo(40)
  wheel.at(60, () => fired.push('closed'))
  wheel.close()
  moveTo(100)
  expect(fired).toEqual(['kept'])
})
