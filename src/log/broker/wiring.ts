/**
 * Connects a broker to the subsystems that may not import it: tiered storage, scheduled records, the schema registry
 * and mirroring. Each function adapts the broker's components to the interface that one subsystem declares.
 */
import { type Authorizer } from '../../cluster/access/core/authorizer.ts'
import { scheduledTopic } from '../../protocol/core/api/internal-topics.ts'
import { localNodePrincipal } from '../../protocol/core/api/request-context.ts'
import { type GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { type TableHolds } from '../../features/tables/broker/table-holds.ts'
import { type MirrorDeps } from '../../features/mirrors/broker/mirror-deps.ts'
import { MirrorManager } from '../../features/mirrors/broker/mirror-manager.ts'
import { type Announcer } from '../partitions/announcer.ts'
import { stateMachineLog, type StateMachineLogDeps } from '../partitions/state-machine-log.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type Clock } from '../../ports/clock.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import {
  type ScheduleDeps,
  type JobLookups,
} from '../../features/queues/broker/schedule/schedule-deps.ts'
import { ScheduledRecordManager } from '../../features/queues/broker/schedule/scheduled-record-manager.ts'
import { decompressedLog } from '../../features/schemas/broker/decompressed-log.ts'
import { SchemaRegistry } from '../../features/schemas/broker/schema-registry.ts'
import { CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'
import { type LeaderCalls } from '../state-machine/leader-calls.ts'
import { type StoreCheck } from '../../features/tiered-storage/broker/tiered/store-check.ts'
import { type TierBrokerDeps } from '../../features/tiered-storage/broker/tiered/tier-deps.ts'
import {
  type BrokerTaskDeps,
  RemoteLogManager,
} from '../../features/tiered-storage/broker/tiered/remote-log-manager.ts'
import { type BrokerIdentity } from './broker-identity.ts'
import { type NodeConnection } from './node-connection.ts'
import { type PeerConnections } from './peer-connections.ts'
import { type ProducerIdManager } from './producer-id-manager.ts'
import { type ReplicaManager } from './replica-manager.ts'
import { type RegistrationState } from './registration-state.ts'
import { type ConfigFreshness } from './config-freshness.ts'
import { type JobRetention } from '../../features/queues/broker/share/job-retention.ts'

const timeoutMs = 10_000

interface TieredStorageDeps extends Pick<
  TierBrokerDeps,
  'ports' | 'time' | 'nodeConfig' | 'background' | 'storage' | 'marks'
> {
  readonly identity: BrokerIdentity
  readonly metadata: MetadataPublisher
  readonly partitions: Partitions
  readonly registrationState: RegistrationState
  readonly announcer: Announcer
  readonly tableHolds: TableHolds
  readonly freshness: ConfigFreshness
  readonly jobRetention: JobRetention
}

export function createTiers(deps: TieredStorageDeps, check: StoreCheck): RemoteLogManager {
  const { ports, time, nodeConfig, background, storage, announcer } = deps
  const context: TierBrokerDeps = {
    ports,
    time,
    nodeConfig,
    background,
    storage,
    marks: deps.marks,
    clusterId: deps.identity.clusterId,
    image: () => deps.metadata.current(),
    hosted: () => deps.partitions.all(),
    limitRemoval: (hosted, limit) => deps.tableHolds.limit(hosted, limit),
    confirmConfigs: async () => deps.freshness.confirm(),
    prepareRetention: async () => deps.jobRetention.prepareTiered(),
    planRetention: deps.jobRetention.plan,
    inspectRetention: async (hosted) => deps.jobRetention.inspect(hosted),
    isServing: () => deps.registrationState.isServing(),
    onPartitionChanged: (hosted) => {
      announcer.partitionChanged(hosted)
      announcer.flush()
    },
  }
  return new RemoteLogManager(context, check)
}

export function createTierTasks(
  groups: GroupCoordinator,
  connection: NodeConnection,
  registry: SchemaRegistry,
  clock: Clock,
): BrokerTaskDeps {
  return {
    groupOffsets: async () => groups.positionsByShard(Infinity, timeoutMs),
    groupRevisions: async (state) => groups.revisions(state, timeoutMs),
    schemas: async (known) => registry.changedSince(known, timeoutMs),
    shareGroups: async () => {
      const deadlineAtMs = clock.nowMs() + timeoutMs
      const context = {
        principal: localNodePrincipal,
        listener: '',
        clientId: '',
        peer: '',
        deadlineAtMs,
      }
      const request = { types: ['share'], knowsShareGroups: true } as const
      const listed = await groups.handle('list-groups', request, context)
      return listed.ok ? listed.value.groups.map(({ groupId }) => groupId) : undefined
    },
    alterCluster: async (key, value) => alterCluster(connection, [[key, value]]),
  }
}

/** Requests that the controller set cluster configs, or remove those without a value. It may fail silently. */
export async function alterCluster(
  connection: NodeConnection,
  entries: readonly (readonly [string, string | undefined])[],
): Promise<void> {
  const changes = entries.map(([key, value]) => ({ key, ...(value !== undefined && { value }) }))
  const resources = [{ resource: { type: 'cluster', name: '' }, changes }] as const
  try {
    await connection.request('alter-configs', { resources, validateOnly: false }, { timeoutMs })
  } catch (cause) {
    // The caller retries on every round until the metadata shows the change.
    if (!(cause instanceof TransportFault)) throw cause
  }
}

interface SchedulingDeps
  extends
    StateMachineLogDeps,
    Pick<ScheduleDeps, 'ports' | 'background' | 'nodeConfig' | 'metadata' | 'deletions'> {
  readonly identity: BrokerIdentity
  readonly partitions: Partitions
  readonly leaderCalls: LeaderCalls
  readonly producerIds: ProducerIdManager
  readonly jobRetention: JobRetention
  readonly schemas: SchemaRegistry
}

export function createSchedules(
  deps: SchedulingDeps,
  authorizer: Authorizer | undefined,
  jobLookups: JobLookups,
): ScheduledRecordManager {
  const { ports, background, nodeConfig, metadata, identity } = deps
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
    ...jobLookups,
    mayBeUnfinished: deps.jobRetention.mayBeUnfinished,
    shareGroupsOf: async (topicId) => deps.jobRetention.backlogs.groupsOf(topicId),
    listVersions: async (subject, deadlineAtMs) =>
      deps.schemas.handle('list-schemas', { subject }, { deadlineAtMs }),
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

interface RegistryDeps extends StateMachineLogDeps {
  readonly ports: Ports
  readonly identity: BrokerIdentity
  readonly metadata: MetadataPublisher
  readonly registrationState: RegistrationState
  readonly background: Lifecycle
  readonly partitions: Partitions
  readonly leaderCalls: LeaderCalls
}

export function createSchemaRegistry(deps: RegistryDeps): SchemaRegistry {
  const { ports, identity, metadata, background, partitions, leaderCalls } = deps
  return new SchemaRegistry({
    ports,
    metadata,
    clusterId: identity.clusterId,
    localId: identity.nodeId,
    isServing: () => deps.registrationState.isServing(),
    leaderCalls,
    coordinate: (plan) => {
      const { clock, telemetry } = ports
      const coordinator = new CoordinatorRuntime({ plan, clock, telemetry, background })
      partitions.watchTopic(plan.topic, (hosted) => {
        coordinator.host(decompressedLog(stateMachineLog(deps, hosted), ports))
      })
      return coordinator
    },
  })
}

interface MirroringDeps extends Omit<
  MirrorDeps,
  'fenceOffsets' | 'applied' | 'callController' | 'callBroker'
> {
  readonly replicas: Pick<ReplicaManager, 'applied'>
  readonly peerConnections: PeerConnections
}

export function createMirrors(
  deps: MirroringDeps,
  groups: GroupCoordinator,
  callController: MirrorDeps['callController'],
): MirrorManager {
  const { signal } = deps.background
  return new MirrorManager({
    ...deps,
    fenceOffsets: async (sourceId, deadlineAtMs) => groups.fenceMirror(sourceId, deadlineAtMs),
    applied: deps.replicas.applied,
    callController,
    callBroker: async (to, call, timeoutMs) =>
      deps.peerConnections.request(to, call, { timeoutMs, signal }),
  })
}
