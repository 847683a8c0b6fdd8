/**
 * Constructs the components of a broker in dependency order. `broker.ts` runs them, and the request handlers use them.
 */
import { FairShare } from '../../base/fair-share.ts'
import { type Offset } from '../../base/id.ts'
import { type Hello } from '../../protocol/core/api/hello.ts'
import { dynamicSetting, type NodeConfigContext } from '../../config/effective-config.ts'
import { type Authorizer } from '../../cluster/access/core/authorizer.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Settings, type SettingKey } from '../../config/settings.ts'
import { hasFollowerReads } from '../../config/settings/replication-settings.ts'
import { Announcer } from '../partitions/announcer.ts'
import { Appender } from '../partitions/appender.ts'
import { LogMoveManager } from '../partitions/log-move-manager.ts'
import { LogValidator } from '../partitions/log-validator.ts'
import { Partitions } from '../partitions/partitions.ts'
import { ProducerMaintenance } from '../partitions/producer-maintenance.ts'
import { Purgatory } from '../partitions/purgatory.ts'
import { StorageFailureHandler } from '../partitions/storage-failure-handler.ts'
import {
  TransactionVerifier,
  type AddPartitionsToTransaction,
} from '../partitions/transaction-verifier.ts'
import { TimestampLookup } from '../partitions/timestamp-lookup.ts'
import { WritePolicies } from '../partitions/write-policies.ts'
import { type Ports } from '../../ports/ports.ts'
import { type ClusterClock } from '../../cluster/clock/cluster-clock.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type Quorum } from '../../cluster/raft/raft-driver.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { SteadyTime } from '../../runtime/steady-time.ts'
import { KeptWatches } from './handlers/kept-watches.ts'
import { TimerWheel } from '../../runtime/timer-wheel.ts'
import { type HungOperation } from '../../runtime/disk-hang.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { LeaderCalls, type LeaderLookup } from '../state-machine/leader-calls.ts'
import { brokerHello, type BrokerIdentity } from './broker-identity.ts'
import { type PurgatoryReserve } from './handlers/purgatory-reserve.ts'
import { PendingDeletions } from './pending-deletions.ts'
import { FollowedRequests } from './followed-requests.ts'
import { NewLeaders } from './new-leaders.ts'
import { type ForwardDeps } from './handlers/forward.ts'
import { NodeConnection } from './node-connection.ts'
import { ReplicationQuotaManager } from '../replication/replication-quota-manager.ts'
import { AlterPartitionManager } from '../replication/alter-partition-manager.ts'
import { PeerConnections } from './peer-connections.ts'
import { Peers } from './peers.ts'
import { ProducerIdManager } from './producer-id-manager.ts'
import { ReplicaFetcherManager } from '../replication/replica-fetcher-manager.ts'
import { ReplicaFetchSessions } from '../replication/replica-fetch-sessions.ts'
import { ReplicaManager } from './replicas/replica-manager.ts'
import { RegistrationState } from './registration-state.ts'
import { type ReplicaCheckpoints } from './replicas/replica-checkpoints.ts'
import { LogRepairer, type LogRepairerDeps } from '../repair/log-repairer.ts'
import { RemovalVerifier } from '../repair/removal-verifier.ts'
import { DivergedReplicas } from '../replication/diverged-replicas.ts'
import { type DiskSample } from '../../protocol/core/api/demotion.ts'
import { type ProbedDirectory } from './health/disk-prober.ts'
import { type ClientUsage } from '../../cluster/access/core/client-usage.ts'
import { BrokerServices } from './broker-services.ts'
import { RetentionPlanner, ConfigFreshness } from './replicas/retention-planner.ts'
import { type StateMachine } from '../state-machine/core/state-machine.ts'
import { type StateMachineSpec } from '../state-machine/coordinator-shard.ts'
import { CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'
import { stateMachineLog } from '../partitions/state-machine-log.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { transactionsTopic } from '../../protocol/core/api/internal-topics.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
} from '../../protocol/core/api/transactions.ts'
import { coordinatorPartition } from '../coordinators/core/coordinator-partition.ts'

