/**
 * A lazily opened connection to one node: the active controller or another broker. It reconnects when the target
 * endpoint changes, or when this broker's epoch changes, because the handshake carries that epoch.
 */
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type Hello } from '../../protocol/core/api/hello.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Channel, type RequestOptions, type Transport } from '../../ports/transport.ts'

/** How a connection finds its target and identifies this broker. */
export interface NodeConnectionDeps {
  readonly transport: Transport
  readonly target: () => Endpoint | undefined
  readonly hello: () => Hello
}

interface OpenChannel {
  readonly endpoint: Endpoint
  readonly hello: Hello
  readonly channel: Channel
}

export class NodeConnection {
  readonly #deps: NodeConnectionDeps
  #open: OpenChannel | undefined
  #closing: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(deps: NodeConnectionDeps) {
    this.#deps = deps
  }

  /** Sends a request. Returns `NOT_CONTROLLER` while the target is unknown, and throws `TransportFault` on failure. */
  async request<A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    options: RequestOptions,
  ): Promise<Outcome<Apis[A]['response']>> {
    const endpoint = this.#deps.target()
    if (this.#isClosed) throw new TransportFault('closed', 'the connection to the node is closed')
    if (endpoint === undefined) return reject('NOT_CONTROLLER', 'no active controller is known')
    return await this.#channel(endpoint).request(api, request, options)
  }

  /** Whether the target is known, and is not the one that the last request went to. */
  hasNewTarget(): boolean {
    const endpoint = this.#deps.target()
    return endpoint !== undefined && !isOpenTo(this.#open, endpoint, this.#deps.hello())
  }

  /** Returns the channel if the last request went to this endpoint. Using it never changes the connection's target. */
  channelTo(endpoint: Endpoint | undefined): Channel | undefined {
    const isOpen = endpoint !== undefined && isOpenTo(this.#open, endpoint, this.#deps.hello())
    return isOpen ? this.#open?.channel : undefined
  }

  /** Closes the connection. Concurrent calls all wait until it is closed. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#drop()
    await this.#closing
  }

  #channel(endpoint: Endpoint): Channel {
    const hello = this.#deps.hello()
    if (this.#open !== undefined && isOpenTo(this.#open, endpoint, hello)) return this.#open.channel
    this.#drop()
    const channel = this.#deps.transport.connect({ ...endpoint, hello, role: 'broker' })
    this.#open = { endpoint, hello, channel }
    return channel
  }

  #drop(): void {
    const open = this.#open
    this.#open = undefined
    if (open === undefined) return
    this.#closing = Promise.all([this.#closing, open.channel.close()]).then(() => undefined)
  }
}

function isOpenTo(open: OpenChannel | undefined, { host, port }: Endpoint, hello: Hello): boolean {
  if (open?.endpoint.host !== host || open.endpoint.port !== port) return false
  return open.hello.broker?.brokerEpoch === hello.broker?.brokerEpoch
}
