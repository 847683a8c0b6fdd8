/**
 * The Raft messages of the metadata quorum. They follow KIP-595 (pull-based Raft), KIP-996 (pre-vote), KIP-853 (voters
 * are identified by node ID and directory ID) and KIP-1166 (fetches carry the known high watermark).
 */
import { clockReport, clockResponse } from './clocks.ts'
import { endpoint } from './endpoint.ts'
import {
  bytes,
  clusterId,
  count,
  directoryId,
  epoch,
  errorCode,
  flag,
  list,
  nodeId,
  emptyMessage,
  nonEmptyList,
  trueOrAbsent,
  offset,
  optional,
  real,
  records,
  shape,
  text,
  type Value,
} from './shape.ts'
import { describesCluster, altersCluster, isNode } from './guards.ts'
import { onCluster, notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'

/** Identifies a voter. A node with a wiped disk has a new directory ID, and is therefore a different voter. */
export const replicaKey = shape({
  nodeId,
  /** ID of the node's metadata log directory. */
  directoryId,
})
export type ReplicaKey = Value<typeof replicaKey>

/** The leader and epoch that the responding node knows. Every Raft response includes them. */
export const quorumLeader = shape({
  epoch,
  /** Node ID of its leader, when known. */
  leaderId: optional(nodeId),
  /** The leader's endpoint, if known. */
  leaderEndpoint: optional(endpoint),
})
export type QuorumLeader = Value<typeof quorumLeader>

/** How often a voter has written its checkpoint. A lower number than before reveals a rollback of its disk. */
const voterGeneration = shape({
  /** ID of the voter's metadata directory. */
  directoryId,
  /** The number of checkpoints. */
  generation: count,
})
export type VoterGeneration = Value<typeof voterGeneration>

/** The highest generation of each voter that the sender knows. */
const generations = nonEmptyList(voterGeneration)

/** An election that did not wait for all voters that might have had more, and the end of the winner's log before it. */
const unconfirmedElection = shape({
  epoch,
  /** Epoch of the winner's last entry before the election. */
  lastEpoch: epoch,
  /** End of the winner's log before the election. */
  lastOffset: offset,
})
export type UnconfirmedElection = Value<typeof unconfirmedElection>

export const vote = defineOperation({
  service: 'Quorum',
  handledBy: 'voter',
  /** Requests a vote or pre-vote from one voter. */
  request: shape({
    /** Cluster of the candidate. */
    clusterId,
    candidate: replicaKey,
    /** The receiving voter. */
    voter: replicaKey,
    /** The epoch that the candidate wants to lead. In a pre-vote, its current epoch. */
    epoch,
    /** Epoch of the candidate's last entry. */
    lastEpoch: epoch,
    /** End of the candidate's log. */
    lastOffset: offset,
    /** A pre-vote (KIP-996), which only checks whether the vote would be granted. */
    isPreVote: flag,
  }),
  response: shape({
    /** Absent if the request was valid. */
    error: optional(errorCode),
    /** The leader, as the voter knows it. */
    leader: quorumLeader,
    /** Whether the vote was granted. */
    isGranted: flag,
    generations,
    /** The generation that the voter started with. Absent once it has caught up with a leader. */
    unverifiedGeneration: optional(count),
    /** The voter has lost entries that it acknowledged, and votes for no candidate. */
    abstains: optional(trueOrAbsent),
  }),
  permission: isNode,
  audit: notAudited,
})
export type VoteRequest = Value<typeof vote.request>
export type VoteResponse = Value<typeof vote.response>

export const beginQuorumEpoch = defineOperation({
  service: 'Quorum',
  handledBy: 'voter',
  /** A new leader announces itself to a voter. */
  request: shape({
    /** Cluster of the leader. */
    clusterId,
    /** The receiving voter. */
    voter: replicaKey,
    leaderId: nodeId,
    leaderEpoch: epoch,
    leaderEndpoint: optional(endpoint),
  }),
  response: shape({
    /** Absent when accepted. */
    error: optional(errorCode),
    /** The leader, as the voter knows it. */
    leader: quorumLeader,
  }),
  permission: isNode,
  audit: notAudited,
})
export type BeginQuorumEpochRequest = Value<typeof beginQuorumEpoch.request>
export type BeginQuorumEpochResponse = Value<typeof beginQuorumEpoch.response>

export const endQuorumEpoch = defineOperation({
  service: 'Quorum',
  handledBy: 'voter',
  /** A leader resigns and names its preferred successors. */
  request: shape({
    /** Cluster of the leader. */
    clusterId,
    leaderId: nodeId,
    /** The epoch from which the leader resigns. */
    leaderEpoch: epoch,
    /** Sorted by fetch offset, highest first. */
    preferredSuccessors: list(replicaKey),
  }),
  response: shape({
    /** Absent when accepted. */
    error: optional(errorCode),
    /** The leader, as the voter knows it. */
    leader: quorumLeader,
  }),
  permission: isNode,
  audit: notAudited,
})
export type EndQuorumEpochRequest = Value<typeof endQuorumEpoch.request>
export type EndQuorumEpochResponse = Value<typeof endQuorumEpoch.response>

/**
 * Identifies a snapshot of the metadata log (KIP-630): the state after all records below `endOffset`, the last of which
 * has `epoch`. Snapshots with the same ID have the same contents on every replica.
 */
export const snapshotId = shape({
  /** The offset after the last record. */
  endOffset: offset,
  epoch,
})
export type SnapshotId = Value<typeof snapshotId>

/** A node that has sent a fetch or a vote request to a voter that does not lead, and how long ago. */
const leaderSeeker = shape({
  nodeId,
  /** Time since its last such request, in ms. */
  ageMs: count,
})
export type LeaderSeeker = Value<typeof leaderSeeker>

/** The nodes that have asked a voter for the leader. Their ages are current. */
export interface VoterReport {
  readonly voterId: Value<typeof nodeId>
  readonly seekers: readonly LeaderSeeker[]
}

export const quorumFetch = defineOperation({
  service: 'Quorum',
  handledBy: 'voter',
  method: 'Fetch',
  stream: 'only',
  /**
   * A voter or observer fetches from the leader. The fetch offset acknowledges that all records below it are fsynced.
   */
  request: shape({
    /** Cluster of the replica. */
    clusterId,
    /** The replica that fetches. */
    replica: replicaKey,
    currentEpoch: epoch,
    /** The first offset to fetch. All earlier records are synced to the replica's disk. */
    fetchOffset: offset,
    /** Epoch of the last entry before `fetchOffset`, or 0 for an empty log. */
    lastFetchedEpoch: epoch,
    /** The replica's high watermark. A leader with a higher one responds immediately. */
    highWatermark: offset,
    /** Maximum wait time, in ms. */
    waitMsMax: count,
    /** Maximum response size in bytes. The first batch may exceed it. */
    bytesMax: count,
    /** The endpoint at which voters reach the replica, or would if it became a voter. Only controllers send it. */
    endpoint: optional(endpoint),
    /** The highest `metadata.version` whose records the replica can read. The sender's transport adds it. */
    metadataVersionMax: optional(count),
    generations,
    /** The replica's clocks. */
    clock: optional(clockReport),
    /** The operation that hangs in the replica's metadata directory. */
    hungDisk: optional(text),
    /** A voter that lists any offers to take over from a leader that they cannot reach. */
    leaderSeekers: nonEmptyList(leaderSeeker),
  }),
  /** Carries record batches, a diverging epoch to truncate to, or a snapshot to fetch. */
  response: shape({
    /** Absent if the request was valid. */
    error: optional(errorCode),
    /** The leader, as known to the responding node. */
    leader: quorumLeader,
    highWatermark: offset,
    /** First offset of the leader's log. */
    logStartOffset: offset,
    /** Present when the replica's log diverges and must be truncated. */
    diverging: optional(
      shape({
        /** The highest epoch in the leader's log that does not exceed the requested epoch. */
        epoch,
        /** Where that epoch ends in the leader's log. */
        endOffset: offset,
      }),
    ),
    /** The fetch offset is below the leader's log start offset, so the replica must fetch this snapshot first. */
    snapshot: optional(snapshotId),
    /** Complete batches in offset order. Empty if `diverging` or `snapshot` is set. */
    records,
    /** The most recent unconfirmed elections, oldest first. */
    unconfirmedElections: nonEmptyList(unconfirmedElection),
    generations,
    /** The leader's clocks. Absent with an error. */
    clock: optional(clockResponse),
  }),
  permission: isNode,
  audit: notAudited,
})
export type QuorumFetchRequest = Value<typeof quorumFetch.request>
export type QuorumFetchResponse = Value<typeof quorumFetch.response>

export const fetchSnapshot = defineOperation({
  service: 'Quorum',
  handledBy: 'voter',
  isRead: true,
  /** A replica fetches one chunk of a snapshot. */
  request: shape({
    /** Cluster of the replica. */
    clusterId,
    /** The replica that fetches. */
    replica: replicaKey,
    currentEpoch: epoch,
    snapshot: snapshotId,
    /** Number of snapshot bytes that the replica already has. */
    position: count,
    /** Maximum response size in bytes. */
    bytesMax: count,
  }),
  response: shape({
    /** Absent if the request was valid. */
    error: optional(errorCode),
    /** The leader, as known to the responding node. */
    leader: quorumLeader,
    /** Total size of the snapshot. */
    sizeBytes: count,
    /** The chunk that starts at the requested position. */
    bytes,
  }),
  permission: isNode,
})
export type FetchSnapshotRequest = Value<typeof fetchSnapshot.request>
export type FetchSnapshotResponse = Value<typeof fetchSnapshot.response>

/** The voter set after the change has committed. */
const votersChanged = shape({
  /** All voters after the change. */
  voters: list(replicaKey),
})

export const addVoter = defineOperation({
  service: 'Quorum',
  handledBy: 'quorum-leader',
  viaBrokers: true,
  isIdempotent: true,
  /** Promotes a controller that replicates the metadata log as an observer to a voter (KIP-853). */
  request: shape({
    nodeId,
    /** Required only while two controllers with this node ID replicate the log. */
    directoryId: optional(directoryId),
  }),
  response: votersChanged,
  permission: altersCluster,
  audit: ({ request }) => [onCluster('alter', `voter ${request.nodeId} added`)],
})
export type ChangeVotersResponse = Value<typeof votersChanged>
export type AddVoterRequest = Value<typeof addVoter.request>

export const removeVoter = defineOperation({
  service: 'Quorum',
  handledBy: 'quorum-leader',
  viaBrokers: true,
  isIdempotent: true,
  /** Removes a voter from the quorum (KIP-853). */
  request: shape({
    nodeId,
    /** If present, it must match the voter's directory ID. */
    directoryId: optional(directoryId),
  }),
  response: votersChanged,
  permission: altersCluster,
  audit: ({ request }) => [onCluster('alter', `voter ${request.nodeId} removed`)],
})
export type RemoveVoterRequest = Value<typeof removeVoter.request>

/** The leader's view of one replica of the metadata log. */
export const quorumReplica = shape({
  nodeId,
  /** ID of the node's metadata log directory. */
  directoryId,
  /** The last log end offset that the replica acknowledged. */
  logEndOffset: offset,
  /** Milliseconds since the replica was last caught up with the leader. 0 for the leader. */
  lagMs: real,
  /** Milliseconds since the replica's last fetch. 0 for the leader. */
  lastFetchMs: real,
  /** The endpoint at which voters reach the replica. Absent for an observer that cannot become a voter. */
  endpoint: optional(endpoint),
  /** The highest `metadata.version` whose records the replica can read. Absent if it has not reported one. */
  metadataVersionMax: optional(count),
  /** The operation that hangs in a voter's metadata directory. */
  hungDisk: optional(text),
})
export type QuorumReplica = Value<typeof quorumReplica>

export const describeQuorum = defineOperation({
  service: 'Quorum',
  handledBy: 'quorum-leader',
  viaBrokers: true,
  isRead: true,
  request: emptyMessage,
  /** The leader's view of the quorum. Other nodes reject the request with NOT_CONTROLLER. */
  response: shape({
    leaderId: nodeId,
    epoch,
    highWatermark: offset,
    /** Replicas that vote. */
    voters: list(quorumReplica),
    /** Replicas that only follow. */
    observers: list(quorumReplica),
    /** First offset of the leader's log. */
    logStartOffset: offset,
    /** The leader's latest snapshot, if it has one. */
    snapshot: optional(snapshotId),
  }),
  permission: describesCluster,
})
export type DescribeQuorumResponse = Value<typeof describeQuorum.response>
