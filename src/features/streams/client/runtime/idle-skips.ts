/**
 * Tells the testkit how much time it may skip while a thread is idle (`runtime/skipped-time.ts`). Idle timeouts,
 * commits and polls use the monotonic clock, which a skip does not move, so they get simulated time after each record
 * and after each skip.
 */
import { type Clock, type Timer } from '../../../../ports/clock.ts'
import { longTermOf } from '../../../../runtime/skipped-time.ts'
import { type StreamsOptions } from '../streams-options.ts'
import { type StreamTask } from '../tasks/stream-task.ts'

/** Enough for a commit, and for the other tasks to learn of it. */
const recordSettleMs = 2500
/** After a skip, a watermark that follows the clock needs a commit. Otherwise, only a punctuation can be due. */
const skipSettleMs = { 'follow-clock': 1200, wait: 100 } as const

/** Outside the testkit, this does nothing. `tasks` returns undefined while the thread has work in progress. */
export function allowIdleSkips(
  clock: Clock,
  { idlePartitionMs, whenIdle }: Required<StreamsOptions>,
  tasks: () => readonly StreamTask[] | undefined,
): Timer | undefined {
  let seen: { readonly recordCount: number; readonly skippedMs: number } | undefined
  let settledAtMs = Infinity
  return clock.skips?.limit(() => {
    const idle = tasks()
    if (idle?.every((task) => task.isCommitted() && task.awaitedCount === 0) !== true) return 0
    const nowMs = clock.nowMs()
    const recordCount = idle.reduce((sum, task) => sum + task.metrics().recordCount, 0)
    const skippedMs = Math.round(longTermOf(clock).nowMs() - nowMs)
    if (recordCount !== seen?.recordCount) settledAtMs = nowMs + idlePartitionMs + recordSettleMs
    else if (skippedMs !== seen.skippedMs)
      settledAtMs = Math.max(settledAtMs, nowMs + skipSettleMs[whenIdle])
    seen = { recordCount, skippedMs }
    if (nowMs < settledAtMs) return 0
    return Math.min(...idle.map(({ task }) => task.nextPunctuationMs)) - clock.wallMs()
  })
}
