/**
 * The ports for the network. Channels send typed requests to other nodes and correlate the responses. Listeners pass
 * incoming requests to a handler. Implemented by `protocol/grpc` and `protocol/listener`, and by `testkit/sim/network`.
 */
import { type ApiName, type Apis } from '../protocol/core/api/apis.ts'
import { type Outcome } from '../protocol/core/api/error-code.ts'
import { type Endpoint } from '../protocol/core/api/endpoint.ts'
import { type Hello, type HelloAnswer } from '../protocol/core/api/hello.ts'
import { type TopicNames } from '../protocol/core/api/topic-names.ts'
import { type RequestContext, type AbortSource } from '../protocol/core/api/request-context.ts'
import { type ClusterId, type NodeId } from '../base/id.ts'
import { type ConnectionLimits } from '../config/connection-limits.ts'
import { type SecurityProtocol } from '../config/security-protocol.ts'
import { type Authenticator } from './security/authenticator.ts'
import { type Clock } from './clock.ts'
import { type RequestHandler } from './request-handler.ts'
import { type ClientUsage } from '../cluster/access/core/client-usage.ts'
import { type BrokerHealth } from '../protocol/core/api/health.ts'

/** A connection that is not open after this long fails, as with Kafka's `socket.connection.setup.timeout.ms`. */
export const connectTimeoutMs = 10_000

/**
 * How long a client that reconnects to a broker waits for the TCP handshake, which does not depend on the broker's load.
 * The broker has probably stopped, and the client should turn to another. Every fifth attempt in a row gets the whole
 * `connectTimeoutMs`, in case DNS or the network is just slow.
 */
export function reconnectTimeoutMs(failureCount: number): number {
  return failureCount % 5 === 4 ? connectTimeoutMs : 400
}

/** While a connection is opening, its host name is resolved this often. If the address has changed, it fails at once. */
export const resolveAgainMs = 500

export interface RequestOptions {
  /** After this time the request rejects with `TransportFault('timeout')`. It may still have taken effect. */
  readonly timeoutMs: number
  /**
   * The timeout does not run while a slow link is transferring bytes. That always holds for the APIs that use a stream,
   * such as produce and fetch.
   */
  readonly excludesTransfer?: boolean
  /** Aborting sends Cancel and rejects with `TransportFault('cancelled')`. */
  readonly signal?: AbortSource
  /** The client on whose behalf a node sends a request to itself. It is never sent to other nodes. */
  readonly caller?: Pick<RequestContext, 'principal' | 'clientId' | 'peer'>
}

/** The endpoint to connect to, and the handshake to send. */
export interface ConnectOptions {
  readonly host: string
  readonly port: number
  /**
   * The name of the remote listener, from which a node determines its security protocol. Clients use the same settings
   * for every endpoint.
   */
  readonly listener?: string
  readonly hello: Hello
  /** Determines how quickly an unresponsive peer is detected: within 5 s for brokers, and within 13 s for clients. */
  readonly role: 'broker' | 'client'
  /** Called several times per second while a slow link is transferring a request or a response. */
  readonly onSlowTransfer?: () => void
}

/** Receives the result of one request: exactly one of the two functions is called, once. Neither may throw. */
export interface ResponseListener<R> {
  readonly onOutcome: (outcome: Outcome<R>) => void
  readonly onFault: (cause: unknown) => void
}

/** What an implementation of a channel provides. */
export interface ChannelPort {
  /** Calls `listener` in the turn in which the response arrives, or at once if the request cannot be sent. */
  readonly submit: <A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ) => void
  /** Returns the peer's response to the latest Hello, or undefined before the first. */
  readonly peer: () => HelloAnswer | undefined
  /** Whether requests are waiting for a slow link, on which bytes still move. */
  readonly isSlow?: () => boolean
  readonly close: () => Promise<void>
}

/**
 * A dedicated connection to one endpoint. Each stream opens with a Hello when its first request is sent. If the
 * connection breaks, every request in flight fails with `TransportFault`. Later requests reconnect immediately, so
 * backoff is up to the caller. Produce requests, and fetches, keep their order on the wire.
 *
 * It is a class so that no implementation or wrapper can make `request` and `submit` differ.
 */
export class Channel implements ChannelPort {
  readonly submit: ChannelPort['submit']
  readonly peer: ChannelPort['peer']
  readonly close: ChannelPort['close']
  readonly #port: ChannelPort

  constructor(port: ChannelPort) {
    this.#port = port
    this.submit = port.submit.bind(port)
    this.peer = port.peer.bind(port)
    this.close = port.close.bind(port)
  }

  /** Creates a channel whose requests all go to an async function, such as one that wraps another channel. */
  static from(
    { peer, close, isSlow }: Omit<ChannelPort, 'submit'>,
    send: Channel['request'],
  ): Channel {
    const submit: ChannelPort['submit'] = (api, request, options, { onOutcome, onFault }) => {
      send(api, request, options).then(onOutcome, onFault)
    }
    return new Channel({ submit, peer, close, ...(isSlow && { isSlow }) })
  }

