/**
 * A running node. This is the only place where its components are wired together, both for real processes
 * (`app/server`) and for the simulator. It opens directories, listeners (which return NOT_READY at first), quorum,
 * metadata loader, controller and broker in that order, and closes them in reverse.
 */
import { present } from '../base/assert.ts'
import { type ClusterId, type NodeId, nodeId, type Epoch, type Offset } from '../base/id.ts'
import { type Authorizer } from '../cluster/access/core/authorizer.ts'
import { type Endpoint } from '../protocol/core/api/endpoint.ts'
import { dynamicSetting } from '../config/effective-config.ts'
import { type Settings } from '../config/settings.ts'
import { metadataPartition, metadataTopicId } from '../cluster/raft/core/metadata-topic.ts'
import { explainOldLevel } from '../migrate/core/old-level.ts'
import {
  explainRejectedLevels,
  migrateLevel,
  type MigrationDeps,
} from '../migrate/level-migration.ts'
import { type HostedPartition } from '../log/partitions/hosted-partition.ts'
import { type Broker } from '../log/broker/broker.ts'
import { ControllerRuntime } from '../cluster/controller/controller-runtime.ts'
import { type Metric } from '../ports/telemetry.ts'
import { type Ports } from '../ports/ports.ts'
import { ClusterClock } from '../cluster/clock/cluster-clock.ts'
import { loadMetadata } from '../cluster/raft/metadata-loader.ts'
import { MetadataPublisher } from '../cluster/raft/metadata-publisher.ts'
import { SnapshotFiles } from '../cluster/raft/snapshot-files.ts'
import { reportPartitionCount } from '../cluster/raft/partition-count.ts'
import { SnapshotGenerator } from '../cluster/raft/snapshot-generator.ts'
import { type QuorumOptions, Quorum } from '../cluster/raft/raft-driver.ts'
import { Lifecycle } from '../runtime/lifecycle.ts'
import { releaseBallastIfFull } from '../log/storage/directory/directory-space.ts'
import { describeHang } from '../runtime/disk-hang.ts'
import { ElectionStore } from '../log/storage/election-store.ts'
import { LogDirectory } from '../log/storage/log-directory.ts'
import { type PartitionLog } from '../log/storage/partition-log.ts'
import {
  dataStorageSettings,
  metadataPolicy,
  metadataStorageSettings,
} from '../log/storage/storage-settings.ts'
import { awaitQuorum, explainNoLeader, CatchUpTracker, explainDemotion } from './startup-waits.ts'
import { BrokerHost, type BrokerHostStatus } from './broker-host.ts'
import {
  checkDataDirectories,
  checkDirectory,
  faultsAsFailures,
  pathsOf,
  protectDirectories,
  retryWhileDiskFull,
  type NodeIdentity,
} from './directories.ts'
import { planListeners, type Role, rolesOf } from './listeners/listener-plan.ts'
import {
  brokerMetrics,
  controllerMetrics,
  hangMetric,
  metadataMetrics,
  quorumMetrics,
} from './node-metrics.ts'
import { NodeCounters } from './node-counters.ts'
import { readBootstrapRecords } from './format-node.ts'
import { NodeAudit } from './security/node-audit.ts'
import { NodeListeners } from './listeners/node-listeners.ts'
import { nodeSecurity } from './security/node-security.ts'
import { ShutdownDeadline, shutdownMsMax } from './shutdown-deadline.ts'
import { StartFailure } from './start-failure.ts'
import { DirectoryIo } from './io/directory-io.ts'
import { scheduledPorts } from './io/scheduled-ports.ts'
import { type NodeFeature } from './node-feature.ts'
import { explainUpgradeChoice, type SecurityGap } from '../config/security-policy.ts'
import {
  metadataVersionFeature,
  metadataVersionMax,
  safeDefaultsLevel,
} from '../cluster/metadata/core/features.ts'

export interface NodeOptions {
  readonly ports: Ports
  readonly settings: Settings
  readonly features: readonly NodeFeature[]
  /** Defaults to the ID in the formatted directory. */
  readonly clusterId?: ClusterId
  readonly nodeId: NodeId
  /** Cancels a start that is waiting for free space on a full disk. */
  readonly signal?: AbortSignal
  /**
   * Called once if the node cannot continue, after a bug or the loss of its metadata log. The caller must then close
   * the node.
   */
  readonly onFailure?: (cause: unknown) => void
}

