/**
 * One simulated connection: a client's end, a server's end, and the messages between them. Each end can break
 * by itself. A client that saw a reset may try again elsewhere while the server still works on the first
 * request: this is how duplicates and reordering between connections come about.
 *
 * Invariants: a request is settled at most once; after its end broke, no message reaches it.
 */
import { type ApiName, type Apis } from '../core/api/apis.ts'
import { type Outcome, refuse } from '../core/api/error-code.ts'
import { type HelloAnswer } from '../core/api/hello.ts'
import { anonymous } from '../core/api/request-context.ts'
import { TransportFault, type TransportFaultCode } from '../engine/ports/fault.ts'
import {
  type ConnectOptions,
  type ListenOptions,
  type RequestOptions,
} from '../engine/ports/transport.ts'
import { type OrderedStream, type SimLinks } from './sim-links.ts'
import { messageCopy } from './sim-message.ts'
import { type SimProcess } from './sim-process.ts'

/** A bound port. */
export interface BoundListener {
  readonly host: string
  readonly process: SimProcess
  readonly options: ListenOptions
  readonly connections: Set<SimConnection>
  isAccepting: boolean
}

/** The functions of the network that a connection uses. */
export interface ConnectionSurroundings {
  readonly links: SimLinks
  /** Decides for each message whether the connection is reset around it. */
  readonly isReset: () => boolean
  /** How many ms later than the other one end learns of a break. */
  readonly breakLagMs: () => number
  /** Called when a server has learnt that its connection to a client is gone. */
  readonly onBroken: (clientHost: string) => void
  /** Called when a handler failed with another error than an expected fault. */
  readonly onDefect: (host: string, cause: unknown) => void
  /** Called when a host has answered a request, before the answer leaves. */
  readonly onAnswer: (served: ServedRequest) => void
  /** Folds a fact into the trace. */
  readonly trace: (fact: string) => void
}

/** A request and its answer, as the host that gave it saw them. */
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
 * The server's end outlives the client's for a while after a reset. At this share of that time, a message
 * that was under way arrives.
 */
const stragglerShare = 0.8

export class SimConnection {
  readonly #around: ConnectionSurroundings
  readonly #client: SimProcess
  readonly #clientHost: string
  readonly #to: ConnectOptions
  readonly #pending = new Map<number, PendingRequest>()
  readonly #serving = new Map<number, AbortController>()
  /** Aborted when the server's end is broken. */
  readonly #gone = new AbortController()
  readonly #lanes = new Map<string, OrderedStream>()
  #server: BoundListener | undefined
  #state: 'connecting' | 'open' | 'broken' = 'connecting'
  #isServerBroken = false
  #requestCount = 0
  /** The server's answer to the Hello, once it came. */
  answer: HelloAnswer | undefined

  constructor(
    around: ConnectionSurroundings,
    client: { readonly process: SimProcess; readonly host: string },
    to: ConnectOptions,
  ) {
    this.#around = around
    this.#client = client.process
    this.#clientHost = client.host
    this.#to = to
  }

  /** Whether the client's end can take more requests. */
  get isUsable(): boolean {
    return this.#state !== 'broken'
  }

  /** Whether the connection still waits for the server's Hello. */
  get isConnecting(): boolean {
    return this.#state === 'connecting'
  }

  /** Requests without an answer yet. */
  get pendingCount(): number {
    return this.#pending.size
  }

  /** Requests that the server works on. */
  get servingCount(): number {
    return this.#serving.size
  }

  /** Names of both ends. */
  get hosts(): { readonly client: string; readonly server: string } {
    return { client: this.#clientHost, server: this.#to.host }
  }

  /** The lane of one kind of message in one direction. */
  lane(kind: string, direction: 'out' | 'back'): OrderedStream {
    const key = `${kind}/${direction}`
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      const [from, to] =
        direction === 'out' ? [this.#clientHost, this.#to.host] : [this.#to.host, this.#clientHost]
      lane = { from, to, lastAtMs: 0 }
      this.#lanes.set(key, lane)
    }
    return lane
  }

  /** The server took the connection. */
  accept(server: BoundListener): void {
    this.#server = server
    server.connections.add(this)
    const answer: HelloAnswer = {
      clusterId: server.options.clusterId,
      nodeId: server.options.nodeId,
      protocol: 1,
      features: [],
    }
    this.#around.links.transmit(this.lane('hello', 'back'), () => {
      if (this.#state !== 'connecting') return
      this.#client.enter(() => {
        // A paused client gets the Hello after a break that came meanwhile.
        if (!this.isConnecting) return
        this.#state = 'open'
        this.answer = answer
        for (const { send } of [...this.#pending.values()]) send()
      })
    })
  }

