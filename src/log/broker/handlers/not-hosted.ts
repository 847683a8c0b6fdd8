/**
 * Chooses the error for a partition that this broker does not host. Clients stop reading a partition that is reported
 * as unknown. The listeners of a starting broker, whose image may lack the partition, do not let a request get here.
 */
import { type ErrorCode } from '../../../protocol/core/api/error-code.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { type BrokerDeps } from '../broker-deps.ts'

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
