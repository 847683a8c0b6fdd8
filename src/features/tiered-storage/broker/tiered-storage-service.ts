/**
 * Runs tiered storage and backups on a broker, and accepts the records of a restore. It adapts the broker's components to
 * the interfaces that `tiered/` and `backup/` declare.
 */
import { isStoreRequired } from '../core/settings/store-marks.ts'
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import {
  type BrokerService,
  type RemoteLog,
  type ServiceHandlers,
} from '../../../log/broker/broker-services.ts'
import { isHighWatermarkCurrent } from '../../../log/broker/handlers/leader-checks.ts'
import { withReserve } from '../../../log/broker/handlers/purgatory-reserve.ts'
import { type NodeConnection } from '../../../log/broker/node-connection.ts'
import { type HostedPartition } from '../../../log/partitions/hosted-partition.ts'
import { type WritePolicySource } from '../../../log/partitions/write-policies.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { metric, type Metric } from '../../../ports/telemetry.ts'
import { reject } from '../../../protocol/core/api/error-code.ts'
import { type BrokerHealth } from '../../../protocol/core/api/health.ts'
import { type ObjectStoreState } from '../../../protocol/core/api/log-directories.ts'
import { localNodePrincipal } from '../../../protocol/core/api/request-context.ts'
import { restoreHealth, uploadHealth } from '../core/health.ts'
import { isRemoteStorageEnabled } from '../core/tiered/policy.ts'
import { BackupManager } from './backup/backup-manager.ts'
import { restoreRecords } from './restore-records.ts'
import { MissingStore } from './tiered/missing-store.ts'
import { type BrokerTaskDeps, RemoteLogManager } from './tiered/remote-log-manager.ts'
import { type StoreCheck } from './tiered/store-check.ts'
import { StoreMarks } from './tiered/store-marks.ts'
import { type TierBrokerDeps } from './tiered/tier-deps.ts'
import { QueueService } from '../../queues/index.ts'
import { SchemaService } from '../../schemas/index.ts'

const timeoutMs = 10_000

const restoreWithReserve = withReserve('append', restoreRecords, () => 1)

export class TieredStorageService implements BrokerService {
  readonly marks: StoreMarks
  /** Undefined if no object store is configured, as is `#tiers`. */
  readonly storeCheck: StoreCheck | undefined
  readonly remoteLog: RemoteLog
  readonly writePolicies = [restoringTopic]
  readonly #deps: ServiceDeps
  readonly #tiers: RemoteLogManager | undefined
  readonly #backups: BackupManager

