/**
 * Runs a node's broker on its log directories. A directory whose disk is full at startup is skipped, and the broker
 * does not run if no other directory remains. As soon as the disk has free space, the broker restarts with all
 * directories as if the node had restarted. The controller sees a new incarnation, which reports the logs that it
 * found.
 */
import { present } from '../base/assert.ts'
import { incarnationId, type DirectoryId } from '../base/id.ts'
import { type Settings } from '../config/settings.ts'
import { type EpochEnd } from '../protocol/core/record/epoch-history.ts'
import { Broker, type BrokerStatus } from '../log/broker/broker.ts'
import { type BrokerOptions } from '../log/broker/broker-deps.ts'
import { type RegistrationRejected } from '../log/broker/broker-lifecycle.ts'
import { ReplicaCheckpoints } from '../log/broker/replicas/replica-checkpoints.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { Notifier } from '../runtime/notifier.ts'
import { Lifecycle, type FailureHandler } from '../runtime/lifecycle.ts'
import { type DiskHang } from '../runtime/disk-hang.ts'
import {
  awaitFreeSpace,
  LogDirectories,
  type UnopenedDirectory,
} from '../log/storage/log-directories.ts'
import { type LogDirectory } from '../log/storage/log-directory.ts'
import { type DirectoryState } from '../log/storage/partition-log.ts'
import { dataStorageSettings } from '../log/storage/storage-settings.ts'
import { startFailureOf, type NodeIdentity } from './directories.ts'
import { type NodeFeature } from './node-feature.ts'
import { type BrokerFeature } from '../log/broker/broker-feature.ts'

export interface BrokerHostOptions {
  readonly ports: Ports
  readonly settings: Settings
  readonly identity: NodeIdentity
  readonly features: readonly NodeFeature[]
  /** Paths of the log directories. */
  readonly paths: readonly string[]
  readonly hangOf: (path: string) => DiskHang
  readonly onFailure: FailureHandler
}

/** The state of the broker and its directories, for operators. */
export interface BrokerHostStatus extends BrokerStatus {
  readonly directories: readonly {
    /** Absent when the directory could not be opened. */
    readonly directoryId?: DirectoryId
    readonly path: string
    readonly state: DirectoryState
  }[]
}

/** The node components that a broker depends on. */
type NodeServices = Pick<
  BrokerOptions,
  | 'endpoints'
  | 'metadata'
  | 'quorum'
  | 'clocks'
  | 'authorizer'
  | 'io'
  | 'metadataDirectory'
  | 'clients'
>

export class BrokerHost {
  readonly #options: BrokerHostOptions
  readonly #background: Lifecycle
  /** Notified when a broker starts. */
  readonly #started = new Notifier()
  #services: NodeServices | undefined
  #directories: LogDirectories | undefined
  #checkpoints: ReplicaCheckpoints | undefined
  #unopened: readonly UnopenedDirectory[] = []
  #broker: Broker | undefined
  readonly #features: BrokerFeature[] = []
  /** Set when the node is shutting down, after which no broker may start. */
  #isStopping = false

  private constructor(options: BrokerHostOptions) {
    this.#options = options
    this.#background = new Lifecycle(options.ports.telemetry, options.onFailure)
  }

  /** Opens the directories. Throws `StartFailure`, except for a full disk. */
  static async open(options: BrokerHostOptions): Promise<BrokerHost> {
    const host = new BrokerHost(options)
    for (const feature of options.features) {
      const broker = await feature.openBroker?.(options)
      host.#features.push({ ...feature, ...(broker && { broker }) })
    }
    await host.#openDirectories()
    return host
  }

