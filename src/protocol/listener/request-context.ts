/**
 * The server-side context of one request: the caller's identity, the deadline and cancellation. The abort signal is
 * created on first access, because an AbortController costs as much as decoding a small request.
 */
import { AbortFlag } from '../core/api/abort-flag.ts'
import { type BrokerHello, type Hello } from '../core/api/hello.ts'
import { type AbortSource, anonymous, type RequestContext } from '../core/api/request-context.ts'

/** The information that all requests of one caller share. */
export interface CallerInfo {
  readonly listener: string
  readonly peer: string
  /** Default: `anonymous`. */
  readonly principal?: string | undefined
  /** Absent for a call that sent no Hello. */
  readonly hello: Pick<Hello, 'clientId' | 'broker'> | undefined
  /** The connection's memory account, whose signal aborts when the connection closes. */
  readonly memory?: { readonly closedSignal: AbortSignal }
  readonly pause?: (ms: number) => void
}

/** The context that a handler receives. */
export class ServerRequestContext implements RequestContext {
  readonly principal: string
  readonly listener: string
  readonly clientId: string
  readonly peer: string
  /** Reset for each operation when one Kafka request needs several. */
  deadlineAtMs: number
  declare readonly broker?: BrokerHello
  declare readonly throttle?: (ms: number) => void
  readonly #memory: CallerInfo['memory']
  #isAborted = false
  #controller: AbortController | undefined
  #flag: AbortFlag | undefined

  constructor(caller: CallerInfo, deadlineAtMs: number) {
    this.principal = caller.principal ?? anonymous
    this.listener = caller.listener
    this.clientId = caller.hello?.clientId ?? ''
    this.peer = caller.peer
    this.#memory = caller.memory
    this.deadlineAtMs = deadlineAtMs
    if (caller.pause !== undefined) this.throttle = caller.pause
    if (caller.hello?.broker !== undefined) this.broker = caller.hello.broker
  }

  /** Aborted by Cancel, by the deadline and by the loss of the connection. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#isAborted) this.#controller.abort()
    }
    return this.#controller.signal
  }

  get abortSource(): AbortSource {
    this.#flag ??= new AbortFlag()
    if (this.#isAborted) this.#flag.abort()
    return this.#flag
  }

  /** Aborted when the connection closes, even long after the response was sent. */
  get connection(): AbortSignal | undefined {
    return this.#memory?.closedSignal
  }

  /** Signals to the handler that the caller is no longer waiting for the response. */
  abort(): void {
    this.#isAborted = true
    this.#controller?.abort()
    this.#flag?.abort()
  }
}
