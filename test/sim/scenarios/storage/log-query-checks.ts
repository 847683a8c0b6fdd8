/**
 * Checks the log queries that retention and timestamp lookups rely on: the segment list and the search by time. Each
 * check returns a description of the error, or undefined if the log is correct.
 */
import { offset } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import {
  baseOffset,
  forEachBatch,
  maxTimestampMs,
  nextOffset,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'

interface BatchSummary {
  readonly base: number
  readonly next: number
  readonly timestampMs: number
  readonly bytes: number
}

/** Looks up a random timestamp in the log. `appended` holds the log's batches from `from` to the end. */
export async function checkTimestamps(
  log: PartitionLog,
  { from, appended }: { readonly from: number; readonly appended: Uint8Array },
  random: Random,
): Promise<string | undefined> {
  const batches = summarize(appended)
  const drawn = batches[random.below(batches.length)]
  if (drawn === undefined) return undefined
  const timestampMs = Math.max(0, drawn.timestampMs + random.below(3) - 1)
  const upTo = offset(random.chance(0.5) ? log.endOffset() : drawn.next)
  const within = batches.filter(({ next }) => next <= upTo)
  const [found, greatest] = await Promise.all([
    log.batchAtTime({ timestampMs, from: offset(from), upTo }),
    log.greatestTimestampMs({ upTo, below: timestampMs }),
  ])
  const first = within.find((batch) => batch.timestampMs >= timestampMs)
  const foundAt = found && baseOffset(found, 0)
  if (foundAt !== first?.base)
    return `time ${timestampMs} from ${from} to ${upTo} is at ${foundAt}, not ${first?.base}`
  // Below `from` there may be records with later timestamps.
  const expected = Math.max(
    -1,
    ...within.map((each) => each.timestampMs).filter((ms) => ms < timestampMs),
  )
  const isCorrect = greatest >= expected && greatest < timestampMs
  return isCorrect
    ? undefined
    : `greatest time under ${timestampMs} is ${greatest}, not ${expected}`
}

/** Checks the segments of a newly opened log against `appended`, which holds all of its batches. */
export function checkSegments(log: PartitionLog, appended: Uint8Array): string | undefined {
  const segments = log.segments()
  const batches = summarize(appended)
  for (const [index, { base, next, bytes, maxTimestampMs: greatestMs }] of segments.entries()) {
    const end = segments[index + 1]?.base ?? log.endOffset()
    if (next !== end) return `the segment at ${base} ends at ${next}, not ${end}`
    // The first segment may contain batches below the log start offset.
    if (base < log.startOffset()) continue
    const within = batches.filter((batch) => batch.base >= base && batch.next <= next)
    const expectedBytes = within.reduce((sum, batch) => sum + batch.bytes, 0)
    if (bytes !== expectedBytes)
      return `the segment at ${base} has ${bytes} bytes, not ${expectedBytes}`
    const expectedMs = Math.max(-1, ...within.map(({ timestampMs }) => timestampMs))
    if (greatestMs !== expectedMs) return `time ${greatestMs} at ${base}, not ${expectedMs}`
  }
  const first = segments[0]?.base ?? log.endOffset()
  return first > log.startOffset() ? `the first segment begins at ${first}` : undefined
}

function summarize(appended: Uint8Array): readonly BatchSummary[] {
  const batches: BatchSummary[] = []
  forEachBatch(appended, (at, bytes) => {
    const timestampMs = maxTimestampMs(appended, at)
    batches.push({
      base: baseOffset(appended, at),
      next: nextOffset(appended, at),
      timestampMs,
      bytes,
    })
  })
  return batches
}
