/**
 * One outgoing TCP connection: a dedicated grpc-js client with its streams and unary calls. A failed connection is
 * never reused, because grpc-js would back off between reconnect attempts. The channel creates a new connection for its
 * next request instead.
 *
 * Invariant: after the first connection fault nothing more is sent, and all in-flight requests reject with that fault.
 */
import { type Socket } from 'node:net'
import {
  Client,
  type ClientUnaryCall,
  connectivityState,
  Metadata,
  type ServiceError,
  status,
  type ChannelCredentials,
  credentials,
  type ChannelOptions,
  type CallOptions,
} from '@grpc/grpc-js'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome, type Rejection, reject } from '../../core/api/error-code.ts'
import { type HelloAnswer } from '../../core/api/hello.ts'
import { type Clock } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import type { ConnectOptions, RequestOptions, ResponseListener } from '../../../ports/transport.ts'
import { backgroundOf, keepAlive } from '../../../runtime/background.ts'
import {
  type ClientTls,
  encrypt,
  type HandshakeOptions,
} from '../../../host/tls/client-handshake.ts'
import { ClientStream, type StreamOwner } from './client-stream.ts'
import {
  helloBytes,
  helloFrame,
  readResponseFrame,
  readHelloResponse,
  readOutcome,
} from '../codec/frame.ts'
import { encodeMessage } from '../codec/protobuf-writer.ts'
import { asBuffer, type WireMessage } from '../codec/wire-message.ts'
import {
  clientRequestCountMax,
  livenessLimits,
  frameBytesMax,
  unaryTimeoutMsMax,
} from '../limits.ts'
import { type Mapping } from '../mapping/mapping.ts'
import { mappings } from '../mapping/table.ts'
import type { ClientAuthenticator, Exchange } from '../auth/client-authenticator.ts'
import { AuthenticationGate } from '../auth/authentication-gate.ts'
import {
  authenticatePath,
  loginService,
  readSaslResult,
  writeSaslMessage,
} from '../auth/sasl-messages.ts'
import {
  helloResponseKey,
  helloKey,
  helloRejectionKey,
  sessionKey,
  handlingTimeoutKey,
} from '../metadata-keys.ts'
import { openCall, fastPathOptions } from '../fast-path/client-call.ts'
import { ConnectWatch } from './connect-watch.ts'
import { breaksConnection, type CallTarget, faultOf, oversizedFrameBytes } from '../status.ts'
import { LinkState, linkSampleMs } from '../../../client/core/link-state.ts'
import { SocketSampler, pingOptions } from '../liveness.ts'
import { clientWindowOptions } from '../http2-internals.ts'
import { diagnosticClientId } from '../../core/api/clients.ts'

const sampler = new SocketSampler(linkSampleMs)

type AnyStream = Pick<ClientStream<ApiName>, 'close' | 'hasRequests' | 'sendSignOfLife'>

export interface GrpcConnectionOptions {
  readonly connect: ConnectOptions
  readonly clock: Clock
  readonly onResponse?: ((bytes: number) => void) | undefined
  /** Absent for a plaintext connection. */
  readonly tls?: ClientTls | undefined
  /** Authenticates before the first request. Absent if the client does not use SASL. */
  readonly authenticator?: ClientAuthenticator | undefined
  /** A gRPC target with the addresses of the host, in the order to try them. By default, the host name is resolved. */
  readonly addresses?: string | undefined
  /** A limit for the name lookup and the TCP handshake that is shorter than the connect timeout. */
  readonly tcpTimeoutMs?: number | undefined
  /** Called once, when the connection fails or is closed. */
  readonly onClosed: (fault: TransportFault) => void
}

/** The TCP connection is established by the first request. */
export class Connection {
  readonly link: LinkState
  readonly #options: GrpcConnectionOptions
  readonly #client: Client
  readonly #target: CallTarget
  readonly #watch: ConnectWatch
  readonly #createdAtMs: number
  readonly #streams = new Map<ApiName, AnyStream>()
  readonly #calls = new Set<ClientUnaryCall>()
  #hello: { readonly metadata: Metadata; readonly frame: WireMessage } | undefined
  #peer: HelloAnswer | undefined
  #hasResponded = false
  #socket: Socket | undefined
  /** The error message of a failed TLS handshake. */
  #tlsFailure: string | undefined
  #fault: TransportFault | undefined
  /** Absent if the client does not use SASL. */
  readonly #gate: AuthenticationGate | undefined

