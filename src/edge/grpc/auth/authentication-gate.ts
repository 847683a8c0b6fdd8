/**
 * Queues the requests of a connection until it has authenticated, then sends them in order. After a failed
 * authentication, the next request tries again. If the session has a limited lifetime, the first request after most of
 * it has passed reauthenticates, and later requests wait for that too.
 */
import type { Outcome, Rejection } from '../../../core/api/error-code.ts'
import type { Clock } from '../../../engine/ports/clock.ts'
import type { ResponseListener } from '../../../engine/ports/transport.ts'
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
  readonly #authenticate: Authenticate
  readonly #queue: QueuedRequest[] = []
  #session: string | undefined
  #renewAtMs = 0

  constructor(clock: Clock, authenticate: Authenticate) {
    this.#clock = clock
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

  /** Calls `send` once the client has authenticated. If authentication fails, `listener` gets the error instead. */
  enqueue(timeoutMs: number, listener: ResponseListener<never>, send: () => void): void {
    this.#queue.push((failure) => {
      if (failure === undefined) send()
      else if ('fault' in failure) listener.onFault(failure.fault)
      else listener.onOutcome(failure)
    })
    if (this.#queue.length > 1) return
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
        this.#release({ fault: cause instanceof Error ? cause : new Error(String(cause)) })
      },
    )
  }

  #release(failure: Parameters<QueuedRequest>[0]): void {
    for (const resume of this.#queue.splice(0)) resume(failure)
  }
}
