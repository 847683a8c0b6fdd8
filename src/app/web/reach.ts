/**
 * A route's way into the cluster, on behalf of its caller: a client of the SDK that lives for one request. This node's handler checks and
 * answers what it can; the rest is checked here and passed on to other brokers, over connections that all requests share.
 */
import { present } from '../../base/assert.ts'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome, refuse } from '../../core/api/error-code.ts'
import { operationOf } from '../../core/api/operations.ts'
import { type RequestContext } from '../../core/api/request-context.ts'
import { addressText } from '../../core/client/address.ts'
import { HttpRefusal, type WebCaller, type WebRequest } from '../../edge/http/routes.ts'
import { ownAddress, transportWithin } from '../../engine/client/own-node.ts'
import { type Channel, type ListenOptions, type Transport } from '../../engine/ports/transport.ts'
import { Client } from '../sdk/client.ts'
import { type SystemNode } from '../server/system-node.ts'

/** How long a call of a route may take unless it says so itself, in ms. */
const requestTimeoutMs = 10_000
/** Stands for this node in a bootstrap list; nobody looks it up. */
const ownHost = 'own-node.invalid'

/** The part of reaching the cluster that all requests of a node share. */
export class NodeReach {
  readonly started: SystemNode
  /** The listener over which brokers reach each other; of a node that is only a controller, its first one. */
  readonly listen: ListenOptions
  readonly transport: Transport
  readonly #channels = new Map<string, Channel>()

  constructor(started: SystemNode) {
    const { listeners, ports } = started
    const all = listeners.map(({ listen }) => listen)
    const listen = all.find((each) => each.endpoint.listener === each.interBrokerListener) ?? all[0]
    this.started = started
    this.listen = present(listen, 'a listener of a started node')
    const connect: Transport['connect'] = (options) => {
      const key = addressText(options)
      const channel = this.#channels.get(key) ?? ports.transport.connect(options)
      this.#channels.set(key, channel)
      return {
        request: async (api, request, how) => channel.request(api, request, how),
        peer: () => channel.peer(),
        close: async () => Promise.resolve(),
      }
    }
    const transport = {
      probe: async (...call: Parameters<Transport['probe']>) => ports.transport.probe(...call),
      connect,
    }
    this.transport = transportWithin(this.listen, { transport, clock: ports.clock })
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#channels.values(), async (channel) => channel.close()))
  }
}

export class Reach {
  readonly shared: NodeReach
  readonly #caller: WebCaller
  readonly #signal: AbortSignal
  #client: Client | undefined

  constructor(shared: NodeReach, { caller, signal }: Pick<WebRequest, 'caller' | 'signal'>) {
    this.shared = shared
    this.#caller = caller
    this.#signal = signal
  }

  /** A client that may do what the caller may. It is closed when the request ends. Throws `HttpRefusal` on a node that is no broker. */
  client(): Client {
    const { ports, node } = this.shared.started
    if (this.shared.listen.topics === undefined)
      throw new HttpRefusal(
        421,
        'NOT_A_BROKER',
        `Node ${node.status().nodeId} is only a controller: ask the HTTP port of a broker.`,
      )
    if (this.#client !== undefined) return this.#client
    this.#signal.throwIfAborted()
    const { clientId } = this.#caller
    const quiet = (): void => undefined // what goes wrong is the caller's answer
    const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }
    const client = new Client(
      { bootstrap: ownHost, clientId, requestTimeoutMs, logger },
      { ...ports, transport: this.#transport() },
    )
    this.#signal.addEventListener('abort', () => {
      client.close({ timeoutMs: 1 }).catch(quiet)
    })
    this.#client = client
    return client
  }

  /** Asks this node's own handler, as a client that is connected to it would. */
  async ask<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    timeoutMs = requestTimeoutMs,
  ): Promise<Outcome<Apis[A]['response']>> {
    const { apis, handler } = this.shared.listen
    if (!apis.includes(api)) return refuse('INVALID_REQUEST', `${api} is not served here`)
    return handler.handle(api, request, this.context(timeoutMs))
  }

  /** The context of a request that the caller makes now. */
  context(timeoutMs = requestTimeoutMs): RequestContext {
    return {
      ...this.#caller,
      listener: this.shared.listen.endpoint.listener,
      deadlineAtMs: this.shared.started.ports.clock.nowMs() + timeoutMs,
      signal: this.#signal,
    }
  }

  /** Names the caller in every request: without a name the node would take it for its own, which may do everything. */
  #transport(): Transport {
    const { transport } = this.shared
    return {
      probe: transport.probe,
      connect: (options) => {
        const own = transport.connect({ ...options, ...ownAddress })
        const channel = options.host === ownHost ? own : transport.connect(options)
        return {
          ...channel,
          request: async (api, request, how) => {
            // This node passes it on to the controller as well as any other, and its audit and quotas know the caller.
            const taker = operationOf(api).viaBrokers === true ? own : channel
            const signal = how.signal ? AbortSignal.any([how.signal, this.#signal]) : this.#signal
            return taker.request(api, request, { ...how, signal, caller: this.#caller })
          },
        }
      },
    }
  }
}
