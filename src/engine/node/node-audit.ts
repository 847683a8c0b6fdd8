/**
 * Tells the audit of a node what each request changed, what was refused to its caller, and which logins failed. A node without the role
 * broker has no way into a topic: its lines go to its log.
 */
import { type NodeId, type TopicId } from '../../base/id.ts'
import { type Apis, type ApiName } from '../../core/api/apis.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { anonymous, ownNode, type RequestContext } from '../../core/api/request-context.ts'
import { type TopicNames } from '../../core/api/topic-names.ts'
import { auditEvents, topicMade } from '../../core/access/audit.ts'
import { type Audit, type AuditLine } from '../ports/audit.ts'
import { type Login, type Logins } from '../ports/logins.ts'
import { type Ports } from '../ports/ports.ts'
import { type RequestHandler } from '../ports/request-handler.ts'
import { type ListenOptions } from '../ports/transport.ts'
import { type Authority } from './authorized-handler.ts'

type AuditPorts = Pick<Ports, 'clock' | 'openAudit' | 'telemetry'>

/** Operations that make the topics which they name. Their answers do not say so. */
const makingTopics: ReadonlySet<ApiName> = new Set(['metadata', 'streams-group-heartbeat'])

export class NodeAudit {
  readonly #ports: AuditPorts
  readonly #nodeId: NodeId
  readonly #authority: Authority | undefined
  #audit: Audit | undefined
  #topics: TopicNames | undefined

  /** Without an authority, everybody may do everything. */
  constructor(ports: AuditPorts, nodeId: NodeId, authority: Authority | undefined) {
    this.#ports = ports
    this.#nodeId = nodeId
    this.#authority = authority
  }

  /** Opens it behind the listener at which brokers reach each other. */
  listening(listen: ListenOptions): void {
    if (listen.endpoint.listener !== listen.interBrokerListener) return
    this.#topics = listen.topics
    this.#audit = this.#ports.openAudit?.(listen)
  }

  async close(): Promise<void> {
    await this.#audit?.close()
  }

  /** The handler itself where nothing is kept. */
  watching(handler: RequestHandler): RequestHandler {
    if (this.#ports.openAudit === undefined) return handler
    return {
      // eslint-disable-next-line @typescript-eslint/promise-function-async -- adds a turn before the answer
      handle: <A extends ApiName>(
        api: A,
        request: Apis[A]['request'],
        context: RequestContext,
      ): Promise<Outcome<Apis[A]['response']>> => {
        if (this.#isNode(context)) return handler.handle(api, request, context)
        const watched = makingTopics.has(api) ? this.#tellingTopics(api, context) : context
        return handler.handle(api, request, watched).then((outcome) => {
          this.#tell({ api, request, outcome }, context)
          return outcome
        })
      },
    }
  }

  /** The logins themselves where nothing is kept. */
  watchingLogins(logins: Logins | undefined): Logins | undefined {
    if (this.#ports.openAudit === undefined || logins === undefined) return logins
    const byPassword = logins.beginByPassword?.bind(logins)
    return {
      mechanisms: logins.mechanisms,
      begin: (mechanism, peer) => {
        const login = logins.begin(mechanism, peer)
        return login && this.#watchingLogin(login, { mechanism, peer })
      },
      ...(byPassword && {
        beginByPassword: (peer) =>
          this.#watchingLogin(byPassword(peer), { mechanism: 'PLAIN', peer }),
      }),
    }
  }

  #watchingLogin(
    login: Login,
    { mechanism, peer = '' }: { readonly mechanism: string; readonly peer: string | undefined },
  ): Login {
    const caller = { principal: anonymous, host: peer, client: '', request: 'login' } as const
    return {
      answer: async (bytes) => {
        const outcome = await login.answer(bytes)
        if (!outcome.ok && outcome.code === 'SASL_AUTHENTICATION_FAILED')
          this.#write({ ...caller, isAllowed: false, detail: mechanism, reason: outcome.message })
        return outcome
      },
    }
  }

  /** Brokers pass on what they have told of already. Anybody can say that it is one, so only a super user is believed. */
  #isNode({ principal, peer, broker }: RequestContext): boolean {
    if (principal === ownNode) return true
    return (
      broker !== undefined && this.#authority?.authorizer.accessOf(principal, peer) === undefined
    )
  }

  #tellingTopics(api: ApiName, context: RequestContext): RequestContext {
    const { principal, peer: host, clientId: client } = context
    const onTopicMade = (name: string): void => {
      const event = topicMade(name, context, this.#authority?.authorizer)
      this.#write({ principal, host, client, request: api, ...event })
    }
    // A listener's context has these two as getters, which a spread leaves out.
    const { signal, connection } = context
    return { ...context, ...(signal && { signal }), connection, onTopicMade }
  }

  #tell<A extends ApiName>(
    answered: {
      readonly api: A
      readonly request: Apis[A]['request']
      readonly outcome: Outcome<Apis[A]['response']>
    },
    { principal, peer, clientId }: RequestContext,
  ): void {
    const nameOf = (id: TopicId): string | undefined => this.#topics?.nameOf(id)
    const asked = { ...answered, principal, peer, nameOf }
    const events = auditEvents(asked, this.#authority?.authorizer)
    for (const event of events)
      this.#write({ principal, host: peer, client: clientId, request: answered.api, ...event })
  }

  #write(told: Omit<AuditLine, 'time' | 'node'>): void {
    const { clock, telemetry } = this.#ports
    const line = { time: new Date(clock.wallMs()).toISOString(), node: this.#nodeId, ...told }
    if (this.#audit === undefined) telemetry.log('info', 'audit', { line })
    else this.#audit.tell(line)
  }
}
