/**
 * Decides which records of a share-partition can be acquired. `SharePartition` has one such object: the unordered form
 * here, `OrderedAvailability` if its group is only ordered by key, or `FairAvailability` if it has other limits per key or
 * a large backlog of one.
 */
import { type KeyRate, releaseWaitMsMax } from '../api/share-groups.ts'
import { type ReadKeys } from './key-order.ts'
import { type InFlightRange, type OpenRanges, sizeOf, type Span } from './open-ranges.ts'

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

/** A group's limits per key. */
export interface KeySettings {
  /** 0 is no limit. */
  readonly concurrency: number
  /** Whether a record keeps its place during a backoff. */
  readonly isOrdered: boolean
  readonly rate?: KeyRate | undefined
  /** Bounds what the leader keeps in memory while it looks for other keys. */
  readonly lookaheadCount: number
}

/** Whether order is a group's only limit per key. A partition can enforce that alone. */
export function isOnlyOrdered(settings: KeySettings | undefined): boolean {
  return settings?.isOrdered === true && settings.rate === undefined
}

/** The cursor of the share-partition, which indexing moves. */
export interface Cursor {
  readonly at: () => number
  readonly advanceTo: (end: number) => void
}

/** A form that delivers a record only after it has read its key. */
export interface KeyedAvailability extends Availability {
  readonly settings: KeySettings
  /** No record at or after this offset may be delivered yet. */
  readonly indexedTo: number
  /** The records that wait for their key. */
  readonly blockedCount: number
  /** The most records whose keys one read indexes. */
  readonly keyReadCountMax: number
  /** The first unfinished offset whose key is unknown. It may be beyond the log. */
  readonly firstUnindexed: () => number
  /** Whether no further keys are read until records finish. */
  readonly isLookaheadFull: () => boolean
  /** The offset below `end` from which keys should be read now. */
  readonly nextToIndex: (end: number, rules: AvailabilityRules) => number | undefined
  readonly index: (keys: ReadKeys, nowMs: number) => void
  /** Chooses the `count` records below `end` whose turn it is. Call it again only when they are acquired. */
  readonly turnLimit: (count: number, end: number, rules: AvailabilityRules) => TurnLimit
  /** How many blocked records `turnLimit` could make available, up to `countMax`. */
  readonly reserveCount?: (countMax: number, rules: AvailabilityRules) => number
  /** The hash of the key of a record that is ready or held. */
  readonly hashOf: (at: number) => number | undefined
  /** Withholds ready records while the share coordinator denies their keys, or ends that. */
  readonly setWithheld: (offsets: readonly number[], isWithheld: boolean) => void
  /** Called during an update, for a range whose lock or redelivery delay has changed. */
  readonly onUnlocked?: (range: Readonly<InFlightRange>) => void
  /** Called during an update, for finished records. */
  readonly remove: (span: Span) => void
}

/** Offsets between two available records beyond which a second read is cheaper than reading on. */
const readGapMax = 512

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

/** Implements `readSpan` for available records that lie between blocked ones. */
export function scatteredReadSpan(
  open: OpenRanges,
  from: number,
  count: number,
  countOf: AvailableCount,
): number {
  const { all } = open
  let [end, remainingCount] = [from, count]
  for (let index = open.indexOf(from); remainingCount > 0; index++) {
    const range = all[index]
    if (range === undefined || range.first > end + readGapMax) break
    const availableCount = countOf(range)
    if (availableCount > 0) end = range.first + Math.min(remainingCount, availableCount)
    remainingCount -= availableCount
  }
  return Math.max(1, end - from)
}

/** The first unfinished offset at or after `at`. It may be beyond the log. */
export function firstUnfinishedFrom(open: OpenRanges, cursor: Cursor, at: number): number {
  return Math.max(at, open.all[open.indexOf(at)]?.first ?? cursor.at())
}

/** Whether a range is free, and past any redelivery delay. */
export function isDue({ phase, untilMs }: Readonly<InFlightRange>, nowMs: number): boolean {
  return phase === 'free' && untilMs <= nowMs
}
