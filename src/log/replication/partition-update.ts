/** Builds the part of a follower's fetch response that concerns one partition. */
import { unreachable } from '../../base/assert.ts'
import { type NodeId } from '../../base/id.ts'
import { type ReplicaFetched, type ReplicaPosition } from '../../protocol/core/api/replica-fetch.ts'
import { type FetchVerdict } from '../partitions/core/fetch-check.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type StorageFailureHandler } from '../partitions/storage-failure-handler.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type LogRead } from '../storage/log-query.ts'
import { type LogRepairer } from '../repair/log-repairer.ts'
import { type ReplicationQuotaManager } from './replication-quota-manager.ts'

export interface UpdateDeps {
  readonly storage: StorageFailureHandler
  readonly repairer: LogRepairer
  readonly throttle: ReplicationQuotaManager
}

interface Follower {
  readonly position: ReplicaPosition
  readonly followerId: NodeId
}

/** Returns the records or offsets that a follower lacks, or undefined if it has everything. */
export function readUpdate(
  deps: UpdateDeps,
  hosted: HostedPartition,
  target: Follower & { readonly bytesMax: number },
): ReplicaFetched | Promise<ReplicaFetched> | undefined {
  const { fetchOffset } = target.position
  if (hosted.log.endOffset() <= fetchOffset)
    return lacksOffsets(hosted, target.position) || hasPendingRound(hosted, target.followerId)
      ? recordsOf(hosted, [])
      : undefined
  try {
    // Verify the CRCs of batches read from disk, so that corruption is not replicated.
    const query = { from: fetchOffset, bytesMax: target.bytesMax, verifiesBodies: true }
    const read = hosted.log.read(query)
    if (read instanceof Promise) return awaitRead(deps, hosted, read, target)
    return withRecords(deps, hosted, target, read)
  } catch (cause) {
    return readError(deps, hosted, target, cause)
  }
}

async function awaitRead(
  deps: UpdateDeps,
  hosted: HostedPartition,
  reading: Promise<LogRead>,
  follower: Follower,
): Promise<ReplicaFetched> {
  const { leaderEpoch } = follower.position
  try {
    const read = await reading
    if (hosted.state.checkEpoch(leaderEpoch) === 'right')
      return withRecords(deps, hosted, follower, read)
    const message = `leader epoch ${leaderEpoch} ended`
    return fetchedOf(hosted, { error: { code: 'NOT_LEADER_OR_FOLLOWER', message } })
  } catch (cause) {
    return readError(deps, hosted, follower, cause)
  }
}

function withRecords(
  deps: UpdateDeps,
  hosted: HostedPartition,
  { position, followerId }: Follower,
  read: LogRead,
): ReplicaFetched {
  deps.throttle.count('leader', hosted, { followerId, bytes: read.bytes })
  const fetched = recordsOf(hosted, read.slices)
  const appendTimes = hosted.appendTimes.forFollower(position.fetchOffset, read.nextOffset)
  return appendTimes === undefined ? fetched : { ...fetched, appendTimes }
}

function readError(
  deps: UpdateDeps,
  hosted: HostedPartition,
  { position, followerId }: Follower,
  cause: unknown,
): ReplicaFetched {
  if (!(cause instanceof StorageFault)) throw cause
  deps.storage.readFailed(hosted, cause)
  const isLeader = hosted.state.checkEpoch(position.leaderEpoch) === 'right'
  const hole = isLeader
    ? deps.repairer.holeFor(hosted, followerId, position.fetchOffset)
    : undefined
  const error = { code: 'KAFKA_STORAGE_ERROR', message: cause.message } as const
  return fetchedOf(hosted, { error, ...(hole && { hole }) })
}

/** Returns the update for an invalid position, or undefined if it waits for newer metadata. */
export function notServed(
  deps: UpdateDeps,
  hosted: HostedPartition,
  follower: Follower,
  verdict: Exclude<FetchVerdict, { readonly type: 'serve' }>,
): ReplicaFetched | undefined {
  switch (verdict.type) {
    case 'later':
      return undefined
    case 'refuse':
      return fetchedOf(hosted, { error: { code: verdict.code, message: verdict.message } })
    case 'diverging':
      return fetchedOf(hosted, {
        diverging: { epoch: verdict.epoch, endOffset: verdict.endOffset },
        ...(rebuildUpdate(deps, hosted, follower)?.mayRebuild === true && { mayRebuild: true }),
      })
    default:
      return unreachable(verdict)
  }
}

/** Whether the follower's high watermark or log start offset is behind the leader's. */
export function lacksOffsets({ state, log }: HostedPartition, position: ReplicaPosition): boolean {
  return (
    state.highWatermark() > position.highWatermark || log.startOffset() > position.logStartOffset
  )
}

/** Whether a follower with a valid position has every record on disk, and no read waits for its confirmation. */
export function isCaughtUp(
  hosted: HostedPartition,
  followerId: NodeId,
  { durableOffset }: ReplicaPosition,
): boolean {
  return durableOffset >= hosted.log.endOffset() && !hasPendingRound(hosted, followerId)
}

/**
 * Whether the follower needs an update without records immediately. DeleteRecords waits for the followers' log start
 * offsets, and a former leader waits for the first commit of the new epoch to learn the outcome of its last appends.
 */
export function isUrgentFor(hosted: HostedPartition, position: ReplicaPosition): boolean {
  if (hosted.log.startOffset() > position.logStartOffset) return true
  return position.highWatermark < (hosted.state.leader()?.epochStartOffset ?? 0)
}

/** Whether an update has only a high watermark and a log start offset. */
export function hasOnlyOffsets({
  error,
  diverging,
  mayRebuild: rebuilds,
  records,
}: ReplicaFetched): boolean {
  return error === undefined && diverging === undefined && rebuilds !== true && records.length === 0
}

/**
 * Returns the update for an older copy of a compacted log, if the leader can no longer send it every tombstone. A
 * follower of 0.5.0 resets its log without verifying this one, so it waits while it may have a range that is corrupt here.
 */
export function rebuildUpdate(
  { repairer }: UpdateDeps,
  hosted: HostedPartition,
  { position, followerId }: Follower,
): ReplicaFetched | undefined {
  if (
    position.mayMissTombstones !== true ||
    position.fetchOffset >= hosted.tombstonesRemovedBelow()
  )
    return undefined
  if (hosted.log.corruptFrom() === undefined || repairer.isExhausted(hosted, followerId))
    return fetchedOf(hosted, { mayRebuild: true })
  const message = 'the leader is repairing a corrupt range'
  return fetchedOf(hosted, { error: { code: 'KAFKA_STORAGE_ERROR', message } })
}

export function hasPendingRound(hosted: HostedPartition, followerId: NodeId): boolean {
  return hosted.state.leader()?.confirmations.pendingRound(followerId) !== undefined
}

/** An update without records. */
export function fetchedOf(
  hosted: HostedPartition,
  update: Partial<Pick<ReplicaFetched, 'error' | 'diverging' | 'mayRebuild' | 'hole'>>,
): ReplicaFetched {
  return { ...recordsOf(hosted, []), ...update }
}

function recordsOf(hosted: HostedPartition, records: readonly Uint8Array[]): ReplicaFetched {
  return {
    topicId: hosted.topicId,
    partition: hosted.partition,
    highWatermark: hosted.state.highWatermark(),
    logStartOffset: hosted.log.startOffset(),
    records,
  }
}
