/**
 * Runs the controller on one node. It becomes active when the node leads the quorum, serves requests, and discards its
 * state when it loses leadership. While active, it also fences unresponsive brokers and rebalances leaders.
 * `cluster/controller/core` makes the decisions, and `controller-term.ts` appends them and responds.
 */
import { topicId, type ClusterId, type Epoch, type NodeId } from '../../base/id.ts'
import { type Apis } from '../../protocol/core/api/apis.ts'
import {
  type BrokerHeartbeatRequest,
  type BrokerHeartbeatResponse,
} from '../../protocol/core/api/broker-heartbeat.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { dynamicSetting } from '../../config/effective-config.ts'
import { type Settings } from '../../config/settings.ts'
import { isSameDisk } from './core/cluster/register.ts'
import { Controller } from './core/controller.ts'
import { type ControllerReplica } from './core/soft-state.ts'
import { metadataVersionFeature, metadataVersionMin } from '../metadata/core/features.ts'
import { type MetadataImage } from '../metadata/core/image/image.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataRecord } from '../metadata/core/records/record.ts'
import { type MetadataPublisher } from '../raft/metadata-publisher.ts'
import { sleep } from '../../runtime/sleep.ts'
import { Lifecycle, type FailureHandler } from '../../runtime/lifecycle.ts'
import { type ControllerLog, notController } from './controller-log.ts'
import { HeartbeatManager } from './heartbeat-manager.ts'
import { SessionMonitor } from './session-monitor.ts'
import { ControllerTerm } from './controller-term.ts'
import { DegradationDetector } from './core/demotion/degradation-detector.ts'
import { demotionPolicy } from './core/demotion/policy.ts'
import { monitorDemotions } from './demotion-monitor.ts'
import { type ControllerFeature, type ControllerApi } from './core/controller-feature.ts'

/** A delayed heartbeat is completed this long before its deadline. */
const responseMarginMs = 200

/** How long a requested unclean election waits for brokers to report their logs. */
const logReportsWaitMs = 2000
/** How long a running broker takes to contact a new controller. */
const firstContactWaitMs = 700
const pollMs = 20

/**
 * The leader rebalance waits while the metadata log grows by this many records per second, which happens while returning
 * brokers rejoin their ISRs. Moving leaders meanwhile would prolong the time without full replication.
 */
const busyRecordsPerSecond = 1000

export interface ControllerOptions {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'transport' | 'telemetry'>
  readonly settings: Settings
  readonly nodeId: NodeId
  readonly clusterId: ClusterId
  readonly quorum: ControllerLog
  readonly metadata: Pick<MetadataPublisher, 'current' | 'published'>
  /** The bootstrap records of a new cluster. */
  readonly firstRecords: readonly MetadataRecord[]
  readonly features: readonly ControllerFeature[]
  /** Called when a background task fails. The node should then stop. */
  readonly onFailure?: FailureHandler
}

export class ControllerRuntime {
  readonly #options: ControllerOptions
  readonly #lifecycle: Lifecycle
  #term: ActiveTerm | undefined

  constructor(options: ControllerOptions) {
    this.#options = options
    this.#lifecycle = new Lifecycle(options.ports.telemetry, options.onFailure)
  }

  /** Starts watching the quorum, and activates the controller whenever this node leads. */
  start(): void {
    this.#lifecycle.spawn('controller-role', async (signal) => this.#followLeadership(signal))
  }

  /** True while this node is the active controller. */
  isActive(): boolean {
    return this.#term?.term.isActive() === true
  }