export interface BrokerOptions {
  readonly ports: Ports
  readonly settings: Settings
  readonly identity: BrokerIdentity
  /** The advertised listeners. */
  readonly endpoints: readonly Endpoint[]
  readonly directories: LogDirectories
  readonly checkpoints: ReplicaCheckpoints
  readonly metadataDirectory: ProbedDirectory
  /** Times the calls on the node's directories. */
  readonly io: {
    readonly takeSample: () => DiskSample | undefined
    readonly pendingMs: (path: string) => number
    readonly hungOperations: () => readonly HungOperation[]
  }
  readonly metadata: MetadataPublisher
  readonly quorum: Pick<Quorum, 'checkpointer' | 'leadership' | 'leadershipChanged' | 'committed'>
  readonly clocks: Pick<ClusterClock, 'status'>
  readonly clients: ClientUsage
  /** Undefined if authorization is disabled. */
  readonly authorizer?: Authorizer | undefined
  /** Called when a background task fails with an unhandled error. */
  readonly onFailure: (name: string, cause: unknown) => void
}

/** The components that request handlers use. */
export interface BrokerDeps extends BaseDeps, LeaderDeps, ReplicationDeps {
  readonly addPartitions: AddPartitionsToTransaction
  readonly verifier: TransactionVerifier
  readonly logValidator: LogValidator
  readonly clocks: BrokerOptions['clocks']
  readonly io: BrokerOptions['io']
  readonly clients: ClientUsage
  readonly deletions: PendingDeletions
  readonly newLeaders: NewLeaders
  readonly followedRequests: FollowedRequests
  readonly timestampLookup: TimestampLookup
  readonly producerIds: ProducerIdManager
  readonly purgatoryReserve: PurgatoryReserve
  /** The reads of consumer fetches that wait for a disk. */
  readonly diskReads: FairShare
  /** Reads a chunk of committed batches from the metadata log. Waits if `from` is the end of the log. */
  readonly readMetadataLog: (from: Offset) => Promise<readonly Uint8Array[]>
}

/** The components that all others are built on. */
interface BaseDeps extends ForwardDeps {
  /** The wall clock that retention and expiry use. */
  readonly time: SteadyTime
  readonly identity: BrokerIdentity
  readonly nodeConfig: NodeConfigContext
  readonly fetchBytesMax: () => number
  readonly directories: LogDirectories
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
  readonly wheel: TimerWheel
  readonly keptWatches: KeptWatches
  readonly registrationState: RegistrationState
  readonly peers: Peers
  readonly partitions: Partitions
  readonly writePolicies: WritePolicies
  readonly services: BrokerServices
  readonly purgatory: Purgatory
  readonly announcer: Announcer
  readonly throttle: ReplicationQuotaManager
  readonly peerConnections: PeerConnections
  /** Sends requests to partition leaders over `peerConnections`. */
  readonly leaderCalls: LeaderCalls
  /** The controller connection for AlterPartition only. */
  readonly isrConnection: NodeConnection
  /** The controller connection for registration and heartbeats only. */
  readonly heartbeatConnection: NodeConnection
}

/** The components that serve the partitions that this broker leads. */
interface LeaderDeps {
  readonly freshness: ConfigFreshness
  readonly retention: RetentionPlanner
  readonly isr: AlterPartitionManager
  readonly storage: StorageFailureHandler
  readonly repairer: LogRepairer
  readonly producerMaintenance: ProducerMaintenance
  readonly appender: Appender
  readonly sessions: ReplicaFetchSessions
}

/** The components that apply metadata images and replicate from other leaders. */
interface ReplicationDeps {
  readonly diverged: DivergedReplicas
  readonly fetchers: ReplicaFetcherManager
  readonly moves: LogMoveManager
  readonly replicas: ReplicaManager
}

