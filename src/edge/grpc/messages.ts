/** Messages of the .proto files as proto-loader reads them. Written by scripts/generate-grpc-types.ts (`npm run fix`). */

/** A message as it is written: what is left out has its default. */
export type Written<T> = T extends Buffer
  ? Uint8Array
  : T extends readonly (infer Item)[]
    ? readonly Written<Item>[]
    : T extends object
      ? { readonly [K in keyof T]?: Written<T[K]> }
      : T

/** When a produce request is acknowledged. */
export type Acks = 'ACKS_ALL' | 'ACKS_NONE' | 'ACKS_LEADER'

/** The result of Authenticate. */
export interface AuthenticateAnswer {
  readonly response?: AuthenticateResponse
  readonly refusal?: Refusal
  readonly outcome?: 'response' | 'refusal'
}

/** A SASL message from the client. */
export interface AuthenticateRequest {
  readonly mechanism: string
  readonly session: string
  readonly authBytes: Buffer
}

/** A SASL message from the server. */
export interface AuthenticateResponse {
  readonly authBytes: Buffer
  readonly session: string
  readonly lifetimeMs: number
}

/** A group's committed offset in one partition. */
export interface CommittedPartition {
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  readonly leaderEpoch?: number
  readonly metadata: string
}

/** Error codes. Codes that Kafka defines have Kafka's numbers. Codes from 1000 up are specific to Sluice. */
export type ErrorCode =
  | 'NO_ERROR'
  | 'OFFSET_OUT_OF_RANGE'
  | 'CORRUPT_MESSAGE'
  | 'UNKNOWN_TOPIC_OR_PARTITION'
  | 'LEADER_NOT_AVAILABLE'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'REQUEST_TIMED_OUT'
  | 'BROKER_NOT_AVAILABLE'
  | 'MESSAGE_TOO_LARGE'
  | 'OFFSET_METADATA_TOO_LARGE'
  | 'COORDINATOR_LOAD_IN_PROGRESS'
  | 'COORDINATOR_NOT_AVAILABLE'
  | 'NOT_COORDINATOR'
  | 'INVALID_TOPIC_EXCEPTION'
  | 'RECORD_LIST_TOO_LARGE'
  | 'NOT_ENOUGH_REPLICAS'
  | 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
  | 'INVALID_REQUIRED_ACKS'
  | 'ILLEGAL_GENERATION'
  | 'INCONSISTENT_GROUP_PROTOCOL'
  | 'INVALID_GROUP_ID'
  | 'UNKNOWN_MEMBER_ID'
  | 'INVALID_SESSION_TIMEOUT'
  | 'REBALANCE_IN_PROGRESS'
  | 'TOPIC_AUTHORIZATION_FAILED'
  | 'GROUP_AUTHORIZATION_FAILED'
  | 'CLUSTER_AUTHORIZATION_FAILED'
  | 'INVALID_TIMESTAMP'
  | 'UNSUPPORTED_SASL_MECHANISM'
  | 'ILLEGAL_SASL_STATE'
  | 'UNSUPPORTED_VERSION'
  | 'TOPIC_ALREADY_EXISTS'
  | 'INVALID_PARTITIONS'
  | 'INVALID_REPLICATION_FACTOR'
  | 'INVALID_REPLICA_ASSIGNMENT'
  | 'INVALID_CONFIG'
  | 'NOT_CONTROLLER'
  | 'INVALID_REQUEST'
  | 'POLICY_VIOLATION'
  | 'OUT_OF_ORDER_SEQUENCE_NUMBER'
  | 'INVALID_PRODUCER_EPOCH'
  | 'INVALID_TXN_STATE'
  | 'INVALID_PRODUCER_ID_MAPPING'
  | 'INVALID_TRANSACTION_TIMEOUT'
  | 'CONCURRENT_TRANSACTIONS'
  | 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
  | 'SECURITY_DISABLED'
  | 'OPERATION_NOT_ATTEMPTED'
  | 'KAFKA_STORAGE_ERROR'
  | 'SASL_AUTHENTICATION_FAILED'
  | 'UNKNOWN_PRODUCER_ID'
  | 'NON_EMPTY_GROUP'
  | 'GROUP_ID_NOT_FOUND'
  | 'TOPIC_DELETION_DISABLED'
  | 'FENCED_LEADER_EPOCH'
  | 'UNKNOWN_LEADER_EPOCH'
  | 'UNSUPPORTED_COMPRESSION_TYPE'
  | 'STALE_BROKER_EPOCH'
  | 'MEMBER_ID_REQUIRED'
  | 'PREFERRED_LEADER_NOT_AVAILABLE'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'FENCED_INSTANCE_ID'
  | 'ELECTION_NOT_NEEDED'
  | 'NO_REASSIGNMENT_IN_PROGRESS'
  | 'GROUP_SUBSCRIBED_TO_TOPIC'
  | 'INVALID_RECORD'
  | 'UNSTABLE_OFFSET_COMMIT'
  | 'THROTTLING_QUOTA_EXCEEDED'
  | 'PRODUCER_FENCED'
  | 'RESOURCE_NOT_FOUND'
  | 'DUPLICATE_RESOURCE'
  | 'UNACCEPTABLE_CREDENTIAL'
  | 'INCONSISTENT_VOTER_SET'
  | 'SNAPSHOT_NOT_FOUND'
  | 'INVALID_UPDATE_VERSION'
  | 'UNKNOWN_TOPIC_ID'
  | 'DUPLICATE_BROKER_REGISTRATION'
  | 'BROKER_ID_NOT_REGISTERED'
  | 'INCONSISTENT_TOPIC_ID'
  | 'INCONSISTENT_CLUSTER_ID'
  | 'TRANSACTIONAL_ID_NOT_FOUND'
  | 'INELIGIBLE_REPLICA'
  | 'FENCED_MEMBER_EPOCH'
  | 'UNRELEASED_INSTANCE_ID'
  | 'UNSUPPORTED_ASSIGNOR'
  | 'STALE_MEMBER_EPOCH'
  | 'TRANSACTION_ABORTABLE'
  | 'INVALID_REGULAR_EXPRESSION'
  | 'UNKNOWN_SERVER_ERROR'
  | 'STORAGE_FULL'
  | 'UNKNOWN_OUTCOME'
  | 'THROTTLED'
  | 'NOT_READY'
  | 'FENCED_REPLICA'
  | 'SUBJECT_NOT_FOUND'
  | 'SCHEMA_VERSION_NOT_FOUND'
  | 'SCHEMA_NOT_FOUND'
  | 'SUBJECT_SOFT_DELETED'
  | 'SUBJECT_NOT_SOFT_DELETED'
  | 'SCHEMA_VERSION_SOFT_DELETED'
  | 'SCHEMA_VERSION_NOT_SOFT_DELETED'
  | 'INCOMPATIBLE_SCHEMA'
  | 'INVALID_SCHEMA'
  | 'SCHEMA_OPERATION_NOT_PERMITTED'
  | 'SCHEMA_IS_REFERENCED'
  | 'INVALID_SUBJECT'
  | 'SCHEMA_REGISTRY_OFF'

