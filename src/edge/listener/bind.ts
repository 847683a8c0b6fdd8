/**
 * Opens one address for gRPC and for Kafka clients: a connection that begins with `PRI ` speaks HTTP/2 and
 * goes to gRPC, a Kafka request begins with its length. Says in a sentence why an address cannot be opened.
 */
import { lookup } from 'node:dns/promises'
import { createServer, isIP, type Server, type Socket } from 'node:net'
import { type TLSSocket } from 'node:tls'
import type { Endpoint } from '../../core/api/endpoint.ts'
import { TransportFault } from '../../engine/ports/fault.ts'
import { type EntranceTls, peerOf, TlsEntrance } from '../tls/entrance.ts'
import { backlogCountMax, connectionCountMax, handshakeMsMax } from './limits.ts'
import { openFileCountMax } from './open-files.ts'
import type { Strangers } from './strangers.ts'

/** The parts of a listener that take its connections. */
export interface Takers {
  readonly grpc: Accept
  /** Absent: the listener serves no Kafka clients. */
  readonly kafka: Accept | undefined
  /** Absent: connections are plain. */
  readonly tls: EntranceTls | undefined
  /** Told of a caller that is refused, with a phrase that says why. */
  readonly refused: (peer: string, why: string) => void
  readonly strangers: Strangers
  /** How long a new connection from an address comes too early, in ms; 0: it is taken. */
  readonly earlyMs: (address: string) => number
}

/** Takes over a connection of which nothing has been read. */
export type Accept = (socket: Socket) => void

/** An open address. */
export interface BoundPort {
  readonly port: number
  /** Takes no more connections, and resolves when those that are there have ended. */
  readonly close: () => Promise<void>
  /** Ends every connection at once but those of gRPC, which its sessions end. */
  readonly destroy: () => void
}

/** Longest time for which a connection beyond a quota is kept before it is closed, in ms. */
const earlyMsMax = 1000
/** `PRI `, as a length: 1.3 GB, which no request has. */
const http2Start = 0x50524920
/** The beginning of a TLS handshake, as a length without its last two bytes: 370 MB, which no request has either. */
const handshakeStart = 0x1603

/**
 * Opens the address. A name is looked up here, and its first address taken: with all of them a port in use on 127.0.0.1
 * would go unnoticed beside a free one on ::1.
 */
export async function bind(endpoint: Endpoint, accept: Takers): Promise<BoundPort> {
  const host = await addressOf(endpoint.host)
  const sockets = new Map<string, Socket>()
  const grpc = (socket: Socket): void => {
    sockets.delete(peerOf(socket))
    accept.grpc(socket)
  }
  const takers = { ...accept, grpc }
  const entrance = accept.tls && entranceOf(takers, accept.tls)
  const { strangers, earlyMs, refused } = accept
  const server = createServer((socket) => {
    const peer = peerOf(socket)
    sockets.set(peer, socket)
    const end = (): void => {
      socket.destroy()
    }
    socket.once('close', () => {
      if (sockets.get(peer) === socket) sockets.delete(peer)
      strangers.remove(peer)
    })
    const tooEarlyMs = earlyMs(socket.remoteAddress ?? '')
    if (tooEarlyMs > 0) {
      // Closed at once, it would come back at once.
      socket.on('error', () => undefined)
      strangers.add(peer, end, Math.min(tooEarlyMs, earlyMsMax))
      refused(peer, 'its address opens connections faster than its quota connection_creation_rate')
      return
    }
    strangers.add(peer, end)
    if (entrance !== undefined) {
      lookAtHead(socket, (head) => {
        entrance.accept(socket, head)
      })
    } else recognise(socket, takers)
  })
  limitConnections(server, refused)
  return new Promise((resolve, reject) => {
    server.once('error', (error) => {
      reject(new TransportFault('refused', sentence(endpoint, error), { cause: error }))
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

function limitConnections(server: Server, refused: Takers['refused']): void {
  const countMax = connectionCountMax(openFileCountMax())
  server.maxConnections = countMax
  server.on('drop', (dropped) => {
    const why = `the listener has reached its limit of ${countMax} connections (at most 100000, and three quarters of ulimit -n)`
    refused(`${dropped?.remoteAddress ?? ''}:${dropped?.remotePort ?? 0}`, why)
  })
}

/** gRPC names its protocol in the handshake; Kafka clients name none. */
function entranceOf({ grpc, kafka, refused }: Takers, tls: EntranceTls): TlsEntrance {
  const taken = (socket: TLSSocket): void => {
    if (socket.alpnProtocol === 'h2') grpc(socket)
    else if (kafka === undefined) socket.destroy()
    else kafka(socket)
  }
  return new TlsEntrance({ ...tls, handshakeMsMax, refused, taken })
}

function recognise(socket: Socket, { grpc, kafka, refused }: Takers): void {
  if (kafka === undefined) {
    socket.on('error', () => undefined)
    grpc(socket)
    return
  }
  lookAtHead(socket, (head) => {
    const start = head.length === 4 ? head.readUInt32BE(0) : 0
    if (start === http2Start) grpc(socket)
    else if (start >>> 16 === handshakeStart) {
      refused(peerOf(socket), 'it started a TLS handshake on a plaintext listener')
      socket.destroy()
    } else kafka(socket)
  })
}

/** Waits for the first four bytes, and puts them back. */
export function lookAtHead(socket: Socket, seen: (head: Buffer) => void): void {
  socket.on('error', () => undefined) // a connection that breaks is closed, and its owner hears that
  const late = (): void => {
    socket.destroy()
  }
  socket.setTimeout(handshakeMsMax, late)
  const look = (): void => {
    const head = socket.read(4) as Buffer | null
    if (head === null) return
    socket.off('readable', look)
    socket.setTimeout(0, late)
    socket.unshift(head)
    seen(head)
  }
  socket.on('readable', look)
}

async function addressOf(host: string): Promise<string> {
  if (host === '') return '0.0.0.0' // `PLAINTEXT://:9092` is Kafka's way to say every address
  if (isIP(host) !== 0) return host
  try {
    return (await lookup(host)).address
  } catch (cause) {
    const message = `Cannot resolve the listener host ${host}.`
    throw new TransportFault('unresolved', message, { cause })
  }
}

function sentence({ listener, host, port }: Endpoint, error: Error): string {
  const cannot = `The listener ${listener} cannot open ${host}:${port}`
  if (error.message.includes('EADDRINUSE')) {
    return `${cannot}: another program uses the port. Stop it, or give the listener another port.`
  }
  if (error.message.includes('EADDRNOTAVAIL')) {
    return `${cannot}: the address does not belong to this host.`
  }
  if (error.message.includes('EACCES')) return `${cannot}: permission denied for this port.`
  return `${cannot}: ${error.message}.`
}
