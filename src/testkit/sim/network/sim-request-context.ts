/** The context of a simulated request. As in a real context, the signals are getters, so a spread does not copy them. */
import { type BrokerHello, type Hello } from '../../../protocol/core/api/hello.ts'
import { anonymous, type RequestContext } from '../../../protocol/core/api/request-context.ts'

export class SimRequestContext implements RequestContext {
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
