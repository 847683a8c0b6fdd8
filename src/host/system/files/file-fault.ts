/** Converts Node's system errors to `StorageFault`s. */
import { StorageFault, type StorageFaultCode } from '../../../ports/fault.ts'

const codes: Readonly<Record<string, StorageFaultCode>> = {
  ENOSPC: 'no-space',
  EDQUOT: 'no-space',
  EFBIG: 'no-space',
  EMFILE: 'no-descriptors',
  ENFILE: 'no-descriptors',
  ENOMEM: 'no-memory',
  ENOBUFS: 'no-memory',
  EAGAIN: 'no-memory',
  ENOENT: 'not-found',
  ENOTDIR: 'not-found',
  EEXIST: 'exists',
  ENOTEMPTY: 'exists',
  EACCES: 'denied',
  EPERM: 'denied',
  EROFS: 'io',
  EISDIR: 'denied',
  EBADF: 'closed',
}

/** The code of a system error (`ENOSPC`, …), or '' when it has none. */
export function systemCodeOf(cause: unknown): string {
  if (!(cause instanceof Error) || !('code' in cause)) return ''
  return typeof cause.code === 'string' ? cause.code : ''
}

/** Codes that are not in the table are I/O faults. */
export function toStorageFault(cause: unknown, operation: string): StorageFault {
  if (cause instanceof StorageFault) return cause
  const message = cause instanceof Error ? cause.message : String(cause)
  return new StorageFault(codes[systemCodeOf(cause)] ?? 'io', `${operation}: ${message}`, { cause })
}

/** Runs one file operation, and turns its error into a `StorageFault`. */
export async function withStorageFault<T>(operation: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    throw toStorageFault(cause, operation)
  }
}
