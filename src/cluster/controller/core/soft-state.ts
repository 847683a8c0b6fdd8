/**
 * The inputs of a decision that are not in the metadata log: what the active controller has learned from broker
 * requests, and a source of random IDs. This state is in memory only and is lost on failover.
 */
import { type IncarnationId, type NodeId, type Offset, type TopicId } from '../../../base/id.ts'
import { type QuorumReplica } from '../../../protocol/core/api/quorum.ts'
import { type BrokerRegistration } from '../../metadata/core/image/image.ts'
import { type ClusterView } from './decision.ts'
import { type LogReports } from './election/log-reports.ts'
import {
  type HealthReport,
  type ReportHealthResponse,
} from '../../../protocol/core/api/demotion.ts'

/** A controller node that replicates the metadata log, as a voter or an observer. */
export interface ControllerReplica extends QuorumReplica {
  readonly isVoter: boolean
}

export interface SoftState {
  /** Whether the broker's current registration has contacted the controller within the session timeout. */
  readonly isAlive: (id: NodeId) => boolean
  /** Whether this controller has seen the incarnation registered. It remembers only the last few of each broker. */
  readonly wasRegistered: (id: NodeId, incarnationId: IncarnationId) => boolean
  /** The registration that this one replaced, if this controller saw it. */
  readonly predecessorOf?: (broker: BrokerRegistration) => BrokerRegistration | undefined
  /** Whether a new process of the broker is registering, and this controller has never heard from the registered one. */
  readonly isRestarting?: (id: NodeId) => boolean
  /** The offset up to which the broker has applied the metadata log, from its last heartbeat. */
  readonly appliedOffsetOf: (id: NodeId) => Offset | undefined
  /** Whether the broker has been unfenced long enough to get its leaderships back. */
  readonly isStable: (id: NodeId) => boolean
  /** The brokers that the broker's last heartbeat reported as not reached. Undefined if it does not report them. */
  readonly unreachedOf?: (id: NodeId) => readonly NodeId[] | undefined
  readonly isUnavailable?: ClusterView['isUnavailable']
  /** Stores a broker's measurements. */
  readonly reportHealth: (report: HealthReport) => ReportHealthResponse
  readonly newTopicId: () => TopicId
  /** All controllers, including this one, as the quorum leader sees them. */
  readonly controllers: () => readonly ControllerReplica[]
  readonly logReports?: LogReports
}
