/**
 * Opens a node's HTTP port, which accepts both plaintext and TLS connections. It serves `/livez` and `/readyz` (200, or
 * 503 with the reason) without authentication, and `/metrics` to callers that need none. All other requests go to `handler`, normally a `WebServer`.
 */
import { type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createPort, type Socket } from 'node:net'
import { TransportFault } from '../../ports/fault.ts'
import { type Metric } from '../../ports/telemetry.ts'
import { peekFirstBytes } from '../listener/bind.ts'
import { systemClock } from '../../host/system/system-clock.ts'
import { type ServerTls, handshakeByte, peerOf, TlsAcceptor } from '../../host/tls/tls-acceptor.ts'
import { processMetrics, prometheusText, prometheusContentType } from './prometheus.ts'

/**
 * Importing `node:http` would also load its `WebSocket` and that class's dependencies, which adds 13 MB and 70 ms to a
 * node's startup.
 */
const { createServer } = process.getBuiltinModule('node:http')

export interface HttpListenerOptions {
  readonly host: string
  /** 0 selects a free port. */
  readonly port: number
  /** Returns the reason why the node is not ready, or undefined if it is ready. */
  readonly whyNotReady: () => string | undefined
  /** Collects the metrics for `/metrics`. Rejects while they are not available. */
  readonly metrics: () => Promise<readonly Metric[]>
  /** Whether a request for `/metrics` goes to `handler`, which authenticates it. By default none does. */
  readonly protectsMetrics?: (request: IncomingMessage) => boolean
  /** Handles all other paths. If absent, they return 404. */
  readonly handler?: (request: IncomingMessage, response: ServerResponse) => Promise<void>
  /** Returns the TLS options, or undefined while the node has no certificate. */
  readonly tls?: () => ServerTls | undefined
}

export interface HttpListener {
  readonly port: number
  /** Returns the text of `/metrics`. */
  readonly scrape: Scrape
  readonly close: () => Promise<void>
}

/**
 * At this limit, a new connection evicts the one that has been idle longest. `WebServer` runs fewer requests and
 * streams than this.
 */
const connectionCountMax = 512
/** A connection is closed if it is idle, or stalls in the middle of a request, for this long. */
const idleMsMax = 10_000
/** The pipelined requests of a connection that may wait for the responses before them. */
const pipelinedCountMax = 128
const pipelinedCounts = new WeakMap<Socket, number>()

/** Opens the port. Rejects with `TransportFault('refused')` if it is in use. */
export async function openHttpListener(options: HttpListenerOptions): Promise<HttpListener> {
  const connections = new Connections()
  const scrape = createScraper(options.metrics)
  const server = createServer((request, response) => {
    const { socket } = request
    if (response.socket !== null) socket.setTimeout(0)
    // A connection counts as idle once its response is written, even if the client has not read it yet.
    handleRequest(request, response, options, scrape)
      .catch(() => response.destroy())
      .finally(connections.beginRequest(socket))
      .catch(() => undefined)
  })
  const accept = createAcceptor(server, options)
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
    scrape,
    close: async () =>
      new Promise<void>((resolve) => {
        port.close(() => {
          resolve()
        })
        connections.closeAll()
      }),
  }
}

/**
 * The open connections, longest idle first. They are keyed by peer address and port, which stay the same when TLS wraps
 * the socket.
 */
class Connections {
  readonly #open = new Map<string, { readonly socket: Socket; requestCount: number }>()