  /** Starts the broker now, or as soon as a directory has free space. */
  start(services: NodeServices): void {
    this.#services = services
    this.#startBroker()
    this.#background.spawn('full-directories', async (signal) =>
      this.#restartWhenSpaceFrees(signal),
    )
  }

  /** How far this node's metadata log once reached, according to the log directories. */
  knownMetadataEnd(): EpochEnd | undefined {
    return this.#checkpoints?.metadataEnd()
  }

  /** The running broker, if any. */
  broker(): Broker | undefined {
    return this.#broker
  }

  /** Resolves once a broker is serving, or with the rejection that permanently prevents it. */
  async ready(signal: AbortSignal): Promise<RegistrationRejected | undefined> {
    for (;;) {
      await this.#started.until(() => this.#broker !== undefined, { signal })
      const broker = this.#broker
      const rejected = await broker?.ready()
      if (rejected !== undefined || broker === this.#broker || signal.aborted) return rejected
    }
  }

  /** Explains why no broker is serving, if the reason is known here. */
  whyNotReady(): string | undefined {
    if (this.#broker !== undefined) return this.#broker.pendingReason()
    const paths = this.#unopened.map(({ path }) => path).join(', ')
    return `The disk of ${paths} is full: the broker starts when there is free space.`
  }

  status(): BrokerHostStatus {
    const notStarted = { state: 'starting' as const, replicaCount: 0, leaderCount: 0 }
    const opened = this.#directories?.all() ?? []
    return {
      ...(this.#broker?.status() ?? notStarted),
      directories: [
        ...opened.map((one) => ({
          directoryId: one.directoryId,
          path: one.path,
          state: one.state(),
        })),
        ...this.#unopened.map(({ path, state }) => ({ path, state })),
      ],
    }
  }

  /** Requests a controlled shutdown. Resolves to false if the controller did not move leadership away in time. */
  async shutdown(): Promise<boolean | undefined> {
    this.#isStopping = true
    return this.#moveLeadership()
  }

  /** Stops the broker immediately. The directories stay open. */
  async closeBroker(): Promise<void> {
    this.#isStopping = true
    await Promise.all([this.#background.close(), this.#broker?.close()])
    await this.#broker?.close()
  }

  /** Resolves once directory failures are recorded in their marker files. */
  async failuresAreMarked(): Promise<void> {
    await this.#directories?.awaitFailureMarkers()
  }

  /** The open directories. The node closes them, after everything that uses them. */
  directories(): readonly LogDirectory[] {
    return this.#directories?.all() ?? []
  }

  async #openDirectories(): Promise<void> {
    const opened = await LogDirectories.open(this.#storageOf(this.#options.paths))
    if (opened instanceof LogDirectories) {
      this.#directories = opened
      this.#unopened = opened.unopened
      const { ports, identity } = this.#options
      this.#checkpoints = await ReplicaCheckpoints.open({
        ports,
        nodeId: identity.nodeId,
        incarnationId: incarnationId(ports.entropy.uuid()),
        directories: opened,
      })
      return
    }
    if (opened.state !== 'full') throw startFailureOf(opened.path, opened.fault)
    const { telemetry } = this.#options.ports
    telemetry.log('error', 'log-directory-full-at-startup', {
      path: opened.path,
      cause: opened.fault,
    })
    this.#directories = undefined
    this.#unopened = this.#options.paths.map((path) => ({ ...opened, path }))
  }

  #storageOf(paths: readonly string[]): Parameters<typeof awaitFreeSpace>[0] {
    const { ports, identity, settings, hangOf } = this.#options
    const directoryCount = this.#options.paths.length
    const storage = dataStorageSettings(settings, directoryCount, ports.files.descriptorCountMax)
    return { ports, ...identity, paths, settings: storage, hangOf }
  }

  #startBroker(): void {
    const { ports, settings, identity, onFailure } = this.#options
    const directories = this.#directories
    if (directories === undefined || this.#services === undefined || this.#isStopping) return
    this.#background.spawn('log-directories', async (signal) =>
      this.#failWhenAllOffline(directories, signal),
    )
    const checkpoints = present(this.#checkpoints, 'the checkpoints of open directories')
    this.#broker = new Broker(
      {
        checkpoints,
        ports,
        settings,
        directories,
        onFailure,
        ...this.#services,
        identity: { ...identity, incarnationId: checkpoints.incarnationId },
      },
      this.#features,
    )
    this.#broker.start()
    this.#started.notify()
  }

  /** Restarts the broker to include the directories that were full, once they have free space. */
  async #restartWhenSpaceFrees(signal: AbortSignal): Promise<void> {
    for (;;) {
      const full = this.#unopened.filter(({ state }) => state === 'full').map(({ path }) => path)
      if (!(await awaitFreeSpace(this.#storageOf(full), signal)) || this.#isStopping) return
      this.#options.ports.telemetry.log('info', 'broker-start-resumed', { withRoomAgain: full })
      const broker = this.#broker
      const aborted = new Notifier().wait({ signal })
      await Promise.race([this.#moveLeadership(), aborted])
      this.#broker = undefined
      await broker?.close()
      await this.#directories?.close()
      await this.#openDirectories()
      this.#startBroker()
    }
  }

  async #moveLeadership(): Promise<boolean | undefined> {
    return this.#broker?.shutdown(this.#options.settings['controlled.shutdown.timeout.ms'])
  }

  /** Fails the node when all directories are offline. The broker keeps running while at least one is not. */
  async #failWhenAllOffline(directories: LogDirectories, signal: AbortSignal): Promise<void> {
    const { stateChanged } = directories
    if (!(await stateChanged.until(() => directories.areAllOffline(), { signal }))) return
    if (this.#directories !== directories) return
    const paths = directories.paths().join(', ')
    const message = `Every log directory of this broker is offline (${paths}): replace the failing disk or take it out of log.dirs, then start the node again.`
    throw new StorageFault('io', message)
  }
}
