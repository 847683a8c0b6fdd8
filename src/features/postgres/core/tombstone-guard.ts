/**
 * Decides whether a sink may have missed a delete. Compaction keeps a tombstone for `delete.retention.ms` after it is
 * committed. So a sink can miss one only if it is further behind than that, and then finds records missing.
 */

/** The table has every record that a partition had committed at a wall-clock time. */
export interface Completeness {
  readonly atMs: number
  /** The lowest `delete.retention.ms` seen since then, because raising it restores nothing. Infinite without compaction. */
  readonly retentionMs: number
}

interface PartitionState {
  stored: Completeness | undefined
  complete: Completeness
  /** Replaces `complete` once the sink has reached `end`. */
  goal?: (Completeness & { readonly end: number }) | undefined
  removedCount: number
}

/** The time for a new sink to fetch its first batch, before which it has no row that a tombstone could delete. */
const firstBatchMs = 10_000
/** An idle sink stores its completeness after this fraction of the retention. */
const refreshFraction = 0.1

/** Whether a record that was found missing at `wallMs` may be a tombstone. A new sink has no rows yet. */
export function mayMissTombstone(
  { atMs, retentionMs }: Completeness,
  wallMs: number,
  isNew: boolean,
): boolean {
  return Math.abs(wallMs - atMs) >= (isNew ? Math.max(retentionMs, firstBatchMs) : retentionMs)
}

export function isDueForRefresh({ atMs, retentionMs }: Completeness, wallMs: number): boolean {
  return Math.abs(wallMs - atMs) > refreshFraction * retentionMs
}

export class TombstoneGuard {
  readonly #partitions = new Map<number, PartitionState>()
  /** For a partition that is first seen after this observation. */
  #latest: Completeness

  /** `start` precedes the first fetch. */
  constructor(start: Completeness, rows: ReadonlyMap<number, Completeness>) {
    this.#latest = start
    for (const [partition, stored] of rows)
      this.#partitions.set(partition, { stored, complete: lowered(stored, start), removedCount: 0 })
  }

  /** Takes the end offsets as of `now`, and the offsets up to which the table is written, by partition. */
  observe(now: Completeness, ends: readonly number[], positions: readonly number[]): void {
    for (const [partition, end] of ends.entries()) {
      const state = this.#stateOf(partition)
      const position = positions[partition] ?? 0
      const next = { ...now, end }
      const goal = position >= end ? next : lowered(state.goal ?? next, now)
      state.complete = position >= goal.end ? goal : lowered(state.complete, now)
      state.goal = position >= goal.end ? next : goal
    }
    this.#latest = now
  }

  /** Call it before an offset is stored, with the consumer's `removedCount`. False if a tombstone may be among those. */
  accept(partition: number, removedCount: number, wallMs: number): boolean {
    const state = this.#stateOf(partition)
    const isNew = state.stored === undefined
    if (removedCount > state.removedCount && mayMissTombstone(state.complete, wallMs, isNew))
      return false
    state.removedCount = removedCount
    return true
  }

  completenessOf(partition: number): Completeness {
    return this.#stateOf(partition).complete
  }

  markStored(partition: number, stored: Completeness): void {
    this.#stateOf(partition).stored = stored
  }

  needsStoring(partition: number): boolean {
    const { stored, complete } = this.#stateOf(partition)
    if (stored === undefined) return false
    return stored.retentionMs !== complete.retentionMs || isDueForRefresh(stored, complete.atMs)
  }

  #stateOf(partition: number): PartitionState {
    return this.#partitions.getOrInsertComputed(partition, () => ({
      stored: undefined,
      complete: this.#latest,
      removedCount: 0,
    }))
  }
}

function lowered<T extends Completeness>(earlier: T, now: Completeness): T {
  return { ...earlier, retentionMs: Math.min(earlier.retentionMs, now.retentionMs) }
}
