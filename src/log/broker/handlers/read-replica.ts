/**
 * Routes the fetch of a consumer that names its rack (KIP-392). `log/partitions/core/follower-reads.ts` decides, and this file
 * supplies the state of the broker. Fetches without a rack are served by the leader alone.
 */
import { type NodeId } from '../../../base/id.ts'
import { findListener } from '../../../base/listener-name.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { type FetchRequest, type PartitionFetch } from '../../../protocol/core/api/fetch.ts'
import { hasFollowerReads } from '../../../config/settings/replication-settings.ts'
import { checkFollowerRead, selectReadReplica } from '../../partitions/core/follower-reads.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type BrokerDeps } from '../broker-deps.ts'

/** Why a replica returns no records for a partition: an error, or another replica that the consumer must read from. */
export interface NotServed {
  readonly error?: ItemError
  readonly preferredReadReplica?: NodeId
}

/**
 * Whether this broker handles the fetch as a follower. Its own selector does not matter, because it may differ from the
 * leader's during a rolling restart. Nor does its rack: a consumer that was sent back to it while it led the partition
 * may stay for minutes, as kafkajs does even after an error.
 */
export function isFollowerRead({ rack }: FetchRequest, hosted: HostedPartition): boolean {
  return rack !== undefined && rack !== '' && hosted.state.following() !== undefined
}

/** Returns undefined if this follower serves the fetch. */
export function checkFollower(
  { identity, ports, registrationState, metadata }: BrokerDeps,
  hosted: HostedPartition,
  { fetchOffset, leaderEpoch }: PartitionFetch,
): NotServed | undefined {
  const nowMs = ports.clock.nowMs()
  const verdict = checkFollowerRead(hosted.state, hosted.log, {
    localId: identity.nodeId,
    fetchOffset,
    leaderEpoch,
    // A broker without a session may have left the ISR without learning of it.
    isHealthy:
      registrationState.isCertain(nowMs) &&
      isReadable(hosted) &&
      metadata.current().offset >= registrationState.replacedAtOffset,
    idleMs: nowMs - hosted.followerAppendAtMs,
  })
  if (verdict.type === 'serve') return undefined
  if (verdict.type === 'redirect') return { preferredReadReplica: verdict.leaderId }
  const message = `${hosted.topicName}-${hosted.partition} is not followed by this broker in the requested leader epoch`
  return { error: { code: verdict.code, message } }
}

function isReadable(hosted: HostedPartition): boolean {
  if (hosted.isBusy() || hosted.isDropped()) return false
  return hosted.log.corruptFrom() === undefined && hosted.producers.isCurrent()
}

/** Returns the follower to which this leader redirects the consumer, if any. */
export function selectFollower(
  { metadata, peers, ports, nodeConfig }: BrokerDeps,
  hosted: HostedPartition,
  { fetchOffset }: PartitionFetch,
  { rack, listener }: { readonly rack: string; readonly listener: string },
): NodeId | undefined {
  const { settings } = nodeConfig
  if (!hasFollowerReads(settings)) return undefined
  const leader = hosted.state.leader()
  if (leader === undefined || rack === settings['broker.rack']) return undefined
  const nowMs = ports.clock.nowMs()
  const { brokers } = metadata.current()
  const isCandidate = (id: NodeId): boolean => {
    const broker = brokers.get(id)
    if (broker?.rack !== rack || peers.info(id)?.isActive !== true) return false
    return findListener(broker.endpoints, listener) !== undefined
  }
  const logStartOffset = hosted.log.startOffset()
  return selectReadReplica(leader, { fetchOffset, logStartOffset, isCandidate, nowMs })
}
