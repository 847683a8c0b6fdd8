/**
 * Checks a follower's position for the leader, and a leader's answer for the follower's log: fencing by
 * leader epoch (KIP-320), truncation by epoch and never by high watermark (KIP-101, KIP-279), one step a
 * fetch as in KIP-595: the leader names the largest of its epochs that is not past the follower's last one
 * and where it ends, the follower truncates, and asks again.
 */
import { type BrokerEpoch, type Epoch, type NodeId, type Offset } from '../../base/id.ts'
import { type ErrorCode } from '../api/error-code.ts'
import { type ReplicaPosition } from '../api/replica-fetch.ts'
import { type EpochEnd } from '../record/epoch-history.ts'
import { type Leader } from './leader.ts'
import { type LogView } from './log-view.ts'
import { type Partition } from './partition.ts'

/**
 * `later`: this broker's metadata is behind the follower's: it will lead, or know the replica, when
 * the image that the follower has arrives here, so the position stays and is looked at again then.
 */
export type FetchVerdict =
  | { readonly type: 'serve' }
  | { readonly type: 'later' }
  | { readonly type: 'diverging'; readonly epoch: Epoch; readonly endOffset: Offset }
  | { readonly type: 'refuse'; readonly code: ErrorCode; readonly message: string }

/** The follower that fetches. */
export interface Fetcher {
  readonly replicaId: NodeId
  readonly brokerEpoch: BrokerEpoch
}

interface AskingFollower {
  readonly position: ReplicaPosition
  readonly fetcher: Fetcher
}

/** Checks a follower's position against the leader's log; changes nothing. */
export function checkReplicaFetch(
  partition: Partition,
  log: LogView,
  fetch: AskingFollower,
): FetchVerdict {
  const { position, fetcher } = fetch
  const verdict = partition.checkEpoch(position.leaderEpoch)
  const leader = partition.leader()
  if (verdict === 'UNKNOWN_LEADER_EPOCH') return { type: 'later' }
  if (verdict !== 'right' || leader === undefined) {
    const code = verdict === 'FENCED_LEADER_EPOCH' ? verdict : 'NOT_LEADER_OR_FOLLOWER'
    return refusal(code, `this broker is not the leader in epoch ${position.leaderEpoch}`)
  }
  if (!leader.registration().replicas.includes(fetcher.replicaId)) return { type: 'later' }
  if (leader.isStale(fetcher.replicaId, fetcher.brokerEpoch)) {
    return refusal('FENCED_REPLICA', `broker epoch ${fetcher.brokerEpoch} has been superseded`)
  }
  return checkPosition(log, fetch, leader)
}

function checkPosition(
  log: LogView,
  { position, fetcher }: AskingFollower,
  leader: Leader,
): FetchVerdict {
  const { fetchOffset, lastFetchedEpoch } = position
  const [start, end] = [log.startOffset(), log.endOffset()]
  if (fetchOffset < start) return refusal('OFFSET_OUT_OF_RANGE', `the log starts at ${start}`)
  if (fetchOffset === start) {
    // The records before the start are gone: only the epoch that follows tells whether the follower has
    // another history.
    const epoch = log.epochs().epochAt(start)
    if (lastFetchedEpoch === undefined || lastFetchedEpoch === epoch) return { type: 'serve' }
    if (epoch !== undefined && epoch < lastFetchedEpoch)
      return refusal('OFFSET_OUT_OF_RANGE', `the log continues in epoch ${epoch} at that offset`)
    return refusalOfUnproven(start, { position, fetcher }, leader) ?? { type: 'serve' }
  }
  if (lastFetchedEpoch === undefined) {
    if (fetchOffset > end) return refusal('OFFSET_OUT_OF_RANGE', `the log ends at ${end}`)
    // An empty log says nothing of its history: after an unclean election there would be a hole before it.
    // A position that was taken once stays good: the leader may be about to ask for the replica's place in the ISR by it.
    const wasTaken = leader.follower(fetcher.replicaId)?.durableOffset === fetchOffset
    if (wasTaken || leader.countsOn(fetcher.replicaId)) return { type: 'serve' }
    return refusal(
      'OFFSET_OUT_OF_RANGE',
      `an empty replica must start at the log start offset, ${start}`,
    )
  }
  const agreed = log.epochs().endOffsetFor(lastFetchedEpoch, end)
  if (agreed === undefined) {
    const diverging = { type: 'diverging', epoch: lastFetchedEpoch, endOffset: start } as const
    return refusalOfUnproven(start, { position, fetcher }, leader) ?? diverging
  }
  if (agreed.epoch === lastFetchedEpoch && fetchOffset <= agreed.endOffset) return { type: 'serve' }
  return { type: 'diverging', ...agreed }
}

/**
 * Has a follower begin anew whose records below the leader's start may never have been committed. They cannot be compared any
 * more, and it would remember their producers: as leader it would take a retry of one for a duplicate.
 */
function refusalOfUnproven(
  start: Offset,
  { position, fetcher: { replicaId } }: AskingFollower,
  leader: Leader,
): FetchVerdict | undefined {
  const { highWatermark, lastFetchedEpoch } = position
  const { leaderEpoch, uncleanElectionCount } = leader.registration()
  const isProven =
    // An unclean election may have lost records that the follower knows as committed.
    (highWatermark >= start && uncleanElectionCount === 0) ||
    lastFetchedEpoch === leaderEpoch ||
    leader.follower(replicaId)?.durableOffset === start ||
    leader.countsOn(replicaId)
  if (isProven) return undefined
  return refusal('OFFSET_OUT_OF_RANGE', `the records before ${start} cannot be compared`)
}

/** Where a follower must cut its log after a divergence: both logs agree below, as far as one step tells. */
export function planTruncation(log: LogView, diverging: EpochEnd): Offset {
  const own = log.epochs().endOffsetFor(diverging.epoch, log.endOffset())
  const ownEnd = own?.endOffset ?? log.startOffset()
  return ownEnd < diverging.endOffset ? ownEnd : diverging.endOffset
}

function refusal(code: ErrorCode, message: string): FetchVerdict {
  return { type: 'refuse', code, message }
}
