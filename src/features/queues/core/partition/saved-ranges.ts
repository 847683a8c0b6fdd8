/** Converts the open ranges of a share-partition to their persisted form, and back on a new leader. */
import { type Holder, type InFlightRange, undeliveredRange } from './open-ranges.ts'
import { type SavedRange } from './saved-share.ts'

export interface RestoreContext {
  readonly nowMs: number
  readonly wallMs: number
  /** If set, the records that Kafka's share consumers held stay locked for this long. */
  readonly consumerLockMs?: number | undefined
}

/**
 * An SDK worker keeps its records for one more lock duration. Other members cannot acknowledge their records after a
 * leader change, so those become available immediately. But such a member may still be processing them, so a group with
 * a concurrency limit sets `consumerLockMs`.
 */
export function restoredRange(
  saved: SavedRange,
  savedAtMs: number,
  { nowMs, wallMs, consumerLockMs }: RestoreContext,
): InFlightRange {
  const { first, last, deliveryCount, phase, waitMs, workerId, epoch = 0 } = saved
  const range = undeliveredRange(first, last)
  range.deliveryCount = deliveryCount
  range.isDiscarded = saved.isDiscarded === true
  range.isUnstarted = saved.isUnstarted === true
  const isWorker = workerId !== ''
  const lockMs = isWorker ? waitMs : consumerLockMs
  if (phase === 'held' && lockMs !== undefined && deliveryCount > 0) {
    const holder: Holder = { memberId: workerId, isWorker, lockMs, connectionId: 0, epoch }
    return Object.assign(range, { phase, holder, untilMs: nowMs + lockMs })
  }
  if (phase !== 'held') range.phase = phase
  if (waitMs > 0) range.untilMs = nowMs + waitMs - Math.max(0, wallMs - savedAtMs)
  return range
}

/** Adjacent undelivered ranges are saved as one, whether or not their keys block them. */
export function savedRanges(
  ranges: readonly Readonly<InFlightRange>[],
  nowMs: number,
): readonly SavedRange[] {
  const saved: { -readonly [Field in keyof SavedRange]: SavedRange[Field] }[] = []
  for (const range of ranges) {
    const { first, last, deliveryCount, phase, holder, untilMs } = range
    const before = saved.at(-1)
    const isUndelivered = deliveryCount === 0 && phase === 'free'
    const followsUndelivered = before?.deliveryCount === 0 && before.phase === 'free'
    if (isUndelivered && followsUndelivered && before.last + 1 === first) {
      before.last = last
      continue
    }
    const isWorker = holder?.isWorker === true
    // The delay of a returned record would apply to all that are saved with it.
    const leftMs = phase === 'free' && !isUndelivered ? Math.max(0, Math.ceil(untilMs - nowMs)) : 0
    const waitMs = isWorker ? holder.lockMs : leftMs
    const workerId = isWorker ? holder.memberId : ''
    const one: (typeof saved)[number] = { first, last, deliveryCount, phase, waitMs, workerId }
    if (range.isDiscarded) one.isDiscarded = true
    if (range.isUnstarted) one.isUnstarted = true
    if (holder?.epoch !== undefined && holder.epoch > 0) one.epoch = holder.epoch
    saved.push(one)
  }
  return saved
}
