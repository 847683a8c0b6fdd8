/**
 * One simulated connection: a client end, a server end, and the messages between them. The two ends break
 * independently. A client that saw a reset may retry elsewhere while the server still processes the first request,
 * which is how duplicates and reordering across connections arise.
 *
 * Invariants: a request settles at most once, and no message reaches an end after that end has broken.
 */
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import { type Outcome, reject } from '../../../protocol/core/api/error-code.ts'
import { rejectUnservedApi } from '../../../protocol/core/api/unserved-api.ts'
import { type HelloAnswer, type BrokerHello, type Hello } from '../../../protocol/core/api/hello.ts'
import { TransportFault, type TransportFaultCode } from '../../../ports/fault.ts'
import { serveRequest } from '../../../ports/pending-response.ts'
import {
  type ConnectOptions,
  type ListenOptions,
  type RequestOptions,
  type ResponseListener,
} from '../../../ports/transport.ts'
import { type OrderedStream, type SimLinks, messageCopy } from './sim-links.ts'
import { type SimProcess } from '../runtime/sim-process.ts'
import { anonymous, type RequestContext } from '../../../protocol/core/api/request-context.ts'

/** A listener that is bound to a port. */
export interface BoundListener {
  readonly host: string
  readonly process: SimProcess
  readonly options: ListenOptions
  readonly connections: Set<SimConnection>
  isAccepting: boolean
}

/** What a connection needs from the network. */
export interface ConnectionDeps {
  readonly links: SimLinks
  /** Decides, for each message, whether the connection is reset while the message is in flight. */
  readonly shouldReset: () => boolean
  /** Draws the delay between one end and the other noticing a break. */
  readonly breakLagMs: () => number
  /** Called when a server notices that its connection to a client is gone. */
  readonly onBroken: (clientHost: string) => void
  /** Called when a request handler throws. The network filters out expected faults. */
  readonly onDefect: (host: string, cause: unknown) => void
  /** Called when a server has produced a response, before the response is sent. */
  readonly onResponse: (served: ServedRequest) => void
  /** Folds an event into the trace hash. */
  readonly trace: (event: string) => void
}

/** A request and its response, as the server saw them. */
export interface ServedRequest {
  readonly host: string
  readonly api: ApiName
  readonly request: Apis[ApiName]['request']
  readonly outcome: Outcome<unknown>
}

interface Message {
  readonly id: number
  readonly api: ApiName
  readonly request: Apis[ApiName]['request']
  readonly timeoutMs: number
}

interface PendingRequest {
  readonly api: ApiName
  readonly send: () => void
  readonly resolve: (outcome: Outcome<unknown>) => void
  readonly reject: (fault: TransportFault) => void
}

/**
 * The server end may outlive the client end after a reset. A message in flight arrives at this fraction of that delay.
 */
const stragglerShare = 0.8

export class SimConnection {
  readonly #deps: ConnectionDeps
  readonly #client: SimProcess
  readonly #clientHost: string
  readonly #target: ConnectOptions
  readonly #pending = new Map<number, PendingRequest>()
  readonly #serving = new Map<number, AbortController>()
  /** Aborted when the server end breaks. */
  readonly #serverEnd = new AbortController()
  readonly #streams = new Map<string, OrderedStream>()
  #server: BoundListener | undefined
  #state: 'connecting' | 'open' | 'broken' = 'connecting'
  #isServerBroken = false
  #requestCount = 0
  /** The server's response to the Hello, once it has arrived. */
  helloResponse: HelloAnswer | undefined

  constructor(
    deps: ConnectionDeps,
    client: { readonly process: SimProcess; readonly host: string },
    target: ConnectOptions,
  ) {
    this.#deps = deps
    this.#client = client.process
    this.#clientHost = client.host
    this.#target = target
  }

  /** Whether the client end accepts more requests. */
  get isUsable(): boolean {
    return this.#state !== 'broken'
  }

  /** Whether the connection is still waiting for the server's Hello response. */
  get isConnecting(): boolean {
    return this.#state === 'connecting'
  }

