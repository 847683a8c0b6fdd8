/**
 * Converts the gRPC status of a failed call to a `TransportFault`. Application errors are sent in the response message,
 * never as a status.
 *
 * grpc-js ends a call with UNAVAILABLE whether or not it was sent, and only `details` distinguishes the two. The
 * grpc-js version is pinned, `connection.test.ts` checks each string against a real socket, and an unknown string
 * counts as "may have been sent".
 */
import { status, type StatusObject } from '@grpc/grpc-js'
import type { Rejection } from '../../core/api/error-code.ts'
import { TransportFault } from '../../engine/ports/fault.ts'

/** The destination of a call, for error messages. */
export interface CallTarget {
  readonly host: string
  readonly port: number
  /** Returns the error message of a failed TLS handshake. Absent, or returns undefined, if TLS was not the cause. */
  readonly tlsFailure?: (fault: TransportFault) => string | undefined
}

export function faultOf(
  ended: Pick<StatusObject, 'code' | 'details'>,
  target: CallTarget,
): TransportFault {
  const fault = faultOfStatus(ended, target)
  const tlsFailure = target.tlsFailure?.(fault)
  if (tlsFailure === undefined) return fault
  return new TransportFault(fault.code === 'refused' ? 'untrusted' : fault.code, tlsFailure)
}

function faultOfStatus(
  ended: Pick<StatusObject, 'code' | 'details'>,
  target: CallTarget,
): TransportFault {
  const address = `${target.host}:${target.port}`
  const details = ended.details
  if (ended.code === status.DEADLINE_EXCEEDED) {
    return new TransportFault('timeout', `${address} did not respond in time.`)
  }
  if (ended.code === status.OK) {
    return new TransportFault('disconnected', `${address} ended the stream.`)
  }
  if (ended.code === status.FAILED_PRECONDITION) {
    return new TransportFault('untrusted', `${address} rejected the connection: ${details}`)
  }
  if (ended.code !== status.UNAVAILABLE) {
    return new TransportFault('disconnected', `${address} ended the call: ${details}.`)
  }
  if (details.includes('Name resolution failed') || /ENOTFOUND|EAI_AGAIN/.test(details)) {
    return new TransportFault('unresolved', `Cannot resolve the host name ${target.host}.`)
  }
  if (details.includes('No connection established')) {
    return new TransportFault('refused', `Cannot connect to ${address}: ${errorCodeIn(details)}.`)
  }
  return new TransportFault('disconnected', `The connection to ${address} was lost: ${details}.`)
}

/**
 * The status for a client whose SASL session has expired. The client drops the connection and authenticates on a new
 * one.
 */
export function sessionExpiredStatus({
  message,
}: Rejection): Pick<StatusObject, 'code' | 'details'> {
  return { code: status.UNAVAILABLE, details: message }
}

/**
 * Returns true if the status makes the entire connection unusable, not just the call. grpc-js keeps a connection after
 * an error of the local HTTP/2 session, although every later call fails too once the session has no stream IDs left.
 */
export function breaksConnection({
  code,
  details,
}: Pick<StatusObject, 'code' | 'details'>): boolean {
  if (code === status.INTERNAL) return details.includes('internal client error')
  return code === status.UNAVAILABLE || code === status.FAILED_PRECONDITION
}

/** Returns the frame length if the status says that a frame exceeded the peer's size limit. */
export function oversizedFrameBytes(
  ended: Pick<StatusObject, 'code' | 'details'>,
): number | undefined {
  if (ended.code !== status.RESOURCE_EXHAUSTED) return undefined
  const match = /larger than max \((\d+) vs\.? (\d+)\)/.exec(ended.details)
  return match === null ? undefined : Number(match[1])
}

function errorCodeIn(details: string): string {
  return /E[A-Z]{4,}/.exec(details)?.[0] ?? 'no connection'
}
