/** Retries requests to the object store, for backups and restores, which would otherwise start over after one failure. */
import { type Clock } from '../ports/clock.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { sleep } from '../runtime/sleep.ts'

const attemptCountMax = 5
const initialBackoffMs = 100

/** Repeats `work` a few times while it rejects with a transient `ObjectStoreFault`, unless `signal` has aborted. */
export async function withStoreRetries<T>(
  clock: Clock,
  work: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (let count = 1; ; count++)
    try {
      return await work()
    } catch (cause) {
      const isTransient = cause instanceof ObjectStoreFault && cause.code === 'failed'
      if (!isTransient || count === attemptCountMax || signal?.aborted === true) throw cause
      await sleep(clock, initialBackoffMs * 2 ** (count - 1), signal)
    }
}
