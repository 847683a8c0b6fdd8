/**
 * The gRPC server of a listener. It registers the services of the listener's APIs, plus Publish/Subscribe,
 * authentication, health and reflection. It does not bind a port: `protocol/listener` passes it accepted connections.
 */
import type { Socket } from 'node:net'
import {
  type ConnectionInjector,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type UntypedHandleCall,
  type ServerInterceptingCall,
  type ServerInterceptor,
  status,
} from '@grpc/grpc-js'
import { type ApiName, apiNames } from '../../core/api/apis.ts'
import { type ListenerService } from '../../listener/dispatch.ts'
import type { ConnectionMemory } from '../../listener/memory-pool.ts'
import { undecoded } from './admission.ts'
import { type CallFrame, readCallFrame } from '../codec/frame.ts'
import { asBuffer, type WireMessage } from '../codec/wire-message.ts'
import { useFastPath } from '../fast-path/server-call.ts'
import { type Drainable, healthService, registerHealth } from './health.ts'
import {
  connectionIdleMsMax,
  livenessLimits,
  peerCloseMsMax,
  receiveBytesMax,
  registrationBytesMax,
} from '../limits.ts'
import { registerAuthentication } from '../auth/authenticate-handler.ts'
import { loginService } from '../auth/sasl-messages.ts'
import { SaslSessions } from '../auth/sasl-sessions.ts'
import { type Mapping } from '../mapping/mapping.ts'
import { mappings } from '../mapping/table.ts'
import { registerPubSub, type PubSubServer, type PubSubOptions } from '../pubsub/pubsub-server.ts'
import { reflectionServices, registerReflection } from './reflection.ts'
import { ServerStream } from './server-stream.ts'
import type { GrpcListenerService } from './listener-service.ts'
import { Http2Sessions, type Http2SessionsOptions } from './http2-sessions.ts'
import { unaryHandler } from './unary-handler.ts'
import { setSessionLimits, http2ServersOf } from '../http2-internals.ts'
import { pingOptions, SocketSampler } from '../liveness.ts'
import { type ConnectionReserve } from '../../listener/connection-reserve.ts'
import { Semaphore } from '../../../runtime/semaphore.ts'
import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { diagnosticClientId } from '../../core/api/clients.ts'
import { peerOf } from '../../../host/tls/tls-acceptor.ts'
import { connectionLimitPrefix } from '../status.ts'

export interface GrpcServerOptions extends Pick<
  Http2SessionsOptions,
  'memoryPool' | 'flowControl'
> {
  readonly service: ListenerService
  readonly reserve?: ConnectionReserve | undefined
  /**
   * Largest record batch that any topic can be configured to accept. The frame limit is this or 1 MiB, whichever is
   * larger, plus 64 KiB.
   */
  readonly messageBytesMax: number
  /** The status that the health service reports. If absent, the node counts as serving while it listens. */
  readonly isServing?: () => boolean
  /** If absent, listeners do not serve Publish and Subscribe. */
  readonly pubSub?: PubSubOptions
}

interface GrpcServerDeps {
  readonly server: Server
  readonly service: GrpcListenerService
  readonly streams: Set<Drainable>
  readonly frameBytesMax: number
}

const sampler = new SocketSampler(5000)

export class GrpcServer {
  readonly #server: Server
  readonly #sessions: Http2Sessions
  readonly #sockets = new Set<Socket>()
  readonly #streams = new Set<Drainable>()
  readonly #pubSub: PubSubServer | undefined
  readonly #injector: ConnectionInjector

