/** The per-log configuration that storage needs: when appends are acknowledged, and when segments roll. */

/** When an append is acknowledged: after fsync (`ack`), or once it is in the page cache (`interval`). */
export type FlushMode = 'ack' | 'interval'

/** The topic settings that apply to a log. */
export interface LogPolicy {
  readonly flush: FlushMode
  /** The active segment rolls when it would exceed this size. */
  readonly segmentBytes: number
  /** The active segment also rolls when its first batch is older than this, measured by batch timestamps. */
  readonly segmentMs: number
  /** How long the file of a dropped segment is kept before deletion. */
  readonly fileDeleteDelayMs: number
}

/** Returns a policy that rolls segments by size only and deletes dropped files immediately. */
export function sizeOnlyPolicy(flush: FlushMode, segmentBytes: number): LogPolicy {
  return { flush, segmentBytes, segmentMs: Infinity, fileDeleteDelayMs: 0 }
}
