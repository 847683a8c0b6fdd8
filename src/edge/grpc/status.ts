/**
 * Turns the gRPC status with which a call ended into a fault of the transport. Answers of the service never
 * come as a status.
 *
 * grpc-js ends a call with UNAVAILABLE whether it was sent or not, and tells the difference in `details` alone. Its version is
 * pinned, `connection.test.ts` holds each text against a real socket, and an unknown text counts as "may have been sent".
 */
import { status, type StatusObject } from '@grpc/grpc-js'
import type { Refusal } from '../../core/api/error-code.ts'
import { TransportFault } from '../../engine/ports/fault.ts'

/** Where a call went, for messages. */
export interface CallTarget {
  readonly host: string
  readonly port: number
  /** Why no encrypted connection came about, in a sentence; absent or undefined when that is not the trouble. */
  readonly distrust?: (fault: TransportFault) => string | undefined
}

/** The fault of a call that ended with this status. */
export function faultOf(
  ended: Pick<StatusObject, 'code' | 'details'>,
  target: CallTarget,
): TransportFault {
  const fault = faultOfStatus(ended, target)
  const distrust = target.distrust?.(fault)
  if (distrust === undefined) return fault
  return new TransportFault(fault.code === 'refused' ? 'untrusted' : fault.code, distrust)
}

function faultOfStatus(
  ended: Pick<StatusObject, 'code' | 'details'>,
  target: CallTarget,
): TransportFault {
  const at = `${target.host}:${target.port}`
  const details = ended.details
  if (ended.code === status.DEADLINE_EXCEEDED) {
    return new TransportFault('timeout', `${at} did not respond in time.`)
  }
  if (ended.code === status.OK) {
    return new TransportFault('disconnected', `${at} ended the stream.`)
  }
  if (ended.code === status.FAILED_PRECONDITION) {
    return new TransportFault('untrusted', `${at} rejected the connection: ${details}`)
  }
  if (ended.code !== status.UNAVAILABLE) {
    return new TransportFault('disconnected', `${at} ended the call: ${details}.`)
  }
  if (details.includes('Name resolution failed') || /ENOTFOUND|EAI_AGAIN/.test(details)) {
    return new TransportFault('unresolved', `Cannot resolve the host name ${target.host}.`)
  }
  if (details.includes('No connection established')) {
    return new TransportFault('refused', `Cannot connect to ${at}: ${reason(details)}.`)
  }
  return new TransportFault('disconnected', `The connection to ${at} was lost: ${details}.`)
}

/** The status for a caller whose login is over: it gives the connection up, and logs in on another one. */
export function overStatus({ message }: Refusal): Pick<StatusObject, 'code' | 'details'> {
  return { code: status.UNAVAILABLE, details: message }
}

/** True when the connection as a whole is of no use any more, not only the call. */
export function breaksConnection(code: status): boolean {
  return code === status.UNAVAILABLE || code === status.FAILED_PRECONDITION
}

/** The length of a frame that was too long for the peer, when the status says so. */
export function tooLongBytes(ended: Pick<StatusObject, 'code' | 'details'>): number | undefined {
  if (ended.code !== status.RESOURCE_EXHAUSTED) return undefined
  const match = /larger than max \((\d+) vs\.? (\d+)\)/.exec(ended.details)
  return match === null ? undefined : Number(match[1])
}

function reason(details: string): string {
  return /E[A-Z]{4,}/.exec(details)?.[0] ?? 'no connection'
}
