/**
 * The SDK's only error class, and conversions to and from it. Applications match on `code`, never on the message.
 * `outcome` says whether the request had no effect (`refused`) or may have had one (`unknown`). `isRetriable` says
 * whether the same call may succeed later.
 */
import {
  isRetriable,
  outcomeOf,
  reject,
  type ErrorCode,
  type Rejection,
} from '../protocol/core/api/error-code.ts'
import { faultOutcome, TransportFault } from '../ports/fault.ts'

/** Error codes that the SDK raises itself, without a response from the cluster. */
export type ClientErrorCode = keyof typeof clientCodes

/** Every code a `SluiceError` can carry: the cluster's and the SDK's own. */
export type SluiceErrorCode = ErrorCode | ClientErrorCode

/** Optional details of a `SluiceError`. */
export interface SluiceErrorDetails {
  /** Default: determined by the code; `refused` for the SDK's own codes. */
  readonly outcome?: 'refused' | 'unknown'
  /** Default: determined by the code; for the SDK's own codes, true if the error is transient. */
  readonly isRetriable?: boolean
  /** The underlying error. Default: none. */
  readonly cause?: unknown
}

/** The error with which every call of the SDK rejects. */
export class SluiceError extends Error {
  /** Always `SluiceError`. */
  override readonly name = 'SluiceError'
  /** Identifies the error. Match on this, not on the message. */
  readonly code: SluiceErrorCode
  /** Whether the same call may succeed later. */
  readonly isRetriable: boolean
  /** `refused`: the operation had no effect. `unknown`: it may have taken effect, or still may. */
  readonly outcome: 'refused' | 'unknown'

  constructor(code: SluiceErrorCode, message: string, details: SluiceErrorDetails = {}) {
    super(message, details.cause === undefined ? {} : { cause: details.cause })
    this.code = code
    this.isRetriable = details.isRetriable ?? isRetriableCode(code)
    this.outcome = details.outcome ?? (isClientCode(code) ? 'refused' : outcomeOf(code))
  }
}

/** Whether each code is retriable. The comment on a code is its entry in the error reference. */
export const clientCodes = {
  /** The call did not finish within its timeout. */
  TIMED_OUT: true,
  /** The call's `signal` was aborted. */
  CANCELLED: false,
  /** The client, producer or consumer is closed. */
  CLOSED: false,
  /** No broker could be reached. `sluice doctor connect HOST:PORT` finds the cause. */
  BROKER_UNREACHABLE: true,
  /** The producer's buffer is full and more than `waitingCountMax` sends are waiting. Await your sends to apply backpressure. */
  BUFFER_FULL: true,
  /** An argument or option is invalid. The message names it. */
  INVALID_ARGUMENT: false,
  /** A serde or its validator rejected a key or value that was to be sent. */
  SERIALIZATION_FAILED: false,
  /** A serde or its validator could not read the key or value of a record. */
  DESERIALIZATION_FAILED: false,
  /** A record's handler failed on its last attempt. Its error is the `cause`. */
  HANDLER_FAILED: false,
  /** A handler ran for longer than `handlerTimeoutMs`. It is retriable if the client was waiting for the cluster. */
  HANDLER_TIMED_OUT: false,
  /** A job's `ttlMs` elapsed before an attempt could start. */
  JOB_EXPIRED: false,
  /** The worker of an attempt crashed or was unresponsive, and lost the job's lock. The handler may have run. */
  JOB_STALLED: false,
  /** The job was cancelled or purged. It is also the `reason` of its handler's `signal`. */
  JOB_CANCELLED: false,
  /** The job whose result was awaited is dead. The message has its last error. */
  JOB_FAILED: false,
  /** The queue has no job with this ID, or no longer knows how it ended. */
  JOB_NOT_FOUND: false,
  /** The job has finished, but its status and result were evicted at the memory limit. Do not add it again. */
  JOB_STATUS_EVICTED: false,
  /** A query asked a Streams store for windows that are past its `retentionMs`. Their results are no longer known. */
  WINDOW_EXPIRED: false,
  /** A PostgreSQL connector cannot continue until an operator acts. The message has the SQL or the command. */
  CONNECTOR_FAILED: false,
  /** PostgreSQL is unreachable, restarting or busy. A running connector retries this itself. */
  DATABASE_UNAVAILABLE: true,
} satisfies Readonly<Record<string, boolean>>

function isClientCode(code: SluiceErrorCode): code is ClientErrorCode {
  return Object.hasOwn(clientCodes, code)
}

function isRetriableCode(code: SluiceErrorCode): boolean {
  return isClientCode(code) ? clientCodes[code] : isRetriable(code)
}

/** Converts an error response to a `SluiceError`. */
export function errorOfRejection({ code, message }: Rejection): SluiceError {
  return new SluiceError(code, message)
}

/**
 * Converts any failure of a request to the error that the application sees. Transport faults map to SDK error codes.
 */
export function sluiceErrorOf(cause: unknown, what: string): SluiceError {
  if (cause instanceof SluiceError) return cause
  if (cause instanceof TransportFault) {
    const outcome = faultOutcome(cause)
    const code = cause.code === 'cancelled' ? 'CANCELLED' : 'BROKER_UNREACHABLE'
    return new SluiceError(code, `${what}: ${cause.message}`, { outcome, cause })
  }
  const text = cause instanceof Error ? cause.message : String(cause)
  return new SluiceError('UNKNOWN_SERVER_ERROR', `${what}: ${text}`, { cause })
}

/** Converts a thrown error to an error response, for a client that runs inside a node. */
export function rejectionOf(cause: unknown, what: string): Rejection {
  const { code, message } = sluiceErrorOf(cause, what)
  return reject(
    isClientCode(code) ? (protocolCodes[code] ?? 'UNKNOWN_SERVER_ERROR') : code,
    message,
  )
}

const protocolCodes: Readonly<Partial<Record<ClientErrorCode, ErrorCode>>> = {
  TIMED_OUT: 'REQUEST_TIMED_OUT',
  CANCELLED: 'REQUEST_TIMED_OUT',
  CLOSED: 'NOT_READY',
  BROKER_UNREACHABLE: 'BROKER_NOT_AVAILABLE',
}

/**
 * The error of a call that failed after it accepted some records. Those may still be written, so the outcome is
 * unknown.
 */
export function partiallyAcceptedError(cause: unknown, acceptedCount: number): SluiceError {
  const error = sluiceErrorOf(cause, 'sending')
  if (error.outcome === 'unknown') return error
  const message = `${error.message}; ${acceptedCount} earlier records of the call were accepted`
  const { code, isRetriable } = error
  return new SluiceError(code, message, { outcome: 'unknown', isRetriable, cause: error })
}

/** The error of a call that accepted some of its records and rejected the others. */
export function partiallyRejectedError(
  error: SluiceError,
  { count, rejectedCount }: { readonly count: number; readonly rejectedCount: number },
): SluiceError {
  const message = `${rejectedCount} records of the call were rejected, and the other ${count} accepted. First error: ${error.message}`
  const { code, isRetriable } = error
  return new SluiceError(code, message, { outcome: 'unknown', isRetriable, cause: error })
}

/** Whether the error means that `close` or an abort signal interrupted a wait. */
export function isCancelledOrClosed(cause: unknown): boolean {
  return cause instanceof SluiceError && (cause.code === 'CANCELLED' || cause.code === 'CLOSED')
}
