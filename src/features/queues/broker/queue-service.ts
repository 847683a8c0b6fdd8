/**
 * Runs queues on a broker: the share-partitions that it leads, the share coordinator and the delivery of scheduled
 * records. It also keeps unfinished jobs from retention and compaction.
 */
import { coordinate } from '../../../log/broker/broker-deps.ts'
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import {
  type GroupPosition,
  type BrokerService,
  type ServiceHandler,
} from '../../../log/broker/broker-services.ts'
import { rejectIfDeleted } from '../../../log/broker/handlers/group-offsets.ts'
import { stateMachineLog } from '../../../log/partitions/state-machine-log.ts'
import { type WritePolicySource } from '../../../log/partitions/write-policies.ts'
import { metric, type Metric, type Sample } from '../../../ports/telemetry.ts'
import { type BrokerHealth } from '../../../protocol/core/api/health.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { queueHealth, scheduleHealth } from '../core/health.ts'
import { areInOpenFlows } from './flow/suspended-jobs.ts'
import { areIdsHeld } from './share/held-ids.ts'
import { ScheduledRecordManager } from './schedule/scheduled-record-manager.ts'
import { type ScheduleDeps } from './schedule/schedule-deps.ts'
import { RecordCounter } from './share/counts/record-counter.ts'
import { sharePositions, waitingJobs } from './share/counts/share-metrics.ts'
import { describeJobs, isJobFinished, readStoredJobs } from './share/describe-jobs.ts'
import { JobRetention } from './share/job-retention.ts'
import { runLeaseExpiry } from './share/lease-expiry.ts'
import { type OrderDeps, orderedReadersOf, createPartitions } from './share/ordered-queues.ts'
import { queueCapacity } from './share/queue-capacity.ts'
import { ShareCoordinator, shareStatePlan } from './share/share-coordinator.ts'
import { SharePartitionManager } from './share/share-partition-manager.ts'
import { type NewTopic } from '../../../protocol/core/api/cluster-admin.ts'
import { countHosts } from '../../../cluster/metadata/core/hosts.ts'

const timeoutMs = 10_000

export class QueueService implements BrokerService {
  readonly coordinator: ShareCoordinator
  readonly backlogs: JobRetention
  readonly writePolicies: readonly WritePolicySource[]
  readonly #deps: ServiceDeps & OrderDeps
  readonly #leader: SharePartitionManager
  readonly #schedules: ScheduledRecordManager
  readonly #counter: RecordCounter

