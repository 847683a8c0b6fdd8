/**
 * Registers this broker with the controller, sends its heartbeats and requests its controlled shutdown, like Kafka's
 * BrokerLifecycleManager. The broker is unfenced once it has caught up with the metadata log.
 *
 *     starting ──registered──▶ fenced ◀──────▶ running ──shutdown──▶ stopping ──▶ stopped
 *                                └── stale epoch or unknown broker: registers again
 */
import { type NodeId, nodeId } from '../../base/id.ts'
import {
  type BrokerHeartbeatRequest,
  type BrokerHeartbeatResponse,
} from '../../protocol/core/api/broker-heartbeat.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type ErrorCode, type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type RegisterBrokerResponse,
  replicaCheckpointFeature,
} from '../../protocol/core/api/register-broker.ts'
import { type Settings } from '../../config/settings.ts'
import { supportedFeatures } from '../../cluster/metadata/core/features.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type BrokerIdentity } from './broker-identity.ts'
import { type NodeConnection } from './node-connection.ts'
import { ReachabilityCheck } from './reachability-check.ts'
import { type ReplicaCheckpoints } from './replicas/replica-checkpoints.ts'
import { type ReplicaManager } from './replicas/replica-manager.ts'
import { type RegistrationState } from './registration-state.ts'

export interface BrokerLifecycleDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry' | 'transport'>
  readonly settings: Settings
  readonly identity: BrokerIdentity
  readonly endpoints: readonly Endpoint[]
  readonly directories: LogDirectories
  readonly checkpoints: ReplicaCheckpoints
  readonly metadata: MetadataPublisher
  readonly replicas: ReplicaManager
  readonly registrationState: RegistrationState
  /** Carries only registration, heartbeats and short health reports, so that no large request delays them. */
  readonly connection: NodeConnection
  /** Notified when the active controller may have changed. */
  readonly controllerChanged: Notifier
}

/** A permanent rejection of this broker's registration. */
export interface RegistrationRejected {
  readonly code: ErrorCode
  readonly message: string
}

/** The heartbeat interval while the broker waits to be unfenced, to be reached or to shut down. */
const fastHeartbeatMs = 100
const retryBackoffMs = 50
/** Longer than a quorum election takes. */
const quorumDownAfterMs = 3000
const requestTimeoutMsMin = 1000
/** How long after its session expires a broker may still be unfenced. */
const sessionMarginMs = 1000
/** When the reason for a pending registration is first logged, and how often after that. */
const firstWarningMs = 2000
const warningIntervalMs = 30_000

export class BrokerLifecycle {
  readonly #deps: BrokerLifecycleDeps
  readonly #shutdownRequested = new Notifier()
  #wantsShutdown = false
  #mayShutdown = false
  /** No controller has responded for so long during shutdown that the whole cluster must be stopping. */
  #isQuorumDown = false
  /**
   * Set when the session expires without a response, and cleared by a prompt response. Heartbeats may be arriving
   * although their responses are late. Frequent retries would then keep a broker that does not serve unfenced. A
   * heartbeat therefore waits for longer than a session: either its response arrives, or the controller fences the broker.
   */
  #isControllerSlow = false
  #rejected: RegistrationRejected | undefined
  /** Why the last registration attempt failed. */
  #pendingReason: string | undefined
  readonly #heartbeatRejections: RejectionMonitor
  /** Absent if `broker.reachability.check.enable` is off. */
  readonly #reachability: ReachabilityCheck | undefined
  /** The brokers that have not reached this registration. Undefined until it is unfenced, and it stays empty once it is. */
  #unreachedBy: readonly NodeId[] | undefined

  constructor(deps: BrokerLifecycleDeps) {
    this.#deps = deps
    this.#heartbeatRejections = new RejectionMonitor(deps.ports, 'broker-heartbeat')
    const isChecked = deps.settings['broker.reachability.check.enable']
    this.#reachability = isChecked ? new ReachabilityCheck(deps) : undefined
  }

