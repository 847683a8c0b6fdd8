/**
 * Queues the requests of a connection until it has authenticated, then sends them in order. After a failed
 * authentication, the next request tries again. If the session has a limited lifetime, the first request after most of
 * it has passed reauthenticates, and later requests wait for that too.
 */
import type { Outcome, Rejection } from '../../core/api/error-code.ts'
import type { Clock } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import type { RequestOptions, ResponseListener } from '../../../ports/transport.ts'
import { backgroundOf } from '../../../runtime/background.ts'
import { unaryTimeoutMsMax } from '../limits.ts'
import type { ClientSession } from './client-authenticator.ts'

/** Sends a queued request, or fails it with the authentication error. */
type QueuedRequest = (failure: Rejection | { readonly fault: Error } | undefined) => void

/** Authenticates within the timeout, or renews the given session. */
type Authenticate = (
  timeoutMs: number,
  session: string | undefined,
) => Promise<Outcome<ClientSession>>

/**
 * The client reauthenticates after this fraction of the session lifetime. The remainder is a margin for in-flight
 * requests.
 */
const renewalFraction = 0.8

export class AuthenticationGate {
  readonly #clock: Clock
  readonly #timedOut: () => TransportFault
  readonly #authenticate: Authenticate
  readonly #queue = new Set<QueuedRequest>()
  #isAuthenticating = false
  #session: string | undefined
  #renewAtMs = 0

  constructor(clock: Clock, timedOut: () => TransportFault, authenticate: Authenticate) {
    this.#clock = clock
    this.#timedOut = timedOut
    this.#authenticate = authenticate
  }

  /** True if requests can be sent without authenticating first. */
  get isOpen(): boolean {
    return this.#session !== undefined && this.#clock.nowMs() < this.#renewAtMs
  }

  /** The session ID on this connection, or undefined before the first successful authentication. */
  get session(): string | undefined {
    return this.#session
  }

  /**
   * Calls `send` with the rest of the timeout once the client has authenticated. If authentication fails or takes too
   * long, `listener` gets the error instead.
   */
  enqueue(
    { timeoutMs, signal }: RequestOptions,
    listener: ResponseListener<never>,
    send: (timeoutMs: number) => void,
  ): void {
    const deadlineAtMs = this.#clock.nowMs() + timeoutMs
    const resume: QueuedRequest = (failure) => {
      if (!this.#queue.delete(resume)) return
      timer.cancel()
      signal?.removeEventListener('abort', abort)
      if (failure === undefined) send(Math.max(1, Math.ceil(deadlineAtMs - this.#clock.nowMs())))
      else if ('fault' in failure) listener.onFault(failure.fault)
      else listener.onOutcome(failure)
    }
    const abort = (): void => {
      resume({ fault: new TransportFault('cancelled', 'The request was cancelled.') })
    }
    const timer = backgroundOf(this.#clock).after(Math.min(timeoutMs, unaryTimeoutMsMax), () => {
      resume({ fault: this.#timedOut() })
    })
    signal?.addEventListener('abort', abort)
    this.#queue.add(resume)
    if (!this.#isAuthenticating) this.#start(timeoutMs, resume)
  }

  /** Authenticates within the timeout of `first`. */
  #start(timeoutMs: number, first: QueuedRequest): void {
    this.#isAuthenticating = true
    const startedAtMs = this.#clock.nowMs()
    this.#authenticate(timeoutMs, this.#session).then(
      (outcome) => {
        if (outcome.ok) {
          const { session, lifetimeMs } = outcome.value
          this.#session = session
          this.#renewAtMs = lifetimeMs === 0 ? Infinity : startedAtMs + lifetimeMs * renewalFraction
        }
        this.#release(outcome.ok ? undefined : outcome)
      },
      (cause: unknown) => {
        const fault = cause instanceof Error ? cause : new Error(String(cause))
        if (fault instanceof TransportFault && fault.code === 'timeout') {
          first({ fault })
          // The others were never sent, so their callers may retry them with the time that they have left.
          this.#release({ fault: new TransportFault('unreachable', fault.message, { cause }) })
        } else this.#release({ fault })
      },
    )
  }

  #release(failure: Parameters<QueuedRequest>[0]): void {
    this.#isAuthenticating = false
    for (const resume of [...this.#queue]) resume(failure)
  }
}
