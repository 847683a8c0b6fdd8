/**
 * The definition of a consumer group's lag, shared by the admin client, the JSON API and the metrics.
 * `docs/operations/monitoring.md` states it for users.
 */

/**
 * The number of offsets that a group has yet to consume in one partition. As in Kafka's tools, transaction markers and
 * compacted records count, because excluding them would require reading the log. Offsets below the log start do not.
 */
export function consumerLag(offsets: {
  /** Undefined if the group has not committed an offset. */
  readonly committed: number | undefined
  readonly logStart: number
  readonly highWatermark: number
}): number {
  const { committed = 0, logStart, highWatermark } = offsets
  return Math.max(0, highWatermark - Math.max(committed, logStart))
}
