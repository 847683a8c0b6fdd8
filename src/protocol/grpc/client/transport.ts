/**
 * Implements the `Transport` port over gRPC, for brokers, controllers, the SDK and the CLI. A channel connects on its
 * first request, and reconnects on the first request after a failure. Backoff is the caller's responsibility. A
 * client's channel moves on to another address of its host name if a broker does not respond or is not ready.
 */
import dns, { type LookupAddress } from 'node:dns'
import { createConnection, isIP } from 'node:net'
import { RecentMap } from '../../../base/recent-map.ts'
import { type ApiName, type Apis, apiNames, operationOf } from '../../core/api/apis.ts'
import { type Outcome } from '../../core/api/error-code.ts'
import { type HelloAnswer } from '../../core/api/hello.ts'
import { type Clock } from '../../../ports/clock.ts'
import { isSilence, TransportFault } from '../../../ports/fault.ts'
import type { LogLevel, Telemetry } from '../../../ports/telemetry.ts'
import {
  Channel,
  type ConnectOptions,
  type ProbeResult,
  reconnectTimeoutMs,
  type RequestOptions,
  type ResponseListener,
  type Transport,
  type ChannelPort,
} from '../../../ports/transport.ts'
import { type ClientTls } from '../../../host/tls/client-handshake.ts'
import { Connection } from './connection.ts'
import type { ClientAuthenticator } from '../auth/client-authenticator.ts'
import { warnOfUntestedGrpc } from '../fast-path/grpc-version.ts'

export interface GrpcTransportOptions {
  readonly clock: Clock
  readonly telemetry: Telemetry
  /** Returns the authenticator for the named listener of another node. If absent or undefined, SASL is not used. */
  readonly authenticatorFor?: (listener: string | undefined) => ClientAuthenticator | undefined
  /**
   * Returns the TLS options for the named listener of another node. If absent or undefined, the connection is
   * plaintext.
   */
  readonly tlsFor?: (listener: string | undefined) => ClientTls | undefined
  /** Called with the size of each response received on a stream. */
  readonly onResponse?: (bytes: number) => void
}

const tlsWarningIntervalMs = 600_000

/** The APIs that can occupy a slow link for a long time. */
const recordApis: ReadonlySet<ApiName> = new Set(
  apiNames.filter((api) => operationOf(api).carriesRecords === true),
)

/** Opens channels over gRPC. */
export class GrpcTransport implements Transport {
  readonly #options: GrpcTransportOptions
  /**
   * When each TLS error was last logged as a warning. An untrusted node is retried constantly, so warnings are rate
   * limited.
   */
  readonly #warnedAtMs = new RecentMap<string, number>(100)

  constructor(options: GrpcTransportOptions) {
    this.#options = options
    warnOfUntestedGrpc(options.telemetry)
  }

  /** Creates a channel to one endpoint. It does not connect until its first request. */
  connect(options: ConnectOptions): Channel {
    const port = new GrpcChannel(options, {
      ...this.#options,
      levelOf: (fault) => (options.role === 'broker' ? this.#levelOf(fault) : 'debug'),
    })
    return new Channel(port)
  }

  #levelOf({ code, message }: TransportFault): LogLevel {
    if (code !== 'untrusted') return 'debug'
    const nowMs = this.#options.clock.nowMs()
    if (nowMs - (this.#warnedAtMs.get(message) ?? -Infinity) < tlsWarningIntervalMs) return 'debug'
    this.#warnedAtMs.set(message, nowMs)
    return 'warn'
  }

  /** Checks whether a port accepts connections, by opening and closing one TCP connection. */
  async probe(host: string, port: number, timeoutMs: number): Promise<ProbeResult> {
    return new Promise((resolve) => {
      const socket = createConnection({ host, port })
      const finish = (result: ProbeResult): void => {
        timer.cancel()
        socket.destroy()
        resolve(result)
      }
      const timer = this.#options.clock.after(timeoutMs, () => {
        finish('silent')
      })
      socket.on('connect', () => {
        finish('accepted')
      })
      socket.on('error', (cause: NodeJS.ErrnoException) => {
        finish(cause.code === 'ECONNREFUSED' ? 'refused' : 'silent')
      })
    })
  }
}

interface ChannelDeps extends GrpcTransportOptions {
  /** Returns the log level for a connection that ended with this fault. */
  readonly levelOf: (fault: TransportFault) => LogLevel
}

class GrpcChannel implements ChannelPort {
  readonly #options: ConnectOptions
  readonly #deps: ChannelDeps
  /** Absent between nodes, whose addresses each stand for one node. */
  readonly #rotation: AddressRotation | undefined
  #connection: Connection | undefined
  /**
   * Carries a client's other requests from the moment that records first congest the link. Heartbeats and commits would
   * otherwise wait behind the records until their session expires.
   */
  #control: GrpcChannel | undefined
  #hasCarriedRecords = false
  #peer: HelloAnswer | undefined
  /** Connections in a row on which the peer never responded. */
  #failureCount = 0
  #isClosed = false

  constructor(options: ConnectOptions, deps: ChannelDeps) {
    this.#options = options
    this.#deps = deps
    const { host, port, role } = options
    this.#rotation = role === 'client' ? new AddressRotation(host, port) : undefined
  }

