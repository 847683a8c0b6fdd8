/**
 * Sends requests to other brokers, over one lazily opened connection each. Requests to this broker itself are handled
 * in process, which covers a third of the transaction traffic in a three-broker cluster.
 */
import { type NodeId } from '../../base/id.ts'
import { AbortFlag, signalOf } from '../../protocol/core/api/abort-flag.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type Hello, type BrokerHello } from '../../protocol/core/api/hello.ts'
import { type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  localNodePrincipal,
  type RequestContext,
  type AbortSource,
} from '../../protocol/core/api/request-context.ts'
import { type Clock } from '../../ports/clock.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type RequestOptions, type Transport } from '../../ports/transport.ts'
import { NodeConnection } from './node-connection.ts'
import { type Peers } from './peers.ts'

/** Handles a request that this broker sends to itself. */
type LocalHandler = <A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
  context: RequestContext,
) => PromiseLike<Outcome<Apis[A]['response']>>

export interface PeerConnectionsDeps {
  readonly clock: Clock
  readonly localId: NodeId
  readonly transport: Transport
  readonly peers: Peers
  readonly hello: () => Hello
}

/** The context of a request to this broker itself. Few handlers need an `AbortSignal`, so it is created on first access. */
class LocalContext implements RequestContext {
  readonly principal = localNodePrincipal
  readonly listener = ''
  readonly clientId: string
  readonly peer: string
  readonly deadlineAtMs: number
  readonly abortSource: AbortSource
  declare readonly broker?: BrokerHello
  #signal: AbortSignal | undefined

  constructor(
    peer: string,
    hello: Hello,
    deadlineAtMs: number,
    source: AbortSource = new AbortFlag(),
  ) {
    this.clientId = hello.clientId
    this.peer = peer
    this.deadlineAtMs = deadlineAtMs
    this.abortSource = source
    if (hello.broker !== undefined) this.broker = hello.broker
  }

  get signal(): AbortSignal {
    return (this.#signal ??= signalOf(this.abortSource))
  }
}

export class PeerConnections {
  readonly #deps: PeerConnectionsDeps
  readonly #connections = new Map<NodeId, NodeConnection>()
  #localHandler: LocalHandler | undefined
  /** One cancel function for each local request in flight. */
  readonly #localCalls = new Set<() => void>()

  constructor(deps: PeerConnectionsDeps) {
    this.#deps = deps
  }

  setLocalHandler(response: LocalHandler): void {
    this.#localHandler = response
  }

  /** Returns the broker's response, or undefined if none arrived for any reason. */
  async request<A extends ApiName>(
    to: NodeId,
    call: { readonly api: A; readonly request: Apis[A]['request'] },
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']> | undefined> {
    if (to === this.#deps.localId && this.#localHandler !== undefined)
      return await this.#untilClosed(
        this.#localHandler(call.api, call.request, this.#context(options)),
      )
    try {
      return await this.#connectionTo(to).request(call.api, call.request, options)
    } catch (cause) {
      if (cause instanceof TransportFault) return undefined
      throw cause
    }
  }

  /** Closes the connection to a broker that has been unregistered. */
  async forget(id: NodeId): Promise<void> {
    const connection = this.#connections.get(id)
    this.#connections.delete(id)
    await connection?.close()
  }

  async close(): Promise<void> {
    for (const end of this.#localCalls) end()
    await Promise.all(
      Array.from(this.#connections.values(), async (connection) => connection.close()),
    )
  }

  #context({ timeoutMs, signal }: RequestOptions): RequestContext {
    const { localId, hello, clock } = this.#deps
    return new LocalContext(`broker ${localId}`, hello(), clock.nowMs() + timeoutMs, signal)
  }

  /** Resolves with the response, or with undefined if `close` is called first. */
  async #untilClosed<T>(response: PromiseLike<T>): Promise<T | undefined> {
    let end = (): void => undefined
    try {
      return await new Promise<T | undefined>((resolve, reject) => {
        response.then(resolve, reject)
        end = resolve.bind(undefined, undefined)
        this.#localCalls.add(end)
      })
    } finally {
      this.#localCalls.delete(end)
    }
  }

  #connectionTo(id: NodeId): NodeConnection {
    let connection = this.#connections.get(id)
    if (connection === undefined) {
      const { transport, peers, hello } = this.#deps
      connection = new NodeConnection({ transport, hello, target: () => peers.endpoint(id) })
      // A late request to an unregistered broker opens no channel, and must not leave an entry behind.
      if (peers.endpoint(id) !== undefined) this.#connections.set(id, connection)
    }
    return connection
  }
}
