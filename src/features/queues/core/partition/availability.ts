/**
 * Decides which records of a share-partition can be acquired. `SharePartition` has one such object: the unordered form
 * here, or `OrderedAvailability` if its group is ordered by key.
 */
import { releaseWaitMsMax } from '../api/share-groups.ts'
import { type InFlightRange, type OpenRanges, sizeOf } from './open-ranges.ts'

/** The last record that one acquisition may take, by turn and then by offset. */
export interface TurnLimit {
  readonly turn: number
  readonly offset: number
}

export interface AvailabilityRules {
  readonly nowMs: number
  readonly openCountMax: number
  readonly turnLimit?: TurnLimit | undefined
}

/** Returns how many offsets of a range can be acquired, from its first on. It is valid until the state changes. */
export type AvailableCount = (range: Readonly<InFlightRange>) => number

export interface Availability {
  /** The longest redelivery delay. */
  readonly waitMsMax: number
  /** Whether records from the cursor on can be acquired. */
  readonly takesFresh: boolean
  readonly counter: (rules: AvailabilityRules) => AvailableCount
  /** The unused record locks. */
  readonly lockRoom: (rules: AvailabilityRules) => number
  /** Whether acquiring a free range takes record locks. */
  readonly needsRoom: (range: Readonly<InFlightRange>) => boolean
  /** How many offsets one read from `from` should cover, to find up to `count` available records. */
  readonly readSpan: (from: number, count: number, rules: AvailabilityRules) => number
  /** The turn of a record that has just failed. */
  readonly nextTurn: () => number
}

/** Records are acquired by offset, and a released record keeps its lock during its delay. */
export function unorderedAvailability(open: OpenRanges): Availability {
  const lockRoom: Availability['lockRoom'] = ({ openCountMax }) =>
    openCountMax - (open.count - open.undeliveredCount)
  const needsRoom: Availability['needsRoom'] = ({ deliveryCount }) => deliveryCount === 0
  return {
    waitMsMax: releaseWaitMsMax,
    takesFresh: true,
    lockRoom,
    needsRoom,
    counter: (rules) => {
      const hasRoom = lockRoom(rules) > 0
      return (range) =>
        isDue(range, rules.nowMs) && (hasRoom || !needsRoom(range)) ? sizeOf(range) : 0
    },
    readSpan: (_from, count) => count,
    nextTurn: () => 0,
  }
}

/** Whether a range is free, and past any redelivery delay. */
export function isDue({ phase, untilMs }: Readonly<InFlightRange>, nowMs: number): boolean {
  return phase === 'free' && untilMs <= nowMs
}
