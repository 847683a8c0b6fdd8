/** Retries requests to the object store, for backups and restores, which would otherwise start over after one failure. */
import { ObjectStoreFault } from '../../../../ports/fault.ts'
import { type Ports } from '../../../../ports/ports.ts'
import { Backoff } from '../../../../runtime/backoff.ts'
import { sleep } from '../../../../runtime/sleep.ts'

/** Outlasts a minute of throttling, which S3 applies while it scales a prefix. */
const budgetMsDefault = 90_000
/** For a caller that has its own retries, or that a user waits for, and for a fault that needs an operator. */
export const briefBudgetMs = 1500

/** A request that times out may use up the budget alone. */
const attemptCountMin = 3
const backoffOptions = { initialMs: 100, maxMs: 5000 }

export interface StoreRetryOptions extends Pick<Ports, 'clock' | 'entropy'> {
  /** Ends the retries. */
  readonly signal: AbortSignal
  /** No attempt begins later than this after the first one. */
  readonly budgetMs?: number | undefined
}

/** Repeats `work` while it rejects with a transient `ObjectStoreFault`. */
export async function withStoreRetries<T>(
  { clock, entropy, signal, budgetMs = budgetMsDefault }: StoreRetryOptions,
  work: () => Promise<T>,
): Promise<T> {
  const backoff = new Backoff(backoffOptions, entropy)
  const startMs = clock.nowMs()
  for (;;)
    try {
      return await work()
    } catch (cause) {
      if (!(cause instanceof ObjectStoreFault) || cause.code !== 'failed') throw cause
      const delayMs = backoff.nextMs()
      const limitMs = cause.needsOperator ? Math.min(budgetMs, briefBudgetMs) : budgetMs
      const isSpent =
        backoff.failureCount >= attemptCountMin && clock.nowMs() + delayMs - startMs > limitMs
      if (isSpent || signal.aborted) throw cause
      await sleep(clock, delayMs, signal)
    }
}
