/**
 * The hooks through which a feature's service takes part in a broker's work, and the collection through which the
 * broker's components call them.
 */
import { assert, present } from '../../base/assert.ts'
import { type Offset, type PartitionIndex } from '../../base/id.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type BrokerHealth } from '../../protocol/core/api/health.ts'
import { type ObjectStoreState } from '../../protocol/core/api/log-directories.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Metric } from '../../ports/telemetry.ts'
import { type PartitionId } from '../partitions/core/fetch-session.ts'
import { type RetainedSegment, type Retention } from '../partitions/core/retention-plan.ts'
import { type InspectRetention, type LimitRemoval } from '../partitions/log-retention.ts'
import { type RemoteRecords } from '../partitions/remote-records.ts'
import { type WritePolicySource } from '../partitions/write-policies.ts'
import { type SchemaRequirements } from '../partitions/core/schema-requirements.ts'
import { type NewTopic } from '../../protocol/core/api/cluster-admin.ts'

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
  /** Those of the `missing` topics that a metadata request creates even without `auto.create.topics.enable`. */
  topicsToCreate?(missing: readonly string[]): readonly NewTopic[]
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
  readonly schemas?: SchemaLookups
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

export interface SchemaLookups extends SchemaRequirements {
  /** Queries the registry for the IDs of a subject's versions that are not deleted. */
  readonly idsOf: (subject: string, deadlineAtMs: number) => Promise<Outcome<readonly number[]>>
}

/** A group's committed offset in one partition. */
export interface GroupPosition {
  readonly group: string
  readonly topic: string
  readonly partition: PartitionIndex
  readonly committed: number
  readonly isShare?: boolean
  /** Absent if the partition's leader did not respond. For a share group, the number of unprocessed records. */
  readonly lag?: number
  /** The offsets that were deleted before the group consumed them. Absent if the partition's leader did not respond. */
  readonly missedCount?: number
  /** For a share group, the scheduled records of the whole topic. Absent if they could not be counted. */
  readonly scheduledCount?: number
}

const soleHooks = [
  'createPartitions',
  'backlogs',
  'compactionHolds',
  'remoteLog',
  'schemas',
] as const

/**
 * The services of one broker. Components receive this object while it is still empty, because the services are built on
 * them. It is complete before the broker starts.
 */
export class BrokerServices {
  readonly all: BrokerService[] = []
  readonly handlers: Partial<ServiceHandlers<ApiName>> = {}
  /** The hooks that at most one service has. */
  readonly sole: Pick<BrokerService, (typeof soleHooks)[number]> = {}

  add(service: BrokerService): void {
    this.all.push(service)
    Object.assign(this.handlers, service.handlers)
    for (const hook of soleHooks) {
      if (service[hook] === undefined) continue
      assert(this.sole[hook] === undefined, `only one service has ${hook}`)
      Object.assign(this.sole, { [hook]: service[hook] })
    }
  }

  /** Returns the service of a class, for a feature that uses another. */
  find<S extends BrokerService>(type: new (...args: never[]) => S): S {
    const found = this.all.find((service): service is S => service instanceof type)
    return present(found, 'the service of a feature that is listed earlier')
  }

  limitRemoval(hosted: HostedPartition, limit: Offset): Offset {
    let lowest = limit
    for (const service of this.all) lowest = service.limitRemoval?.(hosted, lowest) ?? lowest
    return lowest
  }

  async removeStrays(): Promise<void> {
    for (const service of this.all) await service.removeStrays?.()
  }
}
