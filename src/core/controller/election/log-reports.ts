/**
 * What the active controller knows about the logs of partitions that have no leader. Brokers report them with each
 * heartbeat, and elections outside the ISR and ELR compare them (KIP-966, unclean recovery). The reports are soft state:
 * a new controller has them again after one heartbeat of each broker.
 */
import { type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import { type LeaderlessLog } from '../../api/broker-heartbeat.ts'
import { type BrokerRegistration, type UncleanReplica } from '../../metadata/image/image.ts'

/** Where a log ends. */
export interface LogEnd {
  /** Leader epoch of the last batch; absent when the log is empty. */
  readonly lastEpoch?: Epoch
  readonly endOffset: Offset
}

export interface LogReports {
  /**
   * The latest report of a broker's present registration on a partition. `pending`: there is none yet.
   * `unsupported`: the broker runs a release that sends no reports.
   */
  readonly of: (
    broker: BrokerRegistration,
    place: Pick<LeaderlessLog, 'topicId' | 'partition'>,
  ) => LeaderlessLog | 'pending' | 'unsupported'
  /** Whether the broker has been unfenced for this long. */
  readonly isActiveFor: (id: NodeId, ms: number) => boolean
}

/** Positive when `left` is the more complete log: it ends in a later leader epoch, or later in the same one. */
export function compareLogs(left: LogEnd | undefined, right: LogEnd | undefined): number {
  const [leftEpoch, rightEpoch] = [left?.lastEpoch ?? -1, right?.lastEpoch ?? -1]
  const byEpoch = leftEpoch - rightEpoch
  const byOffset = (left?.endOffset ?? 0) - (right?.endOffset ?? 0)
  // A log whose records were all deleted has no epoch, but its end still says how far it got.
  const hasEpochs = leftEpoch >= 0 && rightEpoch >= 0
  return (hasEpochs && byEpoch !== 0) || byOffset === 0 ? byEpoch : byOffset
}

/** Whether an entry of a registration says that nothing is left of the log, as after the loss of its disk. */
export function isLostLog(log: UncleanReplica | undefined): boolean {
  return log?.reason === 'corrupt' && log.endOffset === 0
}
