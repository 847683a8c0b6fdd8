/**
 * Validates a follower's fetch position on the leader, and computes the truncation offset on the follower. Fetches are
 * fenced by leader epoch (KIP-320), and logs are truncated by epoch, never by high watermark (KIP-101, KIP-279). As in
 * KIP-595, each fetch takes one step: the leader returns the diverging epoch and its end offset, and the follower
 * truncates and fetches again.
 */
import { type BrokerEpoch, type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import { type ErrorCode } from '../../../protocol/core/api/error-code.ts'
import { type ReplicaPosition } from '../../../protocol/core/api/replica-fetch.ts'
import { type EpochEnd } from '../../../protocol/core/record/epoch-history.ts'
import { type Leader } from './leader.ts'
import { type LogView } from './log-view.ts'
import { type Partition } from './partition.ts'

/**
 * `later` means that the follower has newer metadata than this broker. The position is retained and validated again
 * when that image arrives, which will make this broker the leader or add the replica.
 */
export type FetchVerdict =
  | { readonly type: 'serve' }
  | { readonly type: 'later' }
  | { readonly type: 'diverging'; readonly epoch: Epoch; readonly endOffset: Offset }
  | { readonly type: 'refuse'; readonly code: ErrorCode; readonly message: string }

/** The identity of the fetching follower. */
export interface Fetcher {
  readonly replicaId: NodeId
  readonly brokerEpoch: BrokerEpoch
}

interface FollowerRequest {
  readonly position: ReplicaPosition
  readonly fetcher: Fetcher
}

const serve: FetchVerdict = { type: 'serve' }

/** Validates a follower's position against the leader's log. Has no side effects. */
export function checkReplicaFetch(
  partition: Partition,
  log: LogView,
  fetch: FollowerRequest,
): FetchVerdict {
  const { position, fetcher } = fetch
  const verdict = partition.checkEpoch(position.leaderEpoch)
  const leader = partition.leader()
  if (verdict === 'UNKNOWN_LEADER_EPOCH') return { type: 'later' }
  if (verdict !== 'right' || leader === undefined) {
    const code = verdict === 'FENCED_LEADER_EPOCH' ? verdict : 'NOT_LEADER_OR_FOLLOWER'
    return reject(code, `this broker is not the leader in epoch ${position.leaderEpoch}`)
  }
  if (!leader.registration().replicas.includes(fetcher.replicaId)) return { type: 'later' }
  if (leader.isStale(fetcher.replicaId, fetcher.brokerEpoch)) {
    return reject('FENCED_REPLICA', `broker epoch ${fetcher.brokerEpoch} has been superseded`)
  }
  return checkPosition(log, fetch, leader)
}

/**
 * Whether a position that the leader has accepted can be served without validating it again. The leader discards a
 * follower's progress with the leader epoch, the broker epoch or the replica. Its log is truncated only after a failed
 * write, which ends its leadership. Only the log start offset can therefore invalidate the position.
 */
export function isStillAccepted(
  partition: Partition,
  log: LogView,
  replicaId: NodeId,
  position: ReplicaPosition,
): boolean {
  const accepted = partition.leader()?.follower(replicaId)?.accepted
  return accepted === position && position.fetchOffset > log.startOffset()
}

function checkPosition(
  log: LogView,
  { position, fetcher }: FollowerRequest,
  leader: Leader,
): FetchVerdict {
  const { fetchOffset, lastFetchedEpoch } = position
  const start = log.startOffset()
  const end = log.endOffset()
  if (fetchOffset < start) return reject('OFFSET_OUT_OF_RANGE', `the log starts at ${start}`)
  if (fetchOffset === start) {
    // The records before the log start offset are deleted, so only the epoch at that offset can reveal a divergence.
    const epoch = log.epochs().epochAt(start)
    if (lastFetchedEpoch === undefined || lastFetchedEpoch === epoch) return serve
    if (epoch !== undefined && epoch < lastFetchedEpoch)
      return reject('OFFSET_OUT_OF_RANGE', `the log continues in epoch ${epoch} at that offset`)
    return rejectUnverifiable(start, { position, fetcher }, leader) ?? serve
  }
  if (lastFetchedEpoch === undefined) {
    if (fetchOffset > end) return reject('OFFSET_OUT_OF_RANGE', `the log ends at ${end}`)
    // An empty log has no epoch to compare, so after an unclean election it could hide a gap. A position that was
    // accepted once stays valid, because the leader may be about to add the replica to the ISR on that basis.
    const wasAccepted = leader.follower(fetcher.replicaId)?.durableOffset === fetchOffset
    if (wasAccepted || leader.isElectable(fetcher.replicaId)) return serve
    return reject(
      'OFFSET_OUT_OF_RANGE',
      `an empty replica must start at the log start offset, ${start}`,
    )
  }
  const common = log.epochs().endOffsetFor(lastFetchedEpoch, end)
  if (common === undefined) {
    const diverging = { type: 'diverging', epoch: lastFetchedEpoch, endOffset: start } as const
    return rejectUnverifiable(start, { position, fetcher }, leader) ?? diverging
  }
  if (common.epoch === lastFetchedEpoch && fetchOffset <= common.endOffset) return serve
  return { type: 'diverging', ...common }
}

/**
 * Makes a follower reset its log if its records below the leader's log start offset may never have been committed.
 * Those records can no longer be compared, but they are part of the follower's producer state. If it became leader, it
 * would treat a retry of one of them as a duplicate.
 */
function rejectUnverifiable(
  start: Offset,
  { position, fetcher: { replicaId } }: FollowerRequest,
  leader: Leader,
): FetchVerdict | undefined {
  const { highWatermark, lastFetchedEpoch } = position
  const { leaderEpoch, uncleanElectionCount } = leader.registration()
  const isVerified =
    // An unclean election may have lost records that are below the follower's high watermark.
    (highWatermark >= start && uncleanElectionCount === 0) ||
    lastFetchedEpoch === leaderEpoch ||
    leader.follower(replicaId)?.durableOffset === start ||
    leader.isElectable(replicaId)
  if (isVerified) return undefined
  return reject('OFFSET_OUT_OF_RANGE', `the records before ${start} cannot be compared`)
}

/** The offset to which a follower truncates for a diverging epoch. The next fetch may reveal an earlier divergence. */
export function planTruncation(log: LogView, diverging: EpochEnd): Offset {
  const own = log.epochs().endOffsetFor(diverging.epoch, log.endOffset())
  const ownEnd = own?.endOffset ?? log.startOffset()
  return ownEnd < diverging.endOffset ? ownEnd : diverging.endOffset
}

function reject(code: ErrorCode, message: string): FetchVerdict {
  return { type: 'refuse', code, message }
}
