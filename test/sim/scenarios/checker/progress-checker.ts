/**
 * Checks the bounds that the manual gives for one degraded node, from the latencies that clients saw:
 *
 * - L1: every write and offset commit completes within 15 s.
 * - L2: from 30 s after the fault began, their p99 is below twice the healthy one.
 */
import { type Violation } from '../../../../src/testkit/sim/history.ts'

export const stallMsMax = 15_000
export const recoveryMsMax = 30_000

export interface TimedOperation {
  /** The partition or group. */
  readonly target: string
  readonly kind: 'write' | 'commit'
  readonly startedAtMs: number
  readonly latencyMs: number
}

/** The operations must cover a healthy period before the fault. */
export function checkProgress(
  operations: readonly TimedOperation[],
  fault: { readonly name: string; readonly fromMs: number; readonly toMs: number },
): readonly Violation[] {
  const { name, fromMs, toMs } = fault
  const violations = operations
    .filter(({ latencyMs }) => latencyMs > stallMsMax)
    .map(({ target, kind, latencyMs }) => ({
      rule: 'L1',
      message: `${name}: a ${kind} to ${target} took ${Math.round(latencyMs)} ms`,
    }))
  for (const kind of ['write', 'commit']) {
    const ofKind = operations.filter((each) => each.kind === kind)
    const healthyMs = p99Of(
      ofKind.filter(({ startedAtMs, latencyMs }) => startedAtMs + latencyMs < fromMs),
    )
    const laterMs = p99Of(
      ofKind.filter(
        ({ startedAtMs }) => startedAtMs >= fromMs + recoveryMsMax && startedAtMs < toMs,
      ),
    )
    if (!(laterMs < 2 * healthyMs))
      violations.push({
        rule: 'L2',
        message: `${name}: the p99 of a ${kind} is ${laterMs.toFixed(1)} ms, and was ${healthyMs.toFixed(1)} ms`,
      })
  }
  return violations
}

/** NaN without operations, which fails the check. */
function p99Of(operations: readonly TimedOperation[]): number {
  const sorted = operations.map(({ latencyMs }) => latencyMs).sort((left, right) => left - right)
  return sorted[Math.ceil(sorted.length * 0.99) - 1] ?? NaN
}
