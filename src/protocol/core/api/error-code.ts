/**
 * All error codes, with Kafka's names where Kafka has the same error. Each code records whether the request was
 * rejected or its outcome is unknown, and whether a retry may succeed. The comment on a code becomes its entry in the
 * error reference (`scripts/docs/errors.ts`).
 */
import { forSchemaErrors } from './schema-errors.ts'

interface CodeInfo {
  readonly outcome: 'refused' | 'unknown'
  readonly isRetriable: boolean
}

const rejected: CodeInfo = { outcome: 'refused', isRetriable: false }
const rejectedRetriable: CodeInfo = { outcome: 'refused', isRetriable: true }
const unknown: CodeInfo = { outcome: 'unknown', isRetriable: false }
const unknownRetriable: CodeInfo = { outcome: 'unknown', isRetriable: true }

const codeInfo = {
  /** The server failed unexpectedly. The message and the node's log give the cause. */
  UNKNOWN_SERVER_ERROR: unknown,
  ...forSchemaErrors(rejected),
  /** The offset is before the log start offset or after the log end offset, usually because retention deleted it. */
  OFFSET_OUT_OF_RANGE: rejected,
  /** A record batch failed its checksum or is malformed. */
  CORRUPT_MESSAGE: rejectedRetriable,
  /** The topic or partition does not exist, or this broker has not learned of it yet. Topics are not created automatically by default. */
  UNKNOWN_TOPIC_OR_PARTITION: rejectedRetriable,
  /** The partition has no leader, usually during a failover. If it persists, run `sluice doctor`. */
  LEADER_NOT_AVAILABLE: rejectedRetriable,
  /** This broker does not lead the partition. Clients refresh their metadata and retry. */
  NOT_LEADER_OR_FOLLOWER: rejectedRetriable,
  /** The broker did not complete the request in time. Produced records may still be committed later. */
  REQUEST_TIMED_OUT: unknownRetriable,
  /** A broker that the request needs is down or cannot be reached. */
  BROKER_NOT_AVAILABLE: rejectedRetriable,
  /** The record batch is larger than the topic's `max.message.bytes` or a request limit. */
  MESSAGE_TOO_LARGE: rejected,
  /** The topic name is invalid, or the operation is not allowed on this topic. */
  INVALID_TOPIC_EXCEPTION: rejected,
  /** Kafka's error for a batch that is larger than a segment. Sluice brokers do not return it. */
  RECORD_LIST_TOO_LARGE: rejected,
  /** The coordinator is still loading its state after a failover. */
  COORDINATOR_LOAD_IN_PROGRESS: rejectedRetriable,
  /** No broker can act as the coordinator, because its internal topic partition is missing, has no leader or has too few in-sync replicas. */
  COORDINATOR_NOT_AVAILABLE: rejectedRetriable,
  /** This broker is not the coordinator of the group or transactional ID. Clients find the coordinator again and retry. */
  NOT_COORDINATOR: rejectedRetriable,
  /** The ISR is smaller than `min.insync.replicas`, so a write with `acks=all` was rejected. Bring the missing brokers back. */
  NOT_ENOUGH_REPLICAS: rejectedRetriable,
  /** The leader appended the records, but the ISR fell below `min.insync.replicas` before they were committed. */
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: unknownRetriable,
  /** `acks` is not 0, 1 or all. */
  INVALID_REQUIRED_ACKS: rejected,
  /** The principal lacks an ACL on the cluster resource. */
  CLUSTER_AUTHORIZATION_FAILED: rejected,
  /** The principal lacks an ACL on the topic. */
  TOPIC_AUTHORIZATION_FAILED: rejected,
  /** The principal lacks an ACL on the group. */
  GROUP_AUTHORIZATION_FAILED: rejected,
  /** The principal lacks an ACL on the transactional ID. */
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: rejected,
  /** ACLs cannot be managed because `authorizer.class.name` is not set. */
  SECURITY_DISABLED: rejected,
  /** The SASL mechanism is not in `sasl.enabled.mechanisms`. */
  UNSUPPORTED_SASL_MECHANISM: rejected,
  /** A SASL request arrived out of order, or on a listener without SASL. */
  ILLEGAL_SASL_STATE: rejected,
  /** The client did not authenticate, or its credentials are wrong or expired. */
  SASL_AUTHENTICATION_FAILED: rejected,
  /** The user or other named resource does not exist. */
  RESOURCE_NOT_FOUND: rejected,
  /** One request changes the same user twice. */
  DUPLICATE_RESOURCE: rejected,
  /** The user name or the SCRAM iteration count is not allowed. */
  UNACCEPTABLE_CREDENTIAL: rejected,
  /** A record's timestamp is outside `message.timestamp.after.max.ms` or `message.timestamp.before.max.ms`. */
  INVALID_TIMESTAMP: rejected,
  /** The node does not support this request version, or the feature needs a higher `metadata.version` (`sluice features upgrade`). */
  UNSUPPORTED_VERSION: rejected,
  /** A topic with this name exists. */
  TOPIC_ALREADY_EXISTS: rejected,
  /** The partition count is out of range, or is not higher than the topic's current count. */
  INVALID_PARTITIONS: rejected,
  /** The replication factor is below 1 or above the number of available brokers. */
  INVALID_REPLICATION_FACTOR: rejected,
  /** The replica assignment names unknown or duplicate brokers, or is otherwise inconsistent. */
  INVALID_REPLICA_ASSIGNMENT: rejected,
  /** A setting is unknown, has an invalid value, or cannot be changed at run time. */
  INVALID_CONFIG: rejected,
  /** There is no active controller, or this node is not it. If it persists, run `sluice quorum status`. */
  NOT_CONTROLLER: rejectedRetriable,
  /** The request is malformed, contradicts itself or exceeds a limit. The message names the field. */
  INVALID_REQUEST: rejected,
  /** The request breaks a rule of the cluster, such as a write to a read-only mirror topic. The message names the rule. */
  POLICY_VIOLATION: rejected,
  /** `delete.topic.enable` is false. */
  TOPIC_DELETION_DISABLED: rejected,
  /** A record is not valid for the topic: for example, it has no key in a compacted topic, or fails schema validation. */
  INVALID_RECORD: rejected,
  /** The compression codec is not available on the broker, or not allowed in this request version. */
  UNSUPPORTED_COMPRESSION_TYPE: rejected,
  /** A log directory or the object store failed. `sluice doctor` names it. */
  KAFKA_STORAGE_ERROR: unknownRetriable,
  /** The disk is full or below `log.dir.reserve.bytes`. Nothing was written. */
  STORAGE_FULL: rejectedRetriable,
  /** The request has an older leader epoch than the broker. Clients refresh their metadata and retry. */
  FENCED_LEADER_EPOCH: rejectedRetriable,
  /** The request has a newer leader epoch than the broker has seen yet. */
  UNKNOWN_LEADER_EPOCH: rejectedRetriable,
  /** The request is from an earlier registration of the broker. */
  STALE_BROKER_EPOCH: rejected,
  /** No broker with this ID is registered. */
  BROKER_ID_NOT_REGISTERED: rejected,
  /** Another running broker has the same `node.id`. */
  DUPLICATE_BROKER_REGISTRATION: rejected,
  /** The node was formatted for a different cluster. */
  INCONSISTENT_CLUSTER_ID: rejected,
  /** The sender or recipient of a quorum request is not the expected voter. */
  INCONSISTENT_VOTER_SET: rejected,
  /** The partition changed since the leader read its state, or the requested feature level is not allowed. */
  INVALID_UPDATE_VERSION: rejectedRetriable,
  /** The replica cannot join the ISR, because its broker is fenced, shutting down or has restarted. */
  INELIGIBLE_REPLICA: rejected,
  /** The item was skipped because another item of the request failed. */
  OPERATION_NOT_ATTEMPTED: rejectedRetriable,
  /** The preferred replica is down or not in sync, so it cannot become leader. */
  PREFERRED_LEADER_NOT_AVAILABLE: rejected,
  /** The partition already has the requested kind of leader. */
  ELECTION_NOT_NEEDED: rejected,
  /** The partition has no reassignment to cancel. */
  NO_REASSIGNMENT_IN_PROGRESS: rejected,
  /** No topic has this ID: it was deleted, or this broker has not learned of it yet. */
  UNKNOWN_TOPIC_ID: rejectedRetriable,
  /** The topic name now belongs to a different topic ID, because the topic was recreated. */
  INCONSISTENT_TOPIC_ID: rejectedRetriable,
  /** The fetching replica belongs to an earlier registration of its broker. */
  FENCED_REPLICA: rejected,
  /** The quorum leader has replaced this metadata snapshot with a newer one. The follower fetches again. */
  SNAPSHOT_NOT_FOUND: rejectedRetriable,
  /** The controller or partition leader lost its role or its storage before the result was known. The change may have been committed. */
  UNKNOWN_OUTCOME: unknownRetriable,
  /** A queue on the server is full. Retry after a backoff. */
  THROTTLED: rejectedRetriable,
  /** The client has exceeded its `controller_mutation_rate` quota. */
  THROTTLING_QUOTA_EXCEEDED: rejectedRetriable,
  /** The node is starting, shutting down or cut off from the controller quorum. Clients try another broker. */
  NOT_READY: rejectedRetriable,
  /** An idempotent producer's batch does not follow its previous one. */
  OUT_OF_ORDER_SEQUENCE_NUMBER: rejected,
  /** The producer's epoch is stale: its transaction was aborted, or a newer instance has fenced it. */
  INVALID_PRODUCER_EPOCH: rejected,
  /** Kafka's error for a producer ID that a partition has no state for. Sluice brokers do not return it. */
  UNKNOWN_PRODUCER_ID: rejected,
  /** The group ID is empty or invalid. */
  INVALID_GROUP_ID: rejected,
  /** The group does not exist, or is of another type. */
  GROUP_ID_NOT_FOUND: rejected,
  /** The member left the group or was removed. It must join again. */
  UNKNOWN_MEMBER_ID: rejected,
  /** First join of the classic protocol: the client repeats the request with the member ID in the response. */
  MEMBER_ID_REQUIRED: rejected,
  /** The member's generation is stale because the classic group has rebalanced. It must join again. */
  ILLEGAL_GENERATION: rejected,
  /** The member's protocol type or assignors do not match the group's. */
  INCONSISTENT_GROUP_PROTOCOL: rejected,
  /** The session timeout is outside `group.min.session.timeout.ms` and `group.max.session.timeout.ms`. */
  INVALID_SESSION_TIMEOUT: rejected,
  /** The classic group is rebalancing. The member must join again. */
  REBALANCE_IN_PROGRESS: rejected,
  /** The group has `group.max.size` members. */
  GROUP_MAX_SIZE_REACHED: rejected,
  /** Another static member has joined with the same instance ID. */
  FENCED_INSTANCE_ID: rejected,
  /** The instance ID is still in use by a member that has not left. */
  UNRELEASED_INSTANCE_ID: rejected,
  /** The member's epoch is invalid. It must release its partitions and join again. */
  FENCED_MEMBER_EPOCH: rejected,
  /** The member's epoch is one behind. It can retry with the epoch of its next heartbeat. */
  STALE_MEMBER_EPOCH: rejected,
  /** The coordinator has no assignor with this name. */
  UNSUPPORTED_ASSIGNOR: rejected,
  /** The subscription pattern is not a supported regular expression. */
  INVALID_REGULAR_EXPRESSION: rejected,
  /** The metadata of an offset commit is longer than `offset.metadata.max.bytes`. */
  OFFSET_METADATA_TOO_LARGE: rejected,
  /** An open transaction has a pending commit for this offset. */
  UNSTABLE_OFFSET_COMMIT: rejectedRetriable,
  /** The operation needs a group without members. Stop its consumers first. */
  NON_EMPTY_GROUP: rejected,
  /** The offsets cannot be deleted while the group is subscribed to the topic. */
  GROUP_SUBSCRIBED_TO_TOPIC: rejected,
  /** A newer producer with the same transactional ID has started, or the transaction was aborted by a timeout or an operator. */
  PRODUCER_FENCED: rejected,
  /** The operation is not allowed in the transaction's current state. */
  INVALID_TXN_STATE: rejected,
  /** The producer ID does not belong to this transactional ID, for example because the transactional ID has expired. */
  INVALID_PRODUCER_ID_MAPPING: rejected,
  /** The transaction timeout is not positive, or exceeds `transaction.max.timeout.ms`. */
  INVALID_TRANSACTION_TIMEOUT: rejected,
  /** The previous transaction of this transactional ID is still completing. */
  CONCURRENT_TRANSACTIONS: rejectedRetriable,
  /** The transactional ID does not exist. */
  TRANSACTIONAL_ID_NOT_FOUND: rejected,
  /** The transaction can no longer commit. Abort it and start a new one. */
  TRANSACTION_ABORTABLE: rejected,
} as const satisfies Record<string, CodeInfo>

/** Why a request failed. */
export type ErrorCode = keyof typeof codeInfo

/** The error for one item of a request. */
export interface ItemError {
  /** Identifies the error. Match on this, not on the message. */
  readonly code: ErrorCode
  /** Human-readable description. */
  readonly message: string
}

/** All error codes, for the protocol mappings. */
export const errorCodes = Object.keys(codeInfo) as readonly ErrorCode[]

/** Returns `refused` if the request certainly had no effect, and `unknown` if it may have taken effect. */
export function outcomeOf(code: ErrorCode): 'refused' | 'unknown' {
  return codeInfo[code].outcome
}

/** Returns true if the same request may succeed later, possibly after a metadata refresh. */
export function isRetriable(code: ErrorCode): boolean {
  return codeInfo[code].isRetriable
}

/** An error response. It is returned as a value, never thrown. */
export interface Rejection {
  readonly ok: false
  readonly code: ErrorCode
  /** A human-readable message: what failed, where, why, and what to do next. */
  readonly message: string
}

/** Either a value or a rejection. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | Rejection

export function reject(code: ErrorCode, message: string): Rejection {
  return { ok: false, code, message }
}