/** A node's components, exposed for inspection by the simulator's checkers and by tools. */
export interface NodeInternals {
  readonly quorum: Quorum
  readonly metadataLog: PartitionLog
  readonly metadata: MetadataPublisher
  /** The partitions that the broker hosts. Empty without the broker role. */
  readonly hosted: () => Iterable<HostedPartition>
  /** The running broker. The simulator runs its own state machines on it. */
  readonly broker: () => Broker | undefined
}

/** How long requests in flight may take to finish during a controlled shutdown. */
const closeGraceMs = 500

export class Node {
  readonly #options: NodeOptions
  readonly #identity: NodeIdentity
  readonly #roles: readonly Role[]
  readonly #background: Lifecycle
  readonly #images = new MetadataPublisher()
  readonly #listeners: NodeListeners
  #metadataDirectory: LogDirectory | undefined
  #election: ElectionStore | undefined
  #metadataLog: PartitionLog | undefined
  #quorum: Quorum | undefined
  #snapshots: SnapshotGenerator | undefined
  #controller: ControllerRuntime | undefined
  #broker: BrokerHost | undefined
  #closing: Promise<boolean> | undefined
  #hasFailed = false
  #wasCaughtUp = false
  readonly #counters: NodeCounters
  readonly #catchUp: CatchUpTracker
  readonly #audit: NodeAudit
  readonly #authorizer: Authorizer | undefined
  readonly #clocks: ClusterClock
  readonly #io: DirectoryIo

