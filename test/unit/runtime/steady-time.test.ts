/** Tests how `SteadyTime` responds to wall-clock jumps. */
import { expect, test } from 'vitest'
import { SteadyTime } from '../../../src/runtime/steady-time.ts'

const minuteMs = 60_000
const startMs = Date.UTC(2026, 0, 1)

/** A `SteadyTime` on manual clocks. `pass` advances them and returns the steady time in minutes since the start. */
function steady() {
  const clock = { nowMs: 0, aheadMs: 0 }
  const time = new SteadyTime({
    nowMs: () => clock.nowMs,
    wallMs: () => startMs + clock.nowMs + clock.aheadMs,
    after: () => ({ cancel: () => undefined }),
  })
  const pass = (minutes: number): number => {
    for (let left = minutes; left > 0; left--) {
      clock.nowMs += minuteMs
      time.now()
    }
    return (time.now().wallMs - startMs) / minuteMs
  }
  return { clock, pass }
}

test('a forward jump that lasts less than an hour is ignored', () => {
  const { clock, pass } = steady()
  expect(pass(5)).toBe(5)
  clock.aheadMs = 90 * minuteMs
  expect(pass(50)).toBe(55)
  clock.aheadMs = 0
  expect(pass(30)).toBe(85)
})

test('a forward jump is accepted after an hour', () => {
  const { clock, pass } = steady()
  clock.aheadMs = 90 * minuteMs
  expect(pass(62)).toBe(152)
})

test('a backward jump takes effect immediately', () => {
  const { clock, pass } = steady()
  pass(30)
  clock.aheadMs = -20 * minuteMs
  expect(pass(0)).toBe(10)
})
