/**
 * Translates LevelDB errors into `StorageFault`s, so that the storage engine can distinguish a full disk from
 * corruption and from other I/O errors.
 */
import { StorageFault, type StorageFaultCode } from '../../ports/fault.ts'

const codes: Readonly<Record<string, StorageFaultCode>> = {
  LEVEL_LOCKED: 'locked',
  LEVEL_CORRUPTION: 'corrupt',
  LEVEL_ITERATOR_NOT_OPEN: 'closed',
  LEVEL_BATCH_NOT_OPEN: 'closed',
}

const noSpacePattern = /no space left|quota exceeded|file too large/i
const noDescriptorsPattern = /too many open files|file table overflow|no file descriptors/i
const noMemoryPattern = /cannot allocate memory|out of memory|not enough memory|no buffer space/i
const deniedPattern = /permission denied|read-only file system|operation not permitted/i

/**
 * Wraps a LevelDB error. Shortages and permission errors are recognized by their message. Otherwise the first error in
 * the cause chain that has a known code decides. A database that its owner has closed yields `closed`.
 */
export function toStorageFault(cause: unknown, operation: string): StorageFault {
  if (cause instanceof StorageFault) return cause
  const chain = causesOf(cause)
  const message = chain.map((error) => error.message).join(': ')
  return new StorageFault(codeOf(chain, message), `${operation}: ${message}`, { cause })
}

/** Runs one database operation, and turns its error into a `StorageFault`. */
export async function withStorageFault<T>(operation: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (cause) {
    throw toStorageFault(cause, operation)
  }
}

function codeOf(chain: readonly Error[], message: string): StorageFaultCode {
  if (noSpacePattern.test(message)) return 'no-space'
  if (noDescriptorsPattern.test(message)) return 'no-descriptors'
  if (noMemoryPattern.test(message)) return 'no-memory'
  if (deniedPattern.test(message)) return 'denied'
  for (const error of chain) {
    const code = 'code' in error && typeof error.code === 'string' ? codes[error.code] : undefined
    if (code !== undefined) return code
  }
  const [first] = chain
  const isClosed =
    first !== undefined &&
    'code' in first &&
    first.code === 'LEVEL_DATABASE_NOT_OPEN' &&
    chain.length === 1
  return isClosed ? 'closed' : 'io'
}

function causesOf(cause: unknown): readonly Error[] {
  if (!(cause instanceof Error)) return [new Error(String(cause))]
  return cause.cause === undefined ? [cause] : [cause, ...causesOf(cause.cause)]
}
