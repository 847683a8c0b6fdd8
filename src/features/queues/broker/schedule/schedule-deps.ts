/** The broker components on which scheduled delivery depends. `queue-service.ts` provides them. */
import { type TopicId } from '../../../../base/id.ts'
import { type Authorizer } from '../../../../cluster/access/core/authorizer.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type NodeConfigContext } from '../../../../config/effective-config.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type DescribeJobsRequest, type DescribeJobsResponse } from '../../core/api/jobs.ts'
import { type Rival } from '../../core/schedule/deduplication.ts'
import { EntryValidator, type ValidationContext } from '../../core/schedule/entry-validator.ts'
import { type MayBeUnfinished } from '../../core/schedule/receipt-expiry.ts'
import { type JobLocation } from '../../core/schedule/repeating/repeating.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { type Notifier } from '../../../../runtime/notifier.ts'
import { type Lifecycle } from '../../../../runtime/lifecycle.ts'
import { type LeaderCalls } from '../../../../log/state-machine/leader-calls.ts'
import { type ReplicaLog } from '../../../../log/state-machine/replica-log.ts'
import { type SchemaLookups } from '../../../../log/broker/broker-services.ts'

export interface ScheduleDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'files' | 'stores' | 'telemetry'>
  readonly background: Lifecycle
  readonly nodeConfig: NodeConfigContext
  /** Undefined if authorization is disabled. */
  readonly authorizer: Authorizer | undefined
  readonly metadata: { readonly current: () => MetadataImage; readonly published: Notifier }
  readonly deletions: NonNullable<ValidationContext['deletions']>
  readonly newProducerId: (signal: AbortSignal) => Promise<Outcome<number>>
  readonly leaderCalls: LeaderCalls
  /** Queries a share group's coordinator. It fails if the group does not exist. */
  readonly isJobFinished: (job: JobLocation, deadlineAtMs: number) => Promise<Outcome<boolean>>
  /** Queries a share group's coordinator. */
  readonly readJobs: (
    request: DescribeJobsRequest,
    deadlineAtMs: number,
  ) => Promise<Outcome<DescribeJobsResponse>>
  readonly mayBeUnfinished: MayBeUnfinished
  /** Queries the share coordinators for the groups that read a topic. */
  readonly shareGroupsOf: (topicId: TopicId) => Promise<readonly string[]>
  /** Whether jobs of one topic still hold their `uniqueId` or deduplication ID. */
  readonly areIdsHeld: (
    rivals: readonly Rival[],
    deadlineAtMs: number,
  ) => Promise<Outcome<readonly boolean[]>>
  /** Whether jobs have added children, and are unfinished or dead. */
  readonly areInOpenFlows: (
    jobs: readonly JobLocation[],
    deadlineAtMs: number,
  ) => Promise<Outcome<readonly boolean[]>>
  /** Returns undefined if the broker has no schema registry. */
  readonly schemas: () => SchemaLookups | undefined
}

/** One replica of a partition of `__scheduled`. */
export interface ScheduleLog extends ReplicaLog {
  /** Returns the path of the replica's current log directory. */
  readonly directory: () => string
  /** Whether the replica is in the ISR, as far as this broker knows. */
  readonly isInSync: () => boolean
  /** Increases with each change of the partition's leader, replicas or ISR. */
  readonly partitionEpoch: () => number
}

/** Creates a validator for the latest metadata image. */
export function newEntryValidator(
  { metadata, nodeConfig, authorizer, deletions, schemas }: ScheduleDeps,
  schemaIds?: ValidationContext['schemaIds'],
): EntryValidator {
  return new EntryValidator({
    image: metadata.current(),
    nodeConfig,
    authorizer,
    deletions,
    schemas: schemas(),
    schemaIds,
  })
}
