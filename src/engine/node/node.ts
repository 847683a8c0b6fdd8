/**
 * A running node: the one place where its parts are wired, for real processes (`app/server`) and for
 * the simulator alike. Opens from the inside out (directories, listeners that answer NOT_READY,
 * quorum, images, controller, broker) and closes in reverse.
 */
import { present } from '../../base/assert.ts'
import { type ClusterId, type Epoch, type NodeId, type Offset } from '../../base/id.ts'
import { type Authorizer } from '../../core/access/authorizer.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { dynamicSetting } from '../../core/config/effective-config.ts'
import { type Settings } from '../../core/config/settings.ts'
import { metadataPartition, metadataTopicId } from '../../core/raft/metadata-topic.ts'
import { type MetadataRecord } from '../../core/metadata/records/record.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Broker } from '../broker/broker.ts'
import { ControllerRuntime } from '../controller/controller-runtime.ts'
import { type Metric } from '../ports/telemetry.ts'
import { type Ports } from '../ports/ports.ts'
import { loadMetadata } from '../quorum/metadata-loader.ts'
import { MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { SnapshotFiles } from '../quorum/snapshot-files.ts'
import { SnapshotKeeper } from '../quorum/snapshot-keeper.ts'
import { type OpenQuorum, Quorum } from '../quorum/raft-driver.ts'
import { Lifecycle } from '../runtime/lifecycle.ts'
import { releaseBallastIfFull } from '../storage/directory/directory-space.ts'
import { ElectionStore } from '../storage/election-store.ts'
import { LogDirectory } from '../storage/log-directory.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import {
  dataStorageSettings,
  metadataPolicy,
  metadataStorageSettings,
} from '../storage/storage-settings.ts'
import { awaitQuorum, quorumSentence } from './await-quorum.ts'
import { BrokerHost, type BrokerHostStatus } from './broker-host.ts'
import {
  checkDataDirectories,
  checkDirectory,
  faultsAsFailures,
  pathsOf,
  protectMetadata,
  withRoom,
  type NodeIdentity,
} from './directories.ts'
import { planListeners, type Role, rolesOf } from './listener-plan.ts'
import { CatchUp } from './catch-up.ts'
import { brokerMetrics, controllerMetrics, quorumMetrics } from './node-metrics.ts'
import { NodeCounters } from './node-counters.ts'
import { readFirstRecords } from './first-records.ts'
import { watchLevel } from './level-watch.ts'
import { NodeAudit } from './node-audit.ts'
import { NodeListeners } from './node-listeners.ts'
import { nodeSecurity } from './node-security.ts'
import { StartFailure } from './start-failure.ts'

export interface StartNode {
  readonly ports: Ports
  readonly settings: Settings
  /** Absent: the id in the formatted directory. */
  readonly clusterId?: ClusterId
  readonly nodeId: NodeId
  /** Ends a start that waits for room on a full disk. */
  readonly signal?: AbortSignal
  /** Called once when the node cannot go on, after a defect or the loss of its metadata log: the caller closes it. */
  readonly onFailure?: (cause: unknown) => void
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
  }
  readonly metadataOffset: Offset
  readonly isActiveController: boolean
  /** Absent without the role broker. */
  readonly broker?: BrokerHostStatus
}

/** Parts of a node, for the simulator's checks and for tools, which only look at them. */
export interface NodeParts {
  readonly quorum: Quorum
  readonly metadataLog: PartitionLog
  readonly metadata: MetadataPublisher
  /** The partitions that the broker hosts; none without the role broker. */
  readonly hosted: () => Iterable<HostedPartition>
  /** The broker that runs now. The simulator runs machines of its own on it. */
  readonly broker: () => Broker | undefined
}

/** How long requests in flight may take when the node stops in a controlled way. */
const closeGraceMs = 500

