/**
 * A lazily opened connection to one node: the active controller or another broker. It reconnects when the target
 * endpoint changes, or when this broker's epoch changes, because the handshake carries that epoch.
 */
import { reject, type Outcome } from '../../core/api/error-code.ts'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type Hello } from '../../core/api/hello.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Channel, type RequestOptions, type Transport } from '../ports/transport.ts'

/** How a connection finds its target and identifies this broker. */
export interface NodeConnectionDeps {
  readonly transport: Transport
  readonly target: () => Endpoint | undefined
  readonly hello: () => Hello
}

export class NodeConnection {
  readonly #deps: NodeConnectionDeps
  #open: { readonly key: string; readonly channel: Channel } | undefined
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
    return this.#channel(endpoint).request(api, request, options)
  }

  /** Whether the target is known, and is not the one that the last request went to. */
  hasNewTarget(): boolean {
    const endpoint = this.#deps.target()
    return endpoint !== undefined && this.#open?.key !== keyOf(endpoint, this.#deps.hello())
  }

  /** Closes the connection. Concurrent calls all wait until it is closed. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#drop()
    await this.#closing
  }

  #channel(endpoint: Endpoint): Channel {
    const hello = this.#deps.hello()
    const key = keyOf(endpoint, hello)
    if (this.#open?.key === key) return this.#open.channel
    this.#drop()
    const channel = this.#deps.transport.connect({ ...endpoint, hello, role: 'broker' })
    this.#open = { key, channel }
    return channel
  }

  #drop(): void {
    const open = this.#open
    this.#open = undefined
    if (open === undefined) return
    this.#closing = Promise.all([this.#closing, open.channel.close()]).then(() => undefined)
  }
}

function keyOf({ host, port }: Endpoint, hello: Hello): string {
  return `${host}:${port}/${hello.broker?.brokerEpoch ?? ''}`
}
