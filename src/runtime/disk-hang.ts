/**
 * Whether a directory has a file operation that does not return. `node/io` detects that. Such an operation cannot
 * be cancelled, and a write may still take effect, so the directory does not fail. Work that serves several directories
 * uses `unlessHung`, so that it does not wait for this one.
 */
import { present } from '../base/assert.ts'
import { StorageFault } from '../ports/fault.ts'
import { Notifier } from './notifier.ts'

export interface HungOperation {
  readonly directory: string
  /** The name of the call, such as `sync`. */
  readonly operation: string
  readonly file: string
  readonly durationMs: number
}

export class DiskHang {
  /** Notified when the hang begins and when it ends. */
  readonly changed = new Notifier()
  #oldest: HungOperation | undefined

  isHung(): boolean {
    return this.#oldest !== undefined
  }

  /** The operation that has hung the longest. */
  oldest(): HungOperation | undefined {
    return this.#oldest
  }

  /** Passes each change on to another notifier, until `signal` aborts. */
  async relay(to: Notifier, signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.changed.wait({ signal })
      if (signal.aborted) return
      to.notify()
    }
  }

  update(oldest: HungOperation | undefined): void {
    const wasHung = this.isHung()
    this.#oldest = oldest
    if (wasHung !== this.isHung()) this.changed.notify()
  }
}

export function describeHang({ operation, file, durationMs }: HungOperation): string {
  return `${operation} of ${file} has not returned for ${Math.floor(durationMs / 1000)} s`
}

export function hangFault(hung: HungOperation): StorageFault {
  return new StorageFault('io', `${hung.directory} hangs: ${describeHang(hung)}`)
}

/**
 * Runs `work`, but rejects with a `StorageFault` as soon as one of the directories hangs. Work that has started then
 * continues when the disk returns, so it must tolerate a second run beside it.
 */
export async function unlessHung<T>(
  directories: readonly { readonly hang: DiskHang }[],
  work: () => Promise<T>,
): Promise<T> {
  const findHung = (): HungOperation | undefined =>
    directories.find(({ hang }) => hang.isHung())?.hang.oldest()
  const before = findHung()
  if (before !== undefined) throw hangFault(before)
  const running = work()
  return new Promise((resolve, reject) => {
    let isAbandoned = false
    const unsubscribe = (): void => {
      for (const { hang } of directories) hang.changed.off(abandon)
    }
    const abandon = (): void => {
      isAbandoned = true
      unsubscribe()
      reject(hangFault(present(findHung(), 'the operation that has begun to hang')))
    }
    for (const { hang } of directories) hang.changed.once(abandon)
    running.finally(unsubscribe).then(resolve, (cause: unknown) => {
      // Nothing awaits abandoned work, and a bug in it must still end the process.
      if (isAbandoned && !(cause instanceof StorageFault)) throw cause
      reject(cause instanceof Error ? cause : new Error(String(cause)))
    })
  })
}

/** Like `unlessHung`, but returns a `StorageFault` of either origin instead of rejecting with it. */
export async function tryUnlessHung<T>(
  directories: readonly { readonly hang: DiskHang }[],
  work: () => Promise<T>,
): Promise<T | StorageFault> {
  try {
    return await unlessHung(directories, work)
  } catch (cause) {
    if (cause instanceof StorageFault) return cause
    throw cause
  }
}
