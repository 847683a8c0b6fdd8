/** Test fixtures that open a listener and a channel over real sockets on a free port. */
import { once } from 'node:events'
import { type Server } from 'node:net'
import { type ApiName, type Apis, apiNames } from '../../../../src/protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../../../src/protocol/core/api/error-code.ts'
import { type Hello } from '../../../../src/protocol/core/api/hello.ts'
import { type TopicNames } from '../../../../src/protocol/core/api/topic-names.ts'
import { type RequestContext } from '../../../../src/protocol/core/api/request-context.ts'
import { clusterId, nodeId, offset, partitionIndex, topicId } from '../../../../src/base/id.ts'
import { nativeCompressor } from '../../../../src/host/compression/codecs.ts'
import { systemClock } from '../../../../src/host/system/system-clock.ts'
import { systemEntropy } from '../../../../src/host/system/system-entropy.ts'
import { partitionLeaders } from '../../../../src/node/client/partition-leader-client.ts'
import { type PubSubOptions } from '../../../../src/protocol/grpc/pubsub/pubsub-server.ts'
import { type ClientAuthenticator } from '../../../../src/protocol/grpc/auth/client-authenticator.ts'
import { SocketListeners } from '../../../../src/protocol/listener/listeners.ts'
import {
  GrpcTransport,
  type GrpcTransportOptions,
} from '../../../../src/protocol/grpc/client/transport.ts'
import { type ClientTls } from '../../../../src/host/tls/client-handshake.ts'
import { type ServerTls } from '../../../../src/host/tls/tls-acceptor.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type Authenticator } from '../../../../src/ports/security/authenticator.ts'
import { type Telemetry } from '../../../../src/ports/telemetry.ts'
import {
  type Channel,
  type ConnectOptions,
  type Listener,
  type ListenOptions,
} from '../../../../src/ports/transport.ts'
import { type RequestHandler } from '../../../../src/ports/request-handler.ts'

/** The cluster ID of every test listener. */
export const cluster = clusterId('AAAAAAAAAAAAAAAAAAAAAA')

export const topic = topicId('BBBBBBBBBBBBBBBBBBBBBB')

/** The Hello of a client of that cluster. */
export const clientHello: Hello = {
  clusterId: cluster,
  protocolMin: 1,
  protocolMax: 1,
  clientId: 'test',
  features: [],
}

/** The host's clock, with logging disabled. */
export const hostDeps: GrpcTransportOptions = {
  clock: systemClock(),
  telemetry: { log: () => undefined },
}

/**
 * The timeout for `vi.waitFor`. Its default is one second, and on a busy host a process may not be scheduled for that
 * long.
 */
export const waitTimeoutMs = 20_000

/** Handlers by operation. All other operations are rejected. */
export type Handlers = {
  readonly [A in ApiName]?: (
    request: Apis[A]['request'],
    context: RequestContext,
  ) => PromiseLike<Outcome<Apis[A]['response']>>
}

export function handlerOf(handlers: Handlers): RequestHandler {
  return {
    handle: <A extends ApiName>(
      api: A,
      request: Apis[A]['request'],
      context: RequestContext,
    ): PromiseLike<Outcome<Apis[A]['response']>> => {
      const handler: Handlers[A] = handlers[api]
      // Not `async`, which would turn a `PendingResponse` into a promise.
      return (
        handler?.(request, context) ??
        Promise.resolve(reject('INVALID_REQUEST', `no handler for ${api}`))
      )
    },
  }
}

