/**
 * The one union of error codes, in Kafka's names where Kafka has the thing. Each says whether the
 * request was refused (nothing happened) or its outcome is unknown (it may have happened, now or
 * later), and whether the same request may succeed if sent again, after fresh metadata.
 */
import { forSchemaErrors } from './schema-errors.ts'

interface CodeFacts {
  readonly outcome: 'refused' | 'unknown'
  readonly isRetriable: boolean
}

const refused: CodeFacts = { outcome: 'refused', isRetriable: false }
const refusedRetriable: CodeFacts = { outcome: 'refused', isRetriable: true }
const unknown: CodeFacts = { outcome: 'unknown', isRetriable: false }
const unknownRetriable: CodeFacts = { outcome: 'unknown', isRetriable: true }

const facts = {
  UNKNOWN_SERVER_ERROR: unknown,
  ...forSchemaErrors(refused),
  OFFSET_OUT_OF_RANGE: refused,
  CORRUPT_MESSAGE: refusedRetriable,
  UNKNOWN_TOPIC_OR_PARTITION: refusedRetriable,
  LEADER_NOT_AVAILABLE: refusedRetriable,
  NOT_LEADER_OR_FOLLOWER: refusedRetriable,
  /** The outcome is unknown: the records may be committed later. */
  REQUEST_TIMED_OUT: unknownRetriable,
  BROKER_NOT_AVAILABLE: refusedRetriable,
  MESSAGE_TOO_LARGE: refused,
  INVALID_TOPIC_EXCEPTION: refused,
  RECORD_LIST_TOO_LARGE: refused,
  /** The coordinator still reads what was committed before its time. */
  COORDINATOR_LOAD_IN_PROGRESS: refusedRetriable,
  /** No broker can be the coordinator now. */
  COORDINATOR_NOT_AVAILABLE: refusedRetriable,
  NOT_COORDINATOR: refusedRetriable,
  NOT_ENOUGH_REPLICAS: refusedRetriable,
  /** Written by the leader, not yet by enough replicas; the outcome is unknown. */
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: unknownRetriable,
  INVALID_REQUIRED_ACKS: refused,
  CLUSTER_AUTHORIZATION_FAILED: refused,
  TOPIC_AUTHORIZATION_FAILED: refused,
  GROUP_AUTHORIZATION_FAILED: refused,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: refused,
  /** There are no access control lists: `authorizer.class.name` is not set. */
  SECURITY_DISABLED: refused,
  UNSUPPORTED_SASL_MECHANISM: refused,
  /** A login at the wrong time, or on a listener without logins. */
  ILLEGAL_SASL_STATE: refused,
  /** The caller has not logged in, or with a wrong name or password. */
  SASL_AUTHENTICATION_FAILED: refused,
  /** No such user. */
  RESOURCE_NOT_FOUND: refused,
  /** One request changes the same user twice. */
  DUPLICATE_RESOURCE: refused,
  /** The name, or the number of iterations, is none that users may have. */
  UNACCEPTABLE_CREDENTIAL: refused,
  INVALID_TIMESTAMP: refused,
  UNSUPPORTED_VERSION: refused,
  TOPIC_ALREADY_EXISTS: refused,
  INVALID_PARTITIONS: refused,
  INVALID_REPLICATION_FACTOR: refused,
  INVALID_REPLICA_ASSIGNMENT: refused,
  INVALID_CONFIG: refused,
  NOT_CONTROLLER: refusedRetriable,
  INVALID_REQUEST: refused,
  POLICY_VIOLATION: refused,
  /** `delete.topic.enable` is false. */
  TOPIC_DELETION_DISABLED: refused,
  INVALID_RECORD: refused,
  UNSUPPORTED_COMPRESSION_TYPE: refused,
  KAFKA_STORAGE_ERROR: unknownRetriable,
  /** The disk is full or under its reserve; nothing was written. */
  STORAGE_FULL: refusedRetriable,
  FENCED_LEADER_EPOCH: refusedRetriable,
  UNKNOWN_LEADER_EPOCH: refusedRetriable,
  STALE_BROKER_EPOCH: refused,
  BROKER_ID_NOT_REGISTERED: refused,
  DUPLICATE_BROKER_REGISTRATION: refused,
  INCONSISTENT_CLUSTER_ID: refused,
  INCONSISTENT_VOTER_SET: refused,
  INVALID_UPDATE_VERSION: refusedRetriable,
  INELIGIBLE_REPLICA: refused,
  OPERATION_NOT_ATTEMPTED: refusedRetriable,
  PREFERRED_LEADER_NOT_AVAILABLE: refused,
  ELECTION_NOT_NEEDED: refused,
  NO_REASSIGNMENT_IN_PROGRESS: refused,
  UNKNOWN_TOPIC_ID: refusedRetriable,
  INCONSISTENT_TOPIC_ID: refusedRetriable,
  FENCED_REPLICA: refused,
  /** The leader has a newer snapshot of the metadata log by now: fetch again to hear of it. */
  SNAPSHOT_NOT_FOUND: refusedRetriable,
  /**
   * The active controller or the partition's leader lost its role or its store before it knew: the change may
   * be committed.
   */
  UNKNOWN_OUTCOME: unknownRetriable,
  /** A queue of the server is full; nothing happened. */
  THROTTLED: refusedRetriable,
  /** The caller has used up its quota of changes to topics. */
  THROTTLING_QUOTA_EXCEEDED: refusedRetriable,
  /** The node is starting or stopping; nothing happened. */
  NOT_READY: refusedRetriable,
  OUT_OF_ORDER_SEQUENCE_NUMBER: refused,
  INVALID_PRODUCER_EPOCH: refused,
  UNKNOWN_PRODUCER_ID: refused,
  INVALID_GROUP_ID: refused,
  GROUP_ID_NOT_FOUND: refused,
  /** The member left or was removed: it has to join again. */
  UNKNOWN_MEMBER_ID: refused,
  /** A first join of the classic protocol: to be sent again with the id that came with the refusal. */
  MEMBER_ID_REQUIRED: refused,
  ILLEGAL_GENERATION: refused,
  INCONSISTENT_GROUP_PROTOCOL: refused,
  INVALID_SESSION_TIMEOUT: refused,
  /** The member has to join again before it goes on. */
  REBALANCE_IN_PROGRESS: refused,
  GROUP_MAX_SIZE_REACHED: refused,
  /** Another member has the instance id. */
  FENCED_INSTANCE_ID: refused,
  UNRELEASED_INSTANCE_ID: refused,
  /** The member has to let go of its partitions and join again. */
  FENCED_MEMBER_EPOCH: refused,
  /** The member is a step behind: its next heartbeat brings the epoch to try again with. */
  STALE_MEMBER_EPOCH: refused,
  UNSUPPORTED_ASSIGNOR: refused,
  INVALID_REGULAR_EXPRESSION: refused,
  OFFSET_METADATA_TOO_LARGE: refused,
  /** An open transaction is about to change the offset. */
  UNSTABLE_OFFSET_COMMIT: refusedRetriable,
  NON_EMPTY_GROUP: refused,
  GROUP_SUBSCRIBED_TO_TOPIC: refused,
  /** Another producer began under the same transactional id, or its transaction was aborted without it: it is shut out. */
  PRODUCER_FENCED: refused,
  INVALID_TXN_STATE: refused,
  INVALID_PRODUCER_ID_MAPPING: refused,
  INVALID_TRANSACTION_TIMEOUT: refused,
  /** The last transaction of this id is still being ended. */
  CONCURRENT_TRANSACTIONS: refusedRetriable,
  TRANSACTIONAL_ID_NOT_FOUND: refused,
  /** The transaction cannot be committed any more: abort it, then go on. */
  TRANSACTION_ABORTABLE: refused,
} as const satisfies Record<string, CodeFacts>

/** Why a request was not done, or may not have been. */
export type ErrorCode = keyof typeof facts

/** Why one item of a request was not done. */
export interface ItemError {
  readonly code: ErrorCode
  readonly message: string
}

/** Every code, for tables at the edge. */
export const errorCodes = Object.keys(facts) as readonly ErrorCode[]

/** Whether the request certainly did not happen (`refused`) or may have (`unknown`). */
export function outcomeOf(code: ErrorCode): 'refused' | 'unknown' {
  return facts[code].outcome
}

/** Whether the same request may succeed later, after fresh metadata. */
export function isRetriable(code: ErrorCode): boolean {
  return facts[code].isRetriable
}

/** An expected answer that is not success: a value, never thrown. */
export interface Refusal {
  readonly ok: false
  readonly code: ErrorCode
  /** One sentence for people: what, where, why, next step. */
  readonly message: string
}

/** Success with its value, or a refusal. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | Refusal

/** A refusal with its sentence. */
export function refuse(code: ErrorCode, message: string): Refusal {
  return { ok: false, code, message }
}
