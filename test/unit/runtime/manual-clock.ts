/** A clock for the tests of timers. */
import { type Clock } from '../../../src/ports/clock.ts'

/** A clock that advances only through `moveTo`, which fires the due timers in order. */
export function manualClock(): { readonly clock: Clock; readonly moveTo: (nowMs: number) => void } {
  let now = 0
  let timers: { readonly atMs: number; readonly work: () => void }[] = []
  return {
    clock: {
      nowMs: () => now,
      wallMs: () => now,
      after: (delayMs, work) => {
        const timer = { atMs: now + delayMs, work }
        timers.push(timer)
        return { cancel: () => void (timers = timers.filter((other) => other !== timer)) }
      },
    },
    moveTo: (nowMs) => {
      for (;;) {
        const [next] = timers.filter(({ atMs }) => atMs <= nowMs).sort((a, b) => a.atMs - b.atMs)
        if (next === undefined) break
        timers = timers.filter((other) => other !== next)
        now = Math.max(now, next.atMs)
        next.work()
      }
      now = nowMs
    },
  }
}
