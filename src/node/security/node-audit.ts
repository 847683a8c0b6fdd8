/**
 * Writes a node's audit log: what each request changed, what was denied, and which authentications failed. A node
 * without the broker role cannot write to the audit topic, so its entries go to the process log.
 */
import { RateLimiter } from '../../base/rate-limiter.ts'
import { type NodeId, type TopicId } from '../../base/id.ts'
import { type Apis, type ApiName, operationOf } from '../../protocol/core/api/apis.ts'
import { type ItemError, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type MetadataRequest } from '../../protocol/core/api/metadata.ts'
import {
  anonymous,
  localNodePrincipal,
  type RequestContext,
} from '../../protocol/core/api/request-context.ts'
import { type TopicNames } from '../../protocol/core/api/topic-names.ts'
import { auditEvents, deniedEvent, topicCreatedEvent } from '../../cluster/access/core/audit.ts'
import { type Audit, type AuditRecord } from '../../ports/security/audit.ts'
import { type SaslExchange, type Authenticator } from '../../ports/security/authenticator.ts'
import { type Ports } from '../../ports/ports.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { type ListenOptions } from '../../ports/transport.ts'
import { type AuthorizationState, type Caller } from '../listeners/authorized-handler.ts'

type AuditPorts = Pick<Ports, 'clock' | 'openAudit' | 'telemetry'>

/**
 * An unauthenticated HTTP request costs its sender nothing, so its denials must not be able to flood the audit topic.
 */
const anonymousDenialsPerSecond = 20
const denialBurstMs = 60_000

export class NodeAudit {
  readonly #ports: AuditPorts
  readonly #nodeId: NodeId
  readonly #authorization: AuthorizationState | undefined
  readonly #isAutoCreateEnabled: () => boolean
  readonly #anonymousDenials = new RateLimiter({ burstMs: denialBurstMs, waitMsMax: 1000 })
  #skippedDenialCount = 0
  #audit: Audit | undefined
  #topics: TopicNames | undefined

  /** `authorization` is undefined if authorization is disabled. */
  constructor(
    ports: AuditPorts,
    nodeId: NodeId,
    authorization: AuthorizationState | undefined,
    isAutoCreateEnabled: () => boolean,
  ) {
    this.#ports = ports
    this.#nodeId = nodeId
    this.#authorization = authorization
    this.#isAutoCreateEnabled = isAutoCreateEnabled
    this.#anonymousDenials.setRate(anonymousDenialsPerSecond)
  }

  /** Opens the audit log once the inter-broker listener is open. */
  onListenerOpened(listen: ListenOptions): void {
    if (listen.endpoint.listener !== listen.interBrokerListener) return
    this.#topics = listen.topics
    this.#audit = this.#ports.openAudit?.(listen)
  }

  async close(): Promise<void> {
    await this.#audit?.close()
  }