  constructor(options: GrpcConnectionOptions) {
    this.#options = options
    this.#createdAtMs = options.clock.nowMs()
    const { host, port, role } = options.connect
    const address = host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
    let suspectedTlsFailure: string | undefined
    const tlsFailure = ({ code }: TransportFault): string | undefined =>
      this.#hasResponded
        ? undefined
        : (this.#tlsFailure ?? (code === 'refused' ? suspectedTlsFailure : undefined))
    this.#target = { host, port, tlsFailure, wasAccepted: () => this.#socket !== undefined }
    const onFailure = (message: string): void => {
      this.#tlsFailure ??= message
    }
    const onPossibleFailure = (message: string): void => {
      suspectedTlsFailure = message
    }
    const tls = options.tls && { ...options.tls, host, port, onFailure, onPossibleFailure }
    this.link = new LinkState(livenessLimits[role].silenceMsMax)
    const credentials = createChannelCredentials({
      unrefsSockets: role === 'client',
      tls,
      onConnected: this.#onConnected.bind(this),
    })
    this.#client = new Client(options.addresses ?? `dns:${address}`, credentials, {
      ...clientOptions(options.connect),
      // The certificate is still checked against the host name.
      ...(options.addresses !== undefined && {
        'grpc.default_authority': address,
        'grpc.ssl_target_name_override': host,
      }),
    })
    const onStuck = (fault: TransportFault): void => {
      this.close(fault)
    }
    const channel = this.#client.getChannel()
    const clock = backgroundOf(options.clock)
    this.#watch = new ConnectWatch({
      channel,
      clock,
      host,
      port,
      onStuck,
      tcpTimeoutMs: options.tcpTimeoutMs,
    })
    this.#watch.start()
    const { authenticator } = options
    this.#gate =
      authenticator &&
      new AuthenticationGate(
        options.clock,
        this.#timeoutFault.bind(this),
        async (timeoutMs, session) =>
          authenticator.authenticate(
            async (message) => this.#authenticate(message, timeoutMs),
            session,
          ),
      )
  }

  #onConnected(socket: Socket): void {
    const { host, port, role } = this.#options.connect
    this.#socket = socket
    this.#watch.onTcpConnected()
    sampler.add(socket, ({ receivedBytes, drainedBytes }) => {
      if (this.#socket !== socket || this.#fault !== undefined) return
      const isIdle = this.isUnused || !this.#watch.isOpen
      const state = this.link.sample(receivedBytes, drainedBytes, isIdle)
      // The server's ping waits behind its responses, and this side's next ping waits for the previous one.
      if (state === 'slow') [...this.#streams.values()][0]?.sendSignOfLife()
      if (state === 'slow') this.#options.connect.onSlowTransfer?.()
      if (state !== 'dead') return
      const message = `The connection to ${host}:${port} was lost: no bytes arrived for ${livenessLimits[role].silenceMsMax} ms.`
      this.close(new TransportFault('disconnected', message))
      socket.destroy()
    })
  }

  /** Returns the peer's response to the latest Hello. */
  peer(): HelloAnswer | undefined {
    return this.#peer
  }

  /**
   * True if the server closed this connection while it was idle. On the next call grpc-js would silently open a new
   * one, which would be unauthenticated and go to the former address.
   */
  get isClosedByServer(): boolean {
    if (this.#gate?.session === undefined) return this.#watch.isLost && this.isUnused
    return this.#client.getChannel().getConnectivityState(false) === connectivityState.IDLE
  }

  /** True if no stream was opened and no call is in flight, so that closing the connection fails no request. */
  get isUnused(): boolean {
    return this.#streams.size === 0 && this.#calls.size === 0
  }

  /** Sends a request on the API's stream or as a unary call, and authenticates first if necessary. */
  submit<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ): void {
    const gate = this.#gate
    if (gate === undefined || gate.isOpen) this.#send(api, request, options, listener)
    else
      gate.enqueue(options, listener, (timeoutMs) => {
        this.#send(api, request, { ...options, timeoutMs }, listener)
      })
  }

  async #authenticate(message: Parameters<Exchange>[0], timeoutMs: number): ReturnType<Exchange> {
    const options = deadlineAfter(timeoutMs)
    return new Promise((resolve, reject) => {
      const keepAliveTimer = keepAlive(this.#options.clock)
      const call = this.#client.makeUnaryRequest(
        authenticatePath,
        writeSaslMessage,
        readSaslResult,
        message,
        options,
        (error, outcome) => {
          keepAliveTimer?.cancel()
          this.#calls.delete(call)
          if (error === null && outcome !== undefined) {
            this.#onReceived(undefined)
            resolve(outcome)
          } else
            this.#fail({ service: loginService, method: 'Authenticate' }, error, 0, {
              resolve,
              reject,
            })
        },
      )
      this.#calls.add(call)
    })
  }

  #send<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ): void {
    const mapping: Mapping<A> = mappings[api]
    const { onOutcome, onFault } = listener
    try {
      if (options.signal?.aborted === true)
        onFault(new TransportFault('cancelled', 'The request was cancelled.'))
      else if (mapping.kind === 'stream') this.#streamOf(api).submit(request, options, listener)
      else if (mapping.streamMethod === undefined)
        this.#unary(mapping, request, options).then(onOutcome, onFault)
      else this.#sendAwaitedOnStream(api, request, options, listener)
    } catch (cause) {
      onFault(cause) // The request could not be encoded, or the stream could not be opened.
    }
  }

  /** Sends the request of a unary API on its streaming equivalent. */
  #sendAwaitedOnStream<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ): void {
    const { clock, connect } = this.#options
    // Keeps the process alive, as a unary call does. A node has its listeners for that.
    const keepAliveTimer = connect.role === 'client' ? keepAlive(clock) : undefined
    const onFault = (cause: unknown): void => {
      keepAliveTimer?.cancel()
      listener.onFault(cause)
    }
    const onOutcome = (outcome: Outcome<Apis[A]['response']>): void => {
      keepAliveTimer?.cancel()
      listener.onOutcome(outcome)
    }
    new Promise<Outcome<Apis[A]['response']>>((resolve, reject) => {
      this.#streamOf(api).submit(request, options, { onOutcome: resolve, onFault: reject })
    }).then(onOutcome, onFault)
  }

  #streamOf<A extends ApiName>(api: A): ClientStream<A> {
    // The map holds the stream of each API under its name, which TypeScript cannot express.
    const stream = this.#streams.get(api) as ClientStream<A> | undefined
    return stream ?? this.#open(api, mappings[api])
  }

  /** Closes the connection. All in-flight requests reject with `fault`. */
  close(fault: TransportFault): void {
    if (this.#fault !== undefined) return
    this.#fault = fault
    this.#watch.stop()
    this.#options.onClosed(fault)
    for (const stream of this.#streams.values()) stream.close(fault)
    for (const call of this.#calls) call.cancel()
    this.#client.close()
  }

  #open<A extends ApiName>(api: A, mapping: Mapping<A>): ClientStream<A> {
    const path = `/${mapping.service}/${mapping.streamMethod ?? mapping.method}`
    const read = (bytes: Buffer): ReturnType<typeof readResponseFrame<A>> => {
      this.#options.onResponse?.(bytes.length)
      this.link.onResponse()
      return readResponseFrame(mapping, bytes)
    }
    const metadata = this.#withSession(new Metadata())
    const { call, send } = openCall(this.#client, path, metadata, read)
    const owner: StreamOwner = {
      onReceived: (response) => {
        this.#onReceived(response)
      },
      onEnded: (fault, ended) => {
        if (ended === undefined || breaksConnection(ended)) this.close(fault)
        else if (this.#streams.get(api) === stream) this.#streams.delete(api)
      },
      onTimeout: () => {
        this.#onTimeout()
      },
    }
    const { connect: options } = this.#options
    const target = this.#target
    // The timers of an SDK client's stream do not keep the process alive. A pending send or a wait for the next record
    // does.
    const clock =
      options.role === 'client' ? backgroundOf(this.#options.clock) : this.#options.clock
    const hello = this.#encodedHello(mapping).frame
    const { link } = this
    const stream = new ClientStream({ mapping, call, send, hello, clock, target, owner, link })
    this.#streams.set(api, stream)
    return stream
  }

  async #unary<A extends ApiName>(
    mapping: Mapping<A>,
    request: Apis[A]['request'],
    { timeoutMs, signal, excludesTransfer = false }: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    if (this.#calls.size >= clientRequestCountMax) {
      throw new TransportFault(
        'overloaded',
        `${this.#calls.size} calls are already waiting for a response.`,
      )
    }
    const message = encodeMessage(mapping.writeRequest, request)
    const path = `/${mapping.service}/${mapping.method}`
    const { metadata } = this.#encodedHello(mapping)
    return new Promise((resolve, reject) => {
      let pendingFault: TransportFault | undefined
      const timeout: UnaryTimeout = excludesTransfer
        ? timeoutExcludingTransfer(metadata, timeoutMs, this.link, () => {
            pendingFault = this.#timeoutFault()
            call.cancel()
            this.#calls.delete(call)
            this.#onTimeout()
          })
        : { metadata, options: deadlineAfter(timeoutMs) }
      const keepAliveTimer = keepAlive(this.#options.clock)
      const call = this.#client.makeUnaryRequest(
        path,
        asBuffer,
        (bytes: Buffer) => readOutcome(mapping, bytes),
        message,
        timeout.metadata,
        timeout.options,
        (error, outcome) => {
          timeout.cancel?.()
          if (error === null) this.link.onResponse()
          keepAliveTimer?.cancel()
          signal?.removeEventListener('abort', abort)
          this.#calls.delete(call)
          if (pendingFault !== undefined) reject(pendingFault)
          else if (error === null && outcome !== undefined) resolve(outcome)
          else this.#fail(mapping, error, message.length, { resolve, reject })
        },
      )
      const abort = (): void => {
        pendingFault = new TransportFault('cancelled', 'The request was cancelled.')
        call.cancel()
      }
      this.#calls.add(call)
      call.on('metadata', (response: Metadata) => {
        pendingFault ??= this.#readHelloMetadata(mapping, response)
      })
      signal?.addEventListener('abort', abort)
    })
  }

  /** Settles a unary call that ended with an error status. */
  #fail(
    mapping: Pick<Mapping<ApiName>, 'service' | 'method'>,
    error: ServiceError | null,
    requestBytes: number,
    promise: {
      readonly resolve: (rejection: Rejection) => void
      readonly reject: (fault: TransportFault) => void
    },
  ): void {
    const target = this.#target
    const address = `${target.host}:${target.port}`
    const ended = error ?? { code: status.INTERNAL, details: 'no response' }
    if (this.#fault !== undefined) {
      promise.reject(this.#fault)
    } else if (ended.code === status.UNIMPLEMENTED) {
      const message = `${address} does not serve ${mapping.service}.${mapping.method}.`
      promise.resolve(reject('UNSUPPORTED_VERSION', message))
    } else if (oversizedFrameBytes(ended) === requestBytes) {
      const message = `The request has ${requestBytes} bytes, more than ${address} accepts.`
      promise.resolve(reject('MESSAGE_TOO_LARGE', message))
    } else {
      const fault = faultOf(ended, target)
      promise.reject(fault)
      if (breaksConnection(ended)) this.close(fault)
      else if (fault.code === 'timeout') this.#onTimeout()
    }
  }

  /** Returns the Hello, which is encoded once because its bytes are the same for every service. */
  #encodedHello(mapping: Pick<Mapping<ApiName>, 'file'>): {
    readonly metadata: Metadata
    readonly frame: WireMessage
  } {
    if (this.#hello !== undefined) return this.#hello
    const { hello } = this.#options.connect
    const metadata = this.#withSession(new Metadata())
    metadata.set(helloKey, helloBytes(mapping.file, hello))
    this.#hello = { metadata, frame: helloFrame(mapping.file, hello) }
    return this.#hello
  }

  #withSession(metadata: Metadata): Metadata {
    const session = this.#gate?.session
    if (session !== undefined) metadata.set(sessionKey, session)
    return metadata
  }

  #readHelloMetadata(
    mapping: Pick<Mapping<ApiName>, 'file'>,
    metadata: Metadata,
  ): TransportFault | undefined {
    const response = metadata.get(helloResponseKey)[0]
    const rejection = metadata.get(helloRejectionKey)[0]
    const { host, port } = this.#options.connect
    if (Buffer.isBuffer(response)) this.#onReceived(readHelloResponse(mapping.file, response))
    else this.#onReceived(undefined)
    if (rejection === undefined) return undefined
    return new TransportFault('rejected', `${host}:${port}: ${rejection.toString()}`)
  }

  #onReceived(response: HelloAnswer | undefined): void {
    this.#hasResponded = true
    this.link.onResponse()
    this.#peer = response ?? this.#peer
  }

  #timeoutFault(): TransportFault {
    return faultOf({ code: status.DEADLINE_EXCEEDED, details: '' }, this.#target)
  }

  /**
   * Closes the connection if the peer has never responded on it: it may be dead, so the next request should open a new
   * one. Other requests that were sent would lose their responses, so they keep it for as long as a peer may be silent.
   */
  #onTimeout(): void {
    if (this.#hasResponded) return
    const { clock, connect } = this.#options
    const hasRequests =
      this.#calls.size > 0 || this.#streams.values().some((stream) => stream.hasRequests)
    const isRecent = clock.nowMs() - this.#createdAtMs < livenessLimits[connect.role].silenceMsMax
    if (hasRequests && isRecent && this.#watch.wasOpen) return
    this.close(this.#watch.faultOf(`${connect.host}:${connect.port} does not respond.`))
  }
}

interface Connector {
  connect: (socket: Socket) => Promise<unknown>
}

/** The private API of grpc-js credentials that this file uses. */
interface CredentialsInternals {
  _createSecureConnector?: (...args: readonly unknown[]) => Connector
}

interface ChannelCredentialsOptions {
  /** If true, the connection does not keep the process alive. */
  readonly unrefsSockets: boolean
  /** Absent for a plaintext connection. */
  readonly tls?: HandshakeOptions | undefined
  /** Called when the TCP connection is established. */
  readonly onConnected: (socket: Socket) => void
}

/**
 * Creates the grpc-js credentials of an outgoing connection, plaintext or TLS.
 *
 * They also unref the sockets of SDK clients. grpc-js keeps the process alive while a stream is open, and a client's
 * streams stay open until it is closed, so a program that forgot to close its client would never exit. The timers of
 * in-flight requests keep the process alive instead.
 *
 * grpc-js 1.14 has no option for this, but it passes each new socket to the channel's credentials. If another version
 * does not, programs must close their clients, only timeouts detect a dead peer, and TLS failures have less helpful
 * messages.
 */
function createChannelCredentials({
  unrefsSockets,
  tls,
  onConnected,
}: ChannelCredentialsOptions): ChannelCredentials {
  const channelCredentials =
    tls === undefined
      ? credentials.createInsecure()
      : credentials.createFromSecureContext(tls.certificates.current().context)
  const internals = channelCredentials as unknown as CredentialsInternals
  const create = internals._createSecureConnector?.bind(channelCredentials)
  if (create === undefined) return channelCredentials
  internals._createSecureConnector = (...args) => {
    const connector = create(...args)
    const connect = connector.connect.bind(connector)
    connector.connect = async (socket) => {
      onConnected(socket)
      if (unrefsSockets) unrefSocket(socket)
      if (tls === undefined) return connect(socket)
      const encrypted = await encrypt(socket, tls)
      if (unrefsSockets) unrefSocket(encrypted)
      return { socket: encrypted, secure: true }
    }
    return connector
  }
  return channelCredentials
}

function unrefSocket(socket: Socket): void {
  socket.unref()
  socket.ref = () => socket // The HTTP/2 session calls `ref` when it opens its first stream.
}

/** The grpc-js options of a dedicated connection, with no retries, and no DNS lookups other than the host name. */
function clientOptions({ role, hello }: ConnectOptions): ChannelOptions {
  return {
    ...clientWindowOptions,
    ...fastPathOptions,
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_channelz': 0,
    'grpc.enable_http_proxy': 0,
    'grpc.service_config_disable_resolution': 1,
    'grpc.max_receive_message_length': frameBytesMax,
    'grpc.max_send_message_length': -1,
    ...pingOptions(livenessLimits[role].pingMs),
    // Unlike the Hello, this is also sent with the calls that authenticate.
    'grpc.primary_user_agent':
      hello.clientId === diagnosticClientId ? diagnosticClientId : 'sluice',
  }
}

interface UnaryTimeout {
  readonly metadata: Metadata
  readonly options: CallOptions
  readonly cancel?: () => void
}

function deadlineAfter(timeoutMs: number): CallOptions {
  return { deadline: Date.now() + Math.min(timeoutMs, unaryTimeoutMsMax) }
}

/**
 * The timeout of a unary call: gRPC's own deadline, or a timer that waits while a slow link is transferring bytes.
 *
 * Sets no gRPC deadline, which the server would also apply to sending its response. It runs in real time like one.
 */
function timeoutExcludingTransfer(
  base: Metadata,
  timeoutMs: number,
  link: LinkState,
  onTimeout: () => void,
): UnaryTimeout {
  const limitMs = Math.min(Math.ceil(timeoutMs), unaryTimeoutMsMax)
  const metadata = base.clone()
  metadata.set(handlingTimeoutKey, String(limitMs))
  const check = (): void => {
    if (link.sinceSlowMs < limitMs) timer = setTimeout(check, limitMs - link.sinceSlowMs)
    else onTimeout()
  }
  let timer = setTimeout(check, limitMs)
  const cancel = (): void => {
    clearTimeout(timer)
  }
  return { metadata, options: {}, cancel }
}
