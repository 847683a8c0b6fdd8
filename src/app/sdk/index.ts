/** The package's main entry point: every public export of the client SDK. */
export { Client, type Logger, type SdkClientOptions as ClientOptions } from './client.ts'
export { type TlsOptions } from './client-tls.ts'
export {
  type RelatedTopic,
  type TopicDependents,
} from '../../cluster/ownership/core/topic-state.ts'
export { type Admin } from '../../client/admin/admin.ts'
export {
  type CreatedTopic,
  type CreatePartitionsOptions,
  type DeletedPartition,
  type DeleteTopicOptions,
  type ElectedPartition,
  type ElectLeadersOptions,
  type ListOffsetsOptions,
  type NewTopicOptions,
  type PartitionDetail,
  type PartitionOffset,
  type RecordDeletion,
  type TopicDetail,
  type TopicSummary,
  type VoterOptions,
} from '../../client/admin/admin-types.ts'
export {
  type BrokerDetail,
  type ClusterDetail,
  type LogDirDetail,
  type ScrubDetail,
} from '../../client/admin/admin-types.ts'
export {
  type ListOptions,
  type UnresponsiveBroker,
} from '../../client/cluster/request-all-brokers.ts'
export { type ConsumedRecord, type RecordBatch } from '../../client/consumer/consumed-record.ts'
export {
  type BatchOptions,
  type Consumer,
  type ConsumerOptions,
  type StartFrom,
  type SubscribeOptions,
  type TopicPartition,
} from '../../client/consumer/consumer.ts'
export {
  SluiceError,
  type ClientErrorCode,
  type SluiceErrorCode,
  type SluiceErrorDetails,
} from '../../client/errors.ts'
export {
  type GroupAdmin,
  type GroupDetail,
  type GroupMember,
  type GroupOffsetTarget,
  type GroupProgress,
  type GroupTask,
  type ResetOffset,
  type ResetOffsetsOptions,
  type SharedProgress,
} from '../../client/admin/group-admin.ts'
export {
  type GroupBatchOptions,
  type GroupConsumer,
  type GroupSubscribeOptions,
} from '../../client/group/group-consumer.ts'
export { type GroupConsumerOptions, type GroupEvent } from '../../client/group/group-options.ts'
export {
  type HandlerContext,
  type RecordHandler,
  type RunOptions,
  type TransactionalHandler,
  type TransactionalRunOptions,
} from '../../client/group/run-options.ts'
export {
  type AttemptInfo,
  type FailureAction,
  type HandledRecord,
} from '../../client/handler/options.ts'
export {
  type FailurePolicy,
  type FailurePolicyOptions,
} from '../../client/consumer/failure-policy.ts'
export { classifyError, type ErrorClass } from '../../client/handler/error-classification.ts'
export { partitionOfKey } from '../../client/core/murmur2.ts'
export { RetryAfterError } from '../../client/handler/retry-policy.ts'
export type {
  BrokerHealth,
  DutyHealth,
  HandshakeProblem,
  HealthProblem,
  RestorePointSummary,
} from '../../protocol/core/api/health.ts'
export type { MirrorDifference } from '../../protocol/core/api/mirror-state.ts'
export { type AclAdmin, type NewAcl, type UserAdmin } from '../../client/admin/security-admin.ts'
export { type Producer } from '../../client/producer/producer.ts'
export {
  type CallOptions,
  type HeadersInput,
  type DelayedRecord,
  type ProducerOptions,
  type ProducerRecord,
  type ScheduledResult,
  type SendResult,
} from '../../client/records.ts'
export {
  type ReassignmentResult,
  type NewReassignment,
  type Reassignment,
  type ReassignmentAdmin,
} from '../../client/admin/reassignment-admin.ts'
export {
  type OwnedQuotas,
  type QuotaAdmin,
  type QuotaOwner,
  type Quotas,
} from '../../client/admin/quota-admin.ts'
export { type ScheduledBacklog } from '../../client/client-hooks.ts'
export { type Transaction } from '../../client/producer/transaction.ts'
export { type TransactionAdmin } from '../../client/admin/transaction-admin.ts'
export { type Serde, type Windowed } from '../../base/serde.ts'
export { type StandardSchema } from '../../client/validated-json.ts'
export { headerText } from '../../client/header-text.ts'
export {
  topic,
  type TopicHandle,
  type TopicSerdes,
  type NamedTopic,
  type PartitionRef,
} from '../../client/topic-handle.ts'
export { type AddedHeaders, type HandleMessage, type SendMessage } from '../../ports/diagnostics.ts'
export {
  type BrokerEpoch,
  type ClusterId,
  type DirectoryId,
  type Epoch,
  type NodeId,
  type Offset,
  type PartitionEpoch,
  type PartitionIndex,
  type TopicId,
} from '../../base/id.ts'
export { type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
export { type GroupState, type GroupType } from '../../protocol/core/api/consumer-groups.ts'
export { type ErrorCode, type ItemError } from '../../protocol/core/api/error-code.ts'
export { type ExplainRequest } from '../../protocol/core/api/explain.ts'
export { type Isolation } from '../../protocol/core/api/fetch.ts'
export { type OffsetSpec } from '../../protocol/core/api/list-offsets.ts'
export { type Acks } from '../../protocol/core/api/produce.ts'
export { type ListTransactionsRequest } from '../../protocol/core/api/transactions.ts'
export { type ClientQuotaKey, type QuotaKey } from '../../config/client-quotas.ts'
export { type RecordHeader } from '../../protocol/core/record/batch-writer.ts'
export { type Acl, type AclFilter } from '../../protocol/core/security/acl.ts'
export { type LogLevel } from '../../ports/telemetry.ts'
export * from '../../features/exports.ts'