  /** Wraps a handler to audit its requests. Returns `handler` itself if auditing is disabled. */
  wrap(handler: RequestHandler): RequestHandler {
    if (this.#ports.openAudit === undefined) return handler
    return {
      handle: <A extends ApiName>(
        api: A,
        request: Apis[A]['request'],
        context: RequestContext,
      ): PromiseLike<Outcome<Apis[A]['response']>> => {
        if (this.#isNode(context)) return handler.handle(api, request, context)
        const audited =
          operationOf(api).createsTopics === true ? this.#withCreationAudit(api, context) : context
        return handler.handle(api, request, audited).then((outcome) => {
          this.#auditOutcome({ api, request, outcome }, context)
          if (api === 'metadata') this.#auditDeniedCreations(request as MetadataRequest, context)
          return outcome
        })
      },
    }
  }

  /** Records a denied topic lookup that no handler's response shows. */
  readonly lookupDenied = ({ principal, peer, clientId }: Caller, rejection: ItemError): void => {
    if (this.#ports.openAudit === undefined) return
    this.#write({
      principal,
      host: peer,
      client: clientId,
      request: 'metadata',
      ...deniedEvent(rejection),
    })
  }

  /** Records a request that the HTTP port denied because of its origin, missing credentials or a setting. */
  readonly httpDenied: NonNullable<ListenOptions['onHttpDenied']> = (caller, { route, reason }) => {
    if (this.#ports.openAudit === undefined) return
    const { principal, peer: host, clientId: client } = caller
    if (principal === anonymous) {
      // A budget starts empty at time 0. Shifting the time gives a freshly started node its full burst.
      const nowMs = this.#ports.clock.nowMs() + denialBurstMs
      if (this.#anonymousDenials.waitMs(nowMs) > 0) {
        this.#skippedDenialCount += 1
        return
      }
      this.#anonymousDenials.spend(1, nowMs)
    }
    const skipped = this.#skippedDenialCount
    this.#skippedDenialCount = 0
    const detail = skipped === 0 ? route : `${route} (${skipped} earlier denials not recorded)`
    this.#write({ principal, host, client, request: 'http', isAllowed: false, detail, reason })
  }

  /** Wraps the authenticator to audit failed attempts. Returns it unchanged if auditing is disabled. */
  wrapAuthenticator(authenticator: Authenticator | undefined): Authenticator | undefined {
    if (this.#ports.openAudit === undefined || authenticator === undefined) return authenticator
    const byPassword = authenticator.beginByPassword?.bind(authenticator)
    return {
      mechanisms: authenticator.mechanisms,
      begin: (mechanism, peer) => {
        const login = authenticator.begin(mechanism, peer)
        return login && this.#wrapExchange(login, { mechanism, peer })
      },
      ...(byPassword && {
        beginByPassword: (peer) =>
          this.#wrapExchange(byPassword(peer), { mechanism: 'PLAIN', peer }),
      }),
    }
  }

  #wrapExchange(
    login: SaslExchange,
    { mechanism, peer = '' }: { readonly mechanism: string; readonly peer: string | undefined },
  ): SaslExchange {
    const caller = { principal: anonymous, host: peer, client: '', request: 'login' } as const
    return {
      evaluate: async (bytes) => {
        const outcome = await login.evaluate(bytes)
        if (!outcome.ok && outcome.code === 'SASL_AUTHENTICATION_FAILED')
          this.#write({ ...caller, isAllowed: false, detail: mechanism, reason: outcome.message })
        return outcome
      },
    }
  }

  /**
   * Brokers forward requests that they have already audited. Any caller can claim to be a broker, so only a super user
   * is trusted.
   */
  #isNode({ principal, peer, broker }: RequestContext): boolean {
    if (principal === localNodePrincipal) return true
    return (
      broker !== undefined &&
      this.#authorization?.authorizer.accessOf(principal, peer) === undefined
    )
  }

  #withCreationAudit(api: ApiName, context: RequestContext): RequestContext {
    const { principal, peer: host, clientId: client } = context
    const onTopicCreated = (name: string): void => {
      const event = topicCreatedEvent(name, context, this.#authorization?.authorizer)
      this.#write({ principal, host, client, request: api, ...event })
    }
    // In a listener's context these two are getters, which a spread does not copy.
    const { signal, connection } = context
    return { ...context, ...(signal && { signal }), connection, onTopicCreated }
  }

  /**
   * Records a denial for each missing topic that the caller may describe but not create. The response only says that
   * the topic is unknown.
   */
  #auditDeniedCreations({ topics, createsNothing }: MetadataRequest, caller: Caller): void {
    const access = this.#authorization?.authorizer.accessOf(caller.principal, caller.peer)
    if (access === undefined || typeof topics === 'string' || createsNothing === true) return
    for (const name of topics) {
      const rejection = access.denialToCreate(name)
      if (rejection === undefined || !this.#isAutoCreateEnabled()) continue
      if (access.denial('describe', { type: 'topic', name }) === undefined)
        this.lookupDenied(caller, rejection)
    }
  }

  #auditOutcome<A extends ApiName>(
    completed: {
      readonly api: A
      readonly request: Apis[A]['request']
      readonly outcome: Outcome<Apis[A]['response']>
    },
    { principal, peer, clientId }: RequestContext,
  ): void {
    const nameOf = (id: TopicId): string | undefined => this.#topics?.nameOf(id)
    const requested = { ...completed, principal, peer, nameOf }
    const events = auditEvents(requested, this.#authorization?.authorizer)
    for (const event of events)
      this.#write({ principal, host: peer, client: clientId, request: completed.api, ...event })
  }

  #write(entry: Omit<AuditRecord, 'time' | 'node'>): void {
    const { clock, telemetry } = this.#ports
    const line = { time: new Date(clock.wallMs()).toISOString(), node: this.#nodeId, ...entry }
    if (this.#audit === undefined) telemetry.log('info', 'audit', { line })
    else this.#audit.record(line)
  }
}
