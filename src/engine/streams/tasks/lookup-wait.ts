/**
 * Makes the sides of a stream-table join wait for each other in a task without watermarks. A record waits until the other
 * side has reached its time or is idle, but only until the record has existed for the idle timeout. Records age together,
 * from the fetch that reports their offsets, so the wait adds latency but does not limit throughput.
 */
import { SourceWatermark } from '../../../core/topology/time/source-watermark.ts'
import { type Subtopology } from '../../../core/topology/topology.ts'
import { type TaskContext } from './task-context.ts'
import { type TaskSource } from './task-inputs.ts'

/** The wait of one input. */
export interface LookupWait {
  readonly watermark: SourceWatermark
  readonly awaited: readonly { readonly other: SourceWatermark; readonly winsTie: boolean }[]
}

/** Returns the wait of each source, or an empty list if none of them waits. The earlier source wins a tie. */
export function lookupWaits(
  part: Subtopology,
  sources: readonly TaskSource[],
  { plan, idlePartitionMs }: TaskContext['time'],
): readonly LookupWait[] {
  if (plan === undefined || plan.isTimed(part)) return []
  const inputs = sources.map(({ topic: { name } }) => ({
    name,
    watermark: new SourceWatermark(idlePartitionMs, 0, plan.isOwnOutput(name)),
  }))
  const waits = inputs.map(({ name, watermark }, at) => ({
    watermark,
    // A record in a cycle would wait again in each pass.
    awaited: inputs.flatMap((other, otherAt) =>
      !plan.isOwnOutput(name) && plan.waitOf(part, name, other.name) === 'lookup'
        ? { other: other.watermark, winsTie: otherAt < at }
        : [],
    ),
  }))
  return waits.some(({ awaited }) => awaited.length > 0) ? waits : []
}

/** A partition is at its end once it has been fetched. Otherwise, a row's own wait would postpone its table's idleness. */
export function observeFetches({ watermark }: LookupWait, source: TaskSource, nowMs: number): void {
  const { fetchOffset: readOffset, highWatermark, isBehind, confirmedAtMs } = source.input.reader
  if (readOffset === undefined) return
  const endOffset = Math.max(readOffset, highWatermark ?? 0)
  const atEndMs = isBehind || readOffset < endOffset ? undefined : confirmedAtMs
  watermark.observe({ nowMs, readOffset, endOffset, atEndMs })
}

/** True if another input may still get a record that precedes this time. */
export function mayBePreceded({ awaited }: LookupWait, timeMs: number): boolean {
  for (const { other, winsTie } of awaited)
    if ((winsTie ? other.readMs <= timeMs : other.readMs < timeMs) && other.mayCatchUp) return true
  return false
}
