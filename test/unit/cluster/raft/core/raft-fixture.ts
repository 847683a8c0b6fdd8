/**
 * Builds a Raft node and its requests for unit tests. By default there are three voters, round timeouts and no
 * randomness.
 */
import {
  clusterId,
  directoryId,
  epoch,
  nodeId,
  offset,
  type Epoch,
  type Offset,
} from '../../../../../src/base/id.ts'
import { type Random } from '../../../../../src/base/random.ts'
import {
  type QuorumFetchRequest,
  type ReplicaKey,
} from '../../../../../src/protocol/core/api/quorum.ts'
import { type RaftRequest } from '../../../../../src/cluster/raft/core/event.ts'
import { Raft } from '../../../../../src/cluster/raft/core/raft.ts'
import { type RaftStart } from '../../../../../src/cluster/raft/core/raft-start.ts'
import { mergeReady, emptyReady, type Ready } from '../../../../../src/cluster/raft/core/ready.ts'
import { VoterSet } from '../../../../../src/cluster/raft/core/voter-set.ts'

const cluster = clusterId('unitunitunitunitunitun')

/** The replica key of a node ID. */
export function key(id: number): ReplicaKey {
  return { nodeId: nodeId(id), directoryId: directoryId(String(id).padStart(22, '0')) }
}

/** The voter set with node IDs 1 to `count`. */
export function votersUpTo(count: number): VoterSet {
  return new VoterSet(
    Array.from({ length: count }, (_, index) => ({
      ...key(index + 1),
      endpoints: [{ listener: 'CONTROLLER', host: `node${index + 1}`, port: 7093 }],
    })),
  )
}

/** Always returns 0.5, so the election timeout is 750 ms and the first election starts at 125 ms. */
const fixedRandom: Random = {
  next: () => 0.5,
  below: () => 0,
  chance: () => false,
  fork: () => fixedRandom,
}

/** A node that starts at time 0 with only the bootstrap record in its log. */
export function startNode(
  id: number,
  changes: Partial<RaftStart> & { readonly voterCount?: number } = {},
): Raft {
  const { voterCount = 3, ...start } = changes
  return new Raft(
    {
      clusterId: cluster,
      local: key(id),
      log: {
        endOffset: offset(1),
        epochs: [{ epoch: epoch(0), startOffset: offset(0) }],
        voterSets: [{ offset: offset(0), voters: votersUpTo(voterCount) }],
      },
      times: {
        fetchTimeoutMs: 1000,
        electionTimeoutMs: 500,
        fetchWaitMsMax: 300,
        retryMs: 50,
        fetchBytesMax: 1000,
      },
      random: fixedRandom,
      ...start,
    },
    0,
  )
}

/** A Vote request from a candidate whose log ends at `last`. */
export function voteRequest(what: {
  readonly from: number
  readonly to: number
  readonly epoch: number
  readonly last: readonly [epoch: number, offset: number]
  readonly isPreVote?: boolean
}): RaftRequest {
  return {
    api: 'vote',
    clusterId: cluster,
    candidate: key(what.from),
    voter: key(what.to),
    epoch: epoch(what.epoch),
    lastEpoch: epoch(what.last[0]),
    lastOffset: offset(what.last[1]),
    isPreVote: what.isPreVote ?? false,
  }
}

/** A fetch from offset `at`, by a replica whose last entry has `lastEpoch`. */
export function fetchRequest(
  what: { readonly from: number; readonly at: number; readonly epoch: number } & Partial<
    Pick<QuorumFetchRequest, 'waitMsMax'>
  > & { readonly lastEpoch?: number; readonly highWatermark?: number },
): RaftRequest {
  return {
    api: 'quorum-fetch',
    clusterId: cluster,
    replica: key(what.from),
    currentEpoch: epoch(what.epoch),
    fetchOffset: offset(what.at),
    lastFetchedEpoch: epoch(what.lastEpoch ?? what.epoch),
    highWatermark: offset(what.highWatermark ?? 0),
    waitMsMax: what.waitMsMax ?? 300,
    bytesMax: 1000,
  }
}

/** Delivers a request and returns the immediate response, if any. */
export function deliver(
  raft: Raft,
  request: RaftRequest,
  nowMs: number,
): Ready['responses'][number] | undefined {
  return raft.step({ type: 'request', requestId: 1, request }, nowMs).responses[0]
}

/** Makes the node the leader of epoch 1 at 127 ms, and syncs its LeaderChange record at offset 1. */
export function elect(raft: Raft): void {
  const grantAll = (requested: Ready, sent: number, nowMs: number): Ready => {
    const response = { api: 'vote' as const, leader: { epoch: epoch(sent) }, isGranted: true }
    const granted = requested.sends.map(({ requestId }) =>
      raft.step({ type: 'response', requestId, response }, nowMs),
    )
    return granted.reduce(mergeReady, emptyReady)
  }
  const votes = grantAll(raft.step({ type: 'tick' }, 125), 0, 126)
  grantAll(votes, 1, 127)
  raft.step({ type: 'synced', number: 1 }, 128)
}

/** A BeginQuorumEpoch request. */
export function beginRequest(what: {
  readonly from: number
  readonly to: number
  readonly epoch: Epoch
}): RaftRequest {
  return {
    api: 'begin-quorum-epoch',
    clusterId: cluster,
    voter: key(what.to),
    leaderId: nodeId(what.from),
    leaderEpoch: what.epoch,
  }
}

/** A fetched range with a single epoch. */
export function rangeOf(
  epochNumber: number,
  from: number,
  to: number,
): {
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly epochs: readonly { readonly epoch: Epoch; readonly startOffset: Offset }[]
  readonly voterSets: readonly []
} {
  return {
    baseOffset: offset(from),
    endOffset: offset(to),
    epochs: [{ epoch: epoch(epochNumber), startOffset: offset(from) }],
    voterSets: [],
  }
}
