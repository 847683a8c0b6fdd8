/**
 * Handles requests from other quorum nodes: validates the recipient, adopts a higher epoch, responds, and returns the
 * next role. The epoch is updated before the decision, so that the response reports the state in which the decision was
 * made.
 */
import { unreachable } from '../../../base/assert.ts'
import { type Epoch } from '../../../base/id.ts'
import type * as api from '../../../protocol/core/api/quorum.ts'
import { type ErrorCode } from '../../../protocol/core/api/error-code.ts'
import { type RaftRequest } from './event.ts'
import { type QuorumState } from './quorum-state.ts'
import { Follower } from './roles/follower.ts'
import { Leader } from './roles/leader.ts'
import { Prospective } from './roles/prospective.ts'
import { type Transition, type Role } from './roles/role.ts'
import { Unattached } from './roles/unattached.ts'
import { isSameReplica } from './voter-set.ts'

interface IncomingRequest<R> {
  readonly requestId: number
  readonly request: R
}

/** Responds to a request, and returns the role transition that it causes, if any. */
export function handleRequest(
  state: QuorumState,
  role: Role,
  incoming: IncomingRequest<RaftRequest>,
  nowMs: number,
): Transition {
  const { requestId, request } = incoming
  const error = validateRequest(state, request)
  if (error !== undefined) {
    respondWithError(state, incoming, error)
    return undefined
  }
  switch (request.api) {
    case 'vote':
      return handleVote(state, role, { requestId, request }, nowMs)
    case 'begin-quorum-epoch':
      return handleBeginQuorumEpoch(state, role, { requestId, request }, nowMs)
    case 'end-quorum-epoch':
      return handleEndQuorumEpoch(state, role, { requestId, request }, nowMs)
    case 'quorum-fetch':
    case 'fetch-snapshot':
      handleFetch(state, role, { requestId, request }, nowMs)
      return undefined
    default:
      return unreachable(request)
  }
}

/** Returns the error for a request that is invalid regardless of its epoch. */
function validateRequest(state: QuorumState, request: RaftRequest): ErrorCode | undefined {
  if (state.isHalted()) return 'KAFKA_STORAGE_ERROR'
  if (request.clusterId !== state.clusterId) return 'INCONSISTENT_CLUSTER_ID'
  const isForAnother = 'voter' in request && !isSameReplica(request.voter, state.local)
  return isForAnother ? 'INCONSISTENT_VOTER_SET' : undefined
}

function respondWithError(
  state: QuorumState,
  incoming: IncomingRequest<RaftRequest>,
  error: ErrorCode,
): void {
  const { requestId, request } = incoming
  const leader = state.currentLeader()
  switch (request.api) {
    case 'vote':
      state.respond({ api: 'vote', requestId, error, leader, isGranted: false })
      return
    case 'quorum-fetch':
      state.respond({
        api: 'quorum-fetch',
        requestId,
        error,
        leader,
        highWatermark: state.highWatermark(),
        logStartOffset: state.snapshots().start().endOffset,
      })
      return
    default:
      state.respond({ api: request.api, requestId, error, leader })
  }
}

/** The transition after seeing a higher epoch. It never postpones an election that is already pending. */
function toUnattached(state: QuorumState, role: Role, nowMs: number): Transition {
  const byDefaultMs = nowMs + state.electionMs()
  const electionAtMs =
    role instanceof Unattached ? Math.min(role.electionAtMs, byDefaultMs) : byDefaultMs
  return { to: 'unattached', electionAtMs }
}

function handleVote(
  state: QuorumState,
  role: Role,
  { requestId, request }: IncomingRequest<api.VoteRequest & { readonly api: 'vote' }>,
  nowMs: number,
): Transition {
  if (request.epoch < state.epoch()) {
    respondWithError(state, { requestId, request }, 'FENCED_LEADER_EPOCH')
    return undefined
  }
  let next: Transition
  const isNewEpoch = request.epoch > state.epoch()
  if (isNewEpoch) {
    state.enterEpoch(request.epoch)
    next = toUnattached(state, role, nowMs)
  }
  const isUpToDate = state.isUpToDate(request.lastEpoch, request.lastOffset)
  const isGranted =
    state.guard?.mayLead({ epoch: request.lastEpoch, endOffset: request.lastOffset }) !== false &&
    state.mayVote() &&
    isUpToDate &&
    (request.isPreVote
      ? isNewEpoch || role.grantsPreVote()
      : mayGrant(state, role, isNewEpoch, request.candidate))
  if (isGranted && !request.isPreVote) {
    state.voteFor(request.candidate)
    next = { to: 'unattached', electionAtMs: nowMs + state.electionMs() }
  }
  if (request.isPreVote && !isUpToDate && role instanceof Prospective)
    role.retryVoter(request.candidate)
  state.respond({
    api: 'vote',
    requestId,
    leader: state.currentLeader(),
    isGranted,
    ...rollbackEvidence(state),
  })
  return next
}

