/**
 * Tracks a replica's metadata snapshots and its log start offset (KIP-630). A snapshot replaces the entries before its
 * end offset, and a trimmed log starts at the end offset of a snapshot. The functions at the end decide when to take a
 * snapshot, and when to trim the log.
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

export interface SnapshotLimits {
  /** Bytes appended since the last snapshot: `metadata.log.max.record.bytes.between.snapshots`. */
  readonly bytesMax: number
  /** Time since the last snapshot, or 0 for no limit: `metadata.log.max.snapshot.interval.ms`. */
  readonly intervalMs: number
  /** Combined size of the log and snapshots: `metadata.max.retention.bytes`. */
  readonly retentionBytes: number
  /** Age of the oldest records: `metadata.max.retention.ms`. */
  readonly retentionMs: number
}

/** Bytes and time since the last snapshot. */
export interface SinceSnapshot {
  readonly bytes: number
  readonly ms: number
}

/** A snapshot is never due if nothing has been appended since the last one. */
export function isSnapshotDue(since: SinceSnapshot, limits: SnapshotLimits): boolean {
  return since.bytes > 0 && (since.bytes >= limits.bytesMax || msToSnapshot(since, limits) <= 0)
}

/** The time until the interval alone makes a snapshot due. */
export function msToSnapshot({ ms }: SinceSnapshot, { intervalMs }: SnapshotLimits): number {
  return intervalMs === 0 ? Infinity : intervalMs - ms
}

/** Whether the log exceeds a retention limit, so that the prefix covered by snapshots should be deleted. */
export function isTrimDue(
  log: { readonly bytes: number; readonly oldestMs: number },
  { retentionBytes, retentionMs }: SnapshotLimits,
): boolean {
  return log.bytes > retentionBytes || log.oldestMs > retentionMs
}
