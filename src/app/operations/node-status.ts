/** The status of brokers and quorum replicas, as reported by both the CLI and the HTTP API. */
import { type ScrubDetail } from '../../client/admin/admin-types.ts'
import { type BrokerDescription } from '../../protocol/core/api/metadata.ts'
import { type DescribeQuorumResponse, type QuorumReplica } from '../../protocol/core/api/quorum.ts'

export type BrokerState = 'running' | 'draining' | 'demoted' | 'fenced' | 'stopping'

export function brokerStateOf(broker: BrokerDescription): BrokerState {
  if (broker.isFenced) return 'fenced'
  if (broker.inControlledShutdown) return 'stopping'
  if (broker.isDraining === true) return 'draining'
  return broker.demotion === undefined ? 'running' : 'demoted'
}

/** The number of known corrupt ranges in a log directory, or undefined if the scrubber has barely started. */
export function corruptRangeCount(scrub: ScrubDetail): number | undefined {
  const knownCount = Math.max(scrub.corruptCount, scrub.lastCorruptCount)
  const isUnknown = knownCount === 0 && scrub.share < 0.01 && scrub.lastEndedAtMs === undefined
  return isUnknown ? undefined : knownCount
}

export interface ReplicaStatus {
  readonly id: number
  readonly directoryId: string
  /** Null until the replica has fetched from this leader. */
  readonly logEndOffset: number | null
  /** Only an upper limit while `logEndOffset` is null. */
  readonly lag: number
  readonly lagMs: number
  readonly lastFetchMs: number
  /** The `host:port` at which voters reach the replica. */
  readonly endpoint: string | null
}

/** The JSON representation of a replica of the metadata log. */
export function replicaStatusOf(
  replica: QuorumReplica,
  quorum: DescribeQuorumResponse,
): ReplicaStatus {
  const leader = quorum.voters.find((one) => one.nodeId === quorum.leaderId)
  return {
    id: replica.nodeId,
    directoryId: replica.directoryId,
    logEndOffset: replica.logEndOffset === 0 ? null : replica.logEndOffset,
    lag: Math.max(0, (leader?.logEndOffset ?? quorum.highWatermark) - replica.logEndOffset),
    lagMs: replica.lagMs,
    lastFetchMs: replica.lastFetchMs,
    endpoint:
      replica.endpoint === undefined ? null : `${replica.endpoint.host}:${replica.endpoint.port}`,
  }
}
