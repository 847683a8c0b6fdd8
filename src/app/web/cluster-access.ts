/**
 * Gives HTTP routes access to the cluster on behalf of their caller, through an SDK client that lives for one request.
 * This node's request handler authorizes every call. It serves what it can and forwards the rest to other brokers, over
 * connections that all requests share.
 */
import { present } from '../../base/assert.ts'
import { type NodeId } from '../../base/id.ts'
import { type ApiName, type Apis, operationOf } from '../../protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { rejectUnservedApi } from '../../protocol/core/api/unserved-api.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type ConfigView } from '../../cluster/controller/core/feature-rules.ts'
import { addressText } from '../../client/core/address.ts'
import { clusterName, type ResourceType } from '../../protocol/core/security/acl.ts'
import { HttpError, type WebCaller, type WebRequest } from '../../protocol/http/routes.ts'
import { type AdmissionRules } from '../../protocol/http/core/admission.ts'
import { type WebAuthenticator } from '../../protocol/http/web-authenticator.ts'
import { partitionLeaders } from '../../node/client/partition-leader-client.ts'
import { errorOfRejection, rejectionOf } from '../../client/errors.ts'
import { type PartitionLeaders } from '../../ports/partition-leaders.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { localAddress, localTransport } from '../../node/client/local-transport.ts'
import { Channel, type ListenOptions, type Transport } from '../../ports/transport.ts'
import { Client } from '../sdk/client.ts'
import { type SystemNode } from '../server/system-node.ts'
import { type WebHooks } from './web-hooks.ts'

/** The default timeout of a route's calls. */
const requestTimeoutMs = 10_000
/** A placeholder for this node in a bootstrap list. It is never resolved. */
const ownHost = 'own-node.invalid'

/** The client ID under which other brokers count the status poll and the requests that this node forwards. */
export const forwardingClientId = 'http-forwarding'

interface WebService {
  readonly close: () => Promise<void>
}

/** The connections and services that all HTTP requests of a node share. */
export class WebContext {
  /** Creates and ends console sessions. */
  readonly authenticator: WebAuthenticator
  readonly rules: AdmissionRules
  /** The kind of secret that the heap of this process may contain, if any. */
  readonly secretInHeap: () => string | undefined
  /** Returns the text of `/metrics`. */
  readonly scrape: () => Promise<Uint8Array>
  readonly hooks: WebHooks<ClusterAccess>
  readonly started: SystemNode
  /** The inter-broker listener, or the first listener of a controller-only node. */
  readonly listen: ListenOptions
  readonly transport: Transport
  /** Routes produce and fetch requests to partition leaders, as in the Publish/Subscribe API. */
  readonly leaders: PartitionLeaders
  readonly #channels = new Map<string, Channel>()
  readonly #services = new Map<unknown, WebService>()

