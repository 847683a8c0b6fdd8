/** The package's main entry point: every public export of the client SDK. */
export { Client, type Logger, type SdkClientOptions as ClientOptions } from './client.ts'
export { type TlsOptions } from './client-tls.ts'
export { type RelatedTopic, type TopicDependents } from '../../core/ownership/topic-state.ts'
export { type Admin } from '../../engine/client/admin/admin.ts'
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
} from '../../engine/client/admin/admin-types.ts'
export {
  type BrokerDetail,
  type ClusterDetail,
  type LogDirDetail,
  type ScrubDetail,
} from '../../engine/client/admin/cluster-details.ts'
export {
  type ListOptions,
  type UnresponsiveBroker,
} from '../../engine/client/cluster/request-all-brokers.ts'
export {
  type ConsumedRecord,
  type RecordBatch,
} from '../../engine/client/consumer/consumed-record.ts'
export {
  type BatchOptions,
  type Consumer,
  type ConsumerOptions,
  type StartFrom,
  type SubscribeOptions,
  type TopicPartition,
} from '../../engine/client/consumer/consumer.ts'
export {
  SluiceError,
  type ClientErrorCode,
  type SluiceErrorCode,
  type SluiceErrorDetails,
} from '../../engine/client/errors.ts'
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
} from '../../engine/client/admin/group-admin.ts'
export {
  type GroupBatchOptions,
  type GroupConsumer,
  type GroupSubscribeOptions,
} from '../../engine/client/group/group-consumer.ts'
export {
  type GroupConsumerOptions,
  type GroupEvent,
} from '../../engine/client/group/group-options.ts'
export {
  type HandlerContext,
  type RecordHandler,
  type RunOptions,
  type TransactionalHandler,
  type TransactionalRunOptions,
} from '../../engine/client/group/run-options.ts'
export {
  type AttemptInfo,
  type FailureAction,
  type HandledRecord,
} from '../../engine/client/handler/options.ts'
export {
  type FailurePolicy,
  type FailurePolicyOptions,
} from '../../engine/client/consumer/failure-policy.ts'
export { classifyError, type ErrorClass } from '../../engine/client/handler/error-classification.ts'
export { partitionOfKey } from '../../core/client/murmur2.ts'
export { RetryAfterError } from '../../engine/client/handler/retry-after.ts'
export {
  type MirrorAdmin,
  type MirrorSelector,
  type NewMirror,
  type PromoteOptions,
} from '../../engine/client/admin/mirror-admin.ts'
export type {
  BrokerHealth,
  DutyHealth,
  HandshakeProblem,
  HealthProblem,
  RestorePointSummary,
} from '../../core/api/health.ts'
export type { TableAdmin } from '../../engine/client/admin/table-admin.ts'
export type {
  TableContents,
  TableDescription,
  TablePartition,
  TableState,
} from '../../core/api/tables.ts'
export type { MirrorDifference } from '../../core/api/mirrors.ts'
export type { PromotionResult } from '../../core/mirror/promotion-result.ts'
export {
  type AclAdmin,
  type NewAcl,
  type UserAdmin,
} from '../../engine/client/admin/security-admin.ts'
export { type Producer } from '../../engine/client/producer/producer.ts'
export { type AddedJob } from '../../engine/client/queue/jobs/added-job.ts'
export { type JobQueue } from '../../engine/client/queue/jobs/job-queue.ts'
export {
  type AddJobOptions,
  type JobDetails,
  type JobQueueOptions,
  type JobSchedule,
  type JobWorker,
  type RetryOptions,
  type RunningJob,
  type WorkOptions,
} from '../../engine/client/queue/jobs/job-queue-types.ts'
export { withPriority } from '../../engine/client/queue/worker/priorities.ts'
export { type Queue } from '../../engine/client/queue/worker/queue.ts'
export {
  type QueueContext,
  type QueuedRecord,
  type QueueHandler,
  type QueueOptions,
  type QueueRunOptions,
  type ResultContext,
  type ResultOptions,
} from '../../engine/client/queue/worker/queue-options.ts'
export {
  type CallOptions,
  type HeadersInput,
  type DelayedRecord,
  type ProducerOptions,
  type ProducerRecord,
  type ScheduledResult,
  type SendResult,
} from '../../engine/client/records.ts'
export {
  type ReassignmentResult,
  type NewReassignment,
  type Reassignment,
  type ReassignmentAdmin,
} from '../../engine/client/admin/reassignment-admin.ts'
export {
  type OwnedQuotas,
  type QuotaAdmin,
  type QuotaOwner,
  type Quotas,
} from '../../engine/client/admin/quota-admin.ts'
export {
  type ChangeOptions,
  type DeduplicatedRecord,
  type ScheduledAdmin,
  type ScheduledCounts,
  type ScheduledRecord,
} from '../../engine/client/queue/schedules/scheduled-admin.ts'
export {
  type ChangedSchedule,
  type ScheduleRun,
  type ScheduleDetails,
  type Schedule,
  type ScheduleAdmin,
  type ScheduleChangeOptions,
  type ScheduleUpsertOptions,
  type ScheduleInput,
} from '../../engine/client/queue/schedules/schedule-admin.ts'
export {
  type DeadLetter,
  type DeadLetterAdmin,
  type DeadLetterSelector,
  type DeadLetterList,
  type DeadLetterRetryOptions,
  type DeadLetterRetryResult,
} from '../../engine/client/queue/admin/dead-letter-admin.ts'
export {
  type PurgedQueue,
  type PurgeOptions,
  type QueueAdmin,
} from '../../engine/client/queue/admin/queue-admin.ts'
export { type QueueLimitChanges } from '../../engine/client/queue/admin/queue-limit-configs.ts'
export { type QueueLimits } from '../../core/config/settings/queue-limits.ts'
export {
  type CancelJobOptions,
  type CancelledJob,
  type GetJobOptions,
  type JobCountOptions,
  type JobCounts,
  type JobInfo,
  type JobListOptions,
  type JobOptions,
  type RetriedJob,
  type RetryJobOptions,
  type JobState,
} from '../../engine/client/queue/admin/job-types.ts'
export { type ScheduledBacklog } from '../../engine/client/queue/schedules/scheduled-backlog.ts'
export { type Transaction } from '../../engine/client/producer/transaction.ts'
export { type TransactionAdmin } from '../../engine/client/admin/transaction-admin.ts'
export { type Serde, type Windowed } from '../../base/serde.ts'
export { type StandardSchema } from '../../engine/client/validated-json.ts'
export { headerText } from '../../engine/client/header-text.ts'
export {
  type AvroOptions,
  type JsonSchemaOptions,
  type ProtobufOptions,
  type SchemaOptions,
  type ValidatorOptions,
  serde,
} from './serde.ts'
export { type AvroValue, type JsonOf, type JsonSchemaValue } from './schema-types.ts'
export { type WriterSchema } from '../../engine/ports/schema-codec.ts'
export { type RegistryOptions } from '../../engine/client/schemas/schema-serde.ts'
export {
  type NewSchema,
  type SchemaAdmin,
  type SchemaRegistryDescription,
} from '../../engine/client/schemas/schema-admin.ts'
export {
  type CompatibilityLevel,
  type SchemaImport,
  type SchemaReference,
  type SchemaSettings,
  type SchemaText,
  type SubjectVersion,
} from '../../core/api/schemas.ts'
export {
  topic,
  type TopicHandle,
  type TopicSerdes,
  type NamedTopic,
  type PartitionRef,
} from '../../engine/client/topic-handle.ts'
export {
  type AddedHeaders,
  type HandleMessage,
  type SendMessage,
} from '../../engine/ports/diagnostics.ts'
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
export { type ConfigResource } from '../../core/api/cluster-admin.ts'
export { type GroupState, type GroupType } from '../../core/api/consumer-groups.ts'
export { type ErrorCode, type ItemError } from '../../core/api/error-code.ts'
export { type ExplainRequest } from '../../core/api/explain.ts'
export { type Isolation } from '../../core/api/fetch.ts'
export { type OffsetSpec } from '../../core/api/list-offsets.ts'
export { type Acks } from '../../core/api/produce.ts'
export { type ListTransactionsRequest } from '../../core/api/transactions.ts'
export { type ClientQuotaKey, type QuotaKey } from '../../core/config/client-quotas.ts'
export { type RecordHeader } from '../../core/record/batch-writer.ts'
export { type Acl, type AclFilter } from '../../core/security/acl.ts'
export { type LogLevel } from '../../engine/ports/telemetry.ts'