  constructor(options: GrpcServerOptions) {
    const { memoryPool, flowControl } = options
    const { listen, clock } = options.service
    // Only produce requests and broker registrations can be larger than an ordinary frame.
    const otherBytesMax = listen.apis.includes('register-broker') ? registrationBytesMax : 0
    const messageBytesMax = listen.apis.includes('produce')
      ? options.messageBytesMax
      : otherBytesMax
    const frameBytesMax = receiveBytesMax(messageBytesMax)
    const { pendingConnections } = options.service
    const sessions = new Http2Sessions({
      clock,
      memoryPool,
      flowControl,
      frameBytesMax,
      pendingConnections,
    })
    const server = new Server({
      interceptors: [limitDecompression((peer) => sessions.memoryOf(peer))],
      'grpc.max_receive_message_length': frameBytesMax,
      'grpc.max_send_message_length': -1,
      'grpc.enable_channelz': 0,
      'grpc.max_connection_idle_ms': connectionIdleMsMax,
      ...pingOptions(livenessLimits.server.pingMs),
    })
    setSessionLimits(server)
    const service = serviceOf(options.service, sessions)
    const streams = this.#streams
    const services = serviceNamesOf(listen.apis)
    this.#pubSub =
      options.pubSub && listen.apis.includes('produce')
        ? registerPubSub(server, { ...options.pubSub, service, streams })
        : undefined
    for (const api of apisOfServices(listen.apis))
      register({ server, service, streams, frameBytesMax }, api)
    registerAuthentication(server, service)
    registerHealth(server, { services, isServing: options.isServing ?? always, clock, streams })
    registerReflection(server, { services, streams })
    this.#injector = server.createConnectionInjector(ServerCredentials.createInsecure())
    for (const http2Server of http2ServersOf(server)) {
      sessions.watch(http2Server)
      if (options.reserve !== undefined) screenReservedCalls(http2Server, options.reserve)
    }
    this.#server = server
    this.#sessions = sessions
  }

  /** Serves a connection whose first bytes are still unread. */
  accept(socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    this.#injector.injectConnection(socket)
    sampler.watchForSilence(socket, livenessLimits.server.silenceMsMax, () => socket.destroy())
  }

  /** Stops accepting new calls. */
  shutDown(): void {
    this.#server.tryShutdown(() => undefined)
  }

  /** Ends each stream once its in-flight requests have completed. */
  drain(): void {
    for (const stream of this.#streams) stream.drain()
  }

  /** Aborts all calls, and closes all connections within `peerCloseMsMax`. */
  destroy(): void {
    this.#sessions.destroy()
    // After `shutDown`, a destroyed session only ends its socket, and waits for the peer to do the same.
    setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy()
    }, peerCloseMsMax).unref()
  }

  /** Call after the last connection has closed. */
  async close(): Promise<void> {
    await this.#pubSub?.close()
  }
}

function serviceOf(service: ListenerService, sessions: Http2Sessions): GrpcListenerService {
  const memoryOf = (peer: string): ConnectionMemory => sessions.memoryOf(peer)
  const { listen, clock } = service
  const saslSessions = new SaslSessions({
    clock,
    authenticator: listen.authenticator,
    connectionOf: memoryOf,
    loginMsMax: listen.sessionLifetimeMsMax ?? (() => 0),
    certificatePrincipalOf: (peer) => sessions.principalOf(peer),
    onAuthenticated: (peer) => {
      service.pendingConnections.remove(peer)
      memoryOf(peer).markAuthenticated()
    },
  })
  return { ...service, widen: (peer) => sessions.widen(peer), memoryOf, saslSessions }
}

function always(): boolean {
  return true
}

/** Returns the names of the gRPC services of a listener that serves `apis`. */
function serviceNamesOf(apis: readonly ApiName[]): ReadonlySet<string> {
  const apiServices = apis.map((api) => mappings[api].service)
  return new Set([...apiServices, loginService, healthService, ...reflectionServices])
}

/**
 * Returns all APIs of the services that contain one of `apis`. Registering them all lets the listener reject an
 * unserved API with an error that names it.
 */
function apisOfServices(apis: readonly ApiName[]): readonly ApiName[] {
  const services = new Set(apis.map((api) => mappings[api].service))
  return apiNames.filter((api) => services.has(mappings[api].service))
}

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
function register<A extends ApiName>(deps: GrpcServerDeps, api: A): void {
  const { server, service, streams, frameBytesMax } = deps
  const mapping: Mapping<A> = mappings[api]
  const path = `/${mapping.service}/${mapping.method}`
  if (mapping.kind === 'unary') {
    const handler = unaryHandler(api, mapping, service)
    server.register(path, handler, asBuffer, undecoded, 'unary')
    if (mapping.streamMethod === undefined) return
  }
  const decode = (bytes: Buffer): CallFrame => readCallFrame(mapping.file, bytes)
  const handler: UntypedHandleCall = (call: ServerDuplexStream<CallFrame, WireMessage>): void => {
    const onEnded = (): void => {
      streams.delete(stream)
    }
    const send = useFastPath(call, decode, frameBytesMax)
    const stream = new ServerStream({ api, mapping, call, send, service, onEnded })
    streams.add(stream)
  }
  const streamPath = `/${mapping.service}/${mapping.streamMethod ?? mapping.method}`
  server.register(streamPath, handler, asBuffer, decode, 'bidi')
}

