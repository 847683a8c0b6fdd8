/** Tests that a `DeadlineTimer` fires once, for its latest deadline, and rarely touches its wheel. */
import { expect, test } from 'vitest'
import { TimerWheel, DeadlineTimer } from '../../../src/runtime/timer-wheel.ts'
import { manualClock } from './manual-clock.ts'

function setUp(onDeadline?: (timer: DeadlineTimer, nowMs: number) => void) {
  const { clock, moveTo } = manualClock()
  const wheel = new TimerWheel({ clock, slotMs: 10 })
  const armedForMs: number[] = []
  const at = wheel.at.bind(wheel)
  wheel.at = (deadlineAtMs, work) => {
    armedForMs.push(deadlineAtMs)
    return at(deadlineAtMs, work)
  }
  const firedAtMs: number[] = []
  const timer: DeadlineTimer = new DeadlineTimer(wheel, () => {
    firedAtMs.push(clock.nowMs())
    onDeadline?.(timer, clock.nowMs())
  })
  return { timer, armedForMs, moveTo, firedAtMs }
}

test('after any three changes, only the latest deadline fires, in its slot', () => {
  const deadlines = [25, 28, 50, 90, Infinity]
  for (const first of deadlines)
    for (const second of deadlines)
      for (const last of deadlines) {
        const { timer, moveTo, firedAtMs } = setUp()
        timer.set(first)
        timer.set(second)
        moveTo(20)
        timer.set(last)
        expect(timer.deadlineAtMs).toBe(last)
        moveTo(1000)
        expect(firedAtMs).toEqual(last === Infinity ? [] : [Math.ceil(last / 10) * 10])
        expect(timer.deadlineAtMs).toBe(Infinity)
      }
})

test('a deadline in the past fires, but not synchronously', () => {
  const { timer, moveTo, firedAtMs } = setUp()
  moveTo(100)
  timer.set(40)
  expect(firedAtMs).toEqual([])
  moveTo(100)
  expect(firedAtMs).toEqual([100])
})

test('the callback sees no deadline, and can set the next one', () => {
  const seen: number[] = []
  const { timer, moveTo, firedAtMs } = setUp((self, nowMs) => {
    seen.push(self.deadlineAtMs)
    if (nowMs < 50) self.set(nowMs + 20)
  })
  timer.set(10)
  moveTo(1000)
  expect(firedAtMs).toEqual([10, 30, 50])
  expect(seen).toEqual([Infinity, Infinity, Infinity])
})

test('a deadline that keeps moving later costs one wheel entry per period', () => {
  const { timer, armedForMs, moveTo, firedAtMs } = setUp()
  for (let nowMs = 0; nowMs < 1000; nowMs++) {
    moveTo(nowMs)
    timer.set(Infinity)
    timer.set(nowMs + 500)
  }
  expect(armedForMs).toEqual([500, 999])
  moveTo(2000)
  expect(firedAtMs).toEqual([1500])
})
