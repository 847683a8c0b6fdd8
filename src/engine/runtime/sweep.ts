/** Paces a regular look at very many things, so that it costs the same each second however many they are. */
import { type Clock } from '../ports/clock.ts'
import { sleep } from './sleep.ts'

/** A sweep looks at 10 000 items a second: a broker comes to each of 100 000 partitions once in 10 s. */
const stepCount = 1000
const pauseMs = 100

/** Calls `look` for each item, with a pause after each thousand. Items may come and go meanwhile. */
export async function sweep<T>(
  items: Iterable<T>,
  look: (item: T) => void,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  let count = 0
  for (const item of items) {
    look(item)
    if (++count % stepCount !== 0) continue
    await sleep(clock, pauseMs, signal)
    if (signal.aborted) return
  }
}
