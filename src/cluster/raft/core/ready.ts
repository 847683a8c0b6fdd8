/**
 * The effects that the Raft state machine returns, modelled on `Ready` in etcd-io/raft. They must be performed in this
 * order: persist the election state, run the log operations, send responses and requests, then publish the high
 * watermark.
 *
 * The election state must be durable before any message is sent. Appends need not be: a node counts its own position,
 * and sends its next fetch, only after the `synced` event. A leader can therefore replicate entries while it is still
 * flushing them.
 */
import { type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import type * as api from '../../../protocol/core/api/quorum.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type ReplicaKey } from '../../../protocol/core/api/quorum.ts'
import { type VoterAddress } from '../../../protocol/core/record/control-record.ts'
import { type ElectionState } from './election-state.ts'
import { type RaftRequest } from './event.ts'

/** One change to the log or its snapshots. `number` is a sequence number, which the `synced` event refers to. */
export type LogOperation =
  | { readonly type: 'truncate'; readonly number: number; readonly endOffset: Offset }
  | {
      readonly type: 'append-leader-change'
      readonly number: number
      readonly baseOffset: Offset
      readonly epoch: Epoch
      readonly leaderId: NodeId
      readonly voters: readonly ReplicaKey[]
      readonly grantingVoters: readonly ReplicaKey[]
    }
  | {
      readonly type: 'append-proposal'
      readonly number: number
      readonly baseOffset: Offset
      readonly epoch: Epoch
      readonly recordCount: number
    }
  | {
      readonly type: 'append-voters'
      readonly number: number
      readonly baseOffset: Offset
      readonly epoch: Epoch
      readonly voters: readonly VoterAddress[]
    }
  /** Append the batches of the fetch response that is being processed. */
  | {
      readonly type: 'append-fetched'
      readonly number: number
      readonly baseOffset: Offset
      readonly endOffset: Offset
    }
  /** Empty the log and restart it at the end offset of the leader's snapshot, which is already durable. */
  | {
      readonly type: 'install-snapshot'
      readonly number: number
      readonly snapshot: api.SnapshotId
    }
  /** Advance the log start offset, then delete the snapshots that end before `snapshotsFrom`. */
  | {
      readonly type: 'cut-start'
      readonly number: number
      readonly startOffset: Offset
      readonly snapshotsFrom: Offset
    }

/** A response to send to another node. */
export type OutboundResponse =
  | ({ readonly api: 'vote'; readonly requestId: number } & api.VoteResponse)
  | ({
      readonly api: 'begin-quorum-epoch'
      readonly requestId: number
    } & api.BeginQuorumEpochResponse)
  | ({ readonly api: 'end-quorum-epoch'; readonly requestId: number } & api.EndQuorumEpochResponse)
  | ({ readonly api: 'quorum-fetch'; readonly requestId: number } & Omit<
      api.QuorumFetchResponse,
      'records'
    > & {
        /** The range of batches that the driver adds to the response, if any. */
        readonly read?: { readonly from: Offset; readonly upTo: Offset; readonly bytesMax: number }
      })
  | ({ readonly api: 'fetch-snapshot'; readonly requestId: number } & Pick<
      api.FetchSnapshotResponse,
      'error' | 'leader'
    > & {
        /** The snapshot chunk that the driver adds to the response, if any. */
        readonly read?: SnapshotChunkQuery
      })

/** Identifies the snapshot chunk that a follower requested. */
export type SnapshotChunkQuery = Pick<
  api.FetchSnapshotRequest,
  'snapshot' | 'position' | 'bytesMax'
>

/** The response to an operator's request to add or remove a voter. */
export interface VoterChangeResponse {
  readonly requestId: number
  readonly outcome: Outcome<api.ChangeVotersResponse>
}

/** The target of a request: a specific node, or any of the bootstrap servers and known voters. */
export type Destination =
  | { readonly type: 'node'; readonly nodeId: NodeId; readonly endpoint: Endpoint }
  | { readonly type: 'bootstrap' }

/** A request to send. */
export interface OutboundRequest {
  readonly requestId: number
  readonly to: Destination
  readonly request: RaftRequest
}

/** The effects of one or more steps. */
export interface Ready {
  readonly save?: ElectionState
  readonly log: readonly LogOperation[]
  readonly responses: readonly OutboundResponse[]
  readonly sends: readonly OutboundRequest[]
  readonly changeResponses: readonly VoterChangeResponse[]
  /** Set if the high watermark has advanced. */
  readonly highWatermark?: Offset
}

export const emptyReady: Ready = { log: [], responses: [], sends: [], changeResponses: [] }

/** Concatenates the effects of two steps. The later election state and high watermark replace the earlier ones. */
export function mergeReady(earlier: Ready, later: Ready): Ready {
  const save = later.save ?? earlier.save
  const highWatermark = later.highWatermark ?? earlier.highWatermark
  return {
    ...(save && { save }),
    log: [...earlier.log, ...later.log],
    responses: [...earlier.responses, ...later.responses],
    sends: [...earlier.sends, ...later.sends],
    changeResponses: [...earlier.changeResponses, ...later.changeResponses],
    ...(highWatermark !== undefined && { highWatermark }),
  }
}
