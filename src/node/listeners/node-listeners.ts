/**
 * Opens a node's listeners and builds their request pipeline: quotas, request limits, audit log and
 * authorization, in that order.
 */
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import { type BrokerHealth } from '../../protocol/core/api/health.ts'
import { connectionLimitsOf } from '../../config/connection-limits.ts'
import { maxReauthMsOf } from '../../config/settings/listener-settings.ts'
import { usesSasl } from '../../config/security-protocol.ts'
import { type Settings } from '../../config/settings.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { type Metric } from '../../ports/telemetry.ts'
import { type Listener, type ListenOptions } from '../../ports/transport.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { authorized, topicNamesOf, topicsVisibleTo } from './authorized-handler.ts'
import { ClientQuotas } from './client-quotas.ts'
import { ConnectionCounters } from './connection-counters.ts'
import { type NodeIdentity } from '../directories.ts'
import {
  advertise,
  firstAdvertised,
  planListeners,
  type PlannedListener,
  type Role,
} from './listener-plan.ts'
import { type NodeAudit } from '../security/node-audit.ts'
import { type NodeCounters } from '../node-counters.ts'
import {
  type ListenerService,
  type RequestTargets,
  brokerService,
  controllerService,
  adminToolsService,
} from './node-handlers.ts'
import {
  type NodeSecurity,
  startHandshakes,
  protectingNodeUsers,
} from '../security/node-security.ts'
import { readJaasCredentials } from '../../protocol/core/security/jaas-config.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { StartFailure } from '../start-failure.ts'
import { ClientUsage } from '../../cluster/access/core/client-usage.ts'
import { type ApiName, operationOf } from '../../protocol/core/api/apis.ts'
import { stringCheckOf, type RequestCheck } from '../../protocol/core/api/string-check.ts'
import { rejectEmbeddedItems } from '../../log/coordinators/core/group/classic/embedded-items.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../protocol/kafka/core/schemas/consumer-protocol.ts'

const checksByApi = new Map<ApiName, unknown>()

export interface NodeListenersDeps {
  readonly ports: Ports
  readonly settings: Settings
  readonly identity: NodeIdentity
  readonly images: MetadataPublisher
  readonly security: NodeSecurity
  readonly audit: NodeAudit
  readonly counters: NodeCounters
  readonly targets: RequestTargets
}

interface OpenListener {
  readonly planned: PlannedListener
  readonly listener: Listener
  readonly connections: ConnectionCounters
}

export class NodeListeners {
  /** The clients of the broker listeners. */
  readonly clients = new ClientUsage()
  readonly #deps: NodeListenersDeps
  readonly #quotas: ClientQuotas
  readonly #open: OpenListener[] = []

