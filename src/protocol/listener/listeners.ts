/**
 * Implements the `Listeners` port on real sockets. Each listener has a gRPC server and a Kafka protocol server.
 * All listeners of a node share one memory pool.
 */
import { type Socket } from 'node:net'
import { present } from '../../base/assert.ts'
import { type Endpoint } from '../core/api/endpoint.ts'
import { isEncrypted } from '../../config/security-protocol.ts'
import type { Clock } from '../../ports/clock.ts'
import type { Telemetry } from '../../ports/telemetry.ts'
import type { ListenOptions, Listener, Listeners } from '../../ports/transport.ts'
import { GrpcServer, type GrpcServerOptions } from '../grpc/server/grpc-server.ts'
import { FlowControl } from '../grpc/server/flow-control.ts'
import { KafkaServer } from '../kafka/kafka-server.ts'
import { type ServerTls, peerOf } from '../../host/tls/tls-acceptor.ts'
import { bind, type BoundPort, type ConnectionHandlers } from './bind.ts'
import { ConnectionQuotas } from './connection-quotas.ts'
import { type ListenerService } from './dispatch.ts'
import { MemoryPool } from './memory-pool.ts'
import { connectionBytesMax, frameStallMsMax, pendingConnectionCountMax } from './limits.ts'
import { RejectionLog } from './rejection-log.ts'
import { ItemBudget } from './item-budget.ts'
import { requestItemCountMax } from '../core/api/request-limits.ts'
import type { ItemLimits } from '../../config/memory-plan.ts'
import { PendingConnections } from './pending-connections.ts'
import { ConnectionReserve } from './connection-reserve.ts'
import { firstExpiryOf } from '../../host/tls/node-tls.ts'
import { type BrokerHealth } from '../core/api/health.ts'

export interface SocketListenersOptions extends Pick<
  GrpcServerOptions,
  'messageBytesMax' | 'isServing' | 'pubSub'
> {
  readonly clock: Clock
  readonly telemetry: Telemetry
  /**
   * Limit on the memory that the connections of all listeners hold in this process, apart from the fair share of each.
   */
  readonly heldBytesMax: number
  /**
   * Applies to the broker listeners together, and separately to the controller listeners. Default:
   * `requestItemCountMax`, both per request and in flight.
   */
  readonly itemLimits?: ItemLimits
  /** Returns the TLS options of the named listener. */
  readonly serverTls?: (listener: string) => ServerTls | undefined
}

const defaultItemLimits: ItemLimits = {
  requestCountMax: requestItemCountMax,
  inFlightCountMax: requestItemCountMax,
}

type SharedLimits = Pick<GrpcServerOptions, 'memoryPool' | 'flowControl'> & {
  readonly itemBudget: ItemBudget
  readonly connectionQuotas: ConnectionQuotas
}

export class SocketListeners implements Listeners {
  readonly #options: SocketListenersOptions & SharedLimits
  /** A request that the broker forwards to the controller in the same process must not wait for the items that it holds itself. */
  readonly #controllerBudget: ItemBudget
  readonly #certificates = new Map<string, ServerTls['certificates']>()

  constructor(options: SocketListenersOptions) {
    const { clock, heldBytesMax, itemLimits = defaultItemLimits } = options
    const unreadBytesMax = heldBytesMax / 5
    const memoryPool = new MemoryPool({
      clock,
      bytesMax: heldBytesMax - unreadBytesMax,
      connectionBytesMax,
      stallMsMax: frameStallMsMax,
    })
    const flowControl = new FlowControl({ bytesMax: unreadBytesMax, connectionBytesMax })
    const itemBudget = new ItemBudget(clock, itemLimits)
    this.#controllerBudget = new ItemBudget(clock, itemLimits)
    const connectionQuotas = new ConnectionQuotas(clock)
    this.#options = { ...options, memoryPool, flowControl, itemBudget, connectionQuotas }
  }

