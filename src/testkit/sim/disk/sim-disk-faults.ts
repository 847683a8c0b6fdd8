/** Fault injection for a simulated disk: the k-th operation of a kind fails, either once or from then on. */
import { StorageFault } from '../../../ports/fault.ts'

const anyCall = ['io', 'no-memory', 'denied'] as const

/**
 * The faults of each kind of operation. `open` is every call that needs a new descriptor, and `name` a rename, removal
 * or truncation. A durable write and a synced key-value batch count as both a write and a sync.
 */
export const diskFaultCodes = {
  write: [...anyCall, 'no-space'],
  sync: [...anyCall, 'no-space'],
  read: anyCall,
  open: [...anyCall, 'no-space', 'no-descriptors'],
  name: [...anyCall, 'no-space'],
} as const

export type DiskOperation = keyof typeof diskFaultCodes

/** A scheduled disk fault. */
export interface DiskFault {
  readonly on: DiskOperation
  readonly code: (typeof diskFaultCodes)[DiskOperation][number]
  /** Number of matching operations that succeed before the fault. */
  readonly afterCount: number
  /** Whether all later operations also fail, until `clear` is called. Default: false. */
  readonly isPersistent?: boolean
  /** Restricts the fault to paths with this prefix. Default: all paths. */
  readonly pathPrefix?: string
}

/** Counts the operations of a disk and decides which of them fail. */
export class DiskFaults {
  #pending: { readonly fault: DiskFault; remainingCount: number }[] = []
  readonly #counts = { write: 0, sync: 0, read: 0, open: 0, name: 0 }
  #failedCount = 0

  /** Returns the number of operations that injected faults have failed so far. */
  failedCount(): number {
    return this.#failedCount
  }

  /** Returns the number of operations of this kind so far. */
  count(operation: DiskOperation): number {
    return this.#counts[operation]
  }

  inject(fault: DiskFault): void {
    this.#pending.push({ fault, remainingCount: fault.afterCount })
  }

  /** Cancels all scheduled faults. */
  clear(): void {
    this.#pending = []
  }

  cancel(fault: DiskFault): void {
    this.#pending = this.#pending.filter((entry) => entry.fault !== fault)
  }

  /** Like `check`, but throws the fault. */
  throwIfDue(operation: DiskOperation, path: string): void {
    const code = this.check(operation, path)
    if (code !== undefined)
      throw new StorageFault(code, `injected ${code} on ${operation} of ${path}`)
  }

  /** Counts one operation. Returns the code with which it fails, or undefined if it succeeds. */
  check(operation: DiskOperation, path: string): DiskFault['code'] | undefined {
    this.#counts[operation] += 1
    let code: DiskFault['code'] | undefined
    this.#pending = this.#pending.filter((entry) => {
      const { fault } = entry
      if (fault.on !== operation || !path.startsWith(fault.pathPrefix ?? '')) return true
      if (entry.remainingCount > 0) {
        entry.remainingCount -= 1
        return true
      }
      code = fault.code
      this.#failedCount += 1
      return fault.isPersistent === true
    })
    return code
  }
}