  readonly handlers: ServiceHandlers<'restore-records' | 'backup-step'> = {
    'restore-records': async (request, context) => restoreWithReserve(this.#deps, request, context),
    'backup-step': async (request, { deadlineAtMs }) =>
      this.#backups.participant.handle(request, deadlineAtMs),
  }

  constructor(deps: ServiceDeps, storeCheck: StoreCheck | undefined) {
    const { ports, metadata, background, nodeConfig } = deps
    this.#deps = deps
    this.storeCheck = storeCheck
    this.marks = new StoreMarks({
      clock: ports.clock,
      metadata,
      background,
      alterCluster: alterCluster.bind(undefined, deps.adminConnection),
    })
    const tiers = storeCheck && createTiers(deps, this.marks, storeCheck)
    const remote = tiers ?? new MissingStore(() => metadata.current(), nodeConfig)
    this.#tiers = tiers
    this.#backups = createBackups(deps, this.marks, tiers)
    this.remoteLog = {
      hasStore: tiers !== undefined,
      of: remote.of.bind(remote),
      stateOf: (directory) => objectStoreOf(deps, tiers, directory),
      start: () => tiers?.start(tierTasksOf(deps)),
    }
  }

  start(): void {
    this.#deps.background.spawn('backups', async (signal) => this.#backups.run(signal))
  }

  pausesCompaction(hosted: HostedPartition): boolean {
    return this.#backups.participant.pausesCompaction(hosted)
  }

  health(): BrokerHealth {
    const duties = [
      this.#backups.health(),
      uploadHealth(this.#storeStates(), this.#uploadLagMs()),
      restoreHealth(this.#deps.metadata.current()),
    ].filter((duty) => duty !== undefined)
    const restorePoint = this.#backups.newestPoint()
    return { duties, ...(restorePoint && { restorePoint }) }
  }

  metrics(): readonly Metric[] {
    return [...this.#storeMetrics(), ...this.#backups.metrics()]
  }

  /** Empty on a broker without an object store. */
  #storeMetrics(): readonly Metric[] {
    const states = this.#storeStates()
    const [first] = states
    if (first === undefined) return []
    const sumOf = (field: 'storedBytes' | 'waitingBytes'): number =>
      states.reduce((sum, state) => sum + state[field], 0)
    return [
      metric('sluice_object_store_stored_bytes', sumOf('storedBytes')),
      metric('sluice_object_store_waiting_bytes', sumOf('waitingBytes')),
      metric('sluice_object_store_upload_lag_seconds', this.#uploadLagMs() / 1000),
      metric(
        'sluice_object_store_affected_topics',
        new Set(states.flatMap(({ affectedTopics }) => affectedTopics)).size,
      ),
      metric('sluice_object_store_cache_bytes', first.cacheBytes),
      metric('sluice_object_store_failing_seconds', (first.failingMs ?? 0) / 1000),
    ]
  }

  #storeStates(): readonly ObjectStoreState[] {
    return this.#deps.directories.all().flatMap(({ path }) => this.remoteLog.stateOf(path) ?? [])
  }

  #uploadLagMs(): number {
    return this.#tiers?.uploadLagMs() ?? 0
  }
}

const restoringTopic: WritePolicySource = ({ isRestoring, topicName }) => {
  if (!isRestoring) return undefined
  const message = `Topic ${topicName} is being restored from a backup, and accepts records once sluice backup restore has finished`
  return { readOnly: reject('POLICY_VIOLATION', message) }
}

/**
 * Also reports a topic with `remote.storage.enable` that is not being uploaded, because its owner relies on a backup.
 */
function objectStoreOf(
  { partitions, metadata }: ServiceDeps,
  tiers: RemoteLogManager | undefined,
  path: string,
): ObjectStoreState | undefined {
  const state = tiers?.stateOf(path)
  const image = metadata.current()
  const untiered = [...image.topics.values()]
    .filter(({ name }) => isRemoteStorageEnabled(image, name))
    .flatMap(({ id }) => [...partitions.ofTopic(id)])
    .filter((hosted) => tiers?.of(hosted) === undefined)
  const [first] = untiered
  if (first === undefined) return state
  const names = untiered.map(({ topicName }) => topicName)
  const affectedTopics = [...new Set([...(state?.affectedTopics ?? []), ...names])]
  if (state?.problem !== undefined) return { ...state, affectedTopics }
  const unread = isStoreRequired(image)
    ? '. Remote records cannot be read and retention is paused until you set it and restart the node'
    : ''
  const reason =
    state === undefined
      ? `remote.log.storage.url is not set${unread}`
      : 'it is compacted or internal, or metadata.version is below 4'
  const none = { url: '', storedBytes: 0, waitingBytes: 0, growthBytesPerSecond: 0, cacheBytes: 0 }
  const problem = `topic ${first.topicName} has remote.storage.enable, but nothing of it is uploaded: ${reason}`
  return { ...(state ?? none), problem, affectedTopics }
}

function createTiers(deps: ServiceDeps, marks: StoreMarks, check: StoreCheck): RemoteLogManager {
  const { ports, time, nodeConfig, background, storage, announcer } = deps
  const context: TierBrokerDeps = {
    ports,
    time,
    nodeConfig,
    background,
    storage,
    marks,
    clusterId: deps.identity.clusterId,
    image: () => deps.metadata.current(),
    hosted: () => deps.partitions.all(),
    limitRemoval: (hosted, limit) => deps.services.limitRemoval(hosted, limit),
    confirmConfigs: async () => deps.freshness.confirm(),
    prepareRetention: async () => deps.retention.prepareTiered(),
    planRetention: deps.retention.plan,
    inspectRetention: deps.retention.inspect,
    isServing: () => deps.registrationState.isServing(),
    onPartitionChanged: (hosted) => {
      announcer.partitionChanged(hosted)
      announcer.flush()
    },
  }
  return new RemoteLogManager(context, check)
}

function tierTasksOf({ ports, groups, services, adminConnection }: ServiceDeps): BrokerTaskDeps {
  const { registry } = services.find(SchemaService)
  return {
    groupOffsets: async () => groups.positionsByShard(Infinity, timeoutMs),
    groupRevisions: async (state) => groups.revisions(state, timeoutMs),
    schemas: async (known) => registry.changedSince(known, timeoutMs),
    shareGroups: async () => {
      const deadlineAtMs = ports.clock.nowMs() + timeoutMs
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
    alterCluster: async (key, value) => alterCluster(adminConnection, [[key, value]]),
  }
}

function createBackups(
  deps: ServiceDeps,
  marks: StoreMarks,
  tiers: RemoteLogManager | undefined,
): BackupManager {
  const { ports, time, nodeConfig, background, metadata, groups, transactions } = deps
  const shares = deps.services.find(QueueService).coordinator
  return new BackupManager({
    ports,
    time,
    nodeConfig,
    background,
    metadata,
    clusterId: deps.identity.clusterId,
    marks,
    store: tiers?.store(),
    hosted: () => deps.partitions.all(),
    isServing: () => deps.registrationState.isServing(),
    confirmConfigs: async () => deps.freshness.confirm(),
    isHighWatermarkCurrent,
    confirmLeadership: async (hosted, deadlineAtMs) => {
      const confirm = deps.appender.leadership(hosted)?.confirmLeadership
      return confirm !== undefined && (await confirm(deadlineAtMs)) === undefined
    },
    blockingCommits: () => transactions.blockingCommits(),
    pauseCommits: (durationMsMax) => {
      const pause = transactions.pauseCommits(durationMsMax)
      return {
        drain: async (partitions, isSkipped) => {
          const drains = partitions.map(async (partition) =>
            transactions.drain(partition, pause, isSkipped),
          )
          return (await Promise.all(drains)).every(Boolean)
        },
        end: () => pause.end(),
      }
    },
    readOffsets: async (partition, deadlineAtMs) => groups.shardPositions(partition, deadlineAtMs),
    readShares: async (partition, deadlineAtMs) => shares.states(partition, deadlineAtMs),
    alterCluster: async (key, value) => alterCluster(deps.adminConnection, [[key, value]]),
    callBroker: async (to, request, callMs) => {
      const call = { api: 'backup-step', request } as const
      return deps.peerConnections.request(to, call, {
        timeoutMs: callMs,
        signal: background.signal,
      })
    },
  })
}

/** Requests that the controller set cluster configs, or remove those without a value. It may fail silently. */
async function alterCluster(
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
