/**
 * Opens the HTTP port. Serves `/livez` and `/readyz` for orchestrators, which answer 200, or 503 with the reason, `/metrics` for
 * Prometheus; these three need no authentication. Every other path goes to the program's door. Callers with and without TLS share the port.
 */
import { type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createPort, type Socket } from 'node:net'
import { TransportFault } from '../../engine/ports/fault.ts'
import { type Metric } from '../../engine/ports/telemetry.ts'
import { lookAtHead } from '../listener/bind.ts'
import { type EntranceTls, handshakeByte, peerOf, TlsEntrance } from '../tls/entrance.ts'
import { processMetrics, prometheusText, prometheusType } from './prometheus.ts'

/** An import of `node:http` would also load its `WebSocket` with all that this needs: 13 MB, and 70 ms of a node's start. */
const { createServer } = process.getBuiltinModule('node:http')

export interface HealthServerOptions {
  readonly host: string
  /** 0 takes a free port. */
  readonly port: number
  /** Why the node is not ready, in a sentence; undefined when it is. */
  readonly whyNotReady: () => string | undefined
  /** The metrics for `/metrics`; rejects while there are none. */
  readonly metrics: () => Promise<readonly Metric[]>
  /** Answers all other paths. Absent: there is nothing. */
  readonly door?: (request: IncomingMessage, response: ServerResponse) => Promise<void>
  /** How to take callers that encrypt; undefined while the node has no certificate. */
  readonly tls?: () => EntranceTls | undefined
}

export interface HealthServer {
  readonly port: number
  readonly close: () => Promise<void>
}

/** Beyond this a new connection takes the place of the one that is idle the longest. The door keeps fewer than these busy. */
const connectionCountMax = 512
/** A connection on which nothing is asked, or no whole request arrives, ends after this time. */
const idleMsMax = 10_000

/** Opens the server. Rejects with `TransportFault('refused')` when the port is in use. */
export async function openHealthServer(options: HealthServerOptions): Promise<HealthServer> {
  const connections = new Connections()
  const server = createServer((request, response) => {
    const { socket } = request
    socket.setTimeout(0)
    // A caller that has its answer is idle, also while it has not read it.
    answerAny(request, response, options)
      .catch(() => response.destroy())
      .finally(connections.busy(socket))
      .catch(() => undefined)
  })
  const accept = accepting(server, options)
  const port = createPort({ noDelay: true }, (socket) => {
    connections.add(socket)
    accept(socket)
  })
  await new Promise<void>((resolve, reject) => {
    port.on('error', (cause) => {
      const message = `cannot listen on ${options.host}:${options.port}: ${cause.message}`
      reject(new TransportFault('refused', message, { cause }))
    })
    port.listen(options.port, options.host, resolve)
  })
  const address = port.address()
  return {
    port: typeof address === 'object' && address !== null ? address.port : options.port,
    close: async () =>
      new Promise<void>((resolve) => {
        port.close(() => {
          resolve()
        })
        connections.endAll()
      }),
  }
}

/** The open connections by their peer, which a connection keeps when it begins to encrypt. The longest idle one is first. */
class Connections {
  readonly #open = new Map<string, { readonly socket: Socket; requestCount: number }>()

  add(socket: Socket): void {
    const peer = peerOf(socket)
    if (this.#open.size >= connectionCountMax) this.#endOne()
    this.#open.set(peer, { socket, requestCount: 0 })
    socket.once('close', () => {
      if (this.#open.get(peer)?.socket === socket) this.#open.delete(peer)
    })
  }

  /** A request begins; the result is called when it is answered. */
  busy(socket: Socket): () => void {
    const peer = peerOf(socket)
    const connection = this.#open.get(peer)
    if (connection === undefined) return () => undefined
    connection.requestCount += 1
    return () => {
      connection.requestCount -= 1
      if (this.#open.get(peer) !== connection) return
      this.#open.delete(peer)
      this.#open.set(peer, connection)
    }
  }

  endAll(): void {
    for (const { socket } of this.#open.values()) socket.destroy()
  }

  /**
   * Ends an idle connection of the older half: a new one is idle only because its request has yet to be read. When wrong
   * logins keep all of these busy, the youngest of them ends, since the oldest are the streams.
   */
  #endOne(): void {
    const older = [...this.#open].slice(0, connectionCountMax / 2)
    const [peer = '', ended] =
      older.find(([, each]) => each.requestCount === 0) ?? older.at(-1) ?? []
    ended?.socket.destroy()
    this.#open.delete(peer)
  }
}

/** Hands connections to the server, after a handshake if they begin with one. */
function accepting(server: Server, options: HealthServerOptions): (socket: Socket) => void {
  let entrance: TlsEntrance | undefined
  const taken = (socket: Socket): void => {
    server.emit('connection', socket)
    socket.setTimeout(idleMsMax)
  }
  return (socket) => {
    const tls = options.tls?.()
    if (tls === undefined) {
      taken(socket)
      return
    }
    lookAtHead(socket, (head) => {
      const refused = (): void => undefined // the caller's program says why
      entrance ??= new TlsEntrance({
        ...tls,
        handshakeMsMax: idleMsMax,
        protocol: 'http/1.1',
        taken,
        refused,
      })
      if (head[0] === handshakeByte) entrance.accept(socket, head)
      else taken(socket)
    })
  }
}

async function answerAny(
  request: IncomingMessage,
  response: ServerResponse,
  options: HealthServerOptions,
): Promise<void> {
  const [path = ''] = (request.url ?? '').split('?')
  if (path === '/livez') answer(response, 200, 'live')
  else if (path === '/metrics') answerMetrics(response, options.metrics)
  else if (path === '/readyz') {
    const why = options.whyNotReady()
    if (why === undefined) answer(response, 200, 'ready')
    else answer(response, 503, `not ready: ${why}`)
  } else if (options.door === undefined) answer(response, 404, 'not found')
  else await options.door(request, response)
}

function answerMetrics(response: ServerResponse, metrics: HealthServerOptions['metrics']): void {
  metrics().then(
    (found) => {
      response.writeHead(200, { 'content-type': prometheusType })
      response.end(prometheusText([...found, ...processMetrics()]))
    },
    () => {
      answer(response, 503, 'not ready')
    },
  )
}

function answer(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' })
  response.end(`${text}\n`)
}