  firstExpiry(): BrokerHealth['certificate'] {
    return firstExpiryOf(this.#certificates, this.#options.clock.wallMs())
  }

  async listen(options: ListenOptions): Promise<Listener> {
    const { listener } = options.endpoint
    const tls = this.#options.serverTls?.(listener)
    if (tls !== undefined) this.#certificates.set(listener, tls.certificates)
    const isController = options.topics === undefined
    const itemBudget = isController ? this.#controllerBudget : this.#options.itemBudget
    return SocketListener.open(options, { ...this.#options, itemBudget })
  }
}

function kafkaServerOf(service: ListenerService, memoryPool: MemoryPool): KafkaServer | undefined {
  const { adminTools } = service.listen
  const listen = { ...service.listen, ...adminTools }
  const { topics } = listen
  const role = adminTools === undefined ? 'broker' : 'controller'
  return topics && new KafkaServer({ service: { ...service, listen }, topics, memoryPool, role })
}

interface ListenerDeps {
  readonly clock: Clock
  readonly port: BoundPort
  readonly grpc: GrpcServer
  /** Absent if the listener does not serve Kafka clients. */
  readonly kafka: KafkaServer | undefined
}

class SocketListener implements Listener {
  readonly endpoint: Endpoint
  readonly #deps: ListenerDeps
  #closing: Promise<void> | undefined

  private constructor(endpoint: Endpoint, deps: ListenerDeps) {
    this.endpoint = endpoint
    this.#deps = deps
  }

  static async open(
    listen: ListenOptions,
    options: SocketListenersOptions & SharedLimits,
  ): Promise<SocketListener> {
    const { clock, telemetry, memoryPool, itemBudget, connectionQuotas } = options
    const { endpoint, connectionLimits, protocol = 'PLAINTEXT' } = listen
    if (connectionLimits !== undefined) connectionQuotas.resolveHosts(connectionLimits())
    const rejections = new RejectionLog(options)
    const onRejected: ConnectionHandlers['onRejected'] = (peer, reason, kind) => {
      rejections.add(peer, reason)
      listen.onConnectionEvent?.(kind)
    }
    const pendingConnections = new PendingConnections(clock, (peer) => {
      const reason = `more than ${pendingConnectionCountMax} connections are unauthenticated or have sent no request, and its address has the most of them`
      onRejected(peer, reason, 'limit')
    })
    const service = { listen, clock, telemetry, pendingConnections, itemBudget }
    // Without SASL, a connection stops being pending as soon as it is passed to a protocol server.
    const markActive = (socket: Socket): void => {
      if (listen.authenticator === undefined) pendingConnections.remove(peerOf(socket))
    }
    const reserve = connectionLimits && new ConnectionReserve()
    const grpc = new GrpcServer({ ...options, service, reserve })
    const kafka = kafkaServerOf(service, memoryPool)
    const port = await bind(endpoint, {
      tls: isEncrypted(protocol)
        ? present(options.serverTls?.(endpoint.listener), `TLS of ${endpoint.listener}`)
        : undefined,
      onRejected,
      reserve,
      onEvent: listen.onConnectionEvent,
      pendingConnections,
      throttleMs: listen.connectionThrottleMs ?? (() => 0),
      admit:
        connectionLimits &&
        ((address) => connectionQuotas.admit(endpoint.listener, address, connectionLimits())),
      grpc: (socket) => {
        markActive(socket)
        grpc.accept(socket)
      },
      kafka:
        kafka &&
        ((socket) => {
          markActive(socket)
          if (reserve?.reasonOf(peerOf(socket)) === undefined) kafka.accept(socket)
          else socket.destroy()
        }),
    })
    return new SocketListener({ ...endpoint, port: port.port }, { clock, port, grpc, kafka })
  }

  async close({ graceMs }: { readonly graceMs: number }): Promise<void> {
    this.#closing ??= this.#close(graceMs)
    return this.#closing
  }

  async #close(graceMs: number): Promise<void> {
    const { clock, port, grpc, kafka } = this.#deps
    const ended = port.close()
    grpc.shutDown()
    const end = (): void => {
      grpc.destroy()
      port.destroy()
    }
    const timer = graceMs > 0 ? clock.after(graceMs, end) : undefined
    if (timer === undefined) end()
    else {
      grpc.drain()
      kafka?.drain()
    }
    await ended
    timer?.cancel()
    kafka?.close()
    await grpc.close()
  }
}
