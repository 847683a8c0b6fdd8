/** The journal entries that a log holds until a checkpoint. */
import { type JournalGeneration } from '../journal/journal-ring.ts'
import { type TailEntry } from './tail.ts'

/** A journal entry that no table batch covers yet. */
export interface HeldEntry {
  readonly generation: JournalGeneration
  readonly group: number
  /** Undefined for a truncation or restart. */
  readonly entry: TailEntry | undefined
  /** The bytes that the journal holds for the entry, regardless of later truncations. */
  readonly bytes: number
  /** When its group was written, by the long-term clock. Absent for an entry that recovery replayed. */
  readonly atMs?: number
}

/**
 * Returns the index of the first entry that was written more than `withinMs` after the oldest, and after the group of the
 * last truncation. Returns -1 if there is none. The entries must be in write order.
 */
export function firstLateIndex(held: readonly HeldEntry[], withinMs: number): number {
  const firstAtMs = held[0]?.atMs ?? Infinity
  if ((held.at(-1)?.atMs ?? 0) - firstAtMs <= withinMs) return -1
  const lastTruncation = held.findLast(({ entry }) => entry?.isGone !== false)
  return held.findIndex(
    ({ atMs = 0, group }) => atMs - firstAtMs > withinMs && group > (lastTruncation?.group ?? -1),
  )
}