  readonly isSlow = (): boolean => this.#port.isSlow?.() === true

  /** `submit` as a promise. */
  // eslint-disable-next-line @typescript-eslint/promise-function-async -- `async` would add promises to every request
  request<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    return new Promise((onOutcome, onFault) => {
      this.#port.submit(api, request, options, { onOutcome, onFault })
    })
  }
}

/** The result of a probe. Only `refused` is evidence of a crash. */
export type ProbeResult = 'accepted' | 'refused' | 'silent'

export interface Transport {
  /** Returns immediately. The first request establishes the connection. */
  readonly connect: (options: ConnectOptions) => Channel
  /** Opens a TCP connection and closes it again. */
  readonly probe: (host: string, port: number, timeoutMs: number) => Promise<ProbeResult>
}

/** How a request arrived. `local` is a client inside the node, such as the HTTP API. */
export type RequestProtocol = 'kafka' | 'grpc' | 'local'

/**
 * Why a listener closed a connection before its first request: too many connections, too many new ones per second, TLS
 * on a plaintext listener, or a failed TLS handshake.
 */
export type ConnectionRejection = 'limit' | 'quota' | 'protocol' | 'tls-failed'

export type ConnectionEvent = 'opened' | 'closed' | 'unsupported-mechanism' | ConnectionRejection

/** The address, APIs and handler of a listener. */
export interface ListenOptions {
  /** The address to listen on. Port 0 selects a free port. */
  readonly endpoint: Endpoint
  /** Default: PLAINTEXT. */
  readonly protocol?: SecurityProtocol
  /** A Hello for another cluster is rejected. */
  readonly clusterId: ClusterId
  readonly nodeId: NodeId
  /** The node's clock, for the timestamps of records that the listener writes itself. Default: the host's. */
  readonly clock?: Clock
  /** Requests for other APIs are rejected. */
  readonly apis: readonly ApiName[]
  readonly handler: RequestHandler
  /**
   * True until the broker of this listener has been unfenced. Until then `handler` rejects requests, and `topics` and
   * `topicsSeenBy` may be out of date. Absent on a controller listener.
   */
  readonly isStarting?: () => boolean
  /**
   * Records the outcome of a call of `handler` for the metrics. The caller of `handler` does this in its own
   * continuation, because a wrapper would cost a promise per request. `startMs` is on the monotonic clock.
   */
  readonly onResponse?: (
    protocol: RequestProtocol,
    api: ApiName,
    startMs: number,
    outcome: Outcome<unknown>,
  ) => void
  /** Counts the requests of each client. Absent on a controller listener. */
  readonly clients?: ClientUsage
  /** Counts an event for the metrics. */
  readonly onConnectionEvent?: (event: ConnectionEvent, peer?: string) => void
  /** The name of the listener that this node uses to reach other brokers. Defaults to this listener. */
  readonly interBrokerListener?: string
  /** Authenticates clients. Absent if the security protocol does not use SASL. */
  readonly authenticator?: Authenticator | undefined
  /**
   * The maximum lifetime of a session authenticated with this mechanism. If absent or 0, it lasts as long as the
   * connection.
   */
  readonly sessionLifetimeMsMax?: (mechanism: string) => number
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
  /**
   * Counts a new connection from an address, and returns how long it must be throttled. If absent, there is no
   * connection rate limit.
   */
  readonly connectionThrottleMs?: (address: string) => number
  /** Returns the current limits on connections. Absent on a controller listener. */
  readonly connectionLimits?: () => ConnectionLimits
  /** Resolves topic names for Kafka clients. Absent on a controller listener. */
  readonly topics?: TopicNames
  /** Like `topics`, but limited to the topics that the caller may know of. If absent, all are visible. */
  readonly topicsSeenBy?: (
    caller: Pick<RequestContext, 'principal' | 'peer' | 'clientId'>,
  ) => TopicNames
  /** Replaces these options for the Kafka clients of a controller listener (KIP-919). */
  readonly adminTools?: Pick<ListenOptions, 'apis' | 'handler' | 'topics' | 'topicsSeenBy'>
}

/** A bound listener. */
export interface Listener {
  /** The bound address, with the actual port. */
  readonly endpoint: Endpoint
  /** Closes each stream once its requests in flight have finished, or after `graceMs`. */
  readonly close: (options: { readonly graceMs: number }) => Promise<void>
}

/** Opens listeners. Rejects with `TransportFault('refused')` when the port is in use. */
export interface Listeners {
  readonly listen: (options: ListenOptions) => Promise<Listener>
  /** The certificate of the open listeners that expires first. */
  readonly firstExpiry?: () => BrokerHealth['certificate']
}