/** What the candidate's `RollbackGuard` needs to weigh this node's vote. */
function rollbackEvidence(state: QuorumState): Partial<api.VoteResponse> {
  if (state.guard === undefined) return {}
  const { unverifiedGeneration } = state.guard.grant()
  return {
    generations: state.guard.generations(),
    ...(unverifiedGeneration !== undefined && { unverifiedGeneration }),
    ...(!state.mayVote() && { abstains: true }),
  }
}

/** A node votes once per epoch, and never in an epoch that already has a leader. */
function mayGrant(
  state: QuorumState,
  role: Role,
  isNewEpoch: boolean,
  candidate: api.ReplicaKey,
): boolean {
  const { votedFor, leaderId } = state.election()
  if (votedFor !== undefined) return isSameReplica(votedFor, candidate)
  if (leaderId !== undefined) return false
  return isNewEpoch || role.name === 'unattached' || role.name === 'prospective'
}

function handleBeginQuorumEpoch(
  state: QuorumState,
  role: Role,
  {
    requestId,
    request,
  }: IncomingRequest<api.BeginQuorumEpochRequest & { readonly api: 'begin-quorum-epoch' }>,
  nowMs: number,
): Transition {
  const { leaderEpoch, leaderId } = request
  const error = epochError(state, leaderEpoch)
  const knownLeaderId = state.election().leaderId
  const hasOther =
    leaderEpoch === state.epoch() && knownLeaderId !== undefined && knownLeaderId !== leaderId
  if (error !== undefined || hasOther || leaderId === state.local.nodeId) {
    respondWithError(state, { requestId, request }, error ?? 'INVALID_REQUEST')
    return undefined
  }
  if (leaderEpoch > state.epoch()) state.enterEpoch(leaderEpoch)
  const isFollowing = role instanceof Follower && state.leader()?.leaderId === leaderId
  const endpoint = request.leaderEndpoint
  const leader = { leaderId, ...(endpoint && { endpoint }) }
  if (isFollowing) {
    state.followLeader(leader)
    role.fetchNow(nowMs)
  }
  const currentLeader = {
    epoch: state.epoch(),
    leaderId,
    ...(endpoint && { leaderEndpoint: endpoint }),
  }
  state.respond({ api: 'begin-quorum-epoch', requestId, leader: currentLeader })
  return isFollowing ? undefined : { to: 'follower', leader }
}

function handleEndQuorumEpoch(
  state: QuorumState,
  role: Role,
  {
    requestId,
    request,
  }: IncomingRequest<api.EndQuorumEpochRequest & { readonly api: 'end-quorum-epoch' }>,
  nowMs: number,
): Transition {
  const error = epochError(state, request.leaderEpoch)
  if (error !== undefined) {
    respondWithError(state, { requestId, request }, error)
    return undefined
  }
  const isNewer = request.leaderEpoch > state.epoch()
  if (isNewer) state.enterEpoch(request.leaderEpoch)
  state.markLeaderGone()
  // A newer epoch ends every role, because the votes of an older epoch do not count in it.
  const mustTransition = isNewer || role instanceof Follower || role instanceof Unattached
  const next: Transition = mustTransition
    ? { to: 'unattached', electionAtMs: nowMs + successorBackoffMs(state, request) }
    : undefined
  const leader = { epoch: state.epoch() }
  state.respond({ api: 'end-quorum-epoch', requestId, leader })
  return next
}

/** The first preferred successor starts an election immediately. The others wait longer, in order of rank. */
function successorBackoffMs(state: QuorumState, request: api.EndQuorumEpochRequest): number {
  const rank = request.preferredSuccessors.findIndex((one) => isSameReplica(one, state.local))
  if (rank === 0) return 0
  const stepMs = state.times().electionTimeoutMs / 2
  const steps = rank < 0 ? request.preferredSuccessors.length : rank
  return state.jitterMs(steps * stepMs, stepMs)
}

function handleFetch(
  state: QuorumState,
  role: Role,
  {
    requestId,
    request,
  }: IncomingRequest<Extract<RaftRequest, { readonly api: 'quorum-fetch' | 'fetch-snapshot' }>>,
  nowMs: number,
): void {
  const error = epochError(state, request.currentEpoch)
  if (!(role instanceof Leader)) {
    respondWithError(state, { requestId, request }, error ?? 'NOT_LEADER_OR_FOLLOWER')
  } else if (request.currentEpoch > state.epoch()) {
    respondWithError(state, { requestId, request }, 'UNKNOWN_LEADER_EPOCH')
  } else if (error !== undefined) {
    respondWithError(state, { requestId, request }, error)
  } else if (request.api === 'quorum-fetch') {
    role.fetch(requestId, request, nowMs)
  } else {
    role.fetchSnapshot(requestId, request, nowMs)
  }
}

function epochError(state: QuorumState, epoch: Epoch): ErrorCode | undefined {
  return epoch < state.epoch() ? 'FENCED_LEADER_EPOCH' : undefined
}