  constructor(
    started: SystemNode,
    deps: Pick<WebContext, 'authenticator' | 'rules' | 'secretInHeap' | 'scrape' | 'hooks'>,
  ) {
    this.authenticator = deps.authenticator
    this.rules = deps.rules
    this.secretInHeap = deps.secretInHeap
    this.scrape = deps.scrape
    this.hooks = deps.hooks
    const { listeners, ports } = started
    const all = listeners.map(({ listen }) => listen)
    const listen = all.find((each) => each.endpoint.listener === each.interBrokerListener) ?? all[0]
    this.started = started
    this.listen = present(listen, 'a listener of a started node')
    const connect: Transport['connect'] = (options) => {
      const key = addressText(options)
      const channel = this.#channels.getOrInsertComputed(key, () =>
        ports.transport.connect({
          ...options,
          hello: { ...options.hello, clientId: forwardingClientId },
        }),
      )
      const { submit, peer } = channel
      return new Channel({ submit, peer, close: async () => Promise.resolve() })
    }
    const transport = {
      probe: async (...call: Parameters<Transport['probe']>) => ports.transport.probe(...call),
      connect,
    }
    const { authorizesScheduled = false } = this.hooks
    const { clock } = ports
    this.transport = localTransport(this.listen, { transport, clock }, { authorizesScheduled })
    this.leaders = partitionLeaders({ ...ports, transport })(this.listen)
  }

  /**
   * Returns the node's single instance of a service class. It is created on first use and closed with the HTTP port.
   */
  service<P extends WebService>(Service: new (shared: WebContext) => P): P {
    const known = this.#services.get(Service)
    if (known instanceof Service) return known
    const service = new Service(this)
    this.#services.set(Service, service)
    return service
  }

  /** This node's metadata and settings, for a preview by the rules of the controller or a leader. Not filtered by ACLs. */
  configView(): ConfigView {
    const { node, settings } = this.started
    const nodeConfig = { nodeId: this.listen.nodeId, settings }
    return { image: node.internals().metadata.current(), nodeConfig }
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#services.values(), async (service) => service.close()))
    await this.leaders.close()
    await Promise.all(Array.from(this.#channels.values(), async (channel) => channel.close()))
  }
}

export class ClusterAccess {
  readonly shared: WebContext
  /** The value of `http.changes.enable`. */
  readonly allowsChanges: boolean
  /** Set once the request has used the cluster status: how long ago that was polled. */
  statusAgeMs: number | undefined
  readonly #caller: WebCaller
  readonly #signal: AbortSignal
  #client: Client | undefined

  constructor(shared: WebContext, { caller, signal }: Pick<WebRequest, 'caller' | 'signal'>) {
    this.shared = shared
    this.allowsChanges = shared.started.settings['http.changes.enable']
    this.#caller = caller
    this.#signal = signal
  }

  /**
   * A client with the caller's permissions, closed when the request ends. Throws `HttpError` on a controller-only
   * node.
   */
  client(): Client {
    const { ports } = this.shared.started
    this.requireBroker()
    if (this.#client !== undefined) return this.#client
    this.#signal.throwIfAborted()
    const { clientId } = this.#caller
    const ignore = (): void => undefined // errors are reported in the HTTP response
    const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
    const client = new Client(
      { bootstrap: ownHost, clientId, requestTimeoutMs, logger },
      { ...ports, transport: this.#transport() },
    )
    this.#signal.addEventListener('abort', () => {
      client.close({ timeoutMs: 1 }).catch(ignore)
    })
    this.#client = client
    return client
  }

  /** Sends a request to this node's own handler, as a connected client would. */
  async request<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    timeoutMs = requestTimeoutMs,
  ): Promise<Outcome<Apis[A]['response']>> {
    const { apis, handler } = this.shared.listen
    if (!apis.includes(api)) return rejectUnservedApi(api)
    return handler.handle(api, request, this.context(timeoutMs))
  }

  /** Sends a request to one broker, without retries. A timeout is returned as a rejection. */
  async requestBroker<A extends ApiName>(
    id: NodeId,
    call: { readonly api: A; readonly request: Apis[A]['request'] },
    timeoutMs: number,
  ): Promise<Outcome<Apis[A]['response']>> {
    const cluster = this.client().connection()
    try {
      if (!cluster.cache.brokers.some((broker) => broker.id === id))
        await cluster.refresh({ atMs: cluster.ports.clock.nowMs() + timeoutMs })
      return await cluster.request(id, call.api, call.request, { timeoutMs })
    } catch (cause) {
      if (!cluster.isClosed) cluster.refreshSoon()
      return rejectionOf(cause, `broker ${id}`)
    }
  }

  /**
   * Whether a listing may include the resource. Unlike `check-rights`, this logs no denial in the audit log, because
   * the caller did not request the omitted items. Call it only after this node has served a request: a starting node
   * has not loaded its ACLs yet.
   */
  canDescribe(
    type: ResourceType,
    name: string,
    operation: 'describe' | 'describe-configs' = 'describe',
  ): boolean {
    this.requireBroker()
    const permissions = this.shared.listen.topicsSeenBy?.(this.#caller)
    return permissions?.rejectionTo?.(operation, { type, name }) === undefined
  }

  /** Whether no ACL applies to the caller: it is a super user, or authorization is off. */
  isUnrestricted(): boolean {
    return this.shared.listen.topicsSeenBy?.(this.#caller).rejectionTo === undefined
  }

  /** Throws `SluiceError` unless the caller has this permission on the cluster. Unlike `requirePermission`, it also works on a controller-only node. */
  async requireOnCluster(operation: 'describe' | 'alter'): Promise<void> {
    // The guard responds to `check-rights` itself, so this handler is reached only for an unrestricted caller.
    const allowed: RequestHandler = {
      handle: async () => Promise.resolve({ ok: true, value: { results: [] } as never }),
    }
    const handler = this.shared.listen.guard?.(allowed) ?? allowed
    const rights = [{ operation, resourceType: 'cluster', name: clusterName }] as const
    const outcome = await handler.handle('check-rights', { rights }, this.context())
    if (!outcome.ok) throw errorOfRejection(outcome)
    const error = outcome.value.results[0]?.error
    if (error !== undefined) throw errorOfRejection(reject(error.code, error.message))
  }

  secretInHeap(): string | undefined {
    return this.shared.secretInHeap()
  }

  /** Throws `HttpError` on a node that is only a controller. */
  requireBroker(): void {
    if (this.shared.listen.topics !== undefined) return
    const message = `Node ${this.shared.listen.nodeId} is only a controller: use the HTTP port of a broker.`
    throw new HttpError(421, 'NOT_A_BROKER', message)
  }

  /** The request context for a call on behalf of the caller. */
  context(timeoutMs = requestTimeoutMs): RequestContext {
    return {
      ...this.#caller,
      listener: this.shared.listen.endpoint.listener,
      deadlineAtMs: this.shared.started.ports.clock.nowMs() + timeoutMs,
      signal: this.#signal,
    }
  }

  /**
   * Another broker sees this node's credentials. An operation whose handler applies ACLs itself, beyond the `permission`
   * that this node checks, therefore has the field `onBehalfOf`.
   */
  #namingCaller<A extends ApiName>(api: A, request: Apis[A]['request']): Apis[A]['request'] {
    const kind = operationOf(api).request
    if (kind.is !== 'shape' || !('onBehalfOf' in kind.fields)) return request
    const { principal, peer } = this.#caller
    return { ...request, onBehalfOf: { principal, peer } }
  }

  /**
   * Attaches the caller to every request. Without one, the node would treat the request as its own and allow
   * everything.
   */
  #transport(): Transport {
    const { transport } = this.shared
    return {
      probe: transport.probe,
      connect: (options) => {
        const own = transport.connect({ ...options, ...localAddress })
        const channel = options.host === ownHost ? own : transport.connect(options)
        return Channel.from(channel, async (api, request, requestOptions) => {
          const amended = await this.shared.hooks.beforeRequest?.[api]?.(this, request)
          if (amended?.ok === false) return amended
          // Forward controller requests through this node, whose audit log and quotas know the caller.
          const target = operationOf(api).viaBrokers === true ? own : channel
          return target.request(api, this.#namingCaller(api, amended?.value ?? request), {
            signal: this.#signal,
            ...requestOptions,
            caller: this.#caller,
          })
        })
      },
    }
  }
}