/** The capacity of the purgatory, and of its reserve. */
const purgatoryCountMax = 100_000
/** As many as a log directory queues, so that one principal leaves half of that queue to replication and other users. */
const diskReadCountMax = 10_000
/** As many as the controller connection holds. */
const forwardedCountMax = 4096
const wheelSlotMs = 10

const attemptTimeoutMs = 5000

/** Constructs the components without starting them. */
export function createBrokerDeps(options: BrokerOptions): BrokerDeps {
  const { ports, identity, quorum } = options
  const base = createBaseDeps(options)
  const leaderDeps = createLeaderDeps(options, base)
  const { adminConnection, registrationState, controllerChanged } = base
  const addPartitions: AddPartitionsToTransaction = addPartitionsToTransaction.bind(undefined, base)
  const replicationDeps = createReplicationDeps(options, base, leaderDeps)
  return {
    ...base,
    ...leaderDeps,
    ...replicationDeps,
    addPartitions,
    verifier: new TransactionVerifier(addPartitions, {
      clock: ports.clock,
      isAuthorizationEnabled: options.authorizer !== undefined,
    }),
    logValidator: new LogValidator({ ...ports, time: base.time }),
    clocks: options.clocks,
    io: options.io,
    clients: options.clients,
    deletions: new PendingDeletions(() => replicationDeps.replicas.appliedOffset()),
    newLeaders: new NewLeaders({ ...base, ...leaderDeps, ...replicationDeps }),
    followedRequests: new FollowedRequests(base),
    timestampLookup: new TimestampLookup(ports),
    purgatoryReserve: {
      append: new FairShare(purgatoryCountMax),
      look: new FairShare(purgatoryCountMax),
    },
    diskReads: new FairShare(diskReadCountMax),
    producerIds: new ProducerIdManager({
      clock: ports.clock,
      telemetry: ports.telemetry,
      connection: adminConnection,
      registrationState,
      brokerId: identity.nodeId,
      controllerChanged,
    }),
    readMetadataLog: async (from) => quorum.committed.read(from),
  }
}

function createBaseDeps(options: BrokerOptions): BaseDeps {
  const { ports, settings, identity, directories, metadata, quorum } = options
  const { clock, telemetry, transport } = ports
  const registrationState = new RegistrationState()
  const wheel = new TimerWheel({ clock, slotMs: wheelSlotMs })
  const purgatory = new Purgatory({ clock, wheel, countMax: purgatoryCountMax })
  const newConnection = (): NodeConnection =>
    new NodeConnection({
      transport,
      target: () => quorum.leadership().leaderEndpoint,
      hello: currentHello({ identity, registrationState, directories }),
    })
  const peers = new Peers({
    metadata,
    localId: identity.nodeId,
    listener: settings['inter.broker.listener.name'],
  })
  const peerConnections = new PeerConnections({
    transport,
    peers,
    clock,
    localId: identity.nodeId,
    hello: currentHello({ identity, registrationState, directories }),
  })
  const background = new Lifecycle(telemetry, options.onFailure)
  const nodeConfig = { nodeId: identity.nodeId, settings }
  return {
    ports,
    identity,
    nodeConfig,
    metadata,
    background,
    directories,
    wheel,
    keptWatches: new KeptWatches(clock, wheel),
    registrationState,
    purgatory,
    peers,
    fetchBytesMax: currentSetting(metadata, nodeConfig, 'fetch.max.bytes'),
    time: new SteadyTime(clock),
    throttle: new ReplicationQuotaManager({
      clock,
      nodeConfig,
      metadata,
      localId: identity.nodeId,
      closing: background.signal,
    }),
    peerConnections,
    leaderCalls: new LeaderCalls({
      ports,
      published: metadata.published,
      closing: background.signal,
      send: peerConnections.request.bind(peerConnections),
    }),
    partitions: new Partitions(),
    writePolicies: new WritePolicies(() => metadata.current()),
    services: new BrokerServices(),
    announcer: new Announcer(purgatory),
    adminConnection: newConnection(),
    forwarded: new FairShare(forwardedCountMax),
    leadership: () => quorum.leadership(),
    controllerChanged: quorum.leadershipChanged,
    isrConnection: newConnection(),
    heartbeatConnection: newConnection(),
  }
}