  submit<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ): void {
    const hasRecords = recordApis.has(api)
    this.#hasCarriedRecords ||= hasRecords
    const control = hasRecords ? undefined : this.#controlChannel()
    if (control !== undefined) {
      control.submit(api, request, options, listener)
      return
    }
    let connection: Connection
    try {
      connection = this.#usableConnection()
    } catch (cause) {
      listener.onFault(cause)
      return
    }
    const watching = api === 'metadata' ? this.#movingOnIfNotReady(connection, listener) : listener
    const bytesMax = hasRecords ? connection.link.responseBytesMax : Infinity
    const isTooLarge = bytesMax < Infinity && 'bytesMax' in request && request.bytesMax > bytesMax
    connection.submit(api, isTooLarge ? { ...request, bytesMax } : request, options, watching)
  }

  isSlow(): boolean {
    return this.#connection?.link.isSlow === true
  }

  #controlChannel(): GrpcChannel | undefined {
    if (this.#hasCarriedRecords && this.#options.role === 'client' && this.isSlow())
      this.#control ??= new GrpcChannel(this.#options, this.#deps)
    return this.#control
  }

  #usableConnection(): Connection {
    if (this.#isClosed) throw closedFault()
    if (this.#connection?.isClosedByServer === true)
      this.#connection.close(new TransportFault('disconnected', 'The connection was idle.'))
    this.#connection ??= this.#connect()
    return this.#connection
  }

  #movingOnIfNotReady<R>(
    connection: Connection,
    listener: ResponseListener<R>,
  ): ResponseListener<R> {
    const onOutcome = (outcome: Outcome<R>): void => {
      if (!outcome.ok && outcome.code === 'NOT_READY' && connection.isUnused) {
        // A new connection also gets past a load balancer that chose this broker.
        connection.close(new TransportFault('disconnected', 'The broker is not ready.'))
        this.#rotation?.advance()
      }
      listener.onOutcome(outcome)
    }
    return { onOutcome, onFault: listener.onFault }
  }

  peer(): HelloAnswer | undefined {
    return this.#connection?.peer() ?? this.#peer
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#connection?.close(closedFault())
    await this.#control?.close()
  }

  #connect(): Connection {
    const { clock, telemetry, tlsFor, authenticatorFor, levelOf } = this.#deps
    const { host, port, role } = this.#options
    const isReconnect = role === 'client' && this.#peer !== undefined
    const connection = new Connection({
      connect: this.#options,
      clock,
      onResponse: this.#deps.onResponse,
      tls: tlsFor?.(this.#options.listener),
      authenticator: authenticatorFor?.(this.#options.listener),
      addresses: this.#rotation?.take(),
      tcpTimeoutMs: isReconnect ? reconnectTimeoutMs(this.#failureCount) : undefined,
      onClosed: (fault) => {
        const { code, message } = fault
        if (isSilence(fault)) this.#rotation?.advance()
        telemetry.log(levelOf(fault), 'connection-ended', { host, port, code, message })
        if (connection.peer() !== undefined) this.#failureCount = 0
        else if (code !== 'refused') this.#failureCount += 1
        this.#peer = connection.peer() ?? this.#peer
        if (this.#connection === connection) this.#connection = undefined
      },
    })
    return connection
  }
}

function closedFault(): TransportFault {
  return new TransportFault('closed', 'The channel is closed.')
}

/**
 * Moves a client's channel on to another address of its host name. A bootstrap name can stand for several brokers, as a
 * headless Kubernetes Service does, and grpc-js always takes the first address that connects. Its own shuffle is no
 * substitute: it never swaps two addresses.
 */
class AddressRotation {
  readonly #host: string
  readonly #port: number
  #turn = 0
  #isLookingUp = false
  #target: string | undefined

  constructor(host: string, port: number) {
    this.#host = host
    this.#port = port
  }

  /** Looks up the name in the background, so that the next connection starts at another address. */
  advance(): void {
    if (this.#isLookingUp || isIP(this.#host) !== 0) return
    this.#isLookingUp = true
    const finish = (found: readonly LookupAddress[]): void => {
      this.#isLookingUp = false
      this.#target = this.#targetOf(found)
    }
    // The next connection resolves the name itself, and reports a failure.
    dns.promises.lookup(this.#host, { all: true }).then(finish, () => {
      finish([])
    })
  }

  /** Returns the gRPC target for one connection, or undefined if it should use the name. */
  take(): string | undefined {
    const target = this.#target
    this.#target = undefined
    return target
  }

  #targetOf(found: readonly LookupAddress[]): string | undefined {
    // A target lists the addresses of one family.
    const family = found.some((one) => one.family === 4) ? 4 : 6
    // DNS servers may rotate their responses, so only a fixed order reaches every address.
    const addresses = found
      .filter((one) => one.family === family)
      .map(({ address }) => `${family === 4 ? address : `[${address}]`}:${this.#port}`)
      .sort()
    if (addresses.length < 2) return undefined
    const first = this.#turn++ % addresses.length
    return `ipv${family}:${[...addresses.slice(first), ...addresses.slice(0, first)].join()}`
  }
}
