/**
 * The input events of the Raft state machine. The driver or the simulator creates them, and passes the current time
 * separately.
 */
import { type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import type * as api from '../../../protocol/core/api/quorum.ts'
import { type EpochEntry } from '../../../protocol/core/record/epoch-history.ts'
import { type VoterSet, type VoterSetEntry } from './voter-set.ts'

/** A request from one quorum node to another. */
export type RaftRequest =
  | ({ readonly api: 'vote' } & api.VoteRequest)
  | ({ readonly api: 'begin-quorum-epoch' } & api.BeginQuorumEpochRequest)
  | ({ readonly api: 'end-quorum-epoch' } & api.EndQuorumEpochRequest)
  | ({ readonly api: 'quorum-fetch' } & api.QuorumFetchRequest)
  | ({ readonly api: 'fetch-snapshot' } & api.FetchSnapshotRequest)

/** An operator's request to change the voter set. */
export type VoterChange =
  | ({ readonly api: 'add-voter' } & api.AddVoterRequest)
  | ({ readonly api: 'remove-voter' } & api.RemoveVoterRequest)

/** Describes the batches of one fetch response. The driver keeps the bytes. */
export interface FetchedRange {
  readonly baseOffset: Offset
  readonly endOffset: Offset
  /** Each epoch in the range with its first offset, in order. */
  readonly epochs: readonly EpochEntry[]
  /** The voter sets in the range's control records. */
  readonly voterSets: readonly VoterSetEntry[]
}

/** A fetch response without its record bytes. */
export type QuorumFetchResult = Omit<api.QuorumFetchResponse, 'records'> & {
  /** Absent if the response has no batches. */
  readonly run?: FetchedRange
}

/** A snapshot that has been completely downloaded from the leader. */
export interface LoadedSnapshot {
  readonly snapshot: api.SnapshotId
  /** The voter set at the snapshot's end offset. */
  readonly voters: VoterSet
}

/** A FetchSnapshot response without its bytes, which the driver accumulates. */
export type FetchSnapshotResult = Pick<api.FetchSnapshotResponse, 'error' | 'leader'> & {
  /** How many bytes of the snapshot the driver has so far. */
  readonly position: number
  /** Set after the last chunk, once the snapshot is verified and durable. */
  readonly loaded?: LoadedSnapshot
}

/** The response to one of this node's requests. */
export type RaftResponse =
  | ({ readonly api: 'vote' } & api.VoteResponse)
  | ({ readonly api: 'begin-quorum-epoch' } & api.BeginQuorumEpochResponse)
  | ({ readonly api: 'end-quorum-epoch' } & api.EndQuorumEpochResponse)
  | ({ readonly api: 'quorum-fetch' } & QuorumFetchResult)
  | ({ readonly api: 'fetch-snapshot' } & FetchSnapshotResult)

export type RaftEvent =
  /** Time has passed. Must be delivered whenever `nextDeadlineMs` is reached. */
  | { readonly type: 'tick' }
  /** The number of partitions in the committed metadata, which the fetch timeout depends on. */
  | { readonly type: 'partition-count'; readonly count: number }
  /** A request has arrived. Its response will carry the same ID. */
  | { readonly type: 'request'; readonly requestId: number; readonly request: RaftRequest }
  /** The response to the request that was sent with this ID. */
  | { readonly type: 'response'; readonly requestId: number; readonly response: RaftResponse }
  /** Bytes of the response, or of one before it, are arriving over a slow link. */
  | { readonly type: 'progress'; readonly requestId: number }
  /** The request failed without a response. `isRejected`: the connection was refused, so no process is listening. */
  | { readonly type: 'no-answer'; readonly requestId: number; readonly isRejected: boolean }
  /** Append records, but only if this node leads `epoch`. */
  | { readonly type: 'propose'; readonly epoch: Epoch; readonly recordCount: number }
  /** Change the voter set. The response follows when the change is committed, or immediately if it is rejected. */
  | { readonly type: 'change-voters'; readonly requestId: number; readonly change: VoterChange }
  /** The log operation with this number, and all earlier ones, are durable. */
  | { readonly type: 'synced'; readonly number: number }
  /** This node has durably written a snapshot of committed state. */
  | {
      readonly type: 'snapshot-taken'
      readonly snapshot: api.SnapshotId
      /** Whether the log prefix that snapshots cover may be deleted. */
      readonly mayTrim: boolean
    }
  /** Step down as leader, and delay this node's next election. */
  | { readonly type: 'resign'; readonly successorId?: NodeId | undefined }
  /** Storage has failed. This instance must never vote, lead or acknowledge again. */
  | { readonly type: 'halt' }
