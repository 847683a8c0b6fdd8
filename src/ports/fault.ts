/**
 * The I/O faults that ports throw. Only the owner of a mailbox, a retry loop or a request catches them. All other code
 * lets them propagate.
 */

/**
 * Why a storage operation failed. `no-space` is ENOSPC, `no-descriptors` is EMFILE or ENFILE, `no-memory` is ENOMEM, and
 * `io` is EIO or an unknown error. `too-large` means that
 * compressed data would exceed the size limit when decompressed, and `no-codec` that this host lacks its codec.
 */
export type StorageFaultCode =
  | 'no-space'
  | 'no-descriptors'
  | 'no-memory'
  | 'io'
  | 'not-found'
  | 'exists'
  | 'corrupt'
  | 'too-large'
  | 'no-codec'
  | 'locked'
  | 'denied'
  | 'poisoned'
  | 'closed'

/** A disk, file or key-value operation failed. A failed write may or may not have taken effect. */
export class StorageFault extends Error {
  override readonly name = 'StorageFault'
  readonly code: StorageFaultCode

  constructor(code: StorageFaultCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** True if the process or its host ran out of a resource. Such a fault says nothing about the stored data. */
export function isShortage({ code }: Pick<StorageFault, 'code'>): boolean {
  return code === 'no-descriptors' || code === 'no-memory'
}

/**
 * Why a request got no response.
 *
 * The request certainly had no effect:
 * - `refused`: no process is listening at the address.
 * - `unresolved`: the host name does not resolve.
 * - `unreachable`: the connection did not open or authenticate in time, or the host name got another address meanwhile.
 * - `untrusted`: only one side uses TLS, or a certificate is not trusted.
 * - `rejected`: the peer rejected the Hello.
 * - `overloaded`: the local send queue is full.
 *
 * The request may have taken effect: `disconnected`, `timeout`, `cancelled`, and `closed` (this side closed the
 * channel).
 */
export type TransportFaultCode =
  | 'refused'
  | 'unresolved'
  | 'unreachable'
  | 'untrusted'
  | 'rejected'
  | 'overloaded'
  | 'disconnected'
  | 'timeout'
  | 'cancelled'
  | 'closed'

/** A request could not be delivered, or its response did not arrive. */
export class TransportFault extends Error {
  override readonly name = 'TransportFault'
  readonly code: TransportFaultCode
  /** The peer was reached, and the message says what to do. Advice to check the address would mislead. */
  readonly isDiagnosed: boolean

  constructor(
    code: TransportFaultCode,
    message: string,
    options?: { readonly cause?: unknown; readonly isDiagnosed?: boolean },
  ) {
    super(message, options)
    this.isDiagnosed = options?.isDiagnosed ?? false
    this.code = code
  }
}

/** True if the peer did not respond in time. Unlike a refusal, that does not show that it is down. */
export function isSilence(cause: unknown): boolean {
  return cause instanceof TransportFault && ['timeout', 'unreachable'].includes(cause.code)
}

/**
 * Whether a request that failed with this fault certainly had no effect (`refused`) or may have had one (`unknown`).
 */
export function faultOutcome(fault: TransportFault): 'refused' | 'unknown' {
  switch (fault.code) {
    case 'refused':
    case 'unresolved':
    case 'unreachable':
    case 'untrusted':
    case 'rejected':
    case 'overloaded':
      return 'refused'
    case 'closed':
    case 'disconnected':
    case 'timeout':
    case 'cancelled':
      return 'unknown'
  }
}

/** An object store failed, denied the request, or returned unusable data. */
export class ObjectStoreFault extends Error {
  override readonly name = 'ObjectStoreFault'
  /**
   * Only `failed` is retriable. `unusable` means that the store or its URL is unusable. `damaged` means that the store
   * works, but one object is missing, truncated or corrupt.
   */
  readonly code: 'failed' | 'unusable' | 'damaged'
  /** The cause is probably a wrong address or a missing permission, which waiting does not fix. */
  readonly needsOperator: boolean

  constructor(message: string, code: ObjectStoreFault['code'] = 'failed', needsOperator = false) {
    super(message)
    this.code = code
    this.needsOperator = needsOperator
  }
}
