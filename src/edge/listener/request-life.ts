/**
 * The context of one request on the server's side, and its end. The abort signal is made only when the
 * handler looks at it: an AbortController a request costs as much as reading a small request does.
 */
import { type BrokerHello, type Hello } from '../../core/api/hello.ts'
import { anonymous, type RequestContext } from '../../core/api/request-context.ts'

/** The facts that all requests of one caller share. */
export interface CallerFacts {
  readonly listener: string
  readonly peer: string
  /** Default: `anonymous`. */
  readonly principal?: string | undefined
  /** Absent for a call that did not introduce itself. */
  readonly hello: Pick<Hello, 'clientId' | 'broker'> | undefined
  /** The connection's holdings, which end with it. */
  readonly share?: { readonly gone: AbortSignal }
  readonly pause?: (ms: number) => void
}

/** The context that a handler gets; `abort` tells it that nobody waits any more. */
export class RequestLife implements RequestContext {
  readonly principal: string
  readonly listener: string
  readonly clientId: string
  readonly peer: string
  /** Moves on when one answer takes several operations. */
  deadlineAtMs: number
  declare readonly broker?: BrokerHello
  declare readonly pause?: (ms: number) => void
  readonly #share: CallerFacts['share']
  #isAborted = false
  #controller: AbortController | undefined

  constructor(facts: CallerFacts, deadlineAtMs: number) {
    this.principal = facts.principal ?? anonymous
    this.listener = facts.listener
    this.clientId = facts.hello?.clientId ?? ''
    this.peer = facts.peer
    this.#share = facts.share
    this.deadlineAtMs = deadlineAtMs
    if (facts.pause !== undefined) this.pause = facts.pause
    if (facts.hello?.broker !== undefined) this.broker = facts.hello.broker
  }

  /** Aborted by Cancel, by the deadline and by the loss of the connection. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#isAborted) this.#controller.abort()
    }
    return this.#controller.signal
  }

  /** Aborted when the connection is gone, however long after the answer. */
  get connection(): AbortSignal | undefined {
    return this.#share?.gone
  }

  /** Nobody waits for the answer any more. */
  abort(): void {
    this.#isAborted = true
    this.#controller?.abort()
  }
}
