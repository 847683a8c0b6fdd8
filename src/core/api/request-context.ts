/**
 * The caller of a request, its listener and its deadline. Handlers get this and the request, and see nothing
 * of the wire.
 */
import { type BrokerHello } from './hello.ts'

/** The principal of a caller that has shown neither a login nor a certificate, in Kafka's words. */
export const anonymous = 'User:ANONYMOUS'

/** The principal of a node that asks itself. Nobody else has it: logins and certificates give names that begin with `User:`. */
export const ownNode = 'Node:own'

/** Travels with every request. */
export interface RequestContext {
  /** On whose behalf this is asked: `User:` and a name, `anonymous` without one. */
  readonly principal: string
  readonly listener: string
  readonly clientId: string
  /** Address of the peer, for logs. */
  readonly peer: string
  /** On the monotonic clock of the node: after it nobody waits for the answer. */
  readonly deadlineAtMs: number
  /** Aborted by Cancel and by the loss of the connection; absent where nobody can cancel. */
  readonly signal?: AbortSignal
  /** Aborted when the connection is gone over which the request came; absent where nobody knows. */
  readonly connection?: AbortSignal | undefined
  /** Tells the client to send nothing for so many ms; absent where the protocol has no way to say it. */
  readonly pause?: (ms: number) => void
  /** Called for each topic that is made because the caller uses it; absent where no audit is kept. */
  readonly onTopicMade?: ((name: string) => void) | undefined
  /** Set when the stream's Hello named a broker. */
  readonly broker?: BrokerHello
}
