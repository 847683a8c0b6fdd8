/** The leadership checks that are shared by the handlers of leader-only requests. */
import { type Epoch } from '../../../base/id.ts'
import { type ErrorCode, type ItemError } from '../../../protocol/core/api/error-code.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'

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

/**
 * Returns an error if the topic may have been deleted. `admin/delete-topics.ts` responds once this broker has confirmed
 * the deletion, or its session has expired.
 */
export function checkTopicExists(
  { deletions, registrationState, ports }: BrokerDeps,
  { topicName, partition }: HostedPartition,
): ItemError | undefined {
  const isDeleted = deletions.has(topicName)
  if (!isDeleted && registrationState.hasSession(ports.clock.nowMs())) return undefined
  const why = isDeleted
    ? 'has yet to apply a topic deletion'
    : 'has lost its session with the controller'
  return {
    code: 'NOT_LEADER_OR_FOLLOWER',
    message: `${topicName}-${partition}: this broker ${why}`,
  }
}

/** False while a new leader's high watermark may be lower than one that clients have already seen (KIP-207). */
export function isHighWatermarkCurrent(hosted: HostedPartition): boolean {
  const leader = hosted.state.leader()
  return leader !== undefined && leader.highWatermark() >= leader.epochStartOffset
}

/**
 * Chooses the error for a partition that this broker does not host. Clients stop reading a partition that is reported
 * as unknown. The listeners of a starting broker, whose image may lack the partition, do not let a request get here.
 */
export function notHosted(
  deps: Pick<BrokerDeps, 'identity' | 'metadata'>,
  { topicId, partition }: PartitionId,
): { readonly code: ErrorCode; readonly message: string } {
  const topic = deps.metadata.current().topics.get(topicId)
  if (topic?.partitions[partition] === undefined)
    return {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: `there is no partition ${topic?.name ?? topicId}-${partition}`,
    }
  const message = `${topic.name}-${partition} has no open log on broker ${deps.identity.nodeId}`
  return { code: 'NOT_LEADER_OR_FOLLOWER', message }
}