  /**
   * Handles a request. Fails with NOT_CONTROLLER if this node is not active, and with UNKNOWN_OUTCOME if it loses
   * leadership before the commit.
   */
  async handle<A extends ControllerApi>(
    api: A,
    request: Apis[A]['request'],
    context: Pick<RequestContext, 'deadlineAtMs' | 'signal'>,
  ): Promise<Outcome<Apis[A]['response']>> {
    const active = this.#term
    if (active?.term.isActive() !== true) {
      return notController(this.#options.quorum)
    }
    if (context.deadlineAtMs <= this.#nowMs()) {
      return reject('THROTTLED', 'The request timed out in the queue; nothing was changed.')
    }
    recordContact(active, request, this.#nowMs())
    rememberIncarnation(active, request)
    if ('incarnationId' in request && active.heartbeats.isRestarting(request.brokerId))
      await this.#awaitOtherBrokers(active)
    if ('isUnclean' in request) await this.#awaitLogReports(active, context.deadlineAtMs)
    const outcome = await active.term.handle(api, request)
    if (!outcome.ok && outcome.code === 'UNSUPPORTED_VERSION' && 'incarnationId' in request) {
      const fields = { brokerId: request.brokerId, reason: outcome.message }
      this.#options.ports.telemetry.log('warn', 'broker-version-unsupported', fields)
    }
    if (outcome.ok) updateSession(active, request, outcome.value, this.#nowMs())
    if (outcome.ok && 'isCaughtUp' in outcome.value && 'waitMsMax' in request) {
      await this.#delayHeartbeat(active, request, outcome.value, context)
    }
    return outcome
  }

  /** Deactivates the controller and waits for its background tasks. */
  async close(): Promise<void> {
    this.#endTerm()
    await this.#lifecycle.close()
  }

  #nowMs(): number {
    return this.#options.ports.clock.nowMs()
  }

  /** Delays a registration until a new controller knows which other brokers have restarted too (see `decideRegister`). */
  async #awaitOtherBrokers({ term, heartbeats, startedAtMs }: ActiveTerm): Promise<void> {
    const isAnySilent = (): boolean =>
      [...term.controller.image().brokers.values()].some(
        ({ id, isFenced }) =>
          !isFenced && heartbeats.appliedOffsetOf(id) === undefined && !heartbeats.isRestarting(id),
      )
    while (term.isActive() && this.#nowMs() < startedAtMs + firstContactWaitMs && isAnySilent())
      await sleep(this.#options.ports.clock, pollMs, term.signal)
  }

  /** Brokers report their logs as soon as they learn that a partition has no leader, which a client may learn first. */
  async #awaitLogReports({ term, heartbeats }: ActiveTerm, deadlineAtMs: number): Promise<void> {
    const untilMs = Math.min(deadlineAtMs - responseMarginMs, this.#nowMs() + logReportsWaitMs)
    const { brokers, offset } = term.controller.image()
    const isBehind = (): boolean =>
      brokers
        .values()
        .some(({ id, isFenced }) => !isFenced && (heartbeats.appliedOffsetOf(id) ?? 0) < offset)
    while (term.isActive() && this.#nowMs() < untilMs && isBehind())
      await sleep(this.#options.ports.clock, pollMs, term.signal)
  }

  /**
   * Long-polls a heartbeat that has nothing to report. While the request is held, its open connection shows that the
   * broker is alive.
   */
  async #delayHeartbeat(
    { term, heartbeats }: ActiveTerm,
    request: BrokerHeartbeatRequest,
    response: BrokerHeartbeatResponse,
    { deadlineAtMs, signal }: Pick<RequestContext, 'deadlineAtMs' | 'signal'>,
  ): Promise<void> {
    const nowMs = this.#nowMs()
    const holdMs = Math.min(request.waitMsMax, deadlineAtMs - nowMs - responseMarginMs)
    const hasUpdate = response.isFenced || response.mayShutdown || !response.isCaughtUp
    if (hasUpdate || holdMs <= 0 || !term.isActive() || signal?.aborted === true) return
    const release = heartbeats.hold({ id: request.brokerId, epoch: request.brokerEpoch }, nowMs)
    const cancel = new AbortController()
    const stop = (): void => {
      cancel.abort('over')
    }
    term.signal.addEventListener('abort', stop, { once: true })
    signal?.addEventListener('abort', stop, { once: true })
    const timeout = { clock: this.#options.ports.clock, ms: holdMs }
    await heartbeats.ended.wait({ signal: cancel.signal, timeout })
    term.signal.removeEventListener('abort', stop)
    signal?.removeEventListener('abort', stop)
    release(this.#nowMs())
  }

  async #followLeadership(signal: AbortSignal): Promise<void> {
    const { quorum, metadata } = this.#options
    while (!signal.aborted) {
      const since = quorum.activeSince()
      if (since?.epoch !== this.#term?.term.epoch) {
        this.#endTerm()
        // The image must first include everything that earlier controllers committed.
        const isCaughtUp = (): boolean =>
          since === undefined ||
          (metadata.current().offset >= since.offset && !hasLevelBelowMin(metadata.current())) ||
          quorum.activeSince()?.epoch !== since.epoch
        const isReady = await metadata.published.until(isCaughtUp, { signal })
        if (isReady && since !== undefined && quorum.activeSince()?.epoch === since.epoch) {
          this.#beginTerm(since.epoch, metadata.current())
        }
        continue
      }
      // The term ended because a batch's outcome is unknown. A leader that cannot act as the controller must resign.
      if (this.#term?.term.signal.aborted === true) {
        await quorum.resign()
        this.#endTerm()
        continue
      }
      await quorum.leadershipChanged.wait({ signal: this.#term?.term.signal ?? signal })
    }
    this.#endTerm()
  }

  #beginTerm(epoch: Epoch, image: MetadataImage): void {
    const { clock, entropy, transport, telemetry } = this.#options.ports
    const { settings, nodeId, clusterId, quorum } = this.#options
    const heartbeats = new HeartbeatManager({ sessionMs: settings['broker.session.timeout.ms'] })
    heartbeats.observe(image, clock.nowMs())
    const detector = new DegradationDetector(epoch)
    const nodeConfig = { nodeId, settings }
    const controller: Controller = new Controller({
      image,
      nodeConfig,
      features: this.#options.features,
      context: {
        clusterId,
        isAlive: (id) => heartbeats.isAlive(id, clock.nowMs()),
        wasRegistered: (id, incarnationId) => heartbeats.wasRegistered(id, incarnationId),
        predecessorOf: (broker) => heartbeats.predecessorOf(broker),
        isRestarting: (id) => heartbeats.isRestarting(id),
        appliedOffsetOf: (id) => heartbeats.appliedOffsetOf(id),
        isStable: (id) =>
          heartbeats.isStable(id, clock.nowMs(), settings['leader.imbalance.delay.ms']),
        isUnavailable: heartbeats.isUnavailable.bind(heartbeats),
        unreachedOf: (id) => heartbeats.unreachedOf(id),
        reportHealth: (report) => {
          const latest = controller.image()
          return detector.report(latest, report, demotionPolicy(latest, nodeConfig), clock.nowMs())
        },
        newTopicId: () => topicId(entropy.uuid()),
        controllers: () => controllersOf(quorum),
        logReports: {
          of: (broker, topicPartition) => heartbeats.logOf(broker, topicPartition),
          hasLogsInDoubt: (broker) => heartbeats.hasLogsInDoubt(broker),
          isActiveFor: (id, ms) => heartbeats.isStable(id, clock.nowMs(), ms),
        },
      },
    })
    const term = new ControllerTerm({ epoch, controller, log: quorum, clock, telemetry })
    this.#term = { term, heartbeats, startedAtMs: clock.nowMs() }
    telemetry.log('info', 'controller-active', { nodeId, epoch, offset: image.offset })
    const lifecycle = this.#lifecycle
    const monitor = new SessionMonitor({
      clock,
      transport,
      telemetry,
      settings,
      term,
      heartbeats,
      detector,
      quorum,
      lifecycle,
    })
    if (quorum.checkpointer.isUnconfirmed(epoch))
      lifecycle.spawn('controller-skip', async () => {
        await term.perform(() => controller.decideSkipIdentifiers())
      })
    this.#lifecycle.spawn('controller-bootstrap', async () => {
      await term.perform(() => controller.decideBootstrap(this.#options.firstRecords))
    })
    this.#lifecycle.spawn('controller-sessions', async () => monitor.run())
    const { published } = this.#options.metadata
    this.#lifecycle.spawn('controller-demotions', async () =>
      monitorDemotions({ clock, nodeConfig, term, detector, quorum, published }),
    )
    this.#lifecycle.spawn('controller-rebalance', async () => this.#rebalance(term))
    this.#lifecycle.spawn('controller-replicas', async () => this.#addReplicas(term))
  }

  #endTerm(): void {
    if (this.#term === undefined) return
    const { term } = this.#term
    this.#term = undefined
    term.end()
    const { telemetry } = this.#options.ports
    telemetry.log('info', 'controller-inactive', {
      nodeId: this.#options.nodeId,
      epoch: term.epoch,
    })
  }

  // Scans partitions only if the metadata has changed or a broker is not stable yet, so an idle cluster costs nothing.
  async #rebalance(term: ControllerTerm): Promise<void> {
    const { ports, settings, nodeId } = this.#options
    const intervalMs = settings['leader.imbalance.check.interval.ms']
    const busyRecordCount = busyRecordsPerSecond * Math.max(1, intervalMs / 1000)
    let seen: MetadataImage | undefined
    while (!term.signal.aborted) {
      const offsetBefore = term.controller.image().offset
      await sleep(ports.clock, intervalMs, term.signal)
      const image = term.controller.image()
      if (image.offset - offsetBefore >= busyRecordCount) continue
      const nodeConfig = { nodeId, settings }
      const isEnabled = dynamicSetting(image, nodeConfig, 'auto.leader.rebalance.enable')
      if (!isEnabled || image === seen || !term.isActive()) continue
      const outcome = await term.perform(() => term.controller.decideRebalance())
      if (!outcome.ok) continue
      const { movedCount, waitingCount } = outcome.value
      if (movedCount > 0) ports.telemetry.log('info', 'preferred-leaders-elected', { movedCount })
      seen = waitingCount === 0 && movedCount === 0 ? image : undefined
    }
  }

  /** Adds missing replicas to newly joined brokers, one per partition at a time. */
  async #addReplicas(term: ControllerTerm): Promise<void> {
    const { ports, settings } = this.#options
    const intervalMs = settings['leader.imbalance.check.interval.ms']
    let seen: MetadataImage | undefined
    while (!term.signal.aborted) {
      await sleep(ports.clock, intervalMs, term.signal)
      const image = term.controller.image()
      if (image === seen || !term.isActive()) continue
      const outcome = await term.perform(() => term.controller.decideAddReplicas())
      if (!outcome.ok) continue
      const { addedCount, isWaiting } = outcome.value
      if (addedCount > 0) ports.telemetry.log('info', 'replicas-added', { addedCount })
      seen = isWaiting ? undefined : image
    }
  }
}

interface ActiveTerm {
  readonly term: ControllerTerm
  readonly heartbeats: HeartbeatManager
  readonly startedAtMs: number
}

/** Any decision may produce records that such a level does not allow, so the controller waits until it is raised. */
function hasLevelBelowMin({ features }: MetadataImage): boolean {
  return (features.get(metadataVersionFeature) ?? metadataVersionMin) < metadataVersionMin
}

/** The voters, plus the observers that report a controller endpoint. Broker-only nodes do not report one. */
function controllersOf(quorum: ControllerLog): readonly ControllerReplica[] {
  const { voters = [], observers = [] } = quorum.replicas() ?? {}
  return [
    ...voters.map((one) => ({ ...one, isVoter: true })),
    ...observers
      .filter(({ endpoint }) => endpoint !== undefined)
      .map((one) => ({ ...one, isVoter: false })),
  ]
}

// Renews a broker's session on any request from its current registration. A heartbeat also carries the broker's applied
// offset.
function recordContact(
  active: ActiveTerm,
  request: Apis[ControllerApi]['request'],
  nowMs: number,
): void {
  if (!('brokerEpoch' in request)) return
  const broker = active.term.controller.image().brokers.get(request.brokerId)
  if (broker?.epoch !== request.brokerEpoch) return
  const applied = 'metadataOffset' in request ? request.metadataOffset : undefined
  active.heartbeats.touch(broker, nowMs, applied)
  if ('movedReplicas' in request) active.heartbeats.storeReports(request)
}

function rememberIncarnation(active: ActiveTerm, request: Apis[ControllerApi]['request']): void {
  if (!('incarnationId' in request)) return
  const broker = active.term.controller.image().brokers.get(request.brokerId)
  if (broker === undefined) return
  active.heartbeats.rememberIncarnation(broker)
  if (broker.incarnationId !== request.incarnationId && isSameDisk(broker, request))
    active.heartbeats.noteSuccessor(broker, request.incarnationId)
}

function updateSession(
  active: ActiveTerm,
  request: Apis[ControllerApi]['request'],
  response: Apis[ControllerApi]['response'],
  nowMs: number,
): void {
  if ('brokerEpoch' in response && 'brokerId' in request) {
    active.heartbeats.touch({ id: request.brokerId, epoch: response.brokerEpoch }, nowMs)
  }
  if ('mayShutdown' in response && response.mayShutdown && 'brokerId' in request) {
    active.heartbeats.end(request.brokerId)
  }
}