/** Why there is no answer. */
export interface ErrorResponse {
  readonly errorCode: number
  readonly errorMessage: string
}

/** Numbers of extensions. */
export interface ExtensionNumberResponse {
  readonly baseTypeName: string
  readonly extensionNumber: readonly number[]
}

/** An extension of a type. */
export interface ExtensionRequest {
  readonly containingType: string
  readonly extensionNumber: number
}

/** Offsets to read. */
export interface FetchOffsetsRequest {
  readonly groupId: string
  readonly member: GroupMemberClaim | null
  readonly all: boolean
  readonly partitions: readonly PartitionPlace[]
  readonly isStableRequired: boolean
}

/** A group's committed offset in one partition. */
export interface FetchedOffset {
  readonly topicId: string
  readonly partition: number
  readonly error: Refusal | null
  readonly offset?: number
  readonly leaderEpoch?: number
  readonly metadata: string
}

/** Files. */
export interface FileDescriptorResponse {
  readonly fileDescriptorProto: readonly Buffer[]
}

/** The member that commits or fetches offsets. */
export interface GroupMemberClaim {
  readonly memberId: string
  readonly memberEpoch: number
  readonly instanceId?: string
}

/** Asks about a service. */
export interface HealthCheckRequest {
  readonly service: string
}

/** Whether it is served. */
export interface HealthCheckResponse {
  readonly status: ServingStatus
}

/** The isolation level of a consumer. */
export type Isolation = 'ISOLATION_COMMITTED' | 'ISOLATION_UNCOMMITTED'

/** Services. */
export interface ListServiceResponse {
  readonly service: readonly ServiceResponse[]
}

/** Requests cluster metadata. */
export interface MetadataRequest {
  readonly scope: TopicScope
  readonly names: readonly string[]
  readonly createsNothing: boolean
}

/** A named position in a log. */
export type OffsetPosition =
  | 'OFFSET_POSITION_UNSPECIFIED'
  | 'OFFSET_POSITION_EARLIEST'
  | 'OFFSET_POSITION_LATEST'
  | 'OFFSET_POSITION_MAX_TIMESTAMP'

/** An offset query for one partition. */
export interface OffsetQuestion {
  readonly topicId: string
  readonly partition: number
  readonly position?: OffsetPosition
  readonly atTimeMs?: number
  readonly leaderEpoch?: number
  readonly question?: 'position' | 'atTimeMs'
}

/** Whether a failed request may have taken effect. */
export type Outcome = 'OUTCOME_UNSPECIFIED' | 'OUTCOME_REFUSED' | 'OUTCOME_UNKNOWN'

/** How much to delete of one partition. */
export interface PartitionDeletion {
  readonly topicId: string
  readonly partition: number
  readonly beforeOffset: number
}

