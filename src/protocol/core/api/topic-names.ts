/**
 * Synchronous lookups for the Kafka listener. Kafka clients identify topics by name, whereas operations use topic IDs.
 */
import { type NodeId, type TopicId } from '../../../base/id.ts'
import { type RequestOperation, type Resource } from '../security/acl.ts'
import { type ItemError } from './error-code.ts'

/** A partition's leader, with its address on the listener that received the request. */
export interface PartitionLeader {
  readonly leaderEpoch: number
  readonly endpoint: {
    readonly nodeId: NodeId
    readonly host: string
    readonly port: number
    readonly rack: string | null
  }
}

/** Lookups use the node's latest metadata image. */
export interface TopicNames {
  readonly idOf: (name: string) => TopicId | undefined
  readonly nameOf: (id: string) => string | undefined
  /** Returns 0 for a topic that does not exist. */
  readonly partitionCountOf: (name: string) => number
  /** Returns undefined if the partition has no leader, or the leader is fenced or lacks this listener. */
  readonly leaderOf?: (id: TopicId, partition: number) => PartitionLeader | undefined
  /** Returns the IDs of all groups that have configs, regardless of the caller's access. */
  readonly configuredGroups?: () => readonly string[]
  /** Returns the error if the caller is not authorized for the operation. Absent if the caller has full access. */
  readonly rejectionTo?: (operation: RequestOperation, resource: Resource) => ItemError | undefined
  /** Reports to the audit log a denial that is returned without calling a handler. */
  readonly onDenied?: (rejection: ItemError) => void
}