  /** Set if the controller permanently rejected the registration. */
  refused(): RegistrationRejected | undefined {
    return this.#rejected
  }

  /** Why this broker is not registered yet, if known, or which brokers cannot reach it although it is running. */
  pendingReason(): string | undefined {
    if (!this.#isUnreached()) return this.#pendingReason
    return `Not reached yet by broker ${this.#unreachedBy?.join(', ') ?? ''}. If this persists, check advertised.listeners, DNS and firewalls.`
  }

  /** Registers and sends heartbeats until `signal` aborts or the registration is permanently rejected. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#keepRegistered(signal), this.#reachability?.run(signal)])
  }

  async #keepRegistered(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#rejected === undefined) {
      this.#unreachedBy = undefined
      if (await this.#register(signal)) await this.#heartbeatLoop(signal)
    }
  }

  #isUnreached(): boolean {
    return (
      this.#deps.registrationState.state() === 'running' && (this.#unreachedBy?.length ?? 0) > 0
    )
  }

  /** Whether a delayed response would hold nothing up. */
  #isSettled(): boolean {
    return this.#deps.registrationState.state() === 'running' && !this.#isUnreached()
  }

  /**
   * Requests a controlled shutdown, which moves leadership to other brokers. Returns false if that takes longer than
   * `timeoutMs` or the controller quorum is down.
   */
  async shutdown(timeoutMs: number): Promise<boolean> {
    this.#wantsShutdown = true
    if (this.#deps.registrationState.state() === 'running')
      this.#deps.registrationState.transitionTo('stopping')
    this.#shutdownRequested.notify()
    if (this.#deps.registrationState.brokerEpoch() === undefined) return false
    const { clock } = this.#deps.ports
    const timeout = { clock, ms: timeoutMs }
    const { changed } = this.#deps.registrationState
    await changed.until(() => this.#mayShutdown || this.#isQuorumDown, { timeout })
    return this.#mayShutdown
  }

  /** Returns true once this incarnation is registered with a new broker epoch. */
  async #register(signal: AbortSignal): Promise<boolean> {
    const { ports, settings, identity, registrationState } = this.#deps
    const backoff = new Backoff({ initialMs: 20, maxMs: 300 }, ports.entropy)
    // A crashed predecessor with this node ID is fenced at most this long after a controller becomes active.
    const sessionMs = settings['broker.session.timeout.ms'] + sessionMarginMs
    let duplicateSinceMs: number | undefined
    let warnedAtMs = ports.clock.nowMs() + firstWarningMs - warningIntervalMs
    while (!signal.aborted) {
      const outcome = await this.#tryToRegister(signal)
      const nowMs = ports.clock.nowMs()
      const isDuplicate = outcome !== 'again' && isDuplicateRegistration(outcome)
      duplicateSinceMs = isDuplicate ? (duplicateSinceMs ?? nowMs) : undefined
      if (this.#pendingReason !== undefined && nowMs - warnedAtMs >= warningIntervalMs) {
        ports.telemetry.log('warn', 'broker-not-registered', { reason: this.#pendingReason })
        warnedAtMs = nowMs
      }
      if (outcome === 'again') {
        const pauseMs = backoff.nextMs()
        const pausedAtMs = ports.clock.nowMs()
        await this.#pause(pauseMs, signal)
        // The backoff was interrupted by a new controller, which is about to become active.
        if (ports.clock.nowMs() - pausedAtMs < pauseMs) backoff.reset()
        continue
      }
      if ('brokerEpoch' in outcome) {
        this.#deps.checkpoints.registered(outcome.previous)
        registrationState.registered(outcome.brokerEpoch)
        ports.telemetry.log('info', 'broker-registered', {
          brokerId: identity.nodeId,
          brokerEpoch: outcome.brokerEpoch,
        })
        return true
      }
      // The duplicate may be a crashed predecessor of this node that used a different disk.
      if (duplicateSinceMs !== undefined && nowMs - duplicateSinceMs < sessionMs) {
        await this.#pause(300, signal)
        continue
      }
      ports.telemetry.log('warn', 'broker-registration-rejected', { ...outcome })
      this.#rejected = outcome
      registrationState.transitionTo('stopped')
      return false
    }
    return false
  }

  async #tryToRegister(
    signal: AbortSignal,
  ): Promise<'again' | RegisterBrokerResponse | RegistrationRejected> {
    const { identity, settings, endpoints, directories, connection } = this.#deps
    const { 'broker.rack': rack, 'broker.host.id': machine } = settings
    const request = {
      brokerId: identity.nodeId,
      clusterId: identity.clusterId,
      incarnationId: identity.incarnationId,
      endpoints,
      ...(rack !== '' && { rack }),
      ...(machine !== -1 && machine !== identity.nodeId && { machine: nodeId(machine) }),
      features: this.#deps.checkpoints.areAllOpened()
        ? [...supportedFeatures, replicaCheckpointFeature]
        : supportedFeatures,
      directories: directories.reports(),
      hasUnopenedDirectory: directories.unopened.length > 0,
    }
    try {
      const options = { timeoutMs: this.#responseTimeoutMs(), signal }
      const outcome = await connection.request('register-broker', request, options)
      this.#pendingReason = outcome.ok ? undefined : reasonToWait(outcome)
      if (outcome.ok) return outcome.value
      const isFinal = fatalCodes.has(outcome.code)
      return isFinal ? { code: outcome.code, message: outcome.message } : 'again'
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      // A request that the shutdown has cancelled is no reason to warn.
      this.#pendingReason = signal.aborted ? undefined : cause.message
      return 'again'
    }
  }

  /** Sends heartbeats until the controller reports that this registration no longer exists. */
  async #heartbeatLoop(signal: AbortSignal): Promise<void> {
    const { settings, ports, registrationState } = this.#deps
    let lastResponseAtMs = ports.clock.nowMs()
    while (!signal.aborted) {
      // Updates could cancel heartbeats indefinitely, so an overdue heartbeat must run to completion.
      const isOverdue =
        ports.clock.nowMs() - lastResponseAtMs > settings['broker.session.timeout.ms'] / 2
      const sentAtMs = ports.clock.nowMs()
      const response = await this.#heartbeatOnce(signal, isOverdue)
      if (response === 'woken') continue
      if (response === 'gone') {
        registrationState.transitionTo('fenced')
        return
      }
      const nowMs = ports.clock.nowMs()
      if (response !== 'silent') {
        lastResponseAtMs = nowMs
        registrationState.extendSession(sentAtMs, nowMs, settings['broker.session.timeout.ms'])
        this.#handleResponse(response)
      } else if (this.#wantsShutdown && nowMs - lastResponseAtMs > quorumDownAfterMs) {
        this.#isQuorumDown = true
        registrationState.changed.notify()
      } else if (nowMs - lastResponseAtMs > settings['broker.session.timeout.ms']) {
        // The session may have expired, and other brokers may be leading by now.
        registrationState.transitionTo('fenced')
        this.#isControllerSlow = true
      }
      if (response === 'silent') await this.#pause(retryBackoffMs, signal)
      else if (!this.#isSettled() || !response.isCaughtUp) {
        await this.#pause(fastHeartbeatMs, signal, { isBehind: !response.isCaughtUp })
      }
    }
  }

  /**
   * Sends one heartbeat, which the controller may hold as a long poll while the broker is running. Returns `woken` if
   * it was cancelled in order to send an update, which counts neither as a response nor as a failure. An overdue
   * heartbeat is not held, and updates do not cancel it.
   */
  async #heartbeatOnce(
    signal: AbortSignal,
    isOverdue: boolean,
  ): Promise<BrokerHeartbeatResponse | 'gone' | 'silent' | 'woken'> {
    const { identity, registrationState, replicas, directories, settings } = this.#deps
    const brokerEpoch = registrationState.brokerEpoch()
    if (brokerEpoch === undefined) return 'gone'
    const mayHold = this.#isSettled() && !this.#wantsShutdown && !isOverdue
    // Each response extends the session, so several must arrive per session timeout.
    const quarterMs = Math.floor(settings['broker.session.timeout.ms'] / 4)
    const holdMs = Math.min(settings['broker.heartbeat.interval.ms'], quarterMs)
    const brokerIds = this.#reachability?.unreached().map(({ id }) => id)
    // Which replicas are in the ELR is known only once the registration has been applied.
    const hasLogsInDoubt =
      replicas.appliedOffset() <= brokerEpoch || this.#deps.checkpoints.hasEligibleInDoubt()
    const unavailableDirectoryIds = directories.unavailableIds()
    const request = {
      brokerId: identity.nodeId,
      brokerEpoch,
      metadataOffset: replicas.appliedOffset(),
      wantsFence: false,
      wantsShutdown: this.#wantsShutdown,
      waitMsMax: mayHold ? holdMs : 0,
      offlineDirectoryIds: directories.offlineIds(),
      ...(unavailableDirectoryIds.length > 0 && { unavailableDirectoryIds }),
      movedReplicas: replicas.movedReplicas(),
      leaderless: { logs: replicas.leaderless.next() },
      ...(brokerIds !== undefined && { unreached: { brokerIds } }),
      ...(hasLogsInDoubt && { hasLogsInDoubt }),
    }
    const outcome = await this.#send(request, signal, isOverdue)
    if (typeof outcome === 'string') return outcome
    if (outcome.ok) {
      this.#heartbeatRejections.recordSuccess()
      return outcome.value
    }
    this.#heartbeatRejections.recordRejection(outcome)
    return unregisteredCodes.has(outcome.code) ? 'gone' : 'silent'
  }

  /**
   * Returns the controller's response, `silent` on a transport failure, or `woken` if an update cancelled the request.
   */
  async #send(
    request: BrokerHeartbeatRequest,
    signal: AbortSignal,
    isOverdue: boolean,
  ): Promise<Outcome<BrokerHeartbeatResponse> | 'silent' | 'woken'> {
    const { connection, ports, settings } = this.#deps
    const cancel = new AbortController()
    const completed = new AbortController()
    const stop = (): void => {
      cancel.abort('woken')
    }
    signal.addEventListener('abort', stop, { once: true })
    const waitsLong = this.#isControllerSlow && !this.#wantsShutdown
    const promptMsMax = request.waitMsMax + this.#responseTimeoutMs()
    const timeoutMs = waitsLong
      ? settings['broker.session.timeout.ms'] + sessionMarginMs
      : promptMsMax
    const sentAtMs = ports.clock.nowMs()
    const sent = connection.request('broker-heartbeat', request, {
      timeoutMs,
      signal: cancel.signal,
    })
    const wakeUp = this.#reasonToCancel({ isOverdue, waitsLong }, completed.signal)?.then(stop)
    try {
      const outcome = await sent
      if (outcome.ok && ports.clock.nowMs() - sentAtMs < promptMsMax) this.#isControllerSlow = false
      return outcome
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return cause.code === 'cancelled' ? 'woken' : 'silent'
    } finally {
      signal.removeEventListener('abort', stop)
      completed.abort('answered')
      await wakeUp
    }
  }

  /** Resolves when the heartbeat in flight should be replaced, or `signal` aborts. Undefined if it must complete. */
  #reasonToCancel(
    { isOverdue, waitsLong }: { readonly isOverdue: boolean; readonly waitsLong: boolean },
    signal: AbortSignal,
  ): Promise<unknown> | undefined {
    const { connection, controllerChanged, directories, replicas } = this.#deps
    if (waitsLong) {
      // A new controller must hear from this broker within one session.
      const replaced = controllerChanged.until(() => connection.hasNewTarget(), { signal })
      return Promise.race([replaced, this.#shutdownRequested.wait({ signal })])
    }
    if (isOverdue) return undefined
    // A new applied offset is also an update, because the controller waits for it before allowing a shutdown.
    const updates = [controllerChanged, directories.stateChanged, replicas.applied]
    if (this.#reachability !== undefined) updates.push(this.#reachability.changed)
    return Notifier.any([this.#shutdownRequested, ...updates], { signal })
  }

  #handleResponse(response: BrokerHeartbeatResponse): void {
    const { registrationState } = this.#deps
    if (!response.isFenced && this.#unreachedBy?.length !== 0)
      this.#unreachedBy = response.unreachedBy?.brokerIds ?? []
    if (response.mayShutdown && this.#wantsShutdown && !this.#mayShutdown) {
      this.#mayShutdown = true
      registrationState.changed.notify()
    }
    if (this.#wantsShutdown) registrationState.transitionTo('stopping')
    else registrationState.transitionTo(response.isFenced || !this.#mayRun() ? 'fenced' : 'running')
  }

  /**
   * The controller's response can overtake the record that unfences the broker. A starting broker waits for that record,
   * because its Metadata responses would otherwise list neither itself nor its leaderships.
   */
  #mayRun(): boolean {
    const { identity, metadata, registrationState, replicas } = this.#deps
    if (registrationState.hasStarted()) return true
    const own = metadata.current().brokers.get(identity.nodeId)
    if (own === undefined || own.epoch !== registrationState.brokerEpoch()) return false
    return !own.isFenced && replicas.appliedOffset() > own.changeOffset
  }

  /**
   * The timeout for a controller response. Several attempts fit into one session, yet a busy controller that takes two
   * seconds per request does not make brokers assume that they are fenced.
   */
  #responseTimeoutMs(): number {
    const sessionMs = this.#deps.settings['broker.session.timeout.ms']
    return Math.max(requestTimeoutMsMin, Math.floor(sessionMs / 4))
  }

  /** Waits for `ms`, or until there is an update to send or the controller changes. */
  async #pause(
    ms: number,
    signal: AbortSignal,
    { isBehind = false }: { readonly isBehind?: boolean } = {},
  ): Promise<void> {
    const { ports, controllerChanged, directories, replicas, registrationState } = this.#deps
    const timeout = { clock: ports.clock, ms }
    const notifiers = [this.#shutdownRequested, controllerChanged, directories.stateChanged]
    // A lagging or fenced broker reports new metadata immediately, because it or the controller is waiting for that.
    if (isBehind || registrationState.state() === 'fenced') notifiers.push(replicas.applied)
    await Notifier.any(notifiers, { signal, timeout })
  }
}

const fatalCodes: ReadonlySet<ErrorCode> = new Set([
  'DUPLICATE_BROKER_REGISTRATION',
  'INCONSISTENT_CLUSTER_ID',
  'UNSUPPORTED_VERSION',
  'INVALID_REQUEST',
  'INVALID_CONFIG',
])

const unregisteredCodes: ReadonlySet<ErrorCode> = new Set([
  'STALE_BROKER_EPOCH',
  'BROKER_ID_NOT_REGISTERED',
])

function isDuplicateRegistration(outcome: object): boolean {
  return 'code' in outcome && outcome.code === 'DUPLICATE_BROKER_REGISTRATION'
}

function reasonToWait({ code, message }: RegistrationRejected): string {
  if (code === 'DUPLICATE_BROKER_REGISTRATION')
    return 'An earlier process with this node.id and different directories is still registered. Waiting for its session to expire (broker.session.timeout.ms).'
  // The controller's message contains this node's principal exactly as `super.users` must list it.
  if (code === 'CLUSTER_AUTHORIZATION_FAILED')
    return `Add the principal of each node to super.users. ${message}`
  return message
}