  /** Number of requests for which the client is awaiting a response. */
  get pendingCount(): number {
    return this.#pending.size
  }

  /** Number of requests that the server is processing. */
  get servingCount(): number {
    return this.#serving.size
  }

  get hosts(): { readonly client: string; readonly server: string } {
    return { client: this.#clientHost, server: this.#target.host }
  }

  /** Returns the ordered stream for one message type in one direction. */
  stream(kind: string, direction: 'out' | 'back'): OrderedStream {
    const key = `${kind}/${direction}`
    let stream = this.#streams.get(key)
    if (stream === undefined) {
      const [from, target] =
        direction === 'out'
          ? [this.#clientHost, this.#target.host]
          : [this.#target.host, this.#clientHost]
      stream = { from, to: target, lastAtMs: 0 }
      this.#streams.set(key, stream)
    }
    return stream
  }

  /** Accepts the connection on the server, and sends the Hello response. */
  accept(server: BoundListener): void {
    this.#server = server
    server.connections.add(this)
    const response: HelloAnswer = {
      clusterId: server.options.clusterId,
      nodeId: server.options.nodeId,
      protocol: 1,
      features: [],
    }
    this.#deps.links.transmit(this.stream('hello', 'back'), () => {
      if (this.#state !== 'connecting') return
      this.#client.enter(() => {
        // The connection may have broken while the client was paused.
        if (!this.isConnecting) return
        this.#state = 'open'
        this.helloResponse = response
        for (const { send } of [...this.#pending.values()]) send()
      })
    })
  }

  /** Sends a request as soon as the connection is open. If that resets the connection, `listener` may be called at once. */
  submit<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
    listener: ResponseListener<Apis[A]['response']>,
  ): void {
    const id = this.#requestCount++
    const copy = messageCopy(request)
    const settle = (): boolean => {
      timer.cancel()
      options.signal?.removeEventListener('abort', cancel)
      return this.#pending.delete(id)
    }
    const fail = (fault: TransportFault): void => {
      if (settle()) listener.onFault(fault)
    }
    const cancel = (): void => {
      fail(new TransportFault('cancelled', `${api} to ${this.#target.host} was cancelled`))
      this.#deps.links.transmit(this.stream(api, 'out'), () => {
        this.#serving.get(id)?.abort()
      })
    }
    const timer = this.#client.after(options.timeoutMs, () => {
      fail(new TransportFault('timeout', `${api} to ${this.#target.host}: no response`))
    })
    this.#pending.set(id, {
      api,
      send: () => {
        this.#send({ id, api, request: copy, timeoutMs: options.timeoutMs })
      },
      resolve: (outcome) => {
        if (settle()) listener.onOutcome(outcome as Outcome<Apis[A]['response']>)
      },
      reject: fail,
    })
    options.signal?.addEventListener('abort', cancel)
    if (this.#state === 'open') this.#pending.get(id)?.send()
  }

  /** Breaks the client end. All pending requests fail. */
  breakClient(code: TransportFaultCode, reason: string): void {
    if (this.#state === 'broken') return
    this.#state = 'broken'
    this.#client.enter(() => {
      for (const { reject } of [...this.#pending.values()]) reject(new TransportFault(code, reason))
    })
  }

  /** Breaks the server end. Requests in progress are aborted, and their responses are lost. */
  breakServer(): void {
    if (this.#isServerBroken) return
    this.#isServerBroken = true
    const server = this.#server
    if (server === undefined) return
    server.connections.delete(this)
    server.process.enter(() => {
      this.#deps.onBroken(this.#clientHost)
      for (const controller of [...this.#serving.values()]) controller.abort()
      this.#serving.clear()
      this.#serverEnd.abort()
    })
  }

  /** Resets the connection. One end notices immediately, and the other after `lagMs`. */
  reset(lagMs = this.#deps.breakLagMs()): void {
    const isClientFirst = lagMs % 2 < 1
    const reason = `connection to ${this.#target.host} was reset`
    if (isClientFirst) this.breakClient('disconnected', reason)
    else this.breakServer()
    this.#client.scheduler.after(lagMs, () => {
      if (isClientFirst) this.breakServer()
      else this.breakClient('disconnected', reason)
    })
  }

  #send(message: Message): void {
    if (this.#deps.shouldReset()) {
      const lagMs = this.#deps.breakLagMs()
      this.reset(lagMs)
      // The server's kernel received the message before the reset, and the process reads it much later.
      this.#client.scheduler.after(lagMs * stragglerShare, () => {
        this.#deliver(message)
      })
      return
    }
    this.#deliver(message)
  }

  #deliver(message: Message): void {
    const arrive = (): void => {
      const server = this.#server
      if (server === undefined || this.#isServerBroken) return
      this.#deps.trace(`${this.#clientHost}>${this.#target.host} ${message.api}`)
      server.process.enter(() => {
        this.#serve(server, message)
      })
    }
    this.#deps.links.transmit(this.stream(message.api, 'out'), arrive, message.request)
  }

  #serve(server: BoundListener, message: Message): void {
    if (this.#isServerBroken) return
    const { api, id } = message
    const controller = new AbortController()
    this.#serving.set(id, controller)
    const context = new SimRequestContext({
      hello: this.#target.hello,
      listener: server.options.endpoint.listener,
      peer: this.#clientHost,
      deadlineAtMs: server.process.scheduler.nowMs() + message.timeoutMs,
      request: controller,
      connection: this.#serverEnd,
    })
    const onOutcome = (outcome: Outcome<unknown>): void => {
      try {
        this.#respond(server, message, outcome)
      } catch (cause) {
        this.#deps.onDefect(server.host, cause) // As on a real server, it must not unwind the broker's work.
      }
    }
    const onFault = (cause: unknown): void => {
      this.#deps.onDefect(server.host, cause)
      onOutcome(reject('UNKNOWN_SERVER_ERROR', 'the node failed'))
    }
    const { apis, handler } = server.options
    if (apis.includes(api))
      serveRequest(handler, { api, request: message.request, context }, { onOutcome, onFault })
    else onOutcome(rejectUnservedApi(api))
  }

  #respond(
    server: BoundListener,
    message: {
      readonly id: number
      readonly api: ApiName
      readonly request: Apis[ApiName]['request']
    },
    outcome: Outcome<unknown>,
  ): void {
    if (!server.process.isAlive) return
    const { api, request } = message
    this.#deps.onResponse({ host: server.host, api, request, outcome })
    if (!this.#serving.delete(message.id) || this.#isServerBroken) return
    const copy = messageCopy(outcome)
    if (this.#deps.shouldReset()) {
      this.reset()
      return
    }
    const arrive = (): void => {
      if (this.#state === 'broken') return
      this.#deps.trace(`${this.#target.host}>${this.#clientHost} ${message.api}`)
      this.#client.enter(() => {
        this.#pending.get(message.id)?.resolve(copy)
      })
    }
    this.#deps.links.transmit(this.stream(message.api, 'back'), arrive, copy)
  }
}

/**
 * The context of a simulated request. As in a real context, the signals are getters, so a spread does not copy them.
 */
class SimRequestContext implements RequestContext {
  readonly principal: string
  readonly listener: string
  readonly clientId: string
  readonly peer: string
  readonly deadlineAtMs: number
  declare readonly broker?: BrokerHello
  readonly #request: AbortController
  readonly #connection: AbortController

  constructor(options: {
    readonly hello: Hello
    readonly listener: string
    readonly peer: string
    readonly deadlineAtMs: number
    readonly request: AbortController
    readonly connection: AbortController
  }) {
    const { clientId, broker } = options.hello
    // The simulated network has no authentication: a client with the ID `User:ann` is treated as that principal.
    this.principal = clientId.startsWith('User:') ? clientId : anonymous
    this.listener = options.listener
    this.clientId = clientId
    this.peer = options.peer
    this.deadlineAtMs = options.deadlineAtMs
    if (broker !== undefined) this.broker = broker
    this.#request = options.request
    this.#connection = options.connection
  }

  get signal(): AbortSignal {
    return this.#request.signal
  }

  get connection(): AbortSignal {
    return this.#connection.signal
  }
}
