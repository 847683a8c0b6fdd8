/**
 * Constructs the components of a broker in dependency order. `broker.ts` runs them, and the request handlers use them.
 */
import { type Offset } from '../../base/id.ts'
import { dynamicSetting, type ConfigViewer } from '../../core/config/effective-config.ts'
import { type Authorizer } from '../../core/access/authorizer.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type Settings } from '../../core/config/settings.ts'
import { supportsExtensions } from '../../core/metadata/features.ts'
import { rejectMirrorWrite } from '../../core/metadata/image/read-only.ts'
import { Announcer } from '../partitions/announcer.ts'
import { Appender } from '../partitions/appender.ts'
import { LogMoves } from '../partitions/log-moves.ts'
import { Partitions } from '../partitions/partitions.ts'
import { ProducerMaintenance } from '../partitions/producer-upkeep.ts'
import { Purgatory } from '../partitions/purgatory.ts'
import { Repacker } from '../partitions/repacker.ts'
import { StorageFailures } from '../partitions/storage-failures.ts'
import { TransactionVerifier } from '../partitions/transaction-entrance.ts'
import { TimeLookup } from '../partitions/time-lookup.ts'
import { type Ports } from '../ports/ports.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { type Leadership, type Quorum } from '../quorum/raft-driver.ts'
import { type Notifier } from '../runtime/bell.ts'
import { Lifecycle } from '../runtime/lifecycle.ts'
import { SteadyTime } from '../runtime/steady-time.ts'
import { TimerWheel } from '../runtime/timer-wheel.ts'
import { type Schedules } from '../schedule/schedules.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type AddPartitionsToTransaction } from '../term/enlist.ts'
import { LeaderCalls } from '../term/leader-calls.ts'
import { type StoreCheck } from '../tiered/store-check.ts'
import { MissingStore } from '../tiered/missing-store.ts'
import { type Tiers } from '../tiered/tiers.ts'
import { brokerHello, type BrokerIdentity } from './broker-identity.ts'
import { ControllerLink } from './controller-link.ts'
import { ReplicationQuotaManager } from './copy-throttle.ts'
import { IsrChanges } from './isr-changes.ts'
import { enlist } from './enlist.ts'
import { PeerLinks } from './peer-links.ts'
import { Peers } from './peers.ts'
import { ProducerIds } from './producer-ids.ts'
import { ReplicaLinks } from './replica-links.ts'
import { ReplicaSessions } from './replica-sessions.ts'
import { Replicas } from './replicas.ts'
import { RegistrationState } from './standing.ts'
import { type SchemaRegistry } from '../schemas/schema-registry.ts'
import { makeSchedules, makeSchemaRegistry, makeTiers } from './wiring.ts'

export interface OpenBroker {
  readonly ports: Ports
  readonly settings: Settings
  readonly identity: BrokerIdentity
  /** The advertised listeners. */
  readonly endpoints: readonly Endpoint[]
  readonly directories: LogDirectories
  readonly metadata: MetadataPublisher
  readonly quorum: Pick<Quorum, 'leadership' | 'leadershipChanged' | 'committed'>
  /** Undefined if authorization is disabled. */
  readonly authorizer?: Authorizer | undefined
  /** Undefined if no object store is configured. */
  readonly storeCheck?: StoreCheck | undefined
  /** Called when a background task fails with an unhandled error. */
  readonly onFailure: (name: string, cause: unknown) => void
}

/** The components that request handlers use. */
export interface BrokerDeps extends Ground, Leading, ReplicationDeps {
  readonly enlist: AddPartitionsToTransaction
  readonly verifier: TransactionVerifier
  readonly repacker: Repacker
  readonly schemas: SchemaRegistry
  readonly times: TimeLookup
  readonly producerIds: ProducerIds
  readonly schedules: Schedules
  /** The leader of the metadata quorum, as known to this node. */
  readonly leadership: () => Leadership
  /** Notified when `leadership` changes. */
  readonly controllerMoved: Notifier
  /** Reads a chunk of committed batches from the metadata log. Waits if `from` is the end of the log. */
  readonly readMetadataLog: (from: Offset) => Promise<readonly Uint8Array[]>
}

