/**
 * Binds one address for both gRPC and Kafka clients, and routes each connection by its first bytes. A connection that
 * starts with `PRI ` is HTTP/2 and goes to gRPC. A Kafka request starts with its length instead.
 */
import { lookup } from 'node:dns/promises'
import { createServer, isIP, type Socket, type Server } from 'node:net'
import { type TLSSocket } from 'node:tls'
import type { Endpoint } from '../core/api/endpoint.ts'
import { TransportFault } from '../../ports/fault.ts'
import type { ConnectionRejection } from '../../ports/transport.ts'
import { type ServerTls, peerOf, TlsAcceptor } from '../../host/tls/tls-acceptor.ts'
import type { Admission } from './connection-quotas.ts'
import { backlogCountMax, handshakeMsMax, connectionCountMax } from './limits.ts'
import type { PendingConnections } from './pending-connections.ts'
import { type ConnectionReserve, reservedConnectionCount } from './connection-reserve.ts'
import { openFileCountMax } from '../../host/system/files/open-files.ts'

/** The parts of a listener that receive its connections. */
export interface ConnectionHandlers {
  readonly grpc: Accept
  /** Absent if the listener does not serve Kafka clients. */
  readonly kafka: Accept | undefined
  /** Absent for a plaintext listener. */
  readonly tls: ServerTls | undefined
  /** Called with the reason when a connection is rejected. */
  readonly onRejected: (peer: string, reason: string, kind: ConnectionRejection) => void
  /** Called when a TCP connection is accepted, and when it closes. */
  readonly onEvent: ((event: 'opened' | 'closed', peer: string) => void) | undefined
  readonly pendingConnections: PendingConnections
  /**
   * Returns how long a new connection from this address is throttled by its `connection_creation_rate` quota, or 0 to
   * accept it.
   */
  readonly throttleMs: (address: string) => number
  /** Counts a new connection against the broker's limits. Absent if none apply. */
  readonly admit?: ((address: string) => Admission) | undefined
  /** Takes the connections beyond a limit. If absent, they are closed. */
  readonly reserve?: ConnectionReserve | undefined
}

/** Takes ownership of a connection whose first bytes are still unread. */
export type Accept = (socket: Socket) => void

export interface BoundPort {
  readonly port: number
  /** Stops accepting connections, and resolves when the existing ones have closed. */
  readonly close: () => Promise<void>
  /** Closes every connection immediately, except gRPC connections, which the gRPC server closes. */
  readonly destroy: () => void
}

/** The longest time that a throttled connection is held before it is closed. */
const throttleMsMax = 1000
/** `PRI `. As a Kafka request length this would be 1.3 GB, so the two cannot be confused. */
const http2Start = 0x50524920
/**
 * The first two bytes of a TLS handshake. As the start of a Kafka request length they would mean 370 MB, which is also
 * invalid.
 */
const handshakeStart = 0x1603

/** The open connections of each listener. Like `ulimit -n`, this belongs to the process. */
const counts = new Map<Server, number>()

/** The connections that a listener accepts beyond its limit. */
const reserves = new WeakMap<Server, number>()

/**
 * Binds the endpoint. A host name is resolved here, and only its first address is used. If all addresses were tried, a
 * port in use on 127.0.0.1 would go unnoticed whenever it is free on ::1.
 */
export async function bind(endpoint: Endpoint, handlers: ConnectionHandlers): Promise<BoundPort> {
  const host = await addressOf(endpoint.host)
  const sockets = new Map<string, Socket>()
  const grpc = (socket: Socket): void => {
    sockets.delete(peerOf(socket))
    handlers.grpc(socket)
  }
  const routes = { ...handlers, grpc }
  const acceptor = handlers.tls && createTlsAcceptor(routes, handlers.tls)
  const { pendingConnections, throttleMs, onRejected, onEvent } = handlers
  const server = createServer((socket) => {
    const peer = peerOf(socket)
    sockets.set(peer, socket)
    onEvent?.('opened', peer)
    const end = (): void => {
      socket.destroy()
    }
    socket.once('close', () => {
      if (sockets.get(peer) === socket) sockets.delete(peer)
      pendingConnections.remove(peer)
      onEvent?.('closed', peer)
    })
    const delayMs = throttleMs(socket.remoteAddress ?? '')
    if (delayMs > 0) {
      // Hold the connection before closing it. Otherwise the client would reconnect immediately.
      socket.on('error', () => undefined)
      pendingConnections.add(peer, end, Math.min(delayMs, throttleMsMax))
      onRejected(
        peer,
        'its address opens connections faster than its quota connection_creation_rate',
        'quota',
      )
      return
    }
    pendingConnections.add(peer, end)
    serveIfAdmitted(socket, handlers, exceededLimit(), () => {
      if (acceptor === undefined) detectProtocol(socket, routes)
      else
        peekFirstBytes(socket, (head) => {
          acceptor.accept(socket, head)
        })
    })
  })
  const reservedCount = handlers.reserve && reservedConnectionCount
  const exceededLimit = limitConnections(server, onRejected, undefined, reservedCount)
  return new Promise((resolve, reject) => {
    server.once('error', (error) => {
      reject(new TransportFault('refused', bindErrorMessage(endpoint, error), { cause: error }))
    })
    server.listen({ host, port: endpoint.port, backlog: backlogCountMax }, () => {
      const address = server.address()
      const port = typeof address === 'object' && address !== null ? address.port : endpoint.port
      resolve({
        port,
        close: async () =>
          new Promise((closed) => {
            server.close(() => {
              closed()
            })
          }),
        destroy: () => {
          for (const socket of sockets.values()) socket.destroy()
        },
      })
    })
  })
}

