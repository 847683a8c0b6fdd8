/** An abortable sleep on the `Clock` port. */
import { type Clock } from '../ports/clock.ts'
import { offAbort, onAbort } from './on-abort.ts'

/** Resolves after `ms`, or early when `signal` aborts. */
export async function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return
  await new Promise<void>((resolve) => {
    const wake = (): void => {
      timer.cancel()
      offAbort(signal, wake)
      resolve()
    }
    const timer = clock.after(ms, wake)
    onAbort(signal, wake)
  })
}