/** One partition. */
export interface PartitionPlace {
  readonly topicId: string
  readonly partition: number
}

/** A header of a record. */
export interface PlainHeader {
  readonly name: string
  readonly valueBytes?: Buffer
  readonly valueText?: string
  readonly value?: 'valueBytes' | 'valueText'
}

/** An individual record, outside any batch. */
export interface PlainRecord {
  readonly keyBytes?: Buffer
  readonly keyText?: string
  readonly valueBytes?: Buffer
  readonly valueText?: string
  readonly headers: readonly PlainHeader[]
  readonly timestampMs?: number
  readonly key?: 'keyBytes' | 'keyText'
  readonly value?: 'valueBytes' | 'valueText'
}

/** The result of Publish. */
export interface PublishAnswer {
  readonly response?: PublishResponse
  readonly refusal?: Refusal
  readonly outcome?: 'response' | 'refusal'
}

/** Records for one topic. If no partition is given, keyed records are partitioned with Kafka's partitioner, and all records without a key go to one random partition. */
export interface PublishRequest {
  readonly topic: string
  readonly partition?: number
  readonly records: readonly PlainRecord[]
  readonly acks: Acks
}

/** The partitions and offsets of the published records. */
export interface PublishResponse {
  readonly records: readonly PublishedRecord[]
}

/** The partition and offset of one record. */
export interface PublishedRecord {
  readonly partition: number
  readonly offset: number
}

/** The target replicas of one partition. Replaces any reassignment in progress. */
export interface ReassignmentWish {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  readonly cancels: boolean
}

/** An error response: a request, or one item of it, failed or has an unknown outcome. */
export interface Refusal {
  readonly code: ErrorCode
  readonly outcome: Outcome
  readonly message: string
}

/** A question. */
export interface ServerReflectionRequest {
  readonly host: string
  readonly fileByFilename?: string
  readonly fileContainingSymbol?: string
  readonly fileContainingExtension?: ExtensionRequest
  readonly allExtensionNumbersOfType?: string
  readonly listServices?: string
  readonly messageRequest?:
    | 'fileByFilename'
    | 'fileContainingSymbol'
    | 'fileContainingExtension'
    | 'allExtensionNumbersOfType'
    | 'listServices'
}

/** An answer. */
export interface ServerReflectionResponse {
  readonly validHost: string
  readonly originalRequest: ServerReflectionRequest | null
  readonly fileDescriptorResponse?: FileDescriptorResponse
  readonly allExtensionNumbersResponse?: ExtensionNumberResponse
  readonly listServicesResponse?: ListServiceResponse
  readonly errorResponse?: ErrorResponse
  readonly messageResponse?:
    | 'fileDescriptorResponse'
    | 'allExtensionNumbersResponse'
    | 'listServicesResponse'
    | 'errorResponse'
}

/** A service. */
export interface ServiceResponse {
  readonly name: string
}

/** The state of a service. */
export type ServingStatus = 'UNKNOWN' | 'SERVING' | 'NOT_SERVING' | 'SERVICE_UNKNOWN'

/** The member's epoch and, when they changed, its tasks. */
export interface StreamsGroupHeartbeatResponse {
  readonly memberId: string
  readonly memberEpoch: number
  readonly heartbeatIntervalMs: number
  readonly statuses: readonly StreamsStatus[]
  readonly assignment: TaskSets | null
  readonly recoveryLagMax: number
  readonly sessionTimeoutMs?: number
  readonly repeatFor?: number
}

/** Something that keeps tasks from running, or that the member has to do something about. */
export interface StreamsStatus {
  readonly type: string
  readonly detail: string
}

/** One item of the Subscribe response stream. */
export interface SubscribeAnswer {
  readonly record?: SubscribedRecord
  readonly refusal?: Refusal
  readonly item?: 'record' | 'refusal'
}

/** The partitions and range to read. Without a start position, reading begins at the end of each partition. */
export interface SubscribeRequest {
  readonly topic: string
  readonly partitions: readonly number[]
  readonly from?: OffsetPosition
  readonly fromOffset?: number
  readonly fromTimeMs?: number
  readonly recordCountMax: number
  readonly untilEnd: boolean
  readonly isolation: Isolation
  readonly asText: boolean
  readonly start?: 'from' | 'fromOffset' | 'fromTimeMs'
}

/** A record with its partition and offset. */
export interface SubscribedRecord {
  readonly partition: number
  readonly offset: number
  readonly record: PlainRecord | null
}

/** Tasks of one subtopology. */
export interface TaskList {
  readonly subtopologyId: string
  readonly partitions: readonly number[]
}

/** A member's tasks, by role. */
export interface TaskSets {
  readonly active: readonly TaskList[]
  readonly standby: readonly TaskList[]
  readonly warmup: readonly TaskList[]
}

/** Which topics a description covers. */
export type TopicScope = 'TOPIC_SCOPE_ALL' | 'TOPIC_SCOPE_NONE' | 'TOPIC_SCOPE_NAMED'