  constructor(deps: NodeListenersDeps) {
    const { ports, settings, identity, images, security, counters } = deps
    this.#deps = deps
    this.#quotas = new ClientQuotas({
      clock: ports.clock,
      image: () => images.current(),
      nodeConfig: { nodeId: identity.nodeId, settings },
      // Brokers are super users, so any other caller that claims to be a broker is not trusted.
      isTrusted: ({ principal, peer }) =>
        security.authorization?.authorizer.accessOf(principal, peer) === undefined,
      onThrottled: counters.recordThrottle,
    })
  }

  /** Tests the listeners' certificates, now and when they change. Throws `StartFailure`. */
  async startHandshakes(background: Lifecycle): Promise<void> {
    const { ports, settings, identity, images, security, targets } = this.#deps
    const cluster = { clusterId: identity.clusterId, images, quorum: targets.quorum }
    const authorizer = security.authorization?.authorizer
    await startHandshakes({ ports, settings, authorizer, ...cluster }, background)
  }

  /** Opens a listener. Throws `StartFailure` if its address cannot be bound. */
  async open(planned: PlannedListener): Promise<void> {
    const { ports, settings, identity, security, audit, counters, targets } = this.#deps
    const isBrokerListener = planned.role === 'broker'
    const service = isBrokerListener
      ? brokerService(targets, identity.nodeId)
      : this.#controllerService(planned)
    const { endpoint, protocol } = planned
    const { authorization } = security
    const authenticator = security.authenticatorOf(endpoint.listener)
    const clients = isBrokerListener ? this.clients : undefined
    const connections = new ConnectionCounters(endpoint.listener, ports, clients)
    const audited = (handler: RequestHandler): RequestHandler =>
      audit.wrap(authorized(handler, authorization, counters.recordDenial))
    const limited = (handler: RequestHandler): RequestHandler =>
      isBrokerListener ? this.#quotas.wrap(handler) : handler
    const guarded = (handler: RequestHandler): RequestHandler =>
      limited(counters.trackingArrivals(withRequestLimits(audited(handler))))
    const common = {
      endpoint,
      protocol,
      clock: ports.clock,
      ...identity,
      ...service,
      handler: guarded(service.handler),
      onResponse: counters.recordResponse,
      ...(clients && { clients }),
      onConnectionEvent: connections.record,
      guard: (other: RequestHandler) =>
        limited(authorization === undefined ? other : audited(other)),
      onHttpDenied: audit.httpDenied,
      interBrokerListener: settings['inter.broker.listener.name'],
      ...(usesSasl(protocol) && {
        authenticator: connections.countingFailures(audit.wrapAuthenticator(authenticator)),
        sessionLifetimeMsMax: (mechanism: string) =>
          maxReauthMsOf(settings, endpoint.listener, mechanism),
      }),
    }
    const options = isBrokerListener
      ? { ...common, ...this.#lookups(endpoint), ...this.#connectionRules(endpoint) }
      : { ...common, adminTools: { ...this.#lookups(endpoint), ...this.#adminTools(guarded) } }
    try {
      this.#open.push({ planned, connections, listener: await ports.listeners.listen(options) })
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      const address = `${endpoint.host}:${endpoint.port}`
      const message = `Listener ${endpoint.listener} cannot be opened: ${address} is in use or is not an address of this host.`
      throw new StartFailure('PORT_IN_USE', message, { cause })
    }
    audit.onListenerOpened(options)
  }

  #controllerService({ protocol }: PlannedListener): ListenerService {
    const { ports, settings, identity, images, targets } = this.#deps
    const { clock, handshakes } = ports
    const health = async (): Promise<Outcome<BrokerHealth>> => {
      const problems = handshakes?.problems() ?? []
      const value = { duties: [], ...(problems.length > 0 && { handshakes: { problems } }) }
      return Promise.resolve({ ok: true, value })
    }
    const isSecured = handshakes !== undefined && protocol !== 'PLAINTEXT'
    const service = controllerService(targets, isSecured ? { 'describe-health': health } : {})
    const username = readJaasCredentials(settings['sasl.jaas.config'])?.username
    if (!usesSasl(protocol) || username === undefined) return service
    const deps = { clock, images, nodeId: identity.nodeId, username }
    return { ...service, handler: protectingNodeUsers(service.handler, deps) }
  }

  #lookups({ listener }: Endpoint): Pick<ListenOptions, 'topics' | 'topicsSeenBy'> {
    const { images, security, audit, counters } = this.#deps
    const topics = topicNamesOf(images, listener)
    if (security.authorization === undefined) return { topics }
    const topicsSeenBy = topicsVisibleTo(topics, security.authorization, (caller, rejection) => {
      counters.recordDenial(rejection)
      audit.lookupDenied(caller, rejection)
    })
    return { topics, topicsSeenBy }
  }

  #connectionRules({
    listener,
  }: Endpoint): Pick<ListenOptions, 'connectionLimits' | 'connectionThrottleMs'> {
    const { settings, identity, images } = this.#deps
    const nodeConfig = { nodeId: identity.nodeId, settings }
    const brokerListeners = planListeners(settings).filter(({ role }) => role === 'broker')
    const scope = { name: listener, isOnlyBrokerListener: brokerListeners.length === 1 }
    let { configs } = images.current()
    let limits = connectionLimitsOf({ configs }, nodeConfig, scope)
    return {
      connectionLimits: () => {
        if (configs === images.current().configs) return limits
        configs = images.current().configs
        limits = connectionLimitsOf({ configs }, nodeConfig, scope)
        return limits
      },
      connectionThrottleMs: (address) => this.#quotas.connectionDelayMs(address),
    }
  }

  #adminTools(guarded: (handler: RequestHandler) => RequestHandler): ListenerService {
    const { settings, identity, images, targets } = this.#deps
    const { apis, handler } = adminToolsService({
      identity,
      nodeConfig: { nodeId: identity.nodeId, settings },
      metadata: images,
      targets,
      endpoints: () => this.endpoints('controller'),
    })
    return { apis, handler: guarded(handler) }
  }

  /** Returns the advertised addresses with their bound ports, for all listeners or for those of one role. */
  endpoints(role?: Role): readonly Endpoint[] {
    return this.#open
      .filter(({ planned }) => planned.role === (role ?? planned.role))
      .map(({ planned, listener }) => advertise(planned, listener.endpoint))
  }

  /**
   * Returns this controller's advertised address. As in Kafka, it is that of the first open listener in
   * `controller.listener.names`.
   */
  controllerEndpoint(): Endpoint | undefined {
    return firstAdvertised(this.#deps.settings['controller.listener.names'], this.#open)
  }

  metrics(): readonly Metric[] {
    return this.#open.flatMap(({ connections }) => connections.metrics())
  }

  /** Closes all listeners. Requests in flight get `graceMs` to finish. */
  async close(graceMs: number): Promise<void> {
    await Promise.all(this.#open.map(async ({ listener }) => listener.close({ graceMs })))
  }
}

const embeddedChecks: { readonly [A in ApiName]?: RequestCheck<A> } = {
  'join-group': ({ protocols }) =>
    rejectEmbeddedItems(
      consumerSubscription,
      protocols.map(({ metadata }) => metadata),
    ),
  'sync-group': ({ assignments }) =>
    rejectEmbeddedItems(
      consumerAssignment,
      assignments.map(({ assignment }) => assignment),
    ),
}

/**
 * Enforces limits on a decoded request from any protocol, before it is authorized or handled: the length of its
 * strings, the number of its expensive entries, and the number of items inside a classic group's opaque bytes.
 */
function withRequestLimits(handler: RequestHandler): RequestHandler {
  return {
    handle: (api, request, context) => {
      const checks = checksOf(api)
      for (const check of checks) {
        const rejection = check(request)
        if (rejection !== undefined) return Promise.resolve(rejection)
      }
      return handler.handle(api, request, context)
    },
  }
}

/** The checks that apply to an operation are selected at its first request. */
function checksOf<A extends ApiName>(api: A): readonly RequestCheck<A>[] {
  // The map holds the checks of each API under its name, which TypeScript cannot express.
  let checks = checksByApi.get(api) as readonly RequestCheck<A>[] | undefined
  if (checks === undefined) {
    const embedded: RequestCheck<A> | undefined = embeddedChecks[api]
    checks = [operationOf(api).limit, stringCheckOf(api), embedded].filter(
      (each) => each !== undefined,
    )
    checksByApi.set(api, checks)
  }
  return checks
}
