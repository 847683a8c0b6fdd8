/** Moves the host's date for the duration of a test, to show that the test does not depend on it. */
import { onTestFinished } from 'vitest'
import { host } from '../src/testkit/host-timers.ts'

export const tenYearsMs = 3653 * 86_400_000

/** Shifts `Date` and the testkit's captured copy of `Date.now`. The returned function undoes it. */
export function shiftHostDate(byMs: number): () => void {
  const [RealDate, realWallMs] = [Date, host.wallMs]
  const now = (): number => realWallMs() + byMs
  globalThis.Date = new Proxy(RealDate, {
    construct: (target, args, newTarget) =>
      Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget) as Date,
    get: (target, name): unknown => (name === 'now' ? now : Reflect.get(target, name)),
  })
  host.wallMs = now
  return () => {
    globalThis.Date = RealDate
    host.wallMs = realWallMs
  }
}

/** Shifts the date until the current test ends. */
export function shiftHostDateInTest(byMs: number): void {
  onTestFinished(shiftHostDate(byMs))
}
