/**
 * The log end offsets that brokers report for leaderless partitions in each heartbeat. Elections outside the ISR
 * compare them (KIP-966, unclean recovery). The reports are soft state: a new controller has them again after one
 * heartbeat from each broker.
 */
import { type Epoch, type NodeId, type Offset } from '../../../../base/id.ts'
import { type LeaderlessLog } from '../../../../protocol/core/api/broker-heartbeat.ts'
import { type BrokerRegistration, type UncleanReplica } from '../../../metadata/core/image/image.ts'

export interface LogEnd {
  /** Leader epoch of the last batch; absent when the log is empty. */
  readonly lastEpoch?: Epoch
  readonly endOffset: Offset
}

export interface LogReports {
  /**
   * Returns the latest report on a partition from the broker's current registration. `pending`: no report has arrived
   * yet.
   */
  readonly of: (
    broker: BrokerRegistration,
    topicPartition: Pick<LeaderlessLog, 'topicId' | 'partition'>,
  ) => LeaderlessLog | 'pending'
  /** False if the broker has reported that none of its ELR members has a log in doubt. */
  readonly hasLogsInDoubt: (broker: BrokerRegistration) => boolean
  /** Whether the broker has been unfenced for at least `ms`. */
  readonly isActiveFor: (id: NodeId, ms: number) => boolean
}

/**
 * Positive if `left` is the more complete log: it ends in a later leader epoch, or at a higher offset in the same one.
 */
export function compareLogs(left: LogEnd | undefined, right: LogEnd | undefined): number {
  const [leftEpoch, rightEpoch] = [left?.lastEpoch ?? -1, right?.lastEpoch ?? -1]
  const byEpoch = leftEpoch - rightEpoch
  const byOffset = (left?.endOffset ?? 0) - (right?.endOffset ?? 0)
  // A log whose records were all deleted has no epoch, but its end offset is still comparable.
  const hasEpochs = leftEpoch >= 0 && rightEpoch >= 0
  return (hasEpochs && byEpoch !== 0) || byOffset === 0 ? byEpoch : byOffset
}

/** Whether `log` certainly lacks a record that the other replica knows to be committed. */
export function lacksCommitted(log: LeaderlessLog, other: LeaderlessLog): boolean {
  const { committedOffset = 0, committedEpoch } = other
  const { endOffset, lastEpoch, lastEpochStartOffset = endOffset } = log
  if (endOffset < committedOffset) return true
  if (lastEpoch === undefined || committedEpoch === undefined) return false
  // If the last committed offset lies in this log's last epoch, both replicas must have it from the same leader.
  return lastEpochStartOffset < committedOffset
    ? lastEpoch !== committedEpoch
    : lastEpoch < committedEpoch
}

/** Whether a registration's entry says that the whole log is lost, as after a disk replacement. */
export function isLostLog(log: UncleanReplica | undefined): boolean {
  return log?.reason === 'corrupt' && log.endOffset === 0
}