/** A node from `start` to `close`. */
export class Node {
  readonly #options: StartNode
  readonly #identity: NodeIdentity
  readonly #roles: readonly Role[]
  readonly #background: Lifecycle
  readonly #images = new MetadataPublisher()
  readonly #listeners: NodeListeners
  #metadataDirectory: LogDirectory | undefined
  #election: ElectionStore | undefined
  #metadataLog: PartitionLog | undefined
  #quorum: Quorum | undefined
  #snapshots: SnapshotKeeper | undefined
  #controller: ControllerRuntime | undefined
  #broker: BrokerHost | undefined
  #closing: Promise<void> | undefined
  #hasFailed = false
  #wasPresent = false
  readonly #counters: NodeCounters
  readonly #catchUp: CatchUp
  readonly #audit: NodeAudit
  readonly #authorizer: Authorizer | undefined

  private constructor(options: StartNode, identity: NodeIdentity) {
    this.#counters = new NodeCounters(options.ports.clock)
    this.#catchUp = new CatchUp(options.ports.clock)
    const security = nodeSecurity({
      settings: options.settings,
      ports: options.ports,
      images: this.#images,
      isPresent: () => this.#isPresent(),
    })
    this.#authorizer = security.authority?.authorizer
    const viewer = { nodeId: identity.nodeId, settings: options.settings }
    this.#audit = new NodeAudit(options.ports, identity.nodeId, security.authority, () =>
      dynamicSetting(this.#images.current(), viewer, 'auto.create.topics.enable'),
    )
    const telemetry = this.#counters.countingEvents(options.ports.telemetry)
    this.#options = { ...options, ports: { ...options.ports, telemetry } }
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
      answering: {
        quorum: () => this.#quorum,
        controller: () => this.#controller,
        broker: () => this.#broker?.broker(),
      },
    })
    this.#background = new Lifecycle(options.ports.telemetry, (name, cause) => {
      this.#fail(name, cause)
    })
  }

  /**
   * Opens the directories, listeners, quorum, controller and broker that `process.roles` asks for. Throws
   * `StartFailure` and leaves nothing open.
   */
  static async start(options: StartNode): Promise<Node> {
    const { ports, settings, nodeId, clusterId: expected } = options
    const planned = planListeners(settings)
    const paths = pathsOf(settings)
    const { clusterId } = await checkDirectory(ports.files, paths.metadata, {
      nodeId,
      ...(expected !== undefined && { clusterId: expected }),
    })
    if (rolesOf(settings).includes('broker')) {
      await checkDataDirectories(ports.files, paths.data, { nodeId, clusterId })
    }
    const node = new Node(options, { nodeId, clusterId })
    try {
      await node.#openDirectories()
      for (const listener of planned) await node.#listeners.open(listener)
      await node.#openParts()
      return node
    } catch (cause) {
      await node.close()
      throw cause
    }
  }

  /**
   * Resolves when the broker serves and, without the role broker, when a quorum leader is known;
   * rejects with `StartFailure` when the quorum or the controller refuses this node, or it is closed.
   */
  async ready(): Promise<void> {
    const quorum = this.#quorum
    const { signal } = this.#background
    if (quorum !== undefined) await awaitQuorum(quorum, this.#options.ports, signal)
    const stranger = quorum?.leadership().leaderId === undefined ? quorum?.refusal() : undefined
    if (stranger !== undefined) throw new StartFailure(stranger.code, stranger.message)
    const refused = signal.aborted ? undefined : await this.#broker?.ready(signal)
    if (refused !== undefined) {
      const isDuplicate = refused.code === 'DUPLICATE_BROKER_REGISTRATION'
      const isForeign = refused.code === 'INCONSISTENT_CLUSTER_ID'
      const other = isForeign ? 'WRONG_CLUSTER_ID' : 'INVALID_CONFIG'
      throw new StartFailure(isDuplicate ? 'DUPLICATE_NODE_ID' : other, refused.message)
    }
    if (this.#closing !== undefined || this.#background.isClosing) {
      throw new StartFailure(
        'CLOSED',
        `Node ${this.#identity.nodeId} was closed before it was ready.`,
      )
    }
  }

  /** One sentence on what this node waits for, before it is ready. */
  whyNotReady(): string {
    const quorum = this.#quorumOpen()
    const { leaderId, isSilent } = quorum.leadership()
    if (leaderId === undefined || isSilent === true) return quorumSentence(quorum)
    const why = this.#broker?.whyNot()
    if (why !== undefined) return why
    return `The quorum is led by node ${leaderId}, and the controller has not unfenced this broker yet.`
  }

  /** Why an orchestrator should not count on this node yet, in a sentence; undefined once it may go on to the next one. */
  whyNotServing(): string | undefined {
    const { broker, quorum } = this.status()
    if (broker === undefined) return quorum.leaderId === undefined ? this.whyNotReady() : undefined
    if (broker.state === 'running')
      return this.#catchUp.whyNot(this.#images.current(), this.#identity.nodeId)
    this.#catchUp.reset()
    return this.whyNotReady()
  }

  /** The addresses that others are told for the bound listeners, with real ports. */
  endpoints(): readonly Endpoint[] {
    return this.#listeners.endpoints()
  }

  parts(): NodeParts {
    const broker = this.#broker
    return {
      quorum: this.#quorumOpen(),
      metadataLog: present(this.#metadataLog, 'the metadata log of a started node'),
      metadata: this.#images,
      hosted: () => broker?.broker()?.hosted() ?? [],
      broker: () => broker?.broker(),
    }
  }

  status(): NodeStatus {
    const { epoch, leaderId, isLeader, isSilent } = this.#quorumOpen().leadership()
    const broker = this.#broker?.status()
    return {
      ...this.#identity,
      roles: this.#roles,
      quorum: {
        epoch,
        ...(leaderId !== undefined && isSilent !== true && { leaderId }),
        isLeader,
        highWatermark: this.#quorumOpen().highWatermark(),
      },
      metadataOffset: this.#images.current().offset,
      isActiveController: this.#controller?.isActive() === true,
      ...(broker !== undefined && { broker }),
    }
  }

  /** Whether a request for this operation has arrived since the start. */
  hasReceived(api: string): boolean {
    return this.#counters.hasReceived(api)
  }

  /** The metrics for a scrape: counters since the start, and the node's present state. */
  async metrics(): Promise<readonly Metric[]> {
    const quorum = this.#quorumOpen()
    return [
      ...this.#counters.metrics(),
      ...controllerMetrics(this.#images.current(), this.#controller?.isActive() === true),
      ...(await brokerMetrics(this.#broker?.broker(), this.#images.current())),
      ...quorumMetrics(quorum, this.#snapshots?.latest(), this.#options.ports.clock.nowMs()),
    ]
  }

  /**
   * Stops in a controlled way: moves leadership of partitions away, gives up leadership of the quorum, then
   * closes. It goes on after `controlled.shutdown.timeout.ms` in any case.
   */
  async shutdown(): Promise<void> {
    const { ports } = this.#options
    const isMoved = await this.#broker?.shutdown()
    ports.telemetry.log('info', 'node-stopping', { leadershipMoved: isMoved })
    if (this.#roles.includes('controller')) await this.#quorum?.resign()
    await this.#close(closeGraceMs)
  }

  /** Closes at once: requests in flight are abandoned, durable records stay. A second call waits for the first. */
  async close(): Promise<void> {
    await this.#close(0)
  }

  async #close(graceMs: number): Promise<void> {
    this.#closing ??= this.#closeAll(graceMs)
    await this.#closing
  }

  async #closeAll(graceMs: number): Promise<void> {
    const broker = this.#broker?.closeBroker()
    await this.#audit.close()
    await this.#listeners.close(graceMs)
    await broker
    await this.#controller?.close()
    await this.#quorum?.close()
    await this.#background.close()
    await this.#election?.close()
    await this.#broker?.closeDirectories()
    if (this.#metadataDirectory === undefined) return
    await this.#metadataDirectory.close()
    await protectMetadata(this.#options.ports, pathsOf(this.#options.settings).metadata)
  }

  async #openDirectories(): Promise<void> {
    const { ports, settings, signal } = this.#options
    const paths = pathsOf(settings)
    const common = { ports, ...this.#identity }
    this.#metadataDirectory = await faultsAsFailures(paths.metadata, async () =>
      withRoom(ports, paths.metadata, {
        // The metadata directory has no ballast, but may share its disk with a log directory.
        makeRoom: async () => {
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
    await protectMetadata(ports, paths.metadata)
    this.#election = await faultsAsFailures(paths.metadata, async () =>
      ElectionStore.open({ files: ports.files, path: `${paths.metadata}/election` }),
    )
    if (!this.#roles.includes('broker')) return
    this.#broker = await BrokerHost.open({
      ports,
      settings,
      identity: this.#identity,
      paths: paths.data,
      onFailure: (name, cause) => {
        this.#fail(name, cause)
      },
    })
  }

  async #openParts(): Promise<void> {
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
      // A log of an older build has larger segments, of which only whole ones can go.
      await log.configure(policy)
      return SnapshotFiles.open({ clock, files, telemetry }, path)
    })
    const joining: OpenQuorum = {
      ports,
      identity: { ...this.#identity, directoryId: directory.directoryId },
      log,
      snapshots,
      directory,
      election,
      settings,
      controllerListener: isController ? this.#listeners.controllerEndpoint() : undefined,
      onFailure: (cause) => {
        this.#fail('quorum', cause)
      },
    }
    const quorum = await faultsAsFailures(path, async () => Quorum.open(joining))
    this.#quorum = quorum
    this.#background.spawn('metadata-loader', async (signal) =>
      loadMetadata(quorum.committed, this.#images, signal, clock),
    )
    const metadata = this.#images
    const keeper = new SnapshotKeeper({
      clock,
      telemetry,
      quorum,
      metadata,
      files: snapshots,
      log,
      settings,
    })
    this.#snapshots = keeper
    this.#background.spawn('metadata-snapshots', async (signal) => keeper.run(signal))
    if (isController) {
      const read = async (): Promise<readonly MetadataRecord[]> =>
        readFirstRecords(ports.files, path)
      this.#startController(quorum, await faultsAsFailures(path, read))
    }
    this.#broker?.start({
      quorum,
      metadata: this.#images,
      authorizer: this.#authorizer,
      endpoints: this.#listeners.endpoints('broker'),
    })
  }

  #startController(quorum: Quorum, firstRecords: readonly MetadataRecord[]): void {
    const { ports, settings } = this.#options
    this.#controller = new ControllerRuntime({
      ports,
      settings,
      quorum,
      metadata: this.#images,
      firstRecords,
      ...this.#identity,
      onFailure: (name, cause) => {
        this.#fail(name, cause)
      },
    })
    this.#controller.start()
    this.#background.spawn('metadata-version', async (signal) =>
      watchLevel(this.#images, { isPresent: () => this.#isPresent(), signal }),
    )
  }

  /** Whether the newest image was a present one since this node started. */
  #isPresent(): boolean {
    if (this.#wasPresent) return true
    const quorum = this.#quorum
    const broker = this.#broker?.broker()
    // The active controller has all that was committed before; it may be what keeps this node's broker from serving.
    this.#wasPresent =
      this.#controller?.isActive() === true ||
      (this.#roles.includes('broker')
        ? broker?.knowsPresent() === true
        : quorum?.leadership().leaderId !== undefined &&
          quorum.highWatermark() > 0 &&
          this.#images.current().offset >= quorum.highWatermark())
    return this.#wasPresent
  }

  #quorumOpen(): Quorum {
    return present(this.#quorum, 'the quorum of a started node')
  }

  #fail(name: string, cause: unknown): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    const { ports, onFailure } = this.#options
    ports.telemetry.log('error', 'node-failed', { name, cause })
    // `onFailure` usually ends the process. By then the markers must say which directories a restart may not trust.
    this.#background.spawn('failure-marks', async () => {
      await Promise.all([
        this.#metadataDirectory?.failureIsMarked(),
        this.#broker?.failuresAreMarked(),
      ])
      onFailure?.(cause)
    })
  }
}
