/**
 * Paces a periodic scan over a large collection, so that its cost per second does not depend on the collection's size.
 */
import { type Clock } from '../ports/clock.ts'
import { sleep } from './sleep.ts'

/** A sweep visits 10,000 items per second, so a broker with 100,000 partitions visits each once in 10 s. */
const stepCount = 1000
const pauseMs = 100

/** Calls `visit` for each item, and pauses after every thousand. The collection may change meanwhile. */
export async function sweep<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  let count = 0
  for (const item of items) {
    visit(item)
    if (++count % stepCount !== 0) continue
    await sleep(clock, pauseMs, signal)
    if (signal.aborted) return
  }
}
