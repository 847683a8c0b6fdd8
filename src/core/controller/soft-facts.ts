/**
 * Facts that only the process of the active controller knows, from its contact with brokers, and random ids.
 * They are lost with the role.
 */
import { type IncarnationId, type NodeId, type Offset, type TopicId } from '../../base/id.ts'
import { type QuorumReplica } from '../api/quorum.ts'
import { type LogReports } from './election/log-reports.ts'

/** A controller that votes, or only follows the metadata log. */
export interface FollowingController extends QuorumReplica {
  readonly isVoter: boolean
}

export interface SoftFacts {
  /** Whether the broker's present registration was heard of within its session. */
  readonly isAlive: (id: NodeId) => boolean
  /** Whether this controller has seen the process registered. It knows only the last few of each broker. */
  readonly wasRegistered: (id: NodeId, incarnationId: IncarnationId) => boolean
  /** The offset up to which the broker has applied the metadata log, from its last heartbeat. */
  readonly appliedOffsetOf: (id: NodeId) => Offset | undefined
  /** Whether the broker has been in service for long enough to get its leaderships back. */
  readonly isSettled: (id: NodeId) => boolean
  readonly newTopicId: () => TopicId
  /** The controllers, this one included, as the leader of the quorum sees them. */
  readonly controllers: () => readonly FollowingController[]
  readonly logReports?: LogReports
}