  add(socket: Socket): void {
    const peer = peerOf(socket)
    if (this.#open.size >= connectionCountMax) this.#evictOne()
    this.#open.set(peer, { socket, requestCount: 0 })
    socket.once('close', () => {
      if (this.#open.get(peer)?.socket === socket) this.#open.delete(peer)
    })
  }

  /** Counts a request on the connection. Call the returned function when the response is written. */
  beginRequest(socket: Socket): () => void {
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

  closeAll(): void {
    for (const { socket } of this.#open.values()) socket.destroy()
  }

  /**
   * Closes an idle connection from the older half; a new connection looks idle only because its request has not been
   * read yet. If failed authentication attempts keep that entire half busy, its newest connection is closed, because
   * the oldest ones are event streams.
   */
  #evictOne(): void {
    const older = [...this.#open].slice(0, connectionCountMax / 2)
    const [peer = '', evicted] =
      older.find(([, each]) => each.requestCount === 0) ?? older.at(-1) ?? []
    evicted?.socket.destroy()
    this.#open.delete(peer)
  }
}

/** Returns a function that passes a connection to the HTTP server, after a TLS handshake if the client starts one. */
function createAcceptor(server: Server, options: HttpListenerOptions): (socket: Socket) => void {
  let acceptor: TlsAcceptor | undefined
  const onAccepted = (socket: Socket): void => {
    server.emit('connection', socket)
    socket.setTimeout(idleMsMax)
  }
  return (socket) => {
    const tls = options.tls?.()
    if (tls === undefined) {
      onAccepted(socket)
      return
    }
    peekFirstBytes(socket, (head) => {
      const onRejected = (): void => undefined // The client reports its own TLS errors.
      acceptor ??= new TlsAcceptor({
        ...tls,
        handshakeMsMax: idleMsMax,
        protocol: 'http/1.1',
        onAccepted,
        onRejected,
      })
      if (head[0] === handshakeByte) acceptor.accept(socket, head)
      else onAccepted(socket)
    })
  }
}

async function handleRequest(
  request: IncomingMessage,
  response: ServerResponse,
  options: HttpListenerOptions,
  scrape: Scrape,
): Promise<void> {
  const [path = ''] = (request.url ?? '').split('?')
  if (path === '/livez') respond(response, 200, 'live')
  else if (path === '/metrics' && options.protectsMetrics?.(request) !== true)
    respondWithMetrics(response, scrape)
  else if (path === '/readyz') {
    const reason = options.whyNotReady()
    if (reason === undefined) respond(response, 200, 'ready')
    else respond(response, 503, `not ready: ${reason}`)
  } else if (options.handler === undefined) respond(response, 404, 'not found')
  else if (response.socket !== null || (await awaitTurn(request, response)))
    await options.handler(request, response)
  else
    respond(
      response,
      429,
      `more than ${pipelinedCountMax} pipelined requests: read their responses first`,
    )
}

/**
 * Waits until the earlier responses of the connection are written. Node would start all pipelined requests at once, and
 * buffer their responses. Returns false if too many are waiting. Never settles if the connection closes first.
 */
async function awaitTurn({ socket }: IncomingMessage, response: ServerResponse): Promise<boolean> {
  const count = pipelinedCounts.get(socket) ?? 0
  if (count >= pipelinedCountMax) return false
  pipelinedCounts.set(socket, count + 1)
  await new Promise((resolve) => response.once('socket', resolve))
  pipelinedCounts.set(socket, (pipelinedCounts.get(socket) ?? 1) - 1)
  socket.setTimeout(0)
  return true
}

type Scrape = () => Promise<Buffer>

/** Requests that arrive during a scrape share its result, so that their number does not multiply its cost. */
function createScraper(metrics: HttpListenerOptions['metrics']): Scrape {
  const clock = systemClock()
  const collect: Scrape = async () =>
    prometheusText([...(await metrics()), ...processMetrics()], clock)
  let running: Promise<Buffer> | undefined
  return async () =>
    (running ??= collect().finally(() => {
      running = undefined
    }))
}

function respondWithMetrics(response: ServerResponse, scrape: Scrape): void {
  scrape().then(
    (text) => {
      response.writeHead(200, { 'content-type': prometheusContentType })
      response.end(text)
    },
    () => {
      respond(response, 503, 'not ready')
    },
  )
}

function respond(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' })
  response.end(`${text}\n`)
}
