/**
 * Makes the sides of a stream-table join wait for each other in a task without watermarks. A record waits until the other
 * side has reached its time, or has been idle since the record was written.
 */
import { present } from '../../../../base/assert.ts'
import { SourceWatermark } from '../../core/topology/time/source-watermark.ts'
import { type Subtopology } from '../../core/topology/topology.ts'
import { type TaskContext } from './task-context.ts'
import { type TaskSource } from './task-inputs.ts'

/** An input is reported if it stays this far behind a waiting record, for this long beyond the idle timeout. */
const lagMsMin = 10_000

interface Awaited {
  readonly topic: string
  readonly watermark: SourceWatermark
  readonly winsTie: boolean
  /** Idleness releases all existing records. Otherwise, each row that results from the join's output would restart the wait. */
  releasedOffset: number
  lagsSinceMs: number | undefined
}

interface WaitHost extends Pick<TaskContext, 'time' | 'wallMs'> {
  readonly onLagging: (topic: string) => void
}

/** The wait of one input. */
export class LookupWait {
  readonly watermark: SourceWatermark
  readonly #awaited: readonly Awaited[]
  readonly #host: WaitHost
  #nowMs = 0

  constructor(watermark: SourceWatermark, awaited: readonly Awaited[], host: WaitHost) {
    this.watermark = watermark
    this.#awaited = awaited
    this.#host = host
  }

  /** A partition is at its end once it has been fetched. Otherwise, a row's own wait would postpone its table's idleness. */
  observe(source: TaskSource, nowMs: number): void {
    const { fetchOffset: readOffset, highWatermark, isBehind, confirmedAtMs } = source.input.reader
    this.#nowMs = nowMs
    if (readOffset === undefined) return
    const endOffset = Math.max(readOffset, highWatermark ?? 0)
    const atEndMs = isBehind || readOffset < endOffset ? undefined : confirmedAtMs
    this.watermark.observe({ nowMs, wallMs: this.#host.wallMs(), readOffset, endOffset, atEndMs })
    for (const other of this.#awaited) if (other.watermark.isIdle) other.releasedOffset = endOffset
  }

  /** Returns the time by which the record is ordered. A row from the future must not hold back the rows after it. */
  read(timeMs: number): number {
    if (this.watermark.mayBeFuture(timeMs)) this.watermark.setWallClock(this.#host.wallMs())
    const stampMs = this.watermark.read(timeMs)
    const isTable = this.#awaited.some(({ winsTie }) => !winsTie)
    return isTable ? Math.min(timeMs, stampMs) : timeMs
  }

  /** True if another input may still get a record that precedes this one. */
  mayBePreceded(offset: number, timeMs: number): boolean {
    for (const other of this.#awaited) {
      const { readMs, mayCatchUp } = other.watermark
      const isAwaited =
        offset >= other.releasedOffset &&
        mayCatchUp &&
        (other.winsTie ? readMs <= timeMs : readMs < timeMs)
      if (isAwaited && timeMs - readMs > lagMsMin) this.#observeLag(other)
      else other.lagsSinceMs = undefined
      // A time in the future is a mistake, which must not block the records after it.
      if (isAwaited) return timeMs <= this.#host.wallMs() || !this.watermark.hasAged(offset)
    }
    return false
  }

  #observeLag(other: Awaited): void {
    other.lagsSinceMs ??= this.#nowMs
    if (this.#nowMs - other.lagsSinceMs > lagMsMin + this.#host.time.idlePartitionMs)
      this.#host.onLagging(other.topic)
  }
}

/** Returns the wait of each source, or an empty list if none of them waits. The earlier source wins a tie. */
export function lookupWaits(
  part: Subtopology,
  sources: readonly TaskSource[],
  host: WaitHost,
): readonly LookupWait[] {
  const { plan, idlePartitionMs } = host.time
  if (plan === undefined || plan.isTimed(part)) return []
  const inputs = sources.map(({ topic: { name } }) => ({
    topic: name,
    watermark: new SourceWatermark(idlePartitionMs, 0, plan.isOwnOutput(name)),
  }))
  const awaited = inputs.map(({ topic }, at) =>
    inputs.flatMap((other, otherAt) =>
      plan.waitOf(part, topic, other.topic) === 'lookup'
        ? { ...other, winsTie: otherAt < at, releasedOffset: 0, lagsSinceMs: undefined }
        : [],
    ),
  )
  if (awaited.flat().length === 0) return []
  return inputs.map(
    ({ topic, watermark }, at) => new LookupWait(watermark, present(awaited[at], topic), host),
  )
}
