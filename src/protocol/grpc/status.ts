/**
 * Converts the gRPC status of a failed call to a `TransportFault`. Application errors are sent in the response message,
 * never as a status.
 *
 * grpc-js ends a call with UNAVAILABLE whether or not it was sent, and only `details` distinguishes the two. The
 * grpc-js version is pinned, `connection.test.ts` checks each string against a real socket, and an unknown string
 * counts as "may have been sent".
 */
import { status, type StatusObject } from '@grpc/grpc-js'
import type { Rejection } from '../core/api/error-code.ts'
import { TransportFault } from '../../ports/fault.ts'

/** The destination of a call, for error messages. */
export interface CallTarget {
  readonly host: string
  readonly port: number
  /** Whether a TCP connection was established. */
  readonly wasAccepted?: () => boolean
  /** Returns the error message of a failed TLS handshake. Absent, or returns undefined, if TLS was not the cause. */
  readonly tlsFailure?: (fault: TransportFault) => string | undefined
}

export function faultOf(
  ended: Pick<StatusObject, 'code' | 'details'>,
  target: CallTarget,
): TransportFault {
  const fault = diagnosedFault(ended, target) ?? faultOfStatus(ended, target)
  const tlsFailure = target.tlsFailure?.(fault)
  if (tlsFailure === undefined) return fault
  return new TransportFault(fault.code === 'refused' ? 'untrusted' : fault.code, tlsFailure)
}

/** The status details for a SASL session that was created on another connection, or was evicted. */
export const unknownSessionDetails =
  'The SASL session has expired, or belongs to another connection. If a proxy spreads calls over several connections, as nginx does with grpc_pass, make it forward TCP instead'

/** Starts the status details of a call that was not handled because its connection is over a limit. */
export const connectionLimitPrefix = 'The broker is at a connection limit'

const noUpstream =
  'it cannot reach the broker: check the broker and the upstream address of the proxy'

/** A node never responds with an HTTP error, so it comes from a proxy. */
const proxyErrors: Readonly<Record<string, string>> = {
  413: 'it limits the size of a stream: remove the limit (nginx: client_max_body_size 0)',
  502: noUpstream,
  503: noUpstream,
  504: 'it timed out waiting for the broker: check the broker and the timeouts of the proxy',
}

/** Explains the failures in which the address is right: those of a proxy, and of a broker at its limit. */
function diagnosedFault(
  { code, details }: Pick<StatusObject, 'code' | 'details'>,
  { host, port, wasAccepted }: CallTarget,
): TransportFault | undefined {
  const fault = (kind: TransportFault['code'], text: string): TransportFault =>
    new TransportFault(kind, `${host}:${port} ${text}.`, { isDiagnosed: true })
  const httpStatus = /^Received HTTP status code (\d+)/.exec(details)?.[1]
  if (httpStatus !== undefined && httpStatus !== '200') {
    const why =
      proxyErrors[httpStatus] ?? 'it does not forward the call: check its routes and access rules'
    return fault(
      'disconnected',
      `is a proxy that responded with HTTP ${httpStatus}, because ${why}`,
    )
  }
  if (/^(no healthy upstream|upstream connect error)/.test(details))
    return fault('disconnected', `is a proxy that reports "${details}", because ${noUpstream}`)
  if (details.startsWith('Received RST_STREAM') && !breaksConnection({ code, details }))
    return fault(
      'disconnected',
      `ended the call: ${details}. If it is a proxy, it lost the broker, or limits the size or duration of a stream (nginx: client_max_body_size, grpc_read_timeout)`,
    )
  if (details === unknownSessionDetails) return fault('disconnected', `ended the call: ${details}`)
  if (details.startsWith(connectionLimitPrefix))
    return fault('refused', `rejected the connection: ${details}`)
  if (!details.includes('No connection established') || wasAccepted?.() !== true) return undefined
  return details.includes('ECONNREFUSED')
    ? undefined
    : fault(
        'refused',
        'accepted the connection and closed it. It is a broker at a connection limit or quota (see connection-rejected in its log), a proxy that cannot reach the broker, or no gRPC server',
      )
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