  private constructor(host: NodeOptions, identity: NodeIdentity) {
    this.#clocks = nodeClock(host, this.#images, () =>
      this.#isCaughtUp() ? this.#quorum : undefined,
    )
    const options = { ...host, ports: { ...host.ports, clock: this.#clocks.clock } }
    this.#counters = new NodeCounters(options.ports.clock)
    this.#catchUp = new CatchUpTracker(options.ports.clock)
    const security = nodeSecurity({
      settings: options.settings,
      ports: options.ports,
      images: this.#images,
      isCaughtUp: () => this.#isCaughtUp(),
    })
    this.#authorizer = security.authorization?.authorizer
    const nodeConfig = { nodeId: identity.nodeId, settings: options.settings }
    this.#audit = new NodeAudit(options.ports, identity.nodeId, security.authorization, () =>
      dynamicSetting(this.#images.current(), nodeConfig, 'auto.create.topics.enable'),
    )
    const telemetry = this.#counters.countingEvents(options.ports.telemetry)
    const { data, metadata } = pathsOf(options.settings)
    const paths = rolesOf(options.settings).includes('broker') ? [...data, metadata] : [metadata]
    this.#io = new DirectoryIo(host.ports, paths, host.ports.files.threadCount)
    this.#options = { ...options, ports: scheduledPorts({ ...options.ports, telemetry }, this.#io) }
    this.#identity = identity
    this.#roles = rolesOf(options.settings)
    this.#listeners = new NodeListeners({
      ports: options.ports,
      settings: options.settings,
      identity,
      images: this.#images,
      security,
      audit: this.#audit,
      counters: this.#counters,
      targets: {
        quorum: () => this.#quorum,
        controller: () => this.#controller,
        broker: () => this.#broker?.broker(),
        isCaughtUp: () => this.#isCaughtUp(),
      },
    })
    this.#background = new Lifecycle(options.ports.telemetry, (name, cause) => {
      this.#fail(name, cause)
    })
  }

  /**
   * Opens the directories, listeners, quorum, controller and broker that `process.roles` requires. On failure it throws
   * `StartFailure` and leaves nothing open.
   */
  static async start(options: NodeOptions): Promise<Node> {
    const { ports, settings, nodeId, clusterId: expected } = options
    const planned = planListeners(settings)
    const paths = pathsOf(settings)
    const { clusterId } = await checkDirectory(ports.files, paths.metadata, {
      nodeId,
      ...(expected !== undefined && { clusterId: expected }),
    })
    const node = new Node(options, { nodeId, clusterId })
    try {
      const data = node.#roles.includes('broker') ? paths.data : []
      const missing = await checkDataDirectories(node.#options.ports.files, data, node.#identity)
      await protectDirectories(ports.files, settings, missing)
      await node.#listeners.startHandshakes(node.#background)
      await node.#openDirectories()
      for (const listener of planned) await node.#listeners.open(listener)
      await node.#openComponents()
      const isCaughtUp = (): boolean => node.#isCaughtUp()
      node.#background.spawn('metadata-version', async (signal) =>
        watchMetadataVersion(node.#images, {
          settings,
          features: options.features,
          isCaughtUp,
          signal,
        }),
      )
      node.#background.spawn('migration', async (signal) => {
        const message = await migrateLevel(node.#migrationDeps(), signal)
        if (message !== undefined) throw new StartFailure('INVALID_CONFIG', message)
      })
      return node
    } catch (cause) {
      await node.close()
      throw cause
    }
  }

  /**
   * Resolves when the broker is serving or, without the broker role, when a quorum leader is known. Rejects with
   * `StartFailure` if the quorum or the controller rejects this node, or if the node is closed.
   */
  async ready(): Promise<void> {
    const quorum = this.#quorum
    const { signal } = this.#background
    if (quorum !== undefined) await awaitQuorum(quorum, this.#options.ports, signal)
    const quorumRejection =
      quorum?.leadership().leaderId === undefined ? quorum?.refusal() : undefined
    if (quorumRejection !== undefined)
      throw new StartFailure(quorumRejection.code, quorumRejection.message)
    const rejected = signal.aborted ? undefined : await this.#broker?.ready(signal)
    if (rejected?.code === 'UNSUPPORTED_VERSION') {
      const message = await explainRejectedLevels(this.#migrationDeps(), signal)
      throw new StartFailure('INVALID_CONFIG', message ?? rejected.message)
    }
    if (rejected !== undefined) {
      const isDuplicate = rejected.code === 'DUPLICATE_BROKER_REGISTRATION'
      const isForeign = rejected.code === 'INCONSISTENT_CLUSTER_ID'
      const other = isForeign ? 'WRONG_CLUSTER_ID' : 'INVALID_CONFIG'
      throw new StartFailure(isDuplicate ? 'DUPLICATE_NODE_ID' : other, rejected.message)
    }
    if (this.#closing !== undefined || this.#background.isClosing) {
      throw new StartFailure(
        'CLOSED',
        `Node ${this.#identity.nodeId} was closed before it was ready.`,
      )
    }
  }

  /** Explains what this node is waiting for while it is not ready. */
  whyNotReady(): string {
    const quorum = this.#requireQuorum()
    const { leaderId, isSilent } = quorum.leadership()
    if (leaderId === undefined || isSilent === true) return explainNoLeader(quorum)
    const reason = explainOldLevel(this.#images.current()) ?? this.#broker?.whyNotReady()
    if (reason !== undefined) return reason
    return `The quorum is led by node ${leaderId}, and the controller has not unfenced this broker yet.`
  }

  /**
   * Explains why an orchestrator should not treat this node as ready. Returns undefined once it may proceed to the next
   * node.
   */
  whyNotServing(): string | undefined {
    const [hung] = this.#io.hungOperations()
    if (hung !== undefined) return `A disk hangs: ${describeHang(hung)}.`
    const { broker, quorum } = this.status()
    if (broker === undefined)
      return quorum.leaderId === undefined
        ? this.whyNotReady()
        : explainOldLevel(this.#images.current())
    const unreached = this.#broker?.whyNotReady()
    if (broker.state === 'running')
      return this.#catchUp.whyNotCaughtUp(
        this.#images.current(),
        this.#identity.nodeId,
        unreached,
        () => this.#broker?.broker()?.isCaughtUpStandby() === true,
      )
    this.#catchUp.reset()
    return explainDemotion(this.#images.current(), this.#identity.nodeId) ?? this.whyNotReady()
  }

  /** The advertised addresses of the listeners, with their bound ports. */
  endpoints(): readonly Endpoint[] {
    return this.#listeners.endpoints()
  }

  internals(): NodeInternals {
    const broker = this.#broker
    return {
      quorum: this.#requireQuorum(),
      metadataLog: present(this.#metadataLog, 'the metadata log of a started node'),
      metadata: this.#images,
      hosted: () => broker?.broker()?.hosted() ?? [],
      broker: () => broker?.broker(),
    }
  }

  status(): NodeStatus {
    const { epoch, leaderId, isLeader, isSilent } = this.#requireQuorum().leadership()
    const broker = this.#broker?.status()
    return {
      ...this.#identity,
      roles: this.#roles,
      quorum: {
        epoch,
        ...(leaderId !== undefined && isSilent !== true && { leaderId }),
        isLeader,
        highWatermark: this.#requireQuorum().highWatermark(),
        logStartOffset: this.#requireQuorum().startOffset(),
      },
      metadataOffset: this.#images.current().offset,
      isActiveController: this.#controller?.isActive() === true,
      ...(broker !== undefined && { broker }),
    }
  }

  /** Whether a request for this API has arrived since startup. */
  hasReceived(api: string): boolean {
    return this.#counters.hasReceived(api)
  }

  /** Returns the metrics for a scrape: counters since startup, and the node's current state. */
  async metrics(): Promise<readonly Metric[]> {
    const quorum = this.#requireQuorum()
    const { ports, settings } = this.#options
    return [
      ...this.#counters.metrics(),
      ...this.#listeners.metrics(),
      ...this.#clocks.metrics(),
      hangMetric(this.#io),
      ...(ports.metrics?.() ?? []),
      ...(await metadataMetrics(this.#images.current(), ports.files, pathsOf(settings).metadata)),
      ...controllerMetrics(this.#images.current(), this.#controller?.isActive() === true),
      ...(await brokerMetrics(this.#broker?.broker(), this.#images.current(), ports.clock)),
      ...quorumMetrics(quorum, this.#snapshots?.latest(), ports.clock.nowMs()),
    ]
  }

  /**
   * Performs a controlled shutdown: moves partition leadership away, resigns as quorum leader, then closes. It proceeds
   * after `controlled.shutdown.timeout.ms` even if leadership has not moved. Returns false if it left work behind,
   * because a disk hangs or the deadline has passed. The caller must then end the process.
   */
  async shutdown(): Promise<boolean> {
    const deadline = this.#newDeadline()
    const isMoved = await this.#broker?.shutdown()
    this.#options.ports.telemetry.log('info', 'node-stopping', { leadershipMoved: isMoved })
    if (this.#roles.includes('controller')) await this.#quorum?.resign()
    return (this.#closing ??= this.#closeAll(deadline, closeGraceMs))
  }

  /**
   * Closes immediately. Requests in flight are abandoned, and durable records are kept. A second call waits for the
   * first.
   */
  async close(): Promise<void> {
    await (this.#closing ??= this.#closeAll(this.#newDeadline(), 0))
  }

  #newDeadline(): ShutdownDeadline {
    const { ports, settings } = this.#options
    return new ShutdownDeadline(ports, this.#io, shutdownMsMax(settings))
  }

  async #closeAll(deadline: ShutdownDeadline, graceMs: number): Promise<boolean> {
    const broker = this.#broker?.closeBroker()
    await deadline.step('audit log', this.#audit.close())
    await deadline.step('listeners', this.#listeners.close(graceMs))
    await deadline.step('broker', broker)
    await deadline.step('controller', this.#controller?.close())
    await deadline.step('quorum', this.#quorum?.close())
    await deadline.step('background tasks', this.#background.close())
    await deadline.step('election state', this.#election?.close())
    await Promise.all(this.#broker?.directories().map(async (each) => deadline.close(each)) ?? [])
    if (this.#metadataDirectory !== undefined) await deadline.close(this.#metadataDirectory)
    this.#io.close()
    return deadline.finish()
  }

  async #openDirectories(): Promise<void> {
    const { ports, settings, signal } = this.#options
    const paths = pathsOf(settings)
    const common = { ports, ...this.#identity }
    this.#metadataDirectory = await faultsAsFailures(paths.metadata, async () =>
      retryWhileDiskFull(ports, paths.metadata, {
        // The metadata directory has no ballast, but may share its disk with a log directory.
        freeSpace: async () => {
          const storage = { ...ports, settings: dataStorageSettings(settings) }
          for (const path of paths.data) await releaseBallastIfFull({ ...storage, path })
        },
        open: async () =>
          LogDirectory.open({
            ...common,
            path: paths.metadata,
            settings: metadataStorageSettings(settings),
            markEachGroup: true,
          }),
        signal,
      }),
    )
    this.#election = await faultsAsFailures(paths.metadata, async () =>
      ElectionStore.open({ files: ports.files, path: `${paths.metadata}/election` }),
    )
    if (!this.#roles.includes('broker')) return
    this.#broker = await BrokerHost.open({
      ports,
      settings,
      identity: this.#identity,
      features: this.#options.features,
      paths: paths.data,
      hangOf: (path) => this.#io.hangOf(path),
      onFailure: (name, cause) => {
        this.#fail(name, cause)
      },
    })
  }

  async #openComponents(): Promise<void> {
    const { ports, settings } = this.#options
    const directory = this.#metadataDirectory
    const election = this.#election
    if (directory === undefined || election === undefined) return
    const isController = this.#roles.includes('controller')
    const policy = metadataPolicy(settings)
    const log =
      directory.find(metadataTopicId, metadataPartition) ??
      (await directory.createLog({
        topicId: metadataTopicId,
        partition: metadataPartition,
        policy,
      }))
    this.#metadataLog = log
    const { metadata: path } = pathsOf(settings)
    const { clock, files, telemetry } = ports
    const snapshots = await faultsAsFailures(path, async () => {
      // The segment size follows the settings, which may have changed. Only entire segments can be deleted.
      await log.configure(policy)
      return SnapshotFiles.open({ clock, files, telemetry }, path)
    })
    const quorumOptions: QuorumOptions = {
      ports,
      identity: { ...this.#identity, directoryId: directory.directoryId },
      log,
      snapshots,
      directory,
      hang: this.#io.hangOf(path),
      election,
      clocks: this.#clocks,
      settings,
      knownEnd: this.#broker?.knownMetadataEnd(),
      controllerListener: isController ? this.#listeners.controllerEndpoint() : undefined,
      onFailure: (cause) => {
        this.#fail('quorum', cause)
      },
    }
    const quorum = await faultsAsFailures(path, async () => Quorum.open(quorumOptions))
    this.#quorum = quorum
    this.#background.spawn('metadata-loader', async (signal) =>
      loadMetadata(quorum.committed, this.#images, signal, clock),
    )
    const metadata = this.#images
    this.#background.spawn('partition-count', async (signal) =>
      reportPartitionCount(metadata, quorum, signal),
    )
    const snapshotStore = new SnapshotGenerator({
      clock,
      telemetry,
      quorum,
      metadata,
      files: snapshots,
      log,
      settings,
    })
    this.#snapshots = snapshotStore
    this.#background.spawn('metadata-snapshots', async (signal) => snapshotStore.run(signal))
    if (isController) await this.#startController(quorum, path)
    this.#broker?.start({
      quorum,
      metadata: this.#images,
      clocks: this.#clocks,
      io: this.#io,
      metadataDirectory: directory,
      clients: this.#listeners.clients,
      authorizer: this.#authorizer,
      endpoints: this.#listeners.endpoints('broker'),
    })
  }

  async #startController(quorum: Quorum, path: string): Promise<void> {
    const { ports, settings } = this.#options
    const firstRecords = await faultsAsFailures(path, async () =>
      readBootstrapRecords(ports.files, path),
    )
    this.#controller = new ControllerRuntime({
      ports,
      settings,
      quorum,
      metadata: this.#images,
      firstRecords,
      features: this.#options.features.flatMap(({ controller }) => controller ?? []),
      ...this.#identity,
      onFailure: (name, cause) => {
        this.#fail(name, cause)
      },
    })
    this.#controller.start()
  }

  /** Whether this node's metadata image has been current at any time since startup. */
  #isCaughtUp(): boolean {
    if (this.#wasCaughtUp) return true
    const quorum = this.#quorum
    const broker = this.#broker?.broker()
    // The active controller has all committed metadata, and may itself be what keeps this node's broker from serving.
    this.#wasCaughtUp =
      this.#controller?.isActive() === true ||
      (this.#roles.includes('broker')
        ? broker?.hasUpToDateImage() === true
        : quorum?.leadership().leaderId !== undefined &&
          quorum.highWatermark() > 0 &&
          this.#images.current().offset >= quorum.highWatermark())
    return this.#wasCaughtUp
  }

  #migrationDeps(): MigrationDeps {
    const { ports, nodeId } = this.#options
    return { ports, nodeId, quorum: this.#requireQuorum(), metadata: this.#images }
  }

  #requireQuorum(): Quorum {
    return present(this.#quorum, 'the quorum of a started node')
  }

  #fail(name: string, cause: unknown): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    const { ports, onFailure } = this.#options
    ports.telemetry.log('error', 'node-failed', { name, cause })
    // `onFailure` usually exits the process. By then the marker files must record what `flush=interval` has
    // acknowledged.
    this.#background.spawn('failure-marks', async () => {
      const deadline = this.#newDeadline()
      await deadline.step('metadata marker', this.#metadataDirectory?.awaitFailureMarker())
      await deadline.step('log markers', this.#broker?.failuresAreMarked())
      onFailure?.(cause)
    })
  }
}

/**
 * Connects a node's `ClusterClock` to its settings and to the cluster's membership. `caughtUpQuorum` returns undefined
 * until the node's metadata is current, because an old image lacks members.
 */
function nodeClock(
  node: { readonly ports: Ports; readonly settings: Settings; readonly nodeId: NodeId },
  images: MetadataPublisher,
  caughtUpQuorum: () => Quorum | undefined,
): ClusterClock {
  const configured = node.settings['broker.host.id']
  const machine = configured === -1 ? node.nodeId : nodeId(configured)
  const isOnlyHost = (): boolean => {
    for (const broker of images.current().brokers.values())
      if ((broker.machine ?? broker.id) !== machine) return false
    const quorum = caughtUpQuorum()
    const voters = quorum?.votersAt(quorum.endOffset()).voters
    return voters?.every((voter) => voter.nodeId === machine) === true
  }
  const { clock, telemetry } = node.ports
  return new ClusterClock({ clock, telemetry, machine, isOnlyHost })
}

interface VersionWatch {
  readonly settings: Settings
  readonly features: readonly NodeFeature[]
  readonly isCaughtUp: () => boolean
  readonly signal: AbortSignal
}

/**
 * Stops a node that does not fit the cluster's `metadata.version`, which it learns only after it has started.
 *
 * Throws `StartFailure` if the node must stop. Images from before the node has caught up are ignored, because the level
 * may have changed since.
 */
async function watchMetadataVersion(
  images: MetadataPublisher,
  { settings, features, isCaughtUp, signal }: VersionWatch,
): Promise<void> {
  const level = (): number => images.current().features.get(metadataVersionFeature) ?? 0
  const isKnown = (): boolean => (level() > 0 || images.current().brokers.size > 0) && isCaughtUp()
  if (!(await images.published.until(isKnown, { signal }))) return
  const gaps = (): readonly SecurityGap[] =>
    features.flatMap(({ securityGaps }) => securityGaps?.(images.current()) ?? [])
  // A broker has caught up before it is unfenced, so it has not served a client yet.
  const choice = level() < safeDefaultsLevel ? explainUpgradeChoice(settings, gaps()) : undefined
  if (choice !== undefined) throw new StartFailure('INVALID_CONFIG', choice)
  // A broker is rejected when it registers. A controller does not register, and could be elected to process records
  // that it does not understand.
  if (!settings['process.roles'].includes('controller')) return
  if (!(await images.published.until(() => level() > metadataVersionMax, { signal }))) return
  throw new StartFailure(
    'INVALID_CONFIG',
    `The cluster is at ${metadataVersionFeature} ${level()}, but this release supports at most ${metadataVersionMax}: start the release that the other nodes run.`,
  )
}

/** The state of a node, for operators. */
export interface NodeStatus {
  readonly nodeId: NodeId
  readonly clusterId: ClusterId
  readonly roles: readonly Role[]
  readonly quorum: {
    readonly epoch: Epoch
    readonly leaderId?: NodeId
    readonly isLeader: boolean
    readonly highWatermark: Offset
    readonly logStartOffset: Offset
  }
  readonly metadataOffset: Offset
  readonly isActiveController: boolean
  /** Absent without the broker role. */
  readonly broker?: BrokerHostStatus
}
