/**
 * Node.js timers and clocks, captured when the testkit loads, so that a test runner's fake timers do not stop clusters.
 */
import { performance } from 'node:perf_hooks'

export const host = {
  nowMs: performance.now.bind(performance),
  wallMs: Date.now.bind(Date),
  setTimeout,
  clearTimeout,
  setImmediate,
}
