/**
 * Validates fetched batches and plans how a follower appends them. Each batch needs a valid header and CRC, and must
 * continue the log. The batches are split at leader epoch changes, because one append covers one epoch.
 */
import { concatBytes } from '../../base/bytes.ts'
import { type Epoch, type Offset } from '../../base/id.ts'
import {
  baseOffset,
  batchBytes,
  leaderEpoch,
  nextOffset,
  verifyBatch,
} from '../../core/record/batch-header.ts'

/** The runs of batches to append in order, or a validation error. */
export type PlannedAppends =
  | {
      readonly ok: true
      readonly runs: readonly Uint8Array[]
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
  const runs: Uint8Array[] = []
  let end = follower.endOffset
  let restartsAt: Offset | undefined
  let runFrom = 0
  let runEpoch: Epoch | undefined
  let epochMin = follower.lastEpoch
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
    const problem = verifyBatch(bytes, at)
    if (problem !== undefined) return { ok: false, message: `not a record batch: ${problem}` }
    const base = baseOffset(bytes, at)
    const next = nextOffset(bytes, at)
    if (next <= end && runEpoch === undefined) {
      runFrom = at + batchBytes(bytes, at)
      continue
    }
    // A higher base offset is valid, because the leader's log may be compacted. A lower one is valid only if both logs
    // start inside this batch.
    if (base < end) {
      const beginsInside = runEpoch === undefined && follower.startOffset === end
      if (!beginsInside) return { ok: false, message: `offset ${base} where ${end} was expected` }
      restartsAt = base
    }
    const epoch = leaderEpoch(bytes, at)
    if (epoch > follower.epochMax || epoch < (epochMin ?? epoch)) {
      const known = `${epochMin ?? 'none'} to ${follower.epochMax}`
      return { ok: false, message: `epoch ${epoch}, expected ${known}` }
    }
    epochMin = epoch
    if (runEpoch !== undefined && epoch !== runEpoch) {
      runs.push(bytes.subarray(runFrom, at))
      runFrom = at
    }
    runEpoch = epoch
    end = next
  }
  if (runEpoch !== undefined) runs.push(runFrom === 0 ? bytes : bytes.subarray(runFrom))
  if (restartsAt === undefined) return { ok: true, runs, endOffset: end }
  return { ok: true, runs, endOffset: end, restartsAt }
}