/** The components that all others are built on. */
interface Ground {
  readonly ports: Ports
  /** The wall clock that retention and expiry use. */
  readonly time: SteadyTime
  readonly identity: BrokerIdentity
  readonly viewer: ConfigViewer
  readonly directories: LogDirectories
  readonly metadata: MetadataPublisher
  readonly background: Lifecycle
  readonly wheel: TimerWheel
  readonly registrationState: RegistrationState
  readonly peers: Peers
  readonly partitions: Partitions
  readonly purgatory: Purgatory
  readonly announcer: Announcer
  readonly throttle: ReplicationQuotaManager
  readonly peerLinks: PeerLinks
  /** Sends requests to partition leaders over `peerConnections`. */
  readonly leaderCalls: LeaderCalls
  /** The controller connection for forwarded client requests. */
  readonly adminLink: ControllerLink
  /** The controller connection for AlterPartition only. */
  readonly isrLink: ControllerLink
  /** The controller connection for registration and heartbeats only. */
  readonly heartbeatConnection: ControllerLink
}

/** The components that serve the partitions that this broker leads. */
interface Leading {
  readonly isr: IsrChanges
  readonly storage: StorageFailures
  readonly producerMaintenance: ProducerMaintenance
  readonly appender: Appender
  readonly sessions: ReplicaSessions
}

/** The components that apply metadata images and replicate from other leaders. */
interface ReplicationDeps {
  readonly links: ReplicaLinks
  readonly moves: LogMoves
  readonly replicas: Replicas
  /** Undefined if no object store is configured. */
  readonly tiers: Tiers | undefined
}

const waitingCountMax = 100_000
const wheelSlotMs = 10

/** Constructs the components without starting them. */
export function createBrokerDeps(options: OpenBroker): BrokerDeps {
  const { ports, identity, quorum } = options
  const ground = makeGround(options)
  const leading = makeLeading(options, ground)
  const { adminLink, registrationState } = ground
  const schemas = makeSchemaRegistry({ ...ground, ...leading })
  const controllerMoved = quorum.leadershipChanged
  const enlistHere: AddPartitionsToTransaction = async (request, deadlineAtMs) =>
    enlist(ground, request, deadlineAtMs)
  const deps: Omit<BrokerDeps, 'schedules'> = {
    ...ground,
    ...leading,
    ...makeFollowing(options, ground, leading),
    enlist: enlistHere,
    verifier: new TransactionVerifier(enlistHere, { isGuarded: options.authorizer !== undefined }),
    schemas,
    repacker: new Repacker({ ...ports, time: ground.time }),
    times: new TimeLookup(ports),
    producerIds: new ProducerIds({
      clock: ports.clock,
      telemetry: ports.telemetry,
      link: adminLink,
      registrationState,
      brokerId: identity.nodeId,
      controllerMoved,
    }),
    leadership: () => quorum.leadership(),
    controllerMoved,
    readMetadataLog: async (from) => quorum.committed.read(from),
  }
  return { ...deps, schedules: makeSchedules(deps, options.authorizer) }
}

function makeGround(options: OpenBroker): Ground {
  const { ports, settings, identity, directories, metadata, quorum } = options
  const { clock, telemetry, transport } = ports
  const registrationState = new RegistrationState()
  const wheel = new TimerWheel({ clock, slotMs: wheelSlotMs })
  const purgatory = new Purgatory({ clock, wheel, countMax: waitingCountMax })
  const newLink = (): ControllerLink =>
    new ControllerLink({
      transport,
      controller: () => quorum.leadership().leaderEndpoint,
      hello: () => helloOf({ identity, registrationState, directories }),
    })
  const peers = new Peers({
    metadata,
    localId: identity.nodeId,
    listener: settings['inter.broker.listener.name'],
  })
  const peerLinks = new PeerLinks({
    transport,
    peers,
    clock,
    localId: identity.nodeId,
    hello: () => helloOf({ identity, registrationState, directories }),
  })
  const background = new Lifecycle(telemetry, options.onFailure)
  const viewer = { nodeId: identity.nodeId, settings }
  return {
    ports,
    identity,
    directories,
    metadata,
    wheel,
    registrationState,
    purgatory,
    peers,
    viewer,
    time: new SteadyTime(clock),
    throttle: new ReplicationQuotaManager({
      clock,
      viewer,
      localId: identity.nodeId,
      layers: () => metadata.current(),
    }),
    background,
    peerLinks,
    leaderCalls: new LeaderCalls({
      ports,
      published: metadata.published,
      closing: background.signal,
      send: async (to, call, limits) => peerLinks.request(to, call, limits),
    }),
    partitions: new Partitions(),
    announcer: new Announcer(purgatory),
    adminLink: newLink(),
    isrLink: newLink(),
    heartbeatConnection: newLink(),
  }
}

