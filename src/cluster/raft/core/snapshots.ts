/**
 * Tracks a replica's metadata snapshots and its log start offset (KIP-630). A snapshot replaces the entries before its
 * end offset, and a trimmed log starts at the end offset of a snapshot.
 *
 * Two snapshots are kept, and the log is trimmed at the older one. So one corrupt snapshot loses nothing, and a
 * follower that lags slightly can still fetch entries:
 *
 *     snapshots          a ─────── b
 *     log        ........[ entries ............
 *
 * Invariants: snapshot end offsets strictly increase, and any kept snapshot plus the log gives the complete state.
 */
import { assert } from '../../../base/assert.ts'
import { epoch, offset, type Offset } from '../../../base/id.ts'
import { type SnapshotId } from '../../../protocol/core/api/quorum.ts'
import { EpochHistory } from '../../../protocol/core/record/epoch-history.ts'

/** The start of a log that has never been trimmed. */
export const logBeginning: SnapshotId = { endOffset: offset(0), epoch: epoch(0) }

const keptCount = 2

export function isSameSnapshot(left: SnapshotId, right: SnapshotId): boolean {
  return left.endOffset === right.endOffset && left.epoch === right.epoch
}

/** Limits on deleting snapshots and the log prefix. */
export interface TrimLimits {
  /** False while the log is within retention. */
  readonly mayTrim: boolean
  /**
   * The end offset of the oldest snapshot that a follower is downloading, or `Infinity`. That follower will need the
   * entries after it.
   */
  readonly neededFrom: number
}

export class Snapshots {
  #kept: readonly SnapshotId[]
  #start: SnapshotId
  #download: { readonly snapshot: SnapshotId; readonly position: number } | undefined

  constructor(start: SnapshotId, kept: readonly SnapshotId[]) {
    this.#start = start
    this.#kept = kept
  }

  /** The log start offset, with the epoch of the preceding entry. */
  start(): SnapshotId {
    return this.#start
  }

  /** The end offset of the oldest snapshot that is still needed. */
  oldestEnd(): Offset {
    return this.#kept[0]?.endOffset ?? offset(0)
  }

  newest(): SnapshotId | undefined {
    return this.#kept.at(-1)
  }

  has(snapshot: SnapshotId): boolean {
    return this.#kept.some((one) => isSameSnapshot(one, snapshot))
  }

  /**
   * Adds a snapshot that this replica took. Drops older ones that are no longer needed, and trims the log at the oldest
   * remaining one.
   */
  add(taken: SnapshotId, { mayTrim, neededFrom }: TrimLimits): void {
    // A leader's snapshot may have been installed while this one was being written.
    if (taken.endOffset <= (this.newest()?.endOffset ?? this.#start.endOffset)) return
    const all = [...this.#kept, taken]
    this.#kept = all.filter(
      (one, index) => index >= all.length - keptCount || one.endOffset >= neededFrom,
    )
    const [oldest] = this.#kept
    if (mayTrim && oldest !== undefined && this.#kept.length >= keptCount) this.#start = oldest
  }

  /**
   * How many bytes of a snapshot have been downloaded. The download can resume from a new leader that has the same
   * snapshot.
   */
  downloadPositionOf(snapshot: SnapshotId): number {
    const loading = this.#download
    return loading !== undefined && isSameSnapshot(loading.snapshot, snapshot)
      ? loading.position
      : 0
  }

  setDownloadPosition(snapshot: SnapshotId, position: number): void {
    this.#download = { snapshot, position }
  }

  /** Replaces the log and all snapshots with a leader's snapshot. */
  replaceBy(installed: SnapshotId): void {
    this.#download = undefined
    this.#start = installed
    this.#kept = [installed]
  }
}

/**
 * Returns the epoch history of a log that starts at `start`. It keeps the epoch of the deleted entry just before the
 * start, which is needed to validate a fetch from exactly that offset.
 */
export function epochsFrom(
  start: SnapshotId,
  log: { readonly epochs: EpochHistory; readonly endOffset: Offset },
): EpochHistory {
  if (start.endOffset === 0) return log.epochs
  assert(
    start.endOffset <= log.endOffset,
    `a log that ends at ${log.endOffset} is trimmed beyond its end`,
  )
  const before = { epoch: start.epoch, startOffset: offset(start.endOffset - 1) }
  const rest = new EpochHistory(log.epochs.entries())
  rest.truncateStart(start.endOffset, log.endOffset)
  return new EpochHistory([before, ...rest.entries()])
}