function serveIfAdmitted(
  socket: Socket,
  handlers: ConnectionHandlers,
  reason: string | undefined,
  serve: () => void,
): void {
  const admission: Admission | undefined =
    reason === undefined
      ? handlers.admit?.(socket.remoteAddress ?? '')
      : { ok: false, kind: 'limit', reason }
  if (admission?.ok === false) {
    handlers.onRejected(peerOf(socket), admission.reason, admission.kind)
    if (admission.kind !== 'limit' || admission.isBanned === true || handlers.reserve === undefined)
      socket.destroy()
    else handlers.reserve.add(socket, admission.reason)
    if (!socket.destroyed) serve()
    return
  }
  if (admission !== undefined) socket.once('close', admission.release)
  if (admission === undefined || admission.delayMs === 0) {
    serve()
    return
  }
  socket.on('error', () => undefined)
  const timer = setTimeout(serve, admission.delayMs)
  socket.once('close', () => {
    clearTimeout(timer)
  })
}

/** Routes TLS connections by ALPN: gRPC clients negotiate `h2`, and Kafka clients negotiate nothing. */
function createTlsAcceptor(
  { grpc, kafka, onRejected }: ConnectionHandlers,
  tls: ServerTls,
): TlsAcceptor {
  const onAccepted = (socket: TLSSocket): void => {
    if (socket.alpnProtocol === 'h2') grpc(socket)
    else if (kafka === undefined) socket.destroy()
    else kafka(socket)
  }
  const onFailed = (peer: string, reason: string): void => {
    onRejected(peer, reason, 'tls-failed')
  }
  return new TlsAcceptor({ ...tls, handshakeMsMax, onRejected: onFailed, onAccepted })
}

function detectProtocol(socket: Socket, { grpc, kafka, onRejected }: ConnectionHandlers): void {
  if (kafka === undefined) {
    socket.on('error', () => undefined)
    grpc(socket)
    return
  }
  peekFirstBytes(socket, (head) => {
    const start = head.length === 4 ? head.readUInt32BE(0) : 0
    if (start === http2Start) grpc(socket)
    else if (start >>> 16 === handshakeStart) {
      onRejected(peerOf(socket), 'it started a TLS handshake on a plaintext listener', 'protocol')
      socket.destroy()
    } else kafka(socket)
  })
}

/** Waits for the first four bytes of a connection without consuming them. */
export function peekFirstBytes(socket: Socket, onBytes: (head: Buffer) => void): void {
  socket.on('error', () => undefined) // A failed socket also emits `close`, which its owner handles.
  const onTimeout = (): void => {
    socket.destroy()
  }
  socket.setTimeout(handshakeMsMax, onTimeout)
  const onReadable = (): void => {
    const head = socket.read(4) as Buffer | null
    if (head === null) return
    socket.off('readable', onReadable)
    socket.setTimeout(0, onTimeout)
    socket.unshift(head)
    onBytes(head)
  }
  socket.on('readable', onReadable)
}

async function addressOf(host: string): Promise<string> {
  if (host === '') return '0.0.0.0' // In Kafka, `PLAINTEXT://:9092` means all interfaces.
  if (isIP(host) !== 0) return host
  try {
    return (await lookup(host)).address
  } catch (cause) {
    const message = `Cannot resolve the listener host ${host}.`
    throw new TransportFault('unresolved', message, { cause })
  }
}

function bindErrorMessage({ listener, host, port }: Endpoint, error: Error): string {
  const prefix = `The listener ${listener} cannot open ${host}:${port}`
  if (error.message.includes('EADDRINUSE')) {
    return `${prefix}: another program uses the port. Stop it, or give the listener another port.`
  }
  if (error.message.includes('EADDRNOTAVAIL')) {
    return `${prefix}: the address does not belong to this host.`
  }
  if (error.message.includes('EACCES')) return `${prefix}: permission denied for this port.`
  return `${prefix}: ${error.message}.`
}

/**
 * Shares the descriptors for connections among the listeners of the process, so that together they leave some for
 * storage. Each listener may always have a few connections, or clients could lock out the controllers.
 *
 * Returns a function for the server's connection callback, which gives the reason if the new one is over the limit.
 */
export function limitConnections(
  server: Server,
  onRejected: (peer: string, reason: string, kind: ConnectionRejection) => void,
  descriptorCountMax = openFileCountMax(),
  reservedCount = 0,
): () => string | undefined {
  reserves.set(server, reservedCount)
  const limit = (): number => server.maxConnections - reservedCount
  const reason = (): string =>
    `the listener has reached its limit of ${limit()} connections (at most 100000, and three quarters of ulimit -n for all listeners together)`
  const count = (change: number): void => {
    const before = counts.get(server)
    if (before !== undefined) counts.set(server, before + change)
    let totalCount = 0
    for (const ownCount of counts.values()) totalCount += ownCount
    for (const [each, ownCount] of counts)
      each.maxConnections =
        connectionCountMax(descriptorCountMax, totalCount - ownCount) + (reserves.get(each) ?? 0)
  }
  const onClose = (): void => {
    count(-1)
  }
  server.once('listening', () => {
    counts.set(server, 0)
    count(0)
  })
  server.once('close', () => {
    counts.delete(server)
    count(0)
  })
  server.on('connection', (socket: Socket) => {
    count(1)
    socket.once('close', onClose)
  })
  server.on('drop', (dropped) => {
    onRejected(`${dropped?.remoteAddress ?? ''}:${dropped?.remotePort ?? 0}`, reason(), 'limit')
  })
  return () => ((counts.get(server) ?? 0) < limit() ? undefined : reason())
}
