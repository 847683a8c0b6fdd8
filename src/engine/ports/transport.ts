/**
 * The network for the engine: channels send typed requests to other nodes and match the answers to them,
 * listeners give the requests that they receive to a handler. Implemented by `edge/grpc` and
 * `edge/listener`, and by `sim/sim-network`.
 */
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type Hello, type HelloAnswer } from '../../core/api/hello.ts'
import { type TopicNames } from '../../core/api/topic-names.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type SecurityProtocol } from '../../core/config/security-protocol.ts'
import { type Logins } from './logins.ts'
import { type RequestHandler } from './request-handler.ts'

/** How long to wait for one request, and on whose behalf it is sent. */
export interface RequestOptions {
  /** After this time the request rejects with `TransportFault('timeout')`: it may have happened or not. */
  readonly timeoutMs: number
  /** Aborting sends Cancel and rejects with `TransportFault('cancelled')`. */
  readonly signal?: AbortSignal
  /** The caller on whose behalf a node asks itself. It is not sent to other nodes. */
  readonly caller?: Pick<RequestContext, 'principal' | 'clientId' | 'peer'>
}

/** The endpoint to connect to, and how to introduce oneself. */
export interface ConnectOptions {
  readonly host: string
  readonly port: number
  /** Name of the listener there, by which a node knows how it is protected. Clients call all in the same way. */
  readonly listener?: string
  readonly hello: Hello
  /** How soon a peer that vanished without a word is noticed: by brokers within 5 s, by clients within 25 s. */
  readonly role: 'broker' | 'client'
}

/**
 * A connection of its own to one endpoint. Its streams open with their first request, which follows a Hello.
 * When it breaks, every request in flight rejects with `TransportFault`; later requests connect again at once
 * (a caller that wants to back off does so itself). Requests of one api keep their order on the wire.
 */
export interface Channel {
  readonly request: <A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ) => Promise<Outcome<Apis[A]['response']>>
  /** The peer's answer to the latest Hello; undefined before the first. */
  readonly peer: () => HelloAnswer | undefined
  readonly close: () => Promise<void>
}

/** The result of a probe. Only `refused` is evidence of a crash. */
export type ProbeResult = 'accepted' | 'refused' | 'silent'

export interface Transport {
  /** Returns at once; the connection is made by the first request. */
  readonly connect: (options: ConnectOptions) => Channel
  /** Opens a TCP connection and closes it again. */
  readonly probe: (host: string, port: number, timeoutMs: number) => Promise<ProbeResult>
}

/** The address, the operations and the handler of a listener. */
export interface ListenOptions {
  /** The address to listen on; port 0 takes a free one. */
  readonly endpoint: Endpoint
  /** Default: PLAINTEXT. */
  readonly protocol?: SecurityProtocol
  /** Hellos for another cluster are refused. */
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /** Requests for other operations are refused. */
  readonly apis: readonly ApiName[]
  readonly handler: RequestHandler
  /** Name of the listener over which this node reaches other brokers; default: this one's. */
  readonly interBrokerListener?: string
  /** Logs callers in; absent where the protocol asks for no login. */
  readonly logins?: Logins | undefined
  /** For how long a login by a mechanism counts, in ms. Absent or 0: as long as the connection lasts. */
  readonly loginMsMax?: (mechanism: string) => number
  /**
   * Applies the caller's quotas and ACLs to a request that this node forwards to another broker, which sees the node as its
   * caller. Absent: forwarded requests are not checked.
   */
  readonly guard?: (handler: RequestHandler) => RequestHandler
  /** Audits a request that the HTTP port denied before any handler saw it. `route` is its method and path. */
  readonly onHttpDenied?: (
    caller: Pick<RequestContext, 'principal' | 'peer' | 'clientId'>,
    denial: { readonly route: string; readonly reason: string },
  ) => void
  /** Counts a new connection from an address, and says how long it comes too early, in ms; absent: none does. */
  readonly earlyMs?: (address: string) => number
  /** Names of topics for Kafka clients; absent: the listener does not serve them. */
  readonly topics?: TopicNames
  /** The same as one caller may know them; absent: everybody knows all. */
  readonly topicsSeenBy?: (
    caller: Pick<RequestContext, 'principal' | 'peer' | 'clientId'>,
  ) => TopicNames
}

/** A bound listener. */
export interface Listener {
  /** The bound address, with its real port. */
  readonly endpoint: Endpoint
  /** Ends each stream after its requests in flight, or after `graceMs`. */
  readonly close: (options: { readonly graceMs: number }) => Promise<void>
}

/** Opens listeners. Rejects with `TransportFault('refused')` when the port is in use. */
export interface Listeners {
  readonly listen: (options: ListenOptions) => Promise<Listener>
}
