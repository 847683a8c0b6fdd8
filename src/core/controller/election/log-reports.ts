/**
 * The log end offsets that brokers report for leaderless partitions in each heartbeat. Elections outside the ISR and
 * ELR compare them (KIP-966, unclean recovery). The reports are soft state: a new controller has them again after one
 * heartbeat from each broker.
 */
import { type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import { type LeaderlessLog } from '../../api/broker-heartbeat.ts'
import { type BrokerRegistration, type UncleanReplica } from '../../metadata/image/image.ts'

export interface LogEnd {
  /** Leader epoch of the last batch; absent when the log is empty. */
  readonly lastEpoch?: Epoch
  readonly endOffset: Offset
}

export interface LogReports {
  /**
   * Returns the latest report on a partition from the broker's current registration. `pending`: no report has arrived
   * yet. `unsupported`: the broker runs a release that sends no reports.
   */
  readonly of: (
    broker: BrokerRegistration,
    topicPartition: Pick<LeaderlessLog, 'topicId' | 'partition'>,
  ) => LeaderlessLog | 'pending' | 'unsupported'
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

/** Whether a registration's entry says that the whole log is lost, as after a disk replacement. */
export function isLostLog(log: UncleanReplica | undefined): boolean {
  return log?.reason === 'corrupt' && log.endOffset === 0
}