function createLeaderDeps({ settings }: BrokerOptions, base: BaseDeps): LeaderDeps {
  const {
    ports,
    identity,
    partitions,
    peers,
    announcer,
    purgatory,
    registrationState,
    background,
  } = base
  const { clock, entropy, telemetry } = ports
  const isr = new AlterPartitionManager({
    clock,
    entropy,
    telemetry,
    registrationState,
    announcer,
    connection: base.isrConnection,
    localId: identity.nodeId,
    lagMsMax: settings['replica.lag.time.max.ms'],
    brokers: (id) => peers.info(id),
  })
  const { storage, repairer } = createFailureDeps(base, isr, (hosted) => {
    producerMaintenance.load(hosted)
  })
  const freshness = new ConfigFreshness(base)
  const retention = new RetentionPlanner({ ...base, freshness })
  const producerMaintenance = new ProducerMaintenance({
    ports,
    background,
    hosted: () => partitions.all(),
    bytesMax: settings['producer.state.max.bytes'],
    expirationMs: () =>
      dynamicSetting(base.metadata.current(), base.nodeConfig, 'producer.id.expiration.ms'),
    confirmConfigs: async () => freshness.confirm(),
    directoryChanged: base.directories.stateChanged,
  })
  const appender = new Appender({
    clock,
    background,
    announcer,
    purgatory,
    storage,
    producerMaintenance,
    registrationState,
    localId: identity.nodeId,
    writePolicies: base.writePolicies,
  })
  const sessions = new ReplicaFetchSessions({
    clock,
    wheel: base.wheel,
    purgatory,
    background,
    partitions,
    isr,
    storage,
    repairer,
    throttle: base.throttle,
    hasFollowerReads: hasFollowerReads(base.nodeConfig.settings),
  })
  announcer.setFollowers(sessions)
  return { isr, storage, repairer, producerMaintenance, appender, sessions, freshness, retention }
}

function createFailureDeps(
  base: BaseDeps,
  isr: AlterPartitionManager,
  loadProducers: LogRepairerDeps['loadProducers'],
): Pick<LeaderDeps, 'storage' | 'repairer'> {
  const { ports, purgatory, announcer } = base
  const repairer: LogRepairer = new LogRepairer({
    ...base,
    localId: base.identity.nodeId,
    loadProducers,
    resign: (hosted) => {
      storage.resign(hosted)
    },
  })
  const { telemetry } = ports
  const storage = new StorageFailureHandler({
    telemetry,
    purgatory,
    announcer,
    isr,
    repairs: repairer,
  })
  return { storage, repairer }
}

function createReplicationDeps(
  { settings, checkpoints }: BrokerOptions,
  base: BaseDeps,
  { isr, storage, repairer, producerMaintenance, sessions }: LeaderDeps,
): ReplicationDeps {
  const { ports, identity, partitions, peers, announcer, registrationState } = base
  const { directories, nodeConfig } = base
  const diverged = new DivergedReplicas(ports.telemetry)
  const fetchers = new ReplicaFetcherManager({
    diverged,
    repairer,
    ports,
    registrationState,
    peers,
    announcer,
    storage,
    maintenance: producerMaintenance,
    background: base.background,
    wheel: base.wheel,
    purgatory: base.purgatory,
    throttle: base.throttle,
    localId: identity.nodeId,
    hello: currentHello(base),
    waitMsMax: settings['replica.fetch.wait.max.ms'],
    bytesMax: settings['replica.fetch.response.max.bytes'],
  })
  announcer.setLeaders(fetchers)
  const replicas = new ReplicaManager({
    removals: new RemovalVerifier({ ...base, localId: identity.nodeId, storage, isr }),
    ...base,
    checkpoints,
    isr,
    fetchers,
    producerMaintenance,
    remoteLog: () => base.services.sole.remoteLog,
    onBrokerRemoved: (id) => {
      fetchers.forgetLeader(id)
      sessions.forgetFollower(id)
      base.background.spawn('close-peer', async () => base.peerConnections.forget(id))
    },
  })
  const moves = new LogMoveManager({
    clock: ports.clock,
    telemetry: ports.telemetry,
    directories,
    find: (id) => partitions.find(id),
    bytesPerSecondMax: () =>
      dynamicSetting(
        base.metadata.current(),
        nodeConfig,
        'replica.alter.log.dirs.io.max.bytes.per.second',
      ),
    awaitDirectoryAssignment: async (hosted, signal) =>
      replicas.awaitDirectoryAssignment(hosted, signal),
    moved: (hosted) => {
      fetchers.refresh(hosted)
      directories.stateChanged.notify()
    },
  })
  return { diverged, fetchers, moves, replicas }
}

