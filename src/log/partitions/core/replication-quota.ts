/**
 * Decides which replicas are subject to replication quotas (KIP-73). An out-of-sync replica is throttled if a
 * reassignment is adding it or a topic setting lists it. ISR members are never throttled, and neither are replicas that
 * a partition needs in order to accept writes again.
 */
import { RateLimiter } from '../../../base/rate-limiter.ts'
import { type NodeId, type Offset, type PartitionIndex } from '../../../base/id.ts'
import { type PartitionRegistration } from '../../../cluster/metadata/core/image/image.ts'
import { type Leader } from './leader.ts'

/** The leader side or the follower side of one replica's replication. */
interface ReplicationSide {
  readonly registration: PartitionRegistration
  readonly partition: PartitionIndex
  readonly followerId: NodeId
  /** The broker on this side. */
  readonly brokerId: NodeId
  /** The topic's list of throttled replicas for this side. Each item is `PARTITION:BROKER` or `*`. */
  readonly throttledReplicas: readonly string[]
}

/** Whether the quota of the broker on this side applies to the replica. */
export function isThrottled({
  registration,
  partition,
  followerId,
  brokerId,
  throttledReplicas,
}: ReplicationSide): boolean {
  if (registration.isr.includes(followerId)) return false
  if (registration.addingReplicas.includes(followerId)) return true
  if (throttledReplicas.length === 0) return false
  return throttledReplicas.includes('*') || throttledReplicas.includes(`${partition}:${brokerId}`)
}

/**
 * Whether the leader may delay records for a follower. A follower that has reached the high watermark may join the ISR
 * at any moment, so it is not delayed.
 */
export function mayDelay(leader: Leader, followerId: NodeId, fetchOffset: Offset): boolean {
  return (
    fetchOffset < leader.highWatermark() &&
    leader.hasEnoughInSync() &&
    !leader.maximalIsr().includes(followerId)
  )
}

/** Creates the byte budget for one side of a broker's throttled replication. */
export function replicationBudget(): RateLimiter {
  return new RateLimiter({ burstMs: 100, waitMsMax: 600_000 })
}