  /** Sends a request, when the connection is open; settles with its answer or a fault. */
  async request<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    const id = this.#requestCount++
    const copy = messageCopy(request)
    return new Promise((resolve, reject) => {
      const settle = (): boolean => {
        timer.cancel()
        options.signal?.removeEventListener('abort', cancel)
        return this.#pending.delete(id)
      }
      const fail = (fault: TransportFault): void => {
        if (settle()) reject(fault)
      }
      const cancel = (): void => {
        fail(new TransportFault('cancelled', `${api} to ${this.#to.host} was cancelled`))
        this.#around.links.transmit(this.lane(api, 'out'), () => {
          this.#serving.get(id)?.abort()
        })
      }
      const timer = this.#client.after(options.timeoutMs, () => {
        fail(new TransportFault('timeout', `${api} to ${this.#to.host}: no answer`))
      })
      this.#pending.set(id, {
        api,
        send: () => {
          this.#send({ id, api, request: copy, timeoutMs: options.timeoutMs })
        },
        resolve: (outcome) => {
          if (settle()) resolve(outcome as Outcome<Apis[A]['response']>)
        },
        reject: fail,
      })
      options.signal?.addEventListener('abort', cancel, { once: true })
      if (this.#state === 'open') this.#pending.get(id)?.send()
    })
  }

  /** The client's end breaks: all requests that wait for an answer fail. */
  breakClient(code: TransportFaultCode, why: string): void {
    if (this.#state === 'broken') return
    this.#state = 'broken'
    this.#client.enter(() => {
      for (const { reject } of [...this.#pending.values()]) reject(new TransportFault(code, why))
    })
  }

  /** The server's end breaks: its requests are aborted, and their answers are lost. */
  breakServer(): void {
    if (this.#isServerBroken) return
    this.#isServerBroken = true
    const server = this.#server
    if (server === undefined) return
    server.connections.delete(this)
    server.process.enter(() => {
      this.#around.onBroken(this.#clientHost)
      for (const controller of [...this.#serving.values()]) controller.abort()
      this.#serving.clear()
      this.#gone.abort()
    })
  }

  /** The connection is reset: one end learns of it now, the other some time later. */
  reset(lagMs = this.#around.breakLagMs()): void {
    const isClientFirst = lagMs % 2 < 1
    const why = `connection to ${this.#to.host} was reset`
    if (isClientFirst) this.breakClient('disconnected', why)
    else this.breakServer()
    this.#client.scheduler.after(lagMs, () => {
      if (isClientFirst) this.breakServer()
      else this.breakClient('disconnected', why)
    })
  }

  #send(message: Message): void {
    if (this.#around.isReset()) {
      const lagMs = this.#around.breakLagMs()
      this.reset(lagMs)
      // The server's kernel took the message before the reset, and its process reads it much later.
      this.#client.scheduler.after(lagMs * stragglerShare, () => {
        this.#deliver(message)
      })
      return
    }
    this.#deliver(message)
  }

  #deliver(message: Message): void {
    this.#around.links.transmit(this.lane(message.api, 'out'), () => {
      const server = this.#server
      if (server === undefined || this.#isServerBroken) return
      this.#around.trace(`${this.#clientHost}>${this.#to.host} ${message.api}`)
      server.process.enter(() => {
        this.#serve(server, message)
      })
    })
  }

  #serve(server: BoundListener, message: Message): void {
    if (this.#isServerBroken) return
    const { api, id } = message
    const controller = new AbortController()
    this.#serving.set(id, controller)
    const hello = this.#to.hello
    const context = {
      // There are no logins here: a client whose id is `User:ann` counts as that user.
      principal: hello.clientId.startsWith('User:') ? hello.clientId : anonymous,
      listener: server.options.endpoint.listener,
      clientId: hello.clientId,
      peer: this.#clientHost,
      deadlineAtMs: server.process.scheduler.nowMs() + message.timeoutMs,
      signal: controller.signal,
      connection: this.#gone.signal,
      ...(hello.broker && { broker: hello.broker }),
    }
    const isServed = server.options.apis.includes(api)
    const outcome: Promise<Outcome<unknown>> = isServed
      ? server.options.handler.handle(api, message.request, context)
      : Promise.resolve(refuse('INVALID_REQUEST', `${api} is not served here`))
    outcome.then(
      (value) => {
        this.#answer(server, message, value)
      },
      (cause: unknown) => {
        this.#around.onDefect(server.host, cause)
        this.#answer(server, message, refuse('UNKNOWN_SERVER_ERROR', 'the node failed'))
      },
    )
  }

  #answer(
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
    this.#around.onAnswer({ host: server.host, api, request, outcome })
    if (!this.#serving.delete(message.id) || this.#isServerBroken) return
    const copy = messageCopy(outcome)
    if (this.#around.isReset()) {
      this.reset()
      return
    }
    this.#around.links.transmit(this.lane(message.api, 'back'), () => {
      if (this.#state === 'broken') return
      this.#around.trace(`${this.#to.host}>${this.#clientHost} ${message.api}`)
      this.#client.enter(() => {
        this.#pending.get(message.id)?.resolve(copy)
      })
    })
  }
}
