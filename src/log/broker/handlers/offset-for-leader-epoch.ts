/**
 * Handles OffsetForLeaderEpoch from the epoch history of the leader's log, which never changes below the high
 * watermark.
 */
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import {
  type LeaderEpochEnd,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
} from '../../../protocol/core/api/offset-for-leader-epoch.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { checkLeadership } from './leader-checks.ts'
import { notHosted } from './not-hosted.ts'

type EpochQuery = OffsetForLeaderEpochRequest['partitions'][number]

export function offsetForLeaderEpoch(
  deps: BrokerDeps,
  { partitions }: OffsetForLeaderEpochRequest,
): Outcome<OffsetForLeaderEpochResponse> {
  return { ok: true, value: { partitions: partitions.map((query) => lookUp(deps, query)) } }
}

function lookUp(deps: BrokerDeps, query: EpochQuery): LeaderEpochEnd {
  const { topicId, partition, epoch } = query
  const id = { topicId, partition }
  const hosted = deps.partitions.find(query)
  if (hosted === undefined) return { ...id, error: notHosted(deps, query) }
  const code = checkLeadership(deps, hosted, query.leaderEpoch)
  const message = `cannot look up the leader epoch in ${hosted.topicName}-${partition}`
  if (code !== undefined) return { ...id, error: { code, message } }
  const leaderEpoch = hosted.state.registration()?.leaderEpoch
  if (leaderEpoch === undefined || epoch > leaderEpoch) return id
  const { log } = hosted
  // The history has no entry for the current epoch until its first record.
  if (epoch === leaderEpoch) return { ...id, end: { epoch, endOffset: log.endOffset() } }
  const epochs = log.epochs()
  // If retention has deleted all records of the epoch, it ends where the log's first epoch begins.
  const fallback = { epoch, endOffset: epochs.entries()[0]?.startOffset ?? log.endOffset() }
  const end = epochs.endOffsetFor(epoch, log.endOffset()) ?? hosted.remote()?.endOfEpoch(epoch)
  return { ...id, end: end ?? fallback }
}
