/**
 * The definitions of a consumer group's lag and of a share group's scheduled records, shared by the admin client, the
 * JSON API and the metrics. The monitoring and queues guides state them for users.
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

/** The number of offsets that were deleted before a group consumed them, which the lag omits. */
export function missedOffsets(committed: number, logStart: number): number {
  return Math.max(0, logStart - committed)
}

/**
 * Whether a group's lag includes every partition of the topics for which it has offsets, such as one that was added after
 * its consumers stopped. Members are assigned all partitions, but a group that never had any may read only some.
 */
export function lagsOnAllPartitions(group: {
  readonly type: string
  readonly protocolType: string
  readonly members: readonly unknown[]
}): boolean {
  return group.type !== 'share' && group.protocolType !== '' && group.members.length === 0
}
