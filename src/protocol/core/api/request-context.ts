/**
 * The context of a request: its principal, listener and deadline. Handlers receive it with the request, and never see
 * the wire protocol.
 */
import { type BrokerHello } from './hello.ts'

/** Kafka's principal for a caller that presented neither credentials nor a client certificate. */
export const anonymous = 'User:ANONYMOUS'

/**
 * The principal of a node's requests to itself. It cannot be impersonated, because every authenticated principal starts
 * with `User:`.
 */
export const localNodePrincipal = 'Node:own'

/** The part of an `AbortSignal` that a wait needs. */
export interface AbortSource {
  readonly aborted: boolean
  readonly addEventListener: (type: 'abort', listener: () => void) => void
  readonly removeEventListener: (type: 'abort', listener: () => void) => void
}

export interface RequestContext {
  /** `User:` followed by the authenticated name, or `anonymous`. */
  readonly principal: string
  readonly listener: string
  readonly clientId: string
  /** The peer's address, for logging. */
  readonly peer: string
  /** On the node's monotonic clock. After this time the caller no longer waits for the response. */
  readonly deadlineAtMs: number
  /**
   * Aborted by a Cancel message or a disconnect. Absent if the request cannot be canceled. It may be a getter, which
   * `{ ...context }` does not copy.
   */
  readonly signal?: AbortSignal
  /** Aborts together with `signal`. A handler that uses only this saves the server from creating an `AbortSignal`. */
  readonly abortSource?: AbortSource
  /** Aborted when the request's connection closes. Absent if the transport cannot detect that. */
  readonly connection?: AbortSignal | undefined
  /** Instructs the client to send nothing for `ms`. Absent if the protocol does not support client-side throttling. */
  readonly throttle?: (ms: number) => void
  /** Called for each topic that the request creates automatically. Absent if auditing is disabled. */
  readonly onTopicCreated?: ((name: string) => void) | undefined
  /** Set if the stream's Hello identified the caller as a broker. */
  readonly broker?: BrokerHello
}

/** The cheapest way to learn that a request was canceled. Undefined if it cannot be. */
export function abortSourceOf(context: RequestContext): AbortSource | undefined {
  return context.abortSource ?? context.signal
}
