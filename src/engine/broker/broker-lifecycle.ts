/**
 * Keeps this broker registered with the controller: registers it, keeps a heartbeat under way on a connection
 * of its own, unfences it when it is caught up, registers it again when told that its registration is gone,
 * and asks for a controlled shutdown. Only this file changes `Standing`.
 *
 *   starting ──registered──▶ fenced ◀──────▶ running ──shutdown──▶ stopping ──▶ stopped
 *                              └── told stale or unknown: registers again
 */
import { nodeId } from '../../base/id.ts'
import {
  type BrokerHeartbeatRequest,
  type BrokerHeartbeatResponse,
} from '../../core/api/broker-heartbeat.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type ErrorCode, type Outcome } from '../../core/api/error-code.ts'
import { type Settings } from '../../core/config/settings.ts'
import { supportedFeatures } from '../../core/metadata/features.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { Bell } from '../runtime/bell.ts'
import { RefusalWatch } from '../runtime/refusal-watch.ts'
import { Backoff } from '../runtime/retry.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type BrokerIdentity } from './broker-identity.ts'
import { type ControllerLink } from './controller-link.ts'
import { type Replicas } from './replicas.ts'
import { type Standing } from './standing.ts'

export interface BrokerLifecycleParts {
  readonly ports: Pick<Ports, 'clock' | 'entropy' | 'telemetry'>
  readonly settings: Settings
  readonly identity: BrokerIdentity
  readonly endpoints: readonly Endpoint[]
  readonly directories: LogDirectories
  readonly replicas: Replicas
  readonly standing: Standing
  /** For heartbeats and registration only, so that no large request delays them. */
  readonly link: ControllerLink
  /** Rings when the controller may have moved. */
  readonly controllerMoved: Bell
}

/** The controller's reason for never taking this broker. */
export interface RegistrationRefused {
  readonly code: ErrorCode
  readonly message: string
}

/** Pause between two heartbeats of a broker that waits for something: its unfencing, its shutdown. */
const eagerPauseMs = 100
const silentPauseMs = 50
/** Longer than an election of the quorum takes. */
const forsakenMs = 3000
const requestTimeoutMsMin = 1000
/** A broker may be fenced so much later than its session ends. */
const sessionMarginMs = 1000
/** The log says why a broker is not registered: after this time, and from then on once in the second one. */
const firstTellMs = 2000
const tellAgainMs = 30_000

export class BrokerLifecycle {
  readonly #parts: BrokerLifecycleParts
  readonly #hurry = new Bell()
  #wantsShutdown = false
  #mayShutdown = false
  /** No controller answered for so long that the quorum itself must be down: the whole cluster stops. */
  #isForsaken = false
  #refused: RegistrationRefused | undefined
  /** The controller's reason for not taking this broker yet. */
  #waitsFor: string | undefined
  readonly #beatRefusals: RefusalWatch

  constructor(parts: BrokerLifecycleParts) {
    this.#parts = parts
    this.#beatRefusals = new RefusalWatch(parts.ports, 'broker-heartbeat')
  }

  /** Set when the controller refused the registration for good. */
  refused(): RegistrationRefused | undefined {
    return this.#refused
  }

  /** Why this broker is not registered yet, as far as a controller has said so. */
  whyNot(): string | undefined {
    return this.#waitsFor
  }