/** Opens a listener that serves all operations, or only `apis`. */
export async function serve(
  handlers: Handlers,
  options: {
    readonly host?: string
    readonly port?: number
    readonly apis?: readonly ApiName[]
    readonly heldBytesMax?: number
    readonly hasPubSub?: true
    readonly clock?: Clock
    readonly topics?: TopicNames
    readonly tls?: ServerTls
    readonly telemetry?: Telemetry
    readonly authenticator?: Authenticator
    readonly loginMsMax?: ListenOptions['sessionLifetimeMsMax']
    readonly earlyMs?: (address: string) => number
  } = {},
): Promise<Listener> {
  const listeners = new SocketListeners({
    ...hostDeps,
    ...(options.clock && { clock: options.clock }),
    ...(options.telemetry && { telemetry: options.telemetry }),
    serverTls: () => options.tls,
    messageBytesMax: 1024 * 1024,
    heldBytesMax: options.heldBytesMax ?? 128 * 1024 * 1024,
    ...(options.hasPubSub && {
      pubSub: pubSubOptions(),
    }),
  })
  return listeners.listen({
    endpoint: { listener: 'CLIENT', host: options.host ?? '127.0.0.1', port: options.port ?? 0 },
    clusterId: cluster,
    nodeId: nodeId(1),
    apis: options.apis ?? apiNames,
    protocol: options.tls === undefined ? 'PLAINTEXT' : 'SSL',
    handler: handlerOf(handlers),
    ...(options.topics && { topics: options.topics }),
    ...(options.authenticator && { authenticator: options.authenticator }),
    ...(options.earlyMs && { connectionThrottleMs: options.earlyMs }),
    ...(options.loginMsMax !== undefined && { sessionLifetimeMsMax: options.loginMsMax }),
  })
}

/** The dependencies of Publish and Subscribe, as in a real node. */
export function pubSubOptions(): PubSubOptions {
  const compressor = nativeCompressor()
  const transport = new GrpcTransport(hostDeps)
  const ports = { ...hostDeps, entropy: systemEntropy(), transport, compressor }
  return { openLeaders: partitionLeaders(ports), compressor }
}

/** Opens a channel to a loopback port. */
export function connect(
  port: number,
  {
    tls,
    authenticator,
    clock = hostDeps.clock,
    ...options
  }: Partial<ConnectOptions> & {
    readonly tls?: ClientTls
    readonly authenticator?: ClientAuthenticator
    readonly clock?: Clock
  } = {},
): Channel {
  const transport = new GrpcTransport({
    ...hostDeps,
    clock,
    tlsFor: () => tls,
    authenticatorFor: () => authenticator,
  })
  return transport.connect({
    host: '127.0.0.1',
    port,
    hello: clientHello,
    role: 'client',
    ...options,
  })
}

/** Opens a listener and a channel to it. Disposing the result closes both. */
export async function pair(
  handlers: Handlers,
  options: Partial<ConnectOptions> = {},
): Promise<AsyncDisposable & { readonly listener: Listener; readonly channel: Channel }> {
  const listener = await serve(handlers)
  const channel = connect(listener.endpoint.port, options)
  return {
    listener,
    channel,
    [Symbol.asyncDispose]: async () => {
      await channel.close()
      await listener.close({ graceMs: 0 })
    },
  }
}

/** A produce request for one partition with `bytes` bytes of records. */
export function produceOf(bytes: number, fill = 7): Apis['produce']['request'] {
  const records = new Uint8Array(bytes).fill(fill)
  return { acks: 'all', partitions: [{ topicId: topic, partition: partitionIndex(0), records }] }
}

/** A successful produce response with this base offset. */
export function producedAt(at: number): Outcome<Apis['produce']['response']> {
  const result = {
    topicId: topic,
    partition: partitionIndex(0),
    baseOffset: offset(at),
    logStartOffset: offset(0),
  }
  return { ok: true, value: { partitions: [result] } }
}

export function deferred<T>(): {
  readonly promise: Promise<T>
  readonly resolve: (value: T) => void
} {
  let settle: ((value: T) => void) | undefined
  const promise = new Promise<T>((resolve) => {
    settle = resolve
  })
  return { promise, resolve: (value) => settle?.(value) }
}

/** Returns the error code of a promise that is expected to reject. */
export async function faultCodeOf(promise: Promise<unknown>): Promise<unknown> {
  try {
    return { resolved: await promise }
  } catch (cause) {
    return cause instanceof Error && 'code' in cause ? cause.code : cause
  }
}

/** Handlers that never respond. They report when a request starts and when its signal aborts. */
export function hangingHandlers(
  aborted: (api: ApiName) => void,
  started: () => void = () => undefined,
): Handlers {
  const hang = (api: ApiName) => async (_: unknown, context: RequestContext) => {
    context.signal?.addEventListener('abort', () => {
      aborted(api)
    })
    started()
    return new Promise<never>(() => undefined)
  }
  return { produce: hang('produce'), metadata: hang('metadata') }
}

/** Starts a server on a loopback port. Port 0 selects a free one. */
export async function listenOn(server: Server, port: number): Promise<number> {
  server.listen(port, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  return typeof address === 'object' && address !== null ? address.port : 0
}