interface DecompressingCall extends Pick<ServerInterceptingCall, 'getPeer'> {
  readonly incomingEncoding: string
  start: ServerInterceptingCall['start']
  decompressMessage: (message: Buffer, encoding: string) => Buffer | Promise<Buffer>
}

/** grpc-js ends the call with the code and details of the error. */
class ExhaustedError extends Error {
  readonly code = status.RESOURCE_EXHAUSTED
  readonly details =
    'The node has no memory for this compressed message now: retry, or send it uncompressed.'
}

/**
 * Limits the memory for gRPC messages that a client has compressed (`grpc-encoding`). grpc-js limits the size of each
 * message, but decompresses all received messages concurrently, and 64 KiB can expand to 64 MiB. With this interceptor
 * a listener decompresses one message at a time, and charges the result to the connection until it is delivered.
 *
 * grpc-js has no option for this, so the interceptor replaces a private method of the call. Uncompressed calls are not
 * affected.
 */
function limitDecompression(memoryOf: (peer: string) => ConnectionMemory): ServerInterceptor {
  // The receive windows limit how many messages can wait.
  const semaphore = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  return (_method, call) => {
    const base = call as unknown as DecompressingCall
    if (base.incomingEncoding !== 'identity') limitCall(base, memoryOf(base.getPeer()), semaphore)
    return call as ServerInterceptingCall
  }
}

function limitCall(call: DecompressingCall, memory: ConnectionMemory, semaphore: Semaphore): void {
  const decompress = call.decompressMessage.bind(call)
  const start = call.start.bind(call)
  /** The sizes of the messages that are decompressed and not yet delivered, oldest first. */
  const undeliveredSizes: number[] = []
  let isCancelled = false
  call.decompressMessage = async (message, encoding) =>
    semaphore.run(async () => {
      const decompressed = isCancelled ? undefined : await decompress(message, encoding)
      if (isCancelled || decompressed === undefined || !memory.tryReserve(decompressed.length))
        throw new ExhaustedError()
      undeliveredSizes.push(decompressed.length)
      return decompressed
    })
  call.start = (listener) => {
    start({
      ...listener,
      onReceiveMessage: (message) => {
        memory.add(-(undeliveredSizes.shift() ?? 0))
        listener.onReceiveMessage(message)
      },
      onCancel: () => {
        isCancelled = true
        for (const bytes of undeliveredSizes.splice(0)) memory.add(-bytes)
        listener.onCancel()
      },
    })
  }
}

/**
 * Serves only diagnostic commands on a connection that is over a limit. Any other call gets the limit as its status.
 * Call after all other listeners for streams have been added.
 */
function screenReservedCalls(server: Http2Server, reserve: ConnectionReserve): void {
  const listeners = server.listeners('stream')
  server.removeAllListeners('stream')
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const peer = stream.session === undefined ? '' : peerOf(stream.session.socket)
    const reason = reserve.reasonOf(peer)
    if (reason === undefined || headers['user-agent']?.startsWith(diagnosticClientId) === true) {
      reserve.claim(peer)
      for (const listener of listeners) Reflect.apply(listener, server, [stream, headers])
      return
    }
    stream.on('error', () => undefined)
    if (stream.closed || stream.destroyed) return
    const details = `${connectionLimitPrefix}: ${reason}. To find the client that holds them, run sluice doctor`
    const trailers = { 'grpc-status': status.UNAVAILABLE, 'grpc-message': encodeURI(details) }
    stream.respond({ 'content-type': 'application/grpc', ...trailers }, { endStream: true })
  })
}
