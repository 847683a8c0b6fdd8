/** The leadership checks that are shared by the handlers of leader-only requests. */
import { type Epoch } from '../../../base/id.ts'
import { type ErrorCode } from '../../../core/api/error-code.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'

/** Returns an error code unless this broker is the unfenced leader, in `leaderEpoch` if one is given. */
export function checkLeadership(
  { registrationState }: Pick<BrokerDeps, 'registrationState'>,
  hosted: HostedPartition,
  leaderEpoch?: Epoch,
): ErrorCode | undefined {
  const verdict = hosted.state.checkEpoch(leaderEpoch)
  if (verdict !== 'right') return verdict
  return registrationState.isServing() ? undefined : 'NOT_LEADER_OR_FOLLOWER'
}

/** False while a new leader's high watermark may be lower than one that clients have already seen (KIP-207). */
export function isHighWatermarkCurrent(hosted: HostedPartition): boolean {
  const leader = hosted.state.leader()
  return leader !== undefined && leader.highWatermark() >= leader.epochStartOffset
}
