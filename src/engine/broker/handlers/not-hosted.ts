/**
 * Chooses the error for a partition that this broker does not host. Clients stop reading a partition that is reported
 * as unknown, so only a broker with an up-to-date image returns that error.
 */
import { type ErrorCode } from '../../../core/api/error-code.ts'
import { type PartitionId } from '../../../core/replica/fetch-session.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { isUpToDateImage } from '../broker-identity.ts'

type ImageDeps = Pick<BrokerDeps, 'identity' | 'metadata'>

/** Whether the latest image contains this incarnation's registration. A restarted broker first replays older images. */
export function hasUpToDateImage({ identity, metadata }: ImageDeps): boolean {
  return isUpToDateImage(metadata.current(), identity)
}

export function notHosted(
  deps: ImageDeps,
  { topicId, partition }: PartitionId,
): { readonly code: ErrorCode; readonly message: string } {
  const { nodeId } = deps.identity
  if (!hasUpToDateImage(deps)) return { code: 'NOT_READY', message: `broker ${nodeId} is starting` }
  const topic = deps.metadata.current().topics.get(topicId)
  if (topic?.partitions[partition] === undefined)
    return {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: `there is no partition ${topicId}-${partition}`,
    }
  const message = `${topic.name}-${partition} has no open log on broker ${nodeId}`
  return { code: 'NOT_LEADER_OR_FOLLOWER', message }
}
