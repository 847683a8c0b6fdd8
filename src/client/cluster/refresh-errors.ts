/** Turns the failures of a metadata refresh at each address into the error that the application sees. */
import { isRetriable, type Outcome, outcomeOf } from '../../protocol/core/api/error-code.ts'
import { type Address, addressText } from '../core/address.ts'
import { isSilence, TransportFault } from '../../ports/fault.ts'
import { errorOfRejection, SluiceError } from '../errors.ts'

/** Returns the error of a response that no retry can change, such as an authentication failure. */
export function fatalErrorOf(outcome: Outcome<unknown>): SluiceError | undefined {
  if (outcome.ok || isRetriable(outcome.code) || outcomeOf(outcome.code) === 'unknown')
    return undefined
  return errorOfRejection(outcome)
}

/** A broker that responded but is not ready says more than the addresses that are down. */
export function unreachableError(
  addresses: readonly Address[],
  failures: {
    readonly notReady: string | undefined
    readonly lastFailure: string | undefined
    readonly cause: unknown
  },
): SluiceError {
  const { notReady, lastFailure = 'no address', cause } = failures
  const where = `${addresses.map(addressText).join(', ')} (${(notReady ?? lastFailure).replace(/\.$/, '')})`
  if (notReady !== undefined) {
    const message = `no broker is ready at ${where}: try again shortly, or read /readyz on the HTTP port of its node`
    return new SluiceError('BROKER_UNREACHABLE', message)
  }
  if (isDiagnosed(cause))
    return new SluiceError('BROKER_UNREACHABLE', `no broker responded at ${where}`, { cause })
  const advice = isTlsFailure(cause)
    ? 'check the TLS options, such as --tls-ca FILE on the command line or tls: { ca } in the SDK'
    : isSilence(cause)
      ? 'check the address, the network, and whether the brokers are overloaded'
      : 'check the address, or start a cluster: npx sluice cluster up'
  const message = `no broker responded at ${where}: ${advice}`
  return new SluiceError('BROKER_UNREACHABLE', message, { cause })
}

export function isDiagnosed(cause: unknown): boolean {
  return cause instanceof TransportFault && cause.isDiagnosed
}

/** True if a server is listening, but TLS is missing or its handshake failed. */
export function isTlsFailure(cause: unknown): boolean {
  return cause instanceof TransportFault && cause.code === 'untrusted'
}