function makeLeading({ settings, metadata }: OpenBroker, ground: Ground): Leading {
  const {
    ports,
    identity,
    partitions,
    peers,
    announcer,
    purgatory,
    registrationState,
    background,
  } = ground
  const { clock, entropy, telemetry } = ports
  const isr = new IsrChanges({
    clock,
    entropy,
    telemetry,
    registrationState,
    announcer,
    link: ground.isrLink,
    localId: identity.nodeId,
    lagMsMax: settings['replica.lag.time.max.ms'],
    brokers: (id) => peers.facts(id),
    mayHandOver: () => supportsExtensions(metadata.current()),
  })
  const storage = new StorageFailures({
    telemetry,
    purgatory,
    announcer,
    isr,
    canLead: (id) => id !== identity.nodeId && peers.facts(id)?.isActive === true,
  })
  const producerMaintenance = new ProducerMaintenance({
    ports,
    background,
    hosted: () => partitions.all(),
    expirationMs: () =>
      dynamicSetting(ground.metadata.current(), ground.viewer, 'producer.id.expiration.ms'),
    directoryChanged: ground.directories.stateChanged,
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
    readOnly: ({ topicId }) => rejectMirrorWrite(ground.metadata.current(), topicId),
  })
  const sessions = new ReplicaSessions({
    clock,
    wheel: ground.wheel,
    purgatory,
    background,
    partitions,
    isr,
    storage,
    throttle: ground.throttle,
  })
  announcer.addFollowers(sessions)
  return { isr, storage, producerMaintenance, appender, sessions }
}

function makeFollowing(
  { settings, storeCheck }: OpenBroker,
  ground: Ground,
  { isr, storage, producerMaintenance }: Leading,
): ReplicationDeps {
  const { ports, identity, partitions, peers, announcer, registrationState, directories, viewer } =
    ground
  const links = new ReplicaLinks({
    ports,
    registrationState,
    peers,
    announcer,
    storage,
    maintenance: producerMaintenance,
    background: ground.background,
    wheel: ground.wheel,
    purgatory: ground.purgatory,
    throttle: ground.throttle,
    localId: identity.nodeId,
    hello: () => helloOf(ground),
    waitMsMax: settings['replica.fetch.wait.max.ms'],
    bytesMax: settings['replica.fetch.response.max.bytes'],
  })
  announcer.addLeaders(links)
  const tiers = storeCheck && makeTiers({ ...ground, storage }, storeCheck)
  const remote = tiers ?? new MissingStore(() => ground.metadata.current(), viewer)
  const replicas = new Replicas({ ...ground, isr, links, producerMaintenance, tiers: remote })
  const moves = new LogMoves({
    clock: ports.clock,
    telemetry: ports.telemetry,
    directories,
    find: (key) => partitions.withKey(key),
    bytesPerSecondMax: () =>
      dynamicSetting(
        ground.metadata.current(),
        viewer,
        'replica.alter.log.dirs.io.max.bytes.per.second',
      ),
    awaitDirectoryAssignment: async (hosted, signal) =>
      replicas.awaitDirectoryAssignment(hosted, signal),
    moved: (hosted) => {
      links.refresh(hosted)
      directories.stateChanged.notify()
    },
  })
  return { links, moves, tiers, replicas }
}

function helloOf(
  from: Pick<Ground, 'identity' | 'registrationState' | 'directories'>,
): ReturnType<typeof brokerHello> {
  const ids = from.directories.all().map(({ directoryId }) => directoryId)
  return brokerHello(from.identity, from.registrationState, ids)
}
