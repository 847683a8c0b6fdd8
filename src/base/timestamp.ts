/** Record timestamps can be any int64, such as nanoseconds, which neither a safe integer nor a `Date` can hold. */

export function clampTimestamp(ms: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(ms, Number.MAX_SAFE_INTEGER))
}

/** Returns an upper bound of the timestamps in a range of records, whose stored maximum may have been clamped. */
export function timestampBoundOf({ maxTimestampMs }: { readonly maxTimestampMs: number }): number {
  return maxTimestampMs < Number.MAX_SAFE_INTEGER ? maxTimestampMs : Infinity
}

/** Returns the time in ISO 8601, or the number itself if it is beyond the range of dates. */
export function formatTimestamp(ms: number): string {
  const date = new Date(ms)
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString()
}
