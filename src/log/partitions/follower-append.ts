/**
 * Validates fetched batches and plans how a follower appends them. Each batch needs a valid header and CRC, and must
 * continue the log. The batches are split at leader epoch changes, because one append covers one epoch.
 */
import { concatBytes } from '../../base/bytes.ts'
import { type Epoch, offset, type Offset } from '../../base/id.ts'
import { parseBatches, type ParsedBatches } from '../../protocol/core/record/parsed-batches.ts'
import { verifyBatch, verifyParsed } from '../../protocol/core/record/verify-batch.ts'

/** The runs of batches to append in order, or a validation error. */
export type PlannedAppends =
  | {
      readonly ok: true
      readonly runs: readonly ParsedBatches[]
      readonly endOffset: Offset
      /** The offset at which the empty log must restart first, because its start offset lies inside the first batch. */
      readonly restartsAt?: Offset
    }
  | { readonly ok: false; readonly message: string }

/** The follower's log. `epochMax` is the leader epoch that it follows. */
export interface FollowerLog {
  readonly startOffset: Offset
  readonly endOffset: Offset
  readonly epochMax: Epoch
  /** The leader epoch of the last batch, or undefined if the log is empty. */
  readonly lastEpoch: Epoch | undefined
}

/** Plans the appends for one partition of a fetch response. */
export function planFollowerAppends(
  slices: readonly Uint8Array[],
  follower: FollowerLog,
): PlannedAppends {
  const only = slices[0]
  const bytes = slices.length === 1 && only !== undefined ? only : concatBytes(slices)
  const fetched = parseBatches(bytes)
  const partial = fetched.end < bytes.length ? verifyBatch(bytes, fetched.end) : undefined
  if (partial !== undefined) return notABatch(partial)
  let runs: ParsedBatches[] = []
  let end = follower.endOffset
  let restartsAt: Offset | undefined
  let runFrom = 0
  let runEpoch: number | undefined
  let epochMin: number = follower.lastEpoch ?? 0
  for (const header of fetched.headers) {
    const problem = verifyParsed(bytes, header)
    if (problem !== undefined) return notABatch(problem)
    const { at, baseOffset: base, nextOffset: next, leaderEpoch: epoch } = header
    if (next <= end && runEpoch === undefined) {
      runFrom = at + header.length
      continue
    }
    // A higher base offset is valid, because the leader's log may be compacted. A lower one is valid only if both logs
    // start inside this batch.
    if (base < end) {
      const beginsInside = runEpoch === undefined && follower.startOffset === end
      if (!beginsInside) return { ok: false, message: `offset ${base} where ${end} was expected` }
      restartsAt = offset(base)
    }
    if (epoch > follower.epochMax || epoch < epochMin)
      return { ok: false, message: `epoch ${epoch}, expected ${epochMin} to ${follower.epochMax}` }
    epochMin = epoch
    if (runEpoch !== undefined && epoch !== runEpoch) {
      runs.push(parseBatches(bytes.subarray(runFrom, at)))
      runFrom = at
    }
    runEpoch = epoch
    end = offset(next)
  }
  if (runEpoch !== undefined && runFrom === 0) runs = [fetched]
  else if (runEpoch !== undefined) runs.push(parseBatches(bytes.subarray(runFrom)))
  if (restartsAt === undefined) return { ok: true, runs, endOffset: end }
  return { ok: true, runs, endOffset: end, restartsAt }
}

function notABatch(problem: string): PlannedAppends {
  return { ok: false, message: `not a record batch: ${problem}` }
}