  readonly handlers: NonNullable<BrokerService['handlers']> = {
    'share-group-heartbeat': (request, context) =>
      this.#deps.groups.handle('share-group-heartbeat', request, context),
    'describe-share-offsets': (request, context) =>
      this.#deps.groups.handle('describe-share-offsets', request, context),
    'alter-share-offsets': async (request, context) =>
      rejectIfDeleted(this.#deps, request.partitions) ??
      this.#deps.groups.handle('alter-share-offsets', request, context),
    'share-fetch': async (request, context) => this.#leader.fetch(request, context),
    'claim-share-state': async (request, context) => this.coordinator.claim(request, context),
    'save-share-state': async (request, context) => this.coordinator.save(request, context),
    'reset-share-state': async (request, context) => this.coordinator.reset(request, context),
    'describe-jobs': async (request, context) => describeJobs(this.#deps, request, context),
    'read-jobs': async (request, context) => this.coordinator.readJobs(request, context),
    'count-records': async (request) => this.#counter.handle(request),
    'read-share-backlogs': async (request, context) =>
      this.coordinator.readBacklogs(request, context),
    'list-scheduled': async (request, context) => this.#schedules.list(request, context),
    'describe-scheduled': async (request, context) => {
      if (request.wantsOrder !== true) return this.#schedules.describe(request, context)
      const isOrdered = (await orderedReadersOf(this.#deps, request.topic)).length > 0
      return { ok: true, value: { outcomes: [], isOrdered } }
    },
    'change-scheduled': async (request, context) => this.#schedules.change(request, context),
    'change-flows': async (request, context) => this.#schedules.changeFlows(request, context),
    'describe-flows': async (request, context) => this.#schedules.describeFlows(request, context),
    'list-schedules': async (request, context) => this.#schedules.listSchedules(request, context),
    'change-schedule': async (request, context) => this.#schedules.changeSchedule(request, context),
  }

  readonly createPartitions: ServiceHandler<'create-partitions'> = async (request, context) =>
    createPartitions(this.#deps, request, context)

  constructor(deps: ServiceDeps) {
    const jobRetention = new JobRetention(deps)
    this.backlogs = jobRetention
    this.#deps = { ...deps, backlogs: jobRetention.backlogs }
    this.#counter = new RecordCounter(deps)
    this.#schedules = createSchedules(deps, jobRetention)
    this.coordinator = new ShareCoordinator(
      deps,
      coordinate(deps, shareStatePlan),
      deps.groups.budget,
    )
    this.#leader = new SharePartitionManager(deps)
    this.writePolicies = [
      scheduledRecords(this.#schedules),
      queueCapacity({ ...deps, jobRetention }),
    ]
  }

  start(): void {
    const { background } = this.#deps
    background.spawn('share-states', async (signal) => this.coordinator.run(signal))
    background.spawn('share-leases', async (signal) =>
      runLeaseExpiry(this.#deps, this.coordinator, signal),
    )
    background.spawn('job-retention', async (signal) => this.backlogs.run(signal))
  }

  topicsToCreate(missing: readonly string[]): readonly NewTopic[] {
    return missing.includes(scheduledTopic) ? [newScheduledTopic(this.#deps)] : []
  }

  health(): BrokerHealth {
    const duties = [
      scheduleHealth(this.#deps.metadata.current(), this.#schedules.healthState()),
      queueHealth(this.#leader.orderedShares(), this.backlogs.symptoms()),
    ]
    return { duties: duties.filter((duty) => duty !== undefined) }
  }

  metrics(): readonly Metric[] {
    return [...this.#schedules.metrics(), ...this.#leader.metrics(), ...this.coordinator.metrics()]
  }

  async groupPositions(): Promise<readonly GroupPosition[]> {
    return sharePositions(this.#deps, this.#deps.groups)
  }

  async groupMetrics(positions: readonly GroupPosition[]): Promise<readonly Metric[]> {
    const scheduled = new Map<string, Sample>()
    for (const { group: consumergroup, topic, scheduledCount: value } of positions)
      if (value !== undefined)
        scheduled.set(`${topic} ${consumergroup}`, { labels: { consumergroup, topic }, value })
    return [
      metric('sluice_share_group_waiting_jobs', await waitingJobs(this.#deps, positions)),
      metric('sluice_share_group_scheduled_records', [...scheduled.values()]),
    ]
  }

  observeWallClock(): void {
    this.#schedules.observeWallClock()
  }

  async deleteExpired(): Promise<void> {
    await this.coordinator.sweepJobs()
  }

  async purge(directory: string): Promise<readonly string[]> {
    return this.#schedules.purgeIndexes(directory)
  }

  async removeStrays(): Promise<void> {
    await this.#schedules.removeStrays(this.#deps.directories.all())
  }
}

function newScheduledTopic({ nodeConfig: { settings }, metadata }: ServiceDeps): NewTopic {
  const machineCount = countHosts(metadata.current().brokers.values())
  return {
    name: scheduledTopic,
    partitionCount: settings['scheduled.topic.num.partitions'],
    replicationFactor: Math.min(settings['scheduled.topic.replication.factor'], machineCount),
    configs: {
      'cleanup.policy': 'compact',
      'segment.bytes': '104857600',
      // Each record is checked against the limit of its destination topic instead.
      'max.message.bytes': '16777216',
      // A delivery must not be forgotten in a power loss, or its records would be delivered again.
      flush: 'ack',
    },
  }
}

function createSchedules(deps: ServiceDeps, jobRetention: JobRetention): ScheduledRecordManager {
  const { ports, background, nodeConfig, metadata, identity, authorizer } = deps
  const shareGroupsOf: ScheduleDeps['shareGroupsOf'] = async (topicId) =>
    jobRetention.backlogs.groupsOf(topicId)
  const schedules = new ScheduledRecordManager({
    ports,
    background,
    nodeConfig,
    metadata,
    authorizer,
    newProducerId: async (signal) =>
      deps.producerIds.take({ deadlineAtMs: ports.clock.nowMs() + timeoutMs, signal }),
    leaderCalls: deps.leaderCalls,
    deletions: deps.deletions,
    isJobFinished: async (job, deadlineAtMs) => isJobFinished(deps, job, deadlineAtMs),
    areIdsHeld: async (rivals, deadlineAtMs) =>
      areIdsHeld({ ...deps, shareGroupsOf }, rivals, deadlineAtMs),
    areInOpenFlows: async (jobs, deadlineAtMs) => areInOpenFlows(deps, jobs, deadlineAtMs),
    readJobs: async (request, deadlineAtMs) => readStoredJobs(deps, request, deadlineAtMs),
    mayBeUnfinished: jobRetention.mayBeUnfinished,
    shareGroupsOf,
    schemas: () => deps.services.sole.schemas,
  })
  deps.partitions.watchTopic(scheduledTopic, (hosted) => {
    const log = stateMachineLog(deps, hosted)
    schedules.host({
      ...log,
      // During a restore nothing is delivered, and the clock stamps that arrive are old.
      leadership: () => (hosted.isRestoring ? undefined : log.leadership()),
      directory: () => hosted.log.directory().path,
      partitionEpoch: () => hosted.state.registration()?.partitionEpoch ?? -1,
      isInSync: () =>
        !hosted.isRestoring && hosted.state.registration()?.isr.includes(identity.nodeId) === true,
    })
  })
  return schedules
}

/** Scheduled records are decoded one by one, and only then receive their keys (`../core/schedule/admit.ts`). */
function scheduledRecords(schedules: ScheduledRecordManager): WritePolicySource {
  return ({ topicName, partition }) => {
    if (topicName !== scheduledTopic) return undefined
    return {
      // Clients write to this internal topic.
      reserved: undefined,
      codec: 'none',
      needsKeys: false,
      // The target topic's limits apply, relative to the delivery time.
      behindMsMax: Infinity,
      aheadMsMax: Infinity,
      awaitCapacity: async (deadlineAtMs) => schedules.waitForCapacity(partition, deadlineAtMs),
      transform: (batches, caller) => schedules.admit(partition, batches, caller),
    }
  }
}
