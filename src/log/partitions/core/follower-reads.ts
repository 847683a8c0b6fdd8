/**
 * Decides which replica serves a consumer that names its rack (KIP-392). The leader selects a follower in that rack,
 * and the follower checks every fetch again, because the consumer stays with it until it is sent back.
 *
 * Invariants:
 * - A follower never reports an offset as out of range. Only the leader's log decides whether a consumer resets.
 * - For each lasting reason that makes a follower send a consumer back, the leader has a matching reason not to select
 *   it. Otherwise the consumer would go back and forth without receiving records.
 */
import { type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import { type ErrorCode } from '../../../protocol/core/api/error-code.ts'
import { type FollowerProgress } from './isr-change.ts'
import { type Leader } from './leader.ts'
import { type LogView } from './log-view.ts'
import { type Partition } from './partition.ts'

/**
 * A follower that has every record stays in the ISR even if the high watermark no longer reaches it. It sends
 * consumers back once its last records have been above its high watermark for this long.
 */
const followerStallMs = 2000
/** The leader stops selecting such a follower sooner, so that it does not return the consumer to it. */
const leaderStallMs = followerStallMs / 2

export interface ReplicaSelection {
  readonly fetchOffset: Offset
  /** The leader's local log start offset. Only the leader reads older records from tiered storage. */
  readonly logStartOffset: Offset
  /** Whether a broker is in the consumer's rack and can serve it. */
  readonly isCandidate: (id: NodeId) => boolean
  readonly nowMs: number
}

/** Selects the most caught-up in-sync candidate that has the offset. Undefined means that the leader serves the fetch. */
export function selectReadReplica(leader: Leader, selection: ReplicaSelection): NodeId | undefined {
  if (selection.fetchOffset < selection.logStartOffset) return undefined
  let selected: NodeId | undefined
  let selectedEnd = -1
  for (const id of leader.registration().isr) {
    const follower = leader.follower(id)
    if (follower?.durableOffset === undefined || follower.durableOffset <= selectedEnd) continue
    if (!canServe(follower, selection) || !selection.isCandidate(id)) continue
    selected = id
    selectedEnd = follower.durableOffset
  }
  return selected
}

function canServe(follower: FollowerProgress, { fetchOffset, nowMs }: ReplicaSelection): boolean {
  const { durableOffset = -1, highWatermark, logStartOffset, fetchedAtMs } = follower
  if (follower.isSuspect || follower.isCorrupt) return false
  if (highWatermark < durableOffset && nowMs - fetchedAtMs > leaderStallMs) return false
  return logStartOffset <= fetchOffset && fetchOffset <= durableOffset
}

/** A consumer's fetch on a follower, and the state of that replica. */
export interface FollowerRead {
  readonly localId: NodeId
  readonly fetchOffset: Offset
  /** The consumer's current leader epoch, if it sent one. */
  readonly leaderEpoch: Epoch | undefined
  /** False if the broker may be fenced, or the log is corrupt, being truncated or without its producer state. */
  readonly isHealthy: boolean
  /** Time since the follower last appended records. */
  readonly idleMs: number
}

export type FollowerReadVerdict =
  | { readonly type: 'serve' }
  | { readonly type: 'redirect'; readonly leaderId: NodeId }
  | { readonly type: 'reject'; readonly code: ErrorCode }

/**
 * Decides whether a follower serves a fetch. It sends a consumer back by naming the leader as the preferred read
 * replica. Every client obeys that, whereas some stay with the follower after an error until their lease expires.
 */
export function checkFollowerRead(
  partition: Partition,
  log: LogView,
  read: FollowerRead,
): FollowerReadVerdict {
  const following = partition.following()
  const { fetchOffset, leaderEpoch = following?.leaderEpoch } = read
  if (following === undefined || leaderEpoch !== following.leaderEpoch) {
    // Not UNKNOWN_LEADER_EPOCH, after which Kafka's consumer would stay with a follower whose metadata is stale.
    const isFenced = partition.checkEpoch(leaderEpoch) === 'FENCED_LEADER_EPOCH'
    return { type: 'reject', code: isFenced ? 'FENCED_LEADER_EPOCH' : 'NOT_LEADER_OR_FOLLOWER' }
  }
  const end = log.endOffset()
  const isInSync = partition.registration()?.isr.includes(read.localId) === true
  // An offset above the high watermark is valid: the consumer may have learned of its commit before this replica.
  const hasOffset = log.startOffset() <= fetchOffset && fetchOffset <= end
  const isStalled = partition.highWatermark() < end && read.idleMs > followerStallMs
  if (read.isHealthy && isInSync && hasOffset && !isStalled) return { type: 'serve' }
  return { type: 'redirect', leaderId: following.leaderId }
}
