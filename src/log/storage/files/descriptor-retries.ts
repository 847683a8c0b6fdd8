/**
 * Retries the file operations of a directory that fail because the process has no free descriptor. Such a call has had no
 * effect, so unlike a failed write or sync it can be repeated.
 */
import { type Clock } from '../../../ports/clock.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type FileStore } from '../../../ports/file-store.ts'
import { sleep } from '../../../runtime/sleep.ts'

const pausesMs = [1, 10, 100, 400, 1000]

export interface DescriptorRetryDeps {
  readonly clock: Clock
  /** Ends the retries. */
  readonly signal: AbortSignal
  /** Starts closing the files that are open only as a cache. */
  readonly closeIdle: () => void
}

export function withDescriptorRetries(files: FileStore, deps: DescriptorRetryDeps): FileStore {
  return {
    ...files,
    open: async (path, options) => retry(deps, async () => files.open(path, options)),
    list: async (path) => retry(deps, async () => files.list(path)),
    syncDirectory: async (path) => retry(deps, async () => files.syncDirectory(path)),
    truncate: async (path, length) => retry(deps, async () => files.truncate(path, length)),
  }
}

async function retry<T>(
  { clock, signal, closeIdle }: DescriptorRetryDeps,
  work: () => Promise<T>,
): Promise<T> {
  for (const pauseMs of pausesMs)
    try {
      return await work()
    } catch (cause) {
      if (!(cause instanceof StorageFault) || cause.code !== 'no-descriptors') throw cause
      closeIdle()
      await sleep(clock, pauseMs, signal)
      if (signal.aborted) throw cause
    }
  return work()
}