/** Every request to another node needs the Hello, so it is rebuilt only when the broker epoch changes. */
export function currentHello(
  from: Pick<BaseDeps, 'identity' | 'registrationState' | 'directories'>,
): () => Hello {
  const { identity, registrationState, directories } = from
  const ids = directories.all().map(({ directoryId }) => directoryId)
  let hello = brokerHello(identity, registrationState, ids)
  return () => {
    if (hello.broker?.brokerEpoch !== registrationState.brokerEpoch())
      hello = brokerHello(identity, registrationState, ids)
    return hello
  }
}

/** Runs a state machine on each local replica of a topic. Call at most once per topic. */
export function coordinate<M extends StateMachine<R>, R>(
  deps: BrokerDeps,
  plan: StateMachineSpec<M, R>,
): CoordinatorRuntime<M, R> {
  const { background, partitions, ports } = deps
  const { clock, telemetry } = ports
  const coordinator = new CoordinatorRuntime({ plan, clock, telemetry, background })
  partitions.watchTopic(plan.topic, (hosted) => {
    coordinator.host(stateMachineLog(deps, hosted))
  })
  return coordinator
}

interface AddPartitionsDeps {
  readonly metadata: Pick<MetadataPublisher, 'current'>
  readonly leaderCalls: LeaderCalls
}

/**
 * Sends AddPartitionsToTxn to a producer's transaction coordinator on the producer's behalf (KIP-890). Returns the
 * coordinator's response, or a retriable error at the deadline.
 */
async function addPartitionsToTransaction(
  { metadata, leaderCalls }: AddPartitionsDeps,
  request: AddPartitionsToTransactionRequest,
  deadlineAtMs: number,
): Promise<Outcome<AddPartitionsToTransactionResponse>> {
  const name = `“${request.transactionalId}”`
  const topicId = metadata.current().topicIds.get(transactionsTopic)
  if (topicId === undefined)
    return reject(
      'INVALID_PRODUCER_ID_MAPPING',
      `no producer has initialized the transactional ID ${name}`,
    )
  const coordinator: LeaderLookup = () => {
    const partitions = metadata.current().topics.get(topicId)?.partitions
    return partitions?.[coordinatorPartition(request.transactionalId, partitions.length)]?.leader
  }
  const call = { api: 'add-partitions-to-transaction', request } as const
  return (
    (await leaderCalls.call(coordinator, () => call, { deadlineAtMs, attemptTimeoutMs })) ??
    reject('COORDINATOR_NOT_AVAILABLE', `the coordinator of ${name} did not respond`)
  )
}

/**
 * Returns a function that returns a dynamic setting's value in the latest metadata image. It resolves the setting once
 * per change of the configuration, since handlers need it in every request.
 */
function currentSetting<K extends SettingKey>(
  metadata: MetadataPublisher,
  nodeConfig: NodeConfigContext,
  key: K,
): () => Settings[K] {
  let { configs } = metadata.current()
  let value = dynamicSetting(metadata.current(), nodeConfig, key)
  return () => {
    const image = metadata.current()
    if (image.configs !== configs) value = dynamicSetting(image, nodeConfig, key)
    configs = image.configs
    return value
  }
}
