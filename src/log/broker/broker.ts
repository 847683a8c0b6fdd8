/**
 * The broker hosts partitions, serves clients and followers, replicates from other leaders and registers with the
 * controller. This file starts and stops the components that `broker-deps.ts` constructs, and routes requests to them.
 * `node` starts the broker.
 */
import { type BrokerEpoch } from '../../base/id.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type StateMachine } from '../state-machine/core/state-machine.ts'
import { GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { MarkerWriter } from '../coordinators/marker-writer.ts'
import { TransactionCoordinator, transactionPlan } from '../coordinators/transaction-coordinator.ts'
import { LogCleaner } from '../partitions/log-cleaner.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { runRetention } from '../partitions/log-retention.ts'
import { metric, type Metric } from '../../ports/telemetry.ts'
import { sleep } from '../../runtime/sleep.ts'
import { sweep } from '../../runtime/sweep.ts'
import { type CoordinatorRuntime } from '../state-machine/coordinator-runtime.ts'
import { type StateMachineSpec } from '../state-machine/coordinator-shard.ts'
import { type ParentDirectory } from '../storage/partition-log.ts'
import { BrokerLifecycle, type RegistrationRejected } from './broker-lifecycle.ts'
import { coordinate, createBrokerDeps, type BrokerDeps, type BrokerOptions } from './broker-deps.ts'
import { DemotedReplicas } from '../replication/demoted-replicas.ts'
import { isUpToDateImage } from './broker-identity.ts'
import { detectFollowerCrashes } from '../replication/follower-crash-detector.ts'
import { groupPositions } from './group-positions.ts'
import { type GroupPosition } from './broker-services.ts'
import { UnreadOffsets } from './replicas/unread-offsets.ts'
import { assertHandlers, dispatch } from './handlers/dispatch.ts'
import { type HandlerDeps } from './handlers/handler-deps.ts'
import { findCoordinator } from './handlers/find-coordinator.ts'
import { requireCurrent } from './handlers/catch-up.ts'
import { MissingTopicLog } from './handlers/missing-topic-log.ts'
import { type BrokerState } from './registration-state.ts'
import { ReplicaCheckpoints } from './replicas/replica-checkpoints.ts'
import { groupConfig } from '../../config/settings/group-settings.ts'
import { PeerMetadata } from './health/peer-metadata.ts'
import { HealthReporter } from './health/health-reporter.ts'
import { ErasureManager } from './replicas/erasure-manager.ts'
import { type ErasureState } from '../../cluster/health/core/duty-report.ts'
import { type WritePolicySource } from '../partitions/write-policies.ts'
import { type BrokerFeature } from './broker-feature.ts'

/** The broker's status, for operators. */
export interface BrokerStatus {
  readonly state: BrokerState
  readonly epoch?: BrokerEpoch
  readonly replicaCount: number
  readonly leaderCount: number
}

/** How long compaction waits for the replicas to take over an image's configs. */
const applyMsMax = 2000

export class Broker {
  readonly #options: BrokerOptions
  readonly #deps: HandlerDeps
  readonly #lifecycle: BrokerLifecycle

  constructor(options: BrokerOptions, features: readonly BrokerFeature[]) {
    this.#options = options
    const { ports, settings } = options
    const deps = createBrokerDeps(options)
    const { wheel, background, metadata, time } = deps
    const groups = new GroupCoordinator({
      ports,
      time,
      settings,
      wheel,
      background,
      coordinate: (plan) => coordinate(deps, plan),
      image: () => metadata.current(),
      isAboutToLead: (id) => deps.newLeaders.isPending(id),
      authorizer: options.authorizer,
      addToTransaction: deps.addPartitions,
      configOf: (groupId) => groupConfig(metadata.current(), deps.nodeConfig, groupId),
      features: (access) => features.flatMap((feature) => feature.groups?.(deps, access) ?? []),
    })
    const transactions = new TransactionCoordinator({
      ports,
      time,
      settings,
      background,
      coordinator: coordinate(deps, transactionPlan),
      image: () => metadata.current(),
      newProducerId: async (context) => deps.producerIds.takeForTransactions(context),
      createOffsetsTopic: async (groupId, context) =>
        findCoordinator(deps, { type: 'group', keys: [groupId] }, context),
      markers: new MarkerWriter({
        clock: ports.clock,
        telemetry: ports.telemetry,
        image: () => metadata.current(),
        catchUp: async (signal) => requireCurrent(deps, { deadlineAtMs: Infinity, signal }),
        leaderCalls: deps.leaderCalls,
      }),
    })
    const serviceDeps = { ...deps, groups, transactions, authorizer: options.authorizer }
    deps.writePolicies.add([coordinatorState])
    for (const feature of features) {
      const service = feature.broker?.(serviceDeps)
      if (service === undefined) continue
      deps.services.add(service)
      deps.writePolicies.add(service.writePolicies ?? [])
    }
    assertHandlers(deps.services)
    this.#deps = {
      ...serviceDeps,
      transactionTimeoutMsMax: settings['transaction.max.timeout.ms'],
      missingTopics: new MissingTopicLog(ports),
      peerMetadata: new PeerMetadata(deps),
      ...createUpkeep(deps),
    }
    deps.peerConnections.setLocalHandler(this.handle.bind(this))
    const connection = deps.heartbeatConnection
    this.#lifecycle = new BrokerLifecycle({ ...options, ...deps, connection })
  }

  /** Starts the background tasks, such as metadata replay, registration and replication. */
  start(): void {
    const {
      background,
      replicas,
      producerMaintenance: maintenance,
      isr,
      groups,
      transactions,
      services,
    } = this.#deps
    background.spawn('replay-images', async (signal) => replicas.run(signal))
    background.spawn('broker-lifecycle', async (signal) => this.#lifecycle.run(signal))
    background.spawn('isr-changes', async (signal) => isr.run(signal))
    const health = new HealthReporter(this.#deps, this.#deps.peerMetadata, this.#options)
    background.spawn('health-reports', async (signal) => health.run(signal))
    background.spawn('lag-check', async (signal) => this.#checkLag(signal))
    background.spawn('producers', async (signal) => maintenance.run(signal))
    background.spawn('erasure', async (signal) => this.#deps.erasure.run(signal))
    background.spawn('strays', async (signal) => this.#removeStrays(signal))
    background.spawn('log-moves', async (signal) => this.#moveLogs(signal))
    background.spawn('directory-states', async (signal) => this.#watchDirectories(signal))
    background.spawn('groups', async (signal) => groups.run(signal))
    background.spawn('transactions', async (signal) => transactions.run(signal))
    for (const service of services.all) service.start?.()
    // Each directory has its own loops, so that a slow or hung disk delays no other.
    for (const each of this.#options.directories.all()) {
      background.spawn('compaction', async (signal) => this.#deps.cleaner.run(each, signal))
      background.spawn('log-upkeep', async (signal) => this.#runRetention(each, signal))
      background.spawn('replica-checkpoints', async (signal) => this.#saveCheckpoints(each, signal))
    }
    background.spawn('unclean-logs', async (signal) => this.#clearUncleanReport(signal))
    services.sole.remoteLog?.start()
    if (!this.#options.settings['controller.crash.evidence.enable']) return
    background.spawn('follower-evidence', async (signal) =>
      detectFollowerCrashes(this.#deps, signal),
    )
  }

  /** Runs a state machine on each local replica of a topic. Call at most once per topic. */
  coordinate<M extends StateMachine<R>, R>(plan: StateMachineSpec<M, R>): CoordinatorRuntime<M, R> {
    return coordinate(this.#deps, plan)
  }

  /** Handles a request. Appends to a partition happen in call order. */
  handle<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ): PromiseLike<Outcome<Apis[A]['response']>> {
    if (this.#deps.background.isClosing)
      return Promise.resolve(reject('NOT_READY', 'this broker is stopping'))
    return dispatch(this.#deps, api, request, context)
  }

  /** Whether the latest metadata image is up to date. A restarted broker first replays older images. */
  hasUpToDateImage(): boolean {
    return isUpToDateImage(this.#deps.metadata.current(), this.#deps.identity)
  }

  lagMsMax(): number {
    return this.#options.settings['replica.lag.time.max.ms']
  }

  isCaughtUpStandby(): boolean {
    return this.#deps.demotedReplicas.isCaughtUpStandby()
  }

  /** Whether the broker has been unfenced since it started. Until then its listeners reject requests. */
  hasStarted(): boolean {
    return this.#deps.registrationState.hasStarted()
  }

  state(): BrokerState {
    return this.#deps.registrationState.state()
  }

  status(): BrokerStatus {
    const { registrationState, partitions } = this.#deps
    const epoch = registrationState.brokerEpoch()
    return {
      state: registrationState.state(),
      ...(epoch !== undefined && { epoch }),
      ...partitions.counts(),
    }
  }

  /** The committed offsets and lag of the groups that this broker coordinates, for metrics. */
  async groupPositions(): Promise<readonly GroupPosition[]> {
    return groupPositions(this.#deps, this.#deps.groups)
  }

  /** The metrics of the features' services. */
  serviceMetrics(): readonly Metric[] {
    return this.#deps.services.all.flatMap((service) => service.metrics?.() ?? [])
  }

  /** The metrics that the features' services derive from `groupPositions`. */
  async serviceGroupMetrics(positions: readonly GroupPosition[]): Promise<readonly Metric[]> {
    const metrics: Metric[] = []
    for (const service of this.#deps.services.all)
      metrics.push(...((await service.groupMetrics?.(positions)) ?? []))
    return metrics
  }

  clientStateMetrics(): readonly Metric[] {
    const { producerMaintenance, groups, transactions } = this.#deps
    const samples = Object.entries({ groups, transactions }).map(([coordinator, { budget }]) => ({
      labels: { coordinator },
      value: budget.usedRatio(),
    }))
    return [
      ...producerMaintenance.metrics(),
      metric('sluice_coordinator_state_used_ratio', samples),
    ]
  }

  repairMetrics(): readonly Metric[] {
    return this.#deps.repairer.metrics()
  }

  /** The local replicas, for the simulator's checkers and for tools. */
  hosted(): Iterable<HostedPartition> {
    return this.#deps.partitions.all()
  }

  /** Resolves once the broker is serving, or with the rejection that prevents it from ever serving. */
  async ready(): Promise<RegistrationRejected | undefined> {
    const { registrationState } = this.#deps
    await registrationState.changed.until(
      () => registrationState.isServing() || registrationState.state() === 'stopped',
    )
    return this.#lifecycle.refused()
  }

  /** Why the broker is not registered yet, if known. */
  pendingReason(): string | undefined {
    return this.#lifecycle.pendingReason()
  }

  erasureState(): ErasureState {
    return this.#deps.erasure.state()
  }

  /** Requests a controlled shutdown. Returns false if leadership was not moved within `timeoutMs`. */
  async shutdown(timeoutMs: number): Promise<boolean> {
    const deadlineAtMs = this.#deps.ports.clock.nowMs() + timeoutMs
    const isMoved = await this.#lifecycle.shutdown(timeoutMs)
    if (isMoved) await this.#deps.followedRequests.drain(deadlineAtMs)
    return isMoved
  }

  /** Stops immediately: completes all delayed requests and ends background tasks. The log directories stay open. */
  async close(): Promise<void> {
    const { registrationState, sessions, background, partitions, wheel } = this.#deps
    const { heartbeatConnection, isrConnection, adminConnection, peerConnections } = this.#deps
    registrationState.transitionTo('stopped')
    sessions.close()
    const connections = [heartbeatConnection, isrConnection, adminConnection, peerConnections]
    await Promise.all(connections.map(async (connection) => connection.close()))
    await background.close()
    for (const { producers } of partitions.all()) producers.save()
    wheel.close()
  }

  /** `close` ends this task after the broker has stopped acknowledging, so the last checkpoint is final. */
  async #saveCheckpoints(directory: ParentDirectory, signal: AbortSignal): Promise<void> {
    const { ports, checkpoints, quorum } = this.#options
    const { registrationState, partitions } = this.#deps
    if (!(await registrationState.changed.until(() => registrationState.hasStarted(), { signal })))
      return
    for (;;) {
      const isFinal = signal.aborted
      const hosted = [...partitions.all()]
      await checkpoints.save(directory, hosted, {
        isFinal,
        metadataEnd: quorum.checkpointer.committedEnd(),
      })
      if (isFinal) return
      await sleep(ports.clock, ReplicaCheckpoints.intervalMs(hosted.length), signal)
    }
  }

  async #moveLogs(signal: AbortSignal): Promise<void> {
    const { registrationState, moves } = this.#deps
    if (await registrationState.changed.until(() => registrationState.isServing(), { signal }))
      await moves.run(signal)
  }

  /**
   * Periodically removes lagging followers from ISRs, handles corruption that no read has encountered, and checks for
   * wall-clock jumps.
   */
  async #checkLag(signal: AbortSignal): Promise<void> {
    const { ports, settings } = this.#options
    const { partitions, isr, storage, services } = this.#deps
    const check = (hosted: HostedPartition): void => {
      isr.maybeUpdateIsr(hosted)
      storage.checkCorruption(hosted)
    }
    while (!signal.aborted) {
      await sleep(ports.clock, settings['replica.lag.time.max.ms'] / 4, signal)
      for (const service of services.all) service.observeWallClock?.()
      await sweep(partitions.all(), check, { clock: ports.clock, signal })
    }
  }

  /**
   * Logs that were opened unclean are reported at every start. Clears that report once all of them have rejoined their
   * ISRs.
   */
  async #clearUncleanReport(signal: AbortSignal): Promise<void> {
    const { directories } = this.#options
    const { registrationState, replicas } = this.#deps
    const reports = directories.reports()
    const uncleanLogs = reports.flatMap((report) => report.uncleanLogs)
    const incomplete = reports.filter(({ mayMissLogs }) => mayMissLogs)
    if (uncleanLogs.length === 0 && incomplete.length === 0) return
    await registrationState.changed.until(() => registrationState.isServing(), { signal })
    const areRecovered = (): boolean =>
      uncleanLogs.every((log) => replicas.isRecovered(log)) &&
      incomplete.every(({ directoryId }) => replicas.isDirectoryRecovered(directoryId))
    if (await replicas.applied.until(areRecovered, { signal }))
      await directories.acknowledgeReport(signal)
  }

  /** Pauses and resumes replication when a log directory stops or resumes accepting writes. */
  async #watchDirectories(signal: AbortSignal): Promise<void> {
    const { stateChanged } = this.#options.directories
    while (!signal.aborted) {
      await stateChanged.wait({ signal })
      this.#deps.replicas.directoriesChanged()
    }
  }

  async #runRetention(directory: ParentDirectory, signal: AbortSignal): Promise<void> {
    const { time, partitions, announcer, retention, services } = this.#deps
    await runRetention(
      {
        ports: this.#options.ports,
        time,
        directory,
        intervalMs: this.#options.settings['log.retention.check.interval.ms'],
        prepare: async () => retention.prepare(),
        plan: retention.plan,
        inspect: retention.inspect,
        hosted: () => partitions.all(),
        limitRemoval: (hosted, limit) => services.limitRemoval(hosted, limit),
        onChanged: (hosted) => {
          announcer.partitionChanged(hosted)
          announcer.flush()
        },
      },
      signal,
    )
  }

  async #removeStrays(signal: AbortSignal): Promise<void> {
    const { registrationState, replicas } = this.#deps
    await registrationState.changed.until(() => registrationState.isServing(), { signal })
    await replicas.removeStrays(this.#options.settings['file.delete.delay.ms'], signal)
    if (!signal.aborted) await this.#deps.services.removeStrays()
  }
}

function createUpkeep(
  deps: BrokerDeps,
): Pick<HandlerDeps, 'cleaner' | 'erasure' | 'demotedReplicas'> {
  const { ports, time, nodeConfig, metadata, partitions, moves, services } = deps
  const { freshness, replicas, background } = deps
  const demotedReplicas = new DemotedReplicas(deps)
  const cleaner = new LogCleaner({
    ports,
    time,
    nodeConfig,
    layers: () => metadata.current(),
    confirmConfigs: async () => {
      if (!(await freshness.confirm())) return false
      const { offset } = metadata.current()
      const limits = { signal: background.signal, timeout: { clock: ports.clock, ms: applyMsMax } }
      return replicas.applied.until(() => replicas.appliedOffset() >= offset, limits)
    },
    hosted: () => partitions.all(),
    isMoving: ({ key }) => moves.isMoving(key),
    replicatedOffset: async (hosted) => demotedReplicas.replicatedOffset(hosted),
    limitRemoval: (hosted, limit) => services.limitRemoval(hosted, limit),
    isPaused: (hosted) =>
      services.all.some((service) => service.pausesCompaction?.(hosted) === true),
    unread: new UnreadOffsets(deps),
  })
  return {
    cleaner,
    erasure: new ErasureManager({ ...deps, cleaner, demotedReplicas }),
    demotedReplicas,
  }
}

const coordinatorState: WritePolicySource = ({ isInternal, topicName, partition }) => {
  if (!isInternal) return undefined
  const message = `${topicName}-${partition} is written by coordinators only`
  return { reserved: reject('INVALID_TOPIC_EXCEPTION', message) }
}
