/** Fault injection for a simulated disk: the k-th write, sync or read fails, either once or from then on. */
import { type StorageFaultCode } from '../../engine/ports/fault.ts'

/** The kind of operation that fails. A synced key-value batch counts as both a write and a sync. */
export type DiskOperation = 'write' | 'sync' | 'read'

/** A scheduled disk fault. */
export interface DiskFault {
  readonly on: DiskOperation
  readonly code: Extract<StorageFaultCode, 'no-space' | 'io'>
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
  readonly #counts = { write: 0, sync: 0, read: 0 }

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
      return fault.isPersistent === true
    })
    return code
  }
}
