/** The state of a schedule as its entry stores it, with its encoding and the rules for when it ends. */
import { type ByteReader, type ByteWriter } from '../../../../../base/bytes.ts'
import { offset, partitionIndex, type Offset, type PartitionIndex } from '../../../../../base/id.ts'

/** When a schedule's occurrences are. Those of an interval are at `anchorMs` plus multiples of `everyMs`. */
export type Timing =
  | { readonly type: 'cron'; readonly cron: string; readonly timeZone: string }
  | { readonly type: 'interval'; readonly everyMs: number; readonly anchorMs: number }

/** Only the leader computes times, so replicas with different time zone data agree. */
export interface Repeat {
  readonly timing: Timing
  readonly catchUpMs: number
  /** The earliest occurrence without a record, even if it is past the end. Undefined while the schedule is paused. */
  readonly nextAtMs: number | undefined
  /** The time in the latest record, which may be that of a manual run. */
  readonly lastAtMs: number | undefined
  readonly startAtMs?: number | undefined
  readonly endAtMs?: number | undefined
  /** The maximum number of occurrences, and how many have produced a record since there has been a maximum. */
  readonly limit?: { readonly countMax: number; readonly count: number } | undefined
  readonly overlap?: Overlap | undefined
  /** The latest manual runs, oldest first, so that a repeated request has no second effect. */
  readonly runs?: readonly { readonly runId: number; readonly atMs: number }[] | undefined
}

/** What a schedule needs to skip an occurrence while its latest record is unfinished in a share group. */
export interface Overlap {
  readonly group: string
  /** The occurrences that were skipped since the latest record. */
  readonly skippedCount: number
  /** Where the latest record is, in the topic with the schedule's `topicId`. Undefined if it will not be delivered. */
  readonly latest:
    | 'undelivered'
    | { readonly partition: PartitionIndex; readonly offset: Offset }
    | undefined
}

const intervalFlag = 1
/** Set only if the optional fields follow. */
const extendedFlag = 2
const [noLatest, undelivered] = [-1, -2]

/** Whether the schedule has reached its end time or its maximum count. */
export function isEnded({ nextAtMs = 0, endAtMs = Infinity, limit }: Repeat): boolean {
  return nextAtMs > endAtMs || (limit !== undefined && limit.count >= limit.countMax)
}

/** Returns the time of the next record, unless the schedule is paused or has ended. */
export function dueAtOf(repeat: Repeat): number | undefined {
  return isEnded(repeat) ? undefined : repeat.nextAtMs
}

/** Returns the state after a record for the time `atMs`. */
export function withRecord(repeat: Repeat, atMs: number): Repeat {
  const { overlap } = repeat
  return {
    ...repeat,
    lastAtMs: atMs,
    overlap: overlap && { group: overlap.group, skippedCount: 0, latest: 'undelivered' },
  }
}

export function writeRepeat(writer: ByteWriter, repeat: Repeat): void {
  const { timing, catchUpMs, nextAtMs = -1, lastAtMs = -1 } = repeat
  const { startAtMs, endAtMs, limit, overlap, runs } = repeat
  const isExtended = (startAtMs ?? endAtMs ?? limit ?? overlap ?? runs) !== undefined
  writer.uint8((timing.type === 'cron' ? 0 : intervalFlag) | (isExtended ? extendedFlag : 0))
  if (timing.type === 'cron') writer.text(timing.cron).text(timing.timeZone)
  else writer.int64(timing.everyMs).int64(timing.anchorMs)
  writer.int64(catchUpMs).int64(nextAtMs).int64(lastAtMs)
  if (!isExtended) return
  writer.int64(startAtMs ?? -1).int64(endAtMs ?? -1)
  writer.varint(limit?.countMax ?? 0).varint(limit?.count ?? 0)
  writer.varint(runs?.length ?? 0)
  for (const { runId, atMs } of runs ?? []) writer.int64(runId).int64(atMs)
  writer.text(overlap?.group ?? '')
  if (overlap === undefined) return
  const { skippedCount, latest } = overlap
  writer.varint(skippedCount)
  if (typeof latest === 'object') writer.varint(latest.partition).varint(latest.offset)
  else writer.varint(latest === undefined ? noLatest : undelivered)
}

/** Throws `MalformedBytesError`. */
export function readRepeat(reader: ByteReader): Repeat {
  const flags = reader.uint8()
  const timing: Timing =
    (flags & intervalFlag) === 0
      ? { type: 'cron', cron: reader.text(), timeZone: reader.text() }
      : { type: 'interval', everyMs: reader.int64(), anchorMs: reader.int64() }
  const readTime = (): number | undefined => {
    const atMs = reader.int64()
    return atMs < 0 ? undefined : atMs
  }
  const repeat = { timing, catchUpMs: reader.int64(), nextAtMs: readTime(), lastAtMs: readTime() }
  if ((flags & extendedFlag) === 0) return repeat
  const [startAtMs, endAtMs] = [readTime(), readTime()]
  const limit = { countMax: reader.varint(), count: reader.varint() }
  const runs = Array.from({ length: reader.count(16) }, () => ({
    runId: reader.int64(),
    atMs: reader.int64(),
  }))
  return {
    ...repeat,
    startAtMs,
    endAtMs,
    limit: limit.countMax === 0 ? undefined : limit,
    runs: runs.length === 0 ? undefined : runs,
    overlap: readOverlap(reader),
  }
}

function readOverlap(reader: ByteReader): Overlap | undefined {
  const group = reader.text()
  if (group === '') return undefined
  const [skippedCount, partition] = [reader.varint(), reader.varint()]
  if (partition < 0)
    return { group, skippedCount, latest: partition === noLatest ? undefined : 'undelivered' }
  const latest = { partition: partitionIndex(partition), offset: offset(reader.varint()) }
  return { group, skippedCount, latest }
}