  /**
   * Registers and sends heartbeats, again and again, until `signal` aborts or the registration is refused for
   * good.
   */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#refused === undefined) {
      if (await this.#register(signal)) await this.#beat(signal)
    }
  }

  /**
   * Asks the controller to move all leadership away. False when that takes longer than `timeoutMs`, or when
   * there is no controller any more.
   */
  async shutdown(timeoutMs: number): Promise<boolean> {
    this.#wantsShutdown = true
    if (this.#parts.standing.state() === 'running') this.#parts.standing.become('stopping')
    this.#hurry.ring()
    if (this.#parts.standing.brokerEpoch() === undefined) return false
    const { clock } = this.#parts.ports
    const timeout = { clock, ms: timeoutMs }
    const { changed } = this.#parts.standing
    await changed.until(() => this.#mayShutdown || this.#isForsaken, { timeout })
    return this.#mayShutdown
  }

  /** True when this incarnation is registered under a new epoch. */
  async #register(signal: AbortSignal): Promise<boolean> {
    const { ports, settings, identity, standing } = this.#parts
    const backoff = new Backoff({ initialMs: 20, maxMs: 300 }, ports.entropy)
    // An earlier process with this id that died before this start is fenced so long after a controller has become active.
    const sessionMs = settings['broker.session.timeout.ms'] + sessionMarginMs
    let duplicateSinceMs: number | undefined
    let toldAtMs = ports.clock.nowMs() + firstTellMs - tellAgainMs
    while (!signal.aborted) {
      const outcome = await this.#tryToRegister(signal)
      const nowMs = ports.clock.nowMs()
      const isDuplicate = outcome !== 'again' && isOfNamesake(outcome)
      duplicateSinceMs = isDuplicate ? (duplicateSinceMs ?? nowMs) : undefined
      if (this.#waitsFor !== undefined && nowMs - toldAtMs >= tellAgainMs) {
        ports.telemetry.log('warn', 'broker-not-registered', { reason: this.#waitsFor })
        toldAtMs = nowMs
      }
      if (outcome === 'again') {
        const pauseMs = backoff.nextMs()
        const pausedAtMs = ports.clock.nowMs()
        await this.#pause(pauseMs, signal)
        // The pause was cut short: there is a new controller, which will be active in a moment.
        if (ports.clock.nowMs() - pausedAtMs < pauseMs) backoff.reset()
        continue
      }
      if ('brokerEpoch' in outcome) {
        standing.registered(outcome.brokerEpoch)
        ports.telemetry.log('info', 'broker-registered', {
          brokerId: identity.nodeId,
          brokerEpoch: outcome.brokerEpoch,
        })
        return true
      }
      // The other process with this id may be an earlier one of this node, on another disk, and dead.
      if (duplicateSinceMs !== undefined && nowMs - duplicateSinceMs < sessionMs) {
        await this.#pause(300, signal)
        continue
      }
      ports.telemetry.log('warn', 'broker-registration-refused', { ...outcome })
      this.#refused = outcome
      standing.become('stopped')
      return false
    }
    return false
  }

  async #tryToRegister(
    signal: AbortSignal,
  ): Promise<'again' | Extract<BrokerRegistered, object> | RegistrationRefused> {
    const { identity, settings, endpoints, directories, link } = this.#parts
    const { 'broker.rack': rack, 'broker.machine': machine } = settings
    const request = {
      brokerId: identity.nodeId,
      clusterId: identity.clusterId,
      incarnationId: identity.incarnationId,
      endpoints,
      ...(rack !== '' && { rack }),
      ...(machine !== -1 && machine !== identity.nodeId && { machine: nodeId(machine) }),
      features: supportedFeatures,
      directories: directories.reports(),
      hasUnopenedDirectory: directories.unopened.length > 0,
    }
    try {
      const options = { timeoutMs: this.#answerMsMax(), signal }
      const outcome = await link.request('register-broker', request, options)
      this.#waitsFor = outcome.ok ? undefined : reasonToWait(outcome)
      if (outcome.ok) return { brokerEpoch: outcome.value.brokerEpoch }
      const isFinal = finalRefusals.has(outcome.code)
      return isFinal ? { code: outcome.code, message: outcome.message } : 'again'
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      this.#waitsFor = cause.message
      return 'again'
    }
  }

  /** Sends heartbeats until the controller says that this registration is gone. */
  async #beat(signal: AbortSignal): Promise<void> {
    const { settings, ports, standing } = this.#parts
    let heardAtMs = ports.clock.nowMs()
    while (!signal.aborted) {
      // News may cancel one heartbeat after the other; after a while one has to be answered.
      const isOverdue = ports.clock.nowMs() - heardAtMs > settings['broker.session.timeout.ms'] / 2
      const sentAtMs = ports.clock.nowMs()
      const answer = await this.#beatOnce(signal, isOverdue)
      if (answer === 'woken') continue
      if (answer === 'gone') {
        standing.become('fenced')
        return
      }
      const nowMs = ports.clock.nowMs()
      if (answer !== 'silent') {
        heardAtMs = nowMs
        standing.extend(sentAtMs + settings['broker.session.timeout.ms'])
        this.#heard(answer)
      } else if (this.#wantsShutdown && nowMs - heardAtMs > forsakenMs) {
        this.#isForsaken = true
        standing.changed.ring()
      } else if (nowMs - heardAtMs > settings['broker.session.timeout.ms']) {
        // By now the controller has fenced this broker, since it did not hear from it for so long.
        standing.become('fenced')
      }
      if (answer === 'silent') await this.#pause(silentPauseMs, signal)
      else if (standing.state() !== 'running' || !answer.isCaughtUp) {
        await this.#pause(eagerPauseMs, signal, { isBehind: !answer.isCaughtUp })
      }
    }
  }

  /**
   * Sends one heartbeat; the controller may hold the answer back while the broker is running. `woken`: there
   * is news to send, so the heartbeat was cancelled, which counts neither as an answer nor as silence. An
   * overdue heartbeat is not held and not cancelled.
   */
  async #beatOnce(
    signal: AbortSignal,
    isOverdue: boolean,
  ): Promise<BrokerHeartbeatResponse | 'gone' | 'silent' | 'woken'> {
    const { identity, standing, replicas, directories, settings } = this.#parts
    const brokerEpoch = standing.brokerEpoch()
    if (brokerEpoch === undefined) return 'gone'
    const mayHold = standing.state() === 'running' && !this.#wantsShutdown && !isOverdue
    // An answer tells how long the session lasts, so several have to come in each session.
    const quarterMs = Math.floor(settings['broker.session.timeout.ms'] / 4)
    const holdMs = Math.min(settings['broker.heartbeat.interval.ms'], quarterMs)
    const request = {
      brokerId: identity.nodeId,
      brokerEpoch,
      metadataOffset: replicas.appliedOffset(),
      wantsFence: false,
      wantsShutdown: this.#wantsShutdown,
      waitMsMax: mayHold ? holdMs : 0,
      offlineDirectoryIds: directories.offlineIds(),
      movedReplicas: replicas.moved(),
      leaderless: { logs: replicas.leaderless.next() },
    }
    const outcome = await this.#send(request, signal, isOverdue)
    if (typeof outcome === 'string') return outcome
    if (outcome.ok) {
      this.#beatRefusals.passed()
      return outcome.value
    }
    this.#beatRefusals.refused(outcome)
    return goneCodes.has(outcome.code) ? 'gone' : 'silent'
  }

  /** The controller's answer, or `woken` when there was news while the heartbeat was held. */
  async #send(
    request: BrokerHeartbeatRequest,
    signal: AbortSignal,
    isOverdue: boolean,
  ): Promise<Outcome<BrokerHeartbeatResponse> | 'silent' | 'woken'> {
    const { link, controllerMoved, directories, replicas } = this.#parts
    const over = new AbortController()
    const answered = new AbortController()
    const stop = (): void => {
      over.abort('woken')
    }
    signal.addEventListener('abort', stop, { once: true })
    // The applied offset is news too: the controller waits for it before the broker may shut down.
    const bells = [this.#hurry, controllerMoved, directories.stateChanged, replicas.applied]
    const news = isOverdue ? undefined : Bell.any(bells, { signal: answered.signal }).then(stop)
    try {
      const options = { timeoutMs: request.waitMsMax + this.#answerMsMax(), signal: over.signal }
      return await link.request('broker-heartbeat', request, options)
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return cause.code === 'cancelled' ? 'woken' : 'silent'
    } finally {
      signal.removeEventListener('abort', stop)
      answered.abort('answered')
      await news
    }
  }

  #heard(answer: BrokerHeartbeatResponse): void {
    const { standing } = this.#parts
    if (answer.mayShutdown && this.#wantsShutdown && !this.#mayShutdown) {
      this.#mayShutdown = true
      standing.changed.ring()
    }
    if (this.#wantsShutdown) standing.become('stopping')
    else standing.become(answer.isFenced ? 'fenced' : 'running')
  }

  /**
   * How long an answer of the controller may take. Several tries fit into a session, and a busy controller that
   * takes two seconds for each does not make brokers believe that they are fenced.
   */
  #answerMsMax(): number {
    const sessionMs = this.#parts.settings['broker.session.timeout.ms']
    return Math.max(requestTimeoutMsMin, Math.floor(sessionMs / 4))
  }

  /** Waits for `ms`, or until there is news to send or another controller to send it to. */
  async #pause(
    ms: number,
    signal: AbortSignal,
    { isBehind = false }: { readonly isBehind?: boolean } = {},
  ): Promise<void> {
    const { ports, controllerMoved, directories, replicas, standing } = this.#parts
    const timeout = { clock: ports.clock, ms }
    const bells = [this.#hurry, controllerMoved, directories.stateChanged]
    // The controller waits for this broker to catch up, or a fenced broker waits itself: it reports as soon
    // as it has.
    if (isBehind || standing.state() === 'fenced') bells.push(replicas.applied)
    await Bell.any(bells, { signal, timeout })
  }
}

interface BrokerRegistered {
  readonly brokerEpoch: NonNullable<ReturnType<Standing['brokerEpoch']>>
}

const finalRefusals: ReadonlySet<ErrorCode> = new Set([
  'DUPLICATE_BROKER_REGISTRATION',
  'INCONSISTENT_CLUSTER_ID',
  'UNSUPPORTED_VERSION',
  'INVALID_REQUEST',
  'INVALID_CONFIG',
])

const goneCodes: ReadonlySet<ErrorCode> = new Set([
  'STALE_BROKER_EPOCH',
  'BROKER_ID_NOT_REGISTERED',
])

function isOfNamesake(outcome: object): boolean {
  return 'code' in outcome && outcome.code === 'DUPLICATE_BROKER_REGISTRATION'
}

function reasonToWait({ code, message }: RegistrationRefused): string {
  if (code === 'DUPLICATE_BROKER_REGISTRATION')
    return 'An earlier process with this node.id and different directories is still registered. Waiting for its session to expire (broker.session.timeout.ms).'
  // The controller's message names this node as super.users has to spell it.
  if (code === 'CLUSTER_AUTHORIZATION_FAILED')
    return `Add the principal of each node to super.users. ${message}`
  return message
}
