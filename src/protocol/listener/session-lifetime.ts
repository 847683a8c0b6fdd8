/** Computes the lifetime of a SASL session (KIP-368), for both the gRPC and the Kafka server. */
import type { SaslStep } from '../../ports/security/authenticator.ts'

/**
 * Returns the shorter of the credential's validity and the listener's limit. In both the limit and the result, 0 means
 * that the session lasts as long as the connection.
 */
export function sessionLifetimeMs({ validMs = Infinity }: SaslStep, loginMsMax: number): number {
  const ms = Math.min(validMs, loginMsMax === 0 ? Infinity : loginMsMax)
  return ms === Infinity ? 0 : ms
}
