/** Decides when a node takes a snapshot of the metadata log, and when it trims the log's prefix. */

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
