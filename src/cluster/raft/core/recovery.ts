/**
 * Chooses the epoch and offset at which a quorum resumes after losing a majority of its voters
 * (`sluice quorum recover`). The lost voters may have used epochs and committed records that the survivor never saw,
 * and returning nodes may still have them. So the quorum resumes far beyond both. Every node then treats the recovered
 * state as a newer snapshot, and no epoch or offset is ever reused.
 */
import { assert } from '../../../base/assert.ts'
import { epoch, offset, type Epoch, type Offset } from '../../../base/id.ts'

/** Exceeds the number of elections that a quorum can hold while one voter is disconnected. */
const epochStep = 100_000
/** Exceeds the number of records that it can commit in that time. */
const offsetStep = 1_000_000_000
const epochMax = 0x7fffffff

/**
 * The first epoch after a recovery. It is a multiple of `epochStep`, which marks it as not resulting from an election.
 */
export function recoveryEpoch(lastKnown: Epoch): Epoch {
  const next = (Math.floor(lastKnown / epochStep) + 2) * epochStep
  assert(next < epochMax, `no epochs are left after ${lastKnown}`)
  return epoch(next)
}

export function recoveryOffset(lastKnown: Offset): Offset {
  return offset(lastKnown + offsetStep)
}

/** Whether this epoch began with a recovery. */
export function isRecoveryEpoch(one: Epoch): boolean {
  return one > 0 && one % epochStep === 0
}
