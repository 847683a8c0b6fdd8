/**
 * What a feature adds to a broker. The broker knows features only through these interfaces. It creates a service of
 * each feature once its own components exist, and those call the services through `broker-services.ts`.
 */
import { type Offset } from '../../base/id.ts'
import { type Authorizer } from '../../cluster/access/core/authorizer.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type BrokerHealth } from '../../protocol/core/api/health.ts'
import { type ObjectStoreState } from '../../protocol/core/api/log-directories.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Metric } from '../../ports/telemetry.ts'
import { type GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { type GroupFeature } from '../coordinators/group-feature.ts'
import { type TransactionCoordinator } from '../coordinators/transaction-coordinator.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type RetainedSegment, type Retention } from '../partitions/core/retention-plan.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type InspectRetention, type LimitRemoval } from '../partitions/log-retention.ts'
import { type RemoteRecords } from '../partitions/remote-records.ts'
import { type WritePolicySource } from '../partitions/write-policies.ts'
import { type BrokerDeps } from './broker-deps.ts'
import { type GroupPosition } from './group-positions.ts'

export interface BrokerFeature {
  /** The feature's part of the group coordinator, such as a group type. */
  readonly groups?: (deps: BrokerDeps) => GroupFeature
  readonly broker?: NewService
}

/** Creates a service without starting it. It can `find` the services of the features that are listed before it. */
export type NewService = (deps: ServiceDeps) => BrokerService

/** The broker's components, which a service is built on. */
export interface ServiceDeps extends BrokerDeps {
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  /** Undefined if authorization is disabled. */
  readonly authorizer: Authorizer | undefined
}

export type ServiceHandler<A extends ApiName> = (
  request: Apis[A]['request'],
  context: RequestContext,
) => PromiseLike<Outcome<Apis[A]['response']>>

export type ServiceHandlers<Api extends ApiName> = { readonly [A in Api]: ServiceHandler<A> }

/** A feature's part of one running broker. Its work ends when the broker closes `background`. */
export interface BrokerService {
  /** Spawns the background tasks. */
  start?(): void
  /** The handlers of the feature's operations. */
  readonly handlers?: Partial<ServiceHandlers<ApiName>>
  /** Rules for produced records. They take precedence over those of the broker. */
  readonly writePolicies?: readonly WritePolicySource[]
  /** The feature's part of the response to `describe-health`. */
  health?(): BrokerHealth
  metrics?(): readonly Metric[]
  /** The positions of groups that commit no offsets, for the metrics of lag. */
  groupPositions?(): Promise<readonly GroupPosition[]>
  /** Metrics that follow from the positions of all groups that this broker coordinates. */
  groupMetrics?(positions: readonly GroupPosition[]): Promise<readonly Metric[]>
  /** Called periodically, so that a jump of the wall clock is noticed on an idle broker too. */
  observeWallClock?(): void

  /** Limits both retention and compaction. */
  readonly limitRemoval?: LimitRemoval
  /** Whether a log must stay as it is for now. */
  pausesCompaction?(hosted: HostedPartition): boolean
  /** Deletes expired values from the feature's topics, before an erasure pass compacts them. */
  deleteExpired?(): Promise<void>
  /** Erases deleted records from the feature's own files in a log directory. Returns why some may remain. */
  purge?(directory: string): Promise<readonly string[]>
  /** Deletes the feature's files of replicas that this broker no longer has. */
  removeStrays?(): Promise<void>
  /** Looks up the feature's state that more partitions would separate from its keys. */
  findKeyedState?(): Promise<KeyedStateReason>

  // At most one service has each of the following.

  /** Takes the place of forwarding `create-partitions` to the controller, to check the request first. */
  readonly createPartitions?: ServiceHandler<'create-partitions'>
  readonly backlogs?: Backlogs
  readonly compactionHolds?: CompactionHolds
  readonly remoteLog?: RemoteLog
}

/** Returns why a topic may not get more partitions without `force`, if there is a reason. */
export type KeyedStateReason = (topic: string) => string | undefined

/** Records that readers have yet to finish although no committed offset shows it. Retention and compaction spare them. */
export interface Backlogs {
  /** Updates what the other members know. */
  readonly refresh: () => Promise<void>
  /** Whether the last `refresh` failed, so that another would probably wait for a timeout. */
  readonly isBlocked: () => boolean
  /** The lowest offset that a reader needs. Infinity if there is no reader, and 0 if that is unknown. */
  readonly startOf: (id: PartitionId) => number
  /** Lowers `due`, the log start offset that the limits of retention alone demand. */
  readonly plan: (
    hosted: HostedPartition,
    segments: readonly RetainedSegment[],
    retention: Retention,
    due: Offset | undefined,
  ) => Offset | undefined
  readonly inspect: InspectRetention
}

/** Groups that need every record from their committed offsets on, so that compaction must stop there. */
export interface CompactionHolds {
  /** If false, compaction does not wait for the group coordinators. */
  readonly mayExist: () => boolean
  /** Whether an offset that was committed with this metadata holds compaction. */
  readonly isHold: (metadata: string) => boolean
}

/** The records below the start of the local logs, as in Kafka's `RemoteLogManager`. */
export interface RemoteLog {
  /** False on a broker without an object store, on which no remote records ever arrive. */
  readonly hasStore: boolean
  /** Undefined if all records of the replica are in its local log. */
  readonly of: (hosted: HostedPartition) => RemoteRecords | undefined
  /** The state of the object store for the logs in one directory. */
  readonly stateOf: (directory: string) => ObjectStoreState | undefined
  /** Starts the uploads, once the upkeep of the local logs has started. */
  readonly start: () => void
}
