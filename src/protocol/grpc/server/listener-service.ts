/**
 * The per-listener state that every gRPC call uses, in addition to the state that is shared with the Kafka protocol.
 */
import type { ListenerService } from '../../listener/dispatch.ts'
import type { ConnectionMemory } from '../../listener/memory-pool.ts'
import type { SaslSessions } from '../auth/sasl-sessions.ts'

export interface GrpcListenerService extends ListenerService {
  /** Gives the peer's connection large flow control windows until the returned function is called. */
  readonly widen: (peer: string) => () => void
  /** Returns the memory account of the peer's connection. */
  readonly memoryOf: (peer: string) => ConnectionMemory
  /** Resolves the principal of a call. */
  readonly saslSessions: SaslSessions
}
